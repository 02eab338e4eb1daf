"""The keys with which tokens for OAUTHBEARER are signed (JWKS, RFC 7517), from a file or an address.

They are read when the first token comes, again after `sasl.oauthbearer.jwks.endpoint.refresh.ms`, and when a token
names a key that is not known yet. A new key from the issuer therefore works at once. A pause follows each attempt, so
that strangers cannot make a node fetch the keys often.
"""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Sequence
from math import inf
from typing import Any, Final

import trio

from barnabas.server.bearer import BadToken, Claims, KeysAreOld
from barnabas.server.logging import get_logger
from barnabas.server.settings import SettingsError

try:
    import jwt
except ModuleNotFoundError:
    text = "OAUTHBEARER checks tokens with two other packages: pip install PyJWT cryptography"
    raise SettingsError([text]) from None

log = get_logger(__name__)

_DOUBLINGS: Final = 20

_ALGORITHMS: Final = {
    "RSA": ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512"),
    "EC": ("ES256", "ES384", "ES512"),
    "OKP": ("EdDSA",),
}
"""The algorithms for each key type. Symmetric keys (`oct`) are left out, because an issuer does not publish them."""


class TokenKeys:
    """See the module's text. Times are in seconds."""

    def __init__(
        self,
        load: Callable[[], Awaitable[bytes]],
        address: str,
        *,
        refresh: float,
        first_pause: float,
        longest_pause: float,
    ) -> None:
        """After failures the pauses grow from the first to the longest."""
        self._load: Final = load
        self._address: Final = address
        self._refresh: Final = refresh
        self._pauses: Final = (first_pause, longest_pause)
        self._failures = 0
        self._keys: Sequence[dict[str, Any]] = ()
        self._loaded_at = -inf
        self._next_try = -inf
        self._trying: Final = trio.Lock()

    def claims(self, token: str) -> Claims:
        """The claims of a token that one of the keys has signed. Raises BadToken and KeysAreOld."""
        now = trio.current_time()
        may_try = now >= self._next_try
        if may_try and now >= self._loaded_at + self._refresh:
            raise KeysAreOld(self.refresh)
        try:
            header = jwt.get_unverified_header(token)
            fitting = [key for key in self._keys if "kid" not in header or key.get("kid") == header["kid"]]
            if not fitting and may_try:
                raise KeysAreOld(self.refresh)
            for key in fitting:
                if header.get("alg") in _ALGORITHMS.get(key["kty"], ()) and header["alg"] == key.get(
                    "alg", header["alg"]
                ):
                    return self._verify(token, key, header["alg"])
        except (jwt.PyJWTError, RecursionError) as error:
            raise BadToken(str(error)) from None
        raise BadToken(f"none of the keys at {self._address} fits (alg {header.get('alg')}, kid {header.get('kid')})")

    def _verify(self, token: str, key: dict[str, Any], algorithm: str) -> Claims:
        public = jwt.PyJWK(key, algorithm)
        # The rules for claims are in `TokenRules`.
        payload = jwt.PyJWS().decode(token, public, algorithms=[algorithm])
        try:
            claims = json.loads(payload)
        except ValueError:
            claims = None
        if not isinstance(claims, dict):
            raise BadToken("it has no claims")
        return claims

    async def refresh(self) -> None:
        """Read the keys, unless they were just read. If this fails, the old keys stay in use."""
        async with self._trying:
            if trio.current_time() < self._next_try:
                return
            first, longest = self._pauses
            try:
                found = json.loads(await self._load())
                keys = [key for key in found["keys"] if isinstance(key, dict) and key.get("kty") in _ALGORITHMS]
            except (OSError, ValueError, TypeError, KeyError) as error:
                log.error("keys for tokens cannot be read", address=self._address, reason=str(error) or repr(error))
                pause = min(first * 2.0 ** min(self._failures, _DOUBLINGS), longest)
                self._failures += 1
            else:
                self._keys, self._loaded_at, self._failures = keys, trio.current_time(), 0
                pause = longest
            self._next_try = trio.current_time() + pause
