"""Two simulated clusters, what an operator does with a link between them, and what a reader finds in each."""

from __future__ import annotations

from collections import Counter
from contextlib import asynccontextmanager

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.cluster import LAST_VERSION_WITH_NAMES
from barnabas.client.errors import ClientError, check
from barnabas.client.network.connection import ConnectionLost
from barnabas.metadata.mirror_records import MirrorState
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_mirror_link import AlterMirrorLinkRequest, AlterMirrorLinkResponse
from barnabas.protocol.messages.alter_mirror_topics import AlterMirrorTopicsRequest, AlterMirrorTopicsResponse
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.mirror_actions import LinkAction, TopicAction
from barnabas.protocol.records.aborted_transactions import without_aborted
from barnabas.protocol.records.batch import iter_batches
from tests.simulation.scripted.script import until
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.anatomy import mirroring_of, replicas_of
from tests.simulation.world.cluster import Cluster, Violation

LINK = "link"
TIMEOUT = 60.0
_OTHER_ID = "M6ZfhyLqTj2nd0iTQ0Gm7w"
_SETTINGS = {
    "http.listener": "none",
    "auto.create.topics.enable": False,
    "transaction.state.log.num.partitions": 1,
    "offsets.topic.num.partitions": 1,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
}


class Site:
    """One of the clusters."""

    def __init__(self, cluster):
        self.cluster = cluster

    def __str__(self):
        return f"the cluster of {self.cluster.brokers[0]}"

    @property
    def image(self):
        return self.cluster.newest_image

    def topic(self, name):
        return self.image.topics.by_name(name)

    def places(self, names):
        return [(name, index) for name in names if (topic := self.topic(name)) for index in range(len(topic))]

    def mirror(self, name, index):
        """The partition's record as a mirror."""
        return self.image.mirrors.partition(self.topic(name).id, index)

    def state(self, name):
        topic = self.topic(name)
        mirrored = topic and self.image.mirrors.topics.get(topic.id)
        return mirrored and MirrorState(mirrored.state)

    def replicas(self, name, index):
        found = (replicas_of(node).by_name.get(name, {}).get(index) for node in self.cluster.brokers if node.handle)
        return [replica for replica in found if replica is not None and not replica.error]

    def leader(self, name, index):
        """The replica that leads in the newest epoch, or None."""
        topic = self.topic(name)
        epoch = topic and topic.partitions[index].leader_epoch
        return next((each for each in self.replicas(name, index) if each.leader and each.leader_epoch == epoch), None)

    def progress(self, name, index):
        node = self.cluster.brokers[self.topic(name).partitions[index].leader - 1]
        return mirroring_of(node).progress(self.topic(name).id, index) if node.handle else None

    def is_settled(self, name, index):
        """Whether all replicas are there, and have the leader's records."""
        leader = self.leader(name, index)
        waits = getattr(leader, "awaits_bucket", False)  # early releases have no tiers
        if leader is None or waits or len(leader.leader.isr.committed) < len(leader.leader.replicas):
            return False
        end = leader.log.log_end_offset
        return leader.high_watermark == end and all(
            each.log.log_end_offset == end for each in self.replicas(name, index)
        )

    @asynccontextmanager
    async def client(self, host="client-0"):
        async with self.cluster.client(host, request_timeout=5.0) as client:
            yield client

    async def admin(self, call):
        """One call of the admin client, which must succeed for each of its subjects."""
        async with self.client() as client:
            outcomes = await call(Admin(client))
        for outcome in outcomes.values() if outcomes else ():
            if isinstance(outcome, Exception):
                raise outcome
        return outcomes

    async def create(self, name, partitions=1, **configs):
        configs = {key.replace("_", "."): str(value) for key, value in configs.items()}
        new = NewTopic(name, partitions, len(self.cluster.brokers), configs)
        await self.admin(lambda admin: admin.create_topics([new]))
        await until(lambda: all(self.leader(name, index) for index in range(partitions)), TIMEOUT, f"no {name}")

    async def insist(self, request, answer, is_done=lambda: False):
        """Repeat the request until it is taken, or has evidently been."""
        why = None
        with trio.move_on_after(TIMEOUT):
            while not is_done():
                try:
                    async with self.client() as client:
                        response = await client.ask(request, answer)
                    check(response.error_code, request.NAME, response.error_message)
                except ClientError as error:
                    why = str(error)
                    await trio.sleep(0.3)
                else:
                    break
            return
        raise Violation(f"{request.NAME} is refused: {why}")

    async def link_to(self, source, **more):
        request = AlterMirrorLinkRequest(
            action=LinkAction.CREATE,
            link=LINK,
            bootstrap_servers=source.cluster.bootstrap,
            source_cluster_id=source.cluster.cluster_id,
            topics=[".*"],
            replication_factor=len(self.cluster.brokers),
            sync_interval_ms=2000,
            **more,
        )
        await self.insist(request, AlterMirrorLinkResponse, lambda: LINK in self.image.mirrors.links)

    async def alter_link(self, **changes):
        await self.insist(
            AlterMirrorLinkRequest(action=LinkAction.ALTER, link=LINK, **changes), AlterMirrorLinkResponse
        )

    async def order(self, action, offsets, is_done=lambda: False):
        """`offsets`: by topic and partition."""
        topics = [
            AlterMirrorTopicsRequest.Topic(
                name=name,
                topic_id=self.topic(name).id,
                partitions=[AlterMirrorTopicsRequest.Partition(partition_index=i, offset=o) for i, o in each.items()],
            )
            for name, each in offsets.items()
        ]
        request = AlterMirrorTopicsRequest(action=action, link=LINK, topics=topics)
        await self.insist(request, AlterMirrorTopicsResponse, is_done)

    async def recover(self, name, index):
        stopped = self.mirror(name, index)

        def is_done():
            return self.mirror(name, index) != stopped or self.state(name) > MirrorState.PROMOTING

        await self.order(TopicAction.RECOVER, {name: {index: stopped.stop_offset}}, is_done)

    async def make_writable(self, action, names):
        await self.order(action, {name: {} for name in names})
        await self.until_writable(names)

    async def until_writable(self, names):
        def is_writable():
            places = self.places(names)
            return all(self.state(name) == MirrorState.WRITABLE for name in names) and all(
                replica.mirror is None for place in places for replica in self.replicas(*place)
            )

        await until(is_writable, TIMEOUT, "the topics are not writable")

    async def read(self, name, index):
        """The batches that a read_committed consumer gets from the log's start on, each with whether it is aborted."""
        with trio.fail_after(TIMEOUT):
            while True:
                try:
                    async with self.client() as client:
                        return await self._read(client, name, index)
                except (ClientError, ConnectionLost):
                    await trio.sleep(0.3)

    async def _read(self, client, name, index):
        connection = await client.to(await client.leader(name, index))
        leader = self.leader(name, index)
        check(ErrorCode.NONE if leader else ErrorCode.LEADER_NOT_AVAILABLE, name)
        offset, found = leader.log.log_start_offset, []
        while True:
            part = FetchRequest.FetchPartition(partition=index, fetch_offset=offset, partition_max_bytes=1 << 20)
            topics = [FetchRequest.FetchTopic(topic=name, partitions=[part])]
            request = FetchRequest(isolation_level=1, topics=topics)
            response = await client.request(connection, request, FetchResponse, LAST_VERSION_WITH_NAMES)
            data = response.responses[0].partitions[0]
            check(data.error_code, name)
            found += without_aborted(iter_batches(data.records or b""), data.aborted_transactions)
            offset = found[-1][0].next_offset if found else offset
            if offset >= data.last_stable_offset:
                return found

    async def records(self, name, index):
        """What a read_committed consumer sees: (key, value) by offset."""
        batches = await self.read(name, index)
        start = self.leader(name, index).log.log_start_offset
        return {
            record.offset: tuple(None if part is None else bytes(part) for part in (record.key, record.value))
            for batch, is_aborted in batches
            if not is_aborted and not batch.is_control
            for record in batch.records()
            if record.offset >= start
        }


async def until_copied(source, target, names):
    """Wait until both sides rest, with the same bounds."""

    def differences():
        for place in source.places(names):
            if target.topic(place[0]) is None or not (source.is_settled(*place) and target.is_settled(*place)):
                yield f"{place} is not settled"
                continue
            one, other = source.leader(*place), target.leader(*place)
            bounds = [(e.log.log_start_offset, e.last_stable_offset, e.log.log_end_offset) for e in (one, other)]
            progress = target.progress(*place)
            if (
                bounds[0] != bounds[1]
                or progress is None
                or progress.problem
                or progress.lag_seconds
                or progress.source_end_offset != bounds[0][2]
                or target.mirror(*place).stop_reason
            ):
                yield f"{place} has {bounds[0]} and {bounds[1]}: {progress}, {target.mirror(*place)}"

    with trio.move_on_after(TIMEOUT):
        while any(differences()):  # noqa: ASYNC110 - nodes have no event for this
            await trio.sleep(0.1)
        return
    raise Violation(f"the copy does not catch up: {next(differences())}")


def play(seed, script, *, brokers=1, settings=None, trace=None):
    """Run `script(source, target)` once both clusters are ready. Raises the first failure, by itself."""
    trace = trace or Trace()
    replicas = {"transaction.state.log.replication.factor": brokers, "offsets.topic.replication.factor": brokers}
    given = {**_SETTINGS, **replicas, "transaction.state.log.min.isr": min(brokers, 2), **(settings or {})}
    shape = {"controllers": brokers, "brokers": brokers, "clients": 2, "settings": given, "both_roles": True}

    async def main():
        async with trio.open_nursery() as nursery:
            one = Cluster(seed, nursery, trace, **shape)
            other = Cluster(seed + 1_000_000, nursery, trace, cluster_id=_OTHER_ID, beside=one, **shape)
            one.start()
            other.start()
            await until(lambda: one.is_ready() and other.is_ready(), TIMEOUT, "the clusters are not ready")
            counts = await script(Site(one), Site(other))
            nursery.cancel_scope.cancel()
        return counts or Counter()

    with trace.takes_logs():
        return scheduler.run(seed, main)
