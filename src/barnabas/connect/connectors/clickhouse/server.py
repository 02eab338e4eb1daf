"""Sends statements to ClickHouse over HTTP, and says whose fault an error is."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final

import httpx2
import msgspec

from barnabas.connect.api import RetriableError
from barnabas.connect.connectors.clickhouse.settings import ClickHouseSettings
from barnabas.connect.connectors.clickhouse.statements import TableName, literal
from barnabas.connect.connectors.clickhouse.tables import Table
from barnabas.connect.connectors.http_client import HttpClient, NoResponse, tls_context
from barnabas.net.addresses import host_port_text

_CODE: Final = re.compile(r"Code: (\d+)")
_NO_TABLE: Final = 60
_TOO_MANY_PARTS: Final = 252
_NO_GRANT: Final = 497
_OF_A_VALUE: Final = frozenset(
    (6, 25, 26, 27, 32, 38, 41, 69, 70, 72, 117, 130, 131, 153, 190, 321, 349, 376, 395, 407, 467, 469, 675, 676, 691)
)
"""A constraint, a JSON or Nested column, or an expression refuses a value."""
_VIEW: Final = re.compile(r"pushing to view (\S*[^\s.:])")
_TOKEN: Final = "insert_deduplication_token"
_FORCED: Final = {
    "async_insert": "0",
    "input_format_binary_read_json_as_string": "1",
    "select_sequential_consistency": "1",
    "insert_deduplicate": "1",
    "distributed_foreground_insert": "1",
}
_MAX_RESPONSE_BYTES: Final = 512 << 20
"""A mirror reads the large values of older rows."""
_WITH_DEFAULTS_SINCE: Final = (23, 8)


class ServerError(RetriableError):
    """ClickHouse, or a proxy before it, has responded with an error."""

    def __init__(self, status: int, text: str, *, after: float | None = None) -> None:
        super().__init__(f"ClickHouse responded {status}: {text[:600].strip()}", after=after)
        self.code: Final = int(found[1]) if (found := _CODE.search(text)) else 0
        is_too_wide = self.code == _TOO_MANY_PARTS and "Too many partitions" in text
        self.blames_rows: Final = self.code in _OF_A_VALUE or is_too_wide
        self.view: Final = found[1] if (found := _VIEW.search(text)) else ""
        """A view fails after its table may have stored the rows, so only the same insert may follow."""


class Server:
    def __init__(self, settings: ClickHouseSettings) -> None:
        self._settings: Final = settings
        self._address: Final = host_port_text(settings.hostname.strip("[]"), settings.port)
        proxy = host_port_text(settings.proxy_host.strip("[]"), settings.proxy_port)
        self._url: Final = f"{'https' if settings.uses_tls else 'http'}://{self._address}/"
        self._client: Final = HttpClient(
            tls_context(settings.tls_properties),
            connect_seconds=settings.timeout_seconds or 30,
            idle_seconds=2,  # some servers close an idle connection after 3 s
            auth=(settings.username or "default", settings.password.strip()),
            proxy=httpx2.Proxy(f"http://{proxy}") if settings.proxy_type == "HTTP" else None,
        )
        self._known: set[str] = set()
        self.is_current = False
        self.has_failed = False
        """Whether a request has gone without a response of ClickHouse's since the caller has reset this."""
        self.zone = "UTC"
        self.last_columns: Final[dict[TableName, dict[str, str]]] = {}

    async def greet(self) -> None:
        """Learn which settings the server has, because it refuses any other."""
        if self._known:
            return
        (about,) = await self.select("SELECT version() AS version, timezone() AS zone")
        self.is_current = tuple(map(int, about["version"].split(".")[:2])) >= _WITH_DEFAULTS_SINCE
        self.zone = about["zone"]
        self._known = {row["name"] for row in await self.select("SELECT name FROM system.settings")}

    async def close(self) -> None:
        await self._client.close()

    async def select(self, sql: str) -> list[dict[str, Any]]:
        body = await self.read(f"{sql} FORMAT JSONEachRow")
        try:
            return msgspec.json.Decoder(dict[str, Any]).decode_lines(body)
        except ValueError:
            raise RetriableError(f"the response of {self._address} is not one of ClickHouse") from None

    async def read(self, sql: str) -> bytes:
        return await self._post(sql.encode(), {}, self._settings.timeout_seconds or 30)

    async def write(self, sql: str, rows: bytes = b"", token: str = "") -> None:
        settings = self._settings.insert_settings if token else {}
        if token and _TOKEN in self._known:
            settings = settings | {_TOKEN: token}
        await self._post(b"%b\n%b" % (sql.encode(), rows), settings, self._settings.insert_timeout_ms / 1000)

    async def columns(self, table: TableName) -> dict[str, str] | None:
        """The types of those that take values. None if there is no such table."""
        try:
            rows = await self.select(f"DESCRIBE TABLE {table.sql}")
        except ServerError as error:
            if error.code == _NO_TABLE:
                return None
            raise
        plain = (row for row in rows if row["default_type"] not in ("MATERIALIZED", "ALIAS"))
        self.last_columns[table] = {row["name"]: re.sub(r"\n *", " ", row["type"]) for row in plain}
        return self.last_columns[table]

    async def describe(self, table: TableName) -> Table | None:
        if (columns := await self.columns(table)) is None:
            return None
        wanted = "engine_full, sorting_key, uuid, dependencies_table" if self.is_current else "engine_full"
        where = f"database = {literal(table.database)} AND name = {literal(table.name)}"
        for row in await self.select(f"SELECT {wanted} FROM system.tables WHERE {where}"):
            engine, key = row["engine_full"], row.get("sorting_key", "")
            key = key[1:-1] if key.startswith("(") and key.endswith(")") else key
            views = tuple(row.get("dependencies_table", ()))
            return Table(table, columns, engine, key, row.get("uuid", ""), self.zone, self.is_current, views)
        return None

    async def honours_tokens(self, table: Table) -> bool:
        engine = table.engine.partition(" ")[0].partition("(")[0]
        if _TOKEN not in self._known or not engine.endswith("MergeTree"):
            return False
        is_replicated = engine.startswith(("Replicated", "Shared"))
        name = ("" if is_replicated else "non_") + "replicated_deduplication_window"
        if own := re.search(rf"\b{name} = '?(\d+)", table.engine):
            return int(own[1]) > 0
        try:
            rows = await self.select(f"SELECT value FROM system.merge_tree_settings WHERE name = '{name}'")
        except ServerError as error:
            if error.code != _NO_GRANT:
                raise
            return is_replicated  # ClickHouse's default
        return any(row["value"] != "0" for row in rows)

    async def _post(self, body: bytes, settings: Mapping[str, str], seconds: float) -> bytes:
        forced = {name: value for name, value in _FORCED.items() if name in self._known}
        query = {**settings, **forced, "wait_end_of_query": "1"}
        had_failed, self.has_failed = self.has_failed, True
        try:
            response = await self._client.request(
                "POST", self._url, seconds=seconds, max_bytes=_MAX_RESPONSE_BYTES, params=query, content=body
            )
        except NoResponse as error:
            if not self._known:  # the server has never answered
                error.args = (self._settings.tls.explained(error),)
            raise
        self.has_failed = had_failed or (response.status != 200 and not _CODE.search(response.text))
        if response.status != 200 or "X-ClickHouse-Exception-Code" in response.headers:
            raise ServerError(response.status, response.text, after=response.retry_after)
        return response.body
