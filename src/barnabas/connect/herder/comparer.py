"""Compares the tables of the sinks whose first task runs on this worker, and has their sources repair them.

`runtime/verify/standing.py` has the rules. A turn takes these steps:

1. It notes where the table's topics end, and waits until the sink has committed that. Any earlier event that is still
   on its way could spoil a copy that was equal, or would excuse a row that is wrong.
2. It compares, within the worker's budget. Small tables share a comparison.
3. It stores the result. Only then does it ask for a repair, so a crash cannot make repairs go on without end.
"""

from __future__ import annotations

import json
import time
import uuid
from collections.abc import Awaitable, Callable, Collection, Mapping
from functools import partial
from math import inf
from typing import Final, NamedTuple

import trio

from barnabas.backoff import ExponentialBackoff
from barnabas.connect.api import TopicPartition
from barnabas.connect.api.signals import STORE_OFFSETS
from barnabas.connect.herder.config_records import Config, Record, Signal
from barnabas.connect.herder.jobs import Job
from barnabas.connect.herder.runs import Parts
from barnabas.connect.herder.table_claims import SinkTable, may_signal, without_prefix
from barnabas.connect.runtime.verify.comparison import Progress, Verdict
from barnabas.connect.runtime.verify.harm import Harm
from barnabas.connect.runtime.verify.standing import Repair, Standing
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_POLL_SECONDS: Final = 0.5
_LONGEST_PAUSE: Final = 10.0
_REQUEST_SECONDS: Final = 30.0
_SILENCE_SECONDS: Final = 600.0
"""A comparison that makes no progress for so long gives way to the others."""


class _Mark(NamedTuple):
    turn: int
    ends: Mapping[TopicPartition, int]
    """Those that the sink has not committed yet."""


class Comparer:
    def __init__(self, parts: Parts) -> None:
        self._parts: Final = parts
        self._slot: Final = trio.Lock()
        self._watched: Final[dict[str, trio.CancelScope]] = {}

    async def run(self) -> None:
        """Run until cancelled."""
        parts = self._parts
        async with trio.open_nursery() as nursery:
            while True:
                jobs = parts.group.assignment.jobs if parts.group.assignment else ()
                held = {job.connector for job in jobs if job.task == 0 and parts.holds(job)}
                for name in self._watched.keys() - held:
                    self._watched.pop(name).cancel()
                for name in sorted(held - self._watched.keys()):
                    if parts.claims.has_copies(name):
                        self._watched[name] = trio.CancelScope()
                        nursery.start_soon(_Turns(parts, name, self._slot).run, self._watched[name])
                await parts.changes.next()


async def hurry(parts: Parts, name: str) -> None:
    """Have a connector's tasks store their offsets now, and not after `offset.flush.interval.ms`."""
    await parts.configs.write(lambda state: [Record(name, Signal(STORE_OFFSETS))] if state.has(Job(name, 0)) else [])


async def record_verdicts(
    parts: Parts, sink: str, turns: Mapping[str, int], verdicts: Collection[Verdict], harms: Mapping[str, Harm]
) -> None:
    """Of a comparison that a user has asked for. It has not waited for the sink, so rows in flight prove nothing."""

    def decide() -> dict[str, Standing]:
        copies, new = parts.claims.copies(sink), dict[str, Standing]()
        for verdict in verdicts:
            if (table := verdict.copy or "") not in copies or verdict.state == "not compared":
                continue
            standing = parts.claims.standing(sink, table).hearing(copies[table].claim)
            if harm := harms.get(table):
                new[table] = standing if copies[table].claim.trouble else standing.reported(harm.difference)
            elif not verdict.in_flight and standing.accepts(turns.get(table, -1), copies[table].claim):
                new[table] = standing.found_equal(_now())
        return new

    await parts.board.update_standings(sink, decide)


class _Turns:
    """The tables of one sink."""

    def __init__(self, parts: Parts, sink: str, slot: trio.Lock) -> None:
        self._parts, self._claims, self._sink, self._slot = parts, parts.claims, sink, slot
        self._interval: Final = parts.worker.settings.compare_interval_ms
        self._heard: Mapping[str, SinkTable] = {}
        self._marks: dict[str, _Mark] = {}
        """Of the tables whose turn has come."""
        self._poll_at, self._backoff = -inf, ExponentialBackoff(_POLL_SECONDS, _LONGEST_PAUSE)
        """When to read the sink's offsets again."""
        self._messages: Final[dict[Repair, tuple[str, float]]] = {}
        """The signals that no source has confirmed, and when to send each again. Only here are the rows' keys."""
        self._confirmed: Final[set[Repair]] = set()

    async def run(self, scope: trio.CancelScope) -> None:
        with scope:
            async with trio.open_nursery() as nursery:
                for step in (self._hear, self._follow_repairs, self._take_turns):
                    nursery.start_soon(self._repeat, step)

    async def _repeat(self, step: Callable[[], Awaitable[None]]) -> None:
        logged = ""
        while True:
            try:
                await step()
            except Exception as error:  # noqa: BLE001 - a plugin may raise anything, and the copying must go on
                if (reason := self._said(error)) != logged:
                    log.warning("tables cannot be compared yet", connector=self._sink, reason=(logged := reason))
                await trio.sleep(_LONGEST_PAUSE)
            await trio.sleep(_POLL_SECONDS)

    @property
    def _copies(self) -> Mapping[str, SinkTable]:
        return self._claims.copies(self._sink)

    def _standing(self, table: str) -> Standing:
        standing, copy = self._claims.standing(self._sink, table), self._copies.get(table)
        return standing if copy is None else standing.hearing(copy.claim)

    def _config(self, name: str) -> Config:
        return self._parts.configs.state.connectors[name].config

    def _said(self, error: Exception) -> str:
        return self._scrubbed(str(error) or type(error).__name__)

    def _scrubbed(self, text: str) -> str:
        names = {self._sink, *(name for copy in self._copies.values() for name in copy.sources)}
        for name in names & self._parts.configs.state.connectors.keys():
            text = self._parts.worker.scrubbed(text, self._config(name))
        return text

    async def _hear(self) -> None:
        """It also runs during a comparison, because a task that restarts may forget its doubt."""
        if (copies := self._copies) is not self._heard:
            await self._parts.board.update_standings(self._sink, lambda: {it: self._standing(it) for it in copies})
            self._heard = copies

    # A turn

    async def _take_turns(self) -> None:
        now, stored = _now(), partial(self._claims.standing, self._sink)
        due = {it for it, copy in self._copies.items() if stored(it).is_due(copy.claim, now, self._interval)}
        self._marks = {it: mark for it, mark in self._marks.items() if it in due and self._is_open(it, mark.turn)}
        if not due or not self._claims.is_running(self._sink):
            self._poll_at = -inf
            self._backoff.reset()
            return
        if due - self._marks.keys() or (trio.current_time() >= self._poll_at and self._is_behind):
            with trio.fail_after(_REQUEST_SECONDS):
                await self._poll_offsets(due)
        if any(not mark.ends for mark in self._marks.values()):
            async with self._slot:
                await self._compare()

    @property
    def _is_behind(self) -> bool:
        return any(mark.ends for mark in self._marks.values())

    def _is_open(self, table: str, turn: int) -> bool:
        return table in self._copies and self._standing(table).accepts(turn, self._copies[table].claim)

    async def _poll_offsets(self, due: Collection[str]) -> None:
        """The turns are read before the offsets, so these lie beyond whatever has raised a doubt."""
        turns = {table: self._standing(table).turn for table in due}
        topics = {table: self._copies[table].topics for table in due}
        backlog = await self._parts.worker.backlog(self._config(self._sink), frozenset[str]().union(*topics.values()))
        for table in due:
            own = {(topic, number): it for topic in topics[table] for number, it in backlog.get(topic, {}).items()}
            mark = self._marks.get(table) or _Mark(turns[table], {it: span.stop for it, span in own.items()})
            ends = {it: end for it, end in mark.ends.items() if it in own and own[it].start < end}
            self._marks[table] = _Mark(mark.turn, ends)
        if self._is_behind and trio.current_time() >= self._poll_at:
            self._poll_at = trio.current_time() + self._backoff.next()
            await hurry(self._parts, self._sink)

    async def _compare(self) -> None:
        ready = [it for it, mark in self._marks.items() if not mark.ends and self._is_open(it, mark.turn)]
        if not ready:
            return
        ready.sort(key=lambda table: (self._standing(table).tried_at, table))
        sources = self._copies[ready[0]].sources
        copies = {table: self._copies[table] for table in ready if self._copies[table].sources == sources}
        turns, began = {table: self._marks[table].turn for table in copies}, _now()
        try:
            reasons, harms = await self._verify(sources, copies, turns)
        except Exception as error:  # noqa: BLE001 - the tables' states show it
            reasons, harms = dict.fromkeys(copies, self._said(error)), {}

        def decide() -> dict[str, Standing]:
            new, now = dict[str, Standing](), _now()
            for table in (it for it in reasons if self._is_open(it, turns[it])):
                if reasons[table]:
                    share = (now - began) // len(reasons)
                    new[table] = self._standing(table).not_compared(reasons[table], now - share, now, self._interval)
                elif table in harms:
                    new[table] = self._after_harm(table, harms[table], now)
                else:
                    new[table] = self._standing(table).found_equal(now)
            return new

        await self._parts.board.update_standings(self._sink, decide)

    async def _verify(
        self, sources: Collection[str], copies: Mapping[str, SinkTable], turns: Mapping[str, int]
    ) -> tuple[dict[str, str], Mapping[str, Harm]]:
        """For each table that had its turn, why it was not compared, if so. And the harm of those that differ."""
        worker, budget = self._parts.worker, _Budget(self._parts.worker.settings.compare_rows_per_second)
        verification = await worker.verification(self._config(self._sink), [*map(self._config, sources)], is_turn=True)

        async def tell(progress: Progress) -> None:
            silence.deadline = inf
            await budget.spend(progress)
            silence.deadline = trio.current_time() + _SILENCE_SECONDS
            if not any(self._is_open(table, turn) for table, turn in turns.items()):
                outdated.cancel()

        silence = trio.move_on_after(_SILENCE_SECONDS)
        with trio.CancelScope() as outdated, silence:
            verdicts = await verification.run(
                list(copies), 0, tell, self._claims.is_running, partial(hurry, self._parts)
            )
            reasons = {table: _reason(table, copy, verdicts) for table, copy in copies.items()}
            harms = verification.harms({table for table, copy in copies.items() if copy.keeps_rows})
            return {
                it: why and self._scrubbed(why) for it, why in reasons.items() if it not in verification.put_off
            }, harms
        return dict.fromkeys(copies, "a database gave no answer") if silence.cancelled_caught else {}, {}

    # Repairs

    def _after_harm(self, table: str, harm: Harm, now: int) -> Standing:
        messages = {}
        for origin, condition in harm.conditions.items():
            repair, data = Repair(origin.connector, f"compare-{uuid.uuid4().hex[:12]}"), dict[str, object]()
            data["data-collections"] = [origin.table]
            data |= {"additional-condition": condition} if condition else {}
            messages[repair] = json.dumps({"id": repair.signal, "type": "execute-snapshot", "data": data})
        new = self._standing(table).found_different(harm.difference, tuple(messages), now)
        self._messages.update({repair: (messages[repair], -inf) for repair in new.repairs})
        log.warning("a copy differs from its source", connector=self._sink, table=table, reason=new.state.reason)
        return new

    async def _follow_repairs(self) -> None:
        pending = {
            repair: table
            for table, copy in self._copies.items()
            for repair in self._claims.standing(self._sink, table).repairs
            if copy.claim.trouble is None or repair not in self._confirmed
        }
        for source in sorted({repair.connector for repair in pending}):
            stages: Mapping[str, bool] = {}
            if is_there := may_signal(self._parts.configs.state, self._sink, source):
                with trio.fail_after(_REQUEST_SECONDS):
                    stages = await self._parts.worker.signals_heard(self._config(source))
            for repair in (it for it in pending if it.connector == source):
                if repair.signal in stages:
                    self._confirmed.add(repair)
                if repair not in self._confirmed and repair in self._messages and is_there:
                    await self._send(repair)
                elif stages.get(repair.signal, True):  # a source forgets old signals once it has finished them
                    await self._end_repair(pending[repair], repair)

    async def _send(self, repair: Repair) -> None:
        """A source that is not running misses a signal, and one that has heard it ignores it."""
        message, send_at = self._messages[repair]
        if trio.current_time() >= send_at and self._claims.is_running(repair.connector):
            self._messages[repair] = message, trio.current_time() + _LONGEST_PAUSE
            record = Record(repair.connector, Signal(message))
            await self._parts.configs.write(lambda state: [record] * may_signal(state, self._sink, repair.connector))

    async def _end_repair(self, table: str, repair: Repair) -> None:
        is_lost = repair not in self._confirmed
        await self._parts.board.update_standings(
            self._sink, lambda: {table: self._standing(table).after_repair(repair, is_lost=is_lost)}
        )
        self._confirmed.discard(repair)
        self._messages.pop(repair, None)


class _Budget:
    def __init__(self, rows_a_second: int) -> None:
        self._rate: Final = rows_a_second
        self._last, self._paid_at = Progress(""), trio.current_time()

    async def spend(self, progress: Progress) -> None:
        """A slow read saves up one second at most."""
        rows = progress.rows - (self._last.rows if progress.step == self._last.step else 0)
        self._last, self._paid_at = progress, max(self._paid_at, trio.current_time() - 1) + rows / self._rate
        await trio.sleep_until(self._paid_at)


def _reason(table: str, copy: SinkTable, verdicts: Collection[Verdict]) -> str:
    """The rows of a source's table whose copy was not found would seem extra."""
    originals = {(connector, name) for connector, table in copy.originals for name in without_prefix(table)}
    lost = (it for it in verdicts if it.copy is None and (it.sources[0].connector, it.sources[0].table) in originals)
    verdict = next(lost, None) or next((it for it in verdicts if it.copy == table), None)
    if verdict is None:
        return "its source no longer captures a table that goes there"
    return verdict.reason if verdict.state == "not compared" else ""


def _now() -> int:
    return time.time_ns() // 1_000_000
