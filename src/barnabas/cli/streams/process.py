"""The processes of `barnabas streams run`. The supervisor starts this module with a `Launch` as its argument."""

from __future__ import annotations

import importlib
import os
import signal
import sys
import traceback
from functools import partial
from pathlib import Path
from typing import Any, Literal

import msgspec
from msgspec.structs import replace

from barnabas import system
from barnabas.cli.connection.access import DEFAULT_BOOTSTRAP, Asked, read_client_properties, resolve
from barnabas.cli.connection.local_cluster import find_local_cluster, local_cluster_at
from barnabas.cli.ending import run_to_end
from barnabas.cli.failures import EXIT_USAGE, CommandError, UsageError
from barnabas.cli.terminal.wrapping import say
from barnabas.net.addresses import host_port_text, parse_host_port
from barnabas.runtime.process_pool import ProcessFailed, stop_with_supervisor, supervise
from barnabas.streams.app import App, deferred_runs
from barnabas.streams.errors import RecordError, StreamsError
from barnabas.streams.state import StateError


class Launch(msgspec.Struct, frozen=True):
    """The command's arguments, and the process's number from 0. It holds no secrets, only the names of files."""

    target: str
    cluster: Asked
    state_dir: Path | None
    metrics: str | None
    loop: Literal["trio", "asyncio"]
    number: int = 0

    def text(self) -> str:
        return msgspec.json.encode(self, enc_hook=os.fspath).decode()


def load(launch: Launch) -> tuple[App, Literal["trio", "asyncio"]]:
    """Import the application, and apply the command's options. Also returns its loop."""
    runs: dict[App, str] = {}
    token = deferred_runs.set(runs)
    try:
        app = _find(launch.target)
    finally:
        deferred_runs.reset(token)
    if launch.cluster != Asked():
        access = resolve(launch.cluster)
        app.bootstrap, app.security = access.bootstrap, access.security or app.security
    else:
        _use_development_cluster(app)
    app.settings = replace(
        app.settings,
        state_dir=os.fspath(launch.state_dir or app.settings.state_dir),
        metrics_listener=_shifted(launch.metrics or app.settings.metrics_listener, launch.number),
        query_listener=_shifted(app.settings.query_listener, launch.number),
        query_advertised=_shifted(app.settings.query_advertised, launch.number),
    )
    return app, "asyncio" if runs.get(app) == "asyncio" else launch.loop


def run_here(launch: Launch) -> None:
    """Until a signal. Raises CommandError and ClientError."""
    try:
        app, loop = load(launch)
        app.run(loop=loop)
    except (StreamsError, StateError) as error:
        if isinstance(error, RecordError) and error.__cause__ is not None:
            traceback.print_exception(error.__cause__)
        raise CommandError(str(error)) from None


def run_several(launch: Launch, count: int) -> None:
    """Until SIGTERM or Ctrl-C. Raises CommandError if a process has failed."""
    load(launch)  # so that a mistake is reported once
    system.require_unix("a streams application")
    commands = [[sys.executable, "-m", __name__, replace(launch, number=number).text()] for number in range(count)]
    try:
        supervise(commands, lambda event: say(f"barnabas: {event}", err=True))
    except ProcessFailed as error:
        kind = UsageError if error.code == EXIT_USAGE else CommandError  # systemd does not restart after the first
        raise kind(str(error)) from None


def _use_development_cluster(app: App) -> None:
    """Only if the application names that cluster, or none. Its own security settings come first."""
    brokers = app.bootstrap if isinstance(app.bootstrap, str) else ",".join(app.bootstrap)
    is_open = not app.names_cluster and brokers == DEFAULT_BOOTSTRAP
    local = find_local_cluster(DEFAULT_BOOTSTRAP) if is_open else local_cluster_at(brokers)
    app.bootstrap = brokers if local is None else local.bootstrap
    if local is not None and local.client_file is not None and not app.security:
        app.security = read_client_properties(local.client_file).security or {}


def _find(target: str) -> App:
    module_name, _, name = target.partition(":")
    module_name = module_name.removesuffix(".py").replace("/", ".")
    if not all(part.isidentifier() for part in module_name.split(".")):
        raise UsageError(f"{target} is not MODULE:NAME, such as shop:app")
    sys.path.insert(0, str(Path.cwd()))
    try:
        module = importlib.import_module(module_name)
    except ModuleNotFoundError as error:
        if not f"{module_name}.".startswith(f"{error.name}."):
            raise  # the module exists, and one of its own imports has failed
        raise UsageError(f"there is no module {module_name} in {Path.cwd()} or among the installed ones") from None
    found: Any = getattr(module, name or "app", None)
    found = found() if callable(found) else found
    if not isinstance(found, App):
        raise UsageError(f"the module {module_name} has no App named {name or 'app'}")
    return found


def _shifted(address: str | None, number: int) -> str | None:
    """Each process listens on the port after the last one's. Port 0 stays, because the system then picks a free one."""
    if address is None or ":" not in address.rpartition("]")[2]:
        return address
    try:
        host, port = parse_host_port(address)
    except ValueError as error:
        raise UsageError(str(error)) from None
    return host_port_text(host, port and port + number)


if __name__ == "__main__":
    stop_with_supervisor(partial(os.kill, os.getpid(), signal.SIGTERM))
    given = msgspec.json.decode(sys.argv[1], type=Launch, dec_hook=lambda kind, value: kind(value))
    run_to_end("barnabas", partial(run_here, given))
