"""Creates, grows, trims and deletes topics."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final

import trio

from barnabas.client.admin import NewTopic, TopicDescription
from barnabas.client.errors import BrokerError
from barnabas.console.frame import AS_USER, Action, Field, Form, Plan, Problem, Visit
from barnabas.console.frame.refusals import check_accepted
from barnabas.console.records.firsts import first_records
from barnabas.console.sweep.rows import TopicRow
from barnabas.console.sweep.shared import sweep_of
from barnabas.console.topics.pages import with_retries
from barnabas.operations.notation import parse_age, parse_partitions
from barnabas.operations.offset_resets import Target
from barnabas.operations.trim import execute_trim, plan_trim
from barnabas.operations.wording import bytes_text, counted, listed

_TOPIC: Final = Field("topic", kind="hidden")
_MAX_PARTITIONS: Final = 2**31 - 1
_MAX_REPLICAS: Final = 2**15 - 1
_SPREAD_SECONDS: Final = 3.0
"""How long an action waits for the brokers to learn of its change."""
_MAX_LINES: Final = 12


def _command(verb: str, name: str, *options: str) -> list[str]:
    return ["topic", verb, *options, "--", name] if name.startswith("-") else ["topic", verb, name, *options]


async def _described(visit: Visit, name: str) -> TopicDescription:
    found = (await with_retries(lambda: visit.admin.describe_topics([name])))[name]
    if isinstance(found, BrokerError):
        raise found
    return found


async def _check_same(visit: Visit, topic: TopicDescription) -> None:
    if (await _described(visit, topic.name)).topic_id != topic.topic_id:
        raise Problem(f"The topic {topic.name} was created again after the preview. Nothing was changed.", status=409)


async def _until_shown(visit: Visit, name: str, is_shown: Callable[[TopicRow | None], bool]) -> None:
    sweep = sweep_of(visit)
    with trio.move_on_after(_SPREAD_SECONDS):
        await sweep.refresh(topics=[name])
        while sweep.latest is not None and not is_shown(sweep.latest.topics.get(name)):
            await trio.sleep(0.1)
            await sweep.refresh(topics=[name])


def _known(visit: Visit, name: str) -> TopicRow | None:
    picture = sweep_of(visit).latest
    return None if picture is None else picture.topics.get(name)


def _warnings(visit: Visit, topic: TopicDescription) -> list[str]:
    row = _known(visit, topic.name)
    groups = [] if row is None else [reading.group for reading in row.readings]
    return [
        *(["The cluster itself needs this topic."] if topic.internal else []),
        *([f"It is read by {counted(len(groups), 'group')}: {listed(groups, most=5)}."] if groups else []),
    ]


async def _create(visit: Visit, form: Form) -> Plan:
    name, configs = form.text("topic"), form.pairs("settings")
    partitions = form.number("partitions", least=1, most=_MAX_PARTITIONS)
    replicas = form.number("replicas", least=1, most=_MAX_REPLICAS)
    new = NewTopic(name, partitions or -1, replicas or -1, configs)
    checked = (await visit.admin.create_topics([new], validate_only=True))[name]
    if isinstance(checked, BrokerError):
        raise checked

    async def run() -> str:
        created = (await visit.admin.create_topics([new]))[name]
        if isinstance(created, BrokerError):
            raise created
        await _until_shown(visit, name, lambda row: row is not None and row.records is not None)
        return f"Created the topic {name}."

    options = [
        *(["--partitions", str(partitions)] if partitions else []),
        *(["--replication-factor", str(replicas)] if replicas else []),
        *(word for setting, value in configs.items() for word in ("--set", f"{setting}={value}")),
    ]
    shape = f"{counted(checked.partitions, 'partition')}, each with {counted(checked.replication_factor, 'replica')}"
    return Plan(
        f"Create the topic {name}",
        command=_command("create", name, *options),
        run=run,
        then=visit.url("topics", name),
        changes=[*([shape] if checked.partitions > 0 else []), *(f"{key} = {value}" for key, value in configs.items())],
        topics=[name],
    )


async def _grow(visit: Visit, form: Form) -> Plan:
    topic = await _described(visit, form.text("topic"))
    name, now = topic.name, len(topic.partitions)
    total = form.number("partitions", most=_MAX_PARTITIONS) or 0
    if total <= now:
        raise Problem(f"The topic has {counted(now, 'partition')}. Enter a larger number.", field="partitions")

    async def run() -> str:
        await _check_same(visit, topic)
        if (error := (await visit.admin.create_partitions({name: total}))[name]) is not None:
            raise error
        await _until_shown(
            visit, name, lambda row: row is None or (row.partitions >= total and row.records is not None)
        )
        return f"The topic {name} has {total} partitions now."

    return Plan(
        f"Add partitions to {name}",
        command=_command("alter", name, "--partitions", str(total), "--yes"),
        run=run,
        then=visit.url("topics", name),
        changes=[f"From {now} to {total} partitions"],
        warnings=["Keys move to other partitions, and this cannot be undone.", *_warnings(visit, topic)],
        confirm=name,
        topics=[name],
    )


def _trim_target(form: Form) -> tuple[Target, list[str]]:
    """The new start of the logs, and the options that say the same to the command."""
    kind = form.choice("before", ("age", "time", "offset", "all"), "age")
    if kind == "all":
        return Target("latest"), ["--to-latest"]
    if not (text := form.text("value")):
        raise Problem(f"Enter the {kind}.", field="value")
    if kind == "offset":
        return Target(offset=form.number("value", least=0)), ["--to-offset", text]
    if kind == "time":
        return Target(form.time("value")), ["--to-datetime", form.time_for_command("value")]
    return Target(max(int(time.time() * 1000) - parse_age(text, "The age"), 0)), ["--by-duration", text]


async def _trim(visit: Visit, form: Form) -> Plan:
    topic = await _described(visit, form.text("topic"))
    name, numbers = topic.name, form.text("partitions").replace(" ", "")
    chosen = f"{name}:{numbers}" if numbers else name
    target, options = _trim_target(form)
    trims = [
        each for each in await plan_trim(visit.admin, parse_partitions([chosen], "Partitions"), target) if each.offsets
    ]
    if not trims:
        raise Problem("The topic has no such records, so there is nothing to delete.", field="value")

    async def run() -> str:
        await _check_same(visit, topic)
        check_accepted({each.place: each.error for each in await execute_trim(visit.admin, trims)})
        return f"Deleted the records at {counted(sum(each.offsets for each in trims), 'offset')} of {name}."

    lines = [f"Partition {each.place[1]} will start at offset {each.after} instead of {each.before}" for each in trims]
    more = [f"and {counted(len(lines) - _MAX_LINES, 'more partition')}"] if len(lines) > _MAX_LINES else []
    firsts = await first_records(visit, {each.place: each.after for each in trims})
    return Plan(
        f"Delete the records at {counted(sum(each.offsets for each in trims), 'offset')} of {name}",
        command=_command("trim", chosen, *options, "--yes"),
        run=run,
        then=visit.url("topics", name),
        changes=lines[:_MAX_LINES] + more,
        template="records/firsts.html",
        context={"firsts": firsts, "firsts_title": "The first record that stays"},
        warnings=["The records cannot be brought back.", *_warnings(visit, topic)],
        confirm=name,
        topics=[name],
    )


async def _delete(visit: Visit, form: Form) -> Plan:
    topic = await _described(visit, form.text("topic"))
    name = topic.name
    row = _known(visit, name)

    async def run() -> str:
        await _check_same(visit, topic)
        if (error := (await visit.admin.delete_topics([name]))[name]) is not None:
            raise error
        await _until_shown(visit, name, lambda row: row is None)
        return f"Deleted the topic {name}."

    size = "" if row is None or not row.size else f", with {bytes_text(row.size)} of records"
    return Plan(
        f"Delete the topic {name}",
        command=_command("delete", name, "--yes"),
        run=run,
        then=visit.url("topics"),
        changes=[f"{counted(len(topic.partitions), 'partition')} will be deleted{size}"],
        warnings=["All its records are lost.", *_warnings(visit, topic)],
        confirm=name,
        topics=[name],
    )


CREATE: Final = Action(
    "topic-create",
    "Create topic",
    AS_USER,
    _create,
    fields=[
        Field("topic", "Name", required=True, help="Letters, digits, dots, underscores and hyphens."),
        Field("partitions", "Partitions", kind="number", placeholder="The cluster's default"),
        Field("replicas", "Replication factor", kind="number", placeholder="The cluster's default"),
        Field(
            "settings", "Settings", kind="textarea", help="One name=value a line.", placeholder="retention.ms=86400000"
        ),
    ],
)
GROW: Final = Action(
    "topic-grow",
    "Add partitions",
    AS_USER,
    _grow,
    fields=[_TOPIC, Field("partitions", "Partitions", kind="number", required=True, help="The new total.")],
)
TRIM: Final = Action(
    "topic-trim",
    "Delete old records",
    AS_USER,
    _trim,
    fields=[
        _TOPIC,
        Field(
            "before",
            "Records to delete",
            kind="select",
            default="age",
            choices=[
                ("age", "Older than an age"),
                ("time", "Before a time"),
                ("offset", "Before an offset"),
                ("all", "All current records"),
            ],
        ),
        Field("value", "Age, time or offset", kind="time", help="For example 7d, 2026-01-31 12:00 or 1500."),
        Field("partitions", "Partitions", placeholder="All", help="For example 0,2."),
    ],
)
DELETE: Final = Action("topic-delete", "Delete topic", AS_USER, _delete, fields=[_TOPIC])
