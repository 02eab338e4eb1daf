"""What the sink's user lacks for a copy, each with its remedy. It changes nothing."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

import sqlalchemy as sql
from sqlalchemy import exc

from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.sink_settings import SinkSettings

_POSTGRES: Final = """
    SELECT quote_ident(current_user), quote_ident(current_database()), quote_ident(current_schema()),
        has_schema_privilege(current_schema(), 'CREATE'), has_database_privilege(current_database(), 'TEMPORARY')
"""
_NO_TABLE: Final = "barnabas_no_such_table"
_PROBES: Final = {
    "CREATE": f"CREATE TABLE {_NO_TABLE} (a int, a int)",
    "SELECT": f"SELECT 1 FROM {_NO_TABLE}",
    "INSERT": f"INSERT INTO {_NO_TABLE} SELECT 1 FROM DUAL WHERE false",
    "UPDATE": f"UPDATE {_NO_TABLE} SET a = 1 WHERE false",
    "DELETE": f"DELETE FROM {_NO_TABLE} WHERE false",
    "ALTER": f"ALTER TABLE {_NO_TABLE} ADD a int, ADD a int",
    "DROP": f"DROP TABLE {_NO_TABLE}",
    "CREATE TEMPORARY TABLES": f"CREATE TEMPORARY TABLE {_NO_TABLE} (a int, a int)",
}
"""Each fails, but MariaDB checks the permission first. Its catalog would not show what a role gives."""
_DENIED: Final = (1044, 1142)
_PERMITTED: Final = (1051, 1060, 1146)
"""The column is there twice, or the table is missing."""


def lacks_for_copy(settings: SinkSettings) -> list[str]:
    with closing(Database(settings, writes=False)) as database:
        if database.dialect == "sqlite":
            folder = Path(database.address.database).parent
            return [] if os.access(folder, os.W_OK) else [f"the worker needs the folder {folder}, and to write in it"]
        database.try_out()
        return list((_of_postgres if database.dialect == "postgresql" else _of_mariadb)(database.connection))


def _of_postgres(connection: sql.Connection) -> Iterator[str]:
    role, database, schema, creates, has_temporary = connection.exec_driver_sql(_POSTGRES).one()
    if schema is None:
        yield f"the role has no schema for its tables: CREATE SCHEMA {role} AUTHORIZATION {role}"
    elif not creates:
        yield f"the role may not create tables: GRANT CREATE ON SCHEMA {schema} TO {role}"
    if not has_temporary:
        yield f"a comparison needs temporary tables: GRANT TEMPORARY ON DATABASE {database} TO {role}"


def _of_mariadb(connection: sql.Connection) -> Iterator[str]:
    account, database = connection.exec_driver_sql("SELECT current_user(), database()").one()
    lacking = []
    for permission, statement in _PROBES.items():
        try:
            connection.exec_driver_sql(statement)
        except exc.DBAPIError as error:
            if error.orig is None or error.orig.args[0] not in (*_DENIED, *_PERMITTED):
                raise
            if error.orig.args[0] in _DENIED:
                lacking.append(permission)
    if lacking:
        user, _, host = account.rpartition("@")
        database, user, host = (f"`{each.replace('`', '``')}`" for each in (database, user, host))
        yield f"the user lacks permissions: GRANT {', '.join(lacking)} ON {database}.* TO {user}@{host}"
