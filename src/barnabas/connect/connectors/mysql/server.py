"""Queries the server about its binlog: its configuration, its end, and whether it still has a position."""

from __future__ import annotations

import contextlib
import re
import struct
from collections.abc import Iterable, Iterator
from typing import Final

from pymysql import err
from pymysql.constants import COMMAND, ER

from barnabas.connect.api import ConnectError
from barnabas.connect.connectors.mysql.binlog import events
from barnabas.connect.connectors.mysql.binlog.events import FIRST_POSITION, POSITIONS, Event
from barnabas.connect.connectors.mysql.binlog.gtids import MariadbGtids, MysqlGtids
from barnabas.connect.connectors.mysql.catalog import Catalog
from barnabas.connect.connectors.mysql.connection import Connection, literal, lost, quoted
from barnabas.connect.connectors.mysql.errors import Gap
from barnabas.connect.connectors.mysql.position import Position, file_number
from barnabas.runtime.logging import get_logger

BY_GTIDS: Final = "gtids"
"""The server of a position of which only the GTIDs count."""
_NEEDED: Final = {"log_bin": "ON", "binlog_format": "ROW", "binlog_row_image": "FULL", "binlog_row_metadata": "FULL"}
_REPLICA: Final = """
    SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE', @mariadb_slave_capability = 4,
        @master_heartbeat_period = {0}, @source_heartbeat_period = {0}
"""
"""NONE is only about the first packet. Each file says whether it has checksums."""
_UNTIL_THE_END, _WITH_ANNOTATIONS, _BY_GTID = 1, 2, 4
_SHOWS_KEYS: Final = "show_gipk_in_create_table_and_information_schema"
_DUMP_BY_GTID: Final = 30
_DENIED: Final = (ER.SPECIFIC_ACCESS_DENIED_ERROR, ER.ACCESS_DENIED_ERROR)
_RDS_RETENTION: Final = "SELECT coalesce(value, '0') FROM mysql.rds_configuration WHERE name = 'binlog retention hours'"

_log: Final = get_logger(__name__)


class Server:
    def __init__(self, connection: Connection) -> None:
        self.connection: Final = connection
        self.catalog: Final = Catalog(connection)
        self.variables: Final = {row[0]: row[1] for row in connection.query("SHOW GLOBAL VARIABLES")}
        if self.variables.get(_SHOWS_KEYS) == "OFF":
            connection.query(f"SET {_SHOWS_KEYS} = ON")
        self.identity: Final = _identity(connection)
        self.has_gtids: Final = connection.is_mariadb or self.variables.get("gtid_mode") == "ON"

    @property
    def own_name(self) -> str:
        """The same at each of its addresses. MariaDB's `identity` is 1 on most servers."""
        return self.variables.get("server_uuid") or f"{self.variables['hostname']} {self.variables['port']}"

    @contextlib.contextmanager
    def another(self) -> Iterator[Connection]:
        with self.connection.another() as connection:
            if _identity(connection) != _identity(self.connection):  # this also notices a restart
                raise lost("the address leads to more than one server")
            yield connection

    def unfitness(self) -> str | None:
        shifts_signs = re.match(r"8\.0\.(1?\d|2[01])\b", self.variables["version"])  # a YEAR has no bit in a table map
        if shifts_signs or "binlog_row_metadata" not in self.variables:
            return "the server is too old; change capture needs MySQL 8.0.22 or MariaDB 10.5"
        wrong = [f"{name}={value}" for name, value in _NEEDED.items() if self.variables[name] != value]
        if self.variables.get("binlog_row_value_options"):
            wrong.append("binlog_row_value_options=''")
        relays = "log_replica_updates" if "log_replica_updates" in self.variables else "log_slave_updates"
        if self.variables[relays] == "OFF" and self._is_replica():
            wrong.append(f"{relays}=ON")
        if wrong:
            return f"the server needs {' and '.join(wrong)}"
        only, ignored = (each.split(",") for each in self._status()[2:4])
        for database, _ in self.catalog.tables():
            if database not in only if any(only) else database in ignored:
                return f"binlog-do-db or binlog-ignore-db leaves out {database}; change that, or exclude the database"
        return None

    def why_no_snapshot(self) -> str | None:
        """Amazon RDS purges a binlog within minutes unless told otherwise, so a longer snapshot would end in a gap."""
        try:
            found = self.connection.query(_RDS_RETENTION)
        except err.DatabaseError as error:
            if error.args[0] not in (ER.NO_SUCH_TABLE, ER.TABLEACCESS_DENIED_ERROR):
                raise
            if self.variables["basedir"].startswith("/rdsdbbin"):
                _log.warning("the binlog's retention is unknown; grant SELECT on mysql.rds_configuration")
            return None
        if found == [["0"]] and "aurora_version" not in self.variables:  # Aurora keeps them for up to a day
            return "RDS keeps no binlogs; run CALL mysql.rds_set_configuration('binlog retention hours', 168)"
        return None

    def _is_replica(self) -> bool:
        if self.connection.is_mariadb:
            return self.variables.get("wsrep_on") == "ON" or self._statuses("Slaves_running") != {"slaves_running": "0"}
        return bool(self._either("SHOW REPLICA STATUS", "SHOW SLAVE STATUS"))

    def _statuses(self, pattern: str) -> dict[str, str]:
        return {name.lower(): value for name, value in self.connection.query(f"SHOW STATUS LIKE '{pattern}'")}

    def _status(self) -> list[str]:
        return self._either("SHOW BINARY LOG STATUS", "SHOW MASTER STATUS")[0]

    def _either(self, statement: str, older: str) -> list[list[str]]:
        try:
            return self.connection.query(statement)
        except err.ProgrammingError:
            return self.connection.query(older)

    def files(self) -> dict[str, int]:
        """With their sizes, the oldest first."""
        return {name: int(size) for name, size, *_ in self.connection.query("SHOW BINARY LOGS")}

    def end(self) -> Position:
        """MySQL's file can have transactions that its GTIDs still lack, so a stream begins by the GTIDs."""
        file, pos, _, _, *executed = self._status()
        gtids = "".join(executed) if self.has_gtids and not self.connection.is_mariadb else ""
        return Position(file, int(pos), gtids, BY_GTIDS if gtids else self.identity)

    def view_position(self) -> Position | None:
        """Of the open view, or else of what is visible now. None if the server cannot tell."""
        if told := self._statuses("binlog_snapshot_%"):
            file, pos = told["binlog_snapshot_file"], int(told["binlog_snapshot_position"])
            return Position(file, pos, told.get("binlog_snapshot_gtid_executed", ""), self.identity)
        return None

    def open_view(self) -> Position:
        """Begins a transaction that sees exactly what the binlog has before the position."""
        query, begin = self.connection.query, "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"
        query("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        query(begin)
        if self.variables["log_bin"] != "ON":
            return Position("none.0", FIRST_POSITION)
        if told := self.view_position():
            return told
        with self._without_writes():
            query(begin)
            return self.end()

    @contextlib.contextmanager
    def _without_writes(self) -> Iterator[None]:
        if self.connection.settings.snapshot_locking_mode == "none":
            raise ConnectError("MySQL cannot tell a snapshot's place without a lock; set snapshot.locking.mode=minimal")
        with self.another() as locker:
            try:
                locker.query("FLUSH TABLES WITH READ LOCK")
            except err.OperationalError as error:  # hosted servers give nobody that right
                if error.args[0] not in _DENIED:
                    raise
                if tables := self.catalog.tables():
                    locker.query(f"LOCK TABLES {', '.join(f'{quoted(*each)} READ' for each in tables)}")
            yield
            locker.query("UNLOCK TABLES")  # fails if the lock was lost with its connection

    def storable(self, position: Position) -> Position:
        """Adds what a later run needs to recognise the position. MariaDB reads a file for it."""
        gtids = str(MysqlGtids(position.gtids)) if self.has_gtids else ""
        if self.connection.is_mariadb:
            gtids = self._gtids_at(position.file, position.pos)
        return Position(position.file, position.pos, gtids, position.server, self._file_time(position.file))

    def _gtids_at(self, file: str, pos: int) -> str:
        return str(MariadbGtids(self.connection.query(f"SELECT binlog_gtid_pos({literal(file)}, {pos})")[0][0]))

    def _file_time(self, file: str) -> int:
        with self.another() as replication:
            return next(each.time for each in read_from(replication, file) if each and each.kind == events.FORMAT)

    def needs_gtids(self, position: Position) -> bool:
        """Whether the position's file is of no use here, and its GTIDs are. Raises Gap if neither is."""
        files, is_same = self.files(), position.server in ("", self.identity)
        oldest = next(iter(files))
        if is_same and file_number(position.file) >= file_number(oldest):
            if position.pos > files.get(position.file, 0) or position.file_time not in (
                0,
                self._file_time(position.file),
            ):
                raise Gap(
                    f"{position.file} is not the file that was read, so the server was reset, restored or replaced"
                )
            return False
        reason = f"the server has purged {position.file}" if is_same else "another server answers at this address"
        if position.server == BY_GTIDS:
            reason = "the server has purged a file, or is another one"
        if not (position.gtids and self.has_gtids):
            raise Gap(f"{reason}, and there are no GTIDs to go by")
        if (":" in position.gtids) == self.connection.is_mariadb or not self._follows(position, oldest, is_same):
            raise Gap(f"{reason}, and its binlog does not go on from the GTIDs {position.gtids}")
        return True

    def _follows(self, position: Position, oldest: str, is_same: bool) -> bool:
        if not self.connection.is_mariadb:
            ours = literal(position.gtids)
            query = f"SELECT gtid_subset({ours}, @@global.gtid_executed) AND gtid_subset(@@global.gtid_purged, {ours})"
            return self.connection.query(query) == [["1"]]
        if is_same:
            return self._gtids_at(oldest, FIRST_POSITION) == position.gtids
        # The server checks the rest, but it passes over a domain that it has never seen.
        return (
            MariadbGtids(position.gtids).domains.keys()
            <= MariadbGtids(self.variables["gtid_binlog_pos"]).domains.keys()
        )


def _identity(connection: Connection) -> str:
    return connection.query(f"SELECT @@global.{'server_id' if connection.is_mariadb else 'server_uuid'}")[0][0]


def read_from(replication: Connection, file: str) -> Iterator[Event | None]:
    """From a file's start to the binlog's present end. It disturbs no replica, because it has no server id."""
    replication.query(_REPLICA.format(0))
    replication.send(COMMAND.COM_BINLOG_DUMP, struct.pack("<IHI", FIRST_POSITION, _UNTIL_THE_END, 0) + file.encode())
    return events.events_in(replication.packets())


def follow(replication: Connection, position: Position, *, by_gtids: bool) -> Iterable[Event | None]:
    settings = replication.settings
    server_id, seconds = settings.database_server_id, min(settings.poll_interval_ms / 1000, 1)
    flags = _WITH_ANNOTATIONS if replication.is_mariadb and settings.include_query else 0
    replication.query(_REPLICA.format(int(seconds * 1e9)))
    found = events.events_in(replication.packets(seconds, silence=3 * seconds + settings.connect_timeout_ms / 1000))
    if not by_gtids:
        pos = position.pos if position.pos < POSITIONS else FIRST_POSITION
        replication.send(COMMAND.COM_BINLOG_DUMP, struct.pack("<IHI", pos, flags, server_id) + position.file.encode())
        if pos != position.pos:
            return (
                None if each and each.file == position.file and each.end <= position.pos else each for each in found
            )
    elif replication.is_mariadb:
        replication.query(f"SET @slave_connect_state = {literal(position.gtids)}, @slave_gtid_strict_mode = 1")
        replication.send(COMMAND.COM_BINLOG_DUMP, struct.pack("<IHI", FIRST_POSITION, flags, server_id))
    else:
        gtids = MysqlGtids(position.gtids).encoded()
        replication.send(
            _DUMP_BY_GTID, struct.pack("<HIIQI", _BY_GTID, server_id, 0, FIRST_POSITION, len(gtids)) + gtids
        )
    return found
