"""The share coordinator's machine, on a log in a list that is pruned as the machine says."""

from __future__ import annotations

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.broker.share_state.wire import calls_in, request_for
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.records import RemoveTopicRecord
from barnabas.protocol import codec
from barnabas.protocol.errors import ErrorCode
from barnabas.replicated.records import SHARE_STATES
from barnabas.replicated.share_state.batches import combine, joined, merge_into
from barnabas.replicated.share_state.calls import Delete, Initialize, Read, Summarize, Write
from barnabas.replicated.share_state.machine import ShareCoordinator, ShareStateConfig
from barnabas.replicated.share_state.values import (
    ACKNOWLEDGED,
    AVAILABLE,
    ShareKey,
    ShareState,
    StateBatch,
    StateSummary,
    StateWrite,
)
from tests.support.nodes.metadata_images import ImageSource, topic

JOBS = topic("jobs", 1, 1, 1)
KEYS = [ShareKey("workers", JOBS[0].topic_id, index) for index in range(3)]
KEY = KEYS[0]
PRUNER, CALLER = object(), object()


class Coordinator:
    def __init__(self, **config):
        self.source = ImageSource(*JOBS)
        self.config = ShareStateConfig(**config)
        self.log, self.start, self.now = [], 0, 0.0
        self.load()

    def load(self):
        self.machine = ShareCoordinator(self.config, lambda: self.source.cache.image, PRUNER)
        for offset in range(self.start, len(self.log)):
            self.machine.replay([SHARE_STATES.decode(*self.log[offset])], offset, 0)
        self.machine.loaded(self.now, 0)

    def ask(self, call):
        [(_, outcome)] = self.carry_out(self.machine.handle(call, CALLER, 0))
        self.wait(0)
        return outcome

    def write(self, start, *batches, key=KEY, state_epoch=1, leader_epoch=0):
        return self.ask(Write(key, StateWrite(state_epoch, leader_epoch, start, 0, batches)))

    def wait(self, seconds):
        end = self.now + seconds
        while (deadline := self.machine.next_deadline()) <= end:
            self.now = max(self.now, deadline)
            for _, start in self.carry_out(self.machine.handle_deadline(self.now, 0)):
                self.start = start
        self.now = end

    def carry_out(self, decision):
        if decision.records:
            self.log += map(SHARE_STATES.encode, decision.records)
            self.machine.replay(decision.records, len(self.log) - 1, 0)
        return decision.reply


@pytest.fixture
def coordinator():
    made = Coordinator()
    made.ask(Initialize(KEY, 1, 0))
    return made


# Batches

BATCHES = st.lists(
    st.builds(
        lambda first, length, state, count: StateBatch(first, first + length, state, count),
        st.integers(0, 30),
        st.integers(0, 8),
        st.sampled_from([0, 2, 3, 4]),
        st.integers(1, 3),
    ),
    max_size=6,
)
WRITES = st.builds(StateWrite, st.just(1), st.just(0), st.integers(0, 20), st.integers(0, 5), BATCHES)


def by_offset(batches, start=0):
    found = {}
    for batch in batches:
        for offset in range(max(start, batch.first_offset), batch.last_offset + 1):
            found[offset] = max(found.get(offset, ()), (batch.delivery_count, batch.delivery_state))
    return found


@given(BATCHES, BATCHES, st.integers(0, 20))
def test_batches_combine_as_single_offsets_would(before, written, start):
    stored = combine(before, 0)
    merge_into(stored, written, start)
    assert by_offset(stored) == by_offset(before + written, start)
    assert stored == combine(before + written, start)
    for one, other in pairwise(stored):
        is_alike = (one.delivery_state, one.delivery_count) == (other.delivery_state, other.delivery_count)
        assert other.first_offset - one.last_offset >= 1 + is_alike


@given(st.lists(WRITES, min_size=1, max_size=5))
def test_writes_may_be_reordered_repeated_and_joined(writes):
    def result(order):
        coordinator = Coordinator(updates_per_snapshot=2)
        for call in (Initialize(KEY, 1, 0), *(Write(KEY, each) for each in order)):
            assert coordinator.ask(call) is None
        return coordinator.ask(Read(KEY, 0)), coordinator.ask(Summarize(KEY))

    assert result(writes) == result(writes[::-1] * 2) == result([joined(writes)])


# Epochs


def test_a_leader_that_reads_fences_the_earlier_ones_even_after_a_restart(coordinator):
    assert coordinator.ask(Read(KEY, 4)) == ShareState(1, 0, ())
    coordinator.load()
    assert coordinator.write(9, leader_epoch=3).code is ErrorCode.FENCED_LEADER_EPOCH
    assert coordinator.ask(Read(KEY, 3)).code is ErrorCode.FENCED_LEADER_EPOCH
    assert coordinator.ask(Summarize(KEY)) == StateSummary(1, 4, 0, 0)


def test_a_new_initialisation_fences_whoever_read_before(coordinator):
    coordinator.write(5, StateBatch(7, 7, ACKNOWLEDGED, 1))
    coordinator.ask(Initialize(KEY, 2, 3))
    assert coordinator.write(9).code is ErrorCode.FENCED_STATE_EPOCH
    assert coordinator.ask(Initialize(KEY, 1, 0)).code is ErrorCode.FENCED_STATE_EPOCH
    assert coordinator.ask(Read(KEY, 0)) == ShareState(2, 3, ())


def test_a_late_copy_of_the_initialisation_changes_nothing():
    coordinator = Coordinator()
    coordinator.ask(Initialize(KEY, 1, -1))
    coordinator.write(5)
    assert coordinator.ask(Initialize(KEY, 1, -1)) is None
    assert coordinator.ask(Summarize(KEY)).start_offset == 5


def test_a_late_write_does_not_bring_back_a_deleted_state(coordinator):
    coordinator.ask(Delete(KEY))
    assert coordinator.write(9).code is ErrorCode.INVALID_REQUEST
    assert coordinator.ask(Summarize(KEY)) == StateSummary()


# The length of the log


def test_a_busy_share_partition_does_not_make_the_log_long_although_others_rest():
    coordinator = Coordinator(updates_per_snapshot=10, long_log=100)
    for key in KEYS:
        coordinator.ask(Initialize(key, 1, 7))
    for offset in range(1000):
        coordinator.write(offset)
        assert len(coordinator.log) - coordinator.start <= 110
    coordinator.load()
    assert [coordinator.ask(Summarize(key)).start_offset for key in KEYS] == [999, 7, 7]


def test_a_resting_log_shrinks_to_its_snapshots_and_then_stops_growing(coordinator):
    for offset in range(50):
        coordinator.write(offset)
    coordinator.wait(900)
    assert (len(coordinator.log), coordinator.start) == (52, 51)
    coordinator.wait(9000)
    assert len(coordinator.log) == 52


def test_a_state_that_is_too_large_for_a_record_gets_no_snapshot_until_it_shrinks():
    coordinator = Coordinator(updates_per_snapshot=1)
    coordinator.ask(Initialize(KEY, 1, 0))
    for first in range(0, 120_000, 60_000):
        coordinator.write(0, *(StateBatch(each, each, AVAILABLE, 1) for each in range(first, first + 60_000, 2)))
    coordinator.wait(900)
    assert max(len(value) for _, value in coordinator.log) < 1 << 20
    assert coordinator.start == 0
    coordinator.write(119_000)
    coordinator.wait(900)
    assert coordinator.start == len(coordinator.log) - 1


@pytest.mark.parametrize("is_told", [True, False])
def test_the_state_of_a_deleted_topic_is_deleted(coordinator, is_told):
    delta = MetadataDelta(coordinator.source.cache.image)
    delta.replay(removal := RemoveTopicRecord(topic_id=KEY.topic_id))
    coordinator.source.replay(removal)
    if is_told:
        coordinator.machine.on_metadata(delta)
    else:
        coordinator.load()
    coordinator.wait(0)
    assert coordinator.log[-1][1] is None
    coordinator.wait(300)
    assert coordinator.start == len(coordinator.log)


KEY_OF = st.sampled_from(KEYS)
STEPS = st.one_of(
    st.builds(Write, KEY_OF, WRITES),
    st.builds(Initialize, KEY_OF, st.just(1), st.integers(0, 5)),
    st.builds(Delete, KEY_OF),
    st.sampled_from([100, 400]),
)


@given(st.lists(STEPS, max_size=30), st.integers(0, 3))
def test_a_pruned_log_gives_the_state_of_the_whole_log(steps, updates):
    whole, pruned = Coordinator(), Coordinator(updates_per_snapshot=updates, long_log=4)
    for step in [*(Initialize(key, 1, 0) for key in KEYS), *steps]:
        if isinstance(step, int):
            pruned.wait(step)
        else:
            assert str(whole.ask(step)) == str(pruned.ask(step))
    pruned.load()
    for call in (each for key in KEYS for each in (Read(key, 0), Summarize(key))):
        assert str(whole.ask(call)) == str(pruned.ask(call))


def test_a_key_is_written_as_kafka_does():
    key = ShareKey("a:b", bytes(15) + b"\1", 12)
    assert str(key) == "a:b:AAAAAAAAAAAAAAAAAAAAAQ:12"
    assert ShareKey.parse(str(key)) == key


def test_a_cut_from_another_broker_drops_only_the_older_state_beyond_it(coordinator):
    request = request_for([Read(KEY, 2, ((2, 6),))])
    [read] = calls_in(codec.decode(type(request), 0, codec.encode(request, 0))[0])
    coordinator.write(2, StateBatch(4, 7, ACKNOWLEDGED, 1), StateBatch(9, 9, ACKNOWLEDGED, 1))
    assert coordinator.ask(read) == ShareState(1, 2, (StateBatch(4, 5, ACKNOWLEDGED, 1),))
    coordinator.write(8, leader_epoch=2)
    coordinator.load()
    assert coordinator.ask(read) == ShareState(1, 8, ())
