"""Share groups in the group coordinator: members, epochs, sessions, and the partitions that have state."""

import pytest

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.delete_groups import DeleteGroupsRequest
from barnabas.protocol.messages.list_groups import ListGroupsRequest
from barnabas.replicated.groups.events import MemberExpired
from barnabas.replicated.records import OFFSETS
from barnabas.replicated.stall_grace import CONTACT_SECONDS
from tests.support.coordinators.group_requests import commit, delete_offsets, join
from tests.support.coordinators.share_groups import ShareHarness


@pytest.fixture
def h():
    return ShareHarness(t=2, u=1)


def refusal(call, *arguments, **keywords):
    with pytest.raises(WireError) as raised:
        call(*arguments, **keywords)
    return raised.value.code.name


def durable(h):
    return {name: value for name, value in vars(h.group).items() if name not in ("settled_at", "check_at")}


# Members


def test_a_partition_is_assigned_only_once_it_has_state(h):
    assert (h.told_of(h.beat("a", ["t"])), h.wants_state) == ([], True)
    change = h.begin_initialize()
    assert change.initialize == {(h.id_of("t"), 0): -1, (h.id_of("t"), 1): -1}
    assert h.told_of(h.beat("a")) is None
    h.finish(change)
    answer = h.beat("a")
    assert (h.told_of(answer), answer.member_epoch, h.wants_state) == (["t0", "t1"], 3, False)


def test_an_idle_group_skips_the_interval_only_if_there_is_a_partition_to_assign(h):
    joined = h.beat("a", ["later"]).member_epoch
    h.create("later", 1)
    assert (h.beat("a").member_epoch, h.wants_state) == (joined, True)
    h.finish(h.begin_initialize())
    answer = h.beat("a")
    assert (h.told_of(answer), answer.member_epoch) == (["later0"], joined + 1)


def test_a_settled_heartbeat_writes_nothing(h):
    h.settle(a=["t"])
    before = len(h.log)
    assert [h.told_of(h.beat("a")), h.told_of(h.beat("a", ["t"]))] == [None, ["t0", "t1"]]
    assert len(h.log) == before


def test_members_that_join_within_the_interval_are_assigned_together(h):
    h.settle(a=["t"])
    assert h.told_of(h.beat("b", ["t"])) == []
    h.advance(0.9)
    assert h.told_of(h.beat("b")) is None
    h.advance(0.1)
    assert sorted(h.told_of(h.beat(member)) for member in "ba") == [["t0"], ["t1"]]
    h.configure("share.assignment.interval.ms", 0)
    assert h.told_of(h.beat("c", ["t"]))


def test_a_topic_that_is_given_up_goes_before_the_next_target(h):
    h.settle(a=["t", "u"])
    assert h.told_of(h.beat("a", ["u"])) == ["u0"]
    assert h.group.assignment_epoch < h.group.epoch


def test_a_member_that_missed_an_answer_gets_its_partitions_again(h):
    h.settle(a=["t"])
    epoch = h.epochs["a"]
    assert h.told_of(h.beat("a", epoch=epoch - 1)) == ["t0", "t1"]
    assert [refusal(h.beat, "a", epoch=wrong) for wrong in (epoch - 2, epoch + 1)] == ["FENCED_MEMBER_EPOCH"] * 2
    assert h.beat("a", ["t"], epoch=0).member_epoch == epoch


def test_a_full_group_keeps_its_members_and_takes_no_more():
    h = ShareHarness(max_size=2, t=1)
    assert h.settle(a=["t"], b=["t"]) == {"a": ["t0"], "b": ["t0"]}
    assert refusal(h.beat, "c", ["t"]) == "GROUP_MAX_SIZE_REACHED"
    h.beat("a", epoch=-1)
    h.beat("c", ["t"])
    assert sorted(h.group.members) == ["b", "c"]


def test_a_session_ends_after_the_groups_own_timeout(h):
    h.configure("share.session.timeout.ms", 50_000)
    h.configure("share.heartbeat.interval.ms", 7_000)
    h.settle(a=["t"], b=["t"])
    h.advance(49)
    assert h.beat("b").heartbeat_interval_ms == 7_000
    assert "a" in h.group.members
    h.advance(1)
    assert MemberExpired("g", "share", "a", "its session timed out") in h.told
    assert h.told_of(h.beat("b")) == ["t0", "t1"]
    assert refusal(h.beat, "a") == "UNKNOWN_MEMBER_ID"


def test_a_session_ends_even_if_the_log_refuses_at_first(h):
    h.settle(a=["t"])
    h.refusing = ErrorCode.NOT_ENOUGH_REPLICAS
    h.advance(50)
    assert h.group.state_name == "Stable"
    h.refusing = None
    h.advance(1)
    assert h.group.state_name == "Empty"


@pytest.mark.parametrize(("interval_ms", "seconds"), [(5_000, 10), (15_000, 30)])
def test_a_member_whose_connection_has_closed_has_time_for_two_heartbeats(h, interval_ms, seconds):
    h.configure("share.heartbeat.interval.ms", interval_ms)
    h.settle(dead=["t"], alive=["t"])
    h.share(lambda share, draft: [share.handle_disconnected("g", each, draft) for each in ("dead", "alive", "never")])
    h.advance(seconds - 0.1)
    h.beat("alive")
    assert sorted(h.group.members) == ["alive", "dead"]
    h.advance(0.2)
    assert h.told_of(h.beat("alive")) == ["t0", "t1"]


def test_after_a_stall_a_member_has_time_to_make_contact(h):
    h.settle(a=["t"])
    h.now += 100
    h.machine.woke(h.now)
    h.advance(CONTACT_SECONDS - 0.1)
    assert not h.group.is_empty
    h.advance(0.2)
    assert h.group.is_empty


@pytest.mark.parametrize("compacted", [False, True])
def test_the_next_coordinator_has_the_same_group_and_begins_the_sessions(h, compacted):
    h.settle(a=["t"], b=["t", "u"], c=["u"])
    h.beat("c", epoch=-1)
    h.beat("a", rack_id="r")
    before = durable(h)
    if compacted:
        last = {OFFSETS.encode(record)[0]: record for record in h.log}
        h.log = [record for record in h.log if any(record is each for each in last.values())]
    h.reload()
    assert durable(h) == before
    h.advance(45)
    assert h.group.is_empty


# Topics and their state


def test_new_partitions_of_a_known_topic_are_read_from_their_start(h):
    h.settle(a=["t"])
    h.grow("t", 3)
    h.beat("a")
    assert h.wants_state
    assert h.begin_initialize().initialize == {(h.id_of("t"), 2): 0}
    assert h.settle() == {"a": ["t0", "t1", "t2"]}


def test_a_topic_that_is_created_again_is_a_new_topic(h):
    h.settle(a=["t", "u"])
    h.remove("t")
    assert h.group.stored.topics == {h.id_of("u")}
    assert h.told_of(h.beat("a")) == ["u0"]
    h.create("t", 1, padding=b"2")
    assert h.begin_initialize().initialize == {(h.id_of("t"), 0): -1}
    assert h.settle() == {"a": ["t0", "u0"]}


def test_a_topic_that_got_only_some_state_starts_over_in_a_later_epoch(h):
    """Otherwise the rest would count as added partitions, and the group would read all their old records."""
    h.beat("a", ["t", "u"])
    first = h.begin_initialize()
    h.finish(first, failed={(h.id_of("t"), 1)})
    assert h.told_of(h.beat("a")) == ["u0"]
    second = h.begin_initialize()
    assert second.initialize == {(h.id_of("t"), 0): -1, (h.id_of("t"), 1): -1}
    assert second.state_epoch > first.state_epoch


def test_the_next_coordinator_repeats_an_initialisation_that_was_left_open(h):
    h.beat("a", ["t"])
    first = h.begin_initialize()
    h.reload()
    h.beat("a")
    assert h.wants_state
    second = h.begin_initialize()
    assert (second.initialize, second.state_epoch) == (first.initialize, first.state_epoch + 1)


def test_every_reset_fences_the_state_before_it(h):
    offsets = {(h.id_of("t"), 0): 7}
    epochs = []
    for _ in range(3):
        change = h.share(lambda share, draft: share.handle_alter("g", offsets, draft))
        h.finish(change)
        epochs.append(change.state_epoch)
    assert (epochs, h.group.state_name, h.named(h.group.stored.initialized)) == ([1, 2, 3], "Empty", ["t0"])


def test_state_is_not_changed_under_members(h):
    h.settle(a=["t"])
    before = len(h.log)
    assert refusal(h.share, lambda share, draft: share.handle_alter("g", {}, draft)) == "NON_EMPTY_GROUP"
    assert refusal(h.share, lambda share, draft: share.handle_delete("g", None, draft)) == "NON_EMPTY_GROUP"
    assert len(h.log) == before


def test_a_group_is_deleted_only_after_all_its_state(h):
    def delete():
        return ErrorCode(h.ask(DeleteGroupsRequest(groups_names=["g"])).response[0].error_code).name

    def begin():
        return h.share(lambda share, draft: share.handle_delete("g", None, draft))

    h.settle(a=["t", "u"])
    h.beat("a", epoch=-1)
    h.finish(begin(), failed={(h.id_of("t"), 0)})
    assert delete() == "NON_EMPTY_GROUP"
    h.reload()
    again = begin()
    assert again.delete == [(h.id_of("t"), 0), (h.id_of("t"), 1)]
    h.finish(again)
    assert delete() == "NONE"
    h.reload()
    assert h.machine.groups == {}
    assert not any({OFFSETS.encode(record)[0]: record.value for record in h.log}.values())


# Other types of groups


def test_an_empty_share_group_neither_expires_nor_gives_way(h):
    h.settle(a=["t"])
    h.advance(30 * 86_400)
    assert h.ask(join(group="g")).code is ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    assert h.ask(commit({"t": {0: 1}}, group="g")).code is ErrorCode.GROUP_ID_NOT_FOUND
    assert h.ask(delete_offsets({"t": [0]}, group="g")).code is ErrorCode.GROUP_ID_NOT_FOUND
    (listed,) = h.ask(ListGroupsRequest(types_filter=["Share"], states_filter=["empty"])).response
    assert (listed.group_id, listed.protocol_type, listed.group_type) == ("g", "share", "share")


def test_a_group_with_offsets_does_not_become_a_share_group(h):
    h.ask(commit({"t": {0: 1}}, group="g"))
    assert refusal(h.beat, "a", ["t"]) == "GROUP_ID_NOT_FOUND"
    assert refusal(h.share, lambda share, draft: share.handle_alter("g", {}, draft)) == "GROUP_ID_NOT_FOUND"


def test_by_default_every_member_reads_every_partition():
    h = ShareHarness(min_readers=None, t=3)
    assigned = h.settle(a=["t"], b=["t"], c=["t"])
    assert sorted(each for places in assigned.values() for each in places) == sorted(["t0", "t1", "t2"] * 3)


@pytest.mark.parametrize(("stored", "min_readers", "readers"), [(True, 1, 1), (True, 2, 2), (False, 2, 1)])
def test_the_coordinator_restarts_with_a_number_of_readers(stored, min_readers, readers):
    """Release 0.5 did not store the number, so its targets stay."""
    h = ShareHarness(min_readers=1, t=2)
    h.settle(a=["t"], b=["t"])
    epoch = h.group.epoch
    for record in h.log:
        if not stored and record.key.NAME == "ShareGroupTargetAssignmentMetadataKey":
            record.value.min_readers = 0
    h.config = ShareHarness(min_readers=min_readers).config
    h.reload()
    assigned = h.settle(a=["t"], b=["t"])
    assert [len(places) for places in assigned.values()] == [readers, readers]
    assert h.group.epoch == epoch + readers - 1
