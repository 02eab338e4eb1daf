"""StreamsGroupHeartbeat and StreamsGroupDescribe: what their handlers add to the machine."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
import trio
import trio.testing

from barnabas.broker.handlers.groups.streams_group_describe import StreamsGroupDescribeHandler
from barnabas.broker.handlers.groups.streams_group_heartbeat import StreamsGroupHeartbeatHandler
from barnabas.broker.topics.streams_topics import StreamsTopicCreation
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.create_topics import CreateTopicsRequest
from barnabas.protocol.messages.streams_group_describe import StreamsGroupDescribeRequest
from tests.support.coordinators.consumer_groups import ConsumerGroupsHarness
from tests.support.coordinators.fake_coordinators import FakeCoordinators, ask
from tests.support.coordinators.streams_threads import StreamThread, part, topology

LONGEST = "x" * 32767


def joining(group="g", member="m", source="in", **fields):
    return StreamThread(group, member, topology(part("0", source))).request(**fields)


def test_nothing_is_written_before_the_cluster_has_the_feature():
    harness = ConsumerGroupsHarness()
    groups = FakeCoordinators(harness)
    answer = ask(StreamsGroupHeartbeatHandler(groups, None, lambda: False), joining(), 1)
    described = ask(StreamsGroupDescribeHandler(groups, lambda: False), StreamsGroupDescribeRequest(group_ids=["g"]), 1)
    assert (answer.error_code, described.groups[0].error_code) == (ErrorCode.UNSUPPORTED_VERSION,) * 2
    assert harness.log == []


@pytest.mark.parametrize(
    ("request_", "code"),
    [
        (joining(group=LONGEST, member_epoch=1, topology=None), ErrorCode.GROUP_ID_NOT_FOUND),
        (joining(member=LONGEST, member_epoch=1, topology=None), ErrorCode.UNKNOWN_MEMBER_ID),
        (joining(source=LONGEST), ErrorCode.STREAMS_INVALID_TOPOLOGY),
        (joining(member=LONGEST, shutdown_application=True), ErrorCode.NONE),
    ],
    ids=["group", "member", "topic", "shutdown"],
)
def test_the_longest_names_fit_into_an_answer(request_, code):
    handler = StreamsGroupHeartbeatHandler(FakeCoordinators(ConsumerGroupsHarness()), None, lambda: True)
    ask(handler, joining(), 1)
    assert ask(handler, request_, 1).error_code == code


async def test_a_topic_is_asked_for_once_at_a_time_and_again_some_time_after_a_failure(nursery, autojump_clock):
    sent = []

    async def send(topics, origin):
        sent.append([topic.name for topic in topics])
        await trio.sleep(1)
        return {topic.name: "too few brokers" for topic in topics if topic.name == "a"}

    creation = StreamsTopicCreation(SimpleNamespace(send=send), nursery.start_soon, trio.current_time)
    a, b, large = (
        CreateTopicsRequest.CreatableTopic(name=name, num_partitions=count)
        for name, count in (("a", 1), ("b", 1), ("large", 5000))
    )
    for topics, failures, pause in (
        ([a, b, large], [], 0.1),
        ([a, b, large], [], 2),
        ([a], [("a", "too few brokers")], 10),
        ([a], [], 0.1),
    ):
        assert creation.start(topics, None, 10) == failures
        await trio.sleep(pause)
    assert sent == [["a", "b"], ["large"], ["a"]]
