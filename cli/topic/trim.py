"""`barnabas topic trim`: finds the records to delete, and deletes them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from barnabas.cli.confirmation import ask
from barnabas.cli.group.reset_offsets import Target, offsets_of, places_of
from barnabas.cli.terminal.output import error_json, show_failures, show_json, show_table
from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.client.offsets import Place


@dataclass(frozen=True, slots=True)
class Trim:
    """The result for one partition: its log starts at `after` instead of `before`, or an error."""

    place: Place
    before: int
    after: int
    error: ClientError | None = None

    @property
    def offsets(self) -> int:
        """The number of offsets that are deleted. Some may have no record, such as those of transaction markers."""
        return self.after - self.before


async def plan(admin: Admin, wanted: Mapping[str, Sequence[int]], target: Target) -> list[Trim]:
    """The new start of each partition's log for this `target`."""
    places = sorted(await places_of(admin, target, wanted, {}))
    before = await offsets_of(admin, Target("earliest"), places, {})
    after = await offsets_of(admin, target, places, {})
    return [Trim(place, before[place], max(after[place], before[place])) for place in places]


def confirm(trims: Sequence[Trim]) -> None:
    """At a terminal, ask whether to delete these records. Raises CommandError if the answer is no."""
    offsets, partitions = sum(each.offsets for each in trims), sum(each.offsets > 0 for each in trims)
    if not offsets:
        return
    question = f"Delete the records at {offsets} offsets of {partitions} partition{'s' * (partitions > 1)}, for good?"
    ask(question, otherwise="nothing was deleted")


async def execute(admin: Admin, trims: Sequence[Trim]) -> list[Trim]:
    """Delete the records, and say where each log starts now."""
    done = await admin.delete_records({each.place: each.after for each in trims if each.offsets})
    outcomes = [done.get(each.place, each.after) for each in trims]
    return [
        replace(each, error=outcome) if isinstance(outcome, ClientError) else replace(each, after=outcome)
        for each, outcome in zip(trims, outcomes, strict=True)
    ]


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
