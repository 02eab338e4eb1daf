"""Bugs of Connect's workers, in fencing, offsets and the sharing of tasks."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.connect.herder import runs
from barnabas.connect.runtime import sink_loop
from barnabas.connect.runtime.offsets.topic import TopicStore
from barnabas.service.topic_log import TopicLog
from tests.simulation.connect.story import run_workers
from tests.simulation.mutants.mutant import Mutant, Patch, always, wrapped


async def _writes_outside(original, store, producer, connector, offsets):
    async with store._connect("producer") as cluster, type(producer)(cluster) as plain:
        await original(store, plain, connector, offsets)


async def _commits_first(original, loop):
    await loop._commit(dict(loop._positions))
    await original(loop)


async def _appends_plainly(topic_log, decide):
    await topic_log.catch_up()
    await topic_log.append(decide())


_bug = partial(Mutant, alone=run_workers)

MUTANTS: Final = (
    _bug(
        "connect: a source's offsets are not part of its transaction",
        (wrapped(TopicStore, "send", _writes_outside),),
        2,
        promise="stream .* has .* where .* belongs",
    ),
    _bug(
        "connect: a sink's offsets are committed before it has flushed",
        (wrapped(sink_loop.SinkLoop, "_flush", _commits_first),),
        2,
        promise="the sink lacks",
    ),
    _bug(
        "connect: workers change the configs without a transaction",
        (Patch(TopicLog, "append_decided", _appends_plainly),),
        4,
        promise="two users have created",
    ),
    _bug(
        "connect: new tasks do not wait for the old ones",
        (Patch(runs.Parts, "predecessors_have_stopped", always),),
        8,
        promise="reads stream .* beside",
    ),
)
