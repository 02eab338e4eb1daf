"""Runs a task's incremental snapshots: obeys signals, has chunks read, and gives their records to the stream."""

from __future__ import annotations

import time
from collections.abc import Collection, Hashable
from functools import partial
from typing import Final, Protocol

from msgspec.structs import replace

from barnabas.connect.api import FatalError, Json
from barnabas.connect.api.signals import LONGEST_NAME, MISSED_EVENTS, Inbox, MissedEvents, Posted
from barnabas.connect.changes.headers import is_same_origin
from barnabas.connect.connectors.capture.incremental.merge import Chunk, Merge, View
from barnabas.connect.connectors.capture.incremental.signals import Signal, decoded, obeyed, parsed
from barnabas.connect.connectors.capture.incremental.state import Job, Refused, State, Unsortable
from barnabas.connect.connectors.capture.repair.causes import Need
from barnabas.connect.connectors.capture.repair.ledger import Ledger
from barnabas.connect.connectors.capture.settings import ChangeSettings
from barnabas.connect.connectors.capture.tables import Texts
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

_VIEW_ATTEMPTS: Final = 10
"""For a view with the commits in flight. The stream waits meanwhile, or steady writes would always bring new ones."""
_WARN_EVERY_SECONDS: Final = 60.0
_REPAIR: Final = "automatic repair"
"""It stands for the id of a signal."""

_log: Final = get_logger(__name__)


class Reader(Protocol):
    """What a database gives. `writers` and `read` may raise Refused."""

    def tables(self) -> Collection[str]:
        """Those whose changes are captured."""
        ...

    def writers(self, table: str) -> frozenset[Hashable]:
        """At least the transactions with a change of the table that the stream has passed, and that is not visible."""
        ...

    def view(self) -> View: ...

    def read(self, job: Job) -> Chunk | None:
        """None while the table is locked."""
        ...

    def size(self, table: str) -> int:
        """An estimate of its rows."""
        ...

    def adopt(self, chunk: Chunk) -> object:
        """Called where the chunk joins the stream. Raises FatalError if the table can have no events."""
        ...

    def records(self, chunk: Chunk, *, tells_empty: bool) -> list[SourceRecord]: ...


class Snapshots:
    """Nothing that a poll does counts before `settle`, because a poll that fails returns no records."""

    _reader: Reader

    def __init__(self, settings: ChangeSettings, inbox: Inbox, ledger: Ledger) -> None:
        self._ledger: Final = ledger
        self._settings: Final = settings
        self._inbox: Final = inbox
        self._state = self._settled = State()
        """`_state` includes the current poll. `_settled` is as of the last poll that succeeded."""
        self.offset: Json = {}
        """The fields to store with the stream's position."""
        self._merge = Merge()
        self._taken = 0
        """How many signals of the inbox this poll has handled. They stay there until `settle`."""
        self._has_new_job = False
        """It waits for the next poll. A failed poll takes the job back, but not what the ledger has heard of it."""
        self._unstored: set[str] = set()
        """Signals that a crash would lose. Their snapshots wait: sinks that saw one end would skip older numbers."""
        self._next_try = 0.0
        self._waiting_since: float | None = None
        """Since when no chunk could be read, or the last warning of that."""

    def start(self, offset: Json) -> None:
        self._state = self._settled = State.from_offset(offset)
        self.offset, self._inbox.starts = self._state.to_offset(), self._state.heard
        if offset.get("incremental_snapshot_collections"):
            self._warn("Debezium left an incremental snapshot unfinished; ask for it again")

    def stored(self, offset: Json) -> None:
        if self._unstored:
            self._unstored -= State.from_offset(offset).reports.keys()

    def connect(self, reader: Reader) -> None:
        """A stream begins at the position of the last poll."""
        self._reader, self._merge = reader, Merge()

    def roll_back(self) -> None:
        self._state, self._taken, self._has_new_job = self._settled, 0, False

    def settle(self) -> bool:
        """Returns whether `offset` has changed."""
        for _ in range(self._taken):
            self._inbox.posted.popleft()
        before, self._settled, self._taken = self._settled, self._state, 0
        if before is not self._state:
            self.offset = self._state.to_offset()
        return before is not self._state

    @property
    def has_work(self) -> bool:
        """Whether `step` can go on without the stream."""
        is_due = (job := self._state.job) is not None and job.signal not in self._unstored
        return is_due and self._merge.held is None and time.monotonic() >= self._next_try

    @property
    def table(self) -> str | None:
        """The one whose changes need `before_change`."""
        return None if (job := self._state.job) is None else job.table

    def before_change(self, table: str, mark: Hashable) -> list[SourceRecord]:
        """The records that must precede a change of rows, a truncation or a new definition."""
        if table != self.table:
            return []
        return self._records(self._merge.before_change(mark))

    def step(self, position: object) -> list[SourceRecord]:
        """Call it after each batch of the stream."""
        self.hear_inbox()
        self._queue_repair()
        if self.has_work and not self._has_new_job:
            try:
                self._read(self._state.jobs[0])
            except (Refused, FatalError) as error:
                self._give_up(error)
        return self._records(self._merge.reached(position))

    def hear_inbox(self) -> None:
        while self._taken < len(self._inbox.posted):
            self._hear(self._inbox.posted[self._taken])
            self._taken += 1

    def hear_row(self, row: Texts) -> None:
        """A row was inserted into the signal table."""
        match ["" if cell is None else str(cell) for cell in row]:
            case [_, "snapshot-window-open" | "snapshot-window-close", _]:
                pass  # Debezium's own marks
            case [name, kind, data]:
                self._obey(Signal(name, kind, data.encode()))
            case _:
                self._refuse("table", "", Refused("the signal table needs three columns: id, type and data"))

    def _queue_repair(self) -> None:
        """One at a time, so that a snapshot that somebody asks for never waits for many."""
        jobs = self._state.jobs
        if any(job.signal == _REPAIR for job in jobs):
            return
        if due := self._ledger.next_due({job.table for job in jobs if job.is_complete}, self._reader.size):
            job = Job(_REPAIR, due[0], is_sample=due[1] is Need.ONE_ROW)
            self._announce(self._state.with_report(_REPAIR, "execute-snapshot").with_jobs(*jobs, job))

    def _hear(self, posted: Posted) -> None:
        if posted.partition:
            self._state = replace(self._state, heard=self._state.heard | {posted.partition: posted.offset + 1})
        try:
            signal = parsed(posted.message, posted.name)
        except Refused as refusal:
            self._refuse(posted.name, "", refusal)
            return
        if signal.type == MISSED_EVENTS:
            self._make_up(signal)
        elif posted.partition or signal.id not in self._state.reports:  # the command retries until it has a response
            self._obey(signal)
            self._unstored |= set() if posted.partition else {signal.id[:LONGEST_NAME]}

    def _make_up(self, signal: Signal) -> None:
        """Nobody waits for a report, but a comparison waits for the stored position."""
        self._inbox.has_response = True
        try:
            requests = decoded(signal.data, list[MissedEvents])
        except Refused as refusal:
            self._refuse(signal.id, signal.type, refusal)
            return
        tables = {f"{self._settings.topic_prefix}.{it}": it for it in self._ledger.captured}
        for request in requests:
            if is_same_origin(request.origin, self._ledger.origin) and request.table in tables:
                self._ledger.make_up(tables[request.table], request.missed)

    def _obey(self, signal: Signal) -> None:
        signal = Signal(signal.id[:LONGEST_NAME], signal.type[:LONGEST_NAME], signal.data)
        state = self._state.with_report(signal.id, signal.type)
        if self._settings.snapshot_mode == "initial_only":
            self._refuse(signal.id, signal.type, Refused("signals need a stream, and snapshot.mode is initial_only"))
            return
        if signal.type == "log":
            self._tell("a signal has a message", data=signal.data.decode(errors="replace"))
        else:
            try:
                state = obeyed(state, signal, self._reader.tables())
            except Refused as refusal:
                self._refuse(signal.id, signal.type, refusal)
                return
        for job in self._state.jobs:
            if job not in state.jobs:
                self._ledger.give_up(job.table, None, is_complete=job.is_complete)
        self._tell("a signal is accepted", id=signal.id, type=signal.type)
        self._announce(state)

    def _refuse(self, signal: str, kind: str, refusal: Refused) -> None:
        self._warn("a signal is refused", id=signal, reason=str(refusal))
        self._announce(self._state.with_report(signal, kind).with_problem(signal, str(refusal)))

    def _give_up(self, error: Exception) -> None:
        job = self._state.jobs[0]
        self._warn("the incremental snapshot of a table has failed", id=job.signal, table=job.table, reason=str(error))
        lacks_key = isinstance(error, Unsortable)
        why = "it has no primary key with visible columns. It is copied once it has one" if lacks_key else str(error)
        self._ledger.give_up(job.table, why, is_complete=job.is_complete, has_command=not lacks_key)
        self._announce(self._state.advanced(0, None).with_problem(job.signal, f"{job.table}: {error}"))

    def _announce(self, state: State) -> None:
        if state.job is not self._state.job:
            self._merge, self._waiting_since, self._has_new_job = Merge(), None, True
        self._state, self._inbox.has_response = state, True

    def _read(self, job: Job) -> None:
        merge, interval = self._merge, min(self._settings.poll_interval_ms / 1000, 1)
        for _ in range(_VIEW_ATTEMPTS):
            if merge.awaits_writers:
                merge.set_writers(self._reader.writers(job.table))
            if merge.may_read(self._reader.view()):
                merge.held = self._reader.read(job)
                break
            time.sleep(interval / 2 / _VIEW_ATTEMPTS)
        if merge.held is not None:
            if merge.held.begins and job.is_complete:
                self._ledger.cover(job.table)
            self._waiting_since = None
            return
        now = time.monotonic()
        self._next_try, self._waiting_since = now + 2 * interval, self._waiting_since or now
        if now - self._waiting_since >= _WARN_EVERY_SECONDS:
            self._warn("an incremental snapshot waits for a transaction or a lock", table=job.table)
            self._waiting_since = now

    def _records(self, chunk: Chunk | None) -> list[SourceRecord]:
        if chunk is None:
            return []
        try:
            job, records = self._send(self._state.jobs[0], chunk)
        except FatalError as error:
            self._give_up(error)
            return []
        state = self._state.advanced(len(chunk.rows), None if chunk.cursor is None else job)
        if chunk.cursor is None:
            self._tell("the incremental snapshot of a table is complete", id=job.signal, table=job.table)
            self._announce(state)
        self._state = state
        return records

    def _send(self, job: Job, chunk: Chunk) -> tuple[Job, list[SourceRecord]]:
        ledger, reader, table = self._ledger, self._reader, job.table
        is_covered = ledger.is_covered(table)
        if ledger.admitted(table, partial(reader.adopt, chunk)) is None:
            raise FatalError(ledger.why_held(table))
        if not job.is_complete:
            records = reader.records(chunk, tells_empty=False)
            if job.is_sample:
                ledger.sampled(table)
            return replace(job, cursor=chunk.cursor), records
        if chunk.begins:
            ledger.cover(table, is_covered=is_covered)  # what the chunk's own definition has changed is in its rows
            job = replace(job, number=ledger.begin(table, by_hand=job.signal != _REPAIR), rows=0)
        job = replace(job, cursor=chunk.cursor, rows=job.rows + len(chunk.rows))
        total = None if chunk.cursor else job.rows
        return job, ledger.send(table, job.number, total, lambda is_empty: reader.records(chunk, tells_empty=is_empty))

    def _tell(self, event: str, **values: object) -> None:
        _log.info(event, server=self._settings.topic_prefix, **values)

    def _warn(self, event: str, **values: object) -> None:
        _log.warning(event, server=self._settings.topic_prefix, **values)
