"""UpdateFeatures, the levels with which a new cluster starts, and those that the controller raises by itself."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import IntEnum

import msgspec

from barnabas.controller.partitions.election import changes_after_min_isr
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.configs import ConfigsDelta
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.features import (
    BARNABAS_VERSION,
    ELIGIBLE_LEADER_REPLICAS_VERSION,
    KRAFT_VERSION,
    METADATA_VERSION,
    NEW_CLUSTER_LEVELS,
    PREVIOUS_LEVELS,
    SUPPORTED,
)
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import (
    ConfigRecord,
    FeatureLevelRecord,
    FeatureRange,
    MetadataRecord,
    PartitionChangeRecord,
    ResourceType,
)
from barnabas.metadata.tiered_topics import is_tiered
from barnabas.metadata.topic_configs import MIN_INSYNC_REPLICAS, effective_config
from barnabas.metadata.uploads import UNKNOWN_UPLOADS
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.update_features import UpdateFeaturesRequest, UpdateFeaturesResponse
from barnabas.replicated.runtime import Result


class UpgradeType(IntEnum):
    """How a feature's level may change."""

    UPGRADE = 1
    SAFE_DOWNGRADE = 2
    UNSAFE_DOWNGRADE = 3


class FeatureRaise(msgspec.Struct, frozen=True):
    """The controller has raised the features to these levels, unless `obstacle` names an older node."""

    levels: dict[str, int]
    obstacle: str | None


def bootstrap_records(state: ControllerState, formatted: Sequence[MetadataRecord] = ()) -> Iterator[MetadataRecord]:
    """The records that the first leader of a new cluster writes: those from formatting, and default levels for all
    other features.

    Empty if they exist already. Eligible leader replicas need the same min.insync.replicas everywhere, so a value of
    this controller becomes the default of all brokers.
    """
    delta = MetadataDelta(state.image)
    if state.image.features.level(METADATA_VERSION) == 0:
        given = {record.name for record in formatted if isinstance(record, FeatureLevelRecord)}
        levels = (FeatureLevelRecord(name=name, feature_level=level) for name, level in NEW_CLUSTER_LEVELS.items())
        for record in (*formatted, *(level for level in levels if level.name not in given)):
            delta.replay(record)
            yield record
    image = delta.apply(state.image.offset, state.image.epoch)
    if image.features.elr_enabled and has_own_min_isr(state):
        yield from _shared_min_isr(state, image)


def has_own_min_isr(state: ControllerState) -> bool:
    """Whether this controller's file decides min.insync.replicas. Otherwise it follows each topic's replicas."""
    return state.config.kafka_defaults or MIN_INSYNC_REPLICAS in state.config.static_configs


def _shared_min_isr(state: ControllerState, image: MetadataImage) -> Iterator[MetadataRecord]:
    if MIN_INSYNC_REPLICAS not in image.configs.of_all_brokers():
        min_isr = effective_config(MIN_INSYNC_REPLICAS, {}, state.broker_configs()).value
        shared = ConfigRecord(
            resource_type=ResourceType.BROKER, resource_name="", name=MIN_INSYNC_REPLICAS, value=min_isr
        )
        configs = ConfigsDelta(image.configs)
        configs.replay(shared)
        yield from changes_after_min_isr(state, configs.apply(), None)
        yield shared


def overdue_levels(state: ControllerState) -> dict[str, int]:
    """The previous release's levels that the cluster lacks, because nobody has run `features upgrade`."""
    return {name: level for name, level in PREVIOUS_LEVELS.items() if state.image.features.level(name) < level}


def raise_overdue_levels(state: ControllerState) -> Result[MetadataRecord, FeatureRaise | None]:
    """The previous release can still run afterwards, so this closes no way back."""
    if not (levels := overdue_levels(state)):
        return Result([], None)
    if obstacle := next(filter(None, (_reason_not_supported(state, *each) for each in levels.items())), None):
        return Result([], FeatureRaise(levels, obstacle))
    records = [FeatureLevelRecord(name=name, feature_level=level) for name, level in levels.items()]
    return Result([*_unknown_uploads(state), *records], FeatureRaise(levels, None), atomic=False)


def handle_update_features(
    state: ControllerState, request: UpdateFeaturesRequest, _: RequestContext
) -> Result[MetadataRecord, UpdateFeaturesResponse]:
    """v0 has `allow_downgrade`.

    Since v1 there are upgrade types and validate_only. Since v2 there is one error for the whole request.
    """
    records: list[MetadataRecord] = []
    response = UpdateFeaturesResponse()
    for update in request.feature_updates:
        kind = UpgradeType.UNSAFE_DOWNGRADE if update.allow_downgrade else update.upgrade_type
        records += _update(state, update.feature, update.max_version_level, kind)
        response.results.append(
            UpdateFeaturesResponse.UpdatableFeatureResult(feature=update.feature, error_message=None)
        )
    is_raised = any(isinstance(each, FeatureLevelRecord) and each.name == BARNABAS_VERSION for each in records)
    marks = list(_unknown_uploads(state)) if is_raised else []
    return Result([] if request.validate_only else [*marks, *records], response, atomic=not marks)


def _unknown_uploads(state: ControllerState) -> Iterator[MetadataRecord]:
    """From now on, a partition without a bucket and without this mark has uploaded nothing."""
    for topic in () if state.image.features.records_uploads else state.image.topics:
        for each in topic if is_tiered(state.image.configs.of_topic(topic.name)) else ():
            if not (each.bucket or each.blank):
                yield PartitionChangeRecord(partition_id=each.index, topic_id=each.topic_id, uploaded=UNKNOWN_UPLOADS)


def _update(state: ControllerState, name: str, level: int, kind: int) -> Iterator[MetadataRecord]:
    def refused(reason: str) -> WireError:
        return WireError(
            ErrorCode.INVALID_UPDATE_VERSION, f"Invalid update version {level} for feature {name}. {reason}"
        )

    if kind not in tuple(UpgradeType):
        raise refused("The controller does not support the given upgrade type.")
    if level < 0:
        raise refused("A feature version cannot be less than 0.")
    reason = _reason_not_supported(state, name, level)
    if reason is not None:
        raise refused(reason)
    if name not in SUPPORTED:
        raise refused("There is no such feature.")
    current = 1 if name == KRAFT_VERSION else state.image.features.level(name)
    if level < current and kind == UpgradeType.UPGRADE:
        raise refused(
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe "
            "downgrade."
        )
    if level > current and kind != UpgradeType.UPGRADE:
        raise refused("Can't downgrade to a newer version.")
    if level < current:
        raise refused("Refusing to perform the requested downgrade because it might delete metadata information.")
    if level > current and name == ELIGIBLE_LEADER_REPLICAS_VERSION:
        yield from _shared_min_isr(state, state.image)  # so that the topics keep their minimum
    if level > current:
        yield FeatureLevelRecord(name=name, feature_level=level)


def _reason_not_supported(state: ControllerState, name: str, level: int) -> str | None:
    reason = _reason_outside("Local controller " + str(state.config.node_id), SUPPORTED.get(name), level)
    for broker_id, broker in sorted(state.image.cluster.brokers.items()):
        reason = reason or _reason_outside(f"Broker {broker_id}", broker.features.get(name), level)
    for controller_id, controller in sorted(state.image.cluster.controllers.items()):
        if controller_id == state.config.node_id:
            continue  # its registration may still be from before its upgrade
        reason = reason or _reason_outside(f"Controller {controller_id}", controller.features.get(name), level)
    return reason


def _reason_outside(who: str, supported: FeatureRange | None, level: int) -> str | None:
    if supported is None:
        return None if level == 0 else f"{who} does not support this feature."
    if supported.min_supported <= level <= supported.max_supported:
        return None
    return f"{who} only supports versions {supported.min_supported}-{supported.max_supported}"
