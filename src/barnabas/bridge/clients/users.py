"""The Kafka clients of each user. They open with the user's first request, and close when they have been idle."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from math import inf
from typing import Any, Final, cast

import trio

from barnabas.bridge.clients.schemas import Schemas
from barnabas.bridge.errors import Refused
from barnabas.bridge.settings import BridgeSettings
from barnabas.client.background import Background
from barnabas.client.cluster import Cluster
from barnabas.client.producer.producer import CompressionName, SupervisedProducer
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.runtime.logging import get_logger
from barnabas.service.access.credentials import Credentials

log = get_logger(__name__)
_METADATA_SECONDS: Final = 30.0


def cluster_arguments(settings: BridgeSettings, credentials: Credentials | None) -> dict[str, Any]:
    """Without credentials, the bridge's own apply."""
    security = settings.security if credentials is None else credentials.for_kafka(settings.security)
    return {"client_id": settings.client_id, "request_timeout": settings.request_timeout, **security}


class User:
    """`nursery` is for tasks that use these clients."""

    nursery: trio.Nursery

    def __init__(self, settings: BridgeSettings, credentials: Credentials | None) -> None:
        arguments = cluster_arguments(settings, credentials)
        self.cluster: Final = Cluster(settings.bootstrap, metadata_max_age=_METADATA_SECONDS, **arguments)
        self.producer: Final = SupervisedProducer(
            self.cluster,
            acks=1 if settings.acks == "1" else "all",
            compression=cast(CompressionName, settings.compression),
            linger=settings.linger,
            batch_size=settings.batch_size,
            delivery_timeout=settings.delivery_timeout,
        )
        registry = None if settings.registry is None else dict(settings.registry)
        inherits = settings.registry_source == "SASL_INHERIT"
        if registry is not None and credentials is not None and inherits:
            registry.pop("basic_auth_user_info", None)
            registry |= credentials.for_registry()
        self.borrows_registry_login: Final = credentials is not None and not inherits
        """Whether the registry does not know who the caller is."""
        self.schemas: Final = Schemas(
            None if registry is None else SchemaRegistry(**registry, request_timeout=settings.request_timeout)
        )
        self.requests = 0
        self.is_open: Final = trio.Event()
        self.life: Final = trio.CancelScope()


class Users:
    def __init__(self, settings: BridgeSettings, nursery: trio.Nursery) -> None:
        self._settings: Final = settings
        self._nursery: Final = nursery
        self._open: Final[dict[Credentials | None, User]] = {}

    def __len__(self) -> int:
        return len(self._open)

    @asynccontextmanager
    async def clients_of(self, credentials: Credentials | None) -> AsyncIterator[User]:
        """They stay open during the block. Raises Refused."""
        user = self._open.get(credentials)
        if user is None or user.life.cancel_called:
            self._make_room()
            user = self._open[credentials] = User(self._settings, credentials)
            self._nursery.start_soon(self._keep_open, credentials, user)
        user.requests += 1
        user.life.deadline = inf
        try:
            if not user.is_open.is_set():
                await user.is_open.wait()
            yield user
        finally:
            user.requests -= 1
            if not user.requests:
                user.life.deadline = trio.current_time() + self._settings.idle

    def _make_room(self) -> None:
        if len(self._open) >= self._settings.max_users:
            idlest = min(self._open, key=lambda each: self._open[each].life.deadline)
            if self._open[idlest].requests:
                raise Refused(50301, "The bridge serves as many users as barnabas.bridge.max.users allows.")
            self._open.pop(idlest).life.cancel()

    async def _keep_open(self, credentials: Credentials | None, user: User) -> None:
        try:
            with user.life:
                async with user.cluster, user.producer, Background() as user.nursery:
                    user.is_open.set()
                    await trio.sleep_forever()
        except Exception:
            log.exception("a user's clients failed, and their next request opens new ones")
        finally:
            user.is_open.set()
            if self._open.get(credentials) is user:
                del self._open[credentials]
