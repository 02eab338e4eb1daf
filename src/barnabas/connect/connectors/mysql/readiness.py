"""What the server and the user lack for a copy, each with its remedy. It only reads."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from pymysql import err
from pymysql.constants import ER

from barnabas.connect.connectors.capture.readiness import lacks_of_choice, without_key
from barnabas.connect.connectors.mysql.connection import Connection, quoted
from barnabas.connect.connectors.mysql.server import Server, read_from
from barnabas.connect.connectors.mysql.settings import SYSTEM_DATABASES, MysqlSettings

_DENIED: Final = (
    *(ER.SPECIFIC_ACCESS_DENIED_ERROR, ER.ACCESS_DENIED_ERROR),
    *(ER.TABLEACCESS_DENIED_ERROR, ER.COLUMNACCESS_DENIED_ERROR),
)
_TABLES: Final = f"""SELECT table_schema, table_name FROM information_schema.tables
    WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND table_schema NOT IN {SYSTEM_DATABASES}"""
_KEYED: Final = "SELECT DISTINCT table_schema, table_name FROM information_schema.columns WHERE column_key = 'PRI'"


def lacks_for_copy(settings: MysqlSettings) -> list[str]:
    try:
        with Connection(settings, lambda: False) as connection:
            user, _, host = connection.query("SELECT current_user()")[0][0].rpartition("@")
            server, account = Server(connection), f"{quoted(user)}@{quoted(host)}"
            return list(dict.fromkeys([*_of_binlog(server, account), *_of_tables(server, account)]))
    except err.OperationalError as error:
        return [f"cannot connect: {error.args[-1]}"]


def _of_binlog(server: Server, account: str) -> Iterator[str]:
    try:
        if reason := server.unfitness():
            yield f"{reason}. The server's settings are under [mysqld] in its file, and count after a restart"
            return
        if reason := server.why_no_snapshot():
            yield reason
        newest = [*server.files()][-1]
        with server.another() as replication:
            next(read_from(replication, newest))
    except err.OperationalError as error:
        if error.args[0] not in _DENIED:
            raise
        yield f"the user may not read the binlog: GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO {account}"


def _of_tables(server: Server, account: str) -> Iterator[str]:
    query, settings = server.connection.query, server.connection.settings
    yield from lacks_of_choice(settings, [(database, name) for database, name in query(_TABLES)])
    keyed = {(database, name) for database, name in query(_KEYED)}
    for database, name in server.catalog.tables():
        try:
            query(f"SELECT * FROM {quoted(database, name)} LIMIT 0")
        except err.OperationalError as error:
            if error.args[0] not in _DENIED:
                raise
            yield f"the user may not read all tables: GRANT SELECT, LOCK TABLES ON {quoted(database)}.* TO {account}"
        else:
            if (database, name) not in keyed:
                yield without_key(f"{database}.{name}")
