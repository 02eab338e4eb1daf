"""The partitions of stores that an instance has: open ones, and those that only its folder still holds."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any, Final, Protocol, TypeAlias

from barnabas.streams.assignment.protocol import Span
from barnabas.streams.runtime.settings import Settings
from barnabas.streams.state import Backend, CacheBudget, MemoryBackend, Store
from barnabas.streams.state.timed import latest_time
from barnabas.streams.topology.nodes import StoreSpec

Key: TypeAlias = tuple[str, int]
"""A store's name and a partition."""


class Folder(Protocol):
    """The methods of `StateFolder` that an instance uses."""

    @property
    def process_id(self) -> object: ...

    def backend(self, store: str, partition: int) -> Backend: ...

    def offsets(self) -> dict[Key, int]: ...

    def remove(self, store: str, partition: int) -> None: ...

    def rebuild(self) -> None: ...

    def close(self) -> None: ...


def is_on_disk(spec: StoreSpec, settings: Settings) -> bool:
    """The store's own choice comes first."""
    return not (settings.in_memory if spec.in_memory is None else spec.in_memory)


class Stores:
    """Only the worker may use this, except for `offsets`. `folder` is None if no store needs one."""

    def __init__(self, folder: Folder | None, settings: Settings, clock: Callable[[], float]) -> None:
        self._folder: Final = folder
        self._settings: Final = settings
        self._clock: Final = clock
        self.budget: Final = CacheBudget(settings.cache_bytes)
        self._open: Final[dict[Key, tuple[Store[Any, Any], bool]]] = {}
        """Each with whether it is on disk."""
        self._unused: Final = {key: (at, clock()) for key, at in (folder.offsets() if folder else {}).items()}
        """Those that are only on disk, with their offset and the time since when."""

    def offsets(self) -> dict[Key, int]:
        """How far each has read its changelog. It needs no worker, so slow code never delays a rebalance."""
        offsets = {key: at for key, (at, _) in self._unused.copy().items()}
        return offsets | {key: at for key, (store, _) in self._open.copy().items() if (at := store.offset) is not None}

    def open(self, spec: StoreSpec, partition: int, topic_id: str, span: Span) -> Store[Any, Any]:
        """A store with only committed state. It is empty unless it can go on in this span of this topic."""
        key = spec.name, partition
        if key not in self._open:
            folder = self._folder if is_on_disk(spec, self._settings) else None
            backend = MemoryBackend() if folder is None else folder.backend(*key)
            self._open[key] = spec.open(backend, self.budget), folder is not None
            self._unused.pop(key, None)
        store, _ = self._open[key]
        store.aborted()
        store.attach(topic_id)
        if store.offset is not None and not span[0] <= store.offset <= span[1]:
            store.wipe()
        if store.is_beyond(latest_time(self._clock(), self._settings.max_ahead)):
            store.wipe()  # the changelog still has the windows that expired when time jumped
        return store

    def scratch(self, topic: str, partition: int) -> Backend:
        """An empty backend for the records of an input that wait for the watermark."""
        if self._folder is None:
            return MemoryBackend()
        key = f"{topic} waiting", partition
        self._unused.pop(key, None)
        self._folder.remove(*key)
        return self._folder.backend(*key)

    def close(self, keys: Collection[Key]) -> None:
        """A store on disk stays there for a while, in case its task comes back."""
        for key in keys:
            store, on_disk = self._open.pop(key, (None, False))
            if store is not None:
                store.aborted()
                if on_disk and store.offset is not None:
                    self._unused[key] = store.offset, self._clock()

    def remove_unused(self) -> None:
        """Free the disk of stores that no task has needed for `state_cleanup_delay`."""
        for key, (_, since) in list(self._unused.items()):
            if self._folder is not None and self._clock() - since >= self._settings.state_cleanup_delay:
                self._folder.remove(*key)
                del self._unused[key]
