"""The overview's route."""

from __future__ import annotations

from functools import partial
from typing import Final

from starlette.responses import Response

from barnabas.console.frame import AS_USER, Area, Page, Visit
from barnabas.console.overview.checkup import Checkup
from barnabas.console.sweep.charts import chart
from barnabas.console.sweep.shared import sweep_of
from barnabas.operations.wording import counted

_MAX_FINDINGS: Final = 20
_TOP: Final = 5
_PAGES: Final = {
    "topic": "topics",
    "group": "groups",
    "broker": "brokers",
    "connector": "connectors",
    "application": "streams",
}


async def overview(visit: Visit) -> Response:
    sweep = sweep_of(visit)
    picture = await sweep.picture()
    if picture is None:
        return visit.render("overview/overview.html", picture=None)
    checked = await visit.shared(Checkup).result(visit, sweep, picture)
    lacks = picture.totals.unknown_lags
    lag_title = f"Lag, without {counted(lacks, 'group')} whose lag is unknown" if lacks else "Lag of all groups"
    return visit.render(
        "overview/overview.html",
        picture=picture,
        checked=checked,
        link_of=partial(_link_of, visit),
        problems=checked.health.problems[:_MAX_FINDINGS],
        notes=checked.health.notes[:_MAX_FINDINGS],
        rate_chart=chart(sweep.history.rate.points(), "Throughput", unit="records/s"),
        lag_chart=chart(sweep.history.lag.points(), lag_title, unit="records"),
        busiest=[row for row in picture.user_topics.ordered("rate", descending=True)[:_TOP] if row.rate],
        behind=[row for row in picture.groups.ordered("lag", descending=True)[:_TOP] if row.lag],
    )


def _link_of(visit: Visit, entity: str) -> str | None:
    """The page of what a finding is about, such as "topic orders"."""
    kind, _, name = entity.partition(" ")
    if kind == "query":
        return visit.url("sql", "queries", name)
    return visit.url(_PAGES[kind], name) if kind in _PAGES and (kind != "broker" or name.isdecimal()) else None


AREA: Final = Area("overview", "Overview", pages=[Page("/", overview, AS_USER)])
