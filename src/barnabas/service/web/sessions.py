"""Sessions of browsers, and their tokens against forged requests. No I/O, no clock."""

from __future__ import annotations

import hmac
import re
import secrets
from collections import OrderedDict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final, Generic, TypeVar

T = TypeVar("T")


def new_token() -> str:
    """A text that nobody can guess."""
    return secrets.token_urlsafe(32)


def is_token(text: str) -> bool:
    """Whether `new_token` could have made it."""
    return re.fullmatch(r"[A-Za-z0-9_-]{43}", text) is not None


@dataclass(slots=True)
class _Entry(Generic[T]):
    value: T
    began: float
    used: float


class Sessions(Generic[T]):
    """State by a cookie's token. A session ends after `idle` seconds without use, or `lifetime` seconds in all."""

    def __init__(self, *, idle: float, lifetime: float, most: int) -> None:
        self._idle, self._lifetime, self._most = idle, lifetime, most
        self._entries: Final[OrderedDict[str, _Entry[T]]] = OrderedDict()
        self._key: Final = secrets.token_bytes(32)

    def __len__(self) -> int:
        return len(self._entries)

    def __iter__(self) -> Iterator[T]:
        return (entry.value for entry in list(self._entries.values()))

    def find(self, token: str, now: float, *, is_use: bool = True) -> T | None:
        """The session, unless it has ended. A request that no person made should not count as use."""
        entry = self._entries.get(token)
        if entry is None or self._has_ended(entry, now):
            return None
        if is_use:
            entry.used = now
            self._entries.move_to_end(token)
        return entry.value

    def keep(self, token: str, value: T, now: float) -> None:
        """Begin a session. If there are too many, the one that has rested longest ends."""
        self._entries[token] = _Entry(value, now, now)
        self._entries.move_to_end(token)
        if len(self._entries) > self._most:
            self._entries.popitem(last=False)

    def end(self, token: str) -> None:
        self._entries.pop(token, None)

    def forget_ended(self, now: float) -> None:
        for token in [token for token, entry in self._entries.items() if self._has_ended(entry, now)]:
            del self._entries[token]

    def _has_ended(self, entry: _Entry[T], now: float) -> bool:
        return now - entry.used > self._idle or now - entry.began > self._lifetime

    def form_token(self, token: str) -> str:
        """What the forms of this browser must send back. Another site can neither read nor compute it."""
        return hmac.new(self._key, token.encode(), "sha256").hexdigest()

    def is_form_token(self, token: str, sent: str) -> bool:
        return hmac.compare_digest(self.form_token(token).encode(), sent.encode(errors="replace"))
