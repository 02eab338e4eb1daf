"""The cluster, and what the events have entitled it to lose."""

import random
from collections import defaultdict
from contextlib import asynccontextmanager
from math import inf
from unittest import mock

import trio

from barnabas.broker.cleanup import housekeeping
from barnabas.protocol.messages.describe_log_dirs import DescribeLogDirsRequest, DescribeLogDirsResponse
from tests.simulation.invariants.indexes import Transactions
from tests.simulation.invariants.power_cuts import readable
from tests.simulation.mirror.sites import Site
from tests.simulation.scripted.controllers import new_disks
from tests.simulation.scripted.hosts import wrong_clocks
from tests.simulation.scripted.script import until
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.bucket import URL, small_scale
from tests.simulation.world.cluster import CACHING, Cluster
from tests.simulation.world.small_portions import small_portions
from tests.simulation.year import files
from tests.simulation.year.applications import (
    COMPACTED,
    INTERNAL,
    TIERED,
    TIMEOUT,
    TOPICS,
    TRANSACTIONAL,
    Applications,
)
from tests.support.small_snapshots import small_snapshots

RUNNING, STOPPED, KILLED = STATES = ("running", "stopped", "killed")
_MINUTE = 1.5
AGE = 2 * _MINUTE + 1
"""The seconds after which a broker checks a record before sending it, and has synced it."""
SCRUB_INTERVAL = "barnabas.log.scrub.interval.ms"
_SETTINGS = {
    **CACHING,
    **wrong_clocks.SETTINGS,
    **new_disks.SETTINGS,
    "http.listener": "none",
    "auto.create.topics.enable": False,
    "metadata.log.dir": "/metadata",
    "barnabas.remote.storage.url": URL,
    SCRUB_INTERVAL: 8000,
    "barnabas.log.scrub.bytes.per.second": 10_000_000,
    "log.roll.ms": 1500,
    "log.cleaner.backoff.ms": 5000,
    "log.retention.check.interval.ms": 2000,
    "remote.log.manager.task.interval.ms": 500,
    "replica.high.watermark.checkpoint.interval.ms": 1000,
    "replica.lag.time.max.ms": 4000,
    "replica.fetch.wait.max.ms": 1500,
    "broker.session.timeout.ms": 3000,
    "broker.heartbeat.interval.ms": 1000,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
}
_CONFIGS = {
    COMPACTED: {"cleanup_policy": "compact", "min_cleanable_dirty_ratio": 0.3, "delete_retention_ms": 20_000},
    TIERED: {"remote_storage_enable": "true", "local_retention_ms": 8000},
}


class Year(Site):
    def __init__(self, cluster):
        super().__init__(cluster)
        self.nodes = cluster.brokers
        self.rng = random.Random(f"{cluster.seed}/events")
        self.apps = Applications(self, random.Random(f"{cluster.seed}/applications"))
        self.may_lose = len(self.nodes) == 1
        self.harms = defaultdict(list)
        """By topic, the start and end of all that was destroyed since the last audit."""
        self.old_harms = defaultdict(list)
        self.forgotten = {}
        """By topic, the offset from which the only node cannot know its records, and the time when it forgot them."""
        self.power_returned_at = None
        """If all hosts have lost their power since the last audit."""
        self.old_reports = set()
        self.known_alarms = set()
        """The findings of the doctor that a script has caused itself."""
        self.uploaded = 0
        """The bucket has the tiered topic's records below this offset."""
        self._transactions = None

    def state_of(self, topic):
        return self.topic(topic).partitions[0]

    def by_role(self, topic):
        """The nodes, with the leader first."""
        return sorted(self.nodes, key=lambda node: node.id != self.state_of(topic).leader)

    @asynccontextmanager
    async def meanwhile(self, node, state):
        """The node is in this state during the block, and runs afterwards."""
        if state != RUNNING:
            await (node.stop() if state == STOPPED else node.kill())
            await trio.sleep(self.rng.choice([0.5, 4]))  # shorter or longer than its session
        if self.may_lose:
            self._transactions = files.transactions(node, TRANSACTIONAL)
        yield
        if state != RUNNING:
            node.start()

    def harm(self, topic, start=0, end=inf):
        """An event destroys these offsets on one node. Call this within `meanwhile`."""
        self.cluster.trace.note("nemesis", f"harms {topic} from {start} to {end}")
        if self.may_lose:
            self.harms[topic].append((self._widened(topic, start), end))

    def forget(self, topic, known):
        """The node that is down has no trace of the offsets from `known` on."""
        if self.may_lose:
            self.forgotten[topic] = (self._widened(topic, known), trio.current_time())
            self.apps.ends[topic] = min(self.apps.ends[topic], known)

    def power_returns(self):
        """All hosts have lost their power. The best disk of each topic decides what must stay."""
        best = {topic: self._best_log(topic) for topic in TOPICS + INTERNAL}
        ends = {topic: batches[-1].next_offset if batches else 0 for topic, batches in best.items()}
        for topic, end in ends.items():
            known = max(end, *(files.checkpoint(node, topic) for node in self.nodes))
            self.apps.ends[topic] = min(self.apps.ends[topic], known)
        if len(self.nodes) > 1:  # a transaction may have lost its marker, and the record of its decision
            transactions = Transactions()
            for batch in best[TRANSACTIONAL]:
                transactions.add(batch)
            first, committed = transactions.stable(ends[TRANSACTIONAL], inf), self.apps.promised[TRANSACTIONAL].values()
            self.harms[TRANSACTIONAL] += [(each.offset, each.offset + 1) for each in committed if each.offset >= first]
        for topic, end in ends.items():
            self.harms[topic].append((end, inf))
        self.power_returned_at = trio.current_time()

    def _best_log(self, topic):
        logs = (readable(node, self.topic(topic), 0) for node in self.nodes)
        return max(logs, key=lambda batches: batches[-1].next_offset if batches else 0)

    def _widened(self, topic, start):
        if topic == TRANSACTIONAL:
            return self._transactions.stable(start, start)
        return max(start, self.uploaded) if topic == TIERED else start

    async def reported(self, field):
        """The `losses` or `repairs` of all nodes that run."""
        found = []
        async with self.client() as client:
            for node in self.nodes:
                if node.handle:
                    request = DescribeLogDirsRequest(topics=None)
                    found += getattr(await client.ask(request, DescribeLogDirsResponse, broker=node.id), field)
        return found

    async def work(self, seconds):
        uploaded = self.apps.ends[TIERED] if seconds >= AGE else self.uploaded
        await trio.sleep(seconds)
        self.uploaded = uploaded


def play(seed, nodes, script, *, settings=None, trace=None, title=None):
    """Returns `await script(year)`, which begins when each topic has a few segments."""
    trace, least = trace or Trace(), min(nodes, 2)
    given = _SETTINGS | {"min.insync.replicas": least, "transaction.state.log.min.isr": least} | (settings or {})
    for prefix in ("offsets.topic", "transaction.state.log"):
        given |= {f"{prefix}.num.partitions": 1, f"{prefix}.replication.factor": nodes}
    shape = {"controllers": nodes, "brokers": nodes, "clients": 2, "both_roles": True}

    async def main():
        async with trio.open_nursery() as nursery:
            year = Year(Cluster(seed, nursery, trace, settings=given, **shape))
            year.cluster.start()
            await until(year.cluster.is_ready, TIMEOUT, "the cluster is not ready")
            for topic in TOPICS:
                await year.create(topic, **_CONFIGS.get(topic, {}))
            for _ in range(4):
                async with year.apps.running():
                    await trio.sleep(1)
            await trio.sleep(AGE)
            result = await script(year)
            nursery.cancel_scope.cancel()
        return result

    with (
        trace.takes_logs(),
        small_scale(),
        small_snapshots(),
        small_portions(seed),
        mock.patch.object(housekeeping, "_RELEASE_INTERVAL", _MINUTE),
    ):
        return scheduler.run(seed, main, title)
