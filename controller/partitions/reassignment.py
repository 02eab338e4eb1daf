"""AlterPartitionReassignments and ListPartitionReassignments: partitions move to other brokers (KIP-455, KIP-860).

`reassignment_steps.py` has the rules for a partition's replicas. A reassignment ends with the change that completes it.
Usually this is the AlterPartition that adds the last new replica to the ISR.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from barnabas.controller.partitions.election import rules_for
from barnabas.controller.partitions.partition_change import change_partition
from barnabas.controller.partitions.reassignment_steps import arriving_replicas, planned, planned_factor, taken_back
from barnabas.controller.partitions.topics import check_count, check_not_cordoned, check_replicas
from barnabas.controller.state.context import Policy, RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.records import MetadataRecord, PartitionChangeRecord
from barnabas.metadata.restored_topics import is_being_restored
from barnabas.metadata.topics import PartitionImage
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_partition_reassignments import (
    AlterPartitionReassignmentsRequest,
    AlterPartitionReassignmentsResponse,
)
from barnabas.protocol.messages.list_partition_reassignments import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse,
)
from barnabas.protocol.types import TopicIdPartition
from barnabas.replicated.runtime import Result

_Altered = AlterPartitionReassignmentsResponse.ReassignableTopicResponse
_Result = AlterPartitionReassignmentsResponse.ReassignablePartitionResponse
_Ongoing = ListPartitionReassignmentsResponse.OngoingPartitionReassignment


def handle_alter_partition_reassignments(
    state: ControllerState, request: AlterPartitionReassignmentsRequest, context: RequestContext
) -> Result[MetadataRecord, AlterPartitionReassignmentsResponse]:
    """Since v1 a request may forbid changes of the replication factor. Each partition succeeds or fails by itself."""
    if not request.topics:
        return Result([], AlterPartitionReassignmentsResponse())
    response = AlterPartitionReassignmentsResponse(
        error_message=None, allow_replication_factor_change=request.allow_replication_factor_change
    )
    changes = _Changes(state, context.policy, request.allow_replication_factor_change)
    for topic in request.topics:
        altered = _Altered(name=topic.name)
        response.responses.append(altered)
        for asked in topic.partitions:
            result = _Result(partition_index=asked.partition_index, error_message=None)
            altered.partitions.append(result)
            try:
                changes.make(topic.name, asked.partition_index, asked.replicas)
            except WireError as error:
                result.error_code, result.error_message = error.code, error.message or error.code.text
    check_count(changes.records)
    return Result(changes.records, response)


class _Changes:
    """The changes of one request. If it names a partition twice, the second plan is applied after the first."""

    def __init__(self, state: ControllerState, policy: Policy, may_change_factor: bool) -> None:
        self.records: list[MetadataRecord] = []
        self._state = state
        self._policy = policy
        self._may_change_factor = may_change_factor
        self._changed: dict[TopicIdPartition, PartitionImage] = {}

    def make(self, name: str, index: int, replicas: list[int] | None) -> None:
        topic = self._state.image.topics.by_name(name)
        if topic is None:
            raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"Unable to find a topic named {name}.")
        partition = topic.partitions.get(index)
        if partition is None:
            raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"Unable to find partition {name}:{index}.")
        if replicas is not None and is_being_restored(self._state.image.configs.of_topic(name)):
            reason = f"Topic {name} is being restored. Finish the restore, or delete the topic."
            raise WireError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, reason)
        partition = self._changed.get(partition.key, partition)
        change = self._cancelled(partition) if replicas is None else self._planned(partition, replicas)
        if change is not None:
            self.records.append(change)
            self._changed[partition.key] = partition.merge(change)

    def _planned(self, partition: PartitionImage, replicas: list[int]) -> PartitionChangeRecord | None:
        state = self._state
        check_replicas(state, replicas)
        check_not_cordoned(state, (each for each in replicas if each not in partition.replicas))
        change = begun(state, partition, replicas)
        # The policy comes first, so that a plan can ask it with a request that may not change the factor.
        self._policy.check(state, [] if change is None else [change])
        factor = planned_factor(partition)
        if not self._may_change_factor and len(replicas) != factor:
            raise WireError(
                ErrorCode.INVALID_REPLICATION_FACTOR,
                f"The replication factor is changed from {factor} to {len(replicas)}",
            )
        return change

    def _cancelled(self, partition: PartitionImage) -> PartitionChangeRecord | None:
        if not partition.is_reassigning:
            raise WireError(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, "No partition reassignment is in progress.")
        return undone(self._state, partition, cancelled=True)


def begun(
    state: ControllerState, partition: PartitionImage, replicas: Sequence[int], balancer_rate: int = 0
) -> PartitionChangeRecord | None:
    """The record that starts the partition's move to these registered brokers. None if it is already there."""
    brokers = state.image.cluster.brokers
    placed = planned(partition, replicas, lambda broker_id: brokers[broker_id].default_directory, balancer_rate)
    return change_partition(partition, rules_for(state, placed), placed=placed)


def undone(state: ControllerState, partition: PartitionImage, *, cancelled: bool) -> PartitionChangeRecord | None:
    """The record that rolls back the partition's move. `cancelled`: an operator asked for it.

    Raises `WireError` if this would need an unclean election.
    """
    placed = replace(taken_back(partition), cancelled=cancelled)
    isr = [broker_id for broker_id in partition.isr if broker_id in placed.replicas]
    topic = state.image.topics.by_id[partition.topic_id]
    if not isr and not state.settings(topic).unclean_elections:
        raise WireError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            f"Unable to revert partition assignment for {topic.name}:{partition.index} because it would require an"
            " unclean leader election.",
        )
    if not isr and not state.image.features.elr_enabled:
        isr = [placed.preferred_leader]  # without ELR, an ISR is never empty
    return change_partition(partition, rules_for(state, placed), placed=placed, isr=isr)


def handle_list_partition_reassignments(
    state: ControllerState, request: ListPartitionReassignmentsRequest, _: RequestContext
) -> Result[MetadataRecord, ListPartitionReassignmentsResponse]:
    """Null means every partition that is being reassigned. Others, and partitions that do not exist, are left out."""
    topics = state.committed_image.topics
    if request.topics is None:
        found: Iterable[PartitionImage] = topics.reassigning()
    else:
        named = ((topics.by_name(topic.name), topic.partition_indexes) for topic in request.topics)
        partitions = (topic.partitions.get(index) for topic, indexes in named if topic is not None for index in indexes)
        found = [partition for partition in partitions if partition is not None and partition.is_reassigning]
    by_topic: dict[bytes, ListPartitionReassignmentsResponse.OngoingTopicReassignment] = {}
    for partition in found:
        name = topics.by_id[partition.topic_id].name
        ongoing = by_topic.setdefault(
            partition.topic_id, ListPartitionReassignmentsResponse.OngoingTopicReassignment(name=name)
        )
        ongoing.partitions.append(
            _Ongoing(
                partition_index=partition.index,
                replicas=list(partition.replicas),
                adding_replicas=list(arriving_replicas(partition)),
                removing_replicas=list(partition.removing_replicas),
            )
        )
    response = ListPartitionReassignmentsResponse(error_message=None, topics=list(by_topic.values()))
    return Result([], response, is_committed=True)
