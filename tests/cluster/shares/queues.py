"""A topic and a share group on an in-process cluster, with members that send raw requests."""

from __future__ import annotations

from contextlib import asynccontextmanager

import pytest
import trio

from barnabas.broker.parts import BrokerParts
from barnabas.client.network.connection import connect
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from barnabas.replicated.share_state.values import ShareKey
from tests.support.clusters.in_process import in_process_cluster, until
from tests.support.clusters.share_requests import parts, share_acknowledge, share_fetch

TOPIC, BROKER, GROUP = 2, 4, 32
SMALL = {
    "share_coordinator_state_topic_num_partitions": 1,
    "offsets_topic_num_partitions": 1,
    "transaction_state_log_num_partitions": 1,
    "group_share_min_record_lock_duration_ms": 1000,
}


class Member:
    def __init__(self, queue, name, connection):
        self.queue, self.name, self.connection, self.epoch = queue, name, connection, 0

    async def _ask(self, make, acknowledgements, epoch, rest):
        if epoch is None:
            epoch, self.epoch = self.epoch, self.epoch + 1
        return await self.connection.request(make("g", self.name, epoch, self.queue.id, *acknowledgements, **rest))

    async def fetch(self, *acknowledgements, epoch=None, **rest):
        return await self._ask(share_fetch, acknowledgements, epoch, rest)

    async def acknowledge(self, *acknowledgements, epoch=None, **rest):
        """The error of the first partition."""
        response = await self._ask(share_acknowledge, acknowledgements, epoch, rest)
        return response.error_code or next((each.error_code for each in parts(response)), 0)


class Queue:
    """The topic `jobs` and the group `g`."""

    def __init__(self, cluster, nursery, topic_id, parts_by_id):
        self.cluster, self.nursery, self.id, self._parts = cluster, nursery, topic_id, parts_by_id

    def parts(self, broker=None):
        return self._parts[broker or self.cluster.running()[0].id]

    def shares(self, broker=None):
        return self.parts(broker).share_delivery.shares

    def share(self, index=0, broker=None):
        return self.shares(broker).partitions.get(ShareKey("g", self.id, index))

    async def state(self, method, *arguments, index=0):
        """Call the share coordinator."""
        results = []
        getattr(self.parts().share_state.client, method)(ShareKey("g", self.id, index), *arguments, results.append)
        await until(lambda: bool(results))
        return results[0]

    async def member(self, name, broker=None):
        node = self.cluster.brokers[broker or await self.cluster.leader("jobs")]
        listener = node.handle.listeners[0]
        return Member(
            self, name, await connect(self.cluster.network, listener.host, listener.port, name, nursery=self.nursery)
        )

    async def put(self, count, batches=1, index=0, size=1):
        for _ in range(batches):
            await self.cluster.produce("jobs", *(b"%d" % number * size for number in range(count)), index=index)

    async def configure(self, kind=GROUP, name="g", **values):
        outer, before = (
            IncrementalAlterConfigsRequest,
            {node.id: self.parts(node.id).image().configs for node in self.cluster.running()},
        )
        configs = [outer.AlterableConfig(name=key.replace("_", "."), value=str(value)) for key, value in values.items()]
        request = outer(resources=[outer.AlterConfigsResource(resource_type=kind, resource_name=name, configs=configs)])
        answer = (await self.cluster.ask(self.cluster.running()[0].id, request)).responses[0]
        assert not answer.error_code, answer
        await until(lambda: all(self.parts(broker).image().configs != old for broker, old in before.items()))

    async def waiting(self, count, index=0):
        """Return when so many fetches wait for records."""

        def holds():
            share = self.share(index)
            return share is not None and len(share.waiters) == count and share.checks_done == share._checks_begun > 0

        await until(holds)

    def later(self, call):
        """Run an async function. Returns a list that gets its result."""
        results = []

        async def run():
            results.append(await call())

        self.nursery.start_soon(run)
        return results


@asynccontextmanager
async def _noting_parts():
    """The newest parts of each broker, by its id."""
    found, start = {}, BrokerParts.start

    def note(parts):
        found[parts.broker_id] = parts
        start(parts)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(BrokerParts, "start", note)
        yield found


@asynccontextmanager
async def new_queue(base, *, brokers=1, partitions=1, start=0, topic=None, **overrides):
    settings = {**SMALL, "offsets_topic_replication_factor": brokers, **overrides}
    async with (
        _noting_parts() as parts_by_id,
        in_process_cluster(base, brokers=brokers, **settings) as cluster,
        trio.open_nursery() as nursery,
    ):
        await cluster.create_topic("jobs", partitions, brokers, retention_ms="-1", **(topic or {}))
        queue = Queue(cluster, nursery, (await cluster.metadata("jobs", 1)).topic_id, parts_by_id)
        for index in range(partitions):
            assert await queue.state("initialize", 1, start, index=index) is None
        yield queue
        nursery.cancel_scope.cancel()
