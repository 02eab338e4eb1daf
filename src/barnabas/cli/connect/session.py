"""Finds the Connect worker for a command.

The first of these that exists gives the address: `--url`, BARNABAS_CONNECT_URL, `barnabas.connect.url` in the
client's properties file, the development cluster in this directory, `http://127.0.0.1:8083`.
"""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Annotated, Final, TypeVar

import typer

from barnabas.cli.connection.access import Asked, resolve
from barnabas.cli.connection.local_services import local_service
from barnabas.cli.connection.session import in_trio
from barnabas.cli.failures import CommandError, UsageError
from barnabas.client.security import SecuritySettings
from barnabas.connect.client import DEFAULT_URL, ConnectClient, NoWorkerAvailable, WorkerError

T = TypeVar("T")
_VARIABLE: Final = "BARNABAS_CONNECT_URL"

Url = Annotated[
    str | None,
    typer.Option(
        "--url",
        metavar="URL",
        help=f"Any worker, with user:password@ if it needs authentication. Or {_VARIABLE}.",
        show_default=f"`barnabas dev` in this directory, or {DEFAULT_URL}",
    ),
]
Authority = Annotated[
    Path | None, typer.Option("--ca-file", metavar="FILE", help="The CA that signed the worker's certificate.")
]


def with_worker(
    url: str | None, authority: Path | None, asked: Asked, work: Callable[[ConnectClient], Awaitable[T]]
) -> T:
    """Run `work` with a client of the worker that is asked for."""
    url = url or os.environ.get(_VARIABLE)
    tls: SecuritySettings = {} if authority is None else {"ssl_cafile": str(authority)}
    named = None if url and asked == Asked() else resolve(asked).services.get("connect")
    if named is not None and (not url or named.has(url)):
        client = ConnectClient(url or named.first_url, login=named.login, tls={**named.tls, **tls})
    elif not url and asked != Asked():
        raise UsageError("the client's file has no barnabas.connect.url: add it, or give --url")
    else:
        client = (None if url else _of_development_cluster()) or ConnectClient(url or DEFAULT_URL, tls=tls)
    try:
        return in_trio(work, client)
    except NoWorkerAvailable as error:
        raise CommandError(f"{error}. `barnabas dev --connect` starts one; --url names another") from None
    except WorkerError as error:
        raise CommandError(str(error)) from None


def _of_development_cluster() -> ConnectClient | None:
    found = local_service("connect.url")
    return None if found is None else ConnectClient(found.url, login=found.login, tls=found.tls)
