"""The four small requests whose CPU the benchmarks compare, as a client sends them again and again."""

import itertools
import time

from barnabas.protocol.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from barnabas.protocol.messages.fetch import FetchRequest
from barnabas.protocol.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from barnabas.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from barnabas.protocol.messages.produce import ProduceRequest, ProduceResponse
from barnabas.protocol.records.builder import build_batch

PARTITIONS = 12


class SmallRequests:
    """Sends them to a new topic. Each method but `send_fetch` returns whether the broker accepted the request."""

    def __init__(self, wire, topic, assignment=(1,)):
        self._wire, self._topic = wire, topic
        self._sequence, self._offsets, self.end = 0, itertools.count(), 0
        new = CreateTopicsRequest
        places = [
            new.CreatableReplicaAssignment(partition_index=n, broker_ids=[*assignment]) for n in range(PARTITIONS)
        ]
        wanted = new.CreatableTopic(name=topic, num_partitions=-1, replication_factor=-1, assignments=places)
        [made] = wire.ask(new(topics=[wanted], timeout_ms=60_000), 7, CreateTopicsResponse).topics
        assert not made.error_code, made
        self._topic_id = made.topic_id
        wire.ask(FindCoordinatorRequest(key=topic), 3, FindCoordinatorResponse)

    def produce_one(self):
        return self._produce([0])

    def produce_to_all(self):
        """With idempotence, as Java's producer does by default."""
        is_accepted = self._produce(range(PARTITIONS), producer_id=7, producer_epoch=0, base_sequence=self._sequence)
        self._sequence += is_accepted
        return is_accepted

    def _produce(self, partitions, **producer):
        batch = build_batch([(round(time.time() * 1000), None, bytes(100))], **producer)
        data = [ProduceRequest.PartitionProduceData(index=index, records=batch) for index in partitions]
        topic = ProduceRequest.TopicProduceData(topic_id=self._topic_id, partition_data=data)
        response = self._wire.ask(ProduceRequest(acks=-1, timeout_ms=60_000, topic_data=[topic]), 13, ProduceResponse)
        answers = response.responses[0].partition_responses
        self.end = max(self.end, answers[0].base_offset + 1)
        return not any(each.error_code for each in answers)

    def send_fetch(self, consumer):
        """It waits at the end of partition 0. Like librdkafka's, it has no session."""
        partition = FetchRequest.FetchPartition(
            current_leader_epoch=0, fetch_offset=self.end, partition_max_bytes=1 << 20
        )
        topic = FetchRequest.FetchTopic(topic_id=self._topic_id, partitions=[partition])
        consumer.send_message(FetchRequest(max_wait_ms=60_000, min_bytes=1, isolation_level=1, topics=[topic]), 16)

    def commit(self):
        new = OffsetCommitRequest
        partitions = [
            new.OffsetCommitRequestPartition(partition_index=index, committed_offset=next(self._offsets))
            for index in range(3)
        ]
        topic = new.OffsetCommitRequestTopic(name=self._topic, partitions=partitions)
        response = self._wire.ask(new(group_id=self._topic, topics=[topic]), 9, OffsetCommitResponse)
        return not any(each.error_code for each in response.topics[0].partitions)
