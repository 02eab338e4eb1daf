"""Streams groups in the coordinator: time, settings, offsets, replay, and members that do things at random."""

from __future__ import annotations

import copy
import itertools
import random
import tracemalloc

import pytest

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.list_groups import ListGroupsRequest
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest as Request
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatResponse as Response
from barnabas.replicated.groups.config import GroupConfig
from barnabas.replicated.groups.consumer_config import Bounded
from barnabas.replicated.groups.group import Caller
from barnabas.replicated.groups.streams.checks import check_heartbeat
from barnabas.replicated.groups.streams.status import StatusCode
from barnabas.replicated.groups.streams_config import StreamsConfig
from barnabas.replicated.records import OFFSETS
from tests.support.coordinators.consumer_groups import GROUP, ConsumerGroupsHarness
from tests.support.coordinators.group_requests import commit, fetch, join, txn_commit
from tests.support.coordinators.streams_threads import (
    StreamThread,
    check_group,
    check_holders,
    durable_state,
    part,
    topology,
)

TOPOLOGY = topology(part("0", "in", stores=["changelog"]))
AT_ONCE = Bounded(0, 0, 15_000)


class Harness(ConsumerGroupsHarness):
    def __init__(self, partitions=2, **settings):
        settings = {"assignment_interval_ms": AT_ONCE, "initial_delay_ms": AT_ONCE, **settings}
        super().__init__(GroupConfig(streams=StreamsConfig(**settings)))
        for name in ("in", "changelog"):
            self.topic(name, partitions)

    @property
    def group(self):
        return self.machine.groups[GROUP]

    def send(self, request):
        check_heartbeat(request)
        caller = Caller("c", "/h", 1, lambda topic: topic not in self.hidden)
        asked = self.decide(lambda m, w: m.streams.handle_heartbeat(request, caller, w, self.now, self.now_ms))
        return Response(error_code=asked.error.code) if asked.error else asked.response.response

    def beat(self, thread, **fields):
        answer = self.send(thread.request(**fields))
        thread.hear(answer)
        thread.catch_up()
        return answer

    def settle(self, *threads):
        for _ in range(6):
            for thread in threads:
                self.beat(thread)
        assert self.group.state_name == "Stable"

    def compact(self):
        last = {OFFSETS.encode(record)[0]: index for index, record in enumerate(self.log)}
        self.log = [self.log[index] for index in sorted(last.values())]


def thread(name, wanted=TOPOLOGY, **about):
    return StreamThread(GROUP, name, wanted, **about)


def statuses(answer):
    return [StatusCode(status.status_code) for status in answer.status]


def test_the_first_members_are_assigned_together_after_the_initial_delay():
    harness, threads = Harness(), [thread("a"), thread("b")]
    harness.configure("streams.initial.rebalance.delay.ms", "3000")
    for each in threads:
        assert statuses(harness.beat(each)) == [StatusCode.ASSIGNMENT_DELAYED]
        assert not each.running
        harness.advance(1.5)
    assert harness.group.state_name == "Reconciling"
    for each in threads:
        assert statuses(harness.beat(each)) == []
        assert len(each.running.active) == 1


def test_a_target_waits_for_the_assignment_interval():
    harness, first, second = Harness(), thread("a"), thread("b")
    harness.configure("streams.assignment.interval.ms", "2000")
    harness.beat(first)
    assert statuses(harness.beat(second)) == [StatusCode.ASSIGNMENT_DELAYED]
    harness.advance(2)
    harness.settle(first, second)


def test_a_quiet_heartbeat_writes_nothing_and_repeats_no_tasks():
    harness, only = Harness(), thread("a")
    harness.settle(only)
    written = len(harness.log)
    harness.topic("unrelated", 1)
    answer = harness.beat(only)
    assert (len(harness.log), answer.active_tasks, answer.partitions_by_user_endpoint) == (written, None, None)


def test_standbys_follow_the_groups_setting_and_take_over_without_being_closed():
    harness, first, second = Harness(), thread("a"), thread("b")
    harness.settle(first, second)
    assert not second.running.standby
    harness.configure("streams.num.standby.replicas", "1")
    harness.settle(first, second)
    assert second.running.standby == first.running.active
    harness.beat(first, member_epoch=-1)
    harness.beat(second)
    assert (len(second.running.active), second.running.standby) == (2, frozenset())


def test_tasks_stop_while_the_topics_do_not_fit():
    harness, only = Harness(), thread("a")
    harness.settle(only)
    harness.topic("in", 3)
    assert statuses(harness.beat(only)) == [StatusCode.INCORRECTLY_PARTITIONED_TOPICS]
    assert not only.running
    for state in ("NotReady", "not_ready"):
        assert [found.group_state for found in harness.ask(ListGroupsRequest(states_filter=[state])).response] == [
            "NotReady"
        ]
    harness.topic("changelog", 3)
    harness.settle(only)
    assert len(only.running.active) == 3


@pytest.mark.parametrize("moves", [False, True])
def test_members_that_keep_tasks_or_fall_silent_are_removed(moves):
    harness, first, second = Harness(), thread("a", rebalance_timeout_ms=10_000), thread("b")
    harness.configure("streams.session.timeout.ms", "50000")
    harness.beat(first)
    harness.beat(second)
    harness.send(first.request())
    if moves:
        harness.reload()
    for seconds, members in ((9, ["a", "b"]), (2, ["b"]), (38, ["b"]), (2, [])):
        harness.advance(seconds)
        assert list(harness.group.members) == members


def test_a_full_group_takes_only_the_successors_of_static_members():
    harness, old, new = Harness(max_size=1), *(thread(name, instance_id="i", process_id="p") for name in "ab")
    harness.settle(old)
    assert harness.beat(thread("c")).error_code == ErrorCode.GROUP_MAX_SIZE_REACHED
    assert harness.beat(new).error_code == ErrorCode.UNRELEASED_INSTANCE_ID
    harness.send(old.request(member_epoch=-2))
    harness.beat(new)
    assert (new.epoch, new.running) == (old.epoch, old.running)


def test_a_member_with_an_old_topology_must_be_allowed_to_see_the_groups():
    harness = Harness()
    harness.beat(thread("a", topology(part("0", "in"), epoch=1)))
    older = thread("b", topology(part("0", "other")))
    harness.hidden.add("in")
    assert harness.beat(older).error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
    harness.hidden.clear()
    assert statuses(harness.beat(older)) == [StatusCode.STALE_TOPOLOGY]


def test_members_hear_when_an_endpoint_is_gone_even_from_a_new_coordinator():
    harness = Harness(1)
    first, second = (thread(str(port), user_endpoint=Request.Endpoint(host="h", port=port)) for port in (1, 2))
    harness.settle(first, second)
    assert len(first.endpoints) == 2
    harness.reload()
    assert harness.beat(first).partitions_by_user_endpoint is None
    harness.beat(second, member_epoch=-1)
    harness.beat(first)
    assert [entry.user_endpoint.port for entry in first.endpoints] == [1]


@pytest.mark.parametrize(("version", "stale"), [(5, ErrorCode.ILLEGAL_GENERATION), (6, ErrorCode.STALE_MEMBER_EPOCH)])
def test_a_transaction_of_an_old_epoch_commits_only_for_tasks_that_stayed(version, stale):
    harness, first, second = Harness(), thread("a"), thread("b")
    harness.beat(first)
    old_epoch = first.epoch
    harness.settle(first, second)
    [(_, kept)], [(_, moved)] = first.running.active, second.running.active
    assert harness.ask(txn_commit({"in": {kept: 1}}, 7, "a", old_epoch), version).error is None
    for member_id in "ab":
        assert harness.ask(txn_commit({"in": {moved: 1}}, 7, member_id, old_epoch), version).code == stale


def test_offsets_survive_the_moves_between_protocols_and_expire_with_the_empty_group():
    harness, only = Harness(), thread("a")
    harness.ask(commit({"in": {0: 5}}))
    harness.settle(only)
    assert harness.ask(join()).code == ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    harness.beat(only, member_epoch=-1)
    harness.ask(join(), 3)
    harness.advance(600)
    harness.reload()
    assert harness.group.type == "classic"
    last = thread("b", topology(part("1", "in")))
    harness.settle(last)
    harness.compact()
    harness.reload()
    found = harness.ask(fetch({"in": [0]}), require_stable=False).response
    assert (harness.group.type, found.topics[0].partitions[0].committed_offset) == ("streams", 5)
    harness.advance(8 * 24 * 3600)
    assert harness.machine.groups == {}
    harness.compact()
    assert {record.value for record in harness.log} == {None}


def test_a_join_that_cannot_be_written_leaves_nothing_behind():
    harness = Harness()
    harness.refusing = ErrorCode.MESSAGE_TOO_LARGE
    assert harness.beat(thread("a", task_offsets=[Request.TaskOffset(subtopology_id="0")])).error_code
    harness.refusing = None
    harness.advance(60)
    assert (harness.machine.groups, harness.machine.streams._context.task_offsets) == ({}, {})


@pytest.mark.parametrize("seed", range(25))
def test_whatever_members_do_no_task_runs_twice_and_the_group_settles(seed):
    rng, harness = random.Random(seed), Harness(6, standby_replicas=Bounded(1, 0, 2))
    threads = {}
    for step in range(250):
        slot, chance = rng.randrange(6), rng.random()
        about = {"process_id": str(slot // 2), "instance_id": f"i{slot}" if slot % 3 == 0 else None}
        if about["instance_id"]:
            about["process_id"] = str(rng.randrange(3))
        chosen = threads.setdefault(slot, thread(f"m{step}", **about))
        if chance < 0.06 and chosen.epoch and chosen.id in harness.group.members:
            harness.send(threads.pop(slot).request(member_epoch=-2 if about["instance_id"] else -1))
        elif chance < 0.1 and harness.log:
            before = durable_state(harness.group)
            harness.compact()
            harness.reload()
            assert durable_state(harness.group) == before
        elif chance < 0.5:
            chosen.catch_up()
        else:
            answer = harness.send(chosen.request())
            chosen.hear(None if chance < 0.6 else answer)
            check_group(harness.group)
        check_holders((each.process_id, each.running) for each in threads.values())
    for _ in range(3):
        harness.advance(20)
        for each in threads.values():
            harness.beat(each)
    harness.settle(*threads.values())
    assert {each.id: each.running for each in threads.values()} == harness.group.target
    assert sum(len(each.running.active) for each in threads.values()) == 6


@pytest.mark.parametrize("interval_ms", ["0", "2000"])
def test_static_threads_that_return_in_a_new_process_never_share_a_task(interval_ms):
    """Between their joins, the two threads look like two processes, and one gets standbys of the other's tasks."""
    harness = Harness(standby_replicas=Bounded(1, 0, 2))
    old, new = ([thread(f"{process}{n}", instance_id=n, process_id=process) for n in "12"] for process in "pq")
    harness.settle(*old)
    for each in old:
        harness.send(each.request(member_epoch=-2))
    harness.beat(new[0])
    assert new[0].running.standby
    harness.configure("streams.assignment.interval.ms", interval_ms)
    harness.beat(new[1])
    check_holders((each.process_id, each.running) for each in new)
    check_group(harness.group)
    harness.advance(2)
    harness.settle(*new)
    assert [each.running for each in new] == [each.running for each in old]


def test_a_log_loads_whichever_part_of_it_is_compacted():
    """The cleaner may work while the log is loaded, and a follower may copy a part that its leader has compacted."""
    harness = Harness()
    for _ in range(2):
        harness.ask(commit({"in": {0: 5}}))
        harness.ask(join(), 3)
        harness.advance(600)
        only = thread("a")
        harness.settle(only)
        harness.beat(only, member_epoch=-1)
    harness.settle(thread("b"))
    log, before = harness.log, durable_state(harness.group)
    kept = {OFFSETS.encode(record)[0]: index for index, record in enumerate(log)}.values()
    for start, end in itertools.combinations(range(len(log) + 1), 2):
        harness.log = [record for index, record in enumerate(log) if index in kept or not start <= index < end]
        harness.reload()
        assert durable_state(harness.group) == before


def test_a_long_subtopology_id_takes_no_memory_for_each_task():
    harness, name = Harness(1000), "0" * 30_000
    only = thread("a", topology(part(name, "in")), user_endpoint=Request.Endpoint(host="h", port=1))
    tracemalloc.start()
    try:
        harness.beat(only)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert len(only.running.active) == 1000
    assert peak < 1000 * len(name) / 2


@pytest.mark.parametrize("delay_ms", ["0", "3000"])
def test_a_target_may_be_larger_than_a_batch_and_a_crash_may_tear_it(delay_ms):
    class SmallBatches(Harness):
        def prepare(self, records, *, atomic):
            if atomic and len(records) > 5:
                raise WireError(ErrorCode.MESSAGE_TOO_LARGE)
            return super().prepare(records, atomic=atomic)

    harness, threads = SmallBatches(16), [thread(name) for name in "abcdefgh"]
    harness.configure("streams.initial.rebalance.delay.ms", delay_ms)
    assert not any(harness.beat(each).error_code for each in threads)
    harness.advance(3)
    assert harness.group.state_name == "Reconciling"
    harness.settle(*threads)
    harness.configure("streams.num.standby.replicas", "1")
    start = len(harness.log)
    assert not harness.send(threads[0].request()).error_code
    log = harness.log
    for end in range(start, len(log)):
        harness.log, survivors = log[:end], copy.deepcopy(threads)
        harness.reload()
        harness.settle(*survivors)
        check_group(harness.group)
        assert sum(len(each.running.standby) for each in survivors) == 16
