"""A topic's dead letters by cause, and their replay."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import trio
from starlette.responses import Response

from barnabas.console.frame import AS_USER, Action, Field, Form, Job, Plan, Problem, Visit, listing
from barnabas.console.frame.plans import about
from barnabas.console.records.turns import SURVEYS
from barnabas.console.records.view import open_view
from barnabas.operations.dead_letters.bounded_survey import bounded_survey
from barnabas.operations.dead_letters.progress import Choice
from barnabas.operations.dead_letters.replay import replay_dead_letters, replay_targets
from barnabas.operations.dead_letters.sources import check_sources
from barnabas.operations.dead_letters.survey import DeadLetterSurvey
from barnabas.operations.errors import NoWayBack, OperationError
from barnabas.operations.wording import counted
from barnabas.protocol.acls import AclOperation
from barnabas.service.access.permissions import on_topic
from barnabas.service.renamed_topics import belongs_to_service

PAGE_SECONDS: Final = 10.0
_PREVIEW_SECONDS: Final = 60.0


async def _survey(
    visit: Visit, topic: str, form: Form, progress: Callable[[int, int], None] = lambda done, total: None
) -> DeadLetterSurvey:
    view = await open_view(visit, topic, Form())
    choice = Choice(form.raw("cause") or None, form.raw("source") or None)
    async with SURVEYS.take():
        return await bounded_survey(visit.admin, view.reader, choice, with_replayed=form.flag("all"), progress=progress)


async def dead_letters(visit: Visit, topic: str) -> Response:
    survey = None
    with trio.move_on_after(PAGE_SECONDS):
        survey = await _survey(visit, topic, visit.query)
    causes, everything = listing(visit, survey.causes if survey else ()), visit.query.flag("all")
    return visit.render("records/dead_letters.html", topic=topic, survey=survey, causes=causes, everything=everything)


async def count_dead_letters(visit: Visit, topic: str) -> Response:
    """Counts in the background, for a topic that is too long for a page."""
    visit.check_records(topic)
    if visit.request.method != "POST":
        return visit.redirect(visit.url("topics", topic, "dead-letters"))

    async def work(job: Job) -> str:
        job.result = await _survey(visit, topic, visit.form, lambda done, total: job.progress(done, total, "Reading"))
        return f"Found {counted(job.result.count, 'dead letter')}."

    title, then = f"Count the dead letters in {topic}", visit.url("topics", topic, "records")
    job = visit.start_job(title, work, on_topic(AclOperation.READ, topic), then=then, template="records/counted.html")
    return visit.redirect(job.url)


async def _plan(visit: Visit, form: Form) -> Plan:
    topic, to = form.text("topic"), form.text("to") or None
    options: dict[str, Any] = {"cause": form.raw("cause"), "source": form.raw("source"), "to": to}
    words = [*(f"--{name}={text}" for name, text in options.items() if text), *["--all"] * form.flag("all")]
    survey = None
    with trio.move_on_after(_PREVIEW_SECONDS):
        survey = await _survey(visit, topic, form)
    if survey is None:
        advice = f"Run {visit.command('dead-letters', 'replay', *about(topic, *words))}"
        raise Problem("The topic is too long to preview a replay here.", status=504, advice=advice)
    if not survey.causes:
        raise Problem("There are no such dead letters to replay.")
    try:
        targets = replay_targets(survey, to)
    except NoWayBack as error:
        text = f"{counted(error.count, 'record')} of these name no source. Give a topic, or choose a cause."
        raise Problem(text, field="to") from None
    if to is not None and not all(
        each.source in (None, to) or visit.shows_records(each.source) for each in survey.causes
    ):
        raise Problem("Some of these records are hidden, so they can only go back to their own topic.", field="to")
    if not all(visit.masks.covers(to or each.source or topic, topic, each.source or topic) for each in survey.causes):
        raise Problem("These records have masked fields, so they can only go to a topic with their masks.", field="to")
    for target in targets:
        if await belongs_to_service(visit.admin.cluster, target):
            raise Problem(f"{target} belongs to a service, so the console writes no records to it.", 403, field="to")
    try:
        await check_sources(visit.admin, survey, to)
    except OperationError as error:
        raise Problem(f"Name the source here: {error}.", field="source") from None
    previewed = survey

    async def work(job: Job) -> str:
        total = previewed.count
        done = await replay_dead_letters(
            visit.admin, previewed, to=to, progress=lambda count: job.progress(count, total, "Sending")
        )
        if done.by_offset:
            job.note(f"{counted(done.by_offset, 'dead letter')} had no copy. The records at those offsets were sent.")
        if done.gone:
            job.note(f"The records of {counted(done.gone, 'dead letter')} no longer exist.", warning=True)
        amounts = [f"{counted(count, 'record')} to {name}" for name, count in done.sent.items()]
        return f"Sent {', '.join(amounts) or 'nothing'}."

    return Plan(
        f"Replay {counted(survey.count, 'dead letter')} of {topic}",
        command=["dead-letters", "replay", *about(topic, *words, "--yes")],
        job=work,
        shown_with=on_topic(AclOperation.READ, topic),
        then=visit.url("topics", topic, "dead-letters"),
        changes=[f"Send {counted(count, 'record')} to {name}" for name, count in targets.items()],
        warnings=["Every group that reads there gets them. If you stop the replay, a later one may send some twice."],
        topics=list(targets),
    )


REPLAY: Final = Action(
    "dead-letters-replay",
    "Replay dead letters",
    AS_USER,
    _plan,
    fields=[
        Field("topic", kind="hidden"),
        Field("cause", "Only this cause", help="An exception's class, such as KeyError. By default, all causes."),
        Field("source", "Only from this topic", help="Needed unless the cluster confirms where they came from."),
        Field("to", "Send them to", help="By default, each goes back to the partition that it came from."),
        Field("all", "Include those that were replayed before", "checkbox"),
    ],
)
