"""The overview's route."""

from __future__ import annotations

from functools import partial
from typing import Final

from starlette.responses import Response

from barnabas.console.frame import AS_USER, Area, Page, Visit
from barnabas.console.overview.checkup import Checkup, growing_lag
from barnabas.console.sweep.charts import chart
from barnabas.console.sweep.shared import sweep_of
from barnabas.operations.doctor.finding import Severity

_MOST_FINDINGS: Final = 20
_TOP: Final = 5


async def overview(visit: Visit) -> Response:
    sweep = sweep_of(visit)
    picture = await sweep.picture()
    if picture is None:
        return visit.render("overview/overview.html", picture=None)
    checkup = visit.shared(Checkup)
    await checkup.keep_fresh(picture, sweep.history)
    found = [*(checkup.causes or ()), *([growing_lag(picture.growing)] if picture.growing else ())]
    by_severity = {severity: [cause for cause in found if cause.severity is severity] for severity in Severity}
    problems = by_severity[Severity.ERROR] + by_severity[Severity.WARNING]
    return visit.render(
        "overview/overview.html",
        picture=picture,
        checkup=checkup,
        link_of=partial(_link_of, visit),
        errors=len(by_severity[Severity.ERROR]),
        warnings=len(by_severity[Severity.WARNING]),
        problems=problems[:_MOST_FINDINGS],
        notes=by_severity[Severity.NOTE][:_MOST_FINDINGS],
        charts=[
            chart(sweep.history.rate.points(), "Throughput", unit="records/s"),
            chart(sweep.history.lag.points(), "Lag of all groups", unit="records"),
        ],
        busiest=[row for row in picture.user_topics.ordered("rate", descending=True)[:_TOP] if row.rate],
        behind=[row for row in picture.groups.ordered("lag", descending=True)[:_TOP] if row.lag],
    )


def _link_of(visit: Visit, entity: str) -> str | None:
    """The page of what a finding is about, such as "topic orders"."""
    kind, _, name = entity.partition(" ")
    is_one = kind in ("topic", "group") or (kind == "broker" and name.isdecimal())
    return visit.url(f"{kind}s", name) if is_one else None


AREA: Final = Area("overview", "Overview", pages=[Page("/", overview, AS_USER)])
