"""Applies quotas to requests (KIP-219). The answer leaves at once, and says how long the client must pause.

The client's connection is not read for that time, so it pauses whether it heeds the answer or not. A Produce request
counts when it arrives, because its client may send many more, or leave, before the answer.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, Protocol

import trio

from barnabas.protocol import framing
from barnabas.protocol.api_keys import ApiKey

if TYPE_CHECKING:
    from barnabas.protocol.framing import RequestHeader
    from barnabas.protocol.message import ResponseMessage
    from barnabas.protocol.types import Part
    from barnabas.runtime.principal import Principal
    from barnabas.server.requests.connection import Connection

_LONGEST_MS: Final = 2**31 - 1
_FETCHES: Final = (ApiKey.FETCH, ApiKey.SHARE_FETCH)
_OF_NODES: Final = frozenset(
    {
        ApiKey.WRITE_TXN_MARKERS,
        ApiKey.INITIALIZE_SHARE_GROUP_STATE,
        ApiKey.READ_SHARE_GROUP_STATE,
        ApiKey.WRITE_SHARE_GROUP_STATE,
        ApiKey.DELETE_SHARE_GROUP_STATE,
        ApiKey.READ_SHARE_GROUP_STATE_SUMMARY,
    }
)


class Charged(Protocol):
    """A request that counts against its client's quotas: `dispatch.Request`."""

    size: int

    @property
    def header(self) -> RequestHeader: ...

    @property
    def body(self) -> Any: ...

    @property
    def connection(self) -> Connection: ...

    @property
    def principal(self) -> Principal: ...


def throttled(request: Charged, message: ResponseMessage | None, parts: list[Part]) -> list[Part]:
    """The encoded answer, which says how long the client must pause if it has used too much."""
    connection, key = request.connection, request.header.api_key
    if connection.quotas is None or _is_from_node(request):
        return parts
    pause = connection.quotas.pause_after(
        request.principal.name,
        request.header.client_id or "",
        trio.current_time(),
        has_produced=key == ApiKey.PRODUCE,
        consumed=_consumed(message, parts) if key in _FETCHES else None,
        asked=getattr(message, "throttle_time_ms", 0) / 1000,
    )
    milliseconds = min(round(1000 * pause), _LONGEST_MS)
    if not milliseconds:
        return parts
    connection.mute(milliseconds / 1000)
    if message is None:
        return parts
    ask_to_pause(message, milliseconds)
    return framing.encode_response(request.header.correlation_id, message, request.header.api_version)


def _consumed(message: Any, parts: list[Part]) -> int:
    """An answer without records is free. Otherwise consumers that wait for their quota would use it up by asking."""
    has_records = any(data.records for topic in message.responses for data in topic.partitions)
    return sum(map(len, parts)) if has_records else 0


def consumer_quota(request: Charged) -> Callable[[], int | None] | None:
    """A function that returns what `ClientQuotas.may_consume` allows this fetch. None if nobody has a quota."""
    connection, quotas = request.connection, request.connection.quotas
    if quotas is None or not quotas.is_on:
        return None
    user, client_id = request.principal.name, request.header.client_id or ""
    return lambda: quotas.may_consume(user, client_id, trio.current_time(), has_paused=connection.has_paused)


def count_arrival(request: Charged, now: float) -> None:
    """Charge a producer for its request. If that was too much, read no more of its requests for now."""
    quotas = request.connection.quotas
    if quotas is not None and request.header.api_key == ApiKey.PRODUCE:
        pause = quotas.produced(request.principal.name, request.header.client_id or "", request.size, now)
        if pause:
            request.connection.mute(pause)


def ask_to_pause(message: Any, milliseconds: int) -> None:
    """Set the throttle time in the response, if it has a field for that."""
    if hasattr(message, "throttle_time_ms"):
        message.throttle_time_ms = milliseconds


def count_work(request: Charged, started: float) -> None:
    """Charge the client for the time that the node has spent on the request since `started`."""
    quotas, now = request.connection.quotas, trio.current_time()
    if quotas is not None and not _is_from_node(request):
        quotas.worked(request.principal.name, request.header.client_id or "", now - started, now)


def _is_from_node(request: Charged) -> bool:
    """Whether the request is the cluster's own work, which has no quotas."""
    body, key = request.body, request.header.api_key
    if key == ApiKey.FETCH:
        return bool(max(body.replica_id, body.replica_state.replica_id) >= 0)
    return key in _OF_NODES or bool(key == ApiKey.OFFSET_FOR_LEADER_EPOCH and body.replica_id >= 0)
