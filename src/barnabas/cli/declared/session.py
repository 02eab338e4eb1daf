"""Finds the cluster's services. It never guesses an address, which could be that of another cluster's service."""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Final, TypeVar

import typer

from barnabas.cli.connection.access import Access
from barnabas.cli.connection.local_services import known_service
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import UsageError
from barnabas.cli.schema.session import known_registry, open_registry
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.operations.declared.platform import Connectors, Platform

T = TypeVar("T")
_VARIABLE: Final = "BARNABAS_CONNECT_URL"
_OF_DEV: Final = "that of `barnabas dev`"

RegistryUrl = Annotated[
    str | None, typer.Option("--registry", metavar="URL", help="The schema registry.", show_default=_OF_DEV)
]
ConnectUrl = Annotated[
    str | None,
    typer.Option(
        "--connect",
        metavar="URL",
        help=f"A Connect worker, with user:password@ if it needs authentication. Or {_VARIABLE}.",
        show_default=_OF_DEV,
    ),
]


@dataclass(frozen=True, slots=True)
class Session:
    access: Access
    registry: SchemaRegistry | None
    connect: Connectors | None

    def run(self, work: Callable[[Platform], Awaitable[T]]) -> T:
        access = self.access
        return with_admin(access, lambda admin: work(Platform(admin, access.security, self.registry, self.connect)))


def session_for(
    sections: Collection[str], access: Access, registry_url: str | None, connect_url: str | None, authority: Path | None
) -> Session:
    """Raises UsageError if one of these sections needs a service whose address is not known."""
    registry = open_registry(registry_url, access) if known_registry(registry_url, access) else None
    if "schemas" in sections and registry is None:
        raise UsageError("schemas need a registry: give --registry URL, or start `barnabas dev --all`")
    workers = _workers(connect_url, authority, access) if "connectors" in sections or not sections else None
    if "connectors" in sections and workers is None:
        raise UsageError("connectors need a worker: give --connect URL, or start `barnabas dev --all`")
    return Session(access, registry, workers)


def _workers(url: str | None, authority: Path | None, access: Access) -> Connectors | None:
    from barnabas.connect.declared import Workers  # noqa: PLC0415 - most files have no connectors

    if url := url or os.environ.get(_VARIABLE):
        return Workers(url, tls={} if authority is None else {"ssl_cafile": str(authority)})
    known = known_service("connect", access)
    return None if known is None else Workers(known.first_url, login=known.login, tls=known.tls)
