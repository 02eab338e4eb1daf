"""Four queries in the manner of Nexmark, in both dialects, and the results that they must give."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

import msgspec

from bench.streams.orders import BLOCK, Block
from bench.streams.with_barnabas import Order, Sale

SIZE_MS: Final = 10_000
_ADVANCE_MS: Final = 2000

Result = tuple[bytes, int, Any]
"""Its key, its time and its value. A window's time is its last ms."""
Sent = Sequence[tuple[Block, int]]
"""All blocks so far, each with the time of its first order."""


class Count(msgspec.Struct, frozen=True, gc=False):
    orders: int


class Summary(msgspec.Struct, frozen=True, gc=False):
    orders: int
    total: int
    most: float


@dataclass(frozen=True, slots=True)
class Query:
    title: str
    users: int
    ours: str
    flinks: str
    """It selects the key, the time, and the fields of `value`."""
    value: type[msgspec.Struct]
    results: Callable[[Sent], Iterator[Result]]
    """Those whose time is in the last block."""

    @property
    def has_windows(self) -> bool:
        return "WINDOW" in self.ours

    @property
    def has_table(self) -> bool:
        return "JOIN" in self.ours


def _projected(sent: Sent) -> Iterator[Result]:
    block, start = sent[-1]
    for time, (key, order) in enumerate(zip(block.keys, block.orders, strict=True), start):
        yield key, time, Sale(order.id, order.user, order.amount * order.price, order.country)


def _joined(sent: Sent) -> Iterator[Result]:
    block, start = sent[-1]
    for time, ((key, sale), order) in enumerate(zip(block.sales(joined=True), block.orders, strict=True), start):
        if order.amount >= 500:
            yield key, time, sale


def _counted(sent: Sent) -> Iterator[Result]:
    block, start = sent[-1]
    earlier = sent[-2][0].keys if len(sent) > 1 else []
    keys = earlier + block.keys
    for end in range(_ADVANCE_MS, BLOCK + 1, _ADVANCE_MS):
        stop = len(earlier) + end
        for key, count in Counter(keys[max(0, stop - SIZE_MS) : stop]).items():
            yield key, start + end - 1, Count(count)


def _summarised(sent: Sent) -> Iterator[Result]:
    block, start = sent[-1]
    windows: defaultdict[tuple[bytes, int], list[Order]] = defaultdict(list)
    for ms, (key, order) in enumerate(zip(block.keys, block.orders, strict=True)):
        windows[key, start + ms - ms % SIZE_MS + SIZE_MS - 1].append(order)
    for (key, time), orders in windows.items():
        yield key, time, Summary(len(orders), sum(it.amount for it in orders), max(it.price for it in orders))


_FINAL: Final = "RETENTION 10 SECONDS, GRACE PERIOD 0 SECONDS) GROUP BY k EMIT FINAL"
_BY_WINDOW: Final = "GROUP BY k, window_start, window_end, window_time"
QUERIES: Final = {
    "projection": Query(
        "projection with arithmetic",
        1000,
        "SELECT k, id `id`, user `user`, amount * price `total`, country `country` FROM orders",
        "SELECT k, rowtime, id, `user`, amount * price, country FROM orders",
        Sale,
        _projected,
    ),
    "join": Query(
        "filter and join with a table",
        10_000,
        "SELECT o.k, id `id`, name `user`, amount * price `total`, u.country `country` "
        "FROM orders o JOIN users u ON o.k = u.k WHERE amount >= 500",
        "SELECT o.k, o.rowtime, id, name, amount * price, u.country "
        "FROM orders o JOIN users FOR SYSTEM_TIME AS OF o.rowtime u ON o.k = u.k WHERE amount >= 500",
        Sale,
        _joined,
    ),
    "hopping": Query(
        "count in hopping windows",
        1000,
        f"SELECT k, COUNT(*) `orders` FROM orders WINDOW HOPPING (SIZE 10 SECONDS, ADVANCE BY 2 SECONDS, {_FINAL}",
        "SELECT k, window_time, COUNT(*) "
        f"FROM HOP(TABLE orders, DESCRIPTOR(rowtime), INTERVAL '2' SECOND, INTERVAL '10' SECOND) {_BY_WINDOW}",
        Count,
        _counted,
    ),
    "tumbling": Query(
        "three aggregates in tumbling windows",
        1000,
        "SELECT k, COUNT(*) `orders`, SUM(amount) `total`, MAX(price) `most` "
        f"FROM orders WINDOW TUMBLING (SIZE 10 SECONDS, {_FINAL}",
        "SELECT k, window_time, COUNT(*), SUM(amount), MAX(price) "
        f"FROM TUMBLE(TABLE orders, DESCRIPTOR(rowtime), INTERVAL '10' SECOND) {_BY_WINDOW}",
        Summary,
        _summarised,
    ),
}
