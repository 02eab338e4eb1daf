"""The page of one record."""

from __future__ import annotations

from typing import Any, Final

from starlette.responses import Response

from barnabas.client.dead_letters.headers import read_failure
from barnabas.console.frame import Problem, Visit
from barnabas.console.records.shown import ALONE, rows_of
from barnabas.console.records.turns import PAGES
from barnabas.console.records.view import View, open_view, within
from barnabas.operations.records.pages import read_page

_STEP_SECONDS: Final = 10.0


async def record_page(visit: Visit, topic: str, partition: int, offset: int) -> Response:
    view = await open_view(visit, topic, visit.query)
    choices: dict[str, Any] = {name: view.choices.get(name) for name in ("isolation", "keys", "values")}
    async with PAGES.take():
        if step := visit.query.choice("step", ("", "previous", "next"), ""):
            neighbour = await _neighbour(view, partition, offset, step)
            return visit.redirect(visit.url("topics", topic, "records", partition, neighbour, **choices))
        entry = await view.record(partition, offset)
        [row] = await rows_of(view.decoder, [entry], ALONE)
    failure = read_failure(entry.headers) if row.is_dead_letter else None
    return visit.render(
        "records/record.html", topic=topic, row=row, failure=failure, choices=choices, masked=entry.masked or {}
    )


async def _neighbour(view: View, partition: int, offset: int, step: str) -> int:
    """Offsets have gaps, so the neighbour must be looked for."""
    span = (await view.reader.bounds([partition])).get(partition, range(0))
    backwards = step == "previous"
    rest = range(span.start, within(span, offset)) if backwards else range(within(span, offset + 1), span.stop)
    page = await read_page(view.reader, {partition: rest}, 1, backwards=backwards, seconds=_STEP_SECONDS)
    view.raise_trouble()
    if page.entries:
        return page.entries[0].offset
    if page.is_cut_short:
        raise Problem(f"No {step} record was found in time.", status=504, advice="Look for it in the list of records.")
    text = f"Partition {partition} has no record {'before' if backwards else 'after'} offset {offset}."
    raise Problem(text, status=404, advice="Go back to see that record again.")
