""" "Latest" decides only where a group first starts. Partitions that appear later are read from their beginning."""

import re

import pytest
import trio

from barnabas.client import OffsetAndMetadata, Producer
from tests.simulation.client import added_partitions as stories
from tests.simulation.client.added_partitions import run


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize(
    "story",
    [
        stories.running_group_without_commits,
        stories.stopped_group,
        stories.group_that_commits_only_its_old_partitions,
        stories.group_that_never_committed_an_old_partition,
        stories.group_of_another_client,
    ],
)
def test_a_topic_grows_under(story, protocol):
    run(story, protocol=protocol)


def test_a_member_without_partitions_sees_the_topic_grow():
    async def story(shop):
        settings = {"enable_auto_commit": False, "partition_assignment_strategy": ["cooperative-sticky"]}
        async with shop.member(**settings) as one, shop.member(**settings) as two, shop.member(**settings) as three:
            await trio.sleep(30)
            [idle] = [member for member in (one, two, three) if not member.assignment]
            await shop.grow()
            await shop.joined(idle, 1)
            await shop.expect(idle, *(number for _, number in idle.assignment))

    run(story)


@pytest.mark.parametrize("topics", [["t", "u"], re.compile("[tu]")], ids=["names", "pattern"])
def test_a_topic_that_is_created_after_the_subscription_is_read_from_its_beginning(topics):
    async def story(shop):
        async with shop.member(topics=topics) as consumer:
            await shop.joined(consumer)
            await shop.create("u", b"new")
            await shop.expect(consumer, 0, 1)

    run(story)


def test_a_topic_that_joins_the_subscription_starts_at_its_end():
    async def story(shop):
        async with shop.member() as consumer:
            await shop.joined(consumer)
            await shop.create("u", b"old")
            consumer.subscribe(re.compile("[tu]"))
            await shop.joined(consumer, 4)
            await shop.expect(consumer)

    run(story)


def test_a_transaction_records_the_partitions_too():
    async def story(shop):
        async with (
            shop.member(enable_auto_commit=False) as consumer,
            Producer(shop.client, transactional_id="x") as producer,
        ):
            await shop.joined(consumer)
            async with producer.transaction():
                await producer.send_offsets(consumer)
        await shop.grow()
        async with shop.member() as consumer:
            await shop.expect(consumer, 2, 3)

    run(story)


def test_partitions_that_are_assigned_by_hand_follow_the_same_rule():
    async def story(shop):
        async with shop.member(topics=None) as consumer:
            await consumer.assign([("t", 0)])
        await shop.grow()
        async with shop.member(topics=None) as consumer:
            await consumer.assign([("t", 1), ("t", 2)])
            await shop.expect(consumer, 2)

    run(story)


def test_programs_read_back_the_metadata_that_they_committed():
    async def story(shop):
        offsets = {("t", 0): OffsetAndMetadata(1, "mine"), ("t", 1): OffsetAndMetadata(1)}
        async with shop.member(enable_auto_commit=False) as consumer:
            await shop.joined(consumer)
            await consumer.commit(offsets)
            assert await consumer.committed(offsets) == offsets
        assert await shop.admin.group_offsets("g") == offsets
        await shop.grow()
        async with shop.member() as consumer:
            await shop.expect(consumer, 2, 3)

    run(story)
