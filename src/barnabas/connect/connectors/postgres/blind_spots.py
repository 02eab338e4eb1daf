"""Finds the tables of whose changes PostgreSQL's log tells too little for a copy."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from psycopg import sql

from barnabas.connect.api.tables import TableState
from barnabas.connect.connectors.capture.repair.causes import Cause, Need
from barnabas.connect.connectors.postgres.catalog import Listed
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.events.envelopes import Envelopes
from barnabas.connect.connectors.postgres.publication import Outside, in_psql

UNLOGGED: Final = """
    SELECT nspname, relname FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind = 'r' AND relpersistence = 'u'
"""
_IDENTITIES: Final = """
    SELECT indrelid, ARRAY(
        SELECT attname::text FROM pg_attribute
        WHERE attrelid = indrelid AND attnum = ANY((indkey::int2[])[0:indnkeyatts - 1])
    ) FROM pg_index JOIN pg_class c ON c.oid = indrelid
    WHERE relreplident = 'i' AND indisreplident OR %s AND relreplident = 'd' AND indisprimary
"""
_KEYLESS: Final = Cause("its replica identity has lacked its key", Need.REMOVAL)


def blind_spots(connection: Connection, envelopes: Envelopes, captured: Mapping[int, Listed]) -> Outside:
    """Each is copied again once its command has run."""
    settings, ledger, found = envelopes.settings, envelopes.ledger, Outside()

    def show(schema: str, name: str, why: str, cure: sql.SQL) -> None:
        statement = sql.SQL("ALTER TABLE {} {}").format(sql.Identifier(schema, name), cure)
        found[f"{schema}.{name}"] = TableState("out of sync", why, in_psql(settings, statement))

    for schema, name in connection.query(UNLOGGED):
        if settings.includes_table(schema, name) and ledger.has_rows(f"{schema}.{name}"):
            show(schema, name, "it is unlogged now, so its changes are in no log", sql.SQL("SET LOGGED"))
    if {"u", "d"} <= set(settings.skipped_operations):
        return found
    for oid, identity in connection.query(_IDENTITIES, bool(settings.message_key_columns)):
        table = captured.get(oid)
        names = table and envelopes.history.names(str(table))
        if table and names and not set(names.key or ()) <= set(identity):
            why = "its replica identity lacks its key, so copies keep a row that is deleted or gets another key"
            show(table.schema, table.name, why, sql.SQL("REPLICA IDENTITY FULL"))
            ledger.add_cause(str(table), _KEYLESS)
    return found
