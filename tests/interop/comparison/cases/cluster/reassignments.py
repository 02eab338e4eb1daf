"""AlterPartitionReassignments and ListPartitionReassignments."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import pytest

from barnabas.protocol.messages.alter_partition_reassignments import AlterPartitionReassignmentsRequest
from barnabas.protocol.messages.describe_topic_partitions import DescribeTopicPartitionsRequest
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest
from barnabas.protocol.messages.list_partition_reassignments import ListPartitionReassignmentsRequest
from tests.interop.comparison.case import case
from tests.interop.comparison.requests.build import metadata
from tests.interop.comparison.talk import Talk

START_SECONDS = 600.0
PLAIN, FACTOR = 0, 1
"""v1 may forbid other replication factors."""
Plan = tuple[int, Sequence[int] | None]
REPLACED = "Reassignments that replace others"
GONE = "Eligible replicas that have moved away"


def alter(talk: Talk, version: int, name: str, *plans: Plan, allow: bool = True, quiet: bool = False) -> None:
    """Ask for these replicas, by partition; None: those from before."""
    new = AlterPartitionReassignmentsRequest
    partitions = [new.ReassignablePartition(partition_index=index, replicas=replicas) for index, replicas in plans]
    topics = [new.ReassignableTopic(name=name, partitions=partitions)]
    request = new(timeout_ms=10_000, allow_replication_factor_change=allow, topics=topics)
    if quiet:
        talk.quietly(request, version)
    else:
        talk.ask(request, version)


def listing(name: str, *indexes: int) -> ListPartitionReassignmentsRequest:
    topic = ListPartitionReassignmentsRequest.ListPartitionReassignmentsTopics(
        name=name, partition_indexes=list(indexes)
    )
    return ListPartitionReassignmentsRequest(timeout_ms=10_000, topics=[topic])


def look(talk: Talk, name: str, replicas: Sequence[int]) -> None:
    """Note where partition 0 is and where it goes, once broker 1 knows of these replicas."""
    talk.wait_until(lambda: talk.quietly(metadata(name), 12).topics[0].partitions[0].replica_nodes == [*replicas])
    talk.ask(listing(name, 0), 0)
    talk.ask(metadata(name), 12)
    described = talk.quietly(description(name), 0).topics[0].partitions[0]
    talk.note("described", (described.leader_id, described.replica_nodes, sorted(described.isr_nodes)))


def wait_for_isr(talk: Talk, name: str, size: int) -> None:
    """Return when nothing moves, and so many replicas are in sync."""
    talk.wait_until(lambda: not talk.quietly(listing(name, 0), 0).topics)
    talk.wait_until(lambda: len(talk.quietly(metadata(name), 12).topics[0].partitions[0].isr_nodes) == size)


def description(name: str) -> DescribeTopicPartitionsRequest:
    return DescribeTopicPartitionsRequest(topics=[DescribeTopicPartitionsRequest.TopicRequest(name=name)])


def while_down(talk: Talk, broker: int, do: Callable[[], None]) -> None:
    """Do it while a broker is down, so that nothing can move there."""
    if talk.side.restart is None:
        pytest.skip(f"{talk.side.name} is not ours to restart")
    talk.side.restart(broker, do)
    talk.side.drop(broker)
    talk.wait_until(lambda: any(each.node_id == broker for each in talk.quietly(metadata(), 12).brokers), START_SECONDS)


@case(PLAIN, FACTOR)
def what_is_refused(talk: Talk, version: int) -> None:
    name = talk.create(partitions=2, replicas=(1, 2)).name
    for replicas in ([], [1, 1], [3, 1, 3], [9], [1, 9], [-1], [9, 9], None):
        alter(talk, version, name, (0, replicas))
    alter(talk, version, name, (7, [1]), (-1, [1]), (7, None), (1, [2, 9]))
    alter(talk, version, talk.name("none"), (0, [1]), (1, None))
    alter(talk, version, "", (0, [1]))
    alter(talk, version, name)
    talk.ask(AlterPartitionReassignmentsRequest(timeout_ms=10_000), version)


@case(FACTOR)
def other_replication_factors(talk: Talk, version: int) -> None:
    name = talk.create(partitions=2, replicas=(1, 2)).name
    for replicas in ([1], [1, 2, 3], [], [9]):
        alter(talk, version, name, (0, replicas), allow=False)
    alter(talk, version, name, (0, [2, 1]), (1, [1]), allow=False)
    look(talk, name, [2, 1])
    alter(talk, version, name, (0, [2]))
    look(talk, name, [2])


@case(PLAIN)
def moves(talk: Talk, version: int) -> None:
    name = talk.create(replicas=(1, 2)).name
    for replicas in ([2, 1], [2, 3], [1, 2, 3], [1], [3]):
        alter(talk, version, name, (0, replicas))
        wait_for_isr(talk, name, len(replicas))
        look(talk, name, replicas)


@case(PLAIN)
def listed(talk: Talk, version: int) -> None:
    name = talk.create(replicas=(1,)).name
    talk.ask(listing(name, 0, 5), version)
    talk.ask(listing(talk.name("none"), 0), version)
    talk.ask(listing(name), version)
    talk.ask(ListPartitionReassignmentsRequest(timeout_ms=10_000, topics=[]), version)
    talk.ask(ListPartitionReassignmentsRequest(timeout_ms=10_000, topics=None), version)


@case(FACTOR)
def under_way(talk: Talk, version: int) -> None:
    name = talk.create(replicas=(2, 1)).name

    def move() -> None:
        alter(talk, version, name, (0, [1, 3]))
        look(talk, name, [1, 3, 2])
        talk.ask(listing(name, 0, 1), 0)
        talk.ask(ListPartitionReassignmentsRequest(timeout_ms=10_000, topics=None), 0)
        alter(talk, version, name, (0, [1]), allow=False)
        alter(talk, version, name, (0, [1, 3]))
        alter(talk, version, name, (0, [3, 1]), allow=False)
        look(talk, name, [3, 1, 2])
        alter(talk, version, name, (0, None))
        look(talk, name, [1, 2])
        alter(talk, version, name, (0, None))
        alter(talk, version, name, (0, [3]))
        look(talk, name, [3, 1, 2])

    while_down(talk, 3, move)
    look(talk, name, [3])


@case(FACTOR, difference=REPLACED)
def back_to_the_first_replicas(talk: Talk, version: int) -> None:
    name = talk.create(replicas=(1, 2)).name

    def move() -> None:
        alter(talk, version, name, (0, [1, 3]), quiet=True)
        alter(talk, version, name, (0, [1, 2]))
        talk.ask(listing(name, 0), 0)

    while_down(talk, 3, move)


@case(PLAIN, difference=GONE)
def eligible_replicas(talk: Talk, version: int) -> None:
    name = talk.create(replicas=(1, 2), configs={"min.insync.replicas": "2"}).name
    alter(talk, version, name, (0, [2]))
    talk.wait_until(lambda: talk.quietly(metadata(name), 12).topics[0].partitions[0].replica_nodes == [2])
    talk.ask(description(name), 0)


@case(PLAIN, FACTOR)
def limits(talk: Talk, version: int) -> None:
    """Of all brokers, so that the configuration of each is as other cases expect it."""
    new = IncrementalAlterConfigsRequest
    names = [f"{side}.replication.throttled.rate" for side in ("leader", "follower")]
    for name in (*names, "replica.alter.log.dirs.io.max.bytes.per.second"):
        for value in ("abc", "-1", "", "9" * 30, "1000000000", None):
            config = new.AlterableConfig(name=name, config_operation=0 if value is not None else 1, value=value)
            resource = new.AlterConfigsResource(resource_type=4, resource_name="", configs=[config])
            talk.ask(new(resources=[resource]), version)
