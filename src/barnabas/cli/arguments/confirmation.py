"""Asks before a command harms a cluster. Without a terminal nobody can answer, so scripts are never asked."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Annotated

import typer

from barnabas.cli.connection.access import Access
from barnabas.cli.failures import CommandError
from barnabas.cli.terminal.wrapping import say

Yes = Annotated[bool, typer.Option("--yes", "-y", help="Do not ask, even at a terminal.")]


def at_terminal() -> bool:
    """Whether a user is there to answer a question."""
    return sys.stdin is not None and sys.stdin.isatty()


def will_ask(*, yes: bool) -> bool:
    """Whether it is worth finding out what a question should say."""
    return not yes and at_terminal()


def ask(question: str, *, yes: bool = False, otherwise: str = "nothing was changed") -> None:
    """At a terminal, raise CommandError with the text `otherwise` unless the user agrees."""
    if will_ask(yes=yes) and not typer.confirm(question, err=True):
        raise CommandError(otherwise)


def confirm(access: Access, action: str, harm: str, *, yes: bool, losses: Iterable[str] = ()) -> None:
    """Like `ask`, with a question that names the cluster and says what can go wrong. `losses` come first."""
    for line in losses if will_ask(yes=yes) else ():
        say(line, err=True)
    ask(f"{action} in the cluster at {access.bootstrap}? {harm}", yes=yes)


def warn(lines: Iterable[str]) -> None:
    """Say this even to a script, and with --yes."""
    for line in lines:
        say(f"barnabas: warning: {line}", err=True)


def confirm_settings(access: Access, what: str, losses: Iterable[str]) -> None:
    """Say what a change of settings deletes, and ask if a user is there."""
    for line in losses:
        say(line, err=True)
    confirm(access, f"Alter {what}", "Deleted records do not come back.", yes=False)


def named(kind: str, names: Iterable[str]) -> str:
    """`topic a`, or `topics a, b`."""
    every = list(names)
    return f"{kind}{'s' * (len(every) > 1)} {', '.join(every)}"
