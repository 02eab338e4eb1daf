"""A node's surroundings: network, disks, buckets, clock, randomness and threads. A simulation replaces them."""

from __future__ import annotations

import random
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, Protocol, TypeVar

import msgspec
import trio

from barnabas import system
from barnabas.compiled import compiled
from barnabas.net.transport import Network, TcpNetwork
from barnabas.runtime.late_imports import import_late
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import Disk
from barnabas.storage.disk.journal import JOURNAL_BYTES
from barnabas.storage.disk.real_disk import NodeDisk

if TYPE_CHECKING:
    from barnabas.runtime.async_bucket import AsyncBucket
    from barnabas.storage.bucket.location import BucketLocation

log = get_logger(__name__)

T = TypeVar("T")

_THREAD_TRIES: Final = 10
_THREAD_RETRY: Final = 0.05


class Threads(Protocol):
    """Runs work that may wait for the disk, beside the event loop. The work always runs to completion, even if the
    caller is cancelled.
    """

    async def __call__(self, work: Callable[[], T], /) -> T: ...


async def in_thread(work: Callable[[], T], /) -> T:
    """Run the work in one of trio's threads. If no thread is available for a while, the event loop does the work itself
    and blocks on the disk.
    """
    began = False

    def run() -> T:
        nonlocal began
        began = True
        return work()

    reason = ""
    for _ in range(_THREAD_TRIES):
        try:
            return await trio.to_thread.run_sync(run)
        except RuntimeError as error:  # "can't start new thread"; usually trio still has threads from earlier calls
            if began:
                raise
            reason = str(error)
        await trio.sleep(_THREAD_RETRY)
    log.warning(
        "no thread is available: the event loop waits for the disk",
        reason=reason,
        advice="raise the limits of processes and memory (ulimit -u, TasksMax, pids.max)",
    )
    return work()


class WatchedThreads:
    """Runs work as `threads` does, and tracks the work in progress."""

    def __init__(self, threads: Threads) -> None:
        self._threads = threads
        self._under_way: dict[trio.Event, None] = {}

    async def __call__(self, work: Callable[[], T], /) -> T:
        ended = trio.Event()
        self._under_way[ended] = None
        try:
            return await self._threads(work)
        finally:
            del self._under_way[ended]
            ended.set()

    async def wait_for_all(self) -> None:
        """Wait until all work that is now in progress has finished."""
        for ended in list(self._under_way):
            await ended.wait()


@compiled
def wall_clock_ms() -> int:
    """The machine's time, in milliseconds since 1970."""
    return time.time_ns() // 1_000_000


class MovableClock:
    """A clock that tests can move forward."""

    def __init__(self, clock_ms: Callable[[], int]) -> None:
        self._clock_ms = clock_ms
        self._ahead_ms = 0

    def __call__(self) -> int:
        return self._clock_ms() + self._ahead_ms

    def ahead_ms(self) -> int:
        return self._ahead_ms

    def move(self, seconds: float) -> None:
        """Move the clock forward by this many seconds."""
        self._ahead_ms += int(seconds * 1000)

    def set_ahead(self, seconds: float) -> None:
        """Run this many seconds ahead of the real time, whatever moves came before."""
        self._ahead_ms = int(seconds * 1000)


def _real_bucket(location: BucketLocation) -> AsyncBucket:
    bucket: AsyncBucket = import_late("barnabas.runtime.async_bucket").open_async_bucket(location)
    return bucket


class Environment(msgspec.Struct, frozen=True):
    """The real machine by default. A simulation passes its own parts."""

    network: Network = msgspec.field(default_factory=TcpNetwork)
    disk: Callable[[str], Disk] = NodeDisk
    """Opens a log directory by its path."""
    journal_bytes: int = JOURNAL_BYTES
    """The size of each log directory's journal."""
    clock_ms: Callable[[], int] = wall_clock_ms
    random: random.Random = msgspec.field(default_factory=random.SystemRandom)
    """For ids, and for waits that should differ between nodes."""
    threads: Threads = in_thread
    bucket: Callable[[BucketLocation], AsyncBucket] = _real_bucket
    """Opens the bucket of tiered storage, and sends no request."""
    retention_lag_ms: Callable[[], int] = lambda: 0
    """How far retention stays behind `clock_ms`, for a test that has set its own clock back."""
    moved_ms: Callable[[], int] = lambda: 0
    """How far a test has moved `clock_ms` ahead. Expiry follows such a jump at once."""
    boot_id: str = msgspec.field(default_factory=system.boot_id)
