"""The log directory of each replica, as brokers report it, and new leaders when one fails (KIP-858) or is full.

A broker reports the directory of a replica (AssignReplicasToDirs) if the metadata names another one. This file and
`controller/partitions/alter_partition.py` keep these rules:

- If a replica is in the ISR or the ELR, or is the last known leader, one of three things is true: it is in the
  directory that the metadata names, its directory is `DIRECTORY_LOST`, or the broker has not reported the directory
  yet.
- If a directory fails, or is missing when the broker registers, its replicas get `DIRECTORY_LOST` until the broker
  reports another one. Meanwhile they neither lead nor join an ISR.
- A disk may come back with its data, or a new one may replace it. Only the broker can tell. Before it creates a missing
  log again, it reports `DIRECTORY_LOST`, and from then on the replica cannot be elected. So an empty replica is never
  mistaken for one with committed records.
- A blank partition has no records to lose, so its replica may be elected even on a new disk. It stops being blank when
  a broker reports its first record (`broker/partitions/first_records.py`).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from msgspec.structs import replace

from barnabas.controller.partitions.election import rules_for
from barnabas.controller.partitions.partition_change import change_partition
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.cluster import BrokerRegistration, is_known
from barnabas.metadata.full_replicas import can_spare, full_replicas
from barnabas.metadata.records import (
    DIRECTORY_LOST,
    NO_LEADER,
    BrokerRegistrationChangeRecord,
    MetadataRecord,
    PartitionChangeRecord,
)
from barnabas.metadata.replication_defaults import min_in_sync
from barnabas.metadata.topics import PartitionImage
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.assign_replicas_to_dirs import (
    AssignReplicasToDirsRequest,
    AssignReplicasToDirsResponse,
)
from barnabas.protocol.types import TopicIdPartition
from barnabas.replicated.runtime import Result


def handle_assign_replicas_to_dirs(
    state: ControllerState, request: AssignReplicasToDirsRequest, _: RequestContext
) -> Result[MetadataRecord, AssignReplicasToDirsResponse]:
    """Each partition succeeds or fails by itself. Its replica may lead afterwards."""
    broker = state.registered(request.broker_id, request.broker_epoch)
    assigned = _Assigned(state, broker)
    response = AssignReplicasToDirsResponse()
    for directory in request.directories:
        answered = AssignReplicasToDirsResponse.DirectoryData(id=directory.id)
        response.directories.append(answered)
        for topic in directory.topics:
            partitions = [
                AssignReplicasToDirsResponse.PartitionData(
                    partition_index=asked.partition_index,
                    error_code=assigned.assign(topic.topic_id, asked.partition_index, directory.id),
                )
                for asked in topic.partitions
            ]
            answered.topics.append(
                AssignReplicasToDirsResponse.TopicData(topic_id=topic.topic_id, partitions=partitions)
            )
    return Result(assigned.records, response, atomic=False)


class _Assigned:
    """The assignments of one request. If it names a partition twice, the last one counts."""

    def __init__(self, state: ControllerState, broker: BrokerRegistration) -> None:
        self.records: list[MetadataRecord] = []
        self._state = state
        self._broker = broker
        self._changed: dict[TopicIdPartition, PartitionImage] = {}

    def assign(self, topic_id: bytes, index: int, directory_id: bytes) -> ErrorCode:
        topic = self._state.image.topics.by_id.get(topic_id)
        if topic is None:
            return ErrorCode.UNKNOWN_TOPIC_ID
        partition = self._changed.get((topic_id, index)) or topic.partitions.get(index)
        if partition is None:
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        if self._broker.id not in partition.replicas:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        change = self._change(partition, directory_id)
        if change is not None:
            self.records.append(change)
            self._changed[partition.key] = partition.merge(change)
        return ErrorCode.NONE

    def _change(self, partition: PartitionImage, directory_id: bytes) -> PartitionChangeRecord | None:
        state, broker_id = self._state, self._broker.id
        if directory_id == DIRECTORY_LOST:
            placed = _placed(partition, broker_id, DIRECTORY_LOST)
            if len(partition.replicas) == 1:
                placed = replace(placed, emptied_epoch=partition.leader_epoch + 1)
            change = change_partition(
                partition,
                rules_for(state, partition, without=broker_id),
                placed=placed,
                unclean_shutdown=broker_id,
                emptied=None if partition.blank else broker_id,
            )
            if self._broker.fenced or partition.leader in (NO_LEADER, broker_id):
                return change
            # The broker keeps its epoch, so the leader needs a new one to forget how far this replica was.
            change = change or PartitionChangeRecord(partition_id=partition.index, topic_id=partition.topic_id)
            return replace(change, leader=partition.merge(change).leader)
        if not self._broker.has_directory(directory_id):
            return _without_directory(state, partition, broker_id)
        placed = _placed(partition, broker_id, directory_id)
        return change_partition(partition, rules_for(state, placed), placed=placed)


def first_records_written(
    state: ControllerState, broker_id: int, written: Iterable[TopicIdPartition]
) -> Iterator[PartitionChangeRecord]:
    """The broker's replicas of these partitions have records."""
    for key in dict.fromkeys(written):
        partition = state.image.topics.partition(*key)
        if partition is not None and partition.blank and broker_id in partition.replicas:
            yield PartitionChangeRecord(partition_id=partition.index, topic_id=partition.topic_id, blank=False)


def directories_failed(
    state: ControllerState, broker: BrokerRegistration, failed: Collection[bytes]
) -> Iterator[MetadataRecord]:
    """Log directories of the broker have failed, so it no longer serves their replicas."""
    lost = set(failed).intersection(broker.directories)
    if lost:
        yield from changes_without_directories(state, broker.id, lost)
        yield BrokerRegistrationChangeRecord(
            broker_id=broker.id,
            broker_epoch=broker.epoch,
            log_dirs=tuple(directory for directory in broker.directories if directory not in lost),
        )


def directories_full(
    state: ControllerState, broker: BrokerRegistration, full: Collection[bytes]
) -> Iterator[BrokerRegistrationChangeRecord]:
    """Exactly these log directories of the broker are full."""
    if set(full) != set(broker.full_directories):
        yield BrokerRegistrationChangeRecord(broker_id=broker.id, broker_epoch=broker.epoch, full_log_dirs=tuple(full))


def changes_without_full_replicas(
    state: ControllerState, broker: BrokerRegistration
) -> Iterator[PartitionChangeRecord]:
    """The broker's full replicas leave each ISR that can spare them, and other replicas lead.

    Only the controller can decide this, because equal disks fill at the same moment. It checks each heartbeat, since
    any change of a partition or its settings may have made a replica spare.
    """
    for partition in state.image.topics.hosted_by(broker.id) if broker.full_directories else ():
        if broker.id in partition.isr and broker.id in (full := full_replicas(state.image.cluster, partition)):
            rules = rules_for(state, partition)
            if can_spare(
                full, partition.isr, min_in_sync(rules.min_isr, partition.replicas, partition.adding_replicas)
            ):
                change = change_partition(partition, rules, isr=(each for each in partition.isr if each not in full))
                if change is not None:
                    yield change


def changes_without_directories(
    state: ControllerState, broker_id: int, lost: Collection[bytes]
) -> Iterator[PartitionChangeRecord]:
    """Elect other leaders for the replicas in these directories of a running broker. This includes replicas whose
    directory the broker has not reported yet. The broker gets those back when it reports them.
    """
    for partition in state.image.topics.hosted_by(broker_id):
        directory = partition.directory(broker_id)
        if directory in lost or not is_known(directory):
            change = _without_directory(state, partition, broker_id)
            if change is not None:
                yield change


def changes_with_returned_directories(state: ControllerState, broker_id: int) -> Iterator[PartitionChangeRecord]:
    """Log directories of a running broker work again. As after a crash, replicas in them may lack their latest records,
    so they leave the ELR. The broker keeps its epoch, so leaders need a new one to forget how far they were.
    """
    for partition in state.image.topics.hosted_by(broker_id):
        if broker_id not in partition.lost_replicas:
            continue
        if partition.leader != NO_LEADER:
            yield PartitionChangeRecord(
                partition_id=partition.index, topic_id=partition.topic_id, leader=partition.leader
            )
        if partition.counts_on(broker_id):
            rules = rules_for(state, partition, without=broker_id)
            change = change_partition(partition, rules, unclean_shutdown=broker_id)
            if change is not None:
                yield change


def changes_with_incarnation(
    state: ControllerState, broker_id: int, directories: Collection[bytes], *, clean: bool
) -> Iterator[PartitionChangeRecord]:
    """The broker has restarted with these log directories. It leaves every ISR, and other replicas lead until it is
    back.

    After an unclean shutdown it may lack its latest records, so it also leaves the ELR. Replicas in missing directories
    are marked as lost. If any directory is missing, so are replicas whose directory is unknown.
    """
    existing = state.image.cluster.broker(broker_id)
    before = () if existing is None else existing.directories
    all_there = bool(before) and set(before).issubset(directories)
    for partition in state.image.topics.hosted_by(broker_id):
        if not partition.counts_on(broker_id):
            continue
        directory = partition.directory(broker_id)
        lost = directory not in directories if is_known(directory) else not all_there
        change = change_partition(
            partition,
            rules_for(state, partition, without=broker_id),
            isr=_others(partition.isr, broker_id),
            placed=_placed(partition, broker_id, DIRECTORY_LOST) if lost else None,
            unclean_shutdown=None if clean else broker_id,
        )
        if change is not None:
            yield change


def _without_directory(
    state: ControllerState, partition: PartitionImage, broker_id: int
) -> PartitionChangeRecord | None:
    return change_partition(
        partition,
        rules_for(state, partition, without=broker_id),
        isr=_others(partition.isr, broker_id),
        placed=_placed(partition, broker_id, DIRECTORY_LOST),
    )


def _placed(partition: PartitionImage, broker_id: int, directory_id: bytes) -> PartitionImage:
    return replace(partition, directories=partition.directories_with(broker_id, directory_id))


def _others(isr: tuple[int, ...], broker_id: int) -> tuple[int, ...]:
    return tuple(other for other in isr if other != broker_id)
