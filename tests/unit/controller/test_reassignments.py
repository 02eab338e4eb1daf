"""AlterPartitionReassignments and ListPartitionReassignments: replicas move, one record of the metadata at a time."""

from __future__ import annotations

import pytest

from barnabas.controller.partitions.topics import check_assignment
from barnabas.metadata.topics import PartitionImage
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_partition_reassignments import AlterPartitionReassignmentsRequest
from barnabas.protocol.messages.list_partition_reassignments import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse,
)
from tests.support.nodes.controller_harness import ControllerHarness, directory

Ids = tuple[int, ...]


@pytest.fixture
def cluster() -> ControllerHarness:
    harness = ControllerHarness()
    harness.start(1, 2, 3, 4, 5)
    harness.create("t", [1, 2, 3], min_insync_replicas="2")
    return harness


def moves(partition: PartitionImage) -> tuple[Ids, Ids, Ids]:
    return partition.replicas, partition.adding_replicas, partition.removing_replicas


def ongoing(cluster: ControllerHarness, *topics: tuple[str, list[int]]) -> dict[str, list[tuple[int, Ids, Ids, Ids]]]:
    named = [
        ListPartitionReassignmentsRequest.ListPartitionReassignmentsTopics(name=name, partition_indexes=indexes)
        for name, indexes in topics
    ]
    response: ListPartitionReassignmentsResponse = cluster.request(
        ListPartitionReassignmentsRequest(topics=named or None)
    )
    return {
        topic.name: [
            (each.partition_index, tuple(each.replicas), tuple(each.adding_replicas), tuple(each.removing_replicas))
            for each in topic.partitions
        ]
        for topic in response.topics
    }


def test_a_replica_moves_once_the_new_one_is_in_sync(cluster: ControllerHarness) -> None:
    assert cluster.reassign("t", 0, [1, 2, 4]).error_code == ErrorCode.NONE
    assert moves(cluster.partition()) == ((1, 2, 4, 3), (4,), (3,))
    assert cluster.partition().isr == (1, 2, 3)
    assert ongoing(cluster) == {"t": [(0, (1, 2, 4, 3), (4,), (3,))]}
    answer = cluster.alter_isr("t", 0, 1, 2, 3, 4)
    assert (answer.error_code, answer.isr, answer.leader_epoch) == (0, [1, 2, 4], 1)
    assert moves(cluster.partition()) == ((1, 2, 4), (), ())
    assert cluster.partition().directories == (directory(1), directory(2), directory(4))
    assert cluster.partition().removed == (3,)
    assert ongoing(cluster) == {}
    cluster.check()


def test_the_leader_moves_too_and_is_told_to_look_for_the_next_one(cluster: ControllerHarness) -> None:
    cluster.reassign("t", 0, [4, 2, 3])
    assert cluster.partition().leader == 1
    assert cluster.alter_isr("t", 0, 1, 2, 3, 4).error_code == ErrorCode.NEW_LEADER_ELECTED
    partition = cluster.partition()
    assert (partition.leader, partition.isr, partition.leader_epoch) == (4, (2, 3, 4), 1)
    cluster.check()


def test_another_order_takes_effect_at_once(cluster: ControllerHarness) -> None:
    cluster.reassign("t", 0, [3, 1, 2])
    assert moves(cluster.partition()) == ((3, 1, 2), (), ())
    assert (cluster.partition().leader, cluster.partition().leader_epoch) == (1, 0)
    before = len(cluster.log.records)
    assert cluster.reassign("t", 0, [3, 1, 2]).error_code == ErrorCode.NONE
    assert len(cluster.log.records) == before


def test_a_lower_replication_factor_waits_for_all_that_stay(cluster: ControllerHarness) -> None:
    cluster.alter_isr("t", 0, 1, 3)
    cluster.reassign("t", 0, [1, 2])
    assert moves(cluster.partition()) == ((1, 2, 3), (), (3,))
    cluster.alter_isr("t", 0, 1, 2, 3)
    assert (cluster.partition().replicas, cluster.partition().isr) == ((1, 2), (1, 2))


def test_replicas_that_are_missing_anyway_do_not_hold_up_a_move(cluster: ControllerHarness) -> None:
    cluster.kill(2)
    cluster.reassign("t", 0, [1, 2, 4])
    cluster.alter_isr("t", 0, 1, 3, 4)
    assert (cluster.partition().replicas, cluster.partition().isr) == ((1, 2, 4), (1, 4))


@pytest.mark.parametrize("detour", [[1, 2, 5], [1, 5], [4, 5, 2], [5]])
def test_a_cancelled_plan_restores_the_old_replicas(cluster: ControllerHarness, detour: list[int]) -> None:
    """Also where it had replaced another one."""
    cluster.reassign("t", 0, [1, 2, 4])
    cluster.reassign("t", 0, detour)
    assert cluster.reassign("t", 0, None).error_code == ErrorCode.NONE
    assert sorted(cluster.partition().replicas) == [1, 2, 3]
    assert moves(cluster.partition())[1:] == ((), ())
    assert (cluster.partition().isr, cluster.partition().removed) == (
        (1, 2, 3),
        tuple(sorted({4, *detour} - {1, 2, 3})),
    )
    cluster.check()


def test_a_later_plan_replaces_the_earlier_one(cluster: ControllerHarness) -> None:
    cluster.reassign("t", 0, [1, 2, 4])
    cluster.reassign("t", 0, [1, 2, 5])
    assert ongoing(cluster) == {"t": [(0, (1, 2, 5, 3, 4), (5,), (3, 4))]}
    cluster.alter_isr("t", 0, 1, 2, 3, 4)
    assert cluster.partition().is_reassigning
    cluster.alter_isr("t", 0, 1, 2, 3, 4, 5)
    assert (cluster.partition().replicas, cluster.partition().isr) == ((1, 2, 5), (1, 2, 5))


def test_a_plan_back_to_the_old_replicas_is_complete_at_once(cluster: ControllerHarness) -> None:
    cluster.reassign("t", 0, [1, 2, 4])
    cluster.reassign("t", 0, [1, 2, 3])
    assert moves(cluster.partition()) == ((1, 2, 3), (), ())


def test_a_plan_that_keeps_what_the_earlier_one_removed_does_not_remove_it(cluster: ControllerHarness) -> None:
    cluster.reassign("t", 0, [1, 2, 4])
    cluster.reassign("t", 0, [1, 2, 3, 4])
    assert moves(cluster.partition()) == ((1, 2, 3, 4), (4,), ())


def test_a_cancelled_plan_needs_an_old_replica_in_sync(cluster: ControllerHarness) -> None:
    cluster.create("u", [1])
    cluster.reassign("u", 0, [4, 5])
    cluster.alter_isr("u", 0, 1, 4)
    cluster.kill(1)
    refused = cluster.reassign("u", 0, None)
    assert refused.error_code == ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert refused.error_message == (
        "Unable to revert partition assignment for u:0 because it would require an unclean leader election."
    )
    cluster.configure(2, "u", "unclean.leader.election.enable", "true")
    cluster.start(1)
    assert cluster.reassign("u", 0, None).error_code == ErrorCode.NONE
    assert (cluster.partition("u").replicas, cluster.partition("u").leader) == ((1,), 1)
    cluster.check()


@pytest.mark.parametrize(
    ("replicas", "code", "message"),
    [
        ([], ErrorCode.INVALID_REPLICA_ASSIGNMENT, "The manual partition assignment includes an empty replica list."),
        (
            [1, 1],
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes the broker 1 more than once.",
        ),
        (
            [1, 9],
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes broker 9, but no such broker is registered.",
        ),
        (None, ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, "No partition reassignment is in progress."),
    ],
)
def test_what_is_refused(cluster: ControllerHarness, replicas: list[int] | None, code: ErrorCode, message: str) -> None:
    result = cluster.reassign("t", 0, replicas)
    assert (result.error_code, result.error_message) == (code, message)


def test_partitions_that_do_not_exist(cluster: ControllerHarness) -> None:
    missing = cluster.reassign("t", 7, [1])
    assert (missing.error_code, missing.error_message) == (3, "Unable to find partition t:7.")
    missing = cluster.reassign("no", 0, [1])
    assert (missing.error_code, missing.error_message) == (3, "Unable to find a topic named no.")
    assert ongoing(cluster, ("no", [0]), ("t", [0, 7])) == {}


def test_the_replication_factor_may_be_protected(cluster: ControllerHarness) -> None:
    """KIP-860: of a partition under way, the factor that it is to have counts."""
    refused = cluster.reassign("t", 0, [1, 2], allow_replication_factor_change=False)
    assert refused.error_code == ErrorCode.INVALID_REPLICATION_FACTOR
    assert refused.error_message == "The replication factor is changed from 3 to 2"
    cluster.reassign("t", 0, [1, 4])
    assert cluster.reassign("t", 0, [1, 5], allow_replication_factor_change=False).error_code == ErrorCode.NONE


def test_the_next_controller_ends_what_the_last_one_began(cluster: ControllerHarness) -> None:
    cluster.reassign("t", 0, [4, 5, 3])
    cluster.fail_over()
    for broker_id in range(1, 6):
        cluster.heartbeat(broker_id)
    cluster.alter_isr("t", 0, 1, 2, 3, 4)
    cluster.kill(1)
    cluster.alter_isr("t", 0, 2, 3, 4, 5)
    assert (cluster.partition().replicas, cluster.partition().removed) == ((4, 5, 3), (1, 2))
    cluster.check()


def test_a_move_to_more_replicas_leaves_the_acknowledged_records_with_those_that_have_them(
    cluster: ControllerHarness,
) -> None:
    """min.insync.replicas counts no more than there are replicas, and these have become more."""
    cluster.create("u", [1], min_insync_replicas="2")
    cluster.reassign("u", 0, [1, 2])
    cluster.kill(1)
    assert (cluster.partition("u").isr, cluster.partition("u").elr) == ((), (1,))
    cluster.start(1, previous_broker_epoch=cluster.epoch(1))
    assert cluster.partition("u").leader == 1


def test_a_cordoned_broker_keeps_its_replicas_but_is_assigned_no_more():
    cluster = ControllerHarness()
    cluster.start(1, 2, 3)
    cluster.create("t", [1, 2])
    for broker_id in (2, 3):
        cluster.heartbeat(broker_id, cordoned_log_dirs=cluster.image.cluster.brokers[broker_id].directories)
    state = cluster.controller.state
    with pytest.raises(WireError, match="broker 3 are cordoned"):
        check_assignment(state, 0, (1, 3), 2)

    def error_of(*replicas):
        new = AlterPartitionReassignmentsRequest
        topic = new.ReassignableTopic(name="t", partitions=[new.ReassignablePartition(replicas=list(replicas))])
        return cluster.request(new(topics=[topic])).responses[0].partitions[0].error_code

    assert error_of(1, 3) == ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert error_of(2, 1) == ErrorCode.NONE
