"""The task: checks the server, takes or resumes the snapshot, and then streams."""

from __future__ import annotations

import contextlib
import re
import uuid
from collections.abc import Generator, Iterator
from typing import ClassVar, Final, TypeAlias

from msgspec.structs import replace
from pymysql import err
from pymysql.constants import ER

from barnabas.connect.api import ConnectError, FatalError, Offsets, SettingError
from barnabas.connect.connectors.capture.task import CaptureSource, Stopping
from barnabas.connect.connectors.mysql.cautions import warn_of_tables
from barnabas.connect.connectors.mysql.changes import WillRead
from barnabas.connect.connectors.mysql.chunks import Chunks
from barnabas.connect.connectors.mysql.connection import Connection
from barnabas.connect.connectors.mysql.coverage import find_joined_tables
from barnabas.connect.connectors.mysql.dialect import MariadbDialect, MysqlDialect
from barnabas.connect.connectors.mysql.envelopes import MysqlEnvelopes
from barnabas.connect.connectors.mysql.errors import DISCONNECTED, Gap, Unreadable
from barnabas.connect.connectors.mysql.position import Position, Progress
from barnabas.connect.connectors.mysql.readiness import lacks_for_copy
from barnabas.connect.connectors.mysql.schema_watcher import SchemaWatcher
from barnabas.connect.connectors.mysql.server import Server
from barnabas.connect.connectors.mysql.settings import MysqlSettings
from barnabas.connect.connectors.mysql.snapshot import TABLE_CHANGED, Snapshot
from barnabas.connect.connectors.mysql.stream import Stream
from barnabas.connect.data import SourceRecord
from barnabas.runtime.logging import get_logger

Batches: TypeAlias = Generator[tuple[list[SourceRecord], Position], None, None]
"""The records of each poll, and the position after them."""

_PASSING: Final = (*DISCONNECTED, ER.LOCK_WAIT_TIMEOUT, ER.LOCK_DEADLOCK, ER.NO_SUCH_TABLE, TABLE_CHANGED)
_AFTER_A_GAP: Final = (
    "Changes may be missing from the topics. "
    "To begin anew, set snapshot.mode=when_needed, or reset the connector's offsets."
)
_AFTER_A_LOSS: Final = (
    "That does not mend what is logged. Reset the connector's offsets, or pass it with "
    "event.processing.failure.handling.mode=warn and run `barnabas connector snapshot`."
)

_log: Final = get_logger(__name__)


class MysqlSource(CaptureSource[MysqlSettings]):
    """Writes an event for each row of a MySQL server, and then for each change."""

    _dialect: ClassVar[type[MysqlDialect]] = MysqlDialect

    def __init__(self, settings: MysqlSettings) -> None:
        self._envelopes: Final = MysqlEnvelopes(settings, self._dialect(settings), str(uuid.uuid4()))
        super().__init__(settings, self._envelopes, Position.from_offset)
        self._position: Position | None = None
        """After the last poll. A new connection goes on from here."""
        self._batches: Batches | None = None

    def validate(self) -> None:
        try:
            with Connection(self.settings, lambda: False) as connection:
                reason = Server(connection).unfitness() if self._streams else None
        except err.Error as error:
            reason = f"cannot connect: {error.args[-1]}"
        if reason:
            raise SettingError("database.hostname", reason)

    def lacks_for_copy(self) -> list[str]:
        return lacks_for_copy(self.settings)

    def start(self, offsets: Offsets) -> None:
        if (offset := self._recall(offsets)) is not None:
            position = Position.from_offset(offset)
            if self.settings.snapshot_mode == "always" and position.snapshot is None:
                position = replace(position, snapshot=Progress())
            self._position = position if self.settings.takes_snapshots else replace(position, snapshot=None)

    def poll(self) -> list[SourceRecord]:
        batches, self._batches = self._batches or (self._capture() if self._streams else self._snapshot_only()), None
        self._begin_poll()
        try:
            records, self._position = next(batches)
        except Stopping:
            return []
        except Gap as gap:
            return self._accept_gap(str(gap))
        except Unreadable as error:
            where = f" after {self._position.file}:{self._position.pos}" if self._position else ""
            raise FatalError(f"Cannot go on{where}: {error}. {_AFTER_A_LOSS}") from None
        except err.Error as error:
            code, text = error.args[0], str(error.args[-1])
            if "same server_uuid/server_id" in text:
                raise FatalError("Another replica has this database.server.id; give each connector its own.") from None
            if code == ER.MASTER_FATAL_ERROR_READING_BINLOG and re.search("purged|GTID", text):
                return self._accept_gap(text)
            raise self._failure(f"The database says: {text} ({code})", is_passing=code in _PASSING) from None
        self._batches = batches
        self._offer(self._position.to_offset(), is_urgent=bool(records))
        return records

    def _accept_gap(self, reason: str) -> list[SourceRecord]:
        if self.settings.snapshot_mode not in ("when_needed", "always"):
            raise FatalError(f"Cannot go on: {reason}. {_AFTER_A_GAP}") from None
        self._begin_anew(reason, "Raise binlog_expire_logs_seconds, or on RDS the binlog retention hours")
        self._position = None
        return []

    @contextlib.contextmanager
    def _connected(self) -> Iterator[Server]:
        with Connection(self.settings, lambda: self.context.stopping) as connection:
            self._has_connected = True
            server = Server(connection)
            if self._streams and (reason := server.unfitness()):
                raise ConnectError(f"Cannot go on: {reason}.")
            warn_of_tables(server)
            if self.settings.hiding_patterns():
                begins_anew = self._position is None or not self._streams
                names = [f"{self.settings.database_hostname}:{self.settings.database_port}", server.own_name]
                catalog = server.catalog.column_names()
                self._envelopes.shapes.reconcile(
                    catalog, names, begins_anew=begins_anew, login=self.settings.database_user
                )
            yield server

    def _capture(self) -> Batches:
        with self._connected() as server:
            position = self._position
            begins_snapshot = self.settings.takes_snapshots and (position is None or position.snapshot == Progress())
            if begins_snapshot and (reason := server.why_no_snapshot()):
                raise ConnectError(f"Cannot begin the snapshot: {reason}.")
            find_joined_tables(server.catalog, self._envelopes, begins_snapshot=begins_snapshot)
            if position is None and not self.settings.takes_snapshots:
                position = server.storable(server.end())
                yield [], position
            elif position is None or position.snapshot is not None:
                snapshot = Snapshot(server, self._envelopes, (position and position.snapshot) or Progress())
                view = server.storable(snapshot.view)
                if position is not None:
                    yield from self._follow(server, position, view, snapshot.will_read)
                yield from self._read(snapshot, position := view)
            yield from self._follow(server, position)

    def _follow(
        self, server: Server, start: Position, until: Position | None = None, will_read: WillRead | None = None
    ) -> Batches:
        watcher = SchemaWatcher(server, self._envelopes)
        stream = Stream(server, self._envelopes, self._snapshots, watcher, start, will_read)
        self._snapshots.connect(Chunks(server, self._envelopes, stream))
        with contextlib.closing(stream.batches(until)) as batches:
            for records in batches:
                if until is None:
                    self._is_after_gap &= not watcher.step(stream.coordinates)
                    records += self._snapshots.step(stream.coordinates) + self._heartbeats(server.connection.query)
                yield records, stream.position

    def _snapshot_only(self) -> Batches:
        """`initial_only` needs no binlog."""
        progress = Progress() if self._position is None else self._position.snapshot
        if progress is not None:
            with self._connected() as server:
                snapshot = Snapshot(server, self._envelopes, progress)
                # If a stream follows one day, it must begin at the first view.
                yield from self._read(snapshot, self._position or snapshot.view)
        while self._position is not None:
            self._idle()
            yield [], self._position

    def _read(self, snapshot: Snapshot, view: Position) -> Batches:
        for records, progress in snapshot.batches():
            yield records, replace(view, snapshot=progress)
        _log.info("the snapshot is complete", connector=self.context.connector)


class MariadbSource(MysqlSource):
    """Writes an event for each row of a MariaDB server, and then for each change."""

    _dialect = MariadbDialect
