"""AlterPartition: a leader changes the ISR of its partitions (KIP-497, KIP-841 and KIP-903).

After the controllers were restored from a backup, a broker's logs may be newer than the metadata. Then the broker
claims the partition with the same request. It names itself as the only replica in sync, and a leader epoch that no log
knows yet (`broker/metadata_restore/leader_claims.py` chooses the broker).

If no running replica is known to be complete, the one with the best log asks for an unclean election in the same way,
in the current epochs. It says whether it has found every committed record (`broker/repair/unclean_recovery.py`).
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from barnabas.controller.partitions.election import rules_for
from barnabas.controller.partitions.partition_change import Election, change_partition
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.records import (
    DIRECTORY_LOST,
    LeaderRecoveryState,
    MetadataRecord,
    PartitionChangeRecord,
    PartitionRecord,
)
from barnabas.metadata.topics import PartitionImage
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_partition import AlterPartitionRequest, AlterPartitionResponse
from barnabas.replicated.runtime import Result

_Asked = AlterPartitionRequest.PartitionData
_NewIsr = Sequence[tuple[int, int]]
"""Broker ids with the broker epochs that the leader knows, or -1 if it knows none."""


def handle_alter_partition(
    state: ControllerState, request: AlterPartitionRequest, _: RequestContext
) -> Result[MetadataRecord, AlterPartitionResponse]:
    """v3 added broker epochs, so that a replica that has restarted is not mistaken for the one that was in sync."""
    state.registered(request.broker_id, request.broker_epoch)
    records: list[MetadataRecord] = []
    response = AlterPartitionResponse()
    for asked_topic in request.topics:
        answered = AlterPartitionResponse.TopicData(topic_id=asked_topic.topic_id)
        response.topics.append(answered)
        topic = state.image.topics.by_id.get(asked_topic.topic_id)
        for asked in asked_topic.partitions:
            answer = AlterPartitionResponse.PartitionData(partition_index=asked.partition_index)
            answered.partitions.append(answer)
            try:
                if topic is None:
                    raise WireError(ErrorCode.UNKNOWN_TOPIC_ID)
                partition, change = _altered(
                    state, request.broker_id, topic.partitions.get(asked.partition_index), asked
                )
            except WireError as error:
                answer.error_code = error.code
                continue
            if change is not None:
                records.append(change)
                partition = _changed(partition, change)
                if partition.leader != request.broker_id:
                    # The change completed a reassignment that removes the leader. It learns its successor from the
                    # metadata log.
                    answer.error_code = ErrorCode.NEW_LEADER_ELECTED
                    continue
            answer.leader_id = partition.leader
            answer.leader_epoch = partition.leader_epoch
            answer.isr = list(partition.isr)
            answer.leader_recovery_state = partition.leader_recovery_state
            answer.partition_epoch = partition.partition_epoch
    return Result(records, response, atomic=False)


def _changed(partition: PartitionImage, change: PartitionRecord | PartitionChangeRecord) -> PartitionImage:
    if isinstance(change, PartitionRecord):
        return PartitionImage.from_record(change, partition.number)
    return partition.merge(change)


def _altered(
    state: ControllerState, broker_id: int, partition: PartitionImage | None, asked: _Asked
) -> tuple[PartitionImage, PartitionRecord | PartitionChangeRecord | None]:
    if partition is None:
        raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    new_isr = [(member.broker_id, member.broker_epoch) for member in asked.new_isr_with_epochs] or [
        (member, -1) for member in asked.new_isr
    ]
    if _is_claim(partition, broker_id, asked, new_isr):
        _check_eligible(state, new_isr)
        placed = replace(partition, directories=_directories(state, partition, (broker_id,)))
        return partition, _claimed(placed, broker_id, asked.leader_epoch)
    if not partition.isr and asked.leader_recovery_state == LeaderRecoveryState.RECOVERING:
        _check_epochs(replace(partition, leader=broker_id), broker_id, asked)
        if broker_id not in partition.replicas or not state.may_lead(partition, broker_id):
            raise WireError(ErrorCode.INELIGIBLE_REPLICA)
        rules = rules_for(state, partition, election=Election.UNCLEAN)
        rules = replace(rules, may_lead=lambda each: each == broker_id)
        return partition, change_partition(partition, rules, is_lossless=asked.is_lossless)
    _check_epochs(partition, broker_id, asked)
    isr = _check_isr(partition, new_isr)
    _check_recovery(partition, isr, asked.leader_recovery_state)
    _check_eligible(state, new_isr)
    placed = replace(partition, directories=_directories(state, partition, isr))
    change = change_partition(
        partition, rules_for(state, placed), placed=placed, isr=isr, recovery_state=asked.leader_recovery_state
    )
    return partition, change


def _directories(state: ControllerState, partition: PartitionImage, isr: tuple[int, ...]) -> tuple[bytes, ...]:
    """The partition's directories, with a correction for a replica that joins the ISR.

    An in-sync replica is in some directory of its broker. If the metadata names a directory that the broker no longer
    has, its disk was replaced, and the broker's report (AssignReplicasToDirs) is still on its way. But a replica in a
    failed directory must not join, even if its leader has not heard of the failure yet and asks for it.
    """
    for member in isr:
        broker = state.image.cluster.brokers[member]
        directory = partition.directory(member)
        if member in partition.isr or broker.has_directory(directory):
            continue
        if directory == DIRECTORY_LOST:
            raise WireError(ErrorCode.INELIGIBLE_REPLICA)
        partition = replace(partition, directories=partition.directories_with(member, broker.default_directory))
    return partition.directories


def _is_claim(partition: PartitionImage, broker_id: int, asked: _Asked, new_isr: _NewIsr) -> bool:
    """Whether the broker claims the partition after a restore. A leader that only has newer metadata than this
    controller also knows a later partition epoch.
    """
    return (
        asked.leader_epoch > partition.leader_epoch
        and asked.partition_epoch == partition.partition_epoch
        and [member for member, _ in new_isr] == [broker_id]
        and broker_id in partition.replicas
    )


def _claimed(partition: PartitionImage, broker_id: int, leader_epoch: int) -> PartitionRecord:
    """The broker leads in the epoch that it names, and all other replicas have to catch up with it."""
    return replace(
        partition.to_record(),
        leader=broker_id,
        leader_epoch=leader_epoch,
        partition_epoch=partition.partition_epoch + 1,
        isr=(broker_id,),
        elr=(),
        last_known_elr=(),
        crashed=(),
        blank=False,
        emptied=tuple(each for each in partition.emptied if each != broker_id),
        leader_recovery_state=LeaderRecoveryState.RECOVERED,
    )


def _check_epochs(partition: PartitionImage, broker_id: int, asked: _Asked) -> None:
    # The leader is ahead because it has learned from a newer controller than this one.
    if asked.leader_epoch > partition.leader_epoch or asked.partition_epoch > partition.partition_epoch:
        raise WireError(ErrorCode.NOT_CONTROLLER)
    if asked.leader_epoch < partition.leader_epoch:
        raise WireError(ErrorCode.FENCED_LEADER_EPOCH)
    if broker_id != partition.leader:
        raise WireError(ErrorCode.INVALID_REQUEST)
    if asked.partition_epoch < partition.partition_epoch:
        raise WireError(ErrorCode.INVALID_UPDATE_VERSION)


def _check_isr(partition: PartitionImage, new_isr: _NewIsr) -> tuple[int, ...]:
    isr = tuple(member for member, _ in new_isr)
    if len(set(isr)) != len(isr) or not set(isr).issubset(partition.replicas) or partition.leader not in isr:
        raise WireError(ErrorCode.INVALID_REQUEST)
    return isr


def _check_recovery(partition: PartitionImage, isr: tuple[int, ...], recovery_state: int) -> None:
    recovering = recovery_state == LeaderRecoveryState.RECOVERING
    was_recovered = partition.leader_recovery_state == LeaderRecoveryState.RECOVERED
    if (recovering and (len(isr) > 1 or was_recovered)) or recovery_state not in (0, 1):
        raise WireError(ErrorCode.INVALID_REQUEST)


def _check_eligible(state: ControllerState, new_isr: _NewIsr) -> None:
    for broker_id, broker_epoch in new_isr:
        broker = state.image.cluster.broker(broker_id)
        if broker is None or not broker.active or broker_epoch not in (-1, broker.epoch):
            raise WireError(ErrorCode.INELIGIBLE_REPLICA)
