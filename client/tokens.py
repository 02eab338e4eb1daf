"""Where the tokens for OAUTHBEARER come from: the program's own function, an address, or a file."""

from __future__ import annotations

import base64
import inspect
import json
import time
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any, Final, TypeAlias
from urllib.parse import quote_plus, urlencode

import trio

from barnabas.client.errors import AuthenticationFailed
from barnabas.client.web import check_address, fetch

if TYPE_CHECKING:
    import ssl

TokenFunction: TypeAlias = Callable[[], str | Awaitable[str]]
"""Returns a token that is still valid. It may be async; otherwise it runs in a thread, and may wait for the network."""
TokenSource: TypeAlias = Callable[[], Awaitable[str]]

_SHARE_OF_LIFETIME: Final = 0.8
"""A token is reused for this fraction of its lifetime, as in Kafka."""


def own_tokens(function: TokenFunction) -> TokenSource:
    """The program's own function. An OSError means that there is no token now; any other error ends the login."""

    async def token() -> str:
        if inspect.iscoroutinefunction(function):
            found: Any = function()
        else:
            found = await trio.to_thread.run_sync(function, abandon_on_cancel=True)
        return str(await found if inspect.isawaitable(found) else found)

    async def token_or_reason() -> str:
        try:
            return await token()
        except OSError:
            raise
        except Exception as error:
            raise AuthenticationFailed(f"sasl_oauthbearer_token has raised {error!r}") from error

    return token_or_reason


class TokenEndpoint:
    """Gets tokens for a client's id and secret (RFC 6749, 4.4) at an address, or reads them from a `file://`."""

    def __init__(
        self,
        address: str,
        client_id: str | None,
        secret: str | None,
        scope: str | None = None,
        *,
        urlencode_header: bool = False,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        """ValueError with the reason if this cannot work."""
        check_address(address)
        self._address: Final = address
        self._is_file: Final = address.startswith("file:")
        if not self._is_file and not (client_id and secret):
            raise ValueError(f"{address} needs a client id and a secret, and one of them is missing")
        names = [quote_plus(text) if urlencode_header else text for text in (client_id or "", secret or "")]
        self._authorization: Final = base64.b64encode(":".join(names).encode()).decode()
        fields = {"grant_type": "client_credentials"} | ({"scope": scope} if scope else {})
        self._body: Final = urlencode(fields).encode()
        self._tls: Final = tls
        self._token = ""
        self._good_until = 0.0
        self._asking: Final = trio.Lock()

    async def __call__(self) -> str:
        """Get a token. Raises OSError if none is available."""
        async with self._asking:
            if time.time() >= self._good_until:
                self._token, lifetime = await self._ask()
                self._good_until = time.time() + lifetime * _SHARE_OF_LIFETIME
            return self._token

    async def _ask(self) -> tuple[str, float]:
        if self._is_file:
            return (await fetch(self._address)).decode().strip(), 0.0
        headers = {
            "Accept": "application/json",
            "Authorization": f"Basic {self._authorization}",
            "Content-Type": "application/x-www-form-urlencoded",
        }
        answer = await fetch(self._address, body=self._body, headers=headers, tls=self._tls)
        try:
            found = json.loads(answer)
            return str(found["access_token"]), float(found.get("expires_in", 0))
        except (ValueError, TypeError, KeyError):
            raise OSError(f"{self._address}: the answer has no access_token") from None
