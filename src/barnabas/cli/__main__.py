"""The start of the `barnabas` command. It handles signals before it imports anything slow."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Final, NoReturn

from barnabas import system
from barnabas.local import early_signals

_NODES: Final = ("server", "broker", "controller", "registry")


def main() -> NoReturn:
    """Run the command in the process's arguments, and exit."""
    is_node = starts_node(sys.argv[1:])
    early_signals.heed(exit_code=0 if is_node else None)  # a node exits as if it had stopped cleanly
    if sys.argv[1:2] == ["console"] and system.IS_UNIX:
        _hide_overrides(sys.argv[1:])
    from barnabas.cli.main import main as run_command  # noqa: PLC0415 - after the handlers: typer takes 60 ms

    if not is_node:
        early_signals.leave_interrupts()
    run_command()


def _hide_overrides(arguments: list[str]) -> None:
    """Start again without them in the process list. The other services do that after they have parsed their options."""
    from barnabas.local import handover  # noqa: PLC0415 - after the handlers

    others: list[str] = []
    overrides: list[str] = []
    while arguments:
        name, equals, value = (word := arguments.pop(0)).partition("=")
        if name == "--override" and (equals or arguments):
            overrides.append(value if equals else arguments.pop(0))
        else:
            others.append(word)
    if overrides:
        handover.exec_program(handover.python_command("barnabas.cli", *others), overrides)
    sys.argv[2:2] = [f"--override={each}" for each in handover.take_overrides()]


def starts_node(arguments: Sequence[str]) -> bool:
    """Whether these arguments start a node or a registry, unlike a command such as `broker drain 3`."""
    return bool(arguments) and arguments[0] in _NODES and all(word.startswith("-") for word in arguments[1:2])


if __name__ == "__main__":
    main()
