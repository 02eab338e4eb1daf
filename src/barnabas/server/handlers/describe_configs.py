"""DescribeConfigs (v1–v4): the configuration in effect of topics, groups, client metrics and this node, with sources.

v3 added types and documentation. Barnabas has no documentation texts. If an unusable value was set, the documentation
field says so, even if the client did not ask for it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from enum import IntEnum
from typing import Final

from barnabas.metadata.client_metrics_configs import CLIENT_METRICS_CONFIGS
from barnabas.metadata.configs import CLUSTER_DEFAULT, ResourceKey
from barnabas.metadata.group_configs import GroupConfig, group_configs
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import ResourceType
from barnabas.metadata.replication_defaults import implied_minimum
from barnabas.metadata.topic_configs import MIN_INSYNC_REPLICAS, ConfigSource, TopicConfig, listed_configs
from barnabas.metadata.topic_names import reason_invalid
from barnabas.net.portions import in_portions
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse
from barnabas.runtime.logging import can_change_levels, levels
from barnabas.runtime.settings.definitions import value_text
from barnabas.server.configs.node_configs import (
    NodeConfigs,
    Synonym,
    definition_of,
    dynamic_broker_configs,
    is_secret,
    is_unknown,
    parse_broker_id,
)
from barnabas.server.configs.reconfiguration import WITHOUT_EFFECT, is_changeable
from barnabas.server.configs.throttle_rates import RATES
from barnabas.server.handlers.parts import SharedParts
from barnabas.server.requests.dispatch import Handler, Request
from barnabas.server.settings.unusable_settings import explain
from barnabas.server.startup.initial_users import SETTING as FIRST_USERS
from barnabas.server.startup.initial_users import doubtful_salts

_Entry = DescribeConfigsResponse.DescribeConfigsResourceResult

DYNAMIC_BROKER_LOGGER_CONFIG: Final = 6
_MAX_CHARACTERS: Final = 8000
"""Even in UTF-8, this fits into a text of the protocol."""
_OF_REQUESTS: Final = (ConfigSource.DYNAMIC_BROKER_CONFIG, ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG)
_TEXTS: Final = ("STRING", "LIST", "CLASS")
_PUBLISHED: Final = ("advertised.listeners", "controller.quorum.bootstrap.servers", "controller.quorum.voters")
"""Addresses that clients get anyway, from Metadata and DescribeQuorum."""


class ConfigType(IntEnum):
    """Types of values on the wire."""

    UNKNOWN = 0
    BOOLEAN = 1
    STRING = 2
    INT = 3
    SHORT = 4
    LONG = 5
    DOUBLE = 6
    LIST = 7
    CLASS = 8
    PASSWORD = 9


def make_handler(parts: SharedParts) -> Handler:
    return DescribeConfigsHandler(parts.image, parts.configs).handle


class DescribeConfigsHandler:
    """Responds from the newest image and the node's own settings."""

    def __init__(self, image: Callable[[], MetadataImage], view: NodeConfigs) -> None:
        self._image = image
        self._view = view

    async def handle(self, request: Request[DescribeConfigsRequest]) -> None:
        """A request may name thousands of topics, and each has dozens of settings."""
        body = request.body
        results = [self.describe(resource, body.include_synonyms) async for resource in in_portions(body.resources)]
        request.reply(DescribeConfigsResponse(results=results))

    def describe(
        self, resource: DescribeConfigsRequest.DescribeConfigsResource, synonyms: bool
    ) -> DescribeConfigsResponse.DescribeConfigsResult:
        result = DescribeConfigsResponse.DescribeConfigsResult(
            resource_type=resource.resource_type, resource_name=resource.resource_name
        )
        wanted = frozenset(resource.configuration_keys or ())
        try:
            result.configs = [
                entry for entry in self._entries(resource, synonyms) if not wanted or entry.name in wanted
            ]
            self._add_remarks((resource.resource_type, resource.resource_name), result.configs)
        except WireError as error:
            result.error_code = error.code
            result.error_message = error.message
        return result

    def _entries(
        self, resource: DescribeConfigsRequest.DescribeConfigsResource, synonyms: bool
    ) -> Iterable[DescribeConfigsResponse.DescribeConfigsResourceResult]:
        name = resource.resource_name
        match resource.resource_type:
            case ResourceType.TOPIC:
                return self._topic(name, synonyms)
            case ResourceType.BROKER:
                return self._broker(name, synonyms)
            case ResourceType.BROKER_LOGGER:
                return self._loggers(name)
            case ResourceType.GROUP:
                return self._group(name, synonyms)
            case ResourceType.CLIENT_METRICS:
                return self._client_metrics(name, synonyms)
            case other:
                raise WireError(ErrorCode.INVALID_REQUEST, f"Unsupported resource type: {other}")

    def _add_remarks(self, resource: ResourceKey, entries: Iterable[_Entry]) -> None:
        configs = self._image().configs
        unusable = configs.unusable_of(*resource)
        for entry in entries:
            if entry.name in unusable:
                entry.documentation = explain(configs, resource, entry.name, unusable[entry.name])
            elif resource[0] == ResourceType.BROKER and entry.name in WITHOUT_EFFECT:
                entry.documentation = f"Has no effect while the broker runs: {WITHOUT_EFFECT[entry.name]}."
            elif entry.config_source in _OF_REQUESTS and resource[0] == ResourceType.BROKER and is_unknown(entry.name):
                entry.documentation = "Has no effect: Barnabas has no such setting."

    def _topic(self, name: str, synonyms: bool) -> list[_Entry]:
        reason = reason_invalid(name)
        if reason is not None:
            raise WireError(ErrorCode.INVALID_TOPIC_EXCEPTION, reason)
        if name not in self._image().topics.ids:
            raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "")
        values = self._image().configs.of_topic(name)
        listed = listed_configs(values, self._view.broker_configs())
        entries = {config.name: self._topic_entry(config, values.get(config.name), synonyms) for config in listed}
        if (minimum := implied_minimum(self._image(), name)) is not None:
            key, text = MIN_INSYNC_REPLICAS, str(minimum)
            sources: list[Synonym] = [(key, text, ConfigSource.DEFAULT_CONFIG)]
            entries[key] = _entry(key, text, sources, synonyms, read_only=False, config_type=ConfigType.INT)
        return list(entries.values())

    def _topic_entry(self, config: TopicConfig, own: str | None, synonyms: bool) -> _Entry:
        sources = self._view.broker_synonyms(config.synonyms[0][0]) if config.synonyms else []
        if own is not None:
            value = value_text(config.parse(own)) or ""
            sources.insert(0, (config.name, value, ConfigSource.DYNAMIC_TOPIC_CONFIG))
        else:
            value = self._view.topic_default(config.name)
        return _entry(config.name, value, sources, synonyms, read_only=False, config_type=ConfigType[config.type])

    def _group(self, name: str, synonyms: bool) -> list[_Entry]:
        """A group can be configured before it exists."""
        if not name:
            raise WireError(ErrorCode.INVALID_REQUEST, "Group name must not be empty")
        values = self._image().configs.of(ResourceType.GROUP, name)
        return [self._group_entry(config, values.get(config.name), synonyms) for config in group_configs().values()]

    def _group_entry(self, config: GroupConfig, own: str | None, synonyms: bool) -> _Entry:
        if config.synonym is None:
            default = config.default_of(kafka_defaults=self._view.broker_configs().kafka_defaults)
            sources: list[Synonym] = [(config.name, default, ConfigSource.DEFAULT_CONFIG)]
        else:
            sources = self._view.broker_synonyms(config.synonym)
        if own is not None:
            sources.insert(0, (config.name, value_text(config.parse(own)), ConfigSource.DYNAMIC_GROUP_CONFIG))
        value = sources[0][1]
        return _entry(config.name, value, sources, synonyms, read_only=False, config_type=ConfigType[config.type])

    def _client_metrics(self, name: str, synonyms: bool) -> list[_Entry]:
        if not name:
            raise WireError(ErrorCode.INVALID_REQUEST, "Client metrics subscription name must not be empty")
        values = self._image().configs.of(ResourceType.CLIENT_METRICS, name)
        return [
            _client_metrics_entry(config, values.get(config.name), synonyms)
            for config in CLIENT_METRICS_CONFIGS.values()
        ]

    def _broker(self, name: str, synonyms: bool) -> list[_Entry]:
        if name == "":
            values = self._view.broker_configs().default
            names = {*values, *self._image().configs.unusable_of(*CLUSTER_DEFAULT)}
            return [self._default_entry(key, values.get(key), synonyms) for key in sorted(names)]
        if _broker_id(name) != self._view.broker_id:
            raise WireError(
                ErrorCode.INVALID_REQUEST,
                f"Unexpected broker id, expected {self._view.broker_id} or empty string, but received {name}",
            )
        first_users = self._view.broker_value(FIRST_USERS) or ""
        return [self._own_entry(key, synonyms) for key in self._view.broker_names()] + [
            _entry(key, ",".join(users)[:_MAX_CHARACTERS], [], synonyms, read_only=True, config_type=ConfigType.LIST)
            for key, users in doubtful_salts(self._image().users, first_users).items()
        ]

    def _own_entry(self, name: str, synonyms: bool) -> _Entry:
        sources = self._view.broker_synonyms(name)
        shown = [self._without_provided(synonym) for synonym in sources]
        value = shown[0][1] if shown[:1] != sources[:1] else self._view.broker_value(name)
        entry = _broker_entry(name, value, shown, synonyms)
        entry.is_sensitive |= value is None and shown[:1] != sources[:1]
        return entry

    def _without_provided(self, synonym: Synonym) -> Synonym:
        """The reference stands for a value from a config provider. Clients would fail to read it as a number or a
        boolean, so those have no value.
        """
        name, _, source = synonym
        reference = self._view.reference(name) if source == ConfigSource.STATIC_BROKER_CONFIG else None
        if reference is None or name in _PUBLISHED:
            return synonym
        definition = definition_of(name)
        return name, reference if definition is not None and definition.type in _TEXTS else None, source

    def _default_entry(self, name: str, text: str | None, synonyms: bool) -> _Entry:
        sources: list[Synonym] = [(name, text, ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG)]
        return _broker_entry(name, text, sources, synonyms)

    def _loggers(self, name: str) -> list[_Entry]:
        if name == "":
            raise WireError(ErrorCode.INVALID_REQUEST, "Broker id must not be empty")
        if _broker_id(name) != self._view.broker_id:
            raise WireError(
                ErrorCode.INVALID_REQUEST,
                f"Unexpected broker id, expected {self._view.broker_id} but received {name}",
            )
        return [
            _Entry(
                name=logger,
                value=levels.level_of(logger),
                config_source=DYNAMIC_BROKER_LOGGER_CONFIG,
                read_only=not can_change_levels(),
                documentation=None,
            )
            for logger in sorted(levels.names)
        ]


def _client_metrics_entry(config: TopicConfig, own: str | None, synonyms: bool) -> _Entry:
    value = value_text(config.parse(config.default if own is None else own))
    sources: list[Synonym] = [] if own is None else [(config.name, value, ConfigSource.CLIENT_METRICS_CONFIG)]
    return _entry(config.name, value, sources, synonyms, read_only=False, config_type=ConfigType[config.type])


def _broker_entry(name: str, text: str | None, sources: list[Synonym], synonyms: bool) -> _Entry:
    definition = definition_of(name)
    if name in RATES:
        return _entry(name, text, sources, synonyms, read_only=False, config_type=ConfigType.LONG)
    config_type = ConfigType.UNKNOWN if definition is None else ConfigType[definition.type]
    read_only = name not in dynamic_broker_configs() and not is_changeable(name)
    return _entry(name, text, sources, synonyms, read_only, config_type, secret=is_secret(name))


def _entry(
    name: str,
    value: str | None,
    sources: list[Synonym],
    synonyms: bool,
    read_only: bool,
    config_type: ConfigType,
    *,
    secret: bool = False,
) -> _Entry:
    return _Entry(
        name=name,
        value=None if secret else value,
        read_only=read_only,
        config_source=sources[0][2] if sources else ConfigSource.DEFAULT_CONFIG,
        is_sensitive=secret,
        synonyms=[
            DescribeConfigsResponse.DescribeConfigsSynonym(name=synonym, value=None if secret else text, source=source)
            for synonym, text, source in sources
        ]
        if synonyms
        else [],
        config_type=config_type,
        documentation=None,
    )


def _broker_id(name: str) -> int:
    broker_id = parse_broker_id(name)
    if broker_id is None:
        raise WireError(ErrorCode.INVALID_REQUEST, f"Broker id must be an integer, but it is: {name}")
    return broker_id
