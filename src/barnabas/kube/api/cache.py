"""An informer's cache: the objects of one type, which a list fills and a watch keeps up to date."""

import random
from collections.abc import Callable, Mapping
from typing import Final, TypeAlias

import trio

from barnabas.backoff import pause_after
from barnabas.kube.api.client import Client
from barnabas.kube.api.errors import ApiError, Expired
from barnabas.kube.api.objects import Key, Object, ObjectType, key_of
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

Index: TypeAlias = Callable[[Object], object]


class Cache:
    """`changed` gets each object before and after a change, with None for one that does not exist."""

    def __init__(
        self,
        type: ObjectType,
        namespace: str | None,
        changed: Callable[[Object | None, Object | None], None],
        *,
        labels: Mapping[str, str] | None = None,
        metadata_only: bool = False,
    ) -> None:
        self.type: Final = type
        self.namespace: Final = namespace
        self.items: Final[dict[Key, Object]] = {}
        self.filled = False
        self.problem: ApiError | None = None
        self._changed = changed
        self._labels = labels
        self._metadata_only = metadata_only
        self._version = ""
        self._indexes: dict[Index, dict[object, set[Key]]] = {}

    def indexed(self, index: Index, value: object) -> list[Object]:
        if index not in self._indexes:
            keys: dict[object, set[Key]] = {}
            for key, item in self.items.items():
                keys.setdefault(_value(index, item), set()).add(key)
            self._indexes[index] = keys
        return [self.items[key] for key in sorted(self._indexes[index].get(value, ()))]

    async def run(self, api: Client) -> None:
        retries = 0
        while True:
            began = trio.current_time()
            try:
                if not self._version:
                    await self._fill(api)
                self.problem = None
                await api.watch(self.type, self.namespace, self._labels, self._version, self._receive)
            except Expired:
                self._version = ""
            except ApiError as error:
                self.problem = error
                log.warning("watch failed", reason=str(error))
                # After a restore of etcd, for example, the server refuses our version as too large.
                if error.code not in (0, 429):
                    self._version = ""
            retries = 0 if trio.current_time() - began > 30 else retries + 1
            await trio.sleep_until(began + pause_after(retries, 1, 16) * random.uniform(0.5, 1))

    async def _fill(self, api: Client) -> None:
        items, self._version = await api.snapshot(self.type, self.namespace, self._labels, self._keep)
        self.filled = True
        for key in self.items.keys() - map(key_of, items):
            self._store(key, None)
        for item in items:
            self._store(key_of(item), item)

    def _receive(self, event: str, item: Object) -> None:
        self._version = item["metadata"]["resourceVersion"]
        if event != "BOOKMARK":
            self._store(key_of(item), None if event == "DELETED" else self._keep(item))

    def _keep(self, item: Object) -> Object:
        item["metadata"].get("annotations", {}).pop("kubectl.kubernetes.io/last-applied-configuration", None)
        return {name: item[name] for name in ("apiVersion", "kind", "metadata")} if self._metadata_only else item

    def _store(self, key: Key, new: Object | None) -> None:
        if (old := self.items.get(key)) == new:
            return
        for index, keys in self._indexes.items():
            if old is not None:
                keys[value := _value(index, old)].remove(key)
                if not keys[value]:
                    del keys[value]
            if new is not None:
                keys.setdefault(_value(index, new), set()).add(key)
        if new is None:
            del self.items[key]
        else:
            self.items[key] = new
        self._changed(old, new)


def _value(index: Index, item: Object) -> object:
    try:
        return index(item)
    except Exception as error:  # one odd object must not end the watch of all others
        log.error("cannot index an object", kind=item["kind"], resource=str(key_of(item)), exc_info=error)
        return None
