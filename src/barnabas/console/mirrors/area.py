"""The pages and actions of mirror links. The console never takes a source's credentials, so it creates no links."""

from __future__ import annotations

from functools import partial
from typing import Final

from starlette.responses import Response

from barnabas.client.admin import Admin
from barnabas.console.frame import AS_USER, Action, Area, Field, Form, Page, Plan, Problem, Visit, listing
from barnabas.console.frame.recent import recently
from barnabas.operations.mirror.links import LinkSettings, change_link
from barnabas.operations.mirror.status import LinkStatus, NoMirrorLinks, list_links

_TONES: Final = {"copying": "ok", "stopped": "bad", "paused": "warn", "ended": "plain", "writable": "plain"}


async def _links(admin: Admin) -> list[LinkStatus] | None:
    """None if the cluster is not Barnabas."""
    try:
        return await list_links(admin.cluster)
    except NoMirrorLinks:
        return None


def _tone(state: str) -> str:
    return _TONES.get(state, "info")


def _named(links: list[LinkStatus] | None, name: str) -> LinkStatus:
    for link in links or ():
        if link.name == name:
            return link
    raise Problem(f"There is no mirror link {name}.", status=404)


async def link_list(visit: Visit) -> Response:
    """All links."""
    found = await recently(visit, "mirrors", _links)
    problem, links = (found, []) if isinstance(found, Problem) else (None, found)
    return visit.render("mirrors/list.html", problem=problem, links=links, tone=_tone)


async def link_page(visit: Visit, name: str) -> Response:
    """One link with its topics, those that have stopped or lag most first."""
    found = await recently(visit, "mirrors", _links)
    if isinstance(found, Problem):
        return visit.render("mirrors/link.html", name=name, problem=found, link=None)
    link = _named(found, name)
    rows = listing(
        visit,
        list(link.topics),
        sorts={
            "state": lambda topic: (not topic.stopped, -(topic.lag_records or 0), topic.name),
            "name": lambda topic: topic.name,
            "lag": lambda topic: topic.lag_records or 0,
        },
        text=lambda topic: topic.name,
        default="state",
    )
    stopped = [topic for topic in link.topics if topic.stopped]
    return visit.render("mirrors/link.html", name=name, problem=None, link=link, rows=rows, stopped=stopped, tone=_tone)


async def _plan(visit: Visit, form: Form, *, paused: bool) -> Plan:
    link = _named(await _links(visit.admin), form.raw("link"))
    verb = "Pause" if paused else "Resume"

    async def run() -> str:
        await change_link(visit.admin.cluster, link.name, LinkSettings(paused=paused))
        return f"{verb}d mirror link {link.name}."

    return Plan(
        f"{verb} mirror link {link.name}",
        command=["mirror", verb.lower(), link.name],
        run=run,
        then=visit.url("mirrors", link.name),
        changes=["Nothing is copied until you resume the link." if paused else "The link copies what it has missed."],
        warnings=["The source's retention may delete records that are not copied yet."] if paused else [],
    )


AREA: Final = Area(
    "mirrors",
    "Mirrors",
    pages=[Page("/mirrors", link_list, AS_USER), Page("/mirrors/{name:name}", link_page, AS_USER)],
    actions=[
        Action(
            "mirror-pause", "Pause link", AS_USER, partial(_plan, paused=True), fields=[Field("link", kind="hidden")]
        ),
        Action(
            "mirror-resume", "Resume link", AS_USER, partial(_plan, paused=False), fields=[Field("link", kind="hidden")]
        ),
    ],
)
