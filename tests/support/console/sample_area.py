"""An area that uses every part of the frame, and changes only a list in memory."""

from __future__ import annotations

import trio
from starlette.responses import PlainTextResponse

from barnabas.console.frame import AS_USER, Action, Area, Field, Page, Plan, Problem


def sample_area(done: list[str]) -> Area:
    """`done` gets a line for each change, and for each stream that ends."""

    async def echo(visit, name):
        return PlainTextResponse(name)

    async def link(visit):
        return visit.redirect(visit.url("sample", "echo", visit.query.raw("name")))

    async def first(visit):
        return visit.render("frame/jobs.html", jobs=[])

    async def bug(visit):
        raise KeyError("a secret")

    async def records(visit, topic):
        visit.check_records(topic)
        return PlainTextResponse("records")

    async def topics(visit):
        return PlainTextResponse(" ".join(topic.name for topic in await visit.admin.list_topics()))

    async def stream(visit):
        async def work(send):
            try:
                await send("one\ntwo")
                await trio.sleep_forever()
            finally:
                done.append("stream ended")

        return visit.events(work)

    async def plan(visit, form):
        name, count = form.raw("name"), form.number("count", 1, least=1)
        if name == "taken":
            raise Problem("That name is taken.", field="name")

        async def run():
            done.append(f"{name} {count}")
            return f"Removed {name}."

        return Plan(f"Remove {name}", ["topic", "delete", "--yes", "--", name], run, confirm=name, then=visit.url())

    async def plan_wait(visit, form):
        async def work(job):
            job.progress(1, 2, "half way")
            if form.flag("fail"):
                raise Problem("It broke.")
            await trio.sleep_forever()

        return Plan("Wait", ["doctor"], job=work)

    pages = [
        Page("/", first, AS_USER),
        Page("/sample/link", link, AS_USER),
        Page("/sample/echo/{name:name}", echo, AS_USER),
        Page("/sample/bug", bug, AS_USER),
        Page("/sample/records/{topic:name}", records, AS_USER),
        Page("/sample/topics", topics, AS_USER),
        Page("/sample/stream", stream, AS_USER),
    ]
    fields = [Field("name", "Name", required=True), Field("count", "Count", "number", help="At least `1`.")]
    actions = [Action("remove", "Remove", AS_USER, plan, fields), Action("wait", "Wait", AS_USER, plan_wait)]
    return Area("overview", "Sample", pages, actions)
