"""What MirrorMaker's three connectors share: their clients, their periodic work, and their internal topics."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager
from typing import Any, Final, TypeVar
from zlib import crc32

import trio

from barnabas.client.admin.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.errors import ClientError
from barnabas.connect.api import Source
from barnabas.connect.clients.settings import ClientSettings
from barnabas.connect.connectors.mirror.settings import FlowSettings, Side
from barnabas.protocol.types import ZERO_UUID
from barnabas.runtime.logging import get_logger
from barnabas.service.topics import create_if_missing

F = TypeVar("F", bound=FlowSettings)
T = TypeVar("T")
log: Final = get_logger(__name__)
_SOON: Final = 5.0
"""Seconds until work that has failed is tried again."""


class MirrorConnector(Source[F]):
    carries_bytes = True

    def validate(self) -> None:
        self.settings.check_security()

    def owns(self, name: str, number: int = 0) -> bool:
        """Whether a group, or a partition of a topic, belongs to this task. Each task's share is their number."""
        tasks: int = self.context.share
        return (crc32(name.encode()) + number) % tasks == self.context.task

    async def open(self, client: AbstractAsyncContextManager[T, Any]) -> T:
        """It stays open until the task has stopped."""

        async def hold(task_status: trio.TaskStatus[T]) -> None:
            async with client as opened:
                task_status.started(opened)
                await trio.sleep_forever()

        opened: T = await self.context.nursery.start(hold)
        return opened

    async def cluster(self, settings: ClientSettings) -> Cluster:
        policy, context = self.settings.policy, self.context
        name = f"{policy.source}->{policy.target}|{context.connector}-{context.task}"
        return await self.open(settings.cluster(name, None, None, settings.secured()))

    async def admin(self, side: Side) -> Admin:
        return Admin(await self.cluster(self.settings.client(side, ClientSettings)))

    def repeat(self, what: str, work: Callable[[], Awaitable[object]], seconds: float, *, at_once: bool = True) -> None:
        """Do `work` in the background at this interval. As in Java, a negative interval means never."""

        async def again_and_again() -> None:
            pause = 0.0 if at_once else seconds
            while True:
                await trio.sleep(pause)
                pause = max(seconds, 0.1) if await self.attempt(what, work) else min(max(seconds, 1), _SOON)

        if seconds >= 0:
            self.context.nursery.start_soon(again_and_again)

    async def attempt(self, what: str, work: Callable[[], Awaitable[object]]) -> bool:
        """Returns whether it has worked. Records must go on flowing if it has not."""
        try:
            with trio.fail_after(self.settings.admin_timeout_ms / 1000):
                await work()
        except (ClientError, trio.TooSlowError) as error:
            self.warn(what, str(error) or "admin.timeout.ms has passed")
            return False
        return True

    def warn(self, what: str, reason: object) -> None:
        policy = self.settings.policy
        log.warning("MirrorMaker will try again", flow=f"{policy.source}->{policy.target}", to=what, reason=str(reason))


async def create_own_topic(admin: Admin, name: str, replicas: int | None) -> None:
    await create_if_missing(admin.cluster, name, 1, replicas, {"cleanup.policy": "compact"})


async def topic_ids(admin: Admin) -> dict[str, str]:
    """Empty if the cluster's topics have no ids."""
    view = await admin.cluster.refresh(None)
    ids = {name: view.topic_id(name) for name, topic in view.topics.items() if not topic.error}
    return {name: found.hex() for name, found in ids.items() if found != ZERO_UUID}
