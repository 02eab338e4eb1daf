"""The newest image, and who is told of it."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.metadata.loader import MetadataLoader, whole_image_delta
from barnabas.metadata.records import (
    Endpoint,
    MetadataRecord,
    MetadataRecordError,
    PartitionRecord,
    RegisterBrokerRecord,
    RemoveTopicRecord,
    TopicRecord,
    encode_record,
)
from barnabas.metadata.topics_delta import LocalChanges
from barnabas.raft.log_view import EpochOffset
from barnabas.server.quorum.committed_batch import CommittedBatch

TOPIC = TopicRecord(name="t", topic_id=b"t" * 16)
PARTITION = PartitionRecord(
    partition_id=0, topic_id=b"t" * 16, replicas=(1,), isr=(1,), leader=1, leader_epoch=0, partition_epoch=0
)
BROKER = RegisterBrokerRecord(
    broker_id=1,
    broker_epoch=5,
    incarnation_id=bytes(16),
    endpoints=(Endpoint(name="PLAINTEXT", host="h", port=1),),
    fenced=False,
)


def batch(base_offset: int, *records: MetadataRecord) -> CommittedBatch:
    values = [memoryview(encode_record(record)) for record in records]
    return CommittedBatch(base_offset, base_offset + max(len(values), 1) - 1, 1, 0, values)


def test_images_follow_the_batches() -> None:
    cache = MetadataCache()
    told: list[tuple[int, bool]] = []
    cache.subscribe(lambda image, delta: told.append((image.offset, bool(delta.topics))))
    loader = MetadataLoader(cache)
    loader.committed([batch(0), batch(1, TOPIC, PARTITION)])
    loader.committed([batch(3)])  # a control batch: the offset moves, and nothing else
    assert told == [(2, True), (3, False)]
    assert cache.image.topics.by_name("t") is not None


def test_a_broken_record_stops_the_loading() -> None:
    loader = MetadataLoader(MetadataCache())
    with pytest.raises(MetadataRecordError):
        loader.committed([batch(0, RemoveTopicRecord(topic_id=b"x" * 16))])


def test_the_whole_image_as_a_delta() -> None:
    cache = MetadataCache()
    MetadataLoader(cache).committed([batch(0, TOPIC, PARTITION, BROKER)])
    delta = whole_image_delta(cache.image)
    assert [partition.index for partition in delta.topics.local_changes(1).leaders] == [0]
    assert delta.apply(2, 1) == cache.image


def test_views_last_until_brokers_change() -> None:
    cache = MetadataCache()
    loader = MetadataLoader(cache)
    loader.committed([batch(0, BROKER)])
    view = cache.view("PLAINTEXT")
    loader.committed([batch(1, TOPIC, PARTITION)])
    assert cache.view("PLAINTEXT") is view
    loader.committed([batch(3, BROKER)])
    assert cache.view("PLAINTEXT") is not view


def test_a_snapshot_changes_exactly_what_differs() -> None:
    source, cache = MetadataCache(), MetadataCache()
    deleted, new = (TopicRecord(name=name, topic_id=name.encode() * 16) for name in ("d", "n"))
    partitions = [replace(PARTITION, topic_id=topic.topic_id) for topic in (deleted, new)]
    moved = replace(PARTITION, leader=-1, leader_epoch=1, partition_epoch=1)
    old = MetadataLoader(cache)
    old.committed([batch(0, BROKER, TOPIC, PARTITION, deleted, partitions[0])])
    MetadataLoader(source).committed([batch(0, BROKER, TOPIC, moved, new, partitions[1], BROKER, BROKER)])
    taken = MetadataLoader(source).snapshots.take([(1, 0), (9, 7)])
    assert taken is not None
    end, records = taken
    assert end == EpochOffset(1, 7)
    told: list[LocalChanges] = []
    cache.subscribe(lambda image, delta: told.append(delta.topics.local_changes(1)))
    old.snapshots.read(end, list(records))()
    assert cache.image == source.image
    assert (cache.image.offset, cache.image.log_epochs.epochs) == (6, (1,))
    (changes,) = told
    assert [state.topic_id for state in changes.leaders] == [new.topic_id]
    assert [state.topic_id for state in changes.followers] == [TOPIC.topic_id]
    assert [state.topic_id for state in changes.deleted] == [deleted.topic_id]
    assert old.deleted_name(deleted.topic_id) == "d"


def test_a_snapshot_that_is_older_than_what_other_brokers_sent_changes_nothing() -> None:
    cache = MetadataCache()
    loader = MetadataLoader(cache)
    loader.committed([batch(0, BROKER)])
    taken = loader.snapshots.take([(1, 0)])
    assert taken is not None
    take_over = loader.snapshots.read(taken[0], list(taken[1]))
    loader.committed([batch(1, TOPIC, PARTITION)])
    take_over()
    assert cache.image.topics.by_name("t") is not None
    assert (cache.image.offset, cache.image.log_epochs.epochs) == (2, (1,))
