"""Changes of a share group's state, between its coordinator and the share coordinators."""

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from barnabas.broker.groups.share_offsets import Progress, ShareOffsets
from barnabas.metadata.records import TopicRecord
from barnabas.metadata.topic_names import SHARE_STATE_TOPIC
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.list_offsets import ListOffsetsResponse
from barnabas.replicated.share_state.values import ShareKey, StateSummary
from tests.support.coordinators.fake_coordinators import FakeCoordinators
from tests.support.coordinators.share_groups import ShareHarness

AWAY = WireError(ErrorCode.COORDINATOR_NOT_AVAILABLE)


class World:
    """Also the share coordinators and the leaders. With `held`, calls wait there."""

    def __init__(self, nursery):
        self.h = ShareHarness(t=2)
        self.h.change(TopicRecord(name=SHARE_STATE_TOPIC, topic_id=b"s" * 16))
        self.coordinators = FakeCoordinators(self.h)
        self.offsets = ShareOffsets(self.coordinators, self, lambda: self.h.image, self, None, nursery.start_soon)
        self.keys = [ShareKey("g", self.h.id_of("t"), index) for index in range(2)]
        self.states, self.held, self.error = {}, None, None

    def _call(self, then, do):
        if self.held is not None:
            self.held.append(lambda: then(do()))
        else:
            then(self.error or do())

    def initialize(self, key, state_epoch, start_offset, then, finished):
        self._call(then, lambda: self.states.update({key: StateSummary(state_epoch, 0, start_offset, 0)}))

    def delete(self, key, then):
        self._call(then, lambda: self.states.pop(key, None) and None)

    def summarize(self, key, then, include_finished=False):
        self._call(then, lambda: self.states.get(key, StateSummary()))

    def release(self):
        held, self.held = self.held, None
        for call in held:
            call()

    async def request(self, leader, request):
        new = ListOffsetsResponse
        ends = [new.ListOffsetsPartitionResponse(partition_index=0, offset=100)]
        return new(topics=[new.ListOffsetsTopicResponse(name="t", partitions=ends)])

    async def beat(self, topics=None):
        """A heartbeat, and what the broker does after it."""
        answer = self.h.beat("a", topics)
        if self.h.wants_state:
            await self.offsets.initialize("g").wait()
        return self.h.told_of(answer)

    @property
    def starts(self):
        return {key.partition: state.start_offset for key, state in self.states.items()}


@pytest.fixture
async def world():
    async with trio.open_nursery() as nursery:
        yield World(nursery)


async def test_the_next_heartbeat_tries_again(world):
    world.error = AWAY
    assert [await world.beat(["t"]), await world.beat()] == [[], None]
    world.error = None
    await world.beat()
    assert (await world.beat(), world.starts) == (["t0", "t1"], {0: -1, 1: -1})


async def test_a_deletion_does_not_overtake_an_initialisation(world):
    world.held = []
    world.h.beat("a", ["t"])
    world.offsets.initialize("g")
    await wait_all_tasks_blocked()
    world.h.beat("a", epoch=-1)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(world.offsets.delete, "g", None)
        await wait_all_tasks_blocked()
        assert len(world.held) == 2
        world.release()
    assert (world.states, world.h.group.stored.topics) == ({}, set())


async def test_a_reset_fails_if_the_coordinator_moves_before_it_is_recorded(world):
    async def move():
        await wait_all_tasks_blocked()
        world.coordinators.all[0].error = ErrorCode.NOT_COORDINATOR
        world.release()

    world.held = []
    async with trio.open_nursery() as nursery:
        nursery.start_soon(move)
        with pytest.raises(WireError, match="NOT_COORDINATOR"):
            await world.offsets.alter("g", {(world.h.id_of("t"), 0): 5})
    assert not world.h.group.stored.initialized


async def test_state_that_was_lost_is_made_again_but_state_that_cannot_be_read_is_left(world):
    await world.beat(["t"])
    del world.states[world.keys[1]]
    world.h.reload()
    world.error = AWAY
    await world.beat()
    assert not world.h.group.stored.initializing
    world.error = None
    for _ in range(2):
        world.h.advance(30)
        await world.beat()
    assert world.starts == {0: -1, 1: 0}


async def test_the_lag_leaves_out_what_is_done(world):
    world.states = dict.fromkeys(world.keys, StateSummary(1, 4, 60, 15))
    found = await world.offsets.progress([*world.keys, ShareKey("g", world.h.id_of("t"), 2)])
    assert list(found) == world.keys
    assert found[world.keys[0]] == Progress(60, 4, 25)
    assert found[world.keys[1]].error.code is ErrorCode.LEADER_NOT_AVAILABLE
    world.error = AWAY
    assert await world.offsets.progress(world.keys[:1]) == {world.keys[0]: Progress(error=AWAY)}
