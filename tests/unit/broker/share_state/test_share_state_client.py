"""Calls find their coordinator, are joined, and are repeated while it moves."""

from __future__ import annotations

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.broker.share_state import wire
from barnabas.broker.share_state.client import ShareStateClient
from barnabas.metadata.records import PartitionChangeRecord
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.share_state.calls import Write
from barnabas.replicated.share_state.values import ACKNOWLEDGED, ShareKey, StateBatch, StateWrite
from tests.support.nodes.metadata_images import ImageSource, topic

JOBS = topic("jobs", 1, 1)
KEY, OTHER = (ShareKey("workers", JOBS[0].topic_id, index) for index in range(2))
STATES = "__share_group_state"
TIMEOUT = 30.0


class Brokers:
    """Broker 1 with its client. A coordinator on another broker takes a second."""

    def __init__(self, nursery, leader):
        self.source = ImageSource(*JOBS, *([] if leader is None else topic(STATES, leader)))
        self.asked, self.errors, self.outcomes, self.creations = [], [], [], 0
        self.client = ShareStateClient(
            1,
            lambda: self.source.cache.image,
            self,
            self,
            self.create,
            spawn=nursery.start_soon,
            clock=trio.current_time,
            timeout_seconds=TIMEOUT,
        )

    def acknowledge(self, offset, key=KEY, leader_epoch=0):
        self.client.write(key, change(offset, offset, leader_epoch), self.outcomes.append)

    async def create(self):
        self.creations += 1

    def partition_of(self, key):
        return 0

    def submit(self, call, then):
        self.asked.append((1, [call]))
        then(self.errors.pop(0) if self.errors else None)

    async def request(self, broker_id, message):
        calls = wire.calls_in(message)
        self.asked.append((broker_id, calls))
        await trio.sleep(1)
        outcome = self.errors.pop(0) if self.errors else None
        if isinstance(outcome, PeerUnavailable):
            raise outcome
        return wire.response_for(message.API_KEY, {call.key: outcome for call in calls})


def change(first, last, leader_epoch=0):
    return StateWrite(1, leader_epoch, 0, 0, [StateBatch(first, last, ACKNOWLEDGED, 1)])


async def test_a_coordinator_on_this_broker_is_called_at_once(autojump_clock, nursery):
    brokers = Brokers(nursery, leader=1)
    brokers.acknowledge(5)
    assert (brokers.asked, brokers.outcomes) == ([(1, [Write(KEY, change(5, 5))])], [None])


async def test_waiting_writes_become_one_request_but_keep_their_epochs(autojump_clock):
    async with trio.open_nursery() as nursery:
        brokers = Brokers(nursery, leader=2)
        brokers.acknowledge(1)
        await wait_all_tasks_blocked()
        brokers.acknowledge(2)
        brokers.acknowledge(7, leader_epoch=1)
        brokers.acknowledge(9, OTHER)
        brokers.acknowledge(3)
    assert [calls for _, calls in brokers.asked] == [
        [Write(KEY, change(1, 1))],
        [Write(KEY, change(2, 3)), Write(OTHER, change(9, 9))],
        [Write(KEY, change(7, 7, leader_epoch=1))],
    ]
    assert brokers.outcomes == [None] * 5


@pytest.mark.parametrize(
    "error",
    [
        WireError(ErrorCode.NOT_COORDINATOR),
        WireError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS),
        WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        PeerUnavailable("gone"),
    ],
    ids=str,
)
async def test_a_call_is_repeated_after_a_passing_error(autojump_clock, error):
    async with trio.open_nursery() as nursery:
        brokers = Brokers(nursery, leader=2)
        brokers.errors = [error, error]
        brokers.acknowledge(1)
    assert (len(brokers.asked), brokers.outcomes) == (3, [None])


@pytest.mark.parametrize(
    ("key", "code"),
    [(KEY, ErrorCode.FENCED_LEADER_EPOCH), (ShareKey("g", bytes(16), 0), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)],
)
async def test_other_errors_are_final(autojump_clock, key, code):
    async with trio.open_nursery() as nursery:
        brokers = Brokers(nursery, leader=2)
        brokers.errors = [WireError(code)]
        brokers.acknowledge(1, key)
    assert (len(brokers.asked), [each.code for each in brokers.outcomes]) == (1, [code])


async def test_a_call_does_not_wait_behind_a_request_to_the_old_coordinator(autojump_clock, nursery):
    brokers = Brokers(nursery, leader=2)
    brokers.acknowledge(1)
    await wait_all_tasks_blocked()
    brokers.acknowledge(2)
    states = brokers.source.cache.image.topics.by_name(STATES)
    brokers.source.replay(PartitionChangeRecord(topic_id=states.id, partition_id=0, leader=1))
    brokers.client.leaders_changed()
    assert (brokers.asked[-1], brokers.outcomes) == ((1, [Write(KEY, change(2, 2))]), [None])


async def test_the_first_calls_create_the_topic_once(autojump_clock):
    async with trio.open_nursery() as nursery:
        brokers = Brokers(nursery, leader=None)
        brokers.acknowledge(1)
        brokers.acknowledge(2)
        await trio.sleep(0.5)
        brokers.source.replay(*topic(STATES, 1))
    assert (brokers.creations, brokers.outcomes) == (1, [None, None])


async def test_a_call_is_given_up_in_time_and_names_the_setting_that_keeps_the_topic_from_being_created(autojump_clock):
    async with trio.open_nursery() as nursery:
        brokers = Brokers(nursery, leader=None)
        brokers.acknowledge(1)
        await trio.sleep(TIMEOUT + 1)
        [error] = brokers.outcomes
    assert error.code is ErrorCode.COORDINATOR_NOT_AVAILABLE
    assert "share.coordinator.state.topic.replication.factor" in error.message
