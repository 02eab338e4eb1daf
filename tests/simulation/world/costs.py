"""Counts the work of simulated hosts. Unlike CPU time, that is the same on every machine."""

from collections import Counter
from contextlib import contextmanager
from unittest import mock

import trio

from barnabas.client.network.connection_core import ConnectionCore
from tests.simulation.world.pauses import HOST


class Costs(trio.abc.Instrument):
    def __init__(self, hosts):
        self._hosts = hosts
        self.requests, self.wakeups = Counter(), Counter()

    def is_counting(self, host):
        return host in self._hosts

    def before_task_step(self, task):
        if self.is_counting(task.context.get(HOST)):
            self.wakeups[".".join(task.name.split(".")[-2:])] += 1

    def check(self, *, requests, wakeups):
        assert 0 < self.requests.total() <= requests, str(self)
        assert 0 < self.wakeups.total() <= wakeups, str(self)

    def __str__(self):
        return "\n".join(f"{each.total()}: {each.most_common()}" for each in (self.requests, self.wakeups))


@contextmanager
def costs_of(*hosts):
    """The requests that these hosts send during the block, and the steps of their tasks."""
    costs, send = Costs(hosts), ConnectionCore.send

    def counted(core, message, *arguments, **options):
        if costs.is_counting(HOST.get(None)):
            costs.requests[message.API_KEY.name] += 1
        return send(core, message, *arguments, **options)

    trio.lowlevel.add_instrument(costs)
    try:
        with mock.patch.object(ConnectionCore, "send", counted):
            yield costs
    finally:
        trio.lowlevel.remove_instrument(costs)
