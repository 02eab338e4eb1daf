"""The task: checks the slot, takes or resumes the snapshot, and then streams."""

from __future__ import annotations

import contextlib
import time
import uuid
from collections.abc import Generator, Iterator
from typing import Final, TypeAlias

import psycopg
from msgspec.structs import replace
from psycopg import sql

from barnabas.connect.api import ConnectError, FatalError, Offsets, SettingError
from barnabas.connect.connectors.capture.repair.causes import GAP
from barnabas.connect.connectors.capture.task import CaptureSource, Stopping
from barnabas.connect.connectors.postgres.catalog import Catalog
from barnabas.connect.connectors.postgres.cautions import unpublished_operations, warn_of_gaps, warn_of_settings
from barnabas.connect.connectors.postgres.chunks import Chunks
from barnabas.connect.connectors.postgres.connection import Connection, is_passing
from barnabas.connect.connectors.postgres.coverage import Coverage
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.connectors.postgres.leftovers import drop_leftovers
from barnabas.connect.connectors.postgres.position import Position, Progress
from barnabas.connect.connectors.postgres.publication import has_publication, publish
from barnabas.connect.connectors.postgres.readiness import lacks_for_copy
from barnabas.connect.connectors.postgres.renames import Renames
from barnabas.connect.connectors.postgres.schema_watcher import SchemaWatcher
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.connect.connectors.postgres.slot import (
    Slot,
    create_slot,
    create_temporary_slot,
    current_timeline,
    drop_slot,
    find_slot,
    fork,
    gap,
    is_overtaken,
)
from barnabas.connect.connectors.postgres.snapshot import Snapshot
from barnabas.connect.connectors.postgres.stream import Stream, Unpublished
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

Batches: TypeAlias = Generator[tuple[list[SourceRecord], Position], None, None]
"""The records of each poll, and the position after them."""

_LEAVING_SECONDS: Final = 10.0
_SLOT_IS_GONE: Final = (psycopg.errors.UndefinedObject, psycopg.errors.ObjectNotInPrerequisiteState)
"""The same task must meet that gap. A new one would not know of an earlier gap, and could take snapshots for ever."""
_KEEP_MORE: Final = "Raise max_slot_wal_keep_size"
_AFTER_A_GAP: Final = (
    "Changes may be missing from the topics. To begin anew, drop the slot if it exists. Then set "
    "snapshot.mode=when_needed, or reset the connector's offsets. "
    "If another connector uses that slot, choose another slot.name instead."
)

_log: Final = get_logger(__name__)


class PostgresSource(CaptureSource[PostgresSettings]):
    """Writes an event for each row of a PostgreSQL database, and then for each change."""

    def __init__(self, settings: PostgresSettings) -> None:
        self._envelopes: Final = Envelopes(settings, run_id=str(uuid.uuid4()))
        super().__init__(settings, self._envelopes, Position.from_offset)
        self._coverage: Final = Coverage(self._envelopes)
        self._position: Position | None = None
        """After the last poll. A new connection goes on from here."""
        self._batches: Batches | None = None
        self._stored = 0
        """The LSN of the position that the worker has stored."""
        self._timeline: int | None = None
        """The branch of the server's history to which the position belongs, if that is known."""
        self._stream: Stream | None = None
        self._has_slot = False

    def validate(self) -> None:
        try:
            with Connection(self.settings, lambda: False, for_replication=self._streams) as connection:
                [level] = connection.run(sql.SQL("SHOW wal_level"))
        except psycopg.Error as error:
            raise SettingError("database.hostname", f"cannot connect: {error}") from None
        if self._streams and level != "logical":
            raise SettingError("database.hostname", f"the server needs wal_level=logical, and has {level}")

    def lacks_for_copy(self) -> list[str]:
        return lacks_for_copy(self.settings)

    def check_offsets(self, offsets: Offsets) -> None:
        super().check_offsets(offsets)
        is_reset = all(offset is None for _, offset in offsets)
        if self.settings.slot_drop_on_reset and is_reset:
            drop_leftovers(self.settings)

    def start(self, offsets: Offsets) -> None:
        if (offset := self._recall(offsets)) is None:
            return
        position = Position.from_offset(offset)
        self._stored, self._timeline = position.lsn, offset.get("timeline")
        if self.settings.snapshot_mode == "always" and position.snapshot is None:
            position = replace(position, snapshot=Progress())
        self._position = position if self.settings.takes_snapshots else replace(position, snapshot=None)

    def poll(self) -> list[SourceRecord]:
        self._batches = self._batches or (self._capture() if self._streams else self._snapshot_only())
        self._begin_poll()
        try:
            records, self._position = next(self._batches)
        except Stopping:
            self._batches = None
            return []
        except Unpublished as error:
            raise FatalError(f"Cannot go on: {error}. {_AFTER_A_GAP}") from None
        except psycopg.Error as error:
            self._batches = None
            may_pass = is_passing(error) or (self._accepts_gaps and isinstance(error, _SLOT_IS_GONE))
            raise self._failure(f"PostgreSQL: {error}", is_passing=may_pass) from None
        timeline = {} if self._timeline is None else {"timeline": self._timeline}
        self._offer({**self._position.to_offset(), **timeline}, is_urgent=bool(records))
        return records

    def committed(self, offsets: Offsets) -> None:
        super().committed(offsets)
        if (offset := offsets.get(self._partition)) is not None:
            self._stored = Position.from_offset(offset).lsn
            if self._stream is not None:
                with contextlib.suppress(psycopg.OperationalError, Stopping):  # the next poll reconnects and confirms
                    self._stream.confirm(self._stored)

    def stop(self) -> None:
        super().stop()
        if self.settings.slot_drop_on_stop and self._has_slot:
            deadline = time.monotonic() + 10
            replication = Connection(self.settings, lambda: time.monotonic() > deadline, for_replication=True)
            with replication, contextlib.suppress(psycopg.errors.UndefinedObject):
                drop_slot(replication, self.settings.slot_name)

    def _capture(self) -> Batches:
        with contextlib.ExitStack() as connections:
            position, snapshot = self._set_up(connections)
            if snapshot is not None:
                yield from self._catch_up(position, snapshot)
                yield from self._read(snapshot)
                position = Position(snapshot.lsn)
        with self._streaming(position) as (stream, connection, watcher):
            while True:
                self._is_after_gap &= not watcher.step(stream)
                records = stream.read()
                records += self._heartbeats(lambda query: connection.run(sql.SQL(query)))  # pyright: ignore
                yield records, stream.position

    def _snapshot_only(self) -> Batches:
        """`initial_only` needs no slot and no publication."""
        progress = Progress() if self._position is None else self._position.snapshot
        if progress is not None:
            with self._connect() as connection:
                warn_of_settings(connection, self.settings)
                Renames(self._envelopes).learn(Catalog(connection), begins_anew=True)
                yield from self._read(Snapshot(connection, self._envelopes, progress, None))
        while self._position is not None:
            self._idle()
            yield [], self._position

    def _set_up(self, connections: contextlib.ExitStack) -> tuple[Position, Snapshot | None]:
        """Make sure that the slot has all changes after the position. Open the snapshot, if one is due."""
        name, view = self.settings.slot_name, None
        connection = connections.enter_context(self._connect())
        if self._position is None:
            self._wait_until_free(connection)
        with self._connect(for_replication=True) as replication:
            slot, position = find_slot(connection, name), self._position
            was_published, timeline = has_publication(connection, self.settings), current_timeline(replication)
            repairs = slot is not None and position is not None and self._can_repair(slot, position)
            reason = None if repairs else gap(slot, position, self.settings)
            if position is not None and not reason:
                reason = fork(replication, position, self._timeline, timeline)
            if position is not None and not reason and not was_published:
                reason = f"the publication {self.settings.publication_name} is gone"
            if reason:
                self._accept_gap(reason)
                position = None
            elif slot is not None and position is not None and is_overtaken(slot, position):
                if repairs:
                    position = self._skip_to(slot, position, connection)
                else:
                    self._envelopes.ledger.doubt_all()
            if slot is not None and slot.is_lost:
                drop_slot(replication, name)
                slot = None
            if position is not None:
                self._coverage.maybe_begin(connection)
            publish(connection, self.settings, adds_keyless=position is None or self._envelopes.ledger.mode != "repair")
            if position is None:
                self._coverage.compare(connection, self._coverage.poll(connection), None)
            warn_of_settings(connection, self.settings)
            Renames(self._envelopes).learn(Catalog(connection), begins_anew=position is None)
            warn_of_gaps(connection, self.settings)
            self._envelopes.ledger.removes &= "d" not in unpublished_operations(connection, self.settings)
            if slot is None:
                view = create_slot(replication, name, failover=self.settings.slot_failover)
            elif not was_published:  # the slot's older changes cannot be read, so the stream begins after them
                view = create_temporary_slot(replication)
            self._has_slot = self._has_slot or slot is None or not slot.is_active
            if position is None:
                lsn = view.lsn if view else slot.confirmed if slot else 0
                position = Position(lsn, snapshot=Progress() if self.settings.takes_snapshots else None)
                self._position, self._stored = position, 0
            self._timeline = timeline
            if position.snapshot is None:
                return position, None
            view = view or create_temporary_slot(replication)
            snapshot = Snapshot(connection, self._envelopes, position.snapshot, view)
            self._coverage.compare(connection, self._coverage.poll(connection), snapshot.tables)
            return position, snapshot

    def _wait_until_free(self, connection: Connection) -> None:
        """A new connector must not start on another's slot. A session that has just ended needs a moment to go."""
        name, deadline = self.settings.slot_name, time.monotonic() + _LEAVING_SECONDS
        while (slot := find_slot(connection, name)) is not None and slot.is_active:
            if self.context.stopping:
                raise Stopping
            if time.monotonic() >= deadline:
                raise ConnectError(f"another session uses the slot {name}; give each connector its own slot.name")
            self.context.sleep(0.1)

    @property
    def _accepts_gaps(self) -> bool:
        return self.settings.snapshot_mode in ("when_needed", "always") or self.settings.slot_drop_on_stop

    def _can_repair(self, slot: Slot, position: Position) -> bool:
        """Whether snapshots can make up for the changes that the slot has passed, as after a restore of the offsets.

        A slot that is active has another reader, and two that repair would take it from each other in turns.
        """
        settings = self.settings
        covers_all = not (self.sends_messages or settings.snapshot_include_collection_list)
        may_repair = settings.offset_mismatch_strategy == "repair" and self._envelopes.ledger.mode == "repair"
        is_usable = not (slot.is_lost or slot.is_active or self._is_after_gap)
        return is_overtaken(slot, position) and may_repair and covers_all and is_usable and not self._accepts_gaps

    def _skip_to(self, slot: Slot, position: Position, connection: Connection) -> Position | None:
        """The stream goes on from the slot, beside incremental snapshots. An unfinished first one begins again."""
        tables = {leaf.table for leaf in self._coverage.poll(connection).leaves}
        self._begin_anew(f"the replication slot {self.settings.slot_name} is ahead of the offset", _KEEP_MORE)
        if position.snapshot is not None:
            return None
        for table in sorted(tables):  # even one that was empty at the offset
            self._envelopes.ledger.add_cause(table, GAP._replace(adds_rows=True))
        self._position = Position(slot.confirmed)
        return self._position

    def _accept_gap(self, reason: str) -> None:
        if not self._accepts_gaps:
            raise FatalError(f"Cannot go on: {reason}. {_AFTER_A_GAP}")
        self._begin_anew(reason, _KEEP_MORE)

    def _catch_up(self, position: Position, snapshot: Snapshot) -> Batches:
        if position.lsn < snapshot.lsn:
            with self._streaming(position) as (stream, _, _):
                for records in stream.catch_up(snapshot):
                    yield records, replace(stream.position, snapshot=position.snapshot)

    def _read(self, snapshot: Snapshot) -> Batches:
        for records, progress in snapshot.batches():
            yield records, Position(snapshot.lsn, snapshot=progress)
        _log.info("the snapshot is complete", connector=self.context.connector)

    @contextlib.contextmanager
    def _streaming(self, position: Position) -> Iterator[tuple[Stream, Connection, SchemaWatcher]]:
        with self._connect() as connection, self._connect(for_replication=True) as replication:
            watcher = SchemaWatcher(connection, self._envelopes, self._coverage)
            stream = Stream(replication, connection, self._envelopes, position, self._snapshots, watcher.meet)
            self._snapshots.connect(Chunks(connection, self._envelopes, stream.adopt, watcher.before_snapshot))
            # Now that the slot is ours, nobody can move it. A long snapshot has given others the time.
            slot = find_slot(connection, self.settings.slot_name)
            if reason := gap(slot, position, self.settings):
                raise psycopg.errors.ObjectNotInPrerequisiteState(f"cannot go on: {reason}")
            stream.confirm(max(self._stored, slot.confirmed if slot else 0))
            self._stream, self._has_slot = stream, True
            try:
                yield stream, connection, watcher
            finally:
                self._stream = None

    def _connect(self, *, for_replication: bool = False) -> Connection:
        connection = Connection(self.settings, lambda: self.context.stopping, for_replication=for_replication)
        self._has_connected = True
        return connection
