"""The start of the `barnabas` command. It handles signals before it imports anything slow."""

from __future__ import annotations

import sys
from typing import NoReturn

from barnabas.cli import without_typer
from barnabas.cli.arguments.plain_node import plain_node, starts_node
from barnabas.local import early_signals


def main() -> NoReturn:
    """Run the command in the process's arguments, and exit."""
    arguments = sys.argv[1:]
    is_node = starts_node(arguments)
    early_signals.heed(exit_code=0 if is_node else None)  # a node exits as if it had stopped cleanly
    if (node := plain_node(arguments)) is not None:
        without_typer.run("node", node)
    from barnabas.cli.main import main as run_command  # noqa: PLC0415 - after the handlers: typer takes 60 ms

    if not is_node:
        early_signals.leave_interrupts()
    run_command()


if __name__ == "__main__":
    main()
