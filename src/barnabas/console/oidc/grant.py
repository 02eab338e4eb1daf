"""The OAuth tokens of one session, which are refreshed until the provider refuses or they expire."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

import trio

from barnabas.runtime.logging import get_logger
from barnabas.service.access.credentials import Credentials

log = get_logger(__name__)

_SHORTEST_PAUSE: Final = 1.0


class ProviderError(Exception):
    """The provider gave no usable response. Another attempt may get one."""


class GrantRefused(ProviderError):
    """The provider said no, or its ID token is not valid."""


class RequestInvalid(ProviderError):
    """The provider does not accept a parameter of the request."""


@dataclass(frozen=True, slots=True, repr=False)
class Tokens:
    access: Credentials
    """What the brokers get: the access token, or the ID token if the settings say so."""
    expires: float
    """On trio's clock. Infinite if the provider does not say: the brokers then notice the end."""
    refresh_token: str | None
    id_token: str
    claims: Mapping[str, Any]
    """Those of the first ID token."""
    sends_scope: bool = True
    """Whether renewals name the scope."""


class Grant:
    """Only `keep_fresh` renews, because a provider may take the second use of a refresh token for a theft."""

    def __init__(self, tokens: Tokens, refresh: Callable[[Tokens], Awaitable[Tokens]], seconds: float) -> None:
        self.tokens = tokens
        self._refresh, self._seconds = refresh, seconds

    def access_token(self) -> str:
        return self.tokens.access.secret

    def for_api(self) -> dict[str, Any]:
        """The arguments for `ConnectClient` and `SqlClient`. A preview may keep one for longer than a token lasts."""
        return {"token": self.access_token}

    async def keep_fresh(self) -> str:
        """Returns why the login has ended."""
        with trio.move_on_at(self.tokens.expires) as valid:
            while self.tokens.refresh_token is not None:
                half = (self.tokens.expires - trio.current_time()) / 2
                await trio.sleep(min(self._seconds, max(half, _SHORTEST_PAUSE)))
                try:
                    self.tokens = await self._refresh(self.tokens)
                except GrantRefused as error:
                    return str(error)
                except ProviderError as error:
                    log.warning("a token was not renewed", user=self.tokens.access.name, reason=str(error))
                valid.deadline = self.tokens.expires
            await trio.sleep_forever()
        return "the token has expired"
