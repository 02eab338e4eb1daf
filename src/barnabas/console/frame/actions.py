"""Runs an action in steps: form, preview, confirmation and result. No other page changes the cluster."""

from __future__ import annotations

from collections.abc import Sequence
from urllib.parse import urlsplit

from starlette.responses import Response

from barnabas.console.frame.area import Action
from barnabas.console.frame.forms import Field, Form
from barnabas.console.frame.jobs import Job
from barnabas.console.frame.names import visible
from barnabas.console.frame.plans import Plan
from barnabas.console.frame.problems import EXPECTED, Problem, explain
from barnabas.console.frame.state import Message
from barnabas.console.frame.trust import Age
from barnabas.console.frame.visit import Visit
from barnabas.runtime.logging import get_logger
from barnabas.service.access.audit import audit
from barnabas.service.access.permissions import AccessError

log = get_logger(__name__)


async def act(action: Action, visit: Visit) -> Response:
    """Respond to a request for any step of an action."""
    if visit.read_only:
        raise Problem("This console is read-only.", 403, "Make the change with the `barnabas` command.")
    if "_plan" in visit.form:
        return await _carry_out(action, visit)
    is_posted = visit.request.method == "POST"
    form = Form([*(item for item in visit.query.items if item[0] not in visit.form), *visit.form.items])
    form, problem = await action.prepare(visit, form) if action.prepare else (form, None)
    fields = await action.fields(visit, form) if callable(action.fields) else action.fields
    has_inputs = any(field.kind != "hidden" for field in fields)
    if has_inputs and (problem or not is_posted or "_edit" in visit.form):
        return _form_page(action, visit, fields, form, problem)
    age = Age()
    try:
        _check_required(fields, form)
        plan = await action.plan(visit, form)
    except EXPECTED as error:
        if not has_inputs:
            raise
        return _form_page(action, visit, fields, form, explain(error))
    characters = sum(len(name) + len(value) for name, value in form.items)
    visit.console.make_room(visit.link, characters)
    key = visit.kept_session().keep_plan(action.name, plan, visit.link, age, characters)
    secret = {field.name for field in fields if field.kind == "password"}
    sent = form if action.prepare else visit.form
    typed = [item for item in sent.items if item[0] not in secret and not item[0].startswith("_")]
    return _preview_page(action, visit, plan, key, typed=typed if plan.is_editable else ())


def page_before(visit: Visit) -> str:
    """The page that the user came from."""
    try:
        came_from = urlsplit(visit.request.headers.get("referer", ""))._replace(scheme="", netloc="").geturl()
    except ValueError:
        came_from = ""
    return visit.own_url(visit.form.raw("_back", "" if "/do/" in came_from else came_from))


def _form_page(action: Action, visit: Visit, fields: Sequence[Field], form: Form, problem: Problem | None) -> Response:
    """The values of hidden fields stay in the URL, because an input cannot hold every character."""
    hidden = {field.name: form.all(field.name) or field.default or None for field in fields if field.kind == "hidden"}
    return visit.render(
        action.template,
        status_code=200 if problem is None else problem.status,
        action=action,
        fields=[field for field in fields if field.kind != "hidden"],
        about=[(field, form.raw(field.name)) for field in fields if field.kind == "hidden" and field.name in form],
        form=form,
        is_posted=visit.request.method == "POST",
        target=visit.action_url(action.name, **hidden),
        problem=problem,
        back=page_before(visit),
    )


def _preview_page(
    action: Action,
    visit: Visit,
    plan: Plan,
    key: str,
    *,
    typed: Sequence[tuple[str, str]] = (),
    problem: Problem | None = None,
) -> Response:
    return visit.render(
        "frame/preview.html",
        status_code=200 if problem is None else problem.status,
        **{
            **plan.context,
            "_action": action,
            "_plan": plan,
            "_key": key,
            "_typed": typed,
            "_problem": problem,
            "_command": visit.command(*plan.command, stdin=plan.stdin),
            "_back": page_before(visit),
        },
    )


async def _user_of(visit: Visit) -> str | None:
    """The name that the brokers have for the user."""
    if (credentials := visit.link.credentials) is None or not credentials.is_token:
        return visit.user
    try:
        caller = await visit.console.gates[visit.cluster.name].verify(credentials)
        return (await caller.named_by_brokers()).name
    except AccessError as error:
        raise Problem(str(error), 403 if error.status == 401 else error.status) from None


def _check_required(fields: Sequence[Field], form: Form) -> None:
    for field in fields:
        if field.required and field.kind != "hidden" and not form.raw(field.name):
            raise Problem(f"{field.label or field.name} is missing.", field=field.name)


async def _carry_out(action: Action, visit: Visit) -> Response:
    session, key = visit.kept_session(), visit.form.raw("_plan")
    session.forget_old_plans()
    preview = session.previews.get(key)
    if preview is None or preview.action != action.name or preview.link is not visit.link:
        raise Problem("This preview has been carried out already, or is too old.", 409, "Go back and begin again.")
    plan = preview.plan
    if plan.confirm is not None and visit.form.text("_confirm") != visible(plan.confirm):
        problem = Problem(f"Type {visible(plan.confirm)} to confirm.", field="_confirm")
        if preview.age.seconds >= visit.link.trust:
            plan = Plan("As in the preview", run=plan.run, job=plan.job, confirm=plan.confirm)
        return _preview_page(action, visit, plan, key, problem=problem)
    del session.previews[key]
    command = visit.command(*plan.command, stdin=plan.stdin)
    if plan.stdin is not None and preview.age.seconds >= visit.link.trust:
        command = ""  # it may have a copy of a record
    then = plan.then or page_before(visit)
    user = await _user_of(visit)
    log.info("action", action=action.name, summary=plan.summary, user=user, cluster=visit.cluster.name)
    audited = audit("console", user, action.name, summary=plan.summary, cluster=visit.cluster.name)
    if (work := plan.job) is not None:

        async def run(job: Job) -> str | None:
            with audited:
                return await work(job)

        job = visit.start_job(plan.summary, run, plan.shown_with, command=command, then=then, plan=plan)
        return visit.redirect(job.url)
    if plan.run is not None:
        try:
            with audited:
                session.message = Message(await plan.run() or "Done.", command)
        finally:
            await visit.link.changed(plan)
    return visit.redirect(then)
