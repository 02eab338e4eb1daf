"""`barnabas sql` without a command: finds where statements run, and starts the shell.

The first of these that exists runs them: `--url`, BARNABAS_SQL_URL, the server of the development cluster in this
directory, an engine in this process. An option that names a cluster always means an engine in this process.
"""

from __future__ import annotations

import io
import os
import sys
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext
from dataclasses import replace
from pathlib import Path

from barnabas import system
from barnabas.cli.connection.access import Access, Asked, resolve
from barnabas.cli.connection.local_services import local_service
from barnabas.cli.connection.session import in_trio, telling
from barnabas.cli.failures import UsageError
from barnabas.cli.terminal.streams import write_stdout
from barnabas.cli.terminal.wrapping import width_of
from barnabas.client.admin import Admin
from barnabas.client.security import SecuritySettings
from barnabas.sql.client import SqlClient
from barnabas.sql.shell import program
from barnabas.sql.shell.output import Output, Screen
from barnabas.sql.shell.shell import Backend


def run_shell(
    task: program.Task, url: str | None, authority: Path | None, registry: str | None, asked: Asked, *, as_json: bool
) -> int:
    """Returns the exit code."""
    names_cluster = registry is not None or asked != Asked()
    if url is not None and names_cluster:
        raise UsageError("--url excludes --bootstrap, --command-config, --profile and --registry: a server has its own")
    if not task.scripts and not (sys.stdin.isatty() and sys.stdout.isatty()):
        task = replace(task, scripts=[_standard_input()])
    task = replace(task, scripts=[_standard_input() if each == Path("-") else each for each in task.scripts])
    url = url or (None if names_cluster else os.environ.get("BARNABAS_SQL_URL"))
    if url:
        tls: SecuritySettings = {} if authority is None else {"ssl_cafile": str(authority)}
        opening, task = _on_server(SqlClient(url, tls=tls), task)
    else:
        access = resolve(asked)
        if registry is None and asked.bootstrap is None and (named := access.services.get("sql")):
            trusted: SecuritySettings = named.tls if authority is None else {**named.tls, "ssl_cafile": str(authority)}
            opening, task = _on_server(SqlClient(named.first_url, login=named.login, tls=trusted), task)
        elif not names_cluster and (server := _of_development_cluster(access)):
            waiting = {"barnabas.sql.pull.wait.for.input": "true"}  # another server may be ksqlDB's, which refuses it
            opening, task = _on_server(server, replace(task, properties={**waiting, **task.properties}))
        else:
            system.require_unix("SQL without a server (--url)")
            greeting = f"Statements run in this process, on {access.bootstrap}. What you declare ends with the shell."
            opening, task = _in_this_process(access, registry), replace(task, greeting=greeting, is_local=True)
    return in_trio(program.run, opening, Output(Screen(_write, _note, _width, _height), as_json=as_json), task)


def _on_server(server: SqlClient, task: program.Task) -> tuple[AbstractAsyncContextManager[Backend], program.Task]:
    return nullcontext(server), replace(task, greeting=f"Statements run on the server at {server.url}.")


def _standard_input() -> str:
    try:
        return io.TextIOWrapper(io.BytesIO(sys.stdin.buffer.read()), "utf-8-sig").read()
    except UnicodeDecodeError:
        raise UsageError("standard input is not UTF-8 text; save it as UTF-8") from None


def _of_development_cluster(access: Access) -> SqlClient | None:
    """None also if a variable or a default profile has chosen another cluster."""
    if (found := local_service("sql.url", access)) is None:
        return None
    login = f"{access.security.get('sasl_username', '')}:{access.security.get('sasl_password', '')}"
    return SqlClient(found.url, login=found.login and login, tls=found.tls)


@asynccontextmanager
async def _in_this_process(access: Access, registry: str | None) -> AsyncIterator[Backend]:
    from barnabas.cli.schema.session import known_registry  # noqa: PLC0415 - a server's shell does without these
    from barnabas.sql.engine.settings import Connections  # noqa: PLC0415
    from barnabas.sql.shell.local import local_backend  # noqa: PLC0415

    connections = Connections(access.bootstrap, access.security, known_registry(registry, access))
    async with Admin(access.bootstrap, timeout=access.timeout, **access.security) as admin, telling(admin, access):
        await admin.describe_cluster()  # many statements would succeed without a cluster
    async with local_backend(connections) as backend:
        yield backend


async def _write(text: str) -> None:
    await write_stdout([text.encode(sys.stdout.encoding, "backslashreplace")])


def _note(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def _width() -> int | None:
    return width_of(sys.stdout) if sys.stdout.isatty() else None


def _height() -> int:
    can_move = sys.stdout.isatty() and os.environ.get("TERM") != "dumb"
    return os.get_terminal_size(sys.stdout.fileno()).lines if can_move else 0
