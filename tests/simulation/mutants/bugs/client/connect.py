"""Bugs of Connect's workers, in fencing, offsets and the sharing of tasks."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.broker.coordinators import partition_writer
from barnabas.broker.handlers.transactions import write_txn_markers
from barnabas.client.producer.producer import SupervisedProducer
from barnabas.connect.clients.settings import CodecProducer
from barnabas.connect.herder import runs
from barnabas.connect.runtime import sink_loop
from barnabas.connect.runtime.offsets import topic as offsets_topic
from barnabas.connect.runtime.offsets.topic import TopicStore
from barnabas.service.topic_log import TopicLog
from tests.simulation.connect.story import run_workers
from tests.simulation.mutants.mutant import Mutant, Patch, always, wrapped
from tests.simulation.scripted import power_cuts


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
_at_least_once = partial(power_cuts.run_seed, caches=True, exactly_once=False)
_in_transactions = partial(power_cuts.run_seed, caches=True, exactly_once=True, old_topics=True)

MUTANTS: Final = (
    Mutant(
        "services: a source's records are not synced",
        (Patch(CodecProducer, "_syncs", False),),
        0,
        promise="captured-rows lacks",
        alone=_at_least_once,
        in_ci=True,
    ),
    Mutant(
        "services: a source's offsets are not synced",
        (Patch(offsets_topic, "SyncedProducer", SupervisedProducer),),
        0,
        promise="the source confirmed",
        alone=_at_least_once,
    ),
    Mutant(
        "services: a transaction's markers are not synced",
        (wrapped(write_txn_markers, "append", lambda append, *arguments, **_: append(*arguments, False)),),
        0,
        promise="a service does not start",
        alone=_in_transactions,
    ),
    Mutant(
        "services: a transaction's state is not synced",
        (Patch(partition_writer, "TRANSACTIONS_TOPIC", ""),),
        2,
        promise="confirmed work is lost",
        alone=_in_transactions,
    ),
    _bug(
        "connect: a source's offsets are not part of its transaction",
        (wrapped(TopicStore, "send", _writes_outside),),
        3,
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
