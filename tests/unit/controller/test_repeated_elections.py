"""Warnings and metrics recognise an unclean election by its record."""

from barnabas.controller.partitions.partition_change import Election, Rules, change_partition
from barnabas.metadata.records import LeaderRecoveryState, PartitionRecord
from barnabas.metadata.topics import PartitionImage


def test_an_unclean_election_is_marked_even_if_the_partition_is_still_recovering():
    recovering = LeaderRecoveryState.RECOVERING
    epochs = {"leader_epoch": 3, "partition_epoch": 3, "leader_recovery_state": recovering}
    record = PartitionRecord(partition_id=0, topic_id=bytes(16), replicas=(1,), isr=(), leader=-1, **epochs)
    rules = Rules(lambda _: True, 1, elr_enabled=True, election=Election.UNCLEAN)
    assert change_partition(PartitionImage.from_record(record, 0), rules).leader_recovery_state == recovering
