"""Says at the start what the events cannot tell, and which settings have no effect."""

from __future__ import annotations

from typing import Final

from barnabas.connect.connectors.postgres.catalog import Catalog
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.settings import PostgresSettings, matches
from barnabas.runtime.logging import get_logger

_GENERATED: Final = "SELECT attrelid, attname FROM pg_attribute WHERE attgenerated <> '' AND NOT attisdropped"
_DEFERRABLE: Final = "SELECT indrelid FROM pg_index WHERE indisprimary AND NOT indimmediate"

_log: Final = get_logger("barnabas.connect.postgres")


def warn_of_idle_masks(connection: Connection, settings: PostgresSettings) -> None:
    if hiding := settings.hiding_patterns():
        catalog = Catalog(connection)
        tables = [table for table in catalog.tables() if settings.includes_table(table.schema, table.name)]
        columns = [f"{table}.{column}" for table in tables for column in catalog.column_names(table)]
        if idle := [each for each in hiding if not any(matches([each], column) for column in columns)]:
            _log.warning("patterns hide nothing, because they match no SCHEMA.TABLE.COLUMN", patterns=idle)


def warn_of_gaps(connection: Connection, settings: PostgresSettings) -> None:
    published = Catalog(connection).published(settings.publication_name)
    tables = {table.oid: str(table) for table in published if settings.includes_table(table.schema, table.name)}
    generated = (f"{tables[oid]}.{name}" for oid, name in connection.query(_GENERATED) if oid in tables)
    if columns := [each for each in generated if settings.includes("column", each)]:
        _log.warning("changes lack generated columns that are not published; generate them in a copy", columns=columns)
    if deferrable := [tables[oid] for (oid,) in connection.query(_DEFERRABLE) if oid in tables]:
        _log.warning(
            "rows can share a deferrable key for a moment; a copy needs reselect.enabled=true", tables=deferrable
        )
