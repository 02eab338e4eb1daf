"""Writes the statuses and events of resources, and only those that say something new."""

import secrets
from collections.abc import Callable
from typing import Any, Final

from barnabas.kube.api.client import Client
from barnabas.kube.api.errors import ApiError, Conflict
from barnabas.kube.api.objects import OPERATOR, Object, key_of, timestamp, type_of
from barnabas.kube.runtime.conditions import conditions_of, status_after
from barnabas.kube.runtime.kinds import Outcome
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_LONGEST_EVENT: Final = 1000


class Reports:
    def __init__(self, api: Client, now: Callable[[], float]) -> None:
        self._api = api
        self._now = now
        self._written: dict[str, str | None] = {}
        """By uid, the version that the last write left. None if that is unknown."""
        self._last_events: dict[str, int] = {}

    def forget(self, item: Object) -> None:
        self._written.pop(item["metadata"]["uid"], None)
        self._last_events.pop(item["metadata"]["uid"], None)

    async def fresh(self, item: Object) -> Object | None:
        """The resource with every status that this operator wrote, which a cached one may lack. None if it is gone."""
        uid, version = item["metadata"]["uid"], item["metadata"]["resourceVersion"]
        if (written := self._written.get(uid, version)) == version:
            return item
        live = await self._api.get(type_of(item), *key_of(item))
        if live is None or live["metadata"]["uid"] != uid:
            self.forget(item)
            return None
        if self._written.get(uid) == written:
            self._written[uid] = live["metadata"]["resourceVersion"]
        return live

    async def save(self, item: Object, status: Object) -> Object:
        if status != (item.get("status") or {}):
            uid = item["metadata"]["uid"]
            self._written[uid] = None
            item = await self._api.replace_status({**item, "status": status})
            self._written[uid] = item["metadata"]["resourceVersion"]
        return item

    async def conclude(self, item: Object, outcome: Outcome[Any], *, failed: bool) -> None:
        """Write the outcome of reconciling `item`. If the spec has changed since, `observedGeneration` shows that."""
        try:
            await self._conclude(item, outcome, failed)
        except Conflict:
            await self._conclude(item, outcome, failed)

    async def _conclude(self, item: Object, outcome: Outcome[Any], failed: bool) -> None:
        if (live := await self.fresh(item)) is None:
            return
        await self.save(live, status_after(live, outcome, item["metadata"]["generation"], self._now()))
        before = conditions_of(live).get("Ready", {})
        if (before.get("status") == "True", before.get("reason")) != (outcome.ready, outcome.reason):
            message = outcome.message or ("ready" if outcome.ready else "not ready")
            await self.event(live, outcome.reason, message, warning=failed or outcome.needs_attention)

    async def event(self, item: Object, reason: str, message: str, *, warning: bool = False) -> None:
        uid, key, now = item["metadata"]["uid"], key_of(item), timestamp(self._now())
        if self._last_events.get(uid) == (digest := hash((reason, message))):
            return
        self._last_events[uid] = digest
        write = log.warning if warning else log.info
        write("resource event", kind=item["kind"], resource=str(key), reason=reason, message=message)
        event = {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"namespace": key.namespace, "name": f"{key.name[:200].rstrip('.-')}.{secrets.token_hex(8)}"},
            "involvedObject": {"apiVersion": item["apiVersion"], "kind": item["kind"], "uid": uid, **key._asdict()},
            "type": "Warning" if warning else "Normal",
            "reason": reason,
            "message": message[:_LONGEST_EVENT].encode(errors="replace").decode(),
            "source": {"component": OPERATOR},
            "firstTimestamp": now,
            "lastTimestamp": now,
            "count": 1,
        }
        try:
            await self._api.create(event)
        except ApiError as error:
            log.warning("cannot record an event", reason=str(error))
