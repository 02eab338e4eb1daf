"""What the tasks of all databases do alike: they keep a position, have it stored, and send heartbeats."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Mapping, Sequence
from typing import Any, Final, TypeVar

from barnabas.connect.api import PRIVATE, ConnectError, FatalError, Json, Offsets, RetriableError
from barnabas.connect.api.signals import SignalledSource
from barnabas.connect.api.tables import Doubt, TableState
from barnabas.connect.changes.headers import COPY, CapturedTable
from barnabas.connect.connectors.capture.envelopes import Envelopes, Events
from barnabas.connect.connectors.capture.history import Truncations
from barnabas.connect.connectors.capture.incremental.snapshots import Snapshots
from barnabas.connect.connectors.capture.incremental.state import State
from barnabas.connect.connectors.capture.repair.causes import GAP
from barnabas.connect.connectors.capture.settings import CaptureSettings, ChangeSettings
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

C = TypeVar("C", bound=ChangeSettings)
S = TypeVar("S", bound=CaptureSettings)

_log: Final = get_logger(__name__)


class Stopping(Exception):
    """The task was asked to stop while it waited for the server."""


class ChangeSource(SignalledSource[C]):
    """The base of the change sources. A subclass yields batches of records, each with the position after it.

    The offset that `_offer` gives the worker has that position, the incremental snapshots and the truncations, all as
    of the same poll. A poll that fails returns no records, so the next one begins from the state of the last good poll.
    """

    exactly_once = True
    poll_interval = 0.0
    """A poll waits on the server's socket."""
    needs_offsets_of_others = True
    sends_messages = False
    """The worker sets it before `start` if a transform takes the rows for messages, as those of an outbox."""
    default_compression: str | None = None
    """The worker reads it after `start`. The producer's `compression.type` wins."""
    _batches: Generator[Any, None, None] | None
    """The open stream. None before the first poll, and after a failure from which the next poll reconnects."""

    def __init__(self, settings: C, envelopes: Events[C], parse_offset: Callable[[Json], object]) -> None:
        super().__init__(settings)
        self._partition: Final[Json] = {"server": settings.topic_prefix}
        self._shared: Final = envelopes
        self._snapshots: Final = Snapshots(settings, self.inbox, envelopes.ledger)
        self.table_states: Mapping[str, TableState] = {}
        self.doubts: Mapping[str, Doubt] = {}
        self._shown = -1
        """The ledger's version of those states."""
        self._is_after_gap = False
        """Until the stream has caught up again."""
        self._parse_offset: Final = parse_offset
        self._truncations: Truncations | None = None
        """Those up to the position."""
        self._offered: Json | None = None
        """The last offset that the worker was asked to store."""
        self._has_connected = False
        self._next_offer = self._next_heartbeat = 0.0
        self._begin_era()

    def check_offsets(self, offsets: Offsets) -> None:
        for partition, offset in offsets:
            if offset is not None:
                if partition != self._partition:
                    raise ValueError(f"the only source partition is {self._partition}")
                self._parse_offset(offset)
                Truncations.from_offset(offset)
                State.from_offset(offset)

    def inherit(self, offsets: Sequence[Offsets]) -> None:
        """The worker calls it before `start`, with the lasting offsets of all other connectors."""
        self._shared.ledger.offsets_of_others = offsets

    def stored_tables(self, connector: str, offsets: Offsets) -> list[CapturedTable] | None:
        """The worker asks a spare instance."""
        self._shared.history.stored.update(offsets)
        return self._shared.ledger.stored_tables(connector)

    def routed(self, topics: Mapping[str, str]) -> None:
        """The topics that transforms have chosen, by the tables' names in the headers."""
        for name, topic in topics.items():
            self._shared.ledger.route(name[len(self.settings.topic_prefix) + 1 :], topic)

    def leave_out(self, record: SourceRecord, stage: str, why: str = "") -> Offsets | None:
        """The worker cannot convert this event. If its table waits alone, returns the offsets that say so."""
        why = why or (
            f"its events fail at the stage {stage}, as when the schema registry finds its new schema incompatible. "
            "The worker's log says why. Mend that first"
        )
        if (table := self._table_of(record)) is None or not self._shared.ledger.refuse(table, why):
            return None
        self._show_tables()
        return self._shared.history.take_news()

    def rejected(self, record: SourceRecord, error: Exception) -> None:
        if (table := self._table_of(record)) is not None:
            self._shared.ledger.lose(table)

    def _table_of(self, record: SourceRecord) -> str | None:
        return None if (latest := COPY.read(record)) is None else latest.table[len(self.settings.topic_prefix) + 1 :]

    def committed(self, offsets: Offsets) -> None:
        if (offset := offsets.get(self._partition)) is not None:
            self._snapshots.stored(offset)

    def stop(self) -> None:
        if self._batches is not None:
            self._batches.close()

    @property
    def _streams(self) -> bool:
        return self.settings.snapshot_mode != "initial_only"

    def _recall(self, offsets: Offsets) -> Json | None:
        """Returns the offset that has the position."""
        self._shared.recall(offsets)
        if (offset := offsets.get(self._partition)) is not None:
            self._truncations = self._truncations and (Truncations.from_offset(offset) or self._truncations)
            self._snapshots.start(offset)
        self._shared.set_clock(time.time_ns() // 1000)
        self._shared.ledger.start(self.context.connector, is_new=offset is None, keeps_rows=not self.sends_messages)
        self._choose_compression(is_new=offset is None)
        self._offered = offset
        return offset

    def _choose_compression(self, *, is_new: bool) -> None:
        """An older connector's consumers may lack the codec, so a private offset says which connectors compress."""
        history, partition = self._shared.history, {**self._partition, PRIVATE: "compression"}
        if is_new:
            history.store(partition, {"codec": "lz4"})
        self.default_compression = (history.stored.get(partition) or {}).get("codec")

    def _begin_anew(self, reason: str, advice: str) -> None:
        """After a gap in the log. `advice` says how to make the server keep its log for longer."""
        if self._is_after_gap:
            raise FatalError(
                f"Cannot go on: {reason}. That has happened again before the connector had caught up, so the server "
                f"does not keep its log for as long as a snapshot takes. {advice}, and restart the connector."
            ) from None
        _log.warning("the connector begins anew, and deletes may be missing from the topics", reason=reason)
        for table in self._shared.ledger.known:
            self._shared.ledger.add_cause(table, GAP)
        self._is_after_gap = True
        self._begin_era()

    def _begin_era(self) -> None:
        if "t" not in self.settings.skipped_operations:
            self._truncations = self._shared.truncations = Truncations(time.time_ns() // 1_000_000)

    def _begin_poll(self) -> None:
        """Forget what a failed poll has done."""
        self._shared.truncations = self._truncations
        self._snapshots.roll_back()

    def _idle(self) -> None:
        self.context.sleep(1)
        self._snapshots.hear_inbox()

    def _offer(self, position: Json, *, is_urgent: bool) -> None:
        """Have the worker store the position after a poll. It also moves while only other tables change."""
        self._truncations = self._shared.truncations
        for partition, names in self._shared.history.take_news():
            self.context.advance(partition, names)
            is_urgent = True
        self._show_tables()
        is_urgent |= self._snapshots.settle() or self.inbox.has_response
        offset = {**position, **self._snapshots.offset, **(self._truncations.to_offset() if self._truncations else {})}
        has_new_phase = self._offered is None or self._offered.get("snapshot") != offset.get("snapshot")
        if offset != self._offered and (is_urgent or has_new_phase or time.monotonic() >= self._next_offer):
            self.context.advance(self._partition, offset)
            self._offered = offset
            self._next_offer = time.monotonic() + self.settings.status_update_interval_ms / 1000

    def _show_tables(self) -> None:
        if self._shown == self._shared.ledger.version:
            return
        self._shown, states = self._shared.ledger.version, self._shared.ledger.states()
        for table, state in states.items():
            if state.state != "in sync" and state != self.table_states.get(table):
                tell = _log.info if state.state == "copying" else _log.warning
                facts = {"table": table, "reason": state.reason, "command": state.command}
                tell(f"a table is {state.state}", connector=self.context.connector, **facts)
        self.doubts, self.table_states = self._shared.ledger.doubts(), states

    def _due_heartbeats(self) -> list[SourceRecord]:
        interval = self.settings.heartbeat_interval_ms / 1000
        if not interval or time.monotonic() < self._next_heartbeat:
            return []
        self._next_heartbeat = time.monotonic() + interval
        return [self._shared.heartbeat()]

    def _failure(self, text: str, *, is_passing: bool) -> ConnectError:
        """A server that has never let us in fails the task, so that a wrong password shows in its status."""
        wait = self.settings.retriable_restart_connector_wait_ms
        if is_passing and self._has_connected:
            return RetriableError(text, after=None if wait is None else wait / 1000)
        return ConnectError(text)


class CaptureSource(ChangeSource[S]):
    """For a database whose tables have columns."""

    def __init__(self, settings: S, envelopes: Envelopes[S], parse_offset: Callable[[Json], object]) -> None:
        super().__init__(settings, envelopes, parse_offset)
        self._shapes: Final = envelopes.shapes

    @property
    def on_key_change(self) -> str:
        """With this, the worker keeps the schemas of keys."""
        return self.settings.key_change_handling_mode or ("warn" if self._shared.ledger.mode == "repair" else "fail")

    def inherit(self, offsets: Sequence[Offsets]) -> None:
        super().inherit(offsets)
        if self.settings.hiding_patterns():
            self._shapes.offsets_of_others = offsets

    def _heartbeats(self, run: Callable[[str], object]) -> list[SourceRecord]:
        if (due := self._due_heartbeats()) and self.settings.heartbeat_action_query:
            run(self.settings.heartbeat_action_query)
        return due
