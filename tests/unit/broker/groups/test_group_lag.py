"""The lags of groups: what was committed, held against where the partitions end."""

from __future__ import annotations

from functools import partial
from itertools import product
from types import SimpleNamespace

import pytest
import trio
import trio.testing

from barnabas.broker.groups import lag, partition_ends
from barnabas.broker.groups.lag import GroupLags, Position, consumer_positions, lags_of, largest
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import EMPTY_IMAGE
from barnabas.metadata.records import PartitionRecord, TopicRecord
from barnabas.protocol.lag import span_of
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.messages.list_offsets import ListOffsetsResponse
from barnabas.protocol.messages.offset_commit_key import OffsetCommitKey
from barnabas.protocol.messages.offset_commit_value import OffsetCommitValue
from barnabas.replicated.groups.config import GroupConfig
from barnabas.replicated.groups.machine import GroupCoordinator
from barnabas.replicated.records import Record
from tests.support.turns import Steps

EPOCHS = {"leader_epoch": 0, "partition_epoch": 0}


def at(group, partition, offset, end):
    place = ("orders", partition)
    return Position(group, place, offset), None if end is None else span_of(place, offset, 0, end)


def test_lags_of_a_topics_partitions_add_up() -> None:
    spans = [at("billing", 0, 90, 100), at("billing", 1, None, 7), at("audit", 0, 101, 100)]
    assert lags_of(spans, {}) == ({("billing", "orders"): 17, ("audit", "orders"): 0}, 0)


def test_a_sum_that_lacks_a_partition_is_counted_and_never_zero() -> None:
    assert lags_of([at("billing", 0, 90, None), at("billing", 1, 5, 7)], {}) == ({("billing", "orders"): 2}, 1)
    assert lags_of([at("billing", 0, 90, None), at("billing", 1, 7, 7)], {}) == ({}, 1)


def test_the_largest_lags_are_shown() -> None:
    lags = {(f"group-{number}", "orders"): number for number in range(100)}
    assert largest(lags, 100) == lags
    assert largest(lags, 2) == {("group-99", "orders"): 99, ("group-98", "orders"): 98}
    assert largest(lags, 0) == {}


def test_long_names_leave_room_for_fewer() -> None:
    lags = {("g" * 250, "orders"): 3, ("audit", "orders"): 2, ("billing", "orders"): 1}
    assert list(largest(lags, 3)) == [("g" * 250, "orders"), ("audit", "orders"), ("billing", "orders")]
    assert list(largest(lags, 2)) == [("audit", "orders")]


class Leader:
    """Every partition has the offsets 0 to 999."""

    def __init__(self):
        self.fetched, self.most_listed = [], 0

    async def request(self, leader, request, version=None):
        await trio.lowlevel.checkpoint()
        (topic,) = request.topics
        if isinstance(request, FetchRequest):
            self.fetched += [(each.partition, each.fetch_offset) for each in topic.partitions]
            return FetchResponse()
        self.most_listed = max(self.most_listed, len(topic.partitions))
        new = ListOffsetsResponse.ListOffsetsPartitionResponse
        found = [new(partition_index=it.partition_index, offset=1000 * (it.timestamp == -1)) for it in topic.partitions]
        return ListOffsetsResponse(
            topics=[ListOffsetsResponse.ListOffsetsTopicResponse(name="orders", partitions=found)]
        )


async def measured(groups, partitions):
    """Group n has committed n. Returns the lags on the page, and the leader."""
    delta, topic_id = MetadataDelta(EMPTY_IMAGE), b"o" * 16
    delta.replay(TopicRecord(name="orders", topic_id=topic_id))
    for index in range(partitions):
        delta.replay(PartitionRecord(partition_id=index, topic_id=topic_id, replicas=[1], isr=[1], leader=1, **EPOCHS))
    cache, leader = SimpleNamespace(image=delta.apply(1, 1)), Leader()
    machine = GroupCoordinator(GroupConfig(), lambda: cache.image, str)
    for number, index in product(range(groups), range(partitions)):
        key = OffsetCommitKey(group=str(number), topic="orders", partition=index)
        machine.replay([Record(key, OffsetCommitValue(offset=number))], 0, 0)
    coordinators = SimpleNamespace(shards=lambda: iter([SimpleNamespace(machine=machine)]))
    lags = GroupLags(
        partial(consumer_positions, coordinators, cache, lambda: 0), cache, leader, trio.current_time, groups
    )
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lags.run)
        lags.read()
        await trio.testing.wait_all_tasks_blocked()
        nursery.cancel_scope.cancel()
    return lags.read(), leader


@pytest.mark.parametrize("step", ["Position", "span_of", "unread_in"])
async def test_many_groups_are_measured_in_portions(mock_clock, monkeypatch, step):
    steps = Steps()
    monkeypatch.setattr(lag, step, steps.counted(getattr(lag, step)))
    shown, _ = await measured(groups=900, partitions=2)
    assert shown == {(str(number), "orders"): 2 * (1000 - number) for number in range(900)}
    assert steps.most_in_a_turn < 2 * 300


async def test_only_the_spans_that_can_be_fetched_are_sorted_and_those_are_the_shortest(mock_clock, monkeypatch):
    given, count = [], partition_ends.count_records
    monkeypatch.setattr(
        partition_ends, "count_records", lambda spans, *more: given.extend(spans) or count(spans, *more)
    )
    _, leader = await measured(groups=300, partitions=2)
    assert sorted(leader.fetched) == list(product(range(2), range(300 - 64, 300)))
    assert len(given) == len(leader.fetched)


async def test_a_leader_is_asked_for_a_limited_number_of_partitions_at_once(mock_clock):
    shown, leader = await measured(groups=1, partitions=1200)
    assert shown == {("0", "orders"): 1200 * 1000}
    assert leader.most_listed <= 500
