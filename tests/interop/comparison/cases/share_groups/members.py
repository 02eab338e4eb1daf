"""ShareGroupHeartbeat and ShareGroupDescribe; and share groups as the other APIs of groups see them."""

from __future__ import annotations

from barnabas.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from barnabas.protocol.messages.create_partitions import CreatePartitionsRequest
from barnabas.protocol.messages.delete_groups import DeleteGroupsRequest
from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest
from barnabas.protocol.messages.describe_groups import DescribeGroupsRequest
from barnabas.protocol.messages.list_groups import ListGroupsRequest
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest
from barnabas.protocol.messages.share_group_describe import ShareGroupDescribeRequest
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from tests.interop.comparison.case import case
from tests.interop.comparison.requests.consumer_grouping import NewMember
from tests.interop.comparison.requests.grouping import Group
from tests.interop.comparison.requests.share_grouping import (
    ShareMember,
    describe,
    note_offsets,
    share_group,
)
from tests.interop.comparison.talk import Talk
from tests.support.coordinators.group_requests import commit, delete_offsets, heartbeat, join, leave, sync
from tests.support.coordinators.share_offset_requests import forget, offsets, reset

_EPOCHS = ("member_epoch", "group_epoch", "assignment_epoch")


@case(1, difference="The first heartbeat of a share group")
def the_first_member(talk: Talk, version: int) -> None:
    ShareMember(share_group(talk), "m").beat([talk.create().name])


@case(1)
def heartbeats_that_are_wrong(talk: Talk, version: int) -> None:
    group = Group(talk)
    member = ShareMember(group, "m")
    for wrong in ("", " ", "m" * 37):
        member.beat(["t"], member_id=wrong)
    member.beat(["t"], group_id=" ")
    member.beat(["t"], rack_id="")
    member.beat()
    member.beat([])
    for epoch in (-2, -1, 1):
        member.beat(member_epoch=epoch)
    request = ShareGroupHeartbeatRequest(group_id=group.name, member_id="m", subscribed_topic_names=["t"])
    talk.ask(request, version, broker=group.broker % 3 + 1, to="another broker")
    talk.ask(ShareGroupDescribeRequest(group_ids=[group.name]), 1, broker=group.broker % 3 + 1, to="another broker")
    describe(group, "")
    group.ask(ShareGroupDescribeRequest(), version)


@case(1)
def members_share_a_partition(talk: Talk, version: int) -> None:
    topic, group = talk.create(), share_group(talk)
    first, second = ShareMember(group, "m-1").settle([topic.name], 1, rack_id="r"), ShareMember(group, "m-2")
    first.beat()
    first.beat([topic.name])
    second.beat([topic.name, "no-such-topic"])
    describe(group)
    first.beat()
    describe(group, operations=True)
    first.beat([])
    ShareMember(group, "nobody").leave()
    first.leave()
    first.beat(member_epoch=5)
    describe(group)
    second.beat()
    second.leave()
    describe(group)
    first.beat([topic.name])


@case(1)
def epochs_that_are_not_the_members(talk: Talk, version: int) -> None:
    topic, group = talk.create(), share_group(talk)
    member = ShareMember(group, "m").settle([topic.name], 1)
    for distance in (1, -2, -1):
        member.beat([topic.name], member_epoch=member.epoch + distance)
    member.beat([topic.name], member_epoch=0)


@case(1)
def seven_members_read_three_partitions(talk: Talk, version: int) -> None:
    topic, group = talk.create(partitions=3), share_group(talk)
    members = [ShareMember(group, f"m-{number}") for number in range(7)]
    members[0].settle([topic.name], 3)
    for member in members * 2:
        member.beat([topic.name], blur=["topic_partitions"])
    talk.note("shares", sorted(member.partitions for member in members))


@case(1)
def topics_grow_and_go(talk: Talk, version: int) -> None:
    topic, group = talk.create(), share_group(talk)
    member = ShareMember(group, "m").settle([topic.name], 1)
    more = CreatePartitionsRequest.CreatePartitionsTopic(name=topic.name, count=2, assignments=None)
    talk.quietly(CreatePartitionsRequest(topics=[more], timeout_ms=30_000), 3)
    talk.wait_for_topic(topic.name, 2)
    member.settle([topic.name], 2)
    talk.wait_until(lambda: not _lag_fails(group))
    note_offsets(group)
    talk.quietly(DeleteTopicsRequest(topic_names=[topic.name], timeout_ms=30_000), 5)
    talk.wait_for_topic(topic.name, gone=True)
    member.settle([topic.name], 0)
    note_offsets(group)
    member.settle([talk.create().name], 1)
    note_offsets(group)
    describe(group, blur=_EPOCHS)


def _lag_fails(group: Group) -> bool:
    """The leader of a new partition may not serve it yet."""
    (described,) = group.quietly(offsets(group.name), 1).groups
    return any(partition.error_code for topic in described.topics for partition in topic.partitions)


@case(1)
def other_apis_of_groups(talk: Talk, version: int) -> None:
    topic, group = talk.create(), share_group(talk)
    member = ShareMember(group, "m").settle([topic.name], 1)
    fetched = OffsetFetchRequest.OffsetFetchRequestGroup(group_id=group.name, topics=None)
    for _ in ("with a member", "without"):
        group.ask(join(group=group.name), 9)
        group.ask(sync("m", member.epoch, group=group.name), 5)
        group.ask(heartbeat("m", member.epoch, group=group.name), 4)
        group.ask(leave("m", group=group.name), 5)
        NewMember(group, "c", [topic.name]).join()
        for each in (8, 9):
            group.ask(commit({topic.name: {0: 5}}, group=group.name), each)
            group.ask(OffsetFetchRequest(groups=[fetched]), each)
        group.ask(delete_offsets({topic.name: [0]}, group=group.name), 0)
        for each in (5, 6):
            group.ask(DescribeGroupsRequest(groups=[group.name]), each)
        group.ask(ConsumerGroupDescribeRequest(group_ids=[group.name]), 1)
        group.listed(0)
        for states, types in (([], ["Share"]), ([], ["consumer"]), (["stable"], []), (["Empty"], ["share"])):
            group.listed(5, ListGroupsRequest(states_filter=states, types_filter=types))
        group.ask(DeleteGroupsRequest(groups_names=[group.name]), 2)
        member.leave()
    note_offsets(group, {topic.name: [0]})
    group.ask(join(group=group.name), 9)


@case(1)
def groups_of_other_types(talk: Talk, version: int) -> None:
    topic, classic, consumer = talk.create(), Group(talk, "-classic"), Group(talk, "-consumer")
    classic.quietly(commit({topic.name: {0: 5}}, group=classic.name), 9)
    NewMember(consumer, "c", [topic.name]).join_quietly()
    for group in (classic, consumer):
        ShareMember(group, "m").beat([topic.name])
        ShareMember(group, "m").leave()
        describe(group)
        note_offsets(group)
        group.ask(reset(group.name, {topic.name: {0: 0}}), 0)
        group.ask(forget(group.name, topic.name), 0)
