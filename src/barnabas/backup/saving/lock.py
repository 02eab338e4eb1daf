"""The lock in a backup's catalog, which admits one run at a time.

A run renews its lock every few seconds. Another run watches the catalog, and takes a lock that stays unchanged, so no
clocks are compared. That is safe even if the first run was only stalled: its next write to the catalog fails, and the
names of its objects have its own number.
"""

from __future__ import annotations

import os
import secrets
import socket
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final

import trio
from msgspec.structs import replace

from barnabas import system
from barnabas.backup.format import CATALOG, CHUNKS, POINTS, Catalog, Lock
from barnabas.backup.saving.reserve import swap_catalog
from barnabas.backup.store import Store
from barnabas.client.background import Background
from barnabas.operations.errors import OperationError
from barnabas.operations.events import Notice, Report
from barnabas.operations.tier.access import BucketFailed, bucket_failures
from barnabas.storage.bucket.errors import Conflict, Full, Unavailable

RENEW_SECONDS: Final = 5.0
EXPIRY_SECONDS: Final = 45.0
_POLL_SECONDS: Final = 0.5
_PAUSES: Final = (0.1, 0.5, 1.5, 4.0)
"""Between the attempts at a write to the catalog."""
_RELEASE_SECONDS: Final = 15.0


_Found = tuple[Catalog, str] | None


class AnotherRun(OperationError):
    """Another run has the backup's lock."""


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class LockedCatalog:
    """The catalog, for the run that has its lock."""

    def __init__(self, store: Store, catalog: Catalog, version: str) -> None:
        self.catalog = catalog
        self.run: Final = catalog.last_run
        self._store, self._version = store, version
        self._writing = trio.Lock()

    async def update(self, change: Callable[[Catalog], Catalog]) -> None:
        """Raises AnotherRun if the lock is lost. `change` may be applied twice, because a failed write may succeed."""

        def on_top_of(found: _Found) -> tuple[Catalog, str]:
            if found is None:
                raise BucketFailed(f"{self._store.url} has lost its {CATALOG} during the run")
            if found[0].last_run != self.run:
                raise AnotherRun(f"another run has taken over {self._store.url}, as this one stalled")
            return change(found[0]), found[1]

        async with self._writing:
            self.catalog, self._version = await _write(self._store, change(self.catalog), self._version, on_top_of)

    async def renew_forever(self) -> None:
        while True:
            await trio.sleep(RENEW_SECONDS)
            with suppress(BucketFailed), bucket_failures():  # if the bucket stays down, the run's own writes fail
                await self.update(_renewed)


async def _write(
    store: Store, catalog: Catalog, version: str | None, on_top_of: Callable[[_Found], tuple[Catalog, str | None]]
) -> tuple[Catalog, str]:
    """A write that fails may have been carried out. So this reads the catalog, and asks what to write on top of it."""
    for pause in _PAUSES:
        try:
            return catalog, await swap_catalog(store, catalog, version)
        except Full:
            raise
        except (Conflict, Unavailable):
            await trio.sleep(pause)
        catalog, version = on_top_of(await store.catalog())
    return catalog, await swap_catalog(store, catalog, version)


def _renewed(catalog: Catalog) -> Catalog:
    return replace(catalog, lock=catalog.lock and replace(catalog.lock, renewals=catalog.lock.renewals + 1))


@asynccontextmanager
async def locked(store: Store, report: Report) -> AsyncIterator[LockedCatalog]:
    """Take the lock, or raise AnotherRun. This creates the backup if there is none."""
    catalog, version = await store.catalog() or (await _new_catalog(store, report), None)
    if catalog.lock is not None and not _has_ended(catalog.lock):
        await _wait_for_expiry(store, catalog.lock, version, report)
    # Containers may share a host name and a pid, so the count's random start tells this run's write from another's.
    own = Lock(socket.gethostname(), os.getpid(), now_ms(), renewals=secrets.randbits(32))
    catalog = replace(catalog, last_run=catalog.last_run + 1, lock=own)

    def on_top_of(found: _Found) -> tuple[Catalog, str | None]:
        present = None if found is None else found[1]
        if present != version and (found is None or found[0] != catalog):
            raise AnotherRun(f"another run has just begun to write to {store.url}")
        return catalog, present

    try:
        held = LockedCatalog(store, *await _write(store, catalog, version, on_top_of))
    except Full as error:  # a store that notices its quota late has grown beyond it by more than the reserve
        raise BucketFailed(f"{error}; add room for one run, and give that a shorter time to keep points") from error
    try:
        async with Background() as nursery:
            nursery.start_soon(held.renew_forever)
            yield held
    finally:
        # A lock that cannot be released expires.
        with trio.move_on_after(_RELEASE_SECONDS, shield=True), suppress(OperationError), bucket_failures():
            await held.update(lambda catalog: replace(catalog, lock=None))


async def _new_catalog(store: Store, report: Report) -> Catalog:
    if (rebuilt := await store.rebuilt_catalog()) is not None:
        report(Notice(f"{store.url} has lost its {CATALOG}, so the run writes it again from the points' manifests"))
        return rebuilt
    for folder in (POINTS, CHUNKS):  # new runs would reuse the numbers of the old ones, and overwrite their objects
        if await store.bucket.objects(folder, limit=1):
            raise OperationError(f"{store.url} has {folder}/ but no {CATALOG}: put that file back, or use another URL")
    return Catalog()


def _has_ended(lock: Lock) -> bool:
    """Whether its process is known to be gone, so that nobody need wait. On Windows, any signal would end it."""
    if lock.host != socket.gethostname() or not system.IS_UNIX:
        return False
    try:
        os.kill(lock.pid, 0)
    except OSError as error:
        return isinstance(error, ProcessLookupError)
    return False


async def _wait_for_expiry(store: Store, lock: Lock, version: str | None, report: Report) -> None:
    owner = f"process {lock.pid} on {lock.host}"
    report(Notice(f"The backup is locked by {owner}. Waiting up to {EXPIRY_SECONDS:g} s for a sign of life.", False))
    for _ in range(round(EXPIRY_SECONDS / _POLL_SECONDS)):
        await trio.sleep(_POLL_SECONDS)
        found = await store.catalog()
        if found is None or found[1] != version:
            raise AnotherRun(f"another run is writing to {store.url}: {owner}")
