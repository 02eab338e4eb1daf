"""BrokerHeartbeat: fencing, unfencing and controlled shutdown, as brokers ask for them (KIP-631).

    fenced    -- wants to serve, and has replayed its own registration    -> unfenced
    unfenced  -- wants to stop, and leads something                       -> in controlled shutdown
    unfenced  -- wants to stop, and leads nothing; or wants to be fenced  -> fenced
    in controlled shutdown -- leads nothing, and the others know          -> fenced

If a fenced broker wants to stop, the response tells it to do so. After a controlled shutdown it stays fenced until it
registers again.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from barnabas.controller.brokers.directories import (
    changes_without_full_replicas,
    directories_failed,
    directories_full,
    first_records_written,
)
from barnabas.controller.brokers.registration import begin_shutdown, fence, unfence
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.cluster import BrokerRegistration
from barnabas.metadata.records import BrokerRegistrationChangeRecord, MetadataRecord, PartitionChangeRecord
from barnabas.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse
from barnabas.protocol.types import NOTHING_WANTED
from barnabas.replicated.runtime import Result

_Change = Callable[[ControllerState, int], Iterator[MetadataRecord]]


def handle_broker_heartbeat(
    state: ControllerState, request: BrokerHeartbeatRequest, context: RequestContext
) -> Result[MetadataRecord, BrokerHeartbeatResponse]:
    """v1 added the failed log directories.

    The time of the heartbeat is recorded in `state.heartbeats`, and the load in `state.loads`. Neither is replicated,
    so this needs no records.
    """
    broker = state.registered(request.broker_id, request.broker_epoch)
    caught_up = request.current_metadata_offset >= broker.epoch
    change = _wanted(state, broker, request, caught_up)
    state.heartbeats.heard(broker.id, request.current_metadata_offset, context.now)
    state.loads.heard_rooms(broker.id, request.rooms)
    if state.config.believes_witnesses:
        state.suspicions.reported(broker.id, request.heard_peers, request.silent_peers)
    if change is not None:
        records = [*change(state, broker.id)]
    else:
        records = [*directories_failed(state, broker, request.offline_log_dirs)]
        records += directories_full(state, broker, request.full_log_dirs)
        cordoned = request.cordoned_log_dirs
        if cordoned is not None and set(cordoned) != set(broker.cordoned):
            records.append(
                BrokerRegistrationChangeRecord(
                    broker_id=broker.id, broker_epoch=broker.epoch, cordoned_log_dirs=tuple(cordoned)
                )
            )
    # A broker must get its response quickly, even if the disks are slow to commit other requests.
    is_committed = state.committed_image.cluster.broker(broker.id) == broker
    fenced = change is fence or (broker.fenced and change is not unfence)
    response = BrokerHeartbeatResponse(
        is_caught_up=caught_up,
        is_fenced=fenced,
        should_shut_down=fenced and request.want_shut_down,
        load_from=NOTHING_WANTED if broker.fenced else state.loads.heard(broker.id, request.load, context.now),
    )
    waits = bool(records) or not is_committed
    if not records:  # this goes by the image, which lacks those records
        records += changes_without_full_replicas(state, broker)
    written = [(each.topic_id, each.partition_index) for each in request.written or ()]
    records += first_records_written(state, broker.id, written)
    records += _used_buckets(state, request)
    return Result(records, response, atomic=False, is_committed=is_committed, waits=waits)


def _wanted(
    state: ControllerState, broker: BrokerRegistration, request: BrokerHeartbeatRequest, caught_up: bool
) -> _Change | None:
    """The state change that the broker asks for, if it is allowed now."""
    if broker.fenced:
        stays = request.want_fence or request.want_shut_down or broker.in_controlled_shutdown
        return unfence if caught_up and not stays else None
    if request.want_fence:
        return fence
    if not request.want_shut_down:
        return None
    if broker.id in state.image.topics.led:
        return begin_shutdown
    return fence if not broker.in_controlled_shutdown or state.heartbeats.may_stop(broker.id) else None


def _used_buckets(state: ControllerState, request: BrokerHeartbeatRequest) -> Iterator[PartitionChangeRecord]:
    for each in request.buckets:
        partition = state.image.topics.partition(each.topic_id, each.partition_index)
        if partition is None or partition.leader != request.broker_id:
            continue
        uploaded = each.sequence, each.last_epoch, each.end
        if (partition.bucket, partition.uploaded) != (each.url, uploaded):
            yield PartitionChangeRecord(
                partition_id=partition.index, topic_id=partition.topic_id, bucket=each.url, uploaded=uploaded
            )
