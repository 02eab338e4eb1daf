"""Warnings and metrics recognise an unclean election by its record."""

import pytest
from msgspec.structs import replace

from barnabas.controller.partitions.partition_change import Election, Rules, change_partition
from barnabas.metadata.records import LeaderRecoveryState, PartitionRecord
from barnabas.metadata.topics import PartitionImage


def test_an_unclean_election_is_marked_even_if_the_partition_is_still_recovering():
    recovering = LeaderRecoveryState.RECOVERING
    epochs = {"leader_epoch": 3, "partition_epoch": 3, "leader_recovery_state": recovering}
    record = PartitionRecord(partition_id=0, topic_id=bytes(16), replicas=(1,), isr=(), leader=-1, **epochs)
    rules = Rules(lambda _: True, 1, elr_enabled=True, election=Election.UNCLEAN)
    assert change_partition(PartitionImage.from_record(record, 0), rules).leader_recovery_state == recovering


def leaderless(**state):
    record = PartitionRecord(
        partition_id=0, topic_id=bytes(16), isr=(), leader=-1, leader_epoch=3, partition_epoch=3, **state
    )
    return PartitionImage.from_record(record, 0)


@pytest.mark.parametrize(("state", "epochs"), [({"last_known_elr": (1,)}, (4,)), ({"emptied": (1,)}, None)])
def test_the_election_of_an_only_replica_is_lossless_unless_its_disk_is_new(state, epochs):
    rules = Rules(lambda _: True, 1, elr_enabled=True, election=Election.UNCLEAN)
    assert change_partition(leaderless(replicas=(1,), **state), rules).lossless_epochs == epochs


def test_a_controller_that_knows_no_crashed_replicas_leaves_none_behind():
    partition = leaderless(replicas=(1, 2, 3), elr=(1,), crashed=(2,))
    change = change_partition(partition, Rules(lambda each: each == 1, 2, elr_enabled=True))
    assert (partition.merge(change).isr, partition.merge(change).crashed) == ((1,), (2,))
    assert partition.merge(replace(change, crashed=None)).crashed == ()
