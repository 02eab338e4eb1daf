"""What holds the committed rows of one partition of a store, and the backend that holds them in memory.

A row is a key and a value, both bytes. No value is empty, so the empty value (`ABSENT`) can stand for "no such row".
"""

from __future__ import annotations

import threading
from collections.abc import Iterable, Sequence
from typing import Final, Protocol

import msgspec

from barnabas.streams.state.ordered import OrderedRows, Row, Span

ABSENT: Final = b""


class StateError(Exception):
    """A store has failed. No record is to blame, so no policy for bad records applies."""


class UnreadableState(StateError):
    """A store or a repartition topic holds data that the code cannot decode."""


class CorruptState(StateError):
    """Local state cannot be read. The changelogs can rebuild it."""


class Checkpoint(msgspec.Struct, frozen=True):
    """What a backend saves in one atomic write with its rows."""

    origin: str = ""
    """The changelog that the rows came from, and how the store lays them out."""
    offset: int | None = None
    """The rows reflect every record of the changelog before this offset."""
    time: int = -1
    """The latest time that the store has seen. Retention counts back from it."""
    sequence: int = 0
    """The number for the next duplicate in a window."""


class Saved(msgspec.Struct, frozen=True, array_like=True):
    """A checkpoint, and when it was written, in seconds since 1970."""

    at: float
    checkpoint: Checkpoint


class Backend(Protocol):
    """Rows in the order of their keys. One thread writes, and any thread may read."""

    @property
    def checkpoint(self) -> Checkpoint: ...

    @property
    def is_on_disk(self) -> bool: ...

    def get(self, key: bytes) -> bytes: ...

    def get_all(self, keys: list[bytes]) -> list[bytes]: ...

    def scan(self, span: Span, limit: int, *, reverse: bool = False) -> list[Row]:
        """The first rows of the span, or with `reverse` the last, going backwards."""
        ...

    def write(self, rows: Iterable[Row], checkpoint: Checkpoint, expired: Sequence[Span] = ()) -> None:
        """Write the rows, delete the expired spans and save the checkpoint: all of it, or nothing."""
        ...

    def wipe(self) -> None:
        """Delete all rows and the checkpoint."""
        ...


class MemoryBackend:
    """A backend that ends with its process."""

    is_on_disk = False

    def __init__(self) -> None:
        self.checkpoint = Checkpoint()
        self._rows = OrderedRows()
        self._lock: Final = threading.Lock()

    def get(self, key: bytes) -> bytes:
        return self._rows.values.get(key, ABSENT)

    def get_all(self, keys: list[bytes]) -> list[bytes]:
        get = self._rows.values.get
        return [get(key, ABSENT) for key in keys]

    def scan(self, span: Span, limit: int, *, reverse: bool = False) -> list[Row]:
        with self._lock:
            return self._rows.scan(span, limit, reverse=reverse)

    def write(self, rows: Iterable[Row], checkpoint: Checkpoint, expired: Sequence[Span] = ()) -> None:
        latest = dict(rows)
        with self._lock:
            self._rows.update({key: value for key, value in latest.items() if value})
            self._rows.remove([key for key, value in latest.items() if not value])
            for span in expired:
                self._rows.remove_span(span)
            self.checkpoint = checkpoint

    def wipe(self) -> None:
        with self._lock:
            self._rows, self.checkpoint = OrderedRows(), Checkpoint()
