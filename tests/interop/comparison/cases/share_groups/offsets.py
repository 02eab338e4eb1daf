"""DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets."""

from __future__ import annotations

from barnabas.protocol.messages.delete_groups import DeleteGroupsRequest
from barnabas.protocol.records.builder import build_batch
from tests.interop.comparison.case import case
from tests.interop.comparison.requests.build import produce
from tests.interop.comparison.requests.grouping import Group
from tests.interop.comparison.requests.share_grouping import (
    ShareMember,
    describe,
    note_offsets,
    share_group,
    wait_for_offsets,
)
from tests.interop.comparison.talk import Talk
from tests.support.coordinators.share_offset_requests import forget, offsets, reset


@case(0, 1)
def set_described_and_deleted(talk: Talk, version: int) -> None:
    topic, other, group = talk.create("-a", partitions=3), talk.create("-b"), Group(talk)
    talk.quietly(produce(12, topic, bytes(build_batch([(0, None, b"v")] * 10))), 12)
    note_offsets(group, None, version)
    group.ask(forget(group.name, topic.name), 0)
    group.ask(reset(group.name, {topic.name: {0: 4, 1: 0, 3: 0}, "no-such-topic": {0: 0}}), 0)
    wait_for_offsets(group, 2)
    describe(group)
    for topics in (None, {}, {topic.name: [0, 2], other.name: [0], "no-such-topic": [0]}):
        note_offsets(group, topics, version)
    group.ask(reset(group.name, {topic.name: {0: 10}}), 0)
    note_offsets(group, None, version)
    group.ask(forget(group.name, topic.name, other.name, "no-such-topic"), 0)
    note_offsets(group, None, version)
    note_offsets(group, {topic.name: [0]}, version)


@case(1)
def a_group_with_members_keeps_its_offsets(talk: Talk, version: int) -> None:
    topic, group = talk.create(partitions=2), share_group(talk)
    member = ShareMember(group, "m").settle([topic.name], 2)
    note_offsets(group)
    group.ask(reset(group.name, {topic.name: {0: 0}}), 0)
    group.ask(forget(group.name, topic.name), 0)
    member.leave()
    group.ask(reset(group.name, {topic.name: {0: 0}}), 0)
    note_offsets(group)
    group.ask(DeleteGroupsRequest(groups_names=[group.name]), 2)
    note_offsets(group, {topic.name: [0, 1]})
    describe(group)


@case(1)
def asked_wrongly(talk: Talk, version: int) -> None:
    topic, group = talk.create(), Group(talk)
    elsewhere = {"broker": group.broker % 3 + 1, "to": "another broker"}
    talk.ask(offsets(group.name), version, **elsewhere)
    talk.ask(offsets(group.name, {topic.name: [0]}), version, **elsewhere)
    talk.ask(reset(group.name, {topic.name: {0: 0}}), 0, **elsewhere)
    talk.ask(forget(group.name, topic.name), 0, **elsewhere)
    group.ask(reset("", {topic.name: {0: 0}}), 0)
    group.ask(forget("", topic.name), 0)
    group.ask(reset(group.name, {}), 0)
    describe(group)
    group.ask(forget(group.name), 0)


@case(0, difference="Resetting the offsets of a share group")
def a_second_reset(talk: Talk, version: int) -> None:
    topic, group = talk.create(), Group(talk)
    for _ in range(2):
        group.quietly(reset(group.name, {topic.name: {0: 0}}), version)
    describe(group)
