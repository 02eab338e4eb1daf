"""The search sink. It sends one bulk request at a time, and judges each document by its own status.

Every action can be repeated without harm. So after a passing failure the sink begins again at the first document that
failed, which keeps the order of each id's changes.
"""

from __future__ import annotations

import gzip
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, NamedTuple
from urllib.parse import quote

import msgspec

from barnabas.backoff import pause_after
from barnabas.connect.api import ConnectError, FatalError, RetriableError, SettingError, Sink, TopicPartition
from barnabas.connect.changes.headers import COLUMNS
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.exact import SAMPLE, UNIT_ASSUMED, known_schema, unit_shown, values_at
from barnabas.connect.connectors.http_client import HttpClient, NoResponse, Response, tls_context
from barnabas.connect.connectors.search.documents import bulk_lines, index_of, whole_objects
from barnabas.connect.connectors.search.fields import Field, additions, units_of, without_units
from barnabas.connect.connectors.search.origins import with_origin
from barnabas.connect.connectors.search.settings import TLS_PREFIX, SearchSettings
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.runtime.logging import FieldWarning, get_logger

log = get_logger(__name__)

_BUSY: Final = (408, 429, 500, 502, 503, 504)
_LONGEST_WAIT: Final = 60.0
_ABOUT_THE_INDEX: Final = re.compile(
    r"Validation Failed: .*shards|no write index|only write ops with an op_type|pipeline with id .* does not exist"
)
"""These come with the status of a bad document, but the server would refuse every document."""
_SKIPPED: Final = (
    "records are skipped, because their documents have later versions. That is right after a crash or a rebalance; "
    "if the topic got more partitions, fill a new index"
)
_NO_ORIGIN: Final = "the mapping cannot keep the topic's id, so old documents would win if the topic were created anew"
_KNOWN_MAPPINGS: Final = 1000
_SPARE_BYTES: Final = 16 << 20
"""A response may be this much longer than ten times its request."""


class _Action(NamedTuple):
    record: SinkRecord
    lines: bytes


class _Error(msgspec.Struct):
    type: str = ""
    reason: str | None = None


class _Item(msgspec.Struct):
    status: int
    error: _Error | None = None


class _BulkResponse(msgspec.Struct):
    items: list[dict[str, _Item]]


class _Index(msgspec.Struct):
    mappings: dict[str, Any] = {}


class SearchSink(Sink[SearchSettings]):
    """Writes records as documents to Elasticsearch or OpenSearch."""

    _client: HttpClient | None = None

    async def validate(self) -> None:
        client = self._new_client()
        try:
            problem = ""
            for url in self.settings.connection_url:
                try:
                    status = (await self._exchange(client, "GET", url, 0)).status
                except NoResponse as error:
                    problem = str(error)
                    continue
                if status == 401:
                    raise SettingError("connection.username", "the server refuses these credentials")
                return
            raise SettingError("connection.url", problem)
        finally:
            await client.close()

    async def start(self) -> None:
        self._client = self._new_client()
        self._servers = [url.rstrip("/") for url in self.settings.connection_url]
        self._mappings: dict[tuple[str, Schema | None], Field | None] = {}
        """By topic and schema, the mapping of the index."""
        self._units: dict[str, dict[str, str]] = {}
        """By index, those in which this task writes."""
        self._origins: set[tuple[str, str, bytes]] = set()
        """Each routed topic, with the original one and its id, that its index is known to name."""
        self._failures = 0
        self._offered: SinkRecord | None = None
        """The first record of a `put` that has not ended well yet."""
        self._left: list[_Action] = []
        name = self.context.connector
        self._warn = once_a_field(name)
        self._warn_of_version = FieldWarning(log, _SKIPPED, connector=name)
        self._warn_of_default = FieldWarning(
            log, "older documents lack the default of an added column; update their rows in the source", connector=name
        )
        self._warn_of_map = FieldWarning(
            log,
            "an object keeps the keys that its record lacks; set upsert.objects to merge or replace",
            connector=name,
        )

    async def stop(self) -> None:
        if self._client is not None:
            await self._client.close()

    async def put(self, records: Sequence[SinkRecord]) -> None:
        if self._offered is not records[0]:
            if len(self._mappings) > _KNOWN_MAPPINGS:
                self._mappings.clear()
            for record in records:
                with suppress(DataError):  # `_actions` meets it too
                    await self._map(record)
            original = records[0].original_topic
            for topic in dict.fromkeys(record.topic for record in records):
                with suppress(DataError):
                    await self._check_origin(topic, original, self.context.topic_id(original))
            self._left, self._offered = list(self._actions(records)), records[0]
        while self._left:
            await self._send(self._next_bulk())
        self._offered, self._failures = None, 0

    async def flush(self, offsets: Mapping[TopicPartition, int]) -> None:
        """A mapping has no conditional write, so two tasks can each believe that their unit was the first."""
        for path, own in list(self._units.items()):
            response = await self._request("GET", f"{path}/_mapping", b"")
            stored = units_of(_newest_index(response)[1]) if response.is_success else {}
            if other := [name for name, unit in own.items() if stored.get(name, unit) != unit]:
                raise FatalError(
                    f"this task wrote {other[0]} of {path} in {own[other[0]]}, but the index now says "
                    f"{stored[other[0]]}: fill a new index, in which it is not a number"
                )
            if own.keys() - stored.keys():
                del self._units[path]
                self._mappings.clear()

    def _actions(self, records: Sequence[SinkRecord]) -> Iterator[_Action]:
        for record in records:
            try:
                index = self._mappings.get((record.topic, known_schema(record)))
                if (lines := bulk_lines(record, self.settings, index, self._warn)) is not None:
                    self._name_stale_fields(record)
                    yield _Action(record, lines)
            except DataError as error:
                self._give_up(record, error, "warn" if self.settings.drop_invalid_message else "fail")

    def _name_stale_fields(self, record: SinkRecord) -> None:
        """The sink fills in no defaults: that would raise the documents' versions, and hide their next changes."""
        settings, columns = self.settings, COLUMNS.read(record) or {}
        if settings.key_ignore or record.topic in settings.topic_key_ignore:
            return
        for name, column in columns.items():
            if column.earlier is not None:
                self._warn_of_default(name, topic=record.topic)
        is_unknown = settings.upsert_objects is None and record.value_schema is None and record.value
        if settings.write_method == "upsert" and is_unknown:
            whole = whole_objects(record, settings)
            for name, value in record.value.items():
                if isinstance(value, dict) and name not in whole:
                    self._warn_of_map(name, topic=record.topic)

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
        response = await self._request("POST", "_bulk", b"".join(action.lines for action in bulk))
        if response.status == 413 and len(bulk) > 1:
            return await self._send(bulk[: len(bulk) // 2])
        items = [_Item(413, _Error("too large"))] if response.status == 413 else _items(response, len(bulk))
        for settled, (action, item) in enumerate(zip(bulk, items, strict=True)):
            problem = item.error and f"{item.error.type}: {item.error.reason or item.status}"
            is_stale = item.status == 409 and self.settings.write_method == "insert"
            if is_stale:
                self._warn_of_version("_version", topic=action.record.topic)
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
        if self.context.tolerant or behaviour == "fail":
            self.context.report(record, error)
        else:
            self.context.drop(record)
            say = log.warning if behaviour == "warn" else log.info
            where = f"{record.original_topic}-{record.original_partition}@{record.offset}"
            say("record skipped", connector=self.context.connector, record=where, reason=str(error))

    async def _map(self, record: SinkRecord) -> None:
        """A missing index is created bare, so that templates decide first. Then it gets the fields that it lacks."""
        settings, schema = self.settings, known_schema(record)
        if (record.topic, schema) in self._mappings or schema is None or schema.type != "struct":
            return
        path = quote(index_of(record.topic, settings), safe="")
        adds_fields = not settings.schema_ignore and record.topic not in settings.topic_schema_ignore
        response = await self._request("GET", f"{path}/_mapping", b"")
        if response.status == 404:
            created = await self._request("PUT", path, b"{}")
            response = await self._request("GET", f"{path}/_mapping", b"")
            if response.status == 404 and adds_fields:
                raise ConnectError(f"cannot create the index {path}: {created.text[:1000]}")
        if response.status in (403, 404):
            log.warning("the index's mapping cannot be read, so times stay in their records' units", index=path)
            self._mappings[record.topic, schema] = None
            return
        path, index = _newest_index(response)
        is_plain = record.value_schema is None
        compact = settings.compact_map_entries or is_plain
        shown = await self._older_units(path, index, schema)
        if added := additions(index, schema, shown, adds_fields=adds_fields, compact=compact, is_plain=is_plain):
            http_response = await self._request("PUT", f"{path}/_mapping", msgspec.json.encode(added))
            _, index = _newest_index(await self._request("GET", f"{path}/_mapping", b""))
            if without_units(index, schema):
                raise ConnectError(
                    f"cannot store the units of times in the mapping of {path}: {http_response.text[:1000]}"
                )
            if not http_response.is_success:
                log.warning("the server chooses the types of new fields", index=path, reason=http_response.text[:300])
        self._mappings[record.topic, schema] = index
        if units := units_of(index):
            self._units[path] = units | self._units.get(path, {})

    async def _check_origin(self, topic: str, original: str, topic_id: bytes) -> None:
        if not topic_id or (topic, original, topic_id) in self._origins or not self.settings.checks_origin(topic):
            return
        path = quote(index_of(topic, self.settings), safe="")
        response = await self._request("GET", f"{path}/_mapping", b"")
        if response.status == 404:
            await self._request("PUT", path, b"{}")
            response = await self._request("GET", f"{path}/_mapping", b"")
        if response.is_success:
            path, index = _newest_index(response)
            if lacking := with_origin(path, index, original, topic_id.hex()):
                response = await self._request("PUT", f"{path}/_mapping", msgspec.json.encode(lacking))
        if not response.is_success:
            log.warning(_NO_ORIGIN, index=path, reason=response.text[:300])
        self._origins.add((topic, original, topic_id))

    async def _older_units(self, path: str, index: Field, schema: Schema) -> dict[str, int]:
        shown = {}
        for name, logical in without_units(index, schema).items():
            query = {"size": SAMPLE, "_source": [name], "query": {"exists": {"field": name}}}
            response = await self._request("POST", f"{path}/_search", msgspec.json.encode(query))
            older = (
                list(values_at(msgspec.json.decode(response.body), f"hits.hits._source.{name}"))
                if response.is_success
                else None
            )
            if unit := unit_shown(older or (), logical):
                shown[name] = unit
            elif older != [] and logical.kind != "duration":
                log.warning(UNIT_ASSUMED, index=path, column=name, type=logical.name, kept_in="_meta")
        return shown

    async def _request(self, method: str, path: str, body: bytes) -> Response:
        assert self._client is not None
        headers = {"Content-Type": "application/x-ndjson" if path == "_bulk" else "application/json"}
        size = len(body)
        if self.settings.connection_compression and body:
            body, headers["Content-Encoding"] = gzip.compress(body, 1), "gzip"
        url = f"{self._servers[0]}/{path}"
        try:
            response = await self._exchange(self._client, method, url, size, content=body, headers=headers)
        except NoResponse as error:
            raise self._passing(str(error)) from None
        if response.status in _BUSY:
            raise self._passing(f"the server answers {response.status}: {response.text[:300]}", response.retry_after)
        return response

    async def _exchange(self, client: HttpClient, method: str, url: str, size: int, **request: Any) -> Response:
        seconds = self.settings.flush_timeout_ms / 1000
        return await client.request(method, url, seconds=seconds, max_bytes=_SPARE_BYTES + 10 * size, **request)

    def _passing(self, problem: str, retry_after: float | None = None) -> ConnectError:
        """The next try goes to the next server."""
        self._servers.append(self._servers.pop(0))
        self._failures += 1
        if self._failures > self.settings.max_retries:
            return ConnectError(problem)
        wait = pause_after(self._failures - 1, self.settings.retry_backoff_ms / 1000, _LONGEST_WAIT)
        return RetriableError(problem, after=max(wait, retry_after or 0))

    def _new_client(self) -> HttpClient:
        settings, user = self.settings, self.settings.connection_username
        return HttpClient(
            tls_context(settings.elastic_https, lambda name: TLS_PREFIX + name),
            connect_seconds=settings.connection_timeout_ms / 1000,
            read_seconds=settings.read_timeout_ms / 1000,
            idle_seconds=settings.max_connection_idle_time_ms / 1000,
            auth=(user, settings.connection_password or "") if user else None,
        )


def _newest_index(response: Response) -> tuple[str, Field]:
    """Its path and its mapping. The indexes behind an alias are numbered or dated."""
    try:
        indexes = msgspec.json.decode(response.body, type=dict[str, _Index]) if response.is_success else {}
    except msgspec.DecodeError:
        indexes = {}
    if not indexes:
        raise ConnectError(f"the server gives no mapping, but {response.status}: {response.text[:1000]}")
    return quote(max(indexes), safe=""), indexes[max(indexes)].mappings


def _items(response: Response, count: int) -> list[_Item]:
    if not response.is_success:
        raise ConnectError(f"the server answers {response.status}: {response.text[:1000]}")
    try:
        items = [
            item for each in msgspec.json.decode(response.body, type=_BulkResponse).items for item in each.values()
        ]
    except msgspec.DecodeError:
        items = []
    if len(items) != count:
        raise ConnectError("the answer does not say what became of each document: is this a search server?")
    return items
