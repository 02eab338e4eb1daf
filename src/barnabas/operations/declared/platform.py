"""The clients with which a file is applied or exported."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, Protocol, Unpack

from barnabas.client.admin import Admin
from barnabas.client.cluster import Bootstrap, Cluster
from barnabas.client.errors import AuthenticationFailed
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.security import SecuritySettings
from barnabas.operations.declared.connector_plans import ConnectorPlan
from barnabas.operations.declared.state import RealConnector
from barnabas.operations.declared.user_plans import MECHANISMS
from barnabas.operations.errors import InvalidInput


class Connectors(Protocol):
    """See `barnabas.connect.declared.Workers`. Operations cannot import Connect."""

    async def observe(self) -> dict[str, RealConnector]: ...
    async def used_topics(self, name: str) -> Collection[str]: ...
    async def secret_names(self, config: Mapping[str, str]) -> Collection[str]: ...
    async def objections(self, config: Mapping[str, str]) -> list[str]: ...
    async def carry_out(self, name: str, plan: ConnectorPlan, state: str | None) -> None: ...
    async def delete(self, name: str) -> None: ...


@dataclass(frozen=True, slots=True)
class Platform:
    """A cluster and its services. `security` has the settings with which `admin` was opened."""

    admin: Admin
    security: SecuritySettings = field(repr=False)
    registry: SchemaRegistry | None = None
    connect: Connectors | None = None


@asynccontextmanager
async def open_platform(
    bootstrap: Bootstrap,
    *,
    registry: SchemaRegistry | None = None,
    connect: Connectors | None = None,
    **security: Unpack[SecuritySettings],
) -> AsyncIterator[Platform]:
    """Open a cluster for `apply_file` and `export_yaml`. `connect` is a `barnabas.connect.declared.Workers`."""
    async with Admin(bootstrap, **security) as admin:
        yield Platform(admin, security, registry, connect)


def registry_of(platform: Platform) -> SchemaRegistry:
    if platform.registry is None:
        raise InvalidInput("schemas need a registry, and none was given")
    return platform.registry


def workers_of(platform: Platform) -> Connectors:
    if platform.connect is None:
        raise InvalidInput("connectors need a Connect worker, and none was given")
    return platform.connect


def caller_of(security: SecuritySettings) -> str | None:
    if security.get("security_protocol", "PLAINTEXT") == "PLAINTEXT":
        return "ANONYMOUS"
    is_named = security.get("sasl_mechanism") in ("PLAIN", *MECHANISMS) and not security.get("sasl_tokenauth")
    return security.get("sasl_username") if is_named else None


async def can_log_in(platform: Platform, user: str, mechanism: str, password: str) -> bool | None:
    """Nobody can read a password back, so this tries it. None if the listener lacks the mechanism."""
    if not platform.security.get("security_protocol", "").startswith("SASL"):
        return None
    settings: dict[str, Any] = {key: value for key, value in platform.security.items() if not key.startswith("sasl_")}
    settings |= {"sasl_mechanism": mechanism, "sasl_username": user, "sasl_password": password}
    own = platform.admin.cluster
    try:
        async with Cluster(
            own.bootstrap, client_id=own.client_id, request_timeout=own.request_timeout, **settings
        ) as new:
            await new.refresh([])
    except AuthenticationFailed as error:
        return None if f"does not support {mechanism}" in str(error) else False
    return True
