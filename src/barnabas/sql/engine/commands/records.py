"""The records of the command topic. Values are JSON, and a later release must read them all.

secret        what servers prove to each other when they forward a pull query
command/<n>   the statement with the number n. Numbers have no gaps, and no key is written twice.
"""

from __future__ import annotations

from typing import Final

import msgspec
from msgspec.structs import replace

from barnabas.schemas.times import MILLI
from barnabas.service.access.owners import Owner
from barnabas.sql.catalog import PLAN_VERSION, Change, QueryPlan, Source
from barnabas.sql.catalog.plans import Aggregate, Keep, Repartition, all_steps
from barnabas.sql.errors import SqlError
from barnabas.sql.language.expressions import Call

SECRET_KEY: Final = b"secret"
COMMAND_PREFIX: Final = b"command/"
VERSION: Final = 1
_FENCE: Final = "this.query.needs.barnabas.{}"
"""A stored property, which an earlier release quotes as it fails the query. A higher version would stop its replay."""


class Launch(msgspec.Struct, frozen=True, omit_defaults=True):
    """How a query runs. `application` names its group, and begins the names of its internal topics.

    `starts` has a topic, a partition and an offset. Other partitions are read from their beginning.
    """

    application: str
    properties: dict[str, str] = {}
    starts: tuple[tuple[str, int, int], ...] = ()
    topic_configs: dict[str, str] = {}
    """For the topics that are created for it."""
    owner: Owner | None = None


class Command(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """`id` is the one for the route /status. `token` tells two statements with the same text apart."""

    version: int
    number: int
    id: str
    token: str
    sql: str
    user: str | None = None
    change: Change
    launch: Launch | None = None
    """For the change's query."""
    paused: tuple[str, ...] = ()
    resumed: tuple[str, ...] = ()
    owners: dict[str, Owner | None] = {}
    """The new owners of queries, by their ids."""
    clears: bool = False
    """Whether it empties the catalog."""


class _Plan(msgspec.Struct):
    version: int = PLAN_VERSION


class _Change(msgspec.Struct):
    query: _Plan | None = None


class _Envelope(msgspec.Struct):
    version: int
    change: _Change = msgspec.field(default_factory=_Change)


def encode(command: Command) -> tuple[bytes, bytes]:
    """The key and the value."""
    if (launch := command.launch) and (plan := command.change.query):
        fences = {_FENCE.format(release): "" for release, needs in _RELEASES.items() if needs(plan)}
        command = replace(command, launch=replace(launch, properties=launch.properties | fences))
    return COMMAND_PREFIX + b"%d" % command.number, msgspec.json.encode(command)


def decode(value: bytes) -> Command:
    """Raises ValueError."""
    try:
        envelope = msgspec.json.decode(value, type=_Envelope)
        if envelope.version > VERSION or (envelope.change.query or _Plan()).version > PLAN_VERSION:
            raise ValueError("a later release of Barnabas has written it")
        command = msgspec.json.decode(value, type=Command)
    except (msgspec.DecodeError, RecursionError, SqlError) as error:
        raise ValueError(str(error)) from None
    if command.launch:
        for release in _RELEASES:
            command.launch.properties.pop(_FENCE.format(release), None)
    return command


def _needs_0_4(plan: QueryPlan) -> bool:
    """Whether its results depend on a field that release 0.3 skips."""
    steps = list(all_steps(plan.steps))
    return (
        plan.keeps_versions
        or any(isinstance(step, Repartition) and step.gathers for step in steps)
        or any(isinstance(step, Keep) and step.has_grown for step in steps)
        or any(_would_be_misread(source) for source in (*plan.sources, plan.target) if source)
    )


def _would_be_misread(source: Source) -> bool:
    unit = dict(source.units).get((source.timestamp.column,), MILLI) if source.timestamp else MILLI
    return unit != MILLI or "with_length" in (source.key_format.bare_bytes, source.value_format.bare_bytes)


def _needs_0_5(plan: QueryPlan) -> bool:
    """Whether its results depend on a field that release 0.4 skips. That release refuses an unknown function itself."""
    steps = list(all_steps(plan.steps))
    calls = [it.expression for step in steps if isinstance(step, Aggregate) for it in step.calls]
    return (
        plan.has_subqueries
        or any(isinstance(it, Call) and (it.is_distinct or it.where is not None) for it in calls)
        or any(isinstance(step, Aggregate) and step.is_distinct for step in steps)
    )


_RELEASES: Final = {"0.4": _needs_0_4, "0.5": _needs_0_5}
