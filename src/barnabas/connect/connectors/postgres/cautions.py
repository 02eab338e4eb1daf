"""Warns at the start of what the events will lack, and of settings that have no effect."""

from __future__ import annotations

from typing import Final

from barnabas.connect.connectors.postgres.blind_spots import UNLOGGED
from barnabas.connect.connectors.postgres.catalog import Catalog
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.runtime.logging import get_logger

_DEFERRABLE: Final = "SELECT indrelid FROM pg_index WHERE indisprimary AND NOT indimmediate"
_FINE_TIMES: Final = """
    SELECT attrelid, attname FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
    WHERE ARRAY[t.oid, typelem, typbasetype] && '{time,timestamp}'::regtype[]::oid[]
        AND greatest(atttypmod, typtypmod) NOT BETWEEN 0 AND 3
"""
_OPERATIONS: Final = {"c": "insert", "u": "update", "d": "delete", "t": "truncate"}
_PUBLISHES: Final = "SELECT pubinsert, pubupdate, pubdelete, pubtruncate FROM pg_publication WHERE pubname = %s"

_log: Final = get_logger(__name__)


def warn_of_settings(connection: Connection, settings: PostgresSettings) -> None:
    if unlogged := [".".join(each) for each in connection.query(UNLOGGED) if settings.includes_table(*each)]:
        _log.warning("unlogged tables are left out; ALTER TABLE ... SET LOGGED lets them in", tables=unlogged)
    if settings.time_precision_mode == "connect":
        tables = {it.oid: str(it) for it in Catalog(connection).tables() if settings.includes_table(it.schema, it.name)}
        fine = (f"{tables[oid]}.{name}" for oid, name in connection.query(_FINE_TIMES) if oid in tables)
        if columns := [each for each in fine if settings.includes("column", each)]:
            _log.warning("time.precision.mode=connect cuts these to milliseconds; adaptive does not", columns=columns)


def unpublished_operations(connection: Connection, settings: PostgresSettings) -> list[str]:
    found = connection.query(_PUBLISHES, settings.publication_name)
    return [code for flags in found for code, is_sent in zip(_OPERATIONS, flags, strict=True) if not is_sent]


def warn_of_gaps(connection: Connection, settings: PostgresSettings) -> None:
    unsent = unpublished_operations(connection, settings)
    if names := [_OPERATIONS[code] for code in unsent if code not in settings.skipped_operations]:
        _log.warning("the publication leaves out operations; add them to its option publish", operations=names)
    published = Catalog(connection).published(settings.publication_name)
    tables = {table.oid: str(table) for table in published if settings.includes_table(table.schema, table.name)}
    if deferrable := [tables[oid] for (oid,) in connection.query(_DEFERRABLE) if oid in tables]:
        _log.warning(
            "rows can share a deferrable key for a moment; a copy needs reselect.enabled=true", tables=deferrable
        )
