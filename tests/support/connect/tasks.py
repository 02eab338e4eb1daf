"""Runs tasks on a `Worker`, without a herder."""

from __future__ import annotations

from contextlib import asynccontextmanager

import trio

from barnabas.client import Admin, Consumer
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.settings import WorkerSettings
from barnabas.connect.runtime.task import Listener
from barnabas.connect.runtime.worker import Worker

TIMEOUT = 60
QUICK = {
    "key.converter": "StringConverter",
    "value.converter": "StringConverter",
    "offset.flush.interval.ms": "50",
    "barnabas.connect.restart.backoff.ms": "20",
}


def make_worker(bootstrap="127.0.0.1:1", plugins=(), settings=None, **options) -> Worker:
    """`plugins` are classes, which go by their own names."""
    parsed = WorkerSettings.parse({"bootstrap.servers": bootstrap, **QUICK, **(settings or {})})
    return Worker(parsed, plugins=Plugins({plugin.__name__: plugin for plugin in plugins}), **options)


class Heard(Listener):
    def __init__(self):
        self.states = []
        self.traces = []
        self.topics = set()

    def state_changed(self, state, trace):
        self.states.append(state)
        self.traces += [trace] if trace and state != "RUNNING" else []

    def topic_used(self, topic):
        self.topics.add(topic)


@asynccontextmanager
async def running(worker: Worker, config, *, number=0, heard=None, crash=False):
    """Runs one task of the connector. At the end it stops in good order, or with `crash` commits nothing more."""
    heard = heard or Heard()
    task = worker.task(number, (await worker.task_configs(config))[0], heard)
    task.heard = heard
    async with trio.open_nursery() as nursery:
        nursery.start_soon(task.run)
        try:
            yield task
        except Exception as error:
            error.add_note(f"the task: {heard.states[-10:]} {heard.traces[-1:] and heard.traces[-1]}")
            raise
        if crash:
            nursery.cancel_scope.cancel()
        task.stop()


async def until(condition):
    """`condition` may be async."""
    with trio.fail_after(TIMEOUT):
        while not (await found if hasattr(found := condition(), "__await__") else found):  # noqa: ASYNC110
            await trio.sleep(0.01)


async def records_of(bootstrap, topic, count=None):
    """The committed records of a topic's first partition: all that it has now, or else the first `count`."""
    async with Consumer(bootstrap, isolation_level="read_committed", fetch_max_wait=0.05) as consumer:
        await consumer.assign({(topic, 0): "earliest"}, stop_at_end=count is None)
        records = []
        with trio.fail_after(TIMEOUT):
            async for record in consumer:
                records.append(record)
                if len(records) == count:
                    break
        return records


async def values_of(bootstrap, topic, count=None):
    return [record.value.decode() for record in await records_of(bootstrap, topic, count)]


async def committed(bootstrap, connector):
    async with Admin(bootstrap) as admin:
        return {place: at.offset for place, at in (await admin.group_offsets(f"connect-{connector}")).items()}
