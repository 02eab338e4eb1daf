"""IncrementalAlterConfigs and the older AlterConfigs: the configuration of topics, brokers, groups and client metrics.

Each resource is changed completely or not at all. If min.insync.replicas changes, the same decision updates the
eligible leader replicas, because they depend on it.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import Final

from barnabas.controller.features import has_own_min_isr
from barnabas.controller.partitions.election import changes_after_min_isr
from barnabas.controller.partitions.topics import check_count
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.configs import CLUSTER_DEFAULT, CORDONED, AlterOperation, ConfigsDelta, ResourceKey, changed_list
from barnabas.metadata.group_configs import validate_group_configs
from barnabas.metadata.mirror_tombstones import backdated
from barnabas.metadata.records import ConfigRecord, MetadataRecord, ResourceType
from barnabas.metadata.restored_topics import check_restore_change
from barnabas.metadata.setting_values import list_items
from barnabas.metadata.tiered_topics import (
    HAS_BUCKET,
    check_local_retention,
    check_tiered_values,
    check_tiering,
    tiered_topics,
)
from barnabas.metadata.topic_configs import (
    MIN_INSYNC_REPLICAS,
    BrokerConfigs,
    check_compaction_lags,
    topic_configs,
    validate_topic_configs,
)
from barnabas.metadata.topic_names import reason_invalid
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_configs import AlterConfigsRequest, AlterConfigsResponse
from barnabas.protocol.messages.incremental_alter_configs import (
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)
from barnabas.replicated.runtime import Result
from barnabas.runtime.settings.definitions import node_definitions
from barnabas.server.settings.client_subscriptions import parse_subscription

_BROKER_ID: Final = re.compile(r"-?[0-9]{1,10}")
_LAGS: Final = frozenset({"log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"})
_OF_TIERS: Final = ("log.cleanup.policy", "log.retention.", "log.local.retention.", "log.remote.copy.lag.")

Changes = dict[str, str | None]
"""New values by name. None removes a value."""


def handle_incremental_alter_configs(
    state: ControllerState, request: IncrementalAlterConfigsRequest, context: RequestContext, *, by_link: bool = False
) -> Result[MetadataRecord, IncrementalAlterConfigsResponse]:
    """A resource that is named twice fails, and so does one with a duplicate key."""
    batch = _Batch(state, context, ((resource.resource_type, resource.resource_name) for resource in request.resources))
    response = IncrementalAlterConfigsResponse()
    for resource in request.resources:
        answer = IncrementalAlterConfigsResponse.AlterConfigsResourceResponse(
            resource_type=resource.resource_type, resource_name=resource.resource_name, error_message=None
        )
        response.responses.append(answer)
        try:
            batch.change(
                (resource.resource_type, resource.resource_name),
                partial(_operated, resource.resource_type, resource.configs),
                by_link=by_link,
            )
        except WireError as error:
            answer.error_code, answer.error_message = error.code, error.message
    return Result([] if request.validate_only else batch.records(), response)


def handle_alter_configs(
    state: ControllerState, request: AlterConfigsRequest, context: RequestContext
) -> Result[MetadataRecord, AlterConfigsResponse]:
    """Settings that the request does not name are removed."""
    batch = _Batch(state, context, ((resource.resource_type, resource.resource_name) for resource in request.resources))
    response = AlterConfigsResponse()
    for resource in request.resources:
        answer = AlterConfigsResponse.AlterConfigsResourceResponse(
            resource_type=resource.resource_type, resource_name=resource.resource_name, error_message=None
        )
        response.responses.append(answer)
        try:
            batch.change(
                (resource.resource_type, resource.resource_name),
                partial(_replaced, resource.configs),
            )
        except WireError as error:
            answer.error_code, answer.error_message = error.code, error.message
    return Result([] if request.validate_only else batch.records(), response)


class _Batch:
    """The changes of one request, resource by resource."""

    def __init__(self, state: ControllerState, context: RequestContext, resources: Iterable[ResourceKey]) -> None:
        self._state = state
        self._context = context
        self._times = Counter(resources)
        self._records: list[ConfigRecord] = []

    def change(
        self, resource: ResourceKey, decide: Callable[[Mapping[str, str]], Changes], *, by_link: bool = False
    ) -> None:
        """Add the changes that `decide` makes to the resource's current configuration. If it raises `WireError`,
        nothing is added.
        """
        state = self._state
        if self._times[resource] > 1:
            raise WireError(ErrorCode.INVALID_REQUEST, "Duplicate resource.")
        _check_name(resource)
        configs = state.image.configs
        in_effect = configs.of(*resource)
        current = {**in_effect, **configs.unusable_of(*resource)}
        changes = decide(current)
        after = {name: value for name, value in {**in_effect, **changes}.items() if value is not None}
        if resource[0] == ResourceType.TOPIC:
            validate_topic_configs(after, state.broker_configs())
            check_restore_change(in_effect, after)
            if not by_link and after.get("cleanup.policy") != in_effect.get("cleanup.policy"):
                _check_not_mirrored(state, resource[1])
            check_tiering(state.image, resource[1], after, state.broker_configs())
        elif resource[0] == ResourceType.GROUP:
            validate_group_configs(after, partial(_setting, state.config.static_configs))
        elif resource[0] == ResourceType.CLIENT_METRICS:
            parse_subscription(after)
        else:
            _check_broker_values(changes)
            own, default = (after, configs.of_all_brokers()) if resource[1] else ({}, after)
            brokers = BrokerConfigs(own, default, state.config.static_configs)
            if not _LAGS.isdisjoint(changes):
                check_compaction_lags({}, brokers)
            if any(name.startswith(_OF_TIERS) for name in changes):
                _check_defaults_of_tiers(state, brokers)
            _check_min_isr(state, resource, changes)
            if not self._context.is_forwarded:
                _check_not_fixed(state, in_effect, after)
                _check_no_new_cordon(in_effect, after)
        _check_exists(state, resource)
        records = [
            ConfigRecord(resource_type=resource[0], resource_name=resource[1], name=name, value=value)
            for name, value in changes.items()
            # Brokers get unchanged values too, because this makes them reload a renewed key store.
            if value != current.get(name) or resource[0] == ResourceType.BROKER
        ]
        self._context.policy.check(state, records)
        self._records += records

    def records(self) -> list[MetadataRecord]:
        """The records for all changes and their consequences."""
        delta = ConfigsDelta(self._state.image.configs)
        records: list[MetadataRecord] = []
        for record in self._records:
            delta.replay(record)
            records += (*backdated(self._state.image, record, self._state.broker_configs()), record)
        if self._state.image.features.elr_enabled:
            configs = delta.apply()
            for topic_name in _min_isr_changed(self._records):
                records += changes_after_min_isr(self._state, configs, topic_name)
        check_count(self._records)
        return records


def _min_isr_changed(records: Iterable[ConfigRecord]) -> Iterator[str | None]:
    """The topics whose min.insync.replicas has changed. If the default has changed, this is only None, for all
    topics.
    """
    changed = [record for record in records if record.name == MIN_INSYNC_REPLICAS]
    if any(record.resource_type == ResourceType.BROKER for record in changed):
        yield None
    else:
        yield from (record.resource_name for record in changed)


def _operated(
    resource_type: int,
    configs: Iterable[IncrementalAlterConfigsRequest.AlterableConfig],
    current: Mapping[str, str],
) -> Changes:
    configs = list(configs)
    _check_names(config.name for config in configs)
    nulls = [
        config.name for config in configs if config.value is None and config.config_operation != AlterOperation.DELETE
    ]
    if nulls:
        raise WireError(ErrorCode.INVALID_REQUEST, f"Null value not supported for : {', '.join(nulls)}")
    changes: Changes = {}
    for config in configs:
        value = config.value or ""
        match config.config_operation:
            case AlterOperation.SET:
                changes[config.name] = value
            case AlterOperation.DELETE:
                changes[config.name] = None
            case AlterOperation.APPEND | AlterOperation.SUBTRACT:
                operation = AlterOperation(config.config_operation)
                changes[config.name] = _listed(resource_type, config.name, operation, value, current)
            case unknown:
                raise WireError(ErrorCode.INVALID_REQUEST, f"Unknown operation {unknown} for {config.name}.")
    return changes


def _listed(resource_type: int, name: str, operation: AlterOperation, value: str, current: Mapping[str, str]) -> str:
    """A list setting after values were added or removed."""
    definition = None
    if resource_type in (ResourceType.TOPIC, ResourceType.BROKER):  # Kafka takes other values only as a whole
        definition = (topic_configs() if resource_type == ResourceType.TOPIC else node_definitions()).get(name)
    if definition is None or definition.type != "LIST":
        raise WireError(ErrorCode.INVALID_CONFIG, f"Can't {operation.name} to key {name} because its type is not LIST.")
    default = definition.default
    present = current.get(name, ",".join(default) if isinstance(default, list) else str(default or ""))
    return changed_list(present, operation, value)


def _replaced(configs: Iterable[AlterConfigsRequest.AlterableConfig], current: Mapping[str, str]) -> Changes:
    configs = list(configs)
    _check_names(config.name for config in configs)
    nulls = [config.name for config in configs if config.value is None]
    if nulls:
        raise WireError(ErrorCode.INVALID_REQUEST, f"Null value not supported for : {', '.join(nulls)}")
    changes: Changes = {config.name: config.value for config in configs}
    return changes | {name: None for name in current if name not in changes}


def _check_names(names: Iterable[str]) -> None:
    if any(times > 1 for times in Counter(names).values()):
        raise WireError(ErrorCode.INVALID_REQUEST, "Error due to duplicate config keys")


def _check_name(resource: ResourceKey) -> None:
    kind, name = resource
    if kind == ResourceType.TOPIC:
        if not name:
            raise WireError(ErrorCode.INVALID_REQUEST, "Default topic resources are not allowed.")
        reason = reason_invalid(name)
        if reason is not None:
            raise WireError(ErrorCode.INVALID_TOPIC_EXCEPTION, reason)
    elif kind == ResourceType.BROKER:
        if name and not _BROKER_ID.fullmatch(name):
            raise WireError(ErrorCode.INVALID_REQUEST, "Unable to parse broker name as a base 10 number.")
        if name.startswith("-"):
            raise WireError(ErrorCode.INVALID_REQUEST, "Invalid negative broker ID.")
    elif kind == ResourceType.GROUP:
        if not name:
            raise WireError(ErrorCode.INVALID_REQUEST, "Default group resources are not allowed.")
    elif kind == ResourceType.CLIENT_METRICS:
        if not name:
            raise WireError(ErrorCode.INVALID_REQUEST, "Subscription name can't be empty")
    elif kind in tuple(ResourceType):
        raise WireError(ErrorCode.INVALID_REQUEST, f"Unexpected resource type {ResourceType(kind).name}.")
    else:
        raise WireError(ErrorCode.UNSUPPORTED_VERSION, f"Unknown resource type {kind}.")


def _check_exists(state: ControllerState, resource: ResourceKey) -> None:
    kind, name = resource
    if kind == ResourceType.TOPIC:
        if state.image.topics.by_name(name) is None:
            raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"The topic '{name}' does not exist.")
    elif kind == ResourceType.BROKER and name:
        nodes = {state.config.node_id, *state.image.cluster.controllers, *state.image.cluster.brokers}
        if int(name) not in nodes:
            raise WireError(ErrorCode.BROKER_ID_NOT_REGISTERED, f"No node with id {name} found.")


def _check_not_mirrored(state: ControllerState, name: str) -> None:
    """A cleaner that runs only here would remove records that the source keeps."""
    topic = state.image.topics.by_name(name)
    if topic is not None and state.image.mirrors.is_read_only(topic.id):
        raise WireError(ErrorCode.INVALID_CONFIG, f"{name} is a mirror, and gets its cleanup.policy from its source.")


def _setting(static: Mapping[str, str], name: str) -> int:
    """The controller's value of an integer setting that only the properties files can change."""
    definition = node_definitions()[name]
    value = definition.parse(static[name]) if name in static else definition.default
    assert isinstance(value, int)
    return value


def _check_broker_values(changes: Changes) -> None:
    """Check the values of settings. Only the broker itself knows whether it can use them."""
    definitions = node_definitions()
    for name, value in changes.items():
        if value is not None and name in definitions:
            try:
                definitions[name].parse(value)
            except ValueError as error:
                raise WireError(
                    ErrorCode.INVALID_CONFIG, f"Invalid value {value} for configuration {name}: {error}"
                ) from error


def _check_not_fixed(state: ControllerState, before: Mapping[str, str], after: Mapping[str, str]) -> None:
    """A broker refuses these settings before it forwards a request. One that is stored already may stay."""
    if fixed := sorted(name for name in state.config.fixed_settings & after.keys() if after[name] != before.get(name)):
        raise WireError(ErrorCode.INVALID_REQUEST, f"Only a node's file can set {', '.join(fixed)}.")


def _check_no_new_cordon(before: Mapping[str, str], after: Mapping[str, str]) -> None:
    """Only a broker knows the paths of its log directories. A cordon of another path would have no effect."""
    if not set(list_items(after.get(CORDONED, ""))) <= set(list_items(before.get(CORDONED, ""))):
        raise WireError(
            ErrorCode.INVALID_CONFIG, f"A controller can only lift a cordon. To add to {CORDONED}, ask the broker."
        )


def _check_defaults_of_tiers(state: ControllerState, brokers: BrokerConfigs) -> None:
    """New defaults must not give a tiered topic settings that it would be refused itself."""
    if any(HAS_BUCKET in broker.features for broker in state.image.cluster.brokers.values()):
        check_local_retention({}, brokers)
    for topic in sorted(tiered_topics(state.image)):
        try:
            check_tiered_values(state.image.configs.of_topic(topic), brokers)
        except WireError as error:
            raise WireError(error.code, f"The tiered topic {topic} would inherit this: {error.message}") from None


def _check_min_isr(state: ControllerState, resource: ResourceKey, changes: Changes) -> None:
    """While eligible leader replicas are in use, all brokers share one min.insync.replicas. It cannot be removed if the
    controller's own value would come back at its next start.
    """
    if MIN_INSYNC_REPLICAS not in changes or not state.image.features.elr_enabled:
        return
    if resource != CLUSTER_DEFAULT:
        raise WireError(
            ErrorCode.INVALID_CONFIG, "Broker-level min.insync.replicas cannot be altered while ELR is enabled."
        )
    if changes[MIN_INSYNC_REPLICAS] is None and has_own_min_isr(state):
        raise WireError(
            ErrorCode.INVALID_CONFIG,
            "Cluster-level min.insync.replicas cannot be removed while ELR is enabled and the controller's file has "
            "min.insync.replicas or barnabas.kafka.defaults.",
        )
