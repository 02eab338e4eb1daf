"""Members of streams groups: tasks that move, epochs, static members, statuses, and groups of other types."""

from __future__ import annotations

from barnabas.protocol.messages.delete_groups import DeleteGroupsRequest
from barnabas.protocol.messages.describe_groups import DescribeGroupsRequest
from barnabas.protocol.messages.list_groups import ListGroupsRequest
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest as Request
from barnabas.replicated.groups.streams.tasks import NO_TASKS
from tests.interop.comparison.case import case
from tests.interop.comparison.cases.streams_groups.topologies import DIFFERENCE
from tests.interop.comparison.requests.consumer_grouping import NewMember
from tests.interop.comparison.requests.consumer_grouping import describe as describe_consumers
from tests.interop.comparison.requests.streaming import Thread, describe, streams_group, with_a_store
from tests.interop.comparison.talk import Talk
from tests.support.coordinators.group_requests import commit, delete_offsets, fetch, heartbeat, join, leave, sync
from tests.support.coordinators.streams_threads import owning, part, topology

STANDBY = {"streams.num.standby.replicas": "1"}


@case(0, 1)
def tasks_move_to_a_new_member_and_back(talk: Talk, version: int) -> None:
    group, wanted = streams_group(talk, STANDBY), with_a_store(talk, 2)
    first, second = Thread(group, "m-1", wanted, version), Thread(group, "m-2", wanted, version, rack_id="r")
    for thread in (first, first, second, first, second, first, second, first, second):
        thread.beat()
        if thread is second:
            describe(group, version)
    first.beat(member_epoch=-1)
    describe(group, version)
    second.beat()
    second.beat(member_epoch=-1)
    describe(group, version)


@case(1)
def threads_of_one_process_have_no_standbys(talk: Talk, version: int) -> None:
    group, wanted = streams_group(talk, STANDBY), with_a_store(talk, 2)
    first, second = (Thread(group, name, wanted, process_id="p") for name in ("m-1", "m-2"))
    for thread in (first, second, first, first, second):
        thread.beat()


@case(1)
def wrong_epochs(talk: Talk, version: int) -> None:
    group, wanted = streams_group(talk), with_a_store(talk, 1)
    thread = Thread(group, "m", wanted)
    thread.beat()
    for fields in (
        {"member_epoch": 9},
        {"member_epoch": 1},
        {"member_id": "x"},
        {"member_id": "x", "member_epoch": -1},
    ):
        group.ask(thread.request(**fields), version)
    thread.give_up()
    thread.beat()


@case(1, difference=DIFFERENCE)
def an_answer_with_tasks_is_lost(talk: Talk, version: int) -> None:
    group, wanted = streams_group(talk), with_a_store(talk, 1)
    first, second = Thread(group, "m-1", wanted), Thread(group, "m-2", wanted)
    first.beat_quietly()
    second.beat_quietly()
    first.beat_quietly(member_epoch=-1)
    group.quietly(second.request(), version)
    second.beat(**owning(NO_TASKS))


@case(1)
def static_members(talk: Talk, version: int) -> None:
    group, wanted = streams_group(talk), topology(part("0", talk.create(partitions=2).name))
    old, new = (Thread(group, name, wanted, instance_id="i", process_id="p") for name in ("old", "new"))
    old.beat()
    new.beat()
    group.ask(old.request(instance_id="unknown"), version)
    group.ask(old.request(member_epoch=-2), version)
    describe(group, version)
    new.beat()
    old.beat()
    describe(group, version)
    new.beat(member_epoch=-1)


@case(1, difference=DIFFERENCE)
def a_static_member_repeats_its_join(talk: Talk, version: int) -> None:
    group = streams_group(talk)
    thread = Thread(group, "m", with_a_store(talk, 1), instance_id="i")
    group.quietly(thread.request(), version)
    thread.beat()


@case(1)
def the_application_shuts_down(talk: Talk, version: int) -> None:
    group, wanted = streams_group(talk), with_a_store(talk, 1)
    first, second = Thread(group, "m-1", wanted), Thread(group, "m-2", wanted)
    first.beat()
    second.beat()
    second.beat(member_epoch=-1, shutdown_application=True)
    first.beat()
    first.beat(member_epoch=-1)
    Thread(group, "m-3", wanted).beat()


@case(0, 1)
def assignments_are_delayed_and_tags_are_missing(talk: Talk, version: int) -> None:
    wanted = with_a_store(talk, 1)
    slow = {"streams.initial.rebalance.delay.ms": "600000", "streams.rack.aware.assignment.tags": "zone,rack"}
    tags = [Request.KeyValue(key="zone", value="a")]
    Thread(streams_group(talk, slow), "m", wanted, version, client_tags=tags).beat()
    group = streams_group(talk, {"streams.assignment.interval.ms": "15000"}, "-2")
    for name in ("m-1", "m-2"):
        Thread(group, name, wanted, version).beat()
    describe(group, version)


@case(1)
def endpoints_and_task_offsets(talk: Talk, version: int) -> None:
    group, wanted = streams_group(talk, STANDBY), with_a_store(talk, 2)
    first, second = (Thread(group, f"m-{n}", wanted, user_endpoint=Request.Endpoint(host="h", port=n)) for n in (1, 2))
    for thread in (first, first, second, first, first, second, first):
        thread.beat_quietly()
    offsets = [Request.TaskOffset(subtopology_id="0", partition=1, offset=7)]
    first.beat(endpoint_information_epoch=-1, task_offsets=offsets, task_end_offsets=offsets)
    first.beat()
    describe(group, version)


@case(8, 9)
def offsets(talk: Talk, version: int) -> None:
    group, wanted = streams_group(talk), with_a_store(talk, 2)
    source, other = talk.name(), talk.name("-changelog")
    first, second = Thread(group, "m-1", wanted), Thread(group, "m-2", wanted)
    for thread in (first, second, first, first, second):
        thread.beat_quietly()
    for member_id, epoch in (("m-1", 3), ("m-1", 4), ("m-1", 2), ("m-1", 1), ("m-2", 2), ("nobody", 3), ("", -1)):
        for offset in ({source: {0: epoch}}, {source: {1: epoch}}, {other: {0: epoch}}):
            group.ask(commit(offset, member_id, epoch, group=group.name), version)
    for member_id, epoch in (("m-1", 3), ("m-1", 2), ("nobody", 3)):
        request = fetch({source: [0, 1]}, group=group.name)
        request.member_id, request.member_epoch = member_id, epoch
        group.ask(OffsetFetchRequest(groups=[request]), 9)
    for _ in range(2):
        group.ask(delete_offsets({source: [0], other: [0]}, group=group.name), 0)
        group.ask(DeleteGroupsRequest(groups_names=[group.name]), 2)
        first.beat_quietly(member_epoch=-1)
        second.beat_quietly(member_epoch=-1)
    describe(group, 1)


@case(1)
def other_protocols_meet_a_streams_group(talk: Talk, version: int) -> None:
    group = streams_group(talk)
    thread = Thread(group, "m", with_a_store(talk, 1))
    thread.beat()
    group.ask(commit({talk.name(): {0: 5}}, "m", thread.epoch, group=group.name), 9)
    group.ask(join(group=group.name), 9)
    for _ in range(2):
        group.ask(sync("m", 2, group=group.name), 5)
        group.ask(heartbeat("m", 2, group=group.name), 4)
        group.ask(leave("m", group=group.name), 5)
        group.ask(DescribeGroupsRequest(groups=[group.name]), 6)
        NewMember(group, "c", [talk.name()]).join()
        describe_consumers(group, 1)
        for kind in ("streams", "consumer"):
            group.listed(5, ListGroupsRequest(types_filter=[kind]))
        thread.beat_quietly(member_epoch=-1)
    group.stable({})
    group.listed(5)
    group.ask(OffsetFetchRequest(groups=[fetch({talk.name(): [0]}, group=group.name)]), 9)


@case(1)
def a_streams_member_meets_other_groups(talk: Talk, version: int) -> None:
    wanted = with_a_store(talk, 1)
    classic, consumers = streams_group(talk, suffix="-classic"), streams_group(talk, suffix="-consumer")
    [member] = classic.stable({})
    classic.ask(commit({talk.name(): {0: 5}}, member.id, member.generation, group=classic.name), 9)
    consumer = NewMember(consumers, "c", [talk.name()])
    consumer.join_quietly()
    for _ in range(2):
        for group in (classic, consumers):
            Thread(group, "m", wanted).beat()
            group.listed(5)
        describe(consumers, version)
        classic.quietly(leave(member.id, group=classic.name), 5)
        consumer.beat_quietly(member_epoch=-1)
    classic.ask(OffsetFetchRequest(groups=[fetch({talk.name(): [0]}, group=classic.name)]), 9)
