"""The tier of each test: `pytest --tier quick` runs only the tests of that tier.

Its path gives the lowest tier that a test can have, and a marker may raise it. A `costly` test is a proof, but also
runs in the tier of its path if its part has changed.
"""

from __future__ import annotations

import os
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from pathlib import Path
from typing import Final

import pytest

from tests.support import changes
from tests.support.seed import draw, seed

TIERS: Final = ("quick", "long", "interop", "hosts", "image", "proof")
END_TO_END: Final = {
    "cluster": "cluster/failures/test_kill.py",
    "client": "cluster/client/test_guide.py",
    "other clients": "cluster/other_clients/test_aiokafka.py",
    "security": "cluster/security/test_client_tls.py",
    "queues": "cluster/shares/test_dead_letters.py",
    "tiered storage": "cluster/testing/test_tiered_fixture.py",
    "mirror": "cluster/mirror/test_links.py",
    "registry": "cluster/registry/test_schema_registry.py",
    "streams": "cluster/streams/test_commands.py",
    "SQL": "cluster/sql/front/test_shell.py",
    "Connect": "cluster/connect/test_worker_processes.py",
    "console": "cluster/console/test_an_operators_day.py",
    "bridge": "cluster/bridge/test_producing.py",
    "operator": "cluster/kube/test_topics.py",
    "command": "cluster/cli/test_record_commands.py",
    "fixtures": "cluster/testing/test_fixture_calls.py",
}
"""The quick tier has these beside the unit tests: each part on real sockets and files."""
COSTLY_FILES: Final = {"long": 32, "interop": 14}
"""Of how many files a tier runs the costly tests at most. That is about 250 s of CPU in each."""
COSTLY_ONE_IN: Final = 3
"""The short form of `make proofs` runs one costly test in so many."""
_TESTS: Final = Path(__file__).parents[1]
_FOLDERS: Final = {"unit": "quick", "interop": "interop", "hosts": "hosts", "image": "image"}
"""All other folders are long."""


def sample(values: Iterable[object], *, every: int, rest: pytest.MarkDecorator) -> list[object]:
    """For `parametrize`: every n-th value, from the first on, stays in the test's tier. The others get the marker."""
    return [pytest.param(value, marks=[rest] if index % every else []) for index, value in enumerate(values)]


def one_in_turn(values: Sequence[object]) -> list[object]:
    """For the `params` of a costly fixture: unlike with the marker `turns`, all its tests get the same value."""
    chosen = values[draw("fixtures") % len(values)]
    return [pytest.param(value, marks=[] if value is chosen else [pytest.mark.proof]) for value in values]


def out_of_turn(items: list[pytest.Item]) -> Iterator[pytest.Item]:
    """Of the variants that differ only in the parameters that `turns` names, all but one."""
    rivals = defaultdict(list)
    values: defaultdict[tuple[str, str], list[object]] = defaultdict(list)
    for item in items:
        if (marker := item.get_closest_marker("turns")) and not item.get_closest_marker("proof"):
            test, given = item.nodeid.partition("[")[0], item.callspec.params if hasattr(item, "callspec") else {}
            if not marker.args or not given.keys() >= set(marker.args):
                raise pytest.UsageError(f"{test}: `turns` must name some of its parameters, {list(given)}")
            others = [_place(values[test, name], value) for name, value in given.items() if name not in marker.args]
            rivals[test, *others].append(item)
    for (test, *others), variants in rivals.items():
        # Successive cases take successive variants, so that one run has every kind.
        chosen = variants[(draw(test) + sum(others)) % len(variants)]
        yield from (item for item in variants if item is not chosen)


def drawn_files(costly: list[pytest.Item], tier: str) -> list[str]:
    """The files whose costly tests join this tier. They run whole, because their tests share fixtures."""
    if tier not in COSTLY_FILES:
        return []
    try:
        changed = changes.of_the_change({file_of(item) for item in costly if tier_of(item) == tier})
    except subprocess.CalledProcessError:
        raise pytest.UsageError(
            "git cannot tell what has changed. Use a clone with its history, or name one of its commits with SINCE."
        ) from None
    return sorted(changed, key=draw)[: COSTLY_FILES[tier]]


def file_of(item: pytest.Item) -> str:
    return item.nodeid.partition("::")[0]


def _place(known: list[object], value: object) -> int:
    if value not in known:
        known.append(value)
    return known.index(value)


@cache
def tier_of_file(path: Path) -> str:
    below = path.relative_to(_TESTS)
    return "quick" if below.as_posix() in END_TO_END.values() else _FOLDERS.get(below.parts[0], "long")


def tier_of(item: pytest.Item) -> str:
    if item.get_closest_marker("proof"):
        return "proof"
    tier = tier_of_file(item.path)
    return "long" if tier == "quick" and any(map(item.get_closest_marker, ("long", "costly"))) else tier


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=TIERS, help="run only the tests of this tier")


def pytest_configure(config: pytest.Config) -> None:
    os.environ["TEST_SEED"] = str(seed())  # for the workers, and for the commands that repeat failures
    config.addinivalue_line("markers", "long: takes too much CPU for `make test`; `.ci/run` and `make proofs` run it")
    config.addinivalue_line("markers", "proof: takes too long for `.ci/run`; only `make proofs` runs it")
    config.addinivalue_line("markers", "costly: a proof that `.ci/run` may draw if its part has changed")
    config.addinivalue_line("markers", "one_in(n): the short form of `make proofs` runs it in at least one of n")
    config.addinivalue_line("markers", "turns(*names): the seed draws one value of these parameters")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    terminalreporter.write_line(f"TEST_SEED={seed()} repeats the samples of this run.")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Save the time to import the files that cannot have a test of the wanted tier."""
    wanted = config.getoption("tier")
    if wanted not in ("quick", "long") or _TESTS not in collection_path.parents:
        return None
    possible = ("quick", "long") if collection_path.is_dir() else ("quick", wanted)
    return None if tier_of_file(collection_path) in possible else True


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if wanted := config.getoption("tier"):
        for item in out_of_turn(items):
            item.add_marker("proof")
        costly = [item for item in items if item.get_closest_marker("costly") and tier_of(item) != "proof"]
        drawn = drawn_files(costly, wanted)
        for item in costly:
            if file_of(item) not in drawn:
                item.add_marker("proof")
                item.add_marker(pytest.mark.one_in(COSTLY_ONE_IN))
        config.hook.pytest_deselected(items=[item for item in items if tier_of(item) != wanted])
        items[:] = [item for item in items if tier_of(item) == wanted]
