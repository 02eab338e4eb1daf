"""Starts `barnabas dev`, the nodes and `registry` without keeping the command line's libraries in memory.

typer imports pydantic, which costs 0.1 s, and 10 MB in each process that is forked later. These commands therefore use
typer only to parse their arguments, and then exec this module. The process keeps its id and descriptors.
"""

from __future__ import annotations

from barnabas.local import early_signals  # before the slow imports

# isort: split

import json
import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final, NoReturn, cast

from barnabas.cli.failures import EXIT_FAILED, EXIT_INTERRUPTED
from barnabas.cli.terminal.wrapping import say

if TYPE_CHECKING:
    from barnabas.local.layout import Layout
    from barnabas.local.run import Owner
    from barnabas.server.settings.roles import Role


def dev_command(layout: Layout, *, restart: bool, fresh: bool = False, owner: str = "nobody") -> list[str]:
    """The command line that turns this process into `barnabas dev`. For `owner`, see `barnabas.local.run`."""
    return _command("dev", [layout.to_json(), restart, fresh, owner])


def node_command(role: Role | None, config: Path | None, overrides: Sequence[str]) -> list[str]:
    """The command line that turns this process into a node. Without a role, the settings decide."""
    return _command("node", [role, None if config is None else str(config), overrides])


def registry_command(config: Path, overrides: Sequence[str]) -> list[str]:
    """The command line that turns this process into a schema registry."""
    return _command("registry", [str(config), overrides])


def become(command: list[str]) -> NoReturn:
    """Replace this process with the program."""
    sys.stdout.flush()
    sys.stderr.flush()
    early_signals.hold()
    os.execv(command[0], command)


def _command(program: str, arguments: list[object]) -> list[str]:
    # -P: do not import modules from the current directory.
    return [sys.executable, "-P", "-m", "barnabas.cli.lean", program, json.dumps(arguments)]


def main(arguments: Sequence[str]) -> int:
    """Run one of the programs, and return its exit code."""
    program, given = arguments
    try:
        return _PROGRAMS[program](*json.loads(given))
    except KeyboardInterrupt:
        return EXIT_INTERRUPTED
    except (Exception, BaseExceptionGroup) as error:
        from barnabas.cli.terminal.error_messages import explain

        failure = explain(error)
        if failure is None:
            raise
        say(f"barnabas: {failure.text}", err=True)
        return failure.code


def _dev(layout: str, restart: bool, fresh: bool, owner: Owner) -> int:
    import gc

    gc.disable()  # imports create no garbage; each node enables the collector again after the fork
    from barnabas.local.layout import Layout, LayoutError
    from barnabas.local.run import run
    from barnabas.local.supervisor import NodeDidNotStart

    screen = None
    if sys.stdout.isatty():
        from barnabas.cli.dev.screen import LiveScreen

        screen = LiveScreen()
    try:
        run(Layout.from_json(layout), restart=restart, fresh=fresh, owner=owner, screen=screen)
    except (LayoutError, NodeDidNotStart) as error:
        say(f"barnabas dev: {error}", err=True)
        return EXIT_FAILED
    return 0


def _node(role: str | None, config: str | None, overrides: Sequence[str]) -> int:
    import gc

    gc.disable()  # as above; the node enables it
    from barnabas.local.node import run_node

    return run_node(cast("Role | None", role), None if config is None else Path(config), overrides)


def _registry(config: str, overrides: Sequence[str]) -> int:
    import gc

    gc.disable()  # as above; `run` enables it
    from barnabas.registry.program import run

    return run(Path(config), overrides)


_PROGRAMS: Final[dict[str, Callable[..., int]]] = {"dev": _dev, "node": _node, "registry": _registry}

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
