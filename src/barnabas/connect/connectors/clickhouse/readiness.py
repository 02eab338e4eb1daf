"""What the server and the user lack for a copy, each with its remedy. It only reads."""

from __future__ import annotations

from typing import Final

from barnabas.connect.api import RetriableError
from barnabas.connect.connectors.clickhouse.server import Server, ServerError
from barnabas.connect.connectors.clickhouse.settings import ClickHouseSettings
from barnabas.connect.connectors.clickhouse.statements import literal, quoted

_NEEDED: Final = ("CREATE TABLE", "SELECT", "INSERT", "ALTER ADD COLUMN", "TRUNCATE")
_FOR_FORMAT: Final = "CREATE TEMPORARY TABLE ON *.*"
"""For the table function `format`, by which a comparison prints keys that are neither strings nor integers."""
_SYNTAX_ERROR: Final = 62


async def lacks_for_copy(settings: ClickHouseSettings) -> list[str]:
    server, database = Server(settings), quoted(settings.database)
    try:
        await server.greet()
        if not server.is_current:
            return ["a copy needs ClickHouse 23.8 or later"]
        lacks, user = list[str](), quoted(settings.username or "default")
        if not await server.select(f"SELECT name FROM system.databases WHERE name = {literal(settings.database)}"):
            lacks.append(f"the user sees no such database: CREATE DATABASE {database}")
        if lacking := [each for each in _NEEDED if await _is_denied(server, f"{each} ON {database}.*")]:
            lacks.append(f"the user lacks permissions: GRANT {', '.join(lacking)} ON {database}.* TO {user}")
        if await _is_denied(server, _FOR_FORMAT):
            lacks.append(f"a comparison needs temporary tables: GRANT {_FOR_FORMAT} TO {user}")
    except RetriableError as error:
        return [f"cannot connect: {error}"]
    finally:
        await server.close()
    return lacks


async def _is_denied(server: Server, permission: str) -> bool:
    try:
        return (await server.read(f"CHECK GRANT {permission}")).strip() == b"0"
    except ServerError as error:
        if error.code != _SYNTAX_ERROR:
            raise
        return False  # a server before 24.12 cannot tell, so the sink's status will
