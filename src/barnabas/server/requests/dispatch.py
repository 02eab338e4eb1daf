"""Finds the handler of a request: `ApiTable` has the handler for each API and version, and `Request` is its argument.

A handler that need not wait is a plain function `(Request) -> None`, and costs no task. It calls `request.reply` at
once, or other code does so later. An `async` handler runs as a task of its listener. Handlers respond to protocol
errors themselves, in the format of their API. An exception that escapes from a handler is a bug. It is logged, and the
connection closes.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from functools import partial
from inspect import iscoroutinefunction
from struct import Struct
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, TypeAlias, cast

import msgspec
import trio

from barnabas.compiled import compiled
from barnabas.net.addresses import host_of
from barnabas.protocol import codec, framing
from barnabas.protocol.api_keys import API_VERSIONS, ApiKey
from barnabas.protocol.errors import ErrorCode, LocalProtocolError, RemoteProtocolError
from barnabas.protocol.framing import RequestHeader
from barnabas.protocol.messages import request_class
from barnabas.protocol.messages.api_versions import ApiVersionsResponse
from barnabas.protocol.messages.index import APIS as API_NAMES
from barnabas.runtime.late_imports import import_late
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.metrics import ApiStatistics
from barnabas.runtime.principal import Principal
from barnabas.server.requests.apis import APIS, OWN
from barnabas.server.requests.connection import Connection
from barnabas.server.requests.response_order import Slot
from barnabas.server.requests.throttling import count_arrival, count_work, throttled

if TYPE_CHECKING:
    from typing_extensions import TypeVar

    from barnabas.protocol.message import RequestMessage, ResponseMessage
    from barnabas.protocol.messages.api_versions import ApiVersionsRequest
    from barnabas.protocol.types import Part
    from barnabas.server.authentication.login import Login
    from barnabas.server.rights import Subject

    M = TypeVar("M", bound=RequestMessage, default=Any)
else:
    from typing import TypeVar

    M = TypeVar("M")

log = get_logger(__name__)

_KEY_VERSION_ID: Final = Struct(">hhi")
_ID_END: Final = _KEY_VERSION_ID.size
# librdkafka before 2.9 assumes that a broker without Produce v0 cannot compress (KAFKA-18659), so Kafka announces
# versions that it refuses.
_ANNOUNCED_MIN: Final = {ApiKey.PRODUCE: 0}
_ANY_NODE: Final = -1
_OWN_SOFTWARE: Final = "barnabas"
_LOGIN: Final = {ApiKey.SASL_HANDSHAKE: "handle_handshake", ApiKey.SASL_AUTHENTICATE: "handle_authenticate"}
_BEFORE_LOGIN: Final = frozenset((ApiKey.API_VERSIONS, *_LOGIN))
_SOFTWARE: Final = re.compile(r"[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?")


@compiled
class Request(Slot, Generic[M]):
    """One request of one connection, from its arrival to its reply."""

    __slots__ = ("_amendments", "api", "body", "connection", "header", "received_at", "subject", "unknown_topics")

    @compiled
    def __init__(
        self, header: RequestHeader, body: M, connection: Connection, api: Api, received_at: float, size: int
    ) -> None:
        self.size = size
        self.reply_parts = self.admitted_api = None
        self.header: Final = header
        self.body: Final = body
        self.connection: Final = connection
        self.api: Final = api
        self.received_at: Final = received_at
        """Seconds of the event loop's clock (trio.current_time())."""
        self.subject: Subject | None = None
        """The sender's rights. None: everybody may do everything."""
        self.unknown_topics: Sequence[Any] = ()
        """The entries with unknown topic ids, which the guard has taken out of `body` and will answer."""
        self._amendments: list[Callable[[Any], None]] | None = None

    @property
    def version(self) -> int:
        return self.header.api_version

    @property
    def is_receipt(self) -> bool:
        return self.header.api_key == ApiKey.PRODUCE

    @property
    def principal(self) -> Principal:
        """The user who sends the request."""
        return self.connection.principal

    @property
    def host(self) -> str:
        """The address of the client, without the port."""
        return host_of(self.connection.peer)

    @compiled
    def reply(self, message: ResponseMessage | None) -> None:
        """Respond once, now or later, from any task of the event loop. Replies leave in the order of their requests.

        None: no response is sent (acks=0). Ignored if the connection has closed meanwhile.
        """
        if self._amendments is not None and not self.amended(message):
            return
        connection = self.connection
        if connection.closed:
            return
        parts: list[Part] = []
        if message is not None:
            try:
                parts = framing.encode_response(self.header.correlation_id, message, self.header.api_version)
            except Exception as error:  # noqa: BLE001 - `_failed` logs it
                self._failed(error)
                return
        if (quotas := connection.quotas) is not None and quotas.is_on:
            parts = throttled(self, quotas, message, parts)
        connection.complete(self, parts)
        statistics = self.api.statistics
        statistics.bytes_out += self.size
        statistics.latency.observe(connection.clock() - self.received_at)

    @compiled
    def admit_same_api(self) -> None:
        """Let the connection's next request start before this one has its reply, if both are of the same API.

        The handler that calls this keeps their effects in order itself.
        """
        self.admitted_api = self.header.api_key

    def amend(self, change: Callable[[Any], None]) -> None:
        """Let `change` complete the response before it is sent."""
        self._amendments = [*(self._amendments or ()), change]

    def amended(self, message: ResponseMessage | None) -> bool:
        """Apply the amendments to the response. If no response is sent, the client cannot learn what was refused, so
        the connection closes.
        """
        if message is None:
            self.close(f"a part of {self.api.name} was refused, and the client wants no answer")
            return False
        for change in self._amendments or ():
            change(message)
        return True

    def close(self, reason: str) -> None:
        """Close the connection without responding; `reason` is logged."""
        self.connection.close(reason)

    @compiled
    def give_to(self, api: Api) -> None:
        """Pass the request to the handler of `api`, either right after it was read or after it was held back."""
        if api.is_async:
            self.connection.spawn(self._run, api)
            return
        try:
            api.handler(self)
        except Exception as error:  # noqa: BLE001 - `_failed` logs it
            self._failed(error)

    async def _run(self, api: Api) -> None:
        try:
            await api.handler(self)
        except Exception as error:  # noqa: BLE001 - `_failed` logs it
            self._failed(error)

    def _failed(self, error: Exception) -> None:
        if isinstance(error, MemoryError):
            self.connection.starved(f"there is no memory to handle {self.api.name} of {self.size} bytes")
            return
        log.error("handler failed", request=repr(self), exc_info=error)
        self.connection.handler_failed(f"{self.api.name} could not be handled")

    def __repr__(self) -> str:
        return f"<{self.api.name} v{self.header.api_version} #{self.header.correlation_id} from {self.connection.peer}>"


Handler: TypeAlias = Callable[[Request], None] | Callable[[Request], Coroutine[Any, Any, None]]
Guard: TypeAlias = Callable[[ApiKey, Handler], Handler]


class Api(msgspec.Struct, eq=False):
    """One served API: versions from `min_version` to `max_version`, both included."""

    key: ApiKey
    name: str
    handler: Callable[[Request], Any]
    is_async: bool
    min_version: int
    max_version: int
    statistics: ApiStatistics

    @property
    def request_class(self) -> type[RequestMessage]:
        """The class is imported with the first request, like the handler."""
        return request_class(self.key)


class Features(msgspec.Struct, frozen=True):
    """The features that ApiVersions reports: name -> (lowest, highest) supported level, and name -> finalised level."""

    supported: Mapping[str, tuple[int, int]] = msgspec.field(default_factory=dict)
    finalized: Mapping[str, int] = msgspec.field(default_factory=dict)
    epoch: int = -1
    """The metadata offset of the finalised levels, or -1 if it is not known yet."""
    unannounced: frozenset[ApiKey] = frozenset()
    """APIs that are served, but are left out of ApiVersions so that clients do not use them on their own."""


@compiled
class ApiTable:
    """The handlers of all APIs. It responds to ApiVersions itself, and announces only APIs with a handler.

    With `identity`, the ids of the cluster and the node, it refuses clients that expect another node (KIP-1242).
    """

    def __init__(self, features: Callable[[], Features] = Features, identity: tuple[str, int] | None = None) -> None:
        self._apis: dict[int, Api] = {}
        self._features = features
        self._identity = identity
        self.register(ApiKey.API_VERSIONS, self._handle_api_versions)

    def register(
        self, api_key: ApiKey, handler: Handler, min_version: int | None = None, max_version: int | None = None
    ) -> Api:
        """Serve an API with `handler`, in all stable versions or from `min_version` to `max_version`."""
        if api_key in self._apis:
            raise LocalProtocolError(f"{api_key.name} has a handler already")
        lowest, highest = API_VERSIONS[api_key].min, API_VERSIONS[api_key].max_stable
        api = self._apis[int(api_key)] = Api(
            key=api_key,
            name=API_NAMES[api_key],
            handler=handler,
            is_async=iscoroutinefunction(handler),
            min_version=lowest if min_version is None else max(lowest, min_version),
            max_version=highest if max_version is None else min(highest, max_version),
            statistics=ApiStatistics(),
        )
        return api

    def register_late(self, api_key: ApiKey, make: Callable[[], Handler]) -> None:
        """Like `register`, but creates the handler at the first request. Most nodes never need most handlers."""

        def first(request: Request) -> None:
            api.handler = handler = make()
            api.is_async = iscoroutinefunction(handler)
            request.give_to(api)

        api = self.register(api_key, first)

    def exchange(self, api: Api) -> Api:
        """Serve this API as `api` says from now on. Returns the previous entry."""
        before = self._apis[int(api.key)]
        self._apis[int(api.key)] = api
        return before

    def exchange_features(self, features: Callable[[], Features]) -> Callable[[], Features]:
        """Report these features from now on. Returns the previous function."""
        before, self._features = self._features, features
        return before

    def find(self, api_key: int) -> Api | None:
        return self._apis.get(api_key)

    @property
    def apis(self) -> Iterable[Api]:
        """The served APIs by key."""
        return [self._apis[key] for key in sorted(self._apis)]

    @compiled
    def handle(self, connection: Connection, frame: memoryview) -> None:
        """Decode one request and pass it to its handler.

        Raises RemoteProtocolError if it cannot be decoded or is not served.
        """
        size = len(frame)
        if size < _ID_END:
            raise RemoteProtocolError(f"a request of {size} bytes, too short for a header")
        login = connection.login
        if login is not None and login.bare:
            _take_bare(connection, login, frame)
            return
        api_key, version, correlation_id = _KEY_VERSION_ID.unpack_from(frame)
        api = self._apis.get(api_key)
        if api is None:
            raise RemoteProtocolError(f"a request of API {api_key}, which is not served")
        if not api.min_version <= version <= api.max_version:
            if api_key == ApiKey.API_VERSIONS:
                slot = Slot(len(frame))
                connection.open(slot)
                connection.complete(slot, framing.encode_response(correlation_id, self._known_api_versions(), 0))
                return
            raise RemoteProtocolError(
                f"{api.name} v{version}, which is not served (only v{api.min_version} to v{api.max_version})"
            )
        if login is not None and api_key not in _BEFORE_LOGIN:
            login.check(api.name, connection.clock())
        header, offset = framing.decode_request_header(frame)
        body, _ = codec.decode(request_class(api.key), version, frame, offset)
        request: Request = Request(header, body, connection, api, connection.active_at, size)
        api.statistics.bytes_in += size
        connection.open(request)
        if (quotas := connection.quotas) is not None and quotas.is_on and count_arrival(request, quotas):
            started = connection.clock()
            request.give_to(api)
            connection.catch_up()  # the deferred step is this client's work too
            count_work(request, quotas, started)
        else:
            request.give_to(api)

    def _handle_api_versions(self, request: Request[ApiVersionsRequest]) -> None:
        # v3 added the client's software and features, v4 features whose lowest level is 0 (KAFKA-17492), and v5 the
        # node that the client expects.
        version, body = request.version, request.body
        if (login := request.connection.login) is not None and login.is_under_way:
            request.reply(ApiVersionsResponse(error_code=ErrorCode.ILLEGAL_SASL_STATE))
            request.connection.drain()
            return
        if version >= 3:
            name, software_version = body.client_software_name, body.client_software_version
            names_half_a_node = (body.cluster_id is None) != (body.node_id == _ANY_NODE)
            if names_half_a_node or not (_SOFTWARE.fullmatch(name) and _SOFTWARE.fullmatch(software_version)):
                request.reply(ApiVersionsResponse(error_code=ErrorCode.INVALID_REQUEST))
                return
            request.connection.software = f"{name} {software_version}"
        named = body.cluster_id is not None and self._identity is not None
        if named and (body.cluster_id, body.node_id) != self._identity:
            request.reply(ApiVersionsResponse(error_code=ErrorCode.REBOOTSTRAP_REQUIRED))
            return
        features = self._features()
        is_ours = body.client_software_name == _OWN_SOFTWARE
        request.reply(
            ApiVersionsResponse(
                api_keys=[
                    ApiVersionsResponse.ApiVersion(
                        api_key=api.key,
                        min_version=_ANNOUNCED_MIN.get(api.key, api.min_version),
                        max_version=api.max_version,
                    )
                    for api in self.apis
                    if api.key not in features.unannounced and api.min_version <= api.max_version
                    if is_ours or api.key not in OWN
                ],
                supported_features=[
                    ApiVersionsResponse.SupportedFeatureKey(name=name, min_version=lowest, max_version=highest)
                    for name, (lowest, highest) in sorted(features.supported.items())
                    if lowest > 0 or version >= 4
                ],
                finalized_features_epoch=features.epoch,
                finalized_features=[
                    ApiVersionsResponse.FinalizedFeatureKey(name=name, min_version_level=level, max_version_level=level)
                    for name, level in sorted(features.finalized.items())
                    if level > 0
                ],
            )
        )

    def _known_api_versions(self) -> ResponseMessage:
        """The response to ApiVersions in an unknown version: in v0, with the versions of ApiVersions itself."""
        api = self._apis[ApiKey.API_VERSIONS]
        own = ApiVersionsResponse.ApiVersion(api_key=api.key, min_version=api.min_version, max_version=api.max_version)
        return ApiVersionsResponse(error_code=ErrorCode.UNSUPPORTED_VERSION, api_keys=[own])


def _login_handler(name: str) -> Handler:
    return cast(
        "Handler", getattr(import_late("barnabas.server.requests.login_handlers"), name)
    )  # most nodes have no SASL


def _take_bare(connection: Connection, login: Login, frame: memoryview) -> None:
    """Handle a SASL message without a header. The response has no header either, and no field for an error."""
    from barnabas.server.authentication.oauthbearer import (  # noqa: PLC0415 - logins and TLS cost 50 ms at start
        KeysAreOld,
    )
    from barnabas.server.authentication.sasl import LoginRefused  # noqa: PLC0415 - logins and TLS cost 50 ms at start

    announced = login.announced_refusal
    try:
        reply, user, _ = login.respond(bytes(frame), trio.current_time(), login.logins.clock())
    except LoginRefused as error:
        if error is not announced:
            login.logins.refused(connection, error)
        connection.mute(login.logins.delay + 1)
        connection.spawn(_close_later, connection, login.logins.delay, f"login refused: {error.detail}")
        return
    except KeysAreOld:
        raise RemoteProtocolError("OAUTHBEARER needs SaslHandshake v1") from None
    if login.announced_refusal is not None:
        login.logins.refused(connection, login.announced_refusal)
    if user is not None:
        connection.logged_in(user)
    slot = Slot(len(frame))
    connection.open(slot)
    connection.complete(slot, [len(reply).to_bytes(4, "big") + reply])


async def _close_later(connection: Connection, seconds: float, reason: str) -> None:
    """Delay the refusal, to slow down password guessing."""
    await trio.sleep(seconds)
    connection.close(reason)


def register_handlers(
    table: ApiTable, node: Literal["broker", "controller"], parts: Any, shared_parts: Any, guard: Guard | None = None
) -> None:
    """Register everything that this kind of node serves according to `server/requests/apis.py`, and logins. `parts` has
    the dependencies of the node's own handlers, and `shared_parts` those of `server/handlers`. `guard` puts a
    permission check in front of each handler. Without it everybody may do everything.
    """
    for api_key, handler in _LOGIN.items():
        table.register_late(api_key, partial(_login_handler, handler))
    for key, served in APIS.items():
        module = served.broker if node == "broker" else served.controller
        if module is not None:
            package, given = ("server", shared_parts) if served.shared else (node, parts)
            make = partial(_make_handler, f"barnabas.{package}.handlers.{module}", given)
            if guard is not None:
                make = partial(_make_guarded, guard, key, make)
            table.register_late(key, make)


def _make_handler(module: str, parts: Any) -> Handler:
    make: Callable[[Any], Handler] = import_late(module).make_handler
    return make(parts)


def _make_guarded(guard: Guard, key: ApiKey, make: Callable[[], Handler]) -> Handler:
    return guard(key, make())
