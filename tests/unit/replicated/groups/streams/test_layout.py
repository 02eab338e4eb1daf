"""How many partitions internal topics get, and which topologies are refused."""

from __future__ import annotations

import pytest

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.groups.streams.layout import lay_out
from barnabas.replicated.groups.streams.status import StatusCode
from barnabas.replicated.groups.streams.topology import Topology
from tests.support.coordinators.consumer_groups import ConsumerGroupsHarness
from tests.support.coordinators.streams_threads import part, topology


def laid_out(*parts, max_tasks=50_000, **topics):
    cluster = ConsumerGroupsHarness()
    for name, partitions in topics.items():
        cluster.topic(name, partitions)
    return lay_out(Topology.sent(topology(*parts)), cluster.image, max_tasks)


def wanted(layout):
    return {topic.name: topic.num_partitions for topic in layout.to_create}


def test_a_join_decides_the_partitions_of_its_repartition_topic_and_changelog():
    parts = part("0", "orders", writes=["r"]), part("1", "users", reads=["r"], stores=["c"], joined=True)
    assert wanted(laid_out(*parts, orders=6, users=4)) == {"r": 4, "c": 4}
    ready = laid_out(*parts, orders=6, users=4, r=4, c=4)
    assert (ready.problem, ready.tasks) == (None, {"0": 6, "1": 4})


def test_joined_repartition_topics_follow_a_fixed_one_or_else_the_largest():
    writers = part("0", "a", writes=["x"]), part("1", "b", writes=["y"]), part("3", reads={"unrelated": 9})
    for reads, count in (({"x": 0, "y": 0}, 5), ({"x": 3, "y": 0}, 3)):
        layout = laid_out(*writers, part("2", reads=reads, joined=True), a=2, b=5)
        assert wanted(layout) == {"x": count, "y": count, "unrelated": 9}


def test_a_loop_with_a_source_topic_is_allowed():
    assert wanted(laid_out(part("0", "a", reads=["y"], writes=["x"]), part("1", reads=["x"], writes=["y"]), a=3)) == {
        "x": 3,
        "y": 3,
    }


def test_a_long_chain_against_the_order_of_its_numbers_is_resolved():
    chain = [part(str(number), reads=[f"t{number}"], writes=[f"t{number - 1}"]) for number in range(1, 5000)]
    assert set(wanted(laid_out(*chain, part("5000", "a", writes=["t4999"]), a=2)).values()) == {2}


@pytest.mark.parametrize(
    ("parts", "code", "detail"),
    [
        ([part("0", *"wxyz")], StatusCode.MISSING_SOURCE_TOPICS, "w, x, y and 1 additional topics are missing"),
        ([part("0", "a", "b", joined=True)], StatusCode.INCORRECTLY_PARTITIONED_TOPICS, "[{a=1, b=2}]"),
        ([part("0", "a", stores=["b"])], StatusCode.INCORRECTLY_PARTITIONED_TOPICS, "expected 1, found 2"),
        ([part("0", "a", reads={"r": 2}, joined=True)], StatusCode.INCORRECTLY_PARTITIONED_TOPICS, "doesn't match"),
    ],
)
def test_topics_that_do_not_fit_give_a_status_and_no_tasks(parts, code, detail):
    layout = laid_out(*parts, a=1, b=2)
    assert (layout.problem[0], layout.tasks, layout.to_create) == (code, {}, ())
    assert detail in layout.problem[1]


def with_wrong_index():
    wrong = part("0", "a", joined=True)
    wrong.copartition_groups[0].source_topics = [-1]
    return wrong


@pytest.mark.parametrize(
    ("parts", "reason"),
    [
        ([part("0")], "No source topics"),
        ([part("0", "a"), part("0", "a")], "more than once"),
        ([part("0", "a", stores=["c", "c"])], "more than once"),
        ([part("0", reads={"r": -1})], "negative"),
        ([with_wrong_index()], "copartition group"),
        ([part("0", "a", reads=["r"])], "never used as a sink"),
        ([part("0", reads=["x"], writes=["y"]), part("1", reads=["y"], writes=["x"])], "loops"),
        ([part("0", reads={"r": 2**31 - 1})], "barnabas.streams.max.tasks"),
        ([part(str(number), "a") for number in range(51)], "has 102 tasks"),
    ],
)
def test_a_topology_that_can_never_work_is_refused(parts, reason):
    with pytest.raises(WireError, match=reason) as refused:
        laid_out(*parts, max_tasks=100, a=2)
    assert refused.value.code == ErrorCode.STREAMS_INVALID_TOPOLOGY
