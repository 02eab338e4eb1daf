"""The pages of streams applications, and their reset."""

from __future__ import annotations

from functools import partial
from typing import Final

from starlette.responses import Response

from barnabas.client.admin import Admin
from barnabas.console.frame import AS_USER, Action, Area, Field, Form, Page, Plan, Problem, Visit, listing
from barnabas.console.frame.plans import about
from barnabas.console.frame.recent import recently
from barnabas.console.streams.layout import lay_out
from barnabas.streams.operations.describe import NoSuchApplication, describe_application, list_applications
from barnabas.streams.operations.overview import Overview
from barnabas.streams.operations.reset import plan_reset, reset
from barnabas.streams.status import status_topic

_LIST_SECONDS: Final = 5.0


async def application_list(visit: Visit) -> Response:
    found = await recently(visit, "streams", list_applications, seconds=_LIST_SECONDS)
    problem, found = (found, []) if isinstance(found, Problem) else (None, found)
    rows = listing(
        visit,
        found,
        sorts={"name": lambda it: it.name, "rate": lambda it: it.rate, "lag": lambda it: it.lag or 0},
        text=lambda it: it.name,
        default="name",
    )
    return visit.render("streams/list.html", problem=problem, rows=rows, has_any=bool(found))


async def application(visit: Visit, name: str) -> Response:
    found = await recently(visit, ("streams", name), partial(_find, name=name))
    if found is None:
        advice = "An application appears with its first start, and goes with a reset."
        raise Problem(f"There is no streams application {name}.", status=404, advice=advice)
    if isinstance(found, Problem):
        return visit.render("streams/application.html", name=name, problem=found, app=None)
    tasks = listing(
        visit,
        found.tasks,
        sorts={"task": lambda it: (it.sub_topology, it.partition), "lag": lambda it: it.lag or 0},
        text=lambda it: it.sub_topology,
        default="task",
    )
    return visit.render(
        "streams/application.html",
        name=name,
        problem=None,
        app=found,
        drawing=lay_out(found),
        tasks=tasks,
        # The text of an exception may quote a record.
        shows_errors=all(map(visit.shows_whole, [status_topic(name), *found.inputs])),
    )


async def _find(admin: Admin, name: str) -> Overview | None:
    try:
        return await describe_application(admin, name)
    except NoSuchApplication:
        return None


async def _plan_reset(visit: Visit, form: Form) -> Plan:
    name = form.text("application")
    plan = await plan_reset(visit.admin, name)

    async def run() -> str:
        await reset(visit.admin, plan)
        return f"Reset {name}."

    return Plan(
        f"Reset the application {name}",
        command=["streams", "reset", *about(name, "--yes")],
        run=run,
        then=visit.url("streams"),
        changes=[*(f"Delete the topic {topic}" for topic in plan.topics), f"Delete the group {name} and its offsets"],
        warnings=["All its state is lost. Its next start reads the inputs again, and writes its results again."],
        confirm=name,
        topics=plan.topics,
        groups=[name],
    )


AREA: Final = Area(
    "streams",
    "Streams",
    pages=[Page("/streams", application_list, AS_USER), Page("/streams/{name:name}", application, AS_USER)],
    actions=[
        Action("streams-reset", "Reset application", AS_USER, _plan_reset, fields=[Field("application", kind="hidden")])
    ],
)
