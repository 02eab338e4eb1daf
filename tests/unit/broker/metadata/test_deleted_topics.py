"""The loader reports a deletion before it publishes it, and never takes a restored log's silence for one."""

from contextlib import nullcontext

import pytest

from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.metadata.loader import DeletedTopic, MetadataLoader
from barnabas.metadata.records import ConfigRecord, RemoveTopicRecord, ResourceType
from barnabas.runtime.failure import NodeFailure
from tests.unit.broker.metadata.test_metadata_cache import BROKER, PARTITION, TOPIC, batch

TIERED = ConfigRecord(
    resource_type=int(ResourceType.TOPIC), resource_name="t", name="remote.storage.enable", value="true"
)
DELETED = {TOPIC.topic_id: DeletedTopic("t", frozenset({"remote.storage.enable"}))}


def watched():
    cache, told = MetadataCache(), []
    loader = MetadataLoader(cache)
    loader.on_deleted = lambda topics: told.append((topics, cache.image.offset))
    return loader, told


def test_a_topic_that_is_made_and_deleted_in_one_step_is_reported():
    loader, told = watched()
    loader.committed([batch(0, BROKER)])
    loader.committed([batch(1, TOPIC, PARTITION, TIERED, RemoveTopicRecord(topic_id=TOPIC.topic_id))])
    assert told == [(DELETED, 0)]


@pytest.mark.parametrize(("epochs", "expected"), [([(1, 0)], [(DELETED, 3)]), ([(1, 0), (9, 1)], [])])
def test_a_snapshot_deletes_only_if_it_continues_the_log(epochs, expected):
    loader, told = watched()
    loader.committed([batch(0, BROKER, TOPIC, PARTITION, TIERED)])
    source = MetadataLoader(MetadataCache())
    source.committed([batch(0, *[BROKER] * 6)])
    end, records = source.snapshots.take(epochs)
    with nullcontext() if expected else pytest.raises(NodeFailure, match="restored"):
        loader.snapshots.read(end, list(records))()
    assert told == expected
