"""Recognizes the command lines that start a node, before typer is imported.

Parsing with typer, and then leaving it behind (`barnabas.cli.without_typer`), makes a node's start take a third more
CPU. So a plain command line is read here: `barnabas broker --config FILE --override NAME=VALUE`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

_ROLES: Final = {"broker": "broker", "controller": "controller", "server": None}


def starts_node(arguments: Sequence[str]) -> bool:
    """Whether these `barnabas` arguments start a node or a registry, unlike a command such as `broker drain 3`."""
    return bool(arguments) and arguments[0] in (*_ROLES, "registry") and all(w.startswith("-") for w in arguments[1:2])


def plain_node(arguments: Sequence[str]) -> tuple[str | None, str, list[str]] | None:
    """The node's role, file and overrides, or None if typer must parse these `barnabas` arguments."""
    options = list(zip(arguments[1::2], arguments[2::2], strict=False))
    config = [value for name, value in options if name == "--config"]
    overrides = [value for name, value in options if name == "--override"]
    is_plain = (
        len(config) == 1
        and arguments[0] in _ROLES
        and len(arguments) == 1 + 2 * len(config + overrides)
        and not any(value.startswith("-") for value in config + overrides)
    )
    return (_ROLES[arguments[0]], config[0], overrides) if is_plain else None
