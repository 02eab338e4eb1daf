"""Lists that are filtered, sorted and cut into pages on the server. The URL has `q`, `sort` and `page`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Generic, TypeVar

from barnabas.console.frame.visit import Visit

T = TypeVar("T")
PAGE_ROWS: Final = 50


@dataclass(frozen=True, slots=True)
class ListView:
    """Which rows the user asks for. Several lists on one page each have a `prefix` for their names in the URL."""

    q: str
    sort: str
    descending: bool
    page: int
    size: int = PAGE_ROWS
    prefix: str = ""

    def page_of(self, rows: Sequence[T]) -> Listing[T]:
        """The page of rows that are already filtered and sorted."""
        pages = max(1, -(-len(rows) // self.size))
        page = min(self.page, pages)
        return Listing(self, rows[(page - 1) * self.size : page * self.size], len(rows), page, pages)


@dataclass(frozen=True, slots=True)
class Listing(Generic[T]):
    """One page of a list. `total` counts the rows of all pages."""

    view: ListView
    rows: Sequence[T]
    total: int
    page: int
    pages: int

    def __iter__(self) -> Iterator[T]:
        return iter(self.rows)

    def __len__(self) -> int:
        return len(self.rows)

    @property
    def first(self) -> int:
        """The number of the first row, from 1."""
        return (self.page - 1) * self.view.size + 1


def list_view(
    visit: Visit, sorts: Collection[str] = (), default: str = "", *, size: int = PAGE_ROWS, prefix: str = ""
) -> ListView:
    """Read the URL. A sort with a `-` before it is descending."""
    query = visit.query
    sort = query.choice(f"{prefix}sort", [*sorts, *(f"-{name}" for name in sorts)], default or next(iter(sorts), ""))
    page = query.number(f"{prefix}page", 1, least=1)
    return ListView(query.text(f"{prefix}q"), sort.removeprefix("-"), sort.startswith("-"), page, size, prefix)


def listing(
    visit: Visit,
    rows: Iterable[T],
    sorts: Mapping[str, Callable[[T], Any]] | None = None,
    text: Callable[[T], str] = str,
    default: str = "",
    *,
    size: int = PAGE_ROWS,
    prefix: str = "",
) -> Listing[T]:
    """The page that the URL asks for. The filter looks for its text in `text(row)`. A key of None sorts last."""
    view = list_view(visit, sorts or (), default, size=size, prefix=prefix)
    wanted = view.q.casefold()
    found = [row for row in rows if wanted in text(row).casefold()] if wanted else list(rows)
    if sorts:
        key = sorts[view.sort]
        known = sorted((row for row in found if key(row) is not None), key=key, reverse=view.descending)
        found = known + [row for row in found if key(row) is None]
    return view.page_of(found)
