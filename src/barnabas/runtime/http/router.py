"""Finds the route of a request, for the nodes' pages and for the registry. Pure.

    router = Router({"GET /subjects/{subject}": read, "* /test/*": control})
    router.find("GET", ["subjects", "orders"])    # Match("GET /subjects/{subject}", read, {"subject": "orders"})

`{name}` stands for one part of the path. `*` stands for any method, or at the end of a path for one or more parts. The
first route that fits wins.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, Generic, TypeVar

import msgspec

T = TypeVar("T")

_ANY: Final = "*"


class Match(msgspec.Struct, Generic[T], frozen=True):
    """A route, its value in the router's table, and the parts of the path that its names stand for."""

    route: str
    value: T
    parameters: Mapping[str, str]


class Router(Generic[T]):
    """A table of routes."""

    def __init__(self, routes: Mapping[str, T]) -> None:
        table = [(*_split(route), route, value) for route, value in routes.items()]
        longest = max((len(parts) for _, parts, _, _ in table), default=0)
        self._by_length: Final = [
            [each for each in table if len(each[1]) == length or _ANY in each[1]] for length in range(longest + 2)
        ]
        """The routes that may fit a path of so many parts. The last entry is for all longer paths."""

    def find(self, method: str, path: Sequence[str]) -> Match[T] | None:
        """The first route for this method and these parts of a path. The path `/` has no parts."""
        for wanted, parts, route, value in self._by_length[min(len(path), len(self._by_length) - 1)]:
            if wanted in (method, _ANY) and _fits(parts, path):
                named = zip(parts, path, strict=False)
                return Match(route, value, {part[1:-1]: given for part, given in named if part.startswith("{")})
        return None


def path_parts(path: str) -> list[str]:
    """The parts between the slashes, not decoded."""
    return path.removeprefix("/").split("/") if path not in ("", "/") else []


def _split(route: str) -> tuple[str, list[str]]:
    method, _, path = route.partition(" ")
    return method, path_parts(path)


def _fits(parts: Sequence[str], path: Sequence[str]) -> bool:
    if parts and parts[-1] == _ANY and len(path) >= len(parts):
        parts, path = parts[:-1], path[: len(parts) - 1]
    if len(parts) != len(path):
        return False
    return all(part == given or part.startswith("{") for part, given in zip(parts, path, strict=True))
