"""The start of the `barnabas` command. It handles signals before it imports anything slow."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Final, NoReturn

from barnabas.local import early_signals

_NODES: Final = ("server", "broker", "controller", "registry")


def main() -> NoReturn:
    """Run the command in the process's arguments, and exit."""
    is_node = starts_node(sys.argv[1:])
    early_signals.heed(exit_code=0 if is_node else None)  # a node exits as if it had stopped cleanly
    from barnabas.cli.main import main as run_command  # noqa: PLC0415 - after the handlers: typer takes 60 ms

    if not is_node:
        early_signals.leave_interrupts()
    run_command()


def starts_node(arguments: Sequence[str]) -> bool:
    """Whether these arguments start a node or a registry, unlike a command such as `broker drain 3`."""
    return bool(arguments) and arguments[0] in _NODES and all(word.startswith("-") for word in arguments[1:2])


if __name__ == "__main__":
    main()
