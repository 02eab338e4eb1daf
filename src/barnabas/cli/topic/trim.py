"""`barnabas topic trim`: asks before records are deleted, and prints the result."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from barnabas.cli.arguments.confirmation import ask
from barnabas.cli.connection.access import Access
from barnabas.cli.terminal.output import error_json, show_failures, show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.trim import Trim
from barnabas.operations.wording import counted, name_of


def confirm(access: Access, trims: Sequence[Trim]) -> None:
    """Ask whether to delete these records. Raises CommandError if the response is no."""
    offsets, partitions = sum(each.offsets for each in trims), sum(each.offsets > 0 for each in trims)
    if not offsets:
        return
    for each in trims:
        if each.offsets:
            say(f"{name_of(each.place)}: offsets {each.before} to {each.after - 1}", err=True)
    what = f"the records at {counted(offsets, 'offset')} of {counted(partitions, 'partition')}"
    ask(f"Delete {what} in the cluster at {access.bootstrap}, for good?", otherwise="nothing was deleted")


def show(trims: Sequence[Trim], *, as_json: bool) -> None:
    """A line for each partition; exits with 1 if one could not be trimmed."""
    if as_json:
        show_json([_json(each) for each in trims])
    else:
        rows = ([*each.place, each.before, each.after] for each in trims if each.error is None)
        show_table(["topic", "partition", "start before", "start now"], rows)
    show_failures(each.error for each in trims)


def _json(trim: Trim) -> dict[str, Any]:
    return {
        "topic": trim.place[0],
        "partition": trim.place[1],
        "before": trim.before,
        "after": trim.before if trim.error else trim.after,
        "error": None if trim.error is None else error_json(trim.error),
    }
