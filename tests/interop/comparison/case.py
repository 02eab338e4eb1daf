"""What a case is: a function that says a few things to a cluster, once for each of its versions of the protocol."""

from __future__ import annotations

import importlib
import pkgutil
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from tests.interop.comparison import cases

if TYPE_CHECKING:
    from tests.interop.comparison.talk import Talk

Say = Callable[["Talk", int], None]
SAID_AT_THE_END = "said at the end"
"""The property of a test whose value `make interop` prints after all tests, whichever process ran it."""


@dataclass(frozen=True, slots=True)
class Case:
    """`say` at one version. Its answers must be those of Apache Kafka, or differ for a reason.

    `difference` is a heading of docs/reference/differences.md: the answers must differ then, so that no line there
    outlives what it tells of.
    """

    name: str
    version: int
    say: Say
    difference: str | None

    def __str__(self) -> str:
        return f"{self.name}-v{self.version}"


_cases: list[Case] = []


def case(*versions: int, difference: str | None = None) -> Callable[[Say], Say]:
    """Register a function `(talk, version)` as a case at each of these versions."""

    def register(say: Say) -> Say:
        group = say.__module__.removeprefix(f"{cases.__name__}.")
        _cases.extend(Case(f"{group}:{say.__name__}", version, say, difference) for version in versions)
        return say

    return register


def all_cases() -> Iterable[Case]:
    """The cases of all modules below cases/."""
    for module in pkgutil.walk_packages(cases.__path__, f"{cases.__name__}."):
        importlib.import_module(module.name)
    return _cases
