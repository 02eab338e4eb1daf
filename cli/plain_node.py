"""Starts a node at once if its command line is plain: `barnabas broker --config FILE --override NAME=VALUE`.

Other command lines go through typer, which takes a quarter of a node's startup time. `main` imports this module first.
With a plain command line the import never returns, because the process becomes the node.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from barnabas.local import early_signals

if TYPE_CHECKING:
    from barnabas.server.settings.roles import Role

_ROLES: Final[dict[str, Role | None]] = {"broker": "broker", "controller": "controller", "server": None}


def plain_node(arguments: Sequence[str]) -> list[str] | None:
    """The command line that runs the node, or None if typer must parse these `barnabas` arguments."""
    options = list(zip(arguments[1::2], arguments[2::2], strict=False))
    config = [value for name, value in options if name == "--config"]
    overrides = [value for name, value in options if name == "--override"]
    is_plain = (
        arguments[:1] != []
        and arguments[0] in _ROLES
        and len(config) == 1
        and len(arguments) == 1 + 2 * len(config + overrides)
        and not any(value.startswith("-") for value in config + overrides)
    )
    if not is_plain:
        return None
    from barnabas.cli import lean  # other commands do not need it

    return lean.node_command(_ROLES[arguments[0]], Path(config[0]), overrides)


if early_signals.is_command() and (command := plain_node(sys.argv[1:])) is not None:
    from barnabas.cli import lean

    lean.become(command)
