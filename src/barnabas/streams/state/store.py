"""What all kinds of stores share: the commit cycle, the changelog and the restore.

    put ... changes() ... put ... changes() -> the transaction commits -> committed(offset)
                                            -> the transaction aborts  -> aborted()

The backend gets only committed rows, in one write with the changelog's offset. After a crash it is therefore a true
earlier state, and `restore` needs only the records from `offset` on.

A record of the changelog is a row as it is. Its value begins with the row's timestamp, so the record's own timestamp
is free to be the time of writing.
"""

from __future__ import annotations

import copy
import struct
from collections.abc import Iterable, Sequence
from math import inf
from typing import ClassVar, Final, Generic, NamedTuple, TypeVar, cast

from msgspec.structs import replace

from barnabas.streams.serdes import BYTES, Serde
from barnabas.streams.state.backend import ABSENT, Backend, Checkpoint, MemoryBackend
from barnabas.streams.state.cache import Cache, CacheBudget
from barnabas.streams.state.ordered import Row, Span

K = TypeVar("K")
V = TypeVar("V")

_TIMESTAMP: Final = struct.Struct(">q")
stamp: Final = _TIMESTAMP.pack
"""The first 8 bytes of a row's value."""
read_stamp: Final = _TIMESTAMP.unpack_from

_DAY_MS: Final = 86_400_000
STALE_AFTER_MS: Final = 3 * _DAY_MS
"""Local state that nobody has written for this long is discarded: the changelog may have lost tombstones it needs."""


def changelog_settings() -> dict[str, str]:
    """Only tombstones delete rows. The broker's clock goes on while event time stands still, so it cannot."""
    return {"cleanup.policy": "compact", "delete.retention.ms": str(STALE_AFTER_MS + _DAY_MS)}


class Changes(NamedTuple):
    """Records for the changelog, as columns. The producer gives them their timestamps."""

    keys: list[bytes]
    values: list[bytes | None]


class Store(Generic[K, V]):
    """One partition of a store. Without a backend it lives in memory."""

    kind: ClassVar[str]

    def __init__(
        self,
        name: str,
        key: Serde[K],
        value: Serde[V],
        backend: Backend | None = None,
        budget: CacheBudget | None = None,
    ) -> None:
        self.name: Final = name
        self.key_serde: Serde[K] = key.for_store(is_key=True)
        self.value_serde: Serde[V] = value.for_store(is_key=False)
        self._backend: Final = backend or MemoryBackend()
        self._cache = Cache(self._backend, budget or CacheBudget())
        self.aborted()

    @property
    def offset(self) -> int | None:
        """The offset in the changelog at which a restore goes on. None if it must start at the beginning."""
        return self._backend.checkpoint.offset

    @property
    def time(self) -> int:
        """Where the retention or the history counts back from."""
        return self._time

    def is_beyond(self, latest: int) -> bool:
        """Whether rows have expired by a time after this one."""
        return self._time > latest

    def attach(self, changelog_id: str) -> None:
        """Say which topic is the changelog, by its id. Rows that came from another one are wiped."""
        origin = f"{changelog_id} {self._layout()}"
        if self._backend.checkpoint.origin != origin:
            self._start_afresh(origin)

    def wipe(self) -> None:
        """Delete everything, so that a restore starts at the beginning."""
        self._start_afresh(self._backend.checkpoint.origin)

    def changes(self, now: float = inf) -> Changes:
        """What the changelog does not have yet: the last value of each row that was written since the last call, and
        tombstones for expired rows. `now` is the clock, in seconds since 1970.
        """
        rows = self._logged(self._cache.send())
        if expired := self._sweep(len(rows), now):
            rows = rows | dict.fromkeys(expired, ABSENT)
        self._sent = self._time, self._sequence
        return Changes(list(rows), [value or None for value in rows.values()])

    def committed(self, offset: int | None = None) -> None:
        """All `changes` so far are committed. `offset` follows the last of them, or is None if there were none."""
        checkpoint = self._checkpoint(offset, *self._sent)
        expired = self._take_expired()
        if expired or self._cache.uncommitted_bytes or checkpoint != self._backend.checkpoint:
            self._cache.commit(checkpoint, expired)

    def aborted(self) -> None:
        """Go back to the last commit."""
        self._cache.drop()
        saved = self._backend.checkpoint
        self._time, self._sequence = self._sent = self._saved = saved.time, saved.sequence

    def restore(
        self, keys: Sequence[bytes | None], values: Sequence[bytes | None], offset: int, bounds: Iterable[int] = ()
    ) -> None:
        """Apply committed records of the changelog. `offset` is the next one to read.

        `bounds` has the highest plausible time for each. A row beyond it is kept, but lets no other row expire.
        """
        latest = {key: value or ABSENT for key, value in zip(keys, values, strict=True) if key is not None}
        self._restore_time(latest, zip(keys, bounds, strict=False))
        rows = self._restored(latest)
        checkpoint = self._checkpoint(offset, self._time, self._sequence)
        self._backend.write(rows, checkpoint)
        self.aborted()

    def hold(self, size: int) -> None:
        """The store's step keeps rows as objects of its own, in this many bytes. They count against the budget."""
        self._cache.hold(size)

    @property
    def is_too_much_held(self) -> bool:
        """Whether the process's steps hold so much that this one should forget its objects at the commit."""
        return self._cache.budget.is_too_much_held

    def savepoint(self) -> None:
        """Mark the state to which `roll_back` returns. The mark holds until the next one, or until `changes`."""
        self._cache.savepoint()
        self._saved = self._time, self._sequence

    def roll_back(self) -> None:
        """Undo the writes since `savepoint`."""
        self._cache.roll_back()
        self._time, self._sequence = self._saved

    def committed_view(self) -> Store[bytes, bytes]:
        """This store without its uncommitted writes or its serdes, for one query. Any thread may read it."""
        view = cast("Store[bytes, bytes]", copy.copy(self))
        view.key_serde = view.value_serde = BYTES
        view._cache = Cache(self._backend, CacheBudget())
        view.aborted()
        return view

    def _start_afresh(self, origin: str) -> None:
        self._backend.wipe()
        self._backend.write((), Checkpoint(origin))
        self.aborted()

    def _checkpoint(self, offset: int | None, time: int, sequence: int) -> Checkpoint:
        offset = self.offset if offset is None else offset
        return replace(self._backend.checkpoint, offset=offset, time=time, sequence=sequence)

    # A kind of store that keeps an index, or lets rows expire, overrides these.

    def _layout(self) -> str:
        """Everything on which the meaning of the backend's rows depends."""
        return self.kind

    def _logged(self, rows: dict[bytes, bytes]) -> dict[bytes, bytes]:
        """The rows that belong in the changelog. A restore derives the others from them."""
        return rows

    def _sweep(self, written: int, now: float) -> list[bytes]:
        """The keys of the next rows that have expired."""
        return []

    def _restore_time(self, rows: dict[bytes, bytes], bounds: Iterable[tuple[bytes | None, int]]) -> None:
        """Move the time on to that of these rows."""

    def _restored(self, rows: dict[bytes, bytes]) -> Iterable[Row]:
        """These rows of the changelog, and those that follow from them."""
        return rows.items()

    def _take_expired(self) -> Sequence[Span]:
        """What the backend can delete, because the changelog has its tombstones."""
        return ()
