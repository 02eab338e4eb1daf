"""AlterConfigs (v0–v2) and IncrementalAlterConfigs (v0, v1).

The broker checks the form of the request and its own settings, which only it can judge. The controller decides on the
rest. The responses of both are combined in the order of the request.

A broker that is down cannot judge anything. Any other broker may remove its settings and set its throttles.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Container, Iterable, Iterator, Mapping
from functools import partial
from typing import Any, Final, TypeAlias

import trio

from barnabas.broker.channels.controller_channel import ControllerUnavailable
from barnabas.broker.channels.forwarding import Forwarder, Origin, UnsupportedByController
from barnabas.broker.dynamic_config import ConfigView
from barnabas.broker.fetch.replication_throttle import parse_rate
from barnabas.broker.handlers.configs.alter_loggers import alter_loggers
from barnabas.broker.handlers.forward import error_of
from barnabas.broker.parts import BrokerParts
from barnabas.metadata.configs import CORDONED, AlterOperation, ConfigsDelta, ResourceKey, changed_list
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import ConfigRecord, ResourceType
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.protocol.messages.alter_configs import AlterConfigsRequest, AlterConfigsResponse
from barnabas.protocol.messages.incremental_alter_configs import (
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)
from barnabas.runtime.settings.definitions import node_definitions, value_text
from barnabas.server.configs.node_configs import definition_of, dynamic_broker_configs, parse_broker_id
from barnabas.server.configs.reconfiguration import LISTS_OF_LISTENERS, OF_CLUSTER, is_listeners
from barnabas.server.configs.throttle_rates import RATES
from barnabas.server.requests.dispatch import Handler, Request

AlterRequest: TypeAlias = AlterConfigsRequest | IncrementalAlterConfigsRequest
AlterResource: TypeAlias = (
    AlterConfigsRequest.AlterConfigsResource | IncrementalAlterConfigsRequest.AlterConfigsResource
)
AlterableConfig: TypeAlias = AlterConfigsRequest.AlterableConfig | IncrementalAlterConfigsRequest.AlterableConfig

_CORDON_SECONDS: Final = 2.0
_OF_EVERY_LISTENER: Final = ("ssl.", "sasl.")
_Incremental: TypeAlias = IncrementalAlterConfigsRequest.AlterConfigsResource


def make_handler(parts: BrokerParts) -> Handler:
    return AlterConfigsHandler(parts.forwarder, parts.config_view, partial(_until_cordon_is_known, parts)).handle


async def _until_cordon_is_known(parts: BrokerParts) -> None:
    """The controller learns of a cordon from a heartbeat, which the client's next request must not overtake."""

    def is_known(image: MetadataImage) -> bool:
        own = image.cluster.broker(parts.config_view.broker_id)
        cordoned = {each.directory_id for each in parts.directories.logs.online if each.cordoned}
        return own is None or set(own.cordoned) == cordoned

    with trio.move_on_after(_CORDON_SECONDS):
        await parts.cache.wait_until(is_known)


class AlterConfigsHandler:
    """Serves both APIs."""

    def __init__(
        self,
        forwarder: Forwarder,
        view: ConfigView,
        until_cordon_is_known: Callable[[], Awaitable[None]] = trio.lowlevel.checkpoint,
    ) -> None:
        self._until_cordon_is_known = until_cordon_is_known
        self._forwarder = forwarder
        self._view = view

    async def handle(self, request: Request[AlterRequest]) -> None:
        body = request.body
        errors = self.check(body)
        errors.update(await self._try(body, errors))
        errors.update(self._alter_loggers(body, errors))
        remaining = [resource for resource in body.resources if _key(resource) not in errors]
        if remaining:
            try:
                errors.update(await self._forward(request, remaining))
                if any(config.name == CORDONED for resource in remaining for config in _configs(resource)):
                    await self._until_cordon_is_known()
            except ControllerUnavailable as error:
                code, reason = error_of(error), str(error)
                errors.update({_key(resource): WireError(code, reason) for resource in remaining})
            except UnsupportedByController as error:
                request.close(str(error))
                return
        request.reply(_response(body, errors))

    def check(self, body: AlterRequest) -> dict[ResourceKey, WireError]:
        """The resources that the controller need not see, with their errors."""
        errors: dict[ResourceKey, WireError] = {}
        seen: set[ResourceKey] = set()
        for resource in body.resources:
            key = _key(resource)
            if key in seen:
                errors[key] = WireError(ErrorCode.INVALID_REQUEST, "Each resource must appear at most once.")
                continue
            seen.add(key)
            try:
                self._check_resource(resource)
            except WireError as error:
                errors[key] = without_frames(error)
        return errors

    def _check_resource(self, resource: AlterResource) -> None:
        configs = _configs(resource)
        names = [config.name for config in configs]
        if len(set(names)) < len(names):
            raise _invalid("Error due to duplicate config keys")
        operations = [getattr(config, "config_operation", AlterOperation.SET) for config in configs]
        unknown = [operation for operation in operations if operation not in iter(AlterOperation)]
        if unknown:
            raise _invalid(f"Unknown operations type {unknown[0]}")
        null = [
            config.name
            for config, operation in zip(configs, operations, strict=True)
            if config.value is None and operation != AlterOperation.DELETE
        ]
        if null:
            raise _invalid(f"Null value not supported for : {', '.join(null)}")
        match resource.resource_type:
            case ResourceType.TOPIC | ResourceType.GROUP | ResourceType.CLIENT_METRICS:
                return
            case ResourceType.BROKER_LOGGER if isinstance(resource, _Incremental):
                return
            case ResourceType.BROKER:
                self._check_broker(resource, operations)
            case other:
                raise _invalid(f"Unknown resource type {other}")

    def _check_broker(self, resource: AlterResource, operations: Iterable[int]) -> None:
        name = resource.resource_name
        if name and not self._stands_in(resource):
            self._check_broker_id(name)
        definitions, dynamic = node_definitions(), dynamic_broker_configs()
        configs = _configs(resource)
        static = [config.name for config in configs if config.name in definitions.keys() - dynamic]
        if static:
            text = f"Cannot update these configs dynamically: {', '.join(static)}"
            if any(name.startswith(_OF_EVERY_LISTENER) for name in static):
                text += "; those of a single listener can change, such as listener.name.LISTENER.ssl.keystore.location"
            raise _invalid(text)
        given = [config.name for config in configs if config.value is not None]
        of_brokers = [each for each in given if is_listeners(each) or each == CORDONED]
        if of_brokers and not name:
            raise _invalid(f"These configs are per broker, so a broker id must be specified: {', '.join(of_brokers)}")
        of_cluster = [each for each in given if each in OF_CLUSTER]
        if of_cluster and name:
            raise _invalid(f"These configs are for all brokers, so no broker id may be given: {', '.join(of_cluster)}")
        for config, operation in zip(configs, operations, strict=True):
            if operation != AlterOperation.DELETE and config.value is not None:
                self._check_broker_value(config.name, config.value, operation)

    def _check_broker_value(self, name: str, value: str, operation: int) -> None:
        definition = definition_of(name)
        if operation != AlterOperation.SET and name in LISTS_OF_LISTENERS:
            raise _invalid(f"{name}: give the whole list, because the rest may be in the broker's file")
        if operation != AlterOperation.SET and (definition is None or definition.type != "LIST"):
            verb = AlterOperation(operation).name.lower()
            raise WireError(ErrorCode.INVALID_CONFIG, f"Config value {verb} is not allowed for config key: {name}")
        if name in RATES or definition is not None:
            try:
                if definition is None:
                    parse_rate(value)
                else:
                    definition.parse(value)
                self._view.check_cordoned(name, value)
            except ValueError as error:
                raise _invalid(f"Invalid value {value} for configuration {name}: {error}") from None

    async def _try(self, body: AlterRequest, refused: Container[ResourceKey]) -> dict[ResourceKey, WireError]:
        """Ask the parts of this broker whether they could take over its new settings."""
        errors: dict[ResourceKey, WireError] = {}
        for resource in body.resources:
            is_own = resource.resource_type == ResourceType.BROKER and not self._stands_in(resource)
            if is_own and _key(resource) not in refused:
                kind, owner = _key(resource)
                delta = ConfigsDelta(self._view.configs)
                for name, value in _changes(resource, delta.image.of(kind, owner)):
                    delta.replay(ConfigRecord(resource_type=kind, resource_name=owner, name=name, value=value))
                try:
                    await self._view.changeable.check(delta.apply(), delta.changed.get((kind, owner), ()))
                except ValueError as error:
                    errors[_key(resource)] = _invalid(f"This broker cannot use the new configuration: {error}")
        return errors

    def _alter_loggers(self, body: AlterRequest, refused: Container[ResourceKey]) -> dict[ResourceKey, WireError]:
        """Loggers are this broker's own, so the controller does not see their changes."""
        if isinstance(body, AlterConfigsRequest):
            return {}
        results: dict[ResourceKey, WireError] = {}
        for resource in body.resources:
            if resource.resource_type == ResourceType.BROKER_LOGGER and _key(resource) not in refused:
                try:
                    alter_loggers(self._view.broker_id, resource, validate_only=body.validate_only)
                    results[_key(resource)] = WireError(ErrorCode.NONE)
                except WireError as error:
                    results[_key(resource)] = without_frames(error)
        return results

    def _stands_in(self, resource: AlterResource) -> bool:
        """Whether these are changes that this broker may make for another one that is down."""
        broker_id = parse_broker_id(resource.resource_name)
        return (
            isinstance(resource, _Incremental)
            and broker_id is not None
            and self._view.is_down(broker_id)
            and all(each.name in RATES or each.config_operation == AlterOperation.DELETE for each in resource.configs)
        )

    def _check_broker_id(self, name: str) -> None:
        expected = self._view.broker_id
        broker_id = parse_broker_id(name)
        if broker_id is None:
            raise _invalid(f"Node id must be an integer, but it is: {name}")
        if broker_id != expected:
            raise _invalid(f"Unexpected broker id, expected {expected}, but received {name}")

    async def _forward(
        self, request: Request[AlterRequest], resources: list[AlterResource]
    ) -> Iterator[tuple[ResourceKey, WireError]]:
        """The controller's response for each resource."""
        part = _with_resources(request.body, resources)
        response: Any = await self._forwarder.forward(Origin.of(request), part, request.version)
        return (
            (
                (part_response.resource_type, part_response.resource_name),
                WireError(ErrorCode.of(part_response.error_code), part_response.error_message),
            )
            for part_response in response.responses
        )


def _changes(resource: AlterResource, before: Mapping[str, str]) -> Iterator[tuple[str, str | None]]:
    """The new values, as the controller will compute them. None removes one."""
    if isinstance(resource, AlterConfigsRequest.AlterConfigsResource):
        yield from ((name, None) for name in before)
        yield from ((config.name, config.value) for config in resource.configs)
        return
    for config in resource.configs:
        if config.config_operation in (AlterOperation.SET, AlterOperation.DELETE):
            yield config.name, config.value if config.config_operation == AlterOperation.SET else None
        elif (definition := node_definitions().get(config.name)) is not None:
            present = before.get(config.name, value_text(definition.default) or "")
            yield config.name, changed_list(present, config.config_operation, config.value or "")


def _with_resources(body: AlterRequest, resources: list[AlterResource]) -> AlterRequest:
    if isinstance(body, AlterConfigsRequest):
        legacy = [part for part in resources if isinstance(part, AlterConfigsRequest.AlterConfigsResource)]
        return AlterConfigsRequest(resources=legacy, validate_only=body.validate_only)
    parts = [part for part in resources if isinstance(part, _Incremental)]
    return IncrementalAlterConfigsRequest(resources=parts, validate_only=body.validate_only)


def _response(
    body: AlterRequest, errors: dict[ResourceKey, WireError]
) -> AlterConfigsResponse | IncrementalAlterConfigsResponse:
    nothing = WireError(ErrorCode.UNKNOWN_SERVER_ERROR, "The controller did not answer for this resource")
    found = [(resource, errors.get(_key(resource), nothing)) for resource in body.resources]
    kind = AlterConfigsResponse if isinstance(body, AlterConfigsRequest) else IncrementalAlterConfigsResponse
    responses: list[Any] = [
        kind.AlterConfigsResourceResponse(
            error_code=error.code,
            error_message=error.message,
            resource_type=resource.resource_type,
            resource_name=resource.resource_name,
        )
        for resource, error in found
    ]
    return kind(responses=responses)


def _configs(resource: AlterResource) -> list[AlterableConfig]:
    return [*resource.configs]


def _key(resource: AlterResource) -> ResourceKey:
    return resource.resource_type, resource.resource_name


def _invalid(reason: str) -> WireError:
    return WireError(ErrorCode.INVALID_REQUEST, reason)
