"""Speaks HEC to the indexers in turn, and says what each response means."""

from __future__ import annotations

import gzip
import ssl
import uuid
from collections import deque
from collections.abc import Callable, Mapping
from itertools import cycle, islice
from math import inf
from typing import Final

import httpx2
import msgspec

from barnabas.connect.api import MASK, FatalError, RetriableError, SettingError
from barnabas.connect.connectors.http_client import HttpClient, Response, tls_context
from barnabas.connect.connectors.splunk.outbox import Batch, Refused, Taken
from barnabas.connect.connectors.splunk.settings import SplunkSettings
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)
_SUCCESS, _INCORRECT_INDEX, _ACK_IS_DISABLED = 0, 7, 14
_TAKEN: Final = (_SUCCESS, 24, 25)
"""Also with a warning that HEC's queue, or its room for acknowledgements, is nearly full."""
_NO_DATA: Final = 5
_ABOUT_AN_EVENT: Final = (_NO_DATA, 6, 12, 13, 15)
"""Also: an invalid format, no `event`, an empty one, and invalid indexed fields."""
_CONNECT_SECONDS: Final = 10
_MAX_RESPONSE_BYTES: Final = 64 * 1024
_MAX_IDS: Final = 2000
"""In one poll, so that its response is read whole."""
_MAX_SHOWN: Final = 300


class _Body(msgspec.Struct):
    code: int | None = None
    ack_id: int | None = msgspec.field(default=None, name="ackId")
    number: int | None = msgspec.field(default=None, name="invalid-event-number")
    acks: dict[int, bool] | None = None


class _Channel(msgspec.Struct):
    id: str
    uri: str
    client: HttpClient
    """It has this channel's cookies, with which a load balancer chooses the same indexer again."""


class Collector:
    def __init__(self, settings: SplunkSettings, now: Callable[[], float]) -> None:
        self._settings: Final = settings
        self._now: Final = now
        self._token: Final = settings.splunk_hec_token.strip()
        self._client: Final = HttpClient(_tls_context(settings), connect_seconds=_CONNECT_SECONDS)
        self._uris: Final = list(dict.fromkeys(map(_base, settings.splunk_hec_uri)))
        count = max(settings.splunk_hec_total_channels, len(self._uris))
        self._turns: Final = deque(map(self._new_channel, islice(cycle(self._uris), count)))
        self._with_ids: dict[str, _Channel] = {}
        self._rests_until: Final = dict.fromkeys(self._uris, -inf)

    async def close(self) -> None:
        await self._client.close()

    async def send(self, batch: Batch) -> tuple[Taken | Refused, str]:
        """Returns the response and its channel. Raises RetriableError if no indexer takes any record."""
        body = (b"" if self._settings.splunk_hec_raw else b"\n").join([event.data for event in batch.events])
        headers = {"Content-Type": "text/plain; charset=utf-8" if self._settings.splunk_hec_raw else "application/json"}
        if self._settings.splunk_hec_enable_compression:
            body, headers["Content-Encoding"] = gzip.compress(body, 1), "gzip"
        untried = self._usable()
        while True:
            while self._turns[0].uri not in untried:
                self._turns.rotate(-1)
            channel = self._turns[0]
            self._turns.rotate(-1)
            try:
                http_response = await self._post(channel, batch.events[0].target.path, body, headers)
                response = self._meaning(channel, http_response, batch)
            except RetriableError as error:
                self._turns[-1] = self._new_channel(channel.uri)  # without a cookie, so it may reach another indexer
                self._rest(channel.uri)
                untried.remove(channel.uri)
                if not untried:
                    raise
                _log.warning("an indexer is left out for a while", error=str(error))
                continue
            self._rests_until[channel.uri] = -inf
            if response.ack_id is not None and self._settings.splunk_hec_ack_enabled:
                self._with_ids[channel.id] = channel
            return response, channel.id

    async def confirmed(self, awaited: Mapping[str, list[int]]) -> dict[str, set[int]]:
        """Those of the ids that Splunk has indexed. If a channel gives no response, its batches will time out."""
        self._with_ids = {id: self._with_ids[id] for id in awaited}
        found, usable = {id: set[int]() for id in awaited}, self._usable()
        for id, ids in awaited.items():
            channel = self._with_ids[id]
            for first in range(0, len(ids), _MAX_IDS):
                try:
                    if channel.uri in usable:
                        found[id] |= await self._poll(channel, ids[first : first + _MAX_IDS])
                except RetriableError as error:
                    usable.remove(channel.uri)
                    self._rest(channel.uri)
                    _log.warning("acknowledgements cannot be polled", error=str(error))
        return found

    async def try_out(self) -> None:
        """Raises SettingError unless an indexer accepts the token. It writes no event."""
        problems = []
        has_acks = self._settings.splunk_hec_ack_enabled
        for channel in islice(self._turns, len(self._uris)):
            try:
                response = await self._post(channel, *(("ack", b'{"acks":[0]}') if has_acks else ("event", b"")), {})
            except RetriableError as error:
                problems.append(SettingError("splunk.hec.uri", str(error)))
                continue
            body = _body_of(response)
            if body.acks is not None or body.code in (*_TAKEN, _NO_DATA) or response.status in (429, 503):
                return
            name = "token" if response.status in (401, 403) else "uri"
            name = "ack.enabled" if body.code == _ACK_IS_DISABLED else name
            problems.append(SettingError(f"splunk.hec.{name}", self._told(channel, response)))
        raise problems[0]

    def _meaning(self, channel: _Channel, response: Response, batch: Batch) -> Taken | Refused:
        body, target = _body_of(response), batch.events[0].target
        if response.is_success and body.code in _TAKEN:
            if body.ack_id is None and self._settings.splunk_hec_ack_enabled:
                raise FatalError(
                    f"{_host(channel)} confirms nothing: enable indexer acknowledgement for the token, "
                    "or set splunk.hec.ack.enabled=false"
                )
            return Taken(body.ack_id)
        text = self._told(channel, response)
        if response.status == 413:
            return Refused(text)
        if response.status == 400 and body.code in _ABOUT_AN_EVENT:
            return Refused(text, None if self._settings.splunk_hec_raw else body.number, body.ack_id)
        if response.status == 400 and body.code == _INCORRECT_INDEX:
            if target.is_records_choice:
                return Refused(text, ack_id=body.ack_id, is_about_all=True)
            text += f". Create the index {target.index_name or 'of the token'}, and allow it for the token"
        raise RetriableError(text, after=response.retry_after)

    async def _poll(self, channel: _Channel, ids: list[int]) -> set[int]:
        request = msgspec.json.encode({"acks": ids})
        response = await self._post(channel, "ack", request, {"Content-Type": "application/json"})
        if (acks := _body_of(response).acks) is None:
            raise RetriableError(self._told(channel, response))
        return {id for id in ids if acks.get(id)}

    async def _post(self, channel: _Channel, path: str, body: bytes, headers: Mapping[str, str]) -> Response:
        seconds, url = self._settings.splunk_hec_socket_timeout, f"{channel.uri}/services/collector/{path}"
        return await channel.client.request(
            "POST", url, seconds=seconds, max_bytes=_MAX_RESPONSE_BYTES, content=body, headers=headers
        )

    def _told(self, channel: _Channel, response: Response) -> str:
        text = response.text.replace(self._token, MASK)
        return f"{_host(channel)} answered {response.status}: {text[:_MAX_SHOWN].strip()}"

    def _usable(self) -> set[str]:
        return {uri for uri, until in self._rests_until.items() if until <= self._now()} or set(self._uris)

    def _rest(self, uri: str) -> None:
        self._rests_until[uri] = self._now() + self._settings.splunk_hec_backoff_threshhold_seconds

    def _new_channel(self, uri: str) -> _Channel:
        id = str(uuid.uuid4())
        headers = {"Authorization": f"Splunk {self._token}", "X-Splunk-Request-Channel": id}
        return _Channel(id, uri, self._client.with_headers(headers))


def _body_of(response: Response) -> _Body:
    """Empty unless it is HEC's."""
    try:
        return msgspec.json.decode(response.body, type=_Body)
    except ValueError:
        return _Body()


def _base(uri: str) -> str:
    """Splunk's own pages show the address with the endpoint's path."""
    return uri.partition("/services/collector")[0].rstrip("/")


def _host(channel: _Channel) -> str:
    return httpx2.URL(channel.uri).netloc.decode()


def _tls_context(settings: SplunkSettings) -> ssl.SSLContext | bool:
    if not settings.splunk_hec_ssl_validate_certs:
        return False
    if (path := settings.splunk_hec_ssl_trust_store_path) is None:
        return tls_context({})
    store = {"location": str(path), "password": settings.splunk_hec_ssl_trust_store_password}
    return tls_context(
        {f"ssl.truststore.{name}": value for name, value in store.items() if value},
        lambda name: f"splunk.hec.ssl.trust.store.{'password' if name.endswith('password') else 'path'}",
    )
