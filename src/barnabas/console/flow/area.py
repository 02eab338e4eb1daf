"""The flow's route. It draws one page of readings: of all, of those that match a filter, or of one topic or group."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from starlette.responses import Response

from barnabas.console.flow.layout import lay_out
from barnabas.console.frame import AS_USER, Area, Page, Visit, list_view
from barnabas.console.sweep.rows import Picture, Reading
from barnabas.console.sweep.shared import picture_of

_LINES: Final = 30


async def flow(visit: Visit) -> Response:
    picture = await picture_of(visit)
    if picture is None:
        return visit.render("flow/flow.html", picture=None)
    focus = next(((kind, visit.query.raw(kind)) for kind in ("topic", "group") if kind in visit.query), None)
    view = list_view(visit, size=_LINES)
    readings = _in_focus(picture, focus)
    if wanted := view.q.casefold():
        readings = [each for each in readings if wanted in each.topic.casefold() or wanted in each.group.casefold()]
    rows = view.page_of(readings)
    return visit.render("flow/flow.html", picture=picture, focus=focus, rows=rows, drawing=lay_out(list(rows)))


def _in_focus(picture: Picture, focus: tuple[str, str] | None) -> Sequence[Reading]:
    if focus is None:
        return picture.readings
    kind, name = focus
    row = picture.topics.get(name) if kind == "topic" else picture.groups.get(name)
    return () if row is None else row.readings


AREA: Final = Area("flow", "Flow", pages=[Page("/flow", flow, AS_USER)])
