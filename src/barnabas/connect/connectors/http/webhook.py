"""The webhook source: a record for each POST request, which gets its response only once Kafka has the record."""

from __future__ import annotations

import hmac
from base64 import b64encode
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final, Literal

import msgspec
import trio

from barnabas.connect.api import Offsets, SettingError, Settings, Source, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.data import Header, Schema, SourceRecord
from barnabas.net.addresses import host_port_text, is_loopback, parse_host_port
from barnabas.net.transport import TcpNetwork
from barnabas.runtime.http.server import HttpError, HttpLimits, HttpRequest, HttpResponse, HttpServer, text_response
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import Given
from barnabas.runtime.settings.settings import Settings as NodeSettings
from barnabas.runtime.tls import TlsListener

_log: Final = get_logger(__name__)
_TEXT: Final = Schema("string", optional=True)
_SCHEMAS: Final = {"json": None, "string": Schema("string"), "bytes": Schema("bytes")}
_STORED: Final = text_response(200, "stored")
_TRY_AGAIN: Final = HttpResponse(
    503, "text/plain", b"the record may not be stored: send it again\n", (("Retry-After", "5"),)
)
_LOGIN, _TLS = "Login", "TLS"


class WebhookSettings(Settings):
    topic: str = setting("The topic to write to.")
    listener: str = setting(
        "The host and port. Any but loopback needs authentication.", default="127.0.0.1:8090", importance="high"
    )
    path: str = setting("The path that takes requests. By default any.", default="")
    format: Literal["json", "string", "bytes"] = setting("What a request's body is.", default="json")
    key_header: str = setting("The request's header that becomes the record's key.", default="")
    copy_headers: list[str] = setting("The request's headers that become the record's.", default=[])
    max_request_bytes: int = setting("The largest body.", default=1_000_000, minimum=1, importance="low")
    max_connections: int = setting("The most open connections.", default=200, minimum=1, importance="low")
    answer_timeout_ms: int = setting(
        "How long a request waits for Kafka before it gets 503.", default=25_000, minimum=1, importance="low"
    )

    auth_type: Literal["NONE", "BASIC", "BEARER", "HMAC"] = setting(
        "How senders authenticate.", default="NONE", group=_LOGIN
    )
    auth_user: str = setting("The user, for BASIC.", default="", group=_LOGIN)
    auth_secret: str = setting(
        "The password, the token, or the key of signatures.", default="", secret=True, group=_LOGIN
    )
    auth_header: str = setting(
        "For HMAC, the header with the body's SHA-256 signature.", default="X-Hub-Signature-256", group=_LOGIN
    )

    ssl_keystore_location: Path | None = setting("A certificate and key, for HTTPS.", default=None, group=_TLS)
    ssl_keystore_password: str = setting("The store's password.", default="", secret=True, group=_TLS)
    ssl_key_password: str = setting("The key's password.", default="", secret=True, group=_TLS)

    def check(self) -> None:
        with as_setting_error("listener", ValueError):
            host, _ = parse_host_port(self.listener)
        if bool(self.auth_secret.strip()) != (self.auth_type != "NONE"):
            raise SettingError("auth.secret", "auth.secret and auth.type go together")
        if self.auth_type == "NONE" and not (host and is_loopback(host)):
            raise SettingError("listener", "anybody who reaches it could write: set auth.type, or use 127.0.0.1")
        if self.ssl_keystore_location is None and (self.ssl_keystore_password or self.ssl_key_password):
            raise SettingError("ssl.keystore.location", "without it there is no HTTPS, and no use for the passwords")
        if self.path and not self.path.startswith("/"):
            raise SettingError("path", "it must begin with a slash")

    def tls(self) -> TlsListener | None:
        if self.ssl_keystore_location is None:
            return None
        values = {each.name: getattr(self, each.attribute) for each in self.definitions() if each.group == _TLS}
        given = [Given(name, str(value), "the connector") for name, value in values.items() if value]
        return TlsListener(NodeSettings(given, is_resolved=True), "webhook")


class _Waiting(msgspec.Struct):
    record: SourceRecord
    has_response: trio.Event
    response: HttpResponse = _TRY_AGAIN


class Webhook(Source[WebhookSettings]):
    returns_bad_records = True
    topic_setting = "topic"
    poll_interval = 1.0
    _serving: trio.CancelScope | None = None

    async def start(self, offsets: Offsets) -> None:
        settings = self.settings
        self._waiting: dict[int, _Waiting] = {}
        """By the identity of their records."""
        self._unpolled: dict[int, SourceRecord] = {}
        limits = HttpLimits(settings.max_connections, settings.max_request_bytes)
        server = HttpServer(
            TcpNetwork(), settings.listener, self._handle, limits, setting="listener", tls=settings.tls()
        )
        await server.bind()
        self.url = f"http{'s' if settings.ssl_keystore_location else ''}://{host_port_text(server.host, server.port)}"
        self._serving, self._served = trio.CancelScope(), trio.Event()
        self.context.nursery.start_soon(self._serve, server, self._serving)
        _log.info("a webhook listens", connector=self.context.connector, url=self.url)

    async def _serve(self, server: HttpServer, scope: trio.CancelScope) -> None:
        try:
            with scope:
                await server.serve()
        finally:
            self._served.set()

    async def stop(self) -> None:
        if self._serving is None:
            return
        for waiting in self._waiting.values():
            waiting.has_response.set()
        while self._waiting:
            await trio.lowlevel.checkpoint()
        self._serving.cancel()
        await self._served.wait()

    async def poll(self) -> list[SourceRecord]:
        records, self._unpolled = self._unpolled, {}
        return list(records.values())

    async def acknowledged(self, records: Sequence[SourceRecord]) -> None:
        for record in records:
            self._respond(record, _STORED)

    async def rejected(self, record: SourceRecord, error: Exception) -> None:
        self._respond(record, text_response(422, f"the record cannot be stored: {type(error).__name__}"))

    def _respond(self, record: SourceRecord, response: HttpResponse) -> None:
        if (waiting := self._waiting.get(id(record))) is not None:
            waiting.response = response
            waiting.has_response.set()

    async def _handle(self, request: HttpRequest) -> HttpResponse:
        if not await self._is_allowed(request):
            scheme = self.settings.auth_type.capitalize()
            return HttpResponse(
                401, "text/plain", b"log in first\n", (("WWW-Authenticate", f'{scheme} realm="webhook"'),)
            )
        if self.settings.path not in ("", request.path):
            return text_response(404, "there is no webhook at this path")
        if request.method not in ("POST", "PUT"):
            return HttpResponse(405, "text/plain", b"send a POST request\n", (("Allow", "POST, PUT"),))
        record = self._record(request, await request.read())
        if self.context.stopping:
            return _TRY_AGAIN
        waiting = self._waiting[id(record)] = _Waiting(record, trio.Event())
        self._unpolled[id(record)] = record
        self.context.wake()
        try:
            with trio.move_on_after(self.settings.answer_timeout_ms / 1000):
                await waiting.has_response.wait()
        finally:
            del self._waiting[id(record)]
            self._unpolled.pop(id(record), None)
        return waiting.response

    async def _is_allowed(self, request: HttpRequest) -> bool:
        settings, secret = self.settings, self.settings.auth_secret.encode()
        if settings.auth_type == "NONE":
            if request.header("Origin") is not None:
                raise HttpError(403, "a web page may not use a webhook without authentication")
            return True
        if settings.auth_type == "HMAC":
            signature = hmac.digest(secret, await request.read(), "sha256")
            given = (request.header(settings.auth_header) or "").removeprefix("sha256=").encode("latin-1")
            return hmac.compare_digest(given.lower(), signature.hex().encode()) or hmac.compare_digest(
                given, b64encode(signature)
            )
        scheme, _, credentials = (request.header("Authorization") or "").partition(" ")
        expected = b64encode(f"{settings.auth_user}:".encode() + secret) if settings.auth_type == "BASIC" else secret
        return scheme.upper() == settings.auth_type and hmac.compare_digest(
            credentials.strip().encode("latin-1"), expected
        )

    def _record(self, request: HttpRequest, body: bytes) -> SourceRecord:
        settings = self.settings
        value: Any = body
        try:
            if settings.format != "bytes":
                text = body.decode("utf-8-sig")
                value = msgspec.json.decode(text) if settings.format == "json" else text
        except (ValueError, RecursionError) as error:
            raise HttpError(
                400, f"the body is not {'JSON' if settings.format == 'json' else 'UTF-8'}: {error}"
            ) from None
        key = request.header(settings.key_header) if settings.key_header else None
        headers = [Header(name, given, _TEXT) for name in settings.copy_headers if (given := request.header(name))]
        return SourceRecord(
            settings.topic, value, key, _SCHEMAS[settings.format], None if key is None else _TEXT, headers
        )
