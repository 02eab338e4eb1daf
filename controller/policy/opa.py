"""Asks Open Policy Agent for one decision, through its Data API."""

from __future__ import annotations

import ssl
from contextlib import closing
from typing import Final
from urllib.parse import urlsplit

import msgspec
import trio

from barnabas.client.tls.contexts import client_context
from barnabas.client.tls.settings import TlsMistake
from barnabas.net.http.client import exchange
from barnabas.net.http.conversation import Request, Response
from barnabas.net.tls import TlsNetwork
from barnabas.net.transport import Network
from barnabas.runtime.settings.settings import Settings, SettingsError

URL: Final = "barnabas.policy.opa.url"
_TOKEN: Final = "barnabas.policy.opa.token"
_TIMEOUT: Final = "barnabas.policy.opa.timeout.ms"
_TRUSTSTORE: Final = "barnabas.policy.opa.truststore.location"
_PASSWORD: Final = "barnabas.policy.opa.truststore.password"
_MAX_BYTES: Final = 1 << 20
_LONGEST_REASON: Final = 2000
"""In characters. A response has room for 32,767 bytes."""


class NoDecision(Exception):
    """OPA has not decided. The text says why."""


class Silent(NoDecision):
    """OPA has not responded in time."""


class _Decision(msgspec.Struct):
    result: list[str] | msgspec.UnsetType = msgspec.UNSET


class Opa:
    """The rule at `url` is a set of strings: the reasons against a change."""

    def __init__(self, url: str, network: Network, timeout: float, token: str | None = None) -> None:
        self.url: Final = url
        self._parts: Final = urlsplit(url)
        self._network: Final = network
        self._timeout: Final = timeout
        self._headers: Final = [("Content-Type", "application/json")]
        if token:
            self._headers.append(("Authorization", f"Bearer {token}"))

    async def refusal(self, document: bytes) -> str | None:
        """The policy's words against this change, or None if it has none. Raises NoDecision."""
        response = await self._post(document)
        if response.status != 200:
            raise NoDecision(f"it responds with {response.status} {response.reason[:100]}")
        try:
            reasons = msgspec.json.decode(response.body, type=_Decision).result
        except (msgspec.DecodeError, UnicodeError, RecursionError):
            raise NoDecision("its decision is not a set of strings, as `deny contains message if ...` gives") from None
        if reasons is msgspec.UNSET:
            raise NoDecision("its decision is undefined: the policy is not loaded, or the URL names no rule")
        return ("; ".join(reasons)[:_LONGEST_REASON] or "The policy refuses this change.") if reasons else None

    async def _post(self, document: bytes) -> Response:
        parts = self._parts
        port = parts.port or (443 if parts.scheme == "https" else 80)
        # Without this option, a built-in function that fails makes its rule undefined, which would allow the change.
        request = Request("POST", f"{parts.path}?strict-builtin-errors=true", self._headers, document, _MAX_BYTES)
        with trio.move_on_after(self._timeout):
            try:
                with closing(await self._network.connect(parts.hostname or "", port)) as transport:
                    return await exchange(transport, parts.netloc, request)
            except OSError as error:
                raise NoDecision(f"it cannot be reached: {error.strerror or error}") from None
        raise Silent(f"it has not responded in {self._timeout:g} s")


def configured_opa(settings: Settings, network: Network) -> Opa | None:
    """None without a URL. Raises SettingsError."""
    url = settings.optional_str(URL)
    if not url:
        return None
    if not _is_valid(url):
        reason = "it must name a rule, such as http://127.0.0.1:8181/v1/data/barnabas/deny, without a user or a query"
        raise _mistake(settings, URL, reason)
    token = (settings.optional_str(_TOKEN) or "").strip()
    if not (token.isascii() and token.isprintable()):
        raise _mistake(settings, _TOKEN, "it has characters that an HTTP header cannot hold")
    if urlsplit(url).scheme == "https":
        network = TlsNetwork(network, _context(settings), advise=False)
    elif settings.optional_str(_TRUSTSTORE):
        raise _mistake(settings, _TRUSTSTORE, f"it needs an https:// URL in {URL}")
    return Opa(url, network, settings.seconds(_TIMEOUT), token)


def _is_valid(url: str) -> bool:
    try:
        parts = urlsplit(url)
        has_host = bool((parts.hostname or "").encode("idna")) and parts.port != 0
    except ValueError:
        return False
    is_plain = url.isascii() and not set(url) & set("@?# ")
    return has_host and is_plain and parts.scheme in ("http", "https") and "/v1/data/" in parts.path


def _context(settings: Settings) -> ssl.SSLContext:
    try:
        return client_context(
            {
                "ssl_cafile": settings.optional_str(_TRUSTSTORE),
                "ssl_ca_password": settings.optional_str(_PASSWORD),
            }
        )
    except TlsMistake as mistake:
        raise _mistake(settings, _TRUSTSTORE, mistake.reason) from None


def _mistake(settings: Settings, name: str, reason: str) -> SettingsError:
    return SettingsError([f"{settings.place(name)}: {name}: {reason}"])
