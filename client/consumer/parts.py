"""The objects that a consumer is made of, as the classes with its methods see them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final, Generic, TypeVar

import trio

from barnabas.client.callers.caller import Caller, this_caller
from barnabas.client.callers.frames import End, Loop
from barnabas.client.cluster import Cluster
from barnabas.client.consumer.current_batch import BatchInHand
from barnabas.client.consumer.fetch_task import FetchTask
from barnabas.client.consumer.fetcher import Fetching, OffsetReset
from barnabas.client.consumer.hands import Hand
from barnabas.client.errors import ConfigurationError
from barnabas.client.positions import ConsumerRecord, K, Place, Position, V

if TYPE_CHECKING:
    from barnabas.client.consumer.group_membership import Membership

T = TypeVar("T")
YIELD_AFTER: Final = 0.02
"""Seconds after which a loop whose body never awaits lets the consumer's tasks run."""
_MOST_TURNS: Final = 8


class ConsumerParts(Generic[K, V]):
    """The base of the classes that each hold one job of `Consumer`. Its constructor makes these objects."""

    cluster: Cluster
    _fetching: Fetching
    _fetch_task: FetchTask
    _reading: BatchInHand[K, V]
    _membership: Membership | None
    _offset_reset: OffsetReset
    _read_committed: bool
    _yields_early_by = inf
    """Between two batches, other tasks run this many seconds before they are due. Under trio, they always do."""

    def _group(self) -> Membership:
        if self._membership is None:
            raise ConfigurationError("this consumer has no group to commit to: give it one")
        return self._membership

    def _seek(self, place: Place, offset: int, epoch: int = -1) -> Position:
        """The user's choice replaces the caller's own records, and those of loops that have ended."""
        hands = self._reading.hands
        failed = [hand for hand in hands.by_caller.values() if hand.end() is End.FAILED]
        hands.forget(place, hands.vouched_for(self._caller()) + failed)
        return self._reading.seek(place, offset, epoch)

    def _watch_caller(self) -> None:
        if self._membership is not None:
            self._membership.outputs.watch_caller()

    def _ask(self, loop: Loop | None) -> Hand:
        self._watch_caller()
        caller = self._caller()
        return self._reading.ask(caller, loop, caller.site())

    async def _take(self, hand: Hand, take: Callable[[Hand], T | None], seconds: float = inf) -> T | None:
        """Wait until `take` finds something, but no longer than this. It may raise StopAsyncIteration."""
        reading = self._reading
        now = reading.now()
        if (late := now - reading.yield_at) >= -self._yields_early_by or seconds < inf:
            # A request takes several turns of the event loop, which slow work must not keep far apart.
            for _ in range(1 + int(min(max(late, 0) / YIELD_AFTER, _MOST_TURNS))):
                await self._checkpoint()
            reading.yield_at = reading.now() + YIELD_AFTER
        has_time = True
        while not (found := take(hand)) and has_time and (seconds or reading.needs_look_up):
            left = now + seconds - reading.now()
            has_time = await self._step(partial(reading.wait, reading.next_change(), left)) and left > 0
            reading.yield_at = reading.now() + YIELD_AFTER
        return found

    async def _next_record(self, hand: Hand) -> ConsumerRecord[K, V]:
        record = await self._take(hand, self._reading.next_record)
        assert record is not None
        return record

    async def _step(self, step: Callable[[], Awaitable[T]]) -> T:
        """Under asyncio, reading and handlers run in the caller's task, and only these steps run in trio."""
        return await step()

    def _caller(self) -> Caller:
        return this_caller()

    def _checkpoint(self) -> Awaitable[None]:
        return trio.lowlevel.checkpoint()  # noqa: ASYNC105 - an async method would cross to trio under asyncio

    def _user_came_back(self) -> None:
        if self._membership is not None:
            self._membership.user_came_back()

    def _something_arrived(self) -> None:
        self._reading.something_arrived()
