"""The flow's route. It draws one page of lines: of all, of those that match a filter, or of one box."""

from __future__ import annotations

from typing import Final

from starlette.responses import Response

from barnabas.console.flow.layout import lay_out, ways_of
from barnabas.console.flow.programs import programs_of
from barnabas.console.frame import AS_USER, Area, Page, Visit, list_view
from barnabas.console.sweep.shared import picture_of

_LINES: Final = 50
_PAGES: Final = {
    "source": ["connectors"],
    "sink": ["connectors"],
    "query": ["sql", "queries"],
    "application": ["streams"],
}


async def flow(visit: Visit) -> Response:
    picture = await picture_of(visit)
    if picture is None:
        return visit.render("flow/flow.html", picture=None)
    programs, missing = await programs_of(visit, picture)

    def about(kind: str, name: str) -> tuple[str, str, str]:
        """What a box is, its name, and its own page."""
        if kind == "group" and (program := programs.get(name)):
            return program.kind, program.name, visit.url(*_PAGES[program.kind], program.name)
        return kind, name, visit.url(f"{kind}s", name)

    ways, view = ways_of(programs, picture.readings), list_view(visit, size=_LINES)
    alone = programs.keys() - {each.group for each in ways} if programs else ()
    if focus := next(((kind, visit.query.raw(kind)) for kind in ("topic", "group") if kind in visit.query), None):
        ways = [each for each in ways if getattr(each, focus[0]) == focus[1]]
    if wanted := view.q.casefold():
        named = {group for group, each in programs.items() if wanted in each.name.casefold()}
        ways = [
            it for it in ways if wanted in it.topic.casefold() or wanted in it.group.casefold() or it.group in named
        ]
    rows = view.page_of(ways)
    return visit.render(
        "flow/flow.html",
        picture=picture,
        programs=programs,
        missing=missing,
        alone=sorted(alone),
        about=about,
        focus=focus and about(*focus),
        rows=rows,
        drawing=lay_out(list(rows), programs),
    )


AREA: Final = Area("flow", "Flow", pages=[Page("/flow", flow, AS_USER)])
