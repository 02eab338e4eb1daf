"""Runs `barnabas dev`, a node or a service in a process that has not imported typer.

typer loads pydantic to parse a command line. With the two, a node needs 53 MB instead of 42 MB for as long as it runs.
So these commands parse their arguments, and then call `exec_program` to run this module instead. The process keeps its
id and its descriptors.
"""

from __future__ import annotations

import gc
import json
import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final, NoReturn

from barnabas.cli.ending import run_to_end
from barnabas.cli.failures import EXIT_FAILED
from barnabas.cli.terminal.wrapping import say
from barnabas.local import early_signals
from barnabas.local.errors import LayoutError, NodeDidNotStart

if TYPE_CHECKING:
    from barnabas.local.layout import Layout
    from barnabas.server.settings.roles import Role


def dev_command(layout: Layout, *, restart: bool, fresh: bool) -> list[str]:
    """The command line that runs `barnabas dev`."""
    return _command("dev", [layout.to_json(), restart, fresh])


def node_command(role: Role | None, config: Path | None, overrides: Sequence[str]) -> list[str]:
    """The command line that runs a node. Without a role, the settings decide."""
    return _command("node", [role, None if config is None else str(config), overrides])


def registry_command(config: Path, overrides: Sequence[str]) -> list[str]:
    """The command line that runs a schema registry."""
    return _command("registry", [str(config), overrides])


def connect_command(config: Path, overrides: Sequence[str], standalone: Sequence[Path] | None) -> list[str]:
    """The command line that runs a Connect worker. `standalone` has the connectors of a worker without a group."""
    return _command("connect", [str(config), overrides, None if standalone is None else list(map(str, standalone))])


def mirror_maker_command(config: Path, overrides: Sequence[str], targets: Sequence[str]) -> list[str]:
    """The command line that runs MirrorMaker's file: all its flows, or those into the `targets`."""
    return _command("mirrormaker", [str(config), overrides, targets])


def sql_command(config: Path, overrides: Sequence[str]) -> list[str]:
    """The command line that runs an SQL server."""
    return _command("sql", [str(config), overrides])


def _command(program: str, arguments: list[object]) -> list[str]:
    # -P: do not import modules from the current directory.
    return [sys.executable, "-P", "-m", "barnabas.cli.without_typer", program, json.dumps(arguments)]


def exec_program(command: list[str]) -> NoReturn:
    """Replace this process with one of these command lines. Signals wait until the program can handle them."""
    sys.stdout.flush()
    sys.stderr.flush()
    early_signals.hold()
    os.execv(command[0], command)


def main(arguments: Sequence[str]) -> NoReturn:
    """Run the program that one of these command lines names, and exit."""
    early_signals.heed(exit_code=0)
    program, given = arguments
    run_to_end("barnabas", lambda: sys.exit(_PROGRAMS[program](*json.loads(given))))


def _dev(layout: str, restart: bool, fresh: bool) -> int:
    gc.disable()  # until `preload`: imports make little garbage, and looking for it takes a sixth of their time
    from barnabas.local.layout import Layout  # noqa: PLC0415 - 25 ms of every other command
    from barnabas.local.run import run as run_cluster  # noqa: PLC0415 - 0.3 s of every other command

    screen = None
    if sys.stdout.isatty():
        from barnabas.cli.terminal.cluster_screen import LiveScreen  # noqa: PLC0415 - rich adds 5 MB

        screen = LiveScreen()
    try:
        run_cluster(Layout.from_json(layout), restart=restart, fresh=fresh, screen=screen)
    except (LayoutError, NodeDidNotStart) as error:
        say(f"barnabas dev: {error}", err=True)
        return EXIT_FAILED
    return 0


def _node(role: Role | None, config: str | None, overrides: Sequence[str]) -> int:
    from barnabas.local.node import run_node  # noqa: PLC0415 - 0.3 s of every other command

    return run_node(role, None if config is None else Path(config), overrides)


def _registry(config: str, overrides: Sequence[str]) -> int:
    from barnabas.registry import program  # noqa: PLC0415 - 0.3 s of every other command

    return program.run(Path(config), overrides)


def _connect(config: str, overrides: Sequence[str], standalone: Sequence[str] | None) -> int:
    from barnabas.connect import program  # noqa: PLC0415 - needs the extra `connect`

    return program.run(Path(config), overrides, standalone=None if standalone is None else list(map(Path, standalone)))


def _mirror_maker(config: str, overrides: Sequence[str], targets: Sequence[str]) -> int:
    from barnabas.connect.mirror_maker import program  # noqa: PLC0415 - needs the extra `connect`

    return program.run(Path(config), overrides, targets)


def _sql(config: str, overrides: Sequence[str]) -> int:
    from barnabas.sql import program  # noqa: PLC0415 - needs the extra `sql`

    return program.run(Path(config), overrides)


_PROGRAMS: Final[dict[str, Callable[..., int]]] = {
    "dev": _dev,
    "node": _node,
    "registry": _registry,
    "connect": _connect,
    "sql": _sql,
    "mirrormaker": _mirror_maker,
}

if __name__ == "__main__":
    main(sys.argv[1:])
