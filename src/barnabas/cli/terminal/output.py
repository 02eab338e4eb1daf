"""The output of commands: tables for people, JSON for programs, one line on standard error for each failure."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import zip_longest
from typing import Any, TypeVar

import typer

from barnabas.cli.failures import EXIT_FAILED
from barnabas.cli.terminal.wrapping import breadth, column_widths, fold, say, width_of
from barnabas.client.errors import BrokerError, ClientError

T = TypeVar("T")


def show_json(value: object) -> None:
    """One JSON document. Its shape is part of the interface: fields are added, never renamed."""
    typer.echo(json.dumps(value, indent=2, ensure_ascii=False))


def show_table(columns: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    """Print rows under headings. Numeric columns are right-aligned.

    If the terminal is too narrow, cells wrap between words. If that is not enough, each row becomes a block of lines.
    """
    cells = [["" if cell is None else on_one_line(str(cell)) for cell in row] for row in rows]
    room = width_of(sys.stdout)
    fitted = column_widths([columns, *cells], room)
    if fitted is None:
        _show_blocks(columns, cells, room)
        return
    gap, widths = fitted
    numeric = [_is_numeric([row[index] for row in cells]) for index in range(len(columns))]
    for number, row in enumerate([columns, *cells]):
        for parts in zip_longest(*map(fold, row, widths), fillvalue=""):
            typer.echo((" " * gap).join(map(_aligned, parts, widths, numeric)).rstrip())
        if number == 0:
            typer.echo(_rule() * (sum(widths) + gap * (len(widths) - 1)))


def _rule() -> str:
    encoding = sys.stdout.encoding or "utf-8"  # StringIO has no encoding, and accepts any character
    return "─" if encoding.lower().startswith("utf") else "-"


def on_one_line(text: str) -> str:
    """Escape control characters as Python does, because they would break a table."""
    return text if text.isprintable() else "".join(c if c.isprintable() else ascii(c)[1:-1] for c in text)


def _aligned(text: str, width: int, to_the_right: bool) -> str:
    space = " " * (width - breadth(text))
    return space + text if to_the_right else text + space


def _show_blocks(columns: Sequence[str], rows: Iterable[Sequence[str]], width: int) -> None:
    """Print each non-empty cell on its own line, after its column's name. A blank line follows each row."""
    margin = max(map(len, columns)) + 2
    for row in rows:
        for column, cell in zip(columns, row, strict=True):
            if cell:
                typer.echo(f"{column:<{margin}}" + f"\n{' ' * margin}".join(fold(cell, width - margin)))
        typer.echo()


def _is_numeric(cells: Sequence[str]) -> bool:
    """Whether these are numbers, some of which may be missing."""
    known = [cell for cell in cells if cell not in ("", "-")]
    return bool(known) and all(cell.removeprefix("-").isdecimal() for cell in known)


@dataclass(frozen=True, slots=True)
class Done:
    """The result of a change to one entity: a line for people, and the facts for programs."""

    line: str
    facts: Mapping[str, Any] = field(default_factory=dict)


def show_outcomes(outcomes: Mapping[str, Done | ClientError], *, as_json: bool) -> None:
    """Show the results of changes to several entities: a line for each, or a JSON list with `error` null for success.

    Exits with 1 if any has failed. Each failure goes to standard error.
    """
    if as_json:
        _show_json_of_each(outcomes, "name", lambda done: done.facts)
    for outcome in outcomes.values():
        if isinstance(outcome, Done) and not as_json:
            say(outcome.line)
    show_failures(outcomes.values())


def show_each(
    found: Mapping[str, T | ClientError],
    *,
    key: str,
    facts: Callable[[T], Mapping[str, Any]],
    show: Callable[[T], None],
    as_json: bool,
) -> None:
    """Show several entities with `show`, or as a JSON list of their facts with the name under `key`.

    Exits with 1 if any of them is an error. Each error goes to standard error.
    """
    if as_json:
        _show_json_of_each(found, key, facts)
    else:
        for number, each in enumerate(each for each in found.values() if not isinstance(each, ClientError)):
            if number:
                typer.echo()
            show(each)
    show_failures(found.values())


def _show_json_of_each(found: Mapping[str, T | ClientError], key: str, facts: Callable[[T], Mapping[str, Any]]) -> None:
    show_json(
        [
            {key: name, "error": error_json(each)}
            if isinstance(each, ClientError)
            else {key: name, **facts(each), "error": None}
            for name, each in found.items()
        ]
    )


def show_failures(outcomes: Iterable[object]) -> None:
    """A line on standard error for each error among these; exits with 1 if there are any."""
    errors = [outcome for outcome in outcomes if isinstance(outcome, ClientError)]
    if not errors:
        return
    from barnabas.cli.terminal.error_messages import explain  # noqa: PLC0415 - 160 ms

    for error in errors:
        failure = explain(error)
        say(f"barnabas: {failure.text if failure is not None else error}", err=True)
    raise typer.Exit(EXIT_FAILED)


def error_json(error: ClientError) -> dict[str, str]:
    """An error in the JSON form that all commands use. `code` is its name on the wire, or else the kind of error."""
    code = error.code.name if isinstance(error, BrokerError) else type(error).__name__
    return {"code": code, "message": str(error)}
