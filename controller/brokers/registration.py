"""The registered brokers and controllers: registration, leaving, and the effects of fencing on partitions."""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.controller.brokers.directories import (
    changes_with_incarnation,
    changes_with_returned_directories,
    changes_without_directories,
)
from barnabas.controller.features import overdue_levels
from barnabas.controller.partitions.election import changes_after_unclean_shutdown, changes_with, changes_without
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.features import METADATA_VERSION
from barnabas.metadata.records import (
    BrokerRegistrationChangeRecord,
    ConfigRecord,
    ControlledShutdownChange,
    Endpoint,
    FeatureRange,
    FencingChange,
    MetadataRecord,
    RegisterBrokerRecord,
    RegisterControllerRecord,
    ResourceType,
    UnregisterBrokerRecord,
)
from barnabas.metadata.tiered_topics import HAS_BUCKET, tiered_topics
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.broker_registration import BrokerRegistrationRequest, BrokerRegistrationResponse
from barnabas.protocol.messages.controller_registration import (
    ControllerRegistrationRequest,
    ControllerRegistrationResponse,
)
from barnabas.protocol.messages.unregister_broker import UnregisterBrokerRequest, UnregisterBrokerResponse
from barnabas.protocol.messages.unregister_controller import UnregisterControllerRequest, UnregisterControllerResponse
from barnabas.protocol.types import uuid_text
from barnabas.replicated.runtime import Result

_RESERVED_DIRECTORIES = 100
"""Directory ids up to this number are reserved."""


def fence(state: ControllerState, broker_id: int) -> Iterator[MetadataRecord]:
    """The broker stops serving: it leaves every ISR, other replicas take over its partitions, and it is fenced."""
    yield from changes_without(state, broker_id)
    yield BrokerRegistrationChangeRecord(
        broker_id=broker_id,
        broker_epoch=state.image.cluster.brokers[broker_id].epoch,
        fenced=FencingChange.FENCE,
    )


def unfence(state: ControllerState, broker_id: int) -> Iterator[MetadataRecord]:
    """The broker serves again, and takes over partitions without a leader if it may lead them."""
    yield BrokerRegistrationChangeRecord(
        broker_id=broker_id,
        broker_epoch=state.image.cluster.brokers[broker_id].epoch,
        fenced=FencingChange.UNFENCE,
    )
    yield from changes_with(state, broker_id)


def begin_shutdown(state: ControllerState, broker_id: int) -> Iterator[MetadataRecord]:
    """The broker wants to stop: it leaves every ISR, and other replicas take over its partitions while it still
    responds.
    """
    broker = state.image.cluster.brokers[broker_id]
    if not broker.in_controlled_shutdown:
        yield BrokerRegistrationChangeRecord(
            broker_id=broker_id,
            broker_epoch=broker.epoch,
            in_controlled_shutdown=ControlledShutdownChange.IN_CONTROLLED_SHUTDOWN,
        )
    yield from changes_without(state, broker_id)


def handle_broker_registration(
    state: ControllerState, request: BrokerRegistrationRequest, context: RequestContext
) -> Result[MetadataRecord, BrokerRegistrationResponse]:
    """v2 added the log directories, v3 the epoch of the last clean shutdown.

    If the same process registers again, its registration is updated, and it keeps its epoch and its fenced state. A
    broker does so when a failed log directory works again.
    """
    _check_cluster(state, request.cluster_id)
    existing = state.image.cluster.broker(request.broker_id)
    same = existing is not None and existing.incarnation_id == request.incarnation_id
    if not same and state.heartbeats.has_session(request.broker_id, context.now):
        raise WireError(ErrorCode.DUPLICATE_BROKER_REGISTRATION, "Another broker is registered with that broker id.")
    if request.is_migrating_zk_broker:
        raise WireError(ErrorCode.BROKER_ID_NOT_REGISTERED, "Controller does not support registering ZK brokers.")
    _check_directories(state, request)
    features = _features(request)
    _check_features(state, features)
    _check_bucket(state, features)
    records: list[MetadataRecord] = []
    if existing is not None and same:
        failed = set(existing.directories).difference(request.log_dirs)
        records += changes_without_directories(state, existing.id, failed) if failed else ()
        if set(request.log_dirs).difference(existing.directories):
            records += changes_with_returned_directories(state, existing.id)
    else:
        clean = existing is not None and existing.epoch == request.previous_broker_epoch
        records += changes_with_incarnation(state, request.broker_id, request.log_dirs, clean=clean)
    # The epoch is the offset of the registration itself. A broker that has replayed up to there knows that it is
    # registered.
    epoch = existing.epoch if existing is not None and same else state.next_offset + len(records)
    records.append(
        RegisterBrokerRecord(
            broker_id=request.broker_id,
            broker_epoch=epoch,
            incarnation_id=request.incarnation_id,
            endpoints=_endpoints(request),
            features=features,
            rack=request.rack,
            host_id=request.host_id or None,
            fenced=existing.fenced if existing is not None and same else True,
            in_controlled_shutdown=existing.in_controlled_shutdown if existing is not None and same else False,
            log_dirs=tuple(request.log_dirs),
            cordoned_log_dirs=existing.cordoned if existing is not None and same else (),
            full_log_dirs=existing.full_directories if existing is not None and same else (),
        )
    )
    return Result(records, BrokerRegistrationResponse(broker_epoch=epoch), atomic=False)


def handle_unregister_broker(
    state: ControllerState, request: UnregisterBrokerRequest, _: RequestContext
) -> Result[MetadataRecord, UnregisterBrokerResponse]:
    """Remove a broker with its replicas. As after an unclean shutdown, none of them can be elected."""
    broker = state.image.cluster.broker(request.broker_id)
    if broker is None:
        raise WireError(
            ErrorCode.BROKER_ID_NOT_REGISTERED, f"Broker ID {request.broker_id} is not currently registered"
        )
    records: list[MetadataRecord] = [*changes_after_unclean_shutdown(state, broker.id)]
    records += (  # nobody could remove them later, and a new broker with this id would inherit them
        ConfigRecord(resource_type=ResourceType.BROKER, resource_name=str(broker.id), name=name, value=None)
        for name in state.image.configs.of_broker(broker.id)
        if name.endswith(".replication.throttled.rate")
    )
    records.append(UnregisterBrokerRecord(broker_id=broker.id, broker_epoch=broker.epoch))
    return Result(records, UnregisterBrokerResponse(), atomic=False)


def handle_controller_registration(
    state: ControllerState, request: ControllerRegistrationRequest, _: RequestContext
) -> Result[MetadataRecord, ControllerRegistrationResponse]:
    """A controller process reports its listeners and the features that it supports."""
    record = RegisterControllerRecord(
        controller_id=request.controller_id,
        incarnation_id=request.incarnation_id,
        endpoints=_endpoints(request),
        features=_features(request),
    )
    return Result([record], ControllerRegistrationResponse())


def handle_unregister_controller(
    state: ControllerState, request: UnregisterControllerRequest, _: RequestContext
) -> Result[MetadataRecord, UnregisterControllerResponse]:
    """Forget a controller, so that it no longer limits feature levels. It registers again if it restarts."""
    known = state.image.cluster.controllers.get(request.controller_id)
    if known is None:
        raise WireError(
            ErrorCode.CONTROLLER_ID_NOT_REGISTERED, f"Controller ID {request.controller_id} is not currently registered"
        )
    record = RegisterControllerRecord(controller_id=known.id, incarnation_id=known.incarnation_id, is_gone=True)
    return Result([record], UnregisterControllerResponse())


def _endpoints(request: BrokerRegistrationRequest | ControllerRegistrationRequest) -> tuple[Endpoint, ...]:
    return tuple(
        Endpoint(
            name=listener.name,
            host=listener.host,
            port=listener.port,
            security_protocol=listener.security_protocol,
        )
        for listener in request.listeners
    )


def _features(request: BrokerRegistrationRequest | ControllerRegistrationRequest) -> tuple[FeatureRange, ...]:
    return tuple(
        FeatureRange(
            name=feature.name,
            min_supported=feature.min_supported_version,
            max_supported=feature.max_supported_version,
        )
        for feature in request.features
    )


def _check_cluster(state: ControllerState, cluster_id: str) -> None:
    expected = state.config.cluster_id
    if cluster_id != expected:
        raise WireError(
            ErrorCode.INCONSISTENT_CLUSTER_ID, f"Expected cluster ID {expected}, but got cluster ID {cluster_id}"
        )


def _check_directories(state: ControllerState, request: BrokerRegistrationRequest) -> None:
    reason = None
    directories = request.log_dirs
    if not directories:
        reason = "No directories specified in request"
    elif any(int.from_bytes(directory, "big") < _RESERVED_DIRECTORIES for directory in directories):
        reason = "Reserved directory ID in request"
    elif len(set(directories)) != len(directories):
        reason = "Duplicate directory ID in request"
    else:
        for broker in state.image.cluster.brokers.values():
            if broker.id != request.broker_id and (shared := set(broker.directories).intersection(directories)):
                reason = f"Broker {broker.id} is already registered with directory {uuid_text(min(shared))}"
    if reason is not None:
        raise WireError(ErrorCode.INVALID_REGISTRATION, reason)


def _check_bucket(state: ControllerState, features: tuple[FeatureRange, ...]) -> None:
    """A broker without a bucket cannot serve tiered topics."""
    if all(feature.name != HAS_BUCKET for feature in features) and any(tiered_topics(state.image)):
        raise WireError(
            ErrorCode.UNSUPPORTED_VERSION,
            "You have to delete all topics with the property remote.storage.enable=true before disabling tiered "
            "storage cluster-wide",
        )


def _check_features(state: ControllerState, features: tuple[FeatureRange, ...]) -> None:
    """The broker must support every finalised feature, and those that only wait for older nodes to leave."""
    supported = {feature.name: (feature.min_supported, feature.max_supported) for feature in features}
    if METADATA_VERSION not in supported:
        raise WireError(ErrorCode.INVALID_REGISTRATION, f"The broker names no levels of {METADATA_VERSION}.")
    for name, level in sorted({**state.image.features.levels, **overdue_levels(state)}.items()):
        lowest, highest = supported.get(name, (0, 0))
        if not lowest <= level <= highest:
            raise WireError(
                ErrorCode.UNSUPPORTED_VERSION,
                f"Unable to register because the broker does not support finalized version {level} of {name}. "
                f"The broker wants a version between {lowest} and {highest}, inclusive.",
            )
