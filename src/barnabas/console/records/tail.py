"""A live tail. It looks at the end of the topic once a second, and sends the newest of the records that have arrived.

On a busy topic it therefore shows a sample, and says how much it skipped. It never falls behind, and its cost to the
cluster does not grow with the topic's rate.
"""

from __future__ import annotations

import itertools
import json
from typing import Final

import trio
from starlette.responses import Response

from barnabas.console.frame import Problem, Visit
from barnabas.console.records.shown import rows_of
from barnabas.console.records.turns import SCANS
from barnabas.console.records.view import View, open_view, position_text, read_position, within
from barnabas.operations.records.pages import read_page
from barnabas.operations.wording import listed
from barnabas.service.web.events import SendEvent

PAUSE_SECONDS: Final = 1.0
RECORDS_AT_ONCE: Final = 25
_READ_SECONDS: Final = 0.5
_READ_BYTES: Final = 2 * 1024 * 1024
_LOOKS: Final = 10
"""After this many looks, the tail asks whether the topic has more partitions."""


async def tail_page(visit: Visit, topic: str) -> Response:
    try:
        view = await open_view(visit, topic, visit.query)
    except Problem as problem:
        if not problem.field:
            raise
        return visit.render("records/tail.html", status_code=400, topic=topic, problem=problem, view=None)
    ends = position_text({number: span.stop for number, span in (await view.bounds()).items()})
    return visit.render("records/tail.html", topic=topic, problem=None, view=view, position=ends)


async def tail_events(visit: Visit, topic: str) -> Response:
    first = await open_view(visit, topic, visit.query)
    position = read_position(visit.query.text("after"))

    async def work(send: SendEvent) -> None:
        view = first
        for look in itertools.count(1):
            if look % _LOOKS == 0 or view.reader.troubles:
                view = await open_view(visit, topic, visit.query)
                position.update({n: 0 for n in view.partitions if n >= first.partition_count and n not in position})
            bounds = await view.reader.bounds(view.partitions)  # a dead broker makes this slow, so it holds no turn
            async with SCANS.take():
                news = await _look(visit, view, bounds, position)
            await send(news)
            await trio.sleep(PAUSE_SECONDS)

    return visit.events(work)


async def _look(visit: Visit, view: View, bounds: dict[int, range], position: dict[int, int]) -> str:
    """Moves the position to the end of the topic. Returns the event for the browser."""
    spans = {number: range(within(span, position.get(number, span.stop)), span.stop) for number, span in bounds.items()}
    page = await read_page(
        view.reader,
        spans,
        RECORDS_AT_ONCE,
        backwards=True,
        sieve=view.search,
        seconds=_READ_SECONDS,
        max_bytes=_READ_BYTES,
    )
    troubles = view.reader.troubles
    if len(troubles) == len(view.partitions) and not any(error.retriable for error in troubles.values()):
        view.raise_trouble()
    position.update({number: span.stop for number, span in spans.items()})
    rows = await rows_of(view.decoder, page.entries)
    return json.dumps(
        {
            "rows": visit.fragment("records/tail_rows.html", topic=view.reader.topic, view=view, rows=rows),
            "skipped": sum(map(len, page.left.values())),
            "position": position_text(position),
            "trouble": f"These partitions cannot be read now: {listed(sorted(troubles))}." if troubles else "",
        }
    )
