"""Random metadata records that make sense, and what must be true of the sets of partitions in an image."""

from __future__ import annotations

import random
from collections.abc import Iterable

from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import (
    NO_LEADER,
    BrokerRegistrationChangeRecord,
    ConfigRecord,
    Endpoint,
    FencingChange,
    MetadataRecord,
    PartitionChangeRecord,
    PartitionRecord,
    RegisterBrokerRecord,
    RemoveTopicRecord,
    ResourceType,
    TopicRecord,
    UnregisterBrokerRecord,
)
from barnabas.metadata.topics import PartitionImage, TopicsImage


def uuid(number: int) -> bytes:
    return number.to_bytes(16, "big")


def replay(image: MetadataImage, records: Iterable[MetadataRecord], offset: int = 0) -> MetadataImage:
    delta = MetadataDelta(image)
    for record in records:
        delta.replay(record)
    return delta.apply(offset, 1)


def topic(number: int, *leaders: int, replicas: tuple[int, ...] = (1, 2, 3), name: str = "") -> list[MetadataRecord]:
    records: list[MetadataRecord] = [TopicRecord(name=name or f"t{number}", topic_id=uuid(number))]
    for index, leader in enumerate(leaders):
        records.append(
            PartitionRecord(
                partition_id=index,
                topic_id=uuid(number),
                replicas=replicas,
                isr=replicas,
                leader=leader,
                leader_epoch=0,
                partition_epoch=0,
                directories=tuple(uuid(100 + broker) for broker in replicas),
            )
        )
    return records


def broker(number: int, **values: object) -> RegisterBrokerRecord:
    return RegisterBrokerRecord(
        broker_id=number,
        broker_epoch=10 + number,
        incarnation_id=uuid(number),
        endpoints=(Endpoint(name="PLAINTEXT", host="h", port=number),),
        log_dirs=(uuid(100 + number),),
        **values,  # type: ignore[arg-type]
    )


class RandomRecords:
    """Records that make sense one after another, drawn at random."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.topics: dict[bytes, int] = {}
        self.brokers: dict[int, int] = {}
        self.number = 0

    def next(self) -> MetadataRecord:
        makers = [self.register, self.create, self.create, self.configure]
        if self.topics:
            makers += [self.grow] * 4 + [self.change] * 6 + [self.delete]
        if self.brokers:
            makers += [self.fence, self.unregister]
        return self.random.choice(makers)()

    def register(self) -> MetadataRecord:
        number = self.random.randrange(5)
        self.brokers[number] = 10 + number
        return broker(number)

    def unregister(self) -> MetadataRecord:
        number, epoch = self.random.choice(sorted(self.brokers.items()))
        del self.brokers[number]
        return UnregisterBrokerRecord(broker_id=number, broker_epoch=epoch)

    def fence(self) -> MetadataRecord:
        number, epoch = self.random.choice(sorted(self.brokers.items()))
        return BrokerRegistrationChangeRecord(
            broker_id=number,
            broker_epoch=epoch,
            fenced=self.random.choice([FencingChange.FENCE, FencingChange.UNFENCE]),
        )

    def create(self) -> MetadataRecord:
        self.number += 1
        self.topics[uuid(self.number)] = 0
        return TopicRecord(name=f"a{self.random.choice('._-')}{self.number}", topic_id=uuid(self.number))

    def grow(self) -> MetadataRecord:
        topic_id = self.random.choice(sorted(self.topics))
        index = self.topics[topic_id]
        self.topics[topic_id] += 1
        replicas = tuple(self.random.sample(range(5), 3))
        return PartitionRecord(
            partition_id=index,
            topic_id=topic_id,
            replicas=replicas,
            isr=replicas,
            leader=self.random.choice([*replicas, NO_LEADER]),
            leader_epoch=0,
            partition_epoch=0,
            elr=self.random.choice([(), replicas[:1]]),
        )

    def change(self) -> MetadataRecord:
        topic_id = self.random.choice(sorted(self.topics))
        if not self.topics[topic_id]:
            return self.grow()
        replicas = tuple(self.random.sample(range(5), 3))
        return PartitionChangeRecord(
            partition_id=self.random.randrange(self.topics[topic_id]),
            topic_id=topic_id,
            leader=self.random.choice([-2, -1, *replicas]),
            replicas=self.random.choice([None, replicas]),
            isr=self.random.choice([None, replicas[:2]]),
            elr=self.random.choice([None, (), replicas[2:]]),
        )

    def delete(self) -> MetadataRecord:
        topic_id = self.random.choice(sorted(self.topics))
        del self.topics[topic_id]
        return RemoveTopicRecord(topic_id=topic_id)

    def configure(self) -> MetadataRecord:
        return ConfigRecord(
            resource_type=ResourceType.BROKER,
            resource_name=self.random.choice(["", "1"]),
            name=self.random.choice("ab"),
            value=self.random.choice([None, "x", "y"]),
        )


def keys(partitions: Iterable[PartitionImage]) -> list[tuple[bytes, int]]:
    return [partition.key for partition in partitions]


def check_sets(topics: TopicsImage) -> None:
    """Every bitmap holds what a scan finds."""
    everything = sorted((partition for topic in topics for partition in topic), key=lambda partition: partition.number)
    assert len({partition.number for partition in everything}) == len(everything) == topics.partitions_count
    for broker_id in range(6):
        assert keys(topics.hosted_by(broker_id)) == keys(p for p in everything if broker_id in p.replicas)
        assert keys(topics.led_by(broker_id)) == keys(p for p in everything if p.leader == broker_id)
        assert keys(topics.without_leader_on(broker_id)) == keys(
            p for p in everything if p.leader == NO_LEADER and broker_id in p.replicas
        )
    assert keys(topics.without_leader()) == keys(p for p in everything if p.leader == NO_LEADER)
    assert keys(topics.without_preferred_leader()) == keys(p for p in everything if p.leader != p.replicas[0])
    assert keys(topics.with_elr()) == keys(p for p in everything if p.elr)
    assert set(topics.led) == {p.leader for p in everything} - {NO_LEADER}
    assert set(topics.ids.items()) == {(topic.name, topic.id) for topic in topics}
    for topic in topics:
        squashed = topic.name.replace(".", "_")
        same = {other.name for other in topics if other.name.replace(".", "_") == squashed} - {topic.name}
        assert set(topics.colliding_with(topic.name)) == same
