"""Drawn requests get the same responses, whether their client pipelines them or waits for each response."""

from __future__ import annotations

import random

import trio

from barnabas.client.admin import Admin, NewTopic
from barnabas.client.coordinator import Coordinator, CoordinatorKind
from barnabas.client.network.connection import connect
from barnabas.protocol.messages.create_partitions import CreatePartitionsRequest as Grow
from barnabas.protocol.messages.create_topics import CreateTopicsRequest as Create
from barnabas.protocol.messages.delete_groups import DeleteGroupsRequest
from barnabas.protocol.messages.delete_records import DeleteRecordsRequest as Trim
from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest
from barnabas.protocol.messages.describe_configs import DescribeConfigsRequest as Describe
from barnabas.protocol.messages.fetch import FetchRequest as Fetch
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest as Alter
from barnabas.protocol.messages.list_offsets import ListOffsetsRequest as ListOffsets
from barnabas.protocol.messages.metadata import MetadataRequest as Metadata
from barnabas.protocol.messages.offset_commit import OffsetCommitRequest as Commit
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest as Committed
from barnabas.protocol.messages.produce import ProduceRequest as Produce
from barnabas.protocol.records.builder import BatchBuilder
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import CONTROLLER_PORT, START_MS, Violation

REQUESTS = 80
TIMEOUT_MS = 30_000
TOPIC_RESOURCE = 2


class Requests:
    """Each method draws a request, and returns it with its version. The first of `brokers` leads all partitions."""

    def __init__(self, rng, brokers):
        self.rng, self.brokers = rng, brokers

    def topic(self):
        return self.rng.choice("ab")

    def create(self):
        replicas = Create.CreatableReplicaAssignment(partition_index=0, broker_ids=self.brokers)
        topic = Create.CreatableTopic(
            name=self.topic(), num_partitions=-1, replication_factor=-1, assignments=[replicas]
        )
        return Create(topics=[topic], timeout_ms=TIMEOUT_MS), 4

    def delete(self):
        return DeleteTopicsRequest(topic_names=[self.topic()], timeout_ms=TIMEOUT_MS), 5

    def grow(self):
        replicas = Grow.CreatePartitionsAssignment(broker_ids=self.brokers)
        topic = Grow.CreatePartitionsTopic(name=self.topic(), count=self.rng.randint(2, 3), assignments=[replicas])
        return Grow(topics=[topic], timeout_ms=TIMEOUT_MS), 3

    def alter(self):
        setting = Alter.AlterableConfig(name="max.message.bytes", value=str(self.rng.randrange(400)))
        topic = Alter.AlterConfigsResource(resource_type=TOPIC_RESOURCE, resource_name=self.topic(), configs=[setting])
        return Alter(resources=[topic]), 1

    def describe(self):
        topic = Describe.DescribeConfigsResource(
            resource_type=TOPIC_RESOURCE, resource_name=self.topic(), configuration_keys=["max.message.bytes"]
        )
        return Describe(resources=[topic]), 4

    def metadata(self):
        return Metadata(topics=[Metadata.MetadataRequestTopic(name=self.topic())]), 0

    def produce(self):
        batch = BatchBuilder()
        batch.append(START_MS, None, self.rng.randbytes(20))
        data = Produce.PartitionProduceData(index=0, records=batch.build())
        topic = Produce.TopicProduceData(name=self.topic(), partition_data=[data])
        return Produce(acks=-1, timeout_ms=TIMEOUT_MS, topic_data=[topic]), 9

    def fetch(self):
        partition = Fetch.FetchPartition(fetch_offset=self.rng.randrange(3), partition_max_bytes=1000)
        topic = Fetch.FetchTopic(topic=self.topic(), partitions=[partition])
        return Fetch(max_wait_ms=50, min_bytes=1, topics=[topic]), 11

    def trim(self):
        topic = Trim.DeleteRecordsTopic(name=self.topic(), partitions=[Trim.DeleteRecordsPartition(offset=-1)])
        return Trim(topics=[topic], timeout_ms=TIMEOUT_MS), 2

    def list_offsets(self):
        partition = ListOffsets.ListOffsetsPartition(timestamp=self.rng.choice([-1, -2]))
        topic = ListOffsets.ListOffsetsTopic(name=self.topic(), partitions=[partition])
        return ListOffsets(replica_id=-1, topics=[topic]), 3

    def commit(self):
        partition = Commit.OffsetCommitRequestPartition(committed_offset=self.rng.randrange(100))
        return Commit(group_id="g", topics=[Commit.OffsetCommitRequestTopic(name="kept", partitions=[partition])]), 8

    def committed(self):
        return Committed(groups=[Committed.OffsetFetchRequestGroup(group_id="g", topics=None)]), 8

    def delete_group(self):
        return DeleteGroupsRequest(groups_names=["g"]), 2

    def drawn(self, *, for_broker):
        kinds = [self.create, self.create, self.delete, self.grow, self.alter]
        if for_broker:
            kinds += [self.describe, self.metadata, self.produce, self.produce, self.fetch, self.trim]
            kinds += [self.list_offsets, self.commit, self.committed, self.delete_group]
        requests = []
        while len(requests) < REQUESTS:
            draw = self.rng.choice(kinds)
            requests += [draw() for _ in range(self.rng.choice([1, 1, 1, 3]))]
        return requests


def responses(seed, *, pipelined):
    """From the broker that coordinates the group, and then from the controller."""
    received = []

    async def exchange(connection, requests):
        replies = (connection.send(*request) for request in requests)
        for reply in list(replies) if pipelined else replies:
            received.append(await reply.wait())

    async def script(cluster):
        cluster.start()
        await until(cluster.is_ready, 60, "the cluster is not ready")
        async with cluster.client("client-0") as client, trio.open_nursery() as nursery:
            await Admin(client).create_topics([NewTopic("kept", 1, 1)])
            node = await Coordinator(client, CoordinatorKind.GROUP, "g").find()
            others = [broker.id for broker in cluster.brokers if broker.id != node.id]
            requests, broker = Requests(random.Random(seed), [node.id, *others]), await client.to(node)
            for _ in range(100):
                if not (await broker.request(*requests.committed())).groups[0].error_code:
                    break
                await trio.sleep(0.1)
            await exchange(broker, requests.drawn(for_broker=True))
            network, host = cluster.network.at("client-0"), cluster.active_controller().host
            controller = await connect(network, host, CONTROLLER_PORT, "test", nursery=nursery)
            await exchange(controller, requests.drawn(for_broker=False))
            controller.close()

    settings = {"offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 2}
    play(seed, script, controllers=1, brokers=2, settings={**settings, "auto.create.topics.enable": False})
    return received


def run(seed):
    pairs = zip(responses(seed, pipelined=True), responses(seed, pipelined=False), strict=True)
    for number, (got, expected) in enumerate(pairs):
        if got != expected:
            raise Violation(f"request {number} has another result if it is pipelined: {got}, not {expected}")
