"""The search sink. It sends one bulk request at a time, and judges each document by its own status.

Every action can be repeated without harm. So after a passing failure the sink begins again at the first document that
failed, which keeps the order of each id's changes.
"""

from __future__ import annotations

import gzip
import re
from collections.abc import Iterator, Sequence
from contextlib import aclosing
from typing import Any, Final, NamedTuple
from urllib.parse import quote

import httpx2
import msgspec
import trio

from barnabas.client.tls.properties import context_of_properties
from barnabas.client.tls.settings import TlsMistake
from barnabas.connect.api import ConnectError, RetriableError, SettingError, Sink
from barnabas.connect.connectors.search.documents import bulk_lines, index_of, mapping_of
from barnabas.connect.connectors.search.settings import TLS_PREFIX, SearchSettings
from barnabas.connect.data import DataError, SinkRecord
from barnabas.runtime.logging import get_logger
from barnabas.service.backoff import pause_after

log = get_logger("barnabas.connect.search")

_BUSY: Final = (408, 429, 500, 502, 503, 504)
_LONGEST_WAIT: Final = 60.0
_ABOUT_THE_INDEX: Final = re.compile(
    r"Validation Failed: .*shards|no write index|only write ops with an op_type|pipeline with id .* does not exist"
)
"""These come with the status of a bad document, but the server would refuse every document."""
_SPARE_BYTES: Final = 16 << 20
"""An answer may be this much longer than ten times its request."""


class _Action(NamedTuple):
    record: SinkRecord
    lines: bytes


class _Error(msgspec.Struct):
    type: str = ""
    reason: str | None = None


class _Item(msgspec.Struct):
    status: int
    error: _Error | None = None


class _Answer(msgspec.Struct):
    items: list[dict[str, _Item]]


class SearchSink(Sink[SearchSettings]):
    """Writes records as documents to Elasticsearch or OpenSearch."""

    _client: httpx2.AsyncClient | None = None

    async def validate(self) -> None:
        async with self._new_client() as client:
            problem = ""
            for url in self.settings.connection_url:
                try:
                    status = (await self._exchange(client, client.build_request("GET", url), 0)).status_code
                except (httpx2.HTTPError, trio.TooSlowError) as error:
                    problem = f"cannot reach the server: {_described(error)}"
                    continue
                if status == 401:
                    raise SettingError("connection.username", "the server refuses this login")
                return
            raise SettingError("connection.url", problem)

    async def start(self) -> None:
        self._client = self._new_client()
        self._servers = [url.rstrip("/") for url in self.settings.connection_url]
        self._mapped: set[str] = set()
        self._failures = 0
        self._offered: SinkRecord | None = None
        """The first record of a `put` that has not ended well yet."""
        self._left: list[_Action] = []

    async def stop(self) -> None:
        if self._client is not None:
            await self._client.aclose()

    async def put(self, records: Sequence[SinkRecord]) -> None:
        if self._offered is not records[0]:
            self._left, self._offered = list(self._actions(records)), records[0]
        while self._left:
            await self._send(self._next_bulk())
        self._offered, self._failures = None, 0

    def _actions(self, records: Sequence[SinkRecord]) -> Iterator[_Action]:
        for record in records:
            try:
                if (lines := bulk_lines(record, self.settings)) is not None:
                    yield _Action(record, lines)
            except DataError as error:
                self._give_up(record, error, "warn" if self.settings.drop_invalid_message else "fail")

    def _next_bulk(self) -> list[_Action]:
        settings, size = self.settings, 0
        bulk = self._left[: min(settings.batch_size, settings.max_buffered_records)]
        for count, action in enumerate(bulk):
            size += len(action.lines)
            if count and 0 <= settings.bulk_size_bytes < size:
                return bulk[:count]
        return bulk

    async def _send(self, bulk: Sequence[_Action]) -> None:
        """`bulk` is the beginning of what is left. Each action that is settled is taken from there."""
        for action in bulk:
            await self._map(action.record)
        response = await self._request("POST", "_bulk", b"".join(action.lines for action in bulk))
        if response.status_code == 413 and len(bulk) > 1:
            return await self._send(bulk[: len(bulk) // 2])
        items = [_Item(413, _Error("too large"))] if response.status_code == 413 else _items(response, len(bulk))
        for settled, (action, item) in enumerate(zip(bulk, items, strict=True)):
            problem = item.error and f"{item.error.type}: {item.error.reason or item.status}"
            is_stale = item.status == 409 and self.settings.write_method == "insert"
            if item.error is None or is_stale or (item.status == 404 and action.record.value is None):
                continue
            if item.status in (*_BUSY, 409) or item.error.type in ("cluster_block_exception", "index_closed_exception"):
                del self._left[:settled]
                self._failures = 0 if settled else self._failures
                raise self._passing(f"the server cannot take a document now: {problem}")
            if item.status not in (400, 413) or _ABOUT_THE_INDEX.match(item.error.reason or ""):
                index = index_of(action.record.topic, self.settings)
                raise ConnectError(f"the server refuses to write to {index}: {problem}")
            refusal = DataError(f"the server rejects the document: {problem}")
            self._give_up(action.record, refusal, self.settings.behavior_on_malformed_documents)
        del self._left[: len(bulk)]
        return None

    def _give_up(self, record: SinkRecord, error: DataError, behaviour: str) -> None:
        try:
            self.context.report(record, error)
        except DataError:
            if behaviour == "fail":
                raise
            say = log.warning if behaviour == "warn" else log.info
            place = f"{record.original_topic}-{record.original_partition}@{record.offset}"
            say("record skipped", connector=self.context.connector, record=place, reason=str(error))

    async def _map(self, record: SinkRecord) -> None:
        """Create a missing index with the mapping of the record's schema. One that exists is left alone."""
        settings, schema = self.settings, record.value_schema
        if record.topic in self._mapped or schema is None or schema.type != "struct":
            return
        if not settings.schema_ignore and record.topic not in settings.topic_schema_ignore:
            path = quote(index_of(record.topic, settings), safe="")
            if (await self._request("HEAD", path, b"")).status_code == 404:
                mappings = msgspec.json.encode({"mappings": mapping_of(schema, settings.compact_map_entries)})
                response = await self._request("PUT", path, mappings)
                if not response.is_success and "resource_already_exists_exception" not in response.text:
                    raise ConnectError(f"cannot create the index {path}: {response.text[:1000]}")
        self._mapped.add(record.topic)

    async def _request(self, method: str, path: str, body: bytes) -> httpx2.Response:
        assert self._client is not None
        headers = {"Content-Type": "application/x-ndjson" if path == "_bulk" else "application/json"}
        size = len(body)
        if self.settings.connection_compression and body:
            body, headers["Content-Encoding"] = gzip.compress(body, 1), "gzip"
        try:
            request = self._client.build_request(method, f"{self._servers[0]}/{path}", content=body, headers=headers)
            response = await self._exchange(self._client, request, size)
        except (httpx2.HTTPError, trio.TooSlowError) as error:
            raise self._passing(f"the server does not answer: {_described(error)}") from None
        if response.status_code in _BUSY:
            raise self._passing(f"the server answers {response.status_code}: {response.text[:300]}")
        return response

    async def _exchange(self, client: httpx2.AsyncClient, request: httpx2.Request, size: int) -> httpx2.Response:
        """In bounded time and memory, whatever the server sends."""
        status, content, most = 0, bytearray(), _SPARE_BYTES + 10 * size
        with trio.fail_after(self.settings.flush_timeout_ms / 1000), trio.CancelScope() as reading:
            async with aclosing(await client.send(request, stream=True)) as response:
                status = response.status_code
                async for piece in response.aiter_raw():
                    content += piece
                    if len(content) > most:
                        reading.cancel()  # leaving the loop would leave httpx2's inner generators open
        if len(content) > most:
            raise httpx2.ReadError("its answer is too long")
        return httpx2.Response(status, content=bytes(content))

    def _passing(self, problem: str) -> ConnectError:
        """The next try goes to the next server."""
        self._servers.append(self._servers.pop(0))
        self._failures += 1
        if self._failures > self.settings.max_retries:
            return ConnectError(problem)
        wait = pause_after(self._failures - 1, self.settings.retry_backoff_ms / 1000, _LONGEST_WAIT)
        return RetriableError(problem, after=wait)

    def _new_client(self) -> httpx2.AsyncClient:
        settings = self.settings
        try:
            context = context_of_properties(settings.elastic_https)
        except TlsMistake as error:
            raise SettingError(TLS_PREFIX + error.setting, error.reason) from None
        return httpx2.AsyncClient(
            auth=(settings.connection_username, settings.connection_password or "")
            if settings.connection_username
            else None,
            verify=context,
            headers={"Accept-Encoding": "identity"},
            limits=httpx2.Limits(keepalive_expiry=settings.max_connection_idle_time_ms / 1000),
            timeout=httpx2.Timeout(settings.read_timeout_ms / 1000, connect=settings.connection_timeout_ms / 1000),
            trust_env=False,  # the worker's .netrc and proxies are not the connector's
        )


def _items(response: httpx2.Response, count: int) -> list[_Item]:
    if not response.is_success:
        raise ConnectError(f"the server answers {response.status_code}: {response.text[:1000]}")
    try:
        items = [item for each in msgspec.json.decode(response.content, type=_Answer).items for item in each.values()]
    except msgspec.DecodeError:
        items = []
    if len(items) != count:
        raise ConnectError("the answer does not say what became of each document: is this a search server?")
    return items


def _described(error: Any) -> str:
    return str(error) or type(error).__name__
