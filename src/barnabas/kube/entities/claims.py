"""Gives each topic and user one owner: the first resource whose status names it.

A resource writes that claim before it touches Kafka. A claim counts only while the cluster allows it. If two count,
for example after a restore, the older resource wins.
"""

from collections.abc import Callable
from typing import Any, Final, Generic

import msgspec
import trio

from barnabas.kube.api.objects import Key, Object, key_of
from barnabas.kube.entities.clusters import remaining_rights
from barnabas.kube.entities.rights import Rights
from barnabas.kube.runtime.kinds import Kind, Refused, Resource, SpecT, StatusT
from barnabas.kube.runtime.reconciler import Context


class Claims(Generic[SpecT, StatusT]):
    """The kind's status needs the field `cluster`."""

    def __init__(
        self,
        context: Context,
        kind: Kind[SpecT, StatusT],
        claim_of: Callable[[Object], tuple[str | None, str | None]],
        check: Callable[[Rights, str], None],
    ) -> None:
        """`claim_of` returns the cluster and the name that a resource has claimed."""
        self._context, self._kind, self._claim_of, self._check = context, kind, claim_of, check
        self._locks: Final = [trio.Lock() for _ in range(64)]
        self._recent: Final[dict[tuple[str, str], Key]] = {}
        """Claims that the cache may not show yet."""

    async def take(
        self, resource: Resource[SpecT, StatusT], rights: Rights, name: str, **status: Any
    ) -> Resource[SpecT, StatusT]:
        """Make the resource the owner, with these fields in its status. Raises `Refused`."""
        cluster, held = str(rights.cluster), self._claim_of(resource.raw)
        if held[0] is not None and held != (cluster, name):
            text = f"it stands for {held[1]} in the Kafka {held[0]}, and cannot be renamed or moved; change it back"
            raise Refused("NotSupported", text)
        self._check(rights, name)
        async with self._locks[hash(name) % len(self._locks)]:
            if owner := await self.other_owner(resource, rights, name):
                await self._context.save_status(resource, self._kind.status())
                raise Refused("ResourceConflict", f"{name} belongs to the {self._kind.name} {key_of(owner)}")
            if held[0] is None:
                self._recent[cluster, name] = resource.key
            claimed = msgspec.structs.replace(resource.status, **status | {"cluster": cluster})
            return await self._context.save_status(resource, claimed)

    async def owns(self, resource: Resource[SpecT, StatusT], rights: Rights, name: str) -> bool:
        """Whether the claim that the resource has written still counts."""
        return self._counts(resource.raw, rights, name) and not await self.other_owner(resource, rights, name)

    async def other_owner(self, resource: Resource[SpecT, StatusT], rights: Rights, name: str) -> Object | None:
        claim = (str(rights.cluster), name)
        holders = list(self._context.indexed(self._kind, self._claim_of, claim))
        if (recent := self._recent.get(claim)) and recent in map(key_of, holders):
            del self._recent[claim]
        elif recent is not None and recent != resource.key:
            live = await self._context.api.get(self._kind.type, *recent)
            holders += [live] if live and self._claim_of(live) == claim else []
        for other in sorted(holders, key=_age):
            is_ahead = self._claim_of(resource.raw) != claim or _age(other) < _age(resource.raw)
            if key_of(other) != resource.key and is_ahead and self._counts(other, rights, name):
                return other
        return None

    def _counts(self, item: Object, rights: Rights, name: str) -> bool:
        if (own := remaining_rights(self._context, str(rights.cluster), key_of(item).namespace)) is None:
            return False
        try:
            self._check(own, name)
        except Refused:
            return False
        return True


def _age(item: Object) -> tuple[str, str]:
    return item["metadata"]["creationTimestamp"], str(key_of(item))
