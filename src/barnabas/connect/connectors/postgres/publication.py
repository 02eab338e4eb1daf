"""Creates the publication, which chooses the tables whose changes the server sends, and keeps it up to date."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Collection
from typing import Final, TypeAlias

from psycopg import errors, sql

from barnabas.connect.api import ConnectError
from barnabas.connect.api.tables import TableState
from barnabas.connect.connectors.capture.settings import matches
from barnabas.connect.connectors.postgres.catalog import Catalog, Listed
from barnabas.connect.connectors.postgres.connection import Connection, listed
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.runtime.logging import get_logger

Outside: TypeAlias = dict[str, TableState]

_PUBLICATION: Final = "SELECT puballtables FROM pg_publication WHERE pubname = %s"
_MEMBERS: Final = "SELECT prrelid FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE pubname = %s"
_OTHER_READERS: Final = """
    SELECT FROM pg_replication_slots
    WHERE database = current_database() AND plugin = 'pgoutput' AND (slot_name <> %s OR active)
"""
_WITHOUT_IDENTITY: Final = """
    SELECT c.oid FROM pg_class c WHERE CASE relkind WHEN 'r' THEN relreplident <> 'f' WHEN 'p' THEN (
        SELECT bool_and(p.relreplident = 'f') FROM pg_inherits JOIN pg_class p ON p.oid = inhrelid
        WHERE inhparent = c.oid
    ) IS NOT TRUE END AND NOT EXISTS (
        SELECT FROM pg_index
        WHERE indrelid = c.oid AND indimmediate AND (indisreplident OR indisprimary AND relreplident = 'd')
    )
"""

_log: Final = get_logger(__name__)


def has_publication(connection: Connection, settings: PostgresSettings) -> bool:
    return bool(connection.query(_PUBLICATION, settings.publication_name))


def publish(connection: Connection, settings: PostgresSettings, *, adds_keyless: bool) -> None:
    """Create or update the publication. The stream cannot give the changes from before it was created.

    Without `adds_keyless`, a restart adds no table that `admit_new_tables` has left waiting.
    """
    name, mode = settings.publication_name, settings.publication_autocreate_mode
    catalog, existing = Catalog(connection), connection.query(_PUBLICATION, name)
    if not existing and mode == "disabled":
        raise ConnectError(f"the publication {name} does not exist, and publication.autocreate.mode is disabled")
    before = {table.oid for table in catalog.published(name)}
    connection.run(sql.SQL("BEGIN"))
    if not existing:
        scope = sql.SQL("FOR ALL TABLES" if mode == "all_tables" else "")
        options = sql.SQL("WITH (publish_via_partition_root)" if settings.publish_via_partition_root else "")
        connection.run(sql.SQL("CREATE PUBLICATION {} {} {}").format(sql.Identifier(name), scope, options))
    if mode == "filtered" and existing != [(True,)]:
        _follow_filters(connection, settings, adds_keyless=adds_keyless or not existing)
    connection.run(sql.SQL("COMMIT"))
    published = {table.oid: str(table) for table in catalog.published(name)}
    added = published.keys() - before
    if broken := [published[oid] for (oid,) in connection.query(_WITHOUT_IDENTITY) if oid in added]:
        _log.warning(
            "PostgreSQL now refuses updates and deletes in these tables, because they have no replica identity",
            publication=name,
            tables=broken,
        )
    if settings.signal_table and settings.signal_table not in published.values():
        _log.warning("signals are not heard, because the publication lacks their table", table=settings.signal_table)
    if settings.table_include_list:
        _check_include_list(catalog, settings, published)


def _check_include_list(catalog: Catalog, settings: PostgresSettings, published: dict[int, str]) -> None:
    named = [table for table in catalog.tables() if settings.includes_table(table.schema, table.name)]
    if silent := [str(table) for table in named if table.oid not in published]:
        _log.warning(
            "the publication reports no changes under these names", publication=settings.publication_name, tables=silent
        )
    names = [f"{table.schema}.{table.name}" for table in named]
    if idle := [each for each in settings.table_include_list if not any(matches([each], one) for one in names)]:
        _log.warning("table.include.list has patterns that match no SCHEMA.TABLE", patterns=idle)


def admit_new_tables(
    connection: Connection, settings: PostgresSettings, published: Collection[int], had_rows: Callable[[str], bool]
) -> Outside:
    """Adds them to a filtered publication. Returns the tables that should be in the publication, and are not."""
    name, catalog, outside = sql.Identifier(settings.publication_name), Catalog(connection), Outside()
    adds = settings.publication_autocreate_mode == "filtered"
    lacking = [it for it in wanted_tables(catalog, settings) if it.oid not in published and (adds or had_rows(str(it)))]
    without_identity = {oid for (oid,) in connection.query(_WITHOUT_IDENTITY)} if lacking else set()
    for table in lacking:
        add = sql.SQL("ALTER PUBLICATION {} ADD TABLE {}").format(name, table.in_sql)
        if table.oid in without_identity:
            why = "it has no primary key, so PostgreSQL would refuse its updates and deletes if it were published"
            cure = sql.SQL("ALTER TABLE {} REPLICA IDENTITY FULL").format(table.in_sql)
            command = in_psql(settings, cure)
            if table.is_partitioned:
                why, command = f"{why}. Give it one, or give each partition REPLICA IDENTITY FULL", ""
            outside[str(table)] = TableState("waiting", why, command)
        elif why := _try(connection, add) if adds else "it has left the publication":
            outside[str(table)] = TableState("waiting", why, in_psql(settings, add))
    return outside


def _try(connection: Connection, statement: sql.Composed) -> str:
    """Returns why the statement will never work. A table that is locked or gone is left for the next poll."""
    try:
        connection.run(sql.SQL("BEGIN; SET LOCAL lock_timeout = 200; {}; COMMIT").format(statement))
    except (errors.InsufficientPrivilege, errors.ReadOnlySqlTransaction) as error:
        return f"the connector cannot add it to the publication: {error.diag.message_primary}"
    except (errors.LockNotAvailable, errors.UndefinedTable, errors.DuplicateObject, errors.DeadlockDetected):
        pass
    finally:
        connection.maybe_roll_back()
    return ""


def in_psql(settings: PostgresSettings, statement: sql.Composed) -> str:
    return shlex.join(("psql", settings.database_dbname, "-c", statement.as_string()))


def wanted_tables(catalog: Catalog, settings: PostgresSettings) -> list[Listed]:
    """The tables that pass the filters. A partitioned table counts as a whole, or as its partitions."""
    return [
        table
        for table in catalog.tables()
        if settings.includes_table(table.schema, table.name)
        and not (table.is_partition if settings.publish_via_partition_root else table.is_partitioned)
    ]


def _follow_filters(connection: Connection, settings: PostgresSettings, *, adds_keyless: bool) -> None:
    """Add and drop single tables. SET TABLE would also remove the column lists and conditions of those that stay."""
    name, catalog = settings.publication_name, Catalog(connection)

    def alter(verb: sql.SQL, tables: list[Listed]) -> None:
        if tables:
            names = listed([table.in_sql for table in tables])
            connection.run(sql.SQL("ALTER PUBLICATION {} {} TABLE {}").format(sql.Identifier(name), verb, names))

    if not (wanted := wanted_tables(catalog, settings)):
        raise ConnectError("no table passes the filters, so the publication would be empty")
    tables, members = catalog.tables(), {oid for (oid,) in connection.query(_MEMBERS, name)}
    passing = {table.oid for table in tables if settings.includes_table(table.schema, table.name)}
    signals = [table for table in tables if str(table) == settings.signal_table and table.oid not in passing]
    passing |= {table.oid for table in signals}
    without_identity = (
        set() if adds_keyless else {oid for (oid,) in connection.query(_WITHOUT_IDENTITY)} - {it.oid for it in signals}
    )
    wanted += signals
    # The server does not say who reads a publication. Another reader would silently miss a dropped table's changes.
    if not connection.query(_OTHER_READERS, settings.slot_name):
        alter(sql.SQL("DROP"), [table for table in tables if table.oid in members and table.oid not in passing])
    # A partitioned table brings the partitions that are created later.
    roots = [table for table in tables if table.oid in passing and table.is_partitioned and table not in wanted]
    present = members | {table.oid for table in catalog.published(name)}
    alter(sql.SQL("ADD"), [table for table in (*roots, *wanted) if table.oid not in present | without_identity])
