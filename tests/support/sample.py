"""The samples of `make proofs`: one case in so many, which the seed draws."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final, TypeVar

import pytest

from tests.support.seed import draw

S = TypeVar("S", bound=Sequence)
HELP: Final = "take one in so many; TEST_SEED draws them"


def share(values: S, one_in: int) -> S:
    return values[draw("share") % one_in :: one_in]


def left_out(items: list[pytest.Item], one_in: int) -> Iterator[pytest.Item]:
    """A test with many cases runs its share of them. A file's other tests run together, or not at all.

    Those share fixtures, which are often their whole cost, and one may build on the step before.
    """
    tests = defaultdict(list)
    for item in items:
        marker = item.get_closest_marker("one_in")
        tests[item.nodeid.partition("[")[0], min(one_in, marker.args[0]) if marker else one_in].append(item)
    for (test, period), cases in tests.items():
        first = draw(test.partition("::")[0])
        step = len(cases) >= period
        yield from (item for index, item in enumerate(cases) if (first + step * index) % period)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--sample", type=int, default=1, metavar="N", help=HELP)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if others := set(left_out(items, config.getoption("sample"))):
        config.hook.pytest_deselected(items=[item for item in items if item in others])
        items[:] = [item for item in items if item not in others]
