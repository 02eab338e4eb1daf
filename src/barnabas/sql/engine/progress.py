"""Waits until persistent queries have processed what their inputs have now, so that a script reads its own writes.

A record may pass several queries and repartition topics. The end of each topic is looked up only when all before it
have caught up. Records that arrive meanwhile therefore cannot make the wait endless.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final

import trio

from barnabas.client.offsets import OffsetSpec, list_offsets, required_offsets
from barnabas.protocol.types import TopicPartition
from barnabas.sql.engine.context import Context
from barnabas.sql.engine.facts import partitions_of
from barnabas.sql.engine.persistent.supervisor import Run
from barnabas.sql.engine.refusals import unavailable
from barnabas.sql.engine.settings import WAITS_FOR_INPUT, Properties
from barnabas.streams.runtime.session import Session

_PAUSE: Final = 0.05
_WAY_OUT: Final = f"To read what is there, SET '{WAITS_FOR_INPUT}' = 'false'."


async def wait_for_input(context: Context, topics: Iterable[str], properties: Properties) -> None:
    """For the queries that fill these topics, or serve them as source tables. Raises Refused and ClientError."""
    context.supervisor.reconcile()
    seen: set[Run] = set()
    with trio.move_on_after(properties["barnabas.sql.pull.timeout.ms"]):
        for topic in topics:
            await _wait_for_topic(context, topic, seen)
        return
    raise unavailable(f"A query that makes these rows is still behind its input. {_WAY_OUT}")


def check_not_stopped(context: Context, run: Run | None) -> None:
    """Raises Refused. Only a shell without a server says why, since there the query is the user's own."""
    if run is not None and run.stop is not None:
        if not context.settings.is_server:
            raise unavailable(f"{run.query.plan.id} has stopped at {run.stop.place}: {run.stop.reason}")
        raise unavailable("A query that makes these rows has stopped at a record. SHOW QUERIES says what helps.")


async def _wait_for_topic(context: Context, topic: str, seen: set[Run]) -> None:
    for run in list(context.supervisor.runs.values()):
        plan = run.query.plan
        if run in seen or (plan.target or plan.sources[0]).topic != topic or not _goes_on(context, run):
            continue
        seen.add(run)
        for source in plan.sources:
            await _wait_for_topic(context, source.topic, seen)
        await _wait_for_run(context, run)


async def _wait_for_run(context: Context, run: Run) -> None:
    while (session := _session(run)) is None:
        if not await _pause(context, run):
            return
    topology = session.context.program.topology
    await _wait_for_offsets(context, run, await _offsets(context, topology.inputs, "latest", committed=True))
    for _ in topology.repartitions:  # a record passes each at most once
        await _wait_for_offsets(context, run, await _offsets(context, topology.repartitions, "latest"))
    written = await _offsets(context, topology.outputs, "latest")
    while not _reaches(await _offsets(context, topology.outputs, "latest", committed=True), written):
        if not await _pause(context, run):  # a transaction's markers reach its partitions one by one
            return
    if (session := _session(run)) is not None:
        await session.context.worker.run(lambda: None)  # it may be giving the last commit to the stores


async def _wait_for_offsets(context: Context, run: Run, ends: Mapping[TopicPartition, int]) -> None:
    firsts = await _offsets(context, {topic for topic, _ in ends}, "earliest")
    starts = {(topic, partition): offset for topic, partition, offset in run.query.launch.starts}
    wanted = {tp: end for tp, end in ends.items() if end > max(firsts.get(tp, 0), starts.get(tp, 0))}
    while wanted and not _reaches(await _positions(context, run), wanted):
        if not await _pause(context, run):
            return


async def _positions(context: Context, run: Run) -> dict[TopicPartition, int]:
    """This server's tasks speak for themselves, because their stores get a commit after the group has it."""
    committed = await context.own.admin.group_offsets(run.query.launch.application)
    positions = {tp: each.offset for tp, each in committed.items()}
    session = _session(run)
    for (_, partition), job in session.roster.jobs.items() if session else ():
        if (running := job.running) is not None:
            for topic in running.task.topics:
                positions[topic, partition] = each.offset if (each := running.committed.get(topic)) else 0
    return positions


async def _offsets(
    context: Context, topics: Collection[str], point: OffsetSpec, *, committed: bool = False
) -> dict[TopicPartition, int]:
    wanted: dict[TopicPartition, OffsetSpec] = {
        at: point for topic in topics for at in await partitions_of(context.own, topic)
    }
    return required_offsets(await list_offsets(context.own.cluster, wanted, read_committed=committed))


def _reaches(positions: Mapping[TopicPartition, int], ends: Mapping[TopicPartition, int]) -> bool:
    return all(positions.get(tp, 0) >= end for tp, end in ends.items())


def _session(run: Run) -> Session | None:
    return None if run.instance is None else run.instance.session


def _goes_on(context: Context, run: Run) -> bool:
    return not run.query.is_paused and run.query.launch.application not in context.commands.state.ended


async def _pause(context: Context, run: Run) -> bool:
    """Returns whether the query still reads."""
    check_not_stopped(context, run)
    if run.is_failing:
        raise unavailable(f"A query that makes these rows has failed, and SHOW QUERIES EXTENDED says why. {_WAY_OUT}")
    await trio.sleep(_PAUSE)
    return _goes_on(context, run)
