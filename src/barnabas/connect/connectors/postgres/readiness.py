"""What the server and the role lack for a copy, each with its remedy. It only reads."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import psycopg

from barnabas.connect.connectors.capture.readiness import lacks_of_choice, without_key
from barnabas.connect.connectors.postgres.blind_spots import UNLOGGED
from barnabas.connect.connectors.postgres.catalog import Catalog
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.publication import has_publication, wanted_tables
from barnabas.connect.connectors.postgres.settings import PostgresSettings

_SERVER: Final = """
    SELECT quote_ident(current_user), quote_ident(current_database()), current_setting('wal_level'),
        rolsuper OR rolreplication OR coalesce(pg_has_role(to_regrole('rds_replication'), 'MEMBER'), false),
        has_database_privilege(current_database(), 'CREATE'),
        (SELECT count(*) FROM pg_replication_slots WHERE slot_name <> %s),
        current_setting('max_replication_slots')::int
    FROM pg_roles WHERE rolname = current_user
"""
_TABLES: Final = """
    SELECT c.oid, quote_ident(nspname), quote_ident(relname), quote_ident(pg_get_userbyid(relowner)),
        has_schema_privilege(n.oid, 'USAGE'), has_table_privilege(c.oid, 'SELECT'), pg_has_role(relowner, 'USAGE'),
        row_security_active(c.oid), EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary),
        relreplident = 'f' OR EXISTS (
            SELECT FROM pg_index
            WHERE indrelid = c.oid AND indimmediate AND (indisreplident OR indisprimary AND relreplident = 'd'))
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = ANY(%s::oid[]) ORDER BY 2, 3
"""


def lacks_for_copy(settings: PostgresSettings) -> list[str]:
    try:
        with Connection(settings, lambda: False) as connection:
            return list(dict.fromkeys(_lacks(connection, settings)))
    except psycopg.OperationalError as error:
        return [f"cannot connect: {error}"]


def _lacks(connection: Connection, settings: PostgresSettings) -> Iterator[str]:
    [(role, database, level, replicates, creates, slots, most)] = connection.query(_SERVER, settings.slot_name)
    if level != "logical":
        yield f"wal_level is {level}. Run this, and restart the server: ALTER SYSTEM SET wal_level = logical"
    if slots >= most:
        remedy = f"ALTER SYSTEM SET max_replication_slots = {slots + 4}"
        yield f"no replication slot is free. Run this, and restart the server: {remedy}"
    if not replicates:
        yield f"the role may not read changes: ALTER ROLE {role} REPLICATION"
    publishes = not has_publication(connection, settings)
    if publishes and not creates:
        yield f"the role may not create a publication: GRANT CREATE ON DATABASE {database} TO {role}"
    catalog, unlogged = Catalog(connection), connection.query(UNLOGGED)
    yield from lacks_of_choice(settings, [*((it.schema, it.name) for it in catalog.tables()), *unlogged])
    for schema, name in unlogged:
        if settings.includes_table(schema, name):
            yield f"{schema}.{name} is unlogged. Change that with ALTER TABLE ... SET LOGGED, or leave the table out"
    wanted = [table.oid for table in wanted_tables(catalog, settings)]
    for _, schema, name, owner, uses, reads, owns, is_filtered, has_key, has_identity in connection.query(
        _TABLES, wanted
    ):
        table = f"{schema}.{name}"
        if not uses:
            yield f"the role may not use a schema: GRANT USAGE ON SCHEMA {schema} TO {role}"
        if not reads:
            yield f"the role may not read a table: GRANT SELECT ON {table} TO {role}"
        if publishes and not owns:
            remedy = f"ALTER TABLE {table} OWNER TO {role}"
            yield f"only a table's owner may publish it. Connect as {owner}, or: {remedy}"
        if is_filtered:
            yield f"a policy hides rows of {table}: ALTER ROLE {role} BYPASSRLS"
        if not has_key:
            yield without_key(table)
        elif not has_identity:
            yield f"the server would refuse updates of a published table: ALTER TABLE {table} REPLICA IDENTITY FULL"
