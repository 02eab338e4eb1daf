"""The keys with which tokens for OAUTHBEARER are signed (JWKS, RFC 7517), from a file or an address.

A login reads the keys again if they are older than `refresh`, so a withdrawn key stops working. It also does so if no
known key has signed its token, so a new key works at once. If that brings no news, a pause follows, so that strangers
cannot make a node fetch the keys often. While the keys cannot be read, the old ones stay in use.
"""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from functools import partial
from math import inf
from typing import Any, Final

import msgspec
import trio

from barnabas.backoff import pause_after
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import SettingsError
from barnabas.server.authentication.oauthbearer import BadToken, Claims, KeysAreOld

try:
    import jwt
except ModuleNotFoundError:
    text = "OAUTHBEARER checks tokens with two other packages: pip install PyJWT cryptography"
    raise SettingsError([text]) from None

log = get_logger(__name__)

_SHORTEST_PAUSE: Final = 0.1
_TIMEOUT: Final = 1.0
"""How long a login with a known key waits for the keys that another login is reading."""
_LEAST_RSA_BITS: Final = 2048
_PUBLIC_PARTS: Final = ("kty", "crv", "n", "e", "x", "y")

_ALGORITHMS: Final[Mapping[tuple[str, str | None], Sequence[str]]] = {
    ("RSA", None): ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512"),
    ("EC", "P-256"): ("ES256",),
    ("EC", "P-384"): ("ES384",),
    ("EC", "P-521"): ("ES512",),
    ("OKP", "Ed25519"): ("EdDSA",),
    ("OKP", "Ed448"): ("EdDSA",),
}
"""The algorithms for each key type and curve. Symmetric keys are left out, because an issuer does not publish them."""


class _Key(msgspec.Struct, frozen=True):
    """A key of the set, for one of the algorithms that the set allows for it."""

    id: object
    public: jwt.PyJWK


class TokenKeys:
    """Times are in seconds."""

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
        self._refresh: Final = max(refresh, _SHORTEST_PAUSE)
        self._pauses: Final = (max(first_pause, _SHORTEST_PAUSE), max(longest_pause, _SHORTEST_PAUSE))
        self._failures = 0
        self._published: list[Any] = []
        self._keys: Sequence[_Key] = ()
        self._old_at = -inf
        self._next_search = -inf
        """From this time on, a token without a known key makes the node read the keys."""
        self._trying: Final = trio.Lock()
        self._patient_until = inf

    def claims(self, token: str) -> Claims:
        """The claims of a token that one of the keys has signed. Raises BadToken and KeysAreOld."""
        now = trio.current_time()
        try:
            claims = self._verified(token)
        except BadToken:
            if now >= min(self._next_search, self._old_at):
                raise KeysAreOld(partial(self.refresh, searching=True)) from None
            raise
        if self._old_at <= now < self._patient_until:
            raise KeysAreOld(self.refresh)
        return claims

    def _verified(self, token: str) -> Claims:
        try:
            header = jwt.get_unverified_header(token)
            algorithm, name = header.get("alg"), header.get("kid")
            for key in self._keys:
                if key.public.algorithm_name == algorithm and name in (None, key.id):
                    try:
                        # The rules for claims are in `TokenRules`.
                        return _claims(jwt.PyJWS().decode(token, key.public, algorithms=[key.public.algorithm_name]))
                    except jwt.InvalidSignatureError:
                        continue
        except (jwt.PyJWTError, RecursionError) as error:
            raise BadToken(str(error)) from None
        raise BadToken(f"none of the keys at {self._address} fits its signature (alg {algorithm}, kid {name})")

    async def refresh(self, *, searching: bool = False) -> None:
        """Read the keys, unless they were just read. `searching`: no known key has signed the caller's token."""
        with trio.move_on_at(inf if searching else self._patient_until) as waiting:
            await self._trying.acquire()
        if waiting.cancelled_caught:
            return
        try:
            now = trio.current_time()
            if now >= self._old_at or (searching and now >= self._next_search):
                self._patient_until = now + _TIMEOUT
                await self._read(searching)
        finally:
            self._patient_until = inf
            self._trying.release()

    async def _read(self, searching: bool) -> None:
        first, longest = self._pauses
        try:
            published = json.loads(await self._load())["keys"]
            if not isinstance(published, list):
                raise TypeError("keys is not a list")
        except (OSError, ValueError, TypeError, KeyError, RecursionError) as error:
            log.error("keys for tokens cannot be read", address=self._address, reason=str(error) or repr(error))
            self._next_search = trio.current_time() + pause_after(self._failures, first, longest)
            self._old_at = max(self._old_at, self._next_search)
            self._failures += 1
            return
        is_news = published != self._published
        if is_news:
            self._published, self._keys = published, list(self._usable(published))
        now = trio.current_time()
        self._old_at, self._failures = now + self._refresh, 0
        self._next_search = now + (longest if searching and not is_news else first)

    def _usable(self, published: Sequence[Any]) -> Iterator[_Key]:
        for entry in published:
            try:
                yield from _signing_keys(entry)
            except (jwt.PyJWTError, ValueError, TypeError, KeyError) as error:
                name = entry.get("kid") if isinstance(entry, dict) else None
                log.warning("key for tokens cannot be used", address=self._address, kid=name, reason=str(error))


def _signing_keys(entry: object) -> list[_Key]:
    """Empty if the issuer publishes this key for another purpose. Raises an error if the key is malformed or weak."""
    if not isinstance(entry, dict):
        raise TypeError("it is not an object")
    operations = entry.get("key_ops", ["verify"])
    if entry.get("use", "sig") != "sig" or not isinstance(operations, list) or "verify" not in operations:
        return []
    kind = entry["kty"]
    possible = _ALGORITHMS.get((kind, None if kind == "RSA" else entry.get("crv")), ())
    algorithms = [each for each in possible if entry.get("alg") in (None, each)]
    if not algorithms:
        return []
    parts = {part: entry[part] for part in _PUBLIC_PARTS if part in entry}
    keys = [jwt.PyJWK(parts, algorithm) for algorithm in algorithms]
    if kind == "RSA" and (bits := keys[0].key.key_size) < _LEAST_RSA_BITS:
        raise ValueError(f"it has {bits} bits, and needs {_LEAST_RSA_BITS}")
    return [_Key(entry.get("kid"), key) for key in keys]


def _claims(payload: bytes) -> Claims:
    try:
        claims = json.loads(payload)
    except ValueError:
        claims = None
    if not isinstance(claims, dict):
        raise BadToken("it has no claims")
    return claims
