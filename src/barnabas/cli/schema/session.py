"""Finds the schema registry for a command, and runs requests against it.

The first of these that exists gives the address: `--registry`, BARNABAS_REGISTRY_URL, `schema.registry.url` or
`barnabas.registry.url` in the client's properties file, the development cluster in this directory,
`http://127.0.0.1:8081`.
"""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any, Final, TypeVar

import trio

from barnabas.cli.connection.access import Access, read_client_properties
from barnabas.cli.connection.local_cluster import cluster_here, local_cluster_at
from barnabas.cli.connection.local_services import local_service
from barnabas.cli.connection.session import in_trio
from barnabas.cli.schema.options import DEFAULT_URL
from barnabas.cli.schema.options import Registry as Registry
from barnabas.cli.terminal.wrapping import say
from barnabas.client.properties.security import security_settings
from barnabas.client.schemas.rest import SchemaRegistry

T = TypeVar("T")
_URL: Final = "schema.registry.url"
_VARIABLE: Final = "BARNABAS_REGISTRY_URL"
_USER: Final = "basic.auth.user.info"
_SOURCE: Final = "basic.auth.credentials.source"
_SILENCE_SECONDS: Final = 1.0
"""Seconds without a response before the user is told about the wait."""


def open_registry(url: str | None, access: Access) -> SchemaRegistry:
    """The registry that is asked for."""
    settings = registry_settings(url, access)
    return SchemaRegistry(settings.pop("url"), request_timeout=access.timeout, **settings)


def with_registry(url: str | None, access: Access, work: Callable[[SchemaRegistry], Awaitable[T]]) -> T:
    """Run `work` with the registry that is asked for."""
    registry = open_registry(url, access)

    async def session() -> T:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_tell, registry, access)
            found = await work(registry)
            nursery.cancel_scope.cancel()
        return found

    return in_trio(session)


async def _tell(registry: SchemaRegistry, access: Access) -> None:
    await trio.sleep(_SILENCE_SECONDS)
    left = f"trying for {access.timeout - _SILENCE_SECONDS:g} s more"
    say(f"barnabas: no answer yet from the schema registry at {registry}; {left}", err=True)


def registry_settings(url: str | None, access: Access) -> dict[str, Any]:
    """The arguments for `SchemaRegistry`."""
    given, url = access.registry, url or os.environ.get(_VARIABLE) or None
    named = None if _URL in given else access.services.get("registry")
    if named is not None and (url is None or named.has(url)):
        login = {} if named.login is None else {"basic_auth_user_info": named.login}
        return {"url": url or named.url, **login, **named.tls}
    if url is None and _URL not in given:
        given = {**given, **_development_cluster(access)}
    url = url or given.get(_URL) or DEFAULT_URL
    found: dict[str, Any] = {"url": url}
    if (user := _user(given, access)) is not None:
        found["basic_auth_user_info"] = user
    if "https://" in url:
        tls = {name.removeprefix("schema.registry."): value for name, value in given.items() if ".ssl." in name}
        found |= security_settings(Path("schema.registry"), tls)
    return found


def known_registry(url: str | None, access: Access) -> dict[str, Any] | None:
    """The same without a guess. The registry of `barnabas dev` belongs only to its own cluster."""
    url = url or os.environ.get(_VARIABLE) or None
    is_named = _URL in access.registry or "registry" in access.services
    if url is None and not is_named and local_service(_URL, access) is None:
        return None
    return registry_settings(url, access)


def _user(given: Mapping[str, str], access: Access) -> str | None:
    """The user and the password, as `user:password`."""
    if given.get(_SOURCE) == "SASL_INHERIT" and "sasl_username" in access.security:
        return f"{access.security['sasl_username']}:{access.security.get('sasl_password', '')}"
    return given.get(_USER) or given.get(f"schema.registry.{_USER}")


def _development_cluster(access: Access) -> Mapping[str, str]:
    """The client settings for the registry of the development cluster in this directory, if there is one."""
    cluster = local_cluster_at(access.bootstrap) or cluster_here()
    if cluster is None or _URL not in cluster.urls:
        return {}
    if cluster.client_file is None:
        return {_URL: cluster.urls[_URL]}
    return read_client_properties(cluster.client_file).registry or {}
