"""Sets up the replication slot, and checks that it still has what the connector needs."""

from __future__ import annotations

import uuid
from typing import Final

from msgspec import Struct
from psycopg import sql

from barnabas.connect.api import ConnectError, FatalError
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.pgoutput import lsn_text, parse_lsn
from barnabas.connect.connectors.postgres.position import Position
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.runtime.logging import get_logger

_SLOT: Final = """
    SELECT database = current_database() AND plugin = 'pgoutput', confirmed_flush_lsn::text,
        to_jsonb(s) ->> 'wal_status' = 'lost', active,
        (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END)::text
    FROM pg_replication_slots s WHERE slot_name = %s
"""
_HAS_FAILOVER: Final = 170000

_log: Final = get_logger(__name__)


class Slot(Struct, frozen=True):
    confirmed: int
    """The stream cannot start before this position."""
    is_lost: bool
    """Whether the server has removed WAL that the slot needs."""
    is_active: bool
    end_of_wal: int


class Exported(Struct, frozen=True):
    """A view of the database with exactly the transactions that committed before `lsn`."""

    name: str
    lsn: int


def find_slot(connection: Connection, name: str) -> Slot | None:
    if not (found := connection.query(_SLOT, name)):
        return None
    [(is_suitable, confirmed, is_lost, is_active, end_of_wal)] = found
    if not is_suitable:
        raise FatalError(f"the slot {name} belongs to another database or plugin; choose another slot.name")
    if confirmed is None:
        raise ConnectError(f"another session is still creating the slot {name}")
    return Slot(parse_lsn(confirmed), bool(is_lost), is_active, parse_lsn(end_of_wal or confirmed))


def create_slot(replication: Connection, name: str, *, is_temporary: bool = False, failover: bool = False) -> Exported:
    """Waits for the transactions that are open. The view lasts until the connection's next command."""
    if failover and replication.server_version < _HAS_FAILOVER:
        raise FatalError("slot.failover needs PostgreSQL 17 or later")
    command = sql.SQL("CREATE_REPLICATION_SLOT {} {} LOGICAL pgoutput {}").format(
        sql.Identifier(name),
        sql.SQL("TEMPORARY" if is_temporary else ""),
        sql.SQL("(SNAPSHOT 'export', FAILOVER)" if failover else "EXPORT_SNAPSHOT"),
    )
    _, lsn, view, _ = replication.run(command)
    return Exported(str(view), parse_lsn(str(lsn)))


def create_temporary_slot(replication: Connection) -> Exported:
    """Only a new slot gives a view with its LSN. This one ends with the connection."""
    return create_slot(replication, f"barnabas_{uuid.uuid4().hex}", is_temporary=True)


def drop_slot(replication: Connection, name: str) -> None:
    replication.run(sql.SQL("DROP_REPLICATION_SLOT {} WAIT").format(sql.Identifier(name)))


def current_timeline(replication: Connection) -> int | None:
    """The branch of history that the server writes. None for a standby, which may change it while it streams."""
    if replication.run(sql.SQL("SELECT pg_is_in_recovery()")) == ["t"]:
        return None
    return int(str(replication.run(sql.SQL("IDENTIFY_SYSTEM"))[1]))


def fork(replication: Connection, position: Position, read_on: int | None, current: int | None) -> str | None:
    """How the server's history has left the position's timeline before the position; None if it has not.

    The LSNs after such a fork name other changes than those that were read, and the stream would skip them.
    """
    if read_on is None or current is None or current <= read_on:
        return None
    _, history = replication.run(sql.SQL("TIMELINE_HISTORY {}").format(current))
    ends = (line.split() for line in str(history).splitlines() if line[:1].isdigit())
    end = max((parse_lsn(lsn) for timeline, lsn, *_ in ends if int(timeline) <= read_on), default=0)
    if end >= max(position.lsn, position.change.lsn if position.change else 0):
        return None
    return f"a failover or a restore took the server back to {lsn_text(end)}, before the offset"


def gap(slot: Slot | None, position: Position | None, settings: PostgresSettings) -> str | None:
    """Why the slot cannot give all changes after the position; None if it can."""
    name = f"the replication slot {settings.slot_name}"
    if slot is None:
        return None if position is None else f"{name} is gone"
    if slot.is_lost:
        return f"{name} is lost, because the server has removed WAL that it needs"
    if position is None:
        return None
    if position.lsn > slot.end_of_wal:
        return f"the offset {lsn_text(position.lsn)} lies beyond this server's WAL, as after a restore"
    if is_overtaken(slot, position):
        overtaken = f"{name} is at {lsn_text(slot.confirmed)}, ahead of the offset {lsn_text(position.lsn)}"
        if settings.offset_mismatch_strategy in ("repair", "trust_offset"):
            return overtaken
        _log.warning("changes may be missing", reason=overtaken)
    return None


def is_overtaken(slot: Slot, position: Position) -> bool:
    return position.is_exact and slot.confirmed > position.lsn
