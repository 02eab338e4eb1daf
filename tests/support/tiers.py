"""The tier of each test: `pytest --tier quick` runs only the tests of that tier.

Every test has exactly one tier. It is `quick`, unless its folder or a marker says otherwise.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Final

import pytest

TIERS: Final = ("quick", "long", "interop", "hosts", "proof")
_TESTS: Final = Path(__file__).parents[1]
_FOLDERS: Final = ("interop", "hosts")
"""Each of these folders is the tier of that name."""


def sample(values: Iterable[object], *, every: int, rest: pytest.MarkDecorator) -> list[object]:
    """For `parametrize`: every n-th value, from the first on, stays in the test's tier. The others get the marker."""
    return [pytest.param(value, marks=[rest] if index % every else []) for index, value in enumerate(values)]


def tier_of(item: pytest.Item) -> str:
    if item.get_closest_marker("proof"):
        return "proof"
    for folder in _FOLDERS:
        if item.path.is_relative_to(_TESTS / folder):
            return folder
    return "long" if item.get_closest_marker("long") else "quick"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=TIERS, help="run only the tests of this tier")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "long: takes too much CPU for `make test`; `.ci/run` and `make proofs` run it")
    config.addinivalue_line("markers", "proof: takes too long for `.ci/run`; only `make proofs` runs it")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Save the time to import the folders that cannot have a test of the wanted tier."""
    is_apart = collection_path.parent == _TESTS and collection_path.name in _FOLDERS
    return True if is_apart and config.getoption("tier") in ("quick", "long") else None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if wanted := config.getoption("tier"):
        config.hook.pytest_deselected(items=[item for item in items if tier_of(item) != wanted])
        items[:] = [item for item in items if tier_of(item) == wanted]
