"""Runs the caches and the drivers of all kinds, and is their `Context`."""

import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager
from functools import partial
from typing import Any, Final, TypeVar, cast

import trio

from barnabas.kube.api.cache import Cache, Index
from barnabas.kube.api.client import Client
from barnabas.kube.api.objects import GROUP, MANAGED, Key, Object, ObjectType, key_of
from barnabas.kube.runtime.conditions import with_fields
from barnabas.kube.runtime.driver import Driver
from barnabas.kube.runtime.kinds import Kind, NotReady, Resource, SpecT, StatusT
from barnabas.kube.runtime.reconciler import Context, Reconciler, watched_types
from barnabas.kube.runtime.reports import Reports
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

T = TypeVar("T")

_INTENT: Final = ("uid", "generation", "labels", "annotations", "deletionTimestamp")


class Manager:
    """`watched` names the namespaces to work in. If it is empty, the operator works in all."""

    def __init__(
        self,
        api: Client,
        reconcilers: Sequence[type[Reconciler[Any, Any]]],
        *,
        image: str,
        namespace: str,
        dns_domain: str,
        watched: Sequence[str] = (),
        clock: Callable[[], float] = time.time,
    ) -> None:
        self.api = api
        self.image = image
        self.namespace = namespace
        self.dns_domain = dns_domain
        self._clock = clock
        self._reports = Reports(api, clock)
        self._shared: dict[object, object] = {}
        self._opening: defaultdict[object, trio.Lock] = defaultdict(trio.Lock)
        self._nursery: trio.Nursery | None = None
        self.caches: Final = {type: self._new_caches(type, watched) for type in watched_types(reconcilers)}
        self.drivers: Final = {
            each.kind.type: Driver(each(self), self._reports, partial(self._find, each.kind.type))
            for each in reconcilers
        }

    async def run(self, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        async with trio.open_nursery() as nursery:
            for caches in self.caches.values():
                for cache in caches:
                    nursery.start_soon(cache.run, self.api)
            while self.missing():  # noqa: ASYNC110 - only at the start
                await trio.sleep(0.05)
            self._nursery = nursery
            for driver in self.drivers.values():
                nursery.start_soon(driver.run)
            log.info("operator ready", kinds=[type.kind for type in self.drivers])
            task_status.started()

    def missing(self) -> list[str]:
        """Why the work cannot begin. It does not wait for a namespace that is closed to it, as a deleted one is."""
        return [
            str(cache.problem or f"the list of {type.plural}")
            for type, caches in self.caches.items()
            for cache in caches
            if not cache.filled and not (cache.namespace and cache.problem and cache.problem.code == 403)
        ]

    def now(self) -> float:
        return self._clock()

    def get(self, kind: Kind[SpecT, StatusT], namespace: str, name: str) -> Resource[SpecT, StatusT] | None:
        self._check_filled(kind.type, namespace)
        item = self._find(kind.type, Key(namespace, name))
        return None if item is None else kind.parse(item)

    def cached(self, kind: Kind[Any, Any], namespace: str | None = None) -> list[Object]:
        if namespace is None:
            return [item for cache in self.caches[kind.type] for item in cache.items.values()]
        self._check_filled(kind.type, namespace)
        return self.indexed(kind, _namespace_of, namespace)

    def indexed(self, kind: Kind[Any, Any], index: Index, value: object) -> list[Object]:
        return [item for cache in self.caches[kind.type] for item in cache.indexed(index, value)]

    def wake(self, kind: Kind[Any, Any], key: Key) -> None:
        if (driver := self.drivers.get(kind.type)) is not None:
            driver.wake(key)

    async def save_status(self, resource: Resource[SpecT, StatusT], status: StatusT) -> Resource[SpecT, StatusT]:
        return Resource(
            await self._reports.save(resource.raw, with_fields(resource.raw, status)), resource.spec, status
        )

    async def event(self, resource: Resource[Any, Any], reason: str, message: str, *, warning: bool = False) -> None:
        await self._reports.event(resource.raw, reason, message, warning=warning)

    async def shared(self, open: Callable[[Context], AbstractAsyncContextManager[T]]) -> T:
        async def keep_open(task_status: trio.TaskStatus[None]) -> None:
            async with open(self) as self._shared[open]:
                try:
                    task_status.started()
                    await trio.sleep_forever()
                finally:
                    del self._shared[open]

        assert self._nursery is not None
        async with self._opening[open]:
            if open not in self._shared:
                await self._nursery.start(keep_open)
            await trio.lowlevel.checkpoint_if_cancelled()
            return cast(T, self._shared[open])

    def _new_caches(self, type: ObjectType, watched: Sequence[str]) -> list[Cache]:
        built_in = type.group != GROUP
        labels = MANAGED if built_in and type.namespaced else None
        namespaces: Sequence[str | None] = sorted(set(watched)) if watched and type.namespaced else [None]
        changed = partial(self._changed, type)
        return [Cache(type, each, changed, labels=labels, metadata_only=built_in) for each in namespaces]

    def _find(self, type: ObjectType, key: Key) -> Object | None:
        return next((cache.items[key] for cache in self.caches[type] if key in cache.items), None)

    def _check_filled(self, type: ObjectType, namespace: str) -> None:
        """Resources that could not be listed must not look as if they were deleted."""
        if any(cache.namespace == namespace and not cache.filled for cache in self.caches[type]):
            raise NotReady("KubernetesError", f"the operator cannot list {type.plural} in the namespace {namespace}")

    def _changed(self, type: ObjectType, old: Object | None, new: Object | None) -> None:
        versions = [item for item in (old, new) if item is not None]
        running = self._nursery is not None
        if type in self.drivers and _intent(old) != _intent(new):
            self.drivers[type].wake(key_of(versions[0]), urgent=running)
        if old is not None and (new is None or new["metadata"]["uid"] != old["metadata"]["uid"]):
            self._reports.forget(old)
        if running:  # before that, every resource is in its queue anyway
            for driver in self.drivers.values():
                for item in versions:
                    self._wake_watchers(driver, type, item)

    def _wake_watchers(self, driver: Driver, type: ObjectType, item: Object) -> None:
        try:
            for watch in driver.reconciler.watches:
                for key in watch.wakes(self, item) if watch.type == type else ():
                    driver.wake(key)
        except Exception as error:  # one odd object must not end the watch of all others
            log.error("cannot tell what a change affects", kind=type.kind, resource=str(key_of(item)), exc_info=error)


def _intent(item: Object | None) -> list[object] | None:
    """What users change. A new status alone does not wake its own resource."""
    return None if item is None else [item["metadata"].get(name) or None for name in _INTENT]


def _namespace_of(item: Object) -> str:
    return key_of(item).namespace
