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

from barnabas.connect.api import ConnectError, FatalError, Json, Offsets, RetriableError, SettingError
from barnabas.connect.api.signals import SignalledSource
from barnabas.connect.connectors.capture.history import Truncations
from barnabas.connect.connectors.capture.incremental.snapshots import Snapshots
from barnabas.connect.connectors.capture.incremental.state import State
from barnabas.connect.connectors.postgres.cautions import warn_of_gaps, warn_of_settings
from barnabas.connect.connectors.postgres.chunks import Chunks
from barnabas.connect.connectors.postgres.connection import Connection, Stopping, is_passing
from barnabas.connect.connectors.postgres.coverage import Coverage
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.connectors.postgres.position import Position, Progress
from barnabas.connect.connectors.postgres.publication import has_publication, publish
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.connect.connectors.postgres.slot import (
    create_slot,
    create_temporary_slot,
    current_timeline,
    drop_slot,
    find_slot,
    fork,
    gap,
)
from barnabas.connect.connectors.postgres.snapshot import Snapshot
from barnabas.connect.connectors.postgres.stream import Stream, Unpublished
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

Batches: TypeAlias = Generator[tuple[list[SourceRecord], Position], None, None]
"""The records of each poll, and the position after them."""

_LEAVING_SECONDS: Final = 10.0
_AFTER_A_GAP: Final = (
    "Changes may be missing from the topics. To begin anew, drop the slot if it exists. Then reset the connector's "
    "offsets, or set snapshot.mode=when_needed. If another connector uses that slot, choose another slot.name instead."
)

_log: Final = get_logger("barnabas.connect.postgres")


class PostgresSource(SignalledSource[PostgresSettings]):
    """Writes an event for each row of a PostgreSQL database, and then for each change."""

    exactly_once = True
    poll_interval = 0.0
    """A poll waits on the server's socket."""

    def __init__(self, settings: PostgresSettings) -> None:
        super().__init__(settings)
        self._partition: Final[Json] = {"server": settings.topic_prefix}
        self._envelopes: Final = Envelopes(settings, run_id=str(uuid.uuid4()))
        self._coverage: Final = Coverage(settings, self._envelopes.history)
        self._snapshots: Final = Snapshots(settings, self.inbox)
        self._position: Position | None = None
        """After the last poll. A new connection goes on from here."""
        self._truncations = self._new_era()
        """Those up to the position."""
        self._offered: Position | None = None
        """The last position that the worker was asked to store."""
        self._stored = 0
        """The LSN of the position that it has stored."""
        self._timeline: int | None = None
        """The branch of the server's history to which the position belongs, if that is known."""
        self._batches: Batches | None = None
        self._stream: Stream | None = None
        self._has_connected = self._has_slot = False
        self._next_offer = self._next_heartbeat = 0.0

    def validate(self) -> None:
        try:
            with Connection(self.settings, lambda: False, for_replication=self._streams) as connection:
                [level] = connection.run(sql.SQL("SHOW wal_level"))
        except psycopg.Error as error:
            raise SettingError("database.hostname", f"cannot connect: {error}") from None
        if self._streams and level != "logical":
            raise SettingError("database.hostname", f"the server needs wal_level=logical, and has {level}")

    def check_offsets(self, offsets: Offsets) -> None:
        for partition, offset in offsets:
            if offset is not None:
                if partition != self._partition:
                    raise ValueError(f"the only source partition is {self._partition}")
                Position.from_offset(offset)
                Truncations.from_offset(offset)
                State.from_offset(offset)

    def start(self, offsets: Offsets) -> None:
        self._envelopes.history.stored.update(offsets)
        if (offset := offsets.get(self._partition)) is None:
            return
        self._truncations = self._truncations and (Truncations.from_offset(offset) or self._truncations)
        self._snapshots.start(offset)
        position = self._offered = Position.from_offset(offset)
        self._stored, self._timeline = position.lsn, offset.get("timeline")
        if self.settings.snapshot_mode == "always" and position.snapshot is None:
            position = replace(position, snapshot=Progress())
        self._position = position if self.settings.takes_snapshots else replace(position, snapshot=None)

    def poll(self) -> list[SourceRecord]:
        self._batches = self._batches or (self._capture() if self._streams else self._copy_once())
        self._envelopes.truncations = self._truncations
        self._snapshots.roll_back()
        try:
            records, self._position = next(self._batches)
        except Stopping:
            self._batches = None
            return []
        except Unpublished as error:
            raise FatalError(f"Cannot go on: {error}. {_AFTER_A_GAP}") from None
        except psycopg.Error as error:
            self._batches = None
            raise self._explained(error) from None
        self._truncations = self._envelopes.truncations
        for partition, names in self._envelopes.history.take_news():
            self.context.advance(partition, names)
        if self._snapshots.settle():
            self._offered = None
        self._offer(self._position, is_urgent=bool(records))
        return records

    def committed(self, offsets: Offsets) -> None:
        if (offset := offsets.get(self._partition)) is not None:
            self._stored = Position.from_offset(offset).lsn
            if self._stream is not None:
                with contextlib.suppress(psycopg.OperationalError, Stopping):  # the next poll reconnects and confirms
                    self._stream.confirm(self._stored)

    def stop(self) -> None:
        if self._batches is not None:
            self._batches.close()
        if self.settings.slot_drop_on_stop and self._has_slot:
            deadline = time.monotonic() + 10
            replication = Connection(self.settings, lambda: time.monotonic() > deadline, for_replication=True)
            with replication, contextlib.suppress(psycopg.errors.UndefinedObject):
                drop_slot(replication, self.settings.slot_name)

    @property
    def _streams(self) -> bool:
        return self.settings.snapshot_mode != "initial_only"

    def _new_era(self) -> Truncations | None:
        return None if "t" in self.settings.skipped_operations else Truncations(time.time_ns() // 1_000_000)

    def _capture(self) -> Batches:
        with contextlib.ExitStack() as connections:
            position, snapshot = self._set_up(connections)
            if snapshot is not None:
                yield from self._catch_up(position, snapshot)
                yield from self._read(snapshot)
                position = Position(snapshot.lsn)
        with self._streaming(position) as (stream, connection):
            while True:
                self._coverage.maybe_look(connection)
                yield stream.read() + self._heartbeats(connection), stream.position

    def _copy_once(self) -> Batches:
        """`initial_only` needs no slot and no publication."""
        progress = Progress() if self._position is None else self._position.snapshot
        if progress is not None:
            with self._connect() as connection:
                warn_of_settings(connection, self.settings)
                yield from self._read(Snapshot(connection, self._envelopes, progress, None))
        while self._position is not None:
            self.context.sleep(1)
            self._snapshots.hear_inbox()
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
            reason = gap(slot, position, self.settings)
            if position is not None and not reason:
                reason = fork(replication, position, self._timeline, timeline)
            if position is not None and not reason and not was_published:
                reason = f"the publication {self.settings.publication_name} is gone"
            if reason:
                self._accept_gap(reason)
                position = None
                self._truncations = self._envelopes.truncations = self._new_era()
            if slot is not None and slot.is_lost:
                drop_slot(replication, name)
                slot = None
            if position is not None:
                self._coverage.maybe_begin(connection)
            publish(connection, self.settings)
            if position is None:
                self._coverage.look(connection, None)
            warn_of_settings(connection, self.settings)
            warn_of_gaps(connection, self.settings)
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
            self._coverage.look(connection, snapshot.tables)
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

    def _accept_gap(self, reason: str) -> None:
        if self.settings.snapshot_mode not in ("when_needed", "always") and not self.settings.slot_drop_on_stop:
            raise FatalError(f"Cannot go on: {reason}. {_AFTER_A_GAP}")
        _log.warning("the connector begins anew, and deletes may be missing from the topics", reason=reason)

    def _catch_up(self, position: Position, snapshot: Snapshot) -> Batches:
        if position.lsn < snapshot.lsn:
            with self._streaming(position) as (stream, _):
                for records in stream.catch_up(snapshot):
                    yield records, replace(stream.position, snapshot=position.snapshot)

    def _read(self, snapshot: Snapshot) -> Batches:
        for records, progress in snapshot.batches():
            yield records, Position(snapshot.lsn, snapshot=progress)
        _log.info("the snapshot is complete", connector=self.context.connector)

    @contextlib.contextmanager
    def _streaming(self, position: Position) -> Iterator[tuple[Stream, Connection]]:
        with self._connect() as connection, self._connect(for_replication=True) as replication:
            stream = Stream(replication, connection, self._envelopes, position, self._snapshots)
            self._snapshots.connect(
                Chunks(connection, self._envelopes, stream.adopt, lambda oid: self._coverage.look(connection, [oid]))
            )
            # Now that the slot is ours, nobody can move it. A long snapshot has given others the time.
            slot = find_slot(connection, self.settings.slot_name)
            if reason := gap(slot, position, self.settings):
                raise ConnectError(f"Cannot go on: {reason}.")
            stream.confirm(max(self._stored, slot.confirmed if slot else 0))
            self._stream, self._has_slot = stream, True
            try:
                yield stream, connection
            finally:
                self._stream = None

    def _heartbeats(self, connection: Connection) -> list[SourceRecord]:
        interval, query = self.settings.heartbeat_interval_ms / 1000, self.settings.heartbeat_action_query
        if not interval or time.monotonic() < self._next_heartbeat:
            return []
        self._next_heartbeat = time.monotonic() + interval
        if query:
            connection.run(sql.SQL(query))  # pyright: ignore[reportArgumentType]
        return [self._envelopes.heartbeat()]

    def _offer(self, position: Position, *, is_urgent: bool) -> None:
        """Have the worker store the position. It also moves while other databases write, and the slot follows it."""
        has_new_phase = self._offered is None or self._offered.snapshot != position.snapshot
        if position != self._offered and (is_urgent or has_new_phase or time.monotonic() >= self._next_offer):
            timeline = {} if self._timeline is None else {"timeline": self._timeline}
            truncations = {} if self._truncations is None else self._truncations.to_offset()
            self.context.advance(
                self._partition, {**position.to_offset(), **timeline, **truncations, **self._snapshots.offset}
            )
            self._offered = position
            self._next_offer = time.monotonic() + self.settings.status_update_interval_ms / 1000

    def _connect(self, *, for_replication: bool = False) -> Connection:
        connection = Connection(self.settings, lambda: self.context.stopping, for_replication=for_replication)
        self._has_connected = True
        return connection

    def _explained(self, error: psycopg.Error) -> ConnectError:
        """A server that has never let us in fails the task, so that a wrong password shows in its status."""
        text, wait = f"PostgreSQL: {error}", self.settings.retriable_restart_connector_wait_ms
        if is_passing(error) and self._has_connected:
            return RetriableError(text, after=None if wait is None else wait / 1000)
        return ConnectError(text)
