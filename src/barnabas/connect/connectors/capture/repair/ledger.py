"""Tracks which tables need a new snapshot, and each table's latest complete one, for the events' header. No I/O.

A cause stays in the table's private offset until a snapshot has ended that was begun after it. So a crash loses none,
and a cause that comes during a snapshot leads to one more. Only a cause starts a snapshot, and one that fails is not
tried again before the next cause or start, so nothing loops.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import lru_cache
from hashlib import sha256
from typing import Final, Literal, TypeVar

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from barnabas.connect.api import PRIVATE, FatalError, Json, Offsets
from barnabas.connect.api.context import LASTING
from barnabas.connect.api.tables import Doubt, TableState
from barnabas.connect.changes.headers import CapturedTable, LatestSnapshot
from barnabas.connect.connectors.capture.hidden.suspects import Suspected
from barnabas.connect.connectors.capture.history import ColumnHistory
from barnabas.connect.connectors.capture.repair.causes import JOINED, MISSED, RESET, SKIPPED, UNSEEN, Cause, Need
from barnabas.connect.connectors.capture.settings import ChangeSettings, matches
from barnabas.connect.connectors.capture.topics import Topics

T = TypeVar("T")

_ENTRY_OF: Final = "copies of "
_CAPTURED: Final = "captured tables"
_ORIGIN: Final = "origin"
_SENT: Final = "has sent rows"
"""These two private offsets outlive a reset of the offsets."""
_FIRST: Final = "the first snapshot is reading it"
_LARGEST_SKEW: Final = 3_600_000
"""Milliseconds by which a sink's clock may be ahead."""
_SHORTEST_REST: Final = 60_000
"""Milliseconds. All tasks of a sink must have committed one snapshot before the next one takes its place."""
_IN_SYNC: Final = TableState("in sync")


class _Entry(Struct, frozen=True, omit_defaults=True):
    """One table's state. It is stored as JSON in a private offset, so the fields' names must stay."""

    has_rows: bool
    """Whether target tables may have rows of it."""
    number: int = 0
    phase: Literal["", "running", "ended"] = ""
    removal: int = 0
    rows: int = 0
    """These four are as in `LatestSnapshot`."""
    need: Need = Need.NOTHING
    """The most that any pending cause needs."""
    reason: str = ""
    """For the table's status: the cause of that need."""
    since: int = 0
    """When that cause came. Its snapshot begins `table.check.interval.ms` later at the earliest."""
    recurs: bool = False
    """Whether all pending causes come from ordinary writes."""
    rests_until: int = 0
    """Causes that recur wait until then."""
    is_covered: bool = False
    """A snapshot has begun to read, and no cause has come since. So its end clears `need`."""
    is_owed: bool = False
    """The connector itself has left out events, so it takes a snapshot of the table whatever its mode and size."""
    is_stopped: bool = False
    """The snapshot was stopped, or an event was skipped. No repair begins before a user asks or a new cause comes."""
    sent: int = 0
    """The rows that the first snapshot has sent so far."""
    missed: int = 0
    """A sink has asked for a snapshot with a higher number."""
    topic: str = ""
    """Known only if transforms may choose it."""
    doubt: str = ""
    doubted_at: int = 0
    """The latest doubt, and when it came. It is never cleared, because the worker knows which it has dealt with."""


class Ledger:
    """Decides which table gets a snapshot, and which `LatestSnapshot` its events have in their header.

    `_keep` is the only way in which an `_Entry` changes. It passes each change to the history, and the task offers that
    to the worker as a private offset at the end of the poll. `_held`, `refused` and `_blocked` are only in memory, so a
    restart tries those tables again.

    A table's snapshot numbers only grow. Each is at least the time at which it was given, so they also grow across a
    reset of the offsets.
    """

    def __init__(self, settings: ChangeSettings, history: ColumnHistory) -> None:
        self._settings: Final = settings
        self._history: Final = history
        self.tracks: Final = lru_cache(None)(self._tracks)
        self.now = 0
        """In milliseconds since 1970. The caller sets it."""
        self.version = 0
        """It rises whenever a header or a state may change."""
        self.removes = "d" not in settings.skipped_operations
        """Whoever leaves out deletes wants the target tables to keep those rows."""
        self.mode = "off"
        """`table.repair.mode`, with `auto` resolved at the start: `off`, `report` or `repair`."""
        self.origin = ""
        """A digest of the database's first address, as in `LatestSnapshot`."""
        self.offsets_of_others: Sequence[Offsets] = ()
        """The lasting offsets of the other connectors. They show which tables a predecessor has sent."""
        self._connector, self._era, self._is_new, self._keeps_rows = "", 0, False, True
        """`_era` is when the ledger began, and the lowest number in a header. `_is_new`: there was no offset then."""
        self._entries: Final[dict[str, _Entry]] = {}
        self._needy: Final[set[str]] = set()
        """The tables whose entries have a `need`."""
        self._tables: frozenset[str] = frozenset()
        """Those that are captured now, and tracked."""
        self._outside: Mapping[str, TableState] = {}
        """Those whose changes the database does not report in full, with the reason."""
        self._held: Final[dict[str, TableState]] = {}
        """Those whose events cannot be made, as while a column may reveal a hidden one."""
        self.refused: Final[dict[str, TableState]] = {}
        """Those whose events the worker cannot write."""
        self._blocked: Final[dict[str, TableState]] = {}
        """Why a table's snapshot does not help or begin. A new cause or start forgets it."""
        self._reading: str | None = None
        """The table whose snapshot rows are being made right now, so that their header has `is_read`."""

    def start(self, connector: str, *, is_new: bool, keeps_rows: bool) -> None:
        """`keeps_rows` is false if the events are messages, which must not come twice."""
        settings, partition = self._settings, self._partition("repairs")
        if (offset := self._history.stored.get(partition)) is None or is_new:
            self._history.store(partition, offset := {"era": self.now, "is_new": is_new})
        self._connector, self._era, self._is_new = connector, offset["era"], offset["is_new"]
        self.mode, self._keeps_rows = settings.table_repair_mode, keeps_rows
        is_auto = self.mode == "auto"
        if settings.snapshot_mode == "initial_only" or (is_auto and not (keeps_rows and settings.takes_snapshots)):
            self.mode = "off"
        elif is_auto:
            self.mode = "repair" if self._is_new else "report"
        self._adopt_stored()
        self._recall_earlier_lives()

    def _adopt_stored(self) -> None:
        prefix = self._settings.topic_prefix
        for key, stored in self._history.stored:
            if stored and str(key.get(PRIVATE)).startswith(_ENTRY_OF) and key.get("server") == prefix:
                self._adopt(key[PRIVATE].removeprefix(_ENTRY_OF), msgspec.json.decode(stored["entry"], type=_Entry))

    def stored_tables(self, connector: str) -> list[CapturedTable] | None:
        """For a sink that has missed events, from a ledger that has not started. None if the source keeps no states."""
        stored, settings = self._history.stored, self._settings
        if (offset := stored.get(self._partition(_CAPTURED))) is None:
            return None
        self._adopt_stored()
        self._connector, self.origin, self.removes = connector, offset[_ORIGIN], offset["removes"]

        def described(table: str) -> CapturedTable:
            entry = self._entry(table)
            latest = replace(self._latest_snapshot(table, entry), table=f"{settings.topic_prefix}.{table}")
            return CapturedTable(entry.topic or Topics(settings, self._history).known(table), latest)

        return [described(table) for table in json.loads(offset["tables"])]

    def _recall_earlier_lives(self) -> None:
        """The first address names the database for good, because a failover or a restore may change it.

        Target tables still have the rows from before a reset of the offsets, or from a connector that this one
        replaces.
        """
        stored, partition = self._history.stored, self._lasting(_ORIGIN)
        if (offset := stored.get(partition)) is None:
            self._history.store(partition, offset := {_ORIGIN: sha256(self._settings.address.encode()).hexdigest()[:8]})
        self.origin = offset[_ORIGIN]
        lives = [offsets for offsets in (stored, *self.offsets_of_others) if offsets.get(partition) == offset]
        sent = {
            key[LASTING]
            for offsets in lives
            for key, it in offsets
            if it and key == self._lasting(_SENT, key.get(LASTING))
        }
        for table in sorted(sent - self._entries.keys()) if self._is_new and self.mode == "repair" else ():
            self._keep(table, _Entry(has_rows=True))
            self.add_cause(table, RESET)
        for table, entry in self._entries.items():
            self._store_has_rows(table, entry)

    def _tracks(self, table: str) -> bool:
        only = self._settings.snapshot_include_collection_list
        return self.mode != "off" and table != self._settings.signal_table and (not only or matches(only, table))

    # What the source learns.

    @property
    def known(self) -> Collection[str]:
        """Also the tables that are gone."""
        return {*self._entries, *self._tables}

    @property
    def captured(self) -> Collection[str]:
        return self._tables

    def has_rows(self, table: str) -> bool:
        return table in self._entries and self._entries[table].has_rows

    def list_tables(self, captured: Collection[str], outside: Mapping[str, TableState]) -> None:
        """`outside` are those whose changes the database does not report in full."""
        self._store_captured({*captured, *outside})
        tables = frozenset(filter(self.tracks, captured))
        outside = {table: state for table, state in outside.items() if self.tracks(table)}
        if (tables, outside) != (self._tables, self._outside) or not tables.issuperset(self._held):
            for gone in self._held.keys() - tables:
                del self._held[gone]
            self._tables, self._outside = tables, outside
            self.version += 1

    def _store_captured(self, tables: Collection[str]) -> None:
        partition, offset = self._partition(_CAPTURED), None
        if self.mode != "off":
            offset = {"tables": json.dumps(sorted(tables)), _ORIGIN: self.origin, "removes": self.removes}
        if offset != self._history.stored.get(partition):
            self._history.store(partition, offset)

    def route(self, table: str, topic: str) -> None:
        if self.tracks(table):
            self._keep(table, replace(self._entry(table), topic=topic))

    def add_cause(self, table: str, cause: Cause) -> None:
        entry = self._entry(table)
        if not self.tracks(table) or not (entry.has_rows or entry.need or entry.is_covered or cause.adds_rows):
            return
        if cause.need is Need.NOTHING:
            self._keep(table, replace(entry, doubt=cause.reason, doubted_at=max(self.now, entry.doubted_at + 1)))
            return
        if cause.need is Need.ONE_ROW and (entry.need or self.mode == "report"):
            return
        if entry.is_covered or entry.need <= Need.ONE_ROW:
            entry = replace(entry, reason=cause.reason, since=self.now, recurs=cause.recurs, is_covered=False)
        need = cause.need if entry.has_rows or entry.need else min(cause.need, Need.SNAPSHOT)
        entry = replace(entry, need=max(need, entry.need), recurs=entry.recurs and cause.recurs)
        if not cause.recurs:
            entry = replace(entry, is_stopped=False)
            self.version += self._blocked.pop(table, None) is not None
        if cause.moves_keys:
            entry = self._renumbered(entry, "", removes=True)
        self._keep(table, entry)

    def doubt_all(self) -> None:
        """A change may be lost, and nothing tells of which table."""
        for table in self.known:
            self.add_cause(table, UNSEEN)

    def doubts(self) -> dict[str, Doubt]:
        return {table: Doubt(it.doubt, str(it.doubted_at)) for table, it in self._entries.items() if it.doubt}

    def admitted(self, table: str, define: Callable[[], T]) -> T | None:
        """None if the table's events cannot be made. It then waits alone, because a snapshot can make up for them."""
        try:
            defined = define()
        except FatalError as error:
            if not self.tracks(table):
                raise
            command = self._command("restart")
            if isinstance(error, Suspected):
                command = error.setting and self._command("alter", "--set", error.setting)
            self._owe(table)
            self._held[table] = TableState("waiting", str(error), command)
            self.version += 1
            return None
        self.version += self._held.pop(table, None) is not None
        return defined

    def refuse(self, table: str, why: str) -> bool:
        """The worker cannot write the table's events. Returns whether the table waits alone, until the next start."""
        if self.mode != "repair" or not self.tracks(table) or self._tables <= {table, *self.refused}:
            return False
        self.refused.setdefault(table, TableState("waiting", why, self._command("restart")))
        self._owe(table)
        self.version += 1
        return True

    def lose(self, table: str) -> None:
        """The worker has skipped an event. No snapshot follows by itself, because it might skip that row again."""
        if self.tracks(table):
            self.add_cause(table, SKIPPED)
            self._keep(table, replace(self._entry(table), is_stopped=True))

    def make_up(self, table: str, missed: int) -> None:
        """A sink lacks events up to this number. It repeats its request, and that leads to no second snapshot."""
        entry = self._entry(table)
        newest = entry.removal if self.removes else entry.number
        if self.tracks(table) and entry.missed < missed < self.now + _LARGEST_SKEW:
            if not (entry.phase and newest > missed):
                self._keep(table, replace(entry, has_rows=True))
                self.add_cause(table, MISSED)
            self._keep(table, replace(self._entry(table), missed=missed))

    def _owe(self, table: str) -> None:
        self.add_cause(table, JOINED._replace(reason="its events were left out while it waited"))
        self._keep(table, replace(self._entry(table), is_owed=True))

    def why_held(self, table: str) -> str:
        return self._held[table].reason

    def header(self, table: str) -> LatestSnapshot:
        """For the events from now on, until `version` changes. Ask only when there is one."""
        entry = replace(self._entry(table), has_rows=True)
        is_told = entry.is_covered and entry.phase == "ended" and table in self._blocked
        self._keep(table, self._settled(table, entry) if is_told else entry)
        return self._latest_snapshot(table, entry)

    def _latest_snapshot(self, table: str, entry: _Entry) -> LatestSnapshot:
        latest = LatestSnapshot(
            table, max(entry.number, self._era), entry.phase, entry.removal, entry.rows, self._reading == table
        )
        latest = replace(latest, origin=self.origin, connector=self._connector)
        latest = replace(latest, lacks_tombstones=not self._settings.tombstones_on_delete)
        return replace(latest, keeps_deleted=not self.removes, is_message=not self._keeps_rows)

    # What the snapshots ask and tell.

    def next_due(self, busy: Collection[str], size_of: Callable[[str], int]) -> tuple[str, Need] | None:
        """The table whose snapshot is due now. `busy` are those that a snapshot will read anyway."""
        limit = self._settings.table_repair_max_rows
        for table in sorted(self._needy, key=lambda each: (self._entries[each].since, each)):
            entry = self._entries[table]
            begins = max(entry.since + self._settings.table_check_interval_ms, entry.rests_until * entry.recurs)
            if self.now < begins or table in busy or table not in self._tables or self._state(table).state != "copying":
                continue
            if entry.need is Need.ONE_ROW or entry.is_owed or (size := size_of(table)) <= limit:
                return table, entry.need
            why = f"{entry.reason}, and its {size:,} rows or so are more than table.repair.max.rows"
            self._blocked[table] = TableState("waiting", why, self._command("snapshot", table))
            self.version += 1
        return None

    def cover(self, table: str, *, is_covered: bool = True) -> None:
        """A complete snapshot has read the table's first rows."""
        self._keep(table, replace(self._entry(table), is_covered=is_covered))

    def is_covered(self, table: str) -> bool:
        return self._entry(table).is_covered

    def send_at_first(self, table: str, make: Callable[[], list[T]], rows: int, *, begins: bool, ends: bool) -> list[T]:
        """Has a chunk of the connector's first snapshot made. A table without rows has one empty chunk.

        An empty chunk has no event that could tell target tables of stale rows, so an incremental snapshot follows it.
        """
        entry = self._entry(table)
        if begins and self.tracks(table):
            removes = entry.need is Need.REMOVAL and self.mode == "repair" and rows > 0
            entry = replace(self._renumbered(entry, "running", removes=removes), sent=0, reason=entry.reason or _FIRST)
            entry = replace(entry, is_covered=removes or entry.need < Need.REMOVAL)
        elif entry.phase != "running":  # Barnabas 0.5 has begun it, and has not counted
            return make()
        total = entry.sent + rows
        self._keep(table, replace(entry, phase="ended", rows=total, sent=0) if ends else replace(entry, sent=total))
        records = self._made_as_read(table, make)
        if ends:  # a row is sent twice only if sinks need the count, to remove stale rows
            self._end(table, has_stale_rows=False, is_told=bool(records) or entry.removal != entry.number)
        return records

    def begin(self, table: str, *, by_hand: bool) -> int:
        """A complete snapshot's first rows join the stream. Returns its number."""
        entry = self._entry(table)
        self._blocked.pop(table, None)
        entry = self._renumbered(entry, "running", removes=by_hand or entry.need is Need.REMOVAL)
        self._keep(table, replace(entry, is_stopped=False))
        return entry.number

    def send(self, table: str, number: int, total: int | None, make: Callable[[bool], list[T]]) -> list[T]:
        """Has a chunk's records made. The last chunk comes with the `total` of rows.

        `make` hears whether a truncate event has to tell of the end, because the table has no row that could.
        """
        entry = self._entry(table)
        if number != entry.number:
            return make(False)
        has_stale_rows = total == 0 and entry.has_rows and entry.removal == number
        if total is not None:
            rest = max(self._settings.rest_after(total), _SHORTEST_REST)
            self._keep(table, replace(entry, phase="ended", rows=total, rests_until=self.now + rest))
        tells_empty = has_stale_rows and "t" not in self._settings.skipped_operations
        records = self._made_as_read(table, lambda: make(tells_empty))
        if total is not None:
            self._end(table, has_stale_rows=has_stale_rows, is_told=bool(records))
        return records

    def _made_as_read(self, table: str, make: Callable[[], list[T]]) -> list[T]:
        self._reading, self.version = table, self.version + 1
        try:
            return make()
        finally:
            self._reading, self.version = None, self.version + 1

    def sampled(self, table: str) -> None:
        """One row was sent, if there is any."""
        if (entry := self._entry(table)).need is Need.ONE_ROW:
            self._keep(table, self._settled(table, entry))

    def give_up(self, table: str, why: str | None, *, is_complete: bool, has_command: bool = True) -> None:
        """A snapshot has ended early: for this reason, or else because it was stopped."""
        entry = self._entry(table)
        if is_complete:
            entry = replace(self._renumbered(entry, "", removes=False), is_covered=False)
        if entry.need is Need.ONE_ROW:
            entry = self._settled(table, entry)
        elif entry.need and is_complete and why is None:
            entry = replace(entry, is_stopped=True)
        elif entry.need and is_complete and table not in self._held:
            why = f"{entry.reason}, and its snapshot has failed: {why}"
            self._blocked[table] = TableState("out of sync", why, self._command("snapshot", table) * has_command)
        self._keep(table, entry)

    def states(self) -> dict[str, TableState]:
        return {table: self._state(table) for table in sorted({*self._tables, *self._outside, *self._held})}

    def _end(self, table: str, *, has_stale_rows: bool, is_told: bool) -> None:
        entry = self._entry(table)
        # a sink that has asked reads these private offsets
        if has_stale_rows and not is_told and entry.reason != MISSED.reason:
            why = "it is empty now. Without a truncate event, copies keep its old rows until it gets a new one"
            command = self._command("alter", "--set", "skipped.operations=none")
            self._blocked[table] = TableState("out of sync", why, command)
            entry = replace(entry, need=Need.REMOVAL)
        elif entry.is_covered and table not in self.refused:
            entry = replace(self._settled(table, entry), has_rows=entry.has_rows and not has_stale_rows)
            if entry.rows and not is_told:  # the last rows were deleted while the others were read
                entry = replace(entry, need=Need.ONE_ROW, reason="its snapshot is ending")
        self._keep(table, entry)

    def _state(self, table: str) -> TableState:
        for states in (self._outside, self._held, self.refused, self._blocked):
            if table in states:
                return states[table]
        entry = self._entry(table)
        if entry.phase == "running":
            return TableState("copying", entry.reason or "somebody has asked for a snapshot")
        if not entry.need:
            return _IN_SYNC
        if entry.is_stopped or not (self.mode == "repair" or entry.is_owed or entry.need is Need.ONE_ROW):
            return TableState("out of sync", entry.reason, self._command("snapshot", table))
        return TableState("copying", entry.reason)

    def _settled(self, table: str, entry: _Entry) -> _Entry:
        self._blocked.pop(table, None)
        return replace(entry, need=Need.NOTHING, reason="", since=0, recurs=False, is_covered=False, is_owed=False)

    def _renumbered(self, entry: _Entry, phase: Literal["", "running"], *, removes: bool) -> _Entry:
        number = max(self.now, entry.number + 1, entry.missed + 1, self._era + 1)
        removal = number if removes and self.removes else entry.removal
        return replace(entry, number=number, phase=phase, removal=removal, rows=0)

    def _command(self, verb: str, *arguments: str) -> str:
        return shlex.join(("barnabas", "connector", verb, self._connector, *arguments))

    def _entry(self, table: str) -> _Entry:
        """An earlier release has not recorded which tables have sent rows."""
        return self._entries.get(table) or _Entry(has_rows=not self._is_new)

    def _keep(self, table: str, entry: _Entry) -> None:
        if entry != self._entry(table):
            self._adopt(table, entry)
            self._history.store(self._partition(_ENTRY_OF + table), {"entry": msgspec.json.encode(entry).decode()})
        self._store_has_rows(table, entry)

    def _store_has_rows(self, table: str, entry: _Entry) -> None:
        partition = self._lasting(_SENT, table)
        if self.tracks(table) and entry.has_rows != bool(self._history.stored.get(partition)):
            self._history.store(partition, {"rows": True} if entry.has_rows else None)

    def _adopt(self, table: str, entry: _Entry) -> None:
        self._entries[table] = entry
        (self._needy.add if entry.need else self._needy.discard)(table)
        self.version += 1

    def _partition(self, subject: str) -> Json:
        return {"server": self._settings.topic_prefix, PRIVATE: subject}

    def _lasting(self, subject: str, table: str | None = "") -> Json:
        return {**self._partition(subject), LASTING: table}
