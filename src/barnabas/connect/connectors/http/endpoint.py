"""Sends one request of the HTTP sink, with its login, and says what the answer means."""

from __future__ import annotations

import re
import time
from base64 import b64encode
from contextlib import aclosing
from email.utils import mktime_tz, parsedate_tz
from typing import Any, Final

import httpx2
import msgspec
import trio

from barnabas.client.tls.properties import context_of_properties
from barnabas.connect.api import MASK, ConnectError, RetriableError
from barnabas.connect.connectors.http.echoes import pattern_of, secrets_of_headers
from barnabas.connect.connectors.http.sink_settings import HttpSinkSettings
from barnabas.connect.data import DataError
from barnabas.net.addresses import host_port_text

_MOST_READ: Final = 64 * 1024
_MOST_SHOWN: Final = 500
_NO_SUCH_ROUTE: Final = (404, 410)


class Answer(msgspec.Struct):
    status: int
    retry_after: str
    body: bytes
    is_whole: bool


class Endpoint:
    def __init__(self, settings: HttpSinkSettings) -> None:
        self._settings: Final = settings
        self.answer: Answer | None = None
        """To the last `send`."""
        self._host: Final = httpx2.URL(settings.http_api_url).host
        """Messages name only the host, because the path of a webhook is often its secret."""
        kind = "application/json" if settings.request_body_format == "json" else "text/plain; charset=utf-8"
        self._headers: Final = httpx2.Headers({"Content-Type": kind, "Accept-Encoding": "identity"})
        self._headers.update(settings.header_pairs())
        if settings.auth_type == "BASIC":
            self._headers["Authorization"] = _basic(settings.connection_user, settings.connection_password)
        elif settings.auth_type == "BEARER":
            self._headers["Authorization"] = f"Bearer {settings.bearer_token}"
        self._hidden = self._secrets()
        proxy = host_port_text(settings.http_proxy_host.strip("[]"), settings.http_proxy_port)
        login = (settings.http_proxy_user, settings.http_proxy_password) if settings.http_proxy_user else None
        self._client: Final = httpx2.AsyncClient(
            verify=context_of_properties(settings.tls_properties()),
            timeout=httpx2.Timeout(None, connect=settings.http_connect_timeout_ms / 1000),
            proxy=httpx2.Proxy(f"http://{proxy}", auth=login) if settings.http_proxy_host else None,
            trust_env=False,
        )

    async def close(self) -> None:
        await self._client.aclose()

    async def send(self, method: str, url: str, body: bytes) -> None:
        """Raises DataError if the server refuses the records, RetriableError if it may take them later, and
        ConnectError if it would refuse any."""
        self.answer = None
        has_tokens = self._settings.auth_type == "OAUTH2"
        if has_tokens and "Authorization" not in self._headers:
            await self._log_in()
        answer = await self._ask(method, url, content=body, headers=self._headers)
        if has_tokens and answer.status == 401:
            await self._log_in()
            answer = await self._ask(method, url, content=body, headers=self._headers)
        answer.body = self._hidden.sub(MASK.encode(), answer.body)
        self.answer = answer
        if 200 <= answer.status < 300 or (method == "DELETE" and answer.status in (404, 410)):
            return
        text = f"{self._host} answered {answer.status}: {answer.body[:_MOST_SHOWN].decode(errors='replace').strip()}"
        is_retried = self._settings.is_retried(answer.status)
        if not is_retried and self._settings.blames_record(answer.status):
            raise DataError(text)
        if is_retried or answer.status in _NO_SUCH_ROUTE:  # as from a proxy without its backend
            raise RetriableError(text, after=retry_after(answer.retry_after, time.time()))
        raise ConnectError(text)

    def _secrets(self) -> re.Pattern[bytes]:
        settings, url = self._settings, httpx2.URL(self._settings.http_api_url)
        found = list(secrets_of_headers(self._headers.multi_items()))
        for user, password in (settings.http_proxy_user, settings.http_proxy_password), (url.username, url.password):
            if user or password:
                found += [password, _basic(user, password).removeprefix("Basic ")]
        return pattern_of([*found, settings.connection_password, settings.oauth2_client_secret], settings.http_api_url)

    async def _log_in(self) -> None:
        settings = self._settings
        form = {"grant_type": "client_credentials"}
        if settings.oauth2_client_scope:
            form["scope"] = settings.oauth2_client_scope
        login = {"Authorization": _basic(settings.oauth2_client_id, settings.oauth2_client_secret)}
        if settings.oauth2_client_auth_mode == "url":
            form |= {"client_id": settings.oauth2_client_id, "client_secret": settings.oauth2_client_secret}
            login = {}
        answer = await self._ask(
            "POST",
            settings.oauth2_token_url,
            needs_body=True,
            data=form,
            headers=login | {"Accept-Encoding": "identity"},
        )
        if answer.status == 429 or answer.status >= 500:
            raise RetriableError(
                f"oauth2.token.url answered {answer.status}", after=retry_after(answer.retry_after, time.time())
            )
        name = settings.oauth2_token_property
        try:
            token = msgspec.convert(msgspec.json.decode(answer.body, type=dict[str, Any]).get(name), str)
        except ValueError:
            raise ConnectError(f"oauth2.token.url answered {answer.status}, without an {name}") from None
        self._headers["Authorization"] = f"Bearer {token}"
        self._hidden = self._secrets()

    async def _ask(self, method: str, url: str, *, needs_body: bool = False, **request: Any) -> Answer:
        seconds = self._settings.http_request_timeout_ms / 1000
        return await ask(self._client, seconds, method, url, needs_body=needs_body, **request)


async def ask(
    client: httpx2.AsyncClient, seconds: float, method: str, url: str, *, needs_body: bool = False, **request: Any
) -> Answer:
    """Unless it `needs_body`, a 2xx counts even if the rest never comes: the server has taken the records."""
    body, response, is_whole = b"", None, False
    try:
        with trio.fail_after(seconds):
            async with (
                client.stream(method, url, **request) as response,
                aclosing(response.aiter_raw()) as pieces,
            ):
                async for piece in pieces:
                    body += piece
                    if len(body) > _MOST_READ:
                        break
                else:
                    is_whole = True
    except httpx2.InvalidURL as error:
        raise DataError(f"the record makes no valid URL: {error}") from None
    except (httpx2.TransportError, trio.TooSlowError, OSError) as error:
        if needs_body or response is None or not response.is_success:
            raise RetriableError(f"{httpx2.URL(url).host} gave no answer: {_reason(error)}") from None
    return Answer(response.status_code, response.headers.get("Retry-After", ""), body, is_whole)


def retry_after(header: str, now: float) -> float | None:
    """The seconds that a Retry-After header asks for, as a number or as a date. `None` if it asks for none."""
    if re.fullmatch(r"[0-9]{1,12}(\.[0-9]+)?", header.strip()):
        seconds = float(header)
    else:
        try:
            seconds = mktime_tz(date) - now if (date := parsedate_tz(header)) else 0.0
        except (ValueError, OverflowError):
            seconds = 0.0
    return seconds if seconds > 0 else None


def _reason(error: BaseException) -> str:
    """On trio, httpx2's error for a refused certificate has no text. One of its causes has."""
    cause: BaseException | None = error
    while cause is not None and not str(cause):
        cause = cause.__cause__ or cause.__context__
    return str(cause or type(error).__name__)


def _basic(user: str, password: str) -> str:
    return "Basic " + b64encode(f"{user}:{password}".encode()).decode()
