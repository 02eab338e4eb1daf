"""The configuration of topics: names, types, legal values, and where the effective value comes from.

The definitions are in `barnabas.topic_settings`. The effective value is the first one found among: the topic's
setting, this broker's setting, the default for all brokers, the node's own properties, and the built-in default. All
but the first use the brokers' names for the setting (`synonyms`), with a factor where the unit differs
(`log.retention.hours`). Topics take these values as they are, so a value that is illegal for topics is illegal for
brokers too (`check_broker_value`).

Error texts are those of Kafka, because clients show them.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from enum import IntEnum
from functools import cache

import msgspec

from barnabas.metadata.setting_values import InvalidValue, Limits, Value, limits_of, parse_value, without_last_comma
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.topic_settings import TOPIC_SETTINGS

KAFKA_DEFAULTS = "barnabas.kafka.defaults"
MIN_INSYNC_REPLICAS = "min.insync.replicas"
UNCLEAN_LEADER_ELECTION_ENABLE = "unclean.leader.election.enable"

_RETENTION_MS = "retention.ms"
_THROTTLED_REPLICAS = re.compile(r"\*|[0-9]+:[0-9]+")


class ConfigSource(IntEnum):
    """Where a value comes from, numbered as in DescribeConfigs and CreateTopics."""

    DYNAMIC_TOPIC_CONFIG = 1
    DYNAMIC_BROKER_CONFIG = 2
    DYNAMIC_DEFAULT_BROKER_CONFIG = 3
    STATIC_BROKER_CONFIG = 4
    DEFAULT_CONFIG = 5
    CLIENT_METRICS_CONFIG = 7
    DYNAMIC_GROUP_CONFIG = 8


class TopicConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One configuration key of topics.

    `valid` is Kafka's text for the legal values. `synonyms`: the brokers' names for this setting, each with the factor
    to the topic's unit. `only_if_set`: Apache Kafka does not have it, so it is listed only where a topic or a broker
    sets it. `kafka_default` replaces `default` with `barnabas.kafka.defaults`.
    """

    name: str
    type: str
    default: str
    valid: str | None = None
    throttled_replicas: bool = False
    synonyms: tuple[tuple[str, int], ...] = ()
    only_if_set: bool = False
    kafka_default: str | None = None

    def parse(self, text: str) -> Value:
        """The value of a text. Raises `WireError` INVALID_CONFIG if the text is not legal."""
        try:
            value = parse_value(self.type, text, limits_of(self.valid))
        except InvalidValue as error:
            raise self._invalid(error.value, error.reason) from None
        if self.throttled_replicas and isinstance(value, list):
            self._check_throttled(value)
        return value

    def _check_throttled(self, values: list[str]) -> None:
        if not all(_THROTTLED_REPLICAS.fullmatch(value) for value in values) or (len(values) > 1 and "*" in values):
            raise self._invalid(
                ", ".join(values).join("[]"),
                f"{self.name} must be the literal '*' or a list of replicas in the following format: "
                "[partitionId]:[brokerId],[partitionId]:[brokerId],...",
            )

    def _invalid(self, value: object, reason: str) -> WireError:
        return WireError(ErrorCode.INVALID_CONFIG, f"Invalid value {value} for configuration {self.name}: {reason}")

    def broker_text(self, text: str, factor: int) -> str:
        """The value for topics from the text of a broker's setting. Any negative retention time means for ever."""
        if self.type == "LIST":
            return without_last_comma(text)
        if factor == 1 and self.name != _RETENTION_MS:
            return text
        return str(max(int(text) * factor, -1))


class EffectiveConfig(msgspec.Struct, frozen=True):
    """One key's value in effect, as text, and every place where it is set or has a default (`synonyms`), first the
    one in effect.
    """

    definition: TopicConfig
    value: str
    source: ConfigSource
    synonyms: tuple[tuple[str, str, ConfigSource], ...]
    """Name, value and source. The name is the one that is used at the source."""


class BrokerConfigs(msgspec.Struct, frozen=True):
    """The broker configuration as text, under the brokers' names for the settings.

    Requests set `own` for this broker and `default` for all brokers. `static` comes from the node's own properties.
    """

    own: Mapping[str, str]
    default: Mapping[str, str]
    static: Mapping[str, str]

    @property
    def kafka_defaults(self) -> bool:
        """Whether the node takes Apache Kafka's defaults instead of the safer ones."""
        return parse_value("BOOLEAN", self.static.get(KAFKA_DEFAULTS, "false"), Limits()) is True

    def layers(self) -> Iterable[tuple[Mapping[str, str], ConfigSource]]:
        """The places in the order in which they are searched."""
        return (
            (self.own, ConfigSource.DYNAMIC_BROKER_CONFIG),
            (self.default, ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG),
            (self.static, ConfigSource.STATIC_BROKER_CONFIG),
        )


@cache
def topic_configs() -> Mapping[str, TopicConfig]:
    """Every configuration key of topics, in the order of names."""
    return {name: msgspec.convert(TOPIC_SETTINGS[name], TopicConfig) for name in sorted(TOPIC_SETTINGS)}


def listed_configs(topic: Mapping[str, str], brokers: BrokerConfigs) -> Iterator[TopicConfig]:
    """The keys that clients see for a topic whose own settings are `topic`."""
    for config in topic_configs().values():
        if not config.only_if_set or next(_sources(config, topic, brokers))[2] is not ConfigSource.DEFAULT_CONFIG:
            yield config


@cache
def _followed() -> Mapping[str, tuple[TopicConfig, int]]:
    """The settings of brokers that topics follow, each with the key that follows it and the factor to its unit."""
    return {name: (config, factor) for config in topic_configs().values() for name, factor in config.synonyms}


def check_broker_value(name: str, text: str) -> None:
    """Raises `InvalidValue` if topics cannot use this value of a broker's setting. Ignores settings that topics do not
    follow.
    """
    if name not in _followed():
        return
    config, factor = _followed()[name]
    value = parse_value(config.type, text, Limits())
    if config.name == _RETENTION_MS and value == 0:
        reason = "it must be at least 1, or -1 for no limit"
        raise InvalidValue(value, "Value must be unlimited (-1) or at least 1", reason)
    parse_value(config.type, config.broker_text(text, factor), limits_of(config.valid))


def effective_config(name: str, topic: Mapping[str, str], brokers: BrokerConfigs) -> EffectiveConfig:
    """The value in effect of one known key, for a topic whose own settings are `topic`."""
    definition = topic_configs()[name]
    sources = tuple(_sources(definition, topic, brokers))
    _, value, source = sources[0]
    return EffectiveConfig(definition, value, source, sources)


def _sources(
    definition: TopicConfig, topic: Mapping[str, str], brokers: BrokerConfigs
) -> Iterator[tuple[str, str, ConfigSource]]:
    if definition.name in topic:
        yield definition.name, topic[definition.name], ConfigSource.DYNAMIC_TOPIC_CONFIG
    for values, source in brokers.layers():
        for synonym, factor in definition.synonyms:
            if synonym in values:
                yield synonym, definition.broker_text(values[synonym], factor), source
    other = definition.kafka_default
    default = other if other is not None and brokers.kafka_defaults else definition.default
    yield definition.name, default, ConfigSource.DEFAULT_CONFIG


def effective_value(name: str, topic: Mapping[str, str], brokers: BrokerConfigs) -> Value:
    """The parsed value in effect of one known key."""
    definition = topic_configs()[name]
    _, text, _ = next(_sources(definition, topic, brokers))
    return definition.parse(text)


def validate_topic_configs(values: Mapping[str, str], brokers: BrokerConfigs) -> None:
    """Raises `WireError` INVALID_CONFIG if a topic may not have this configuration.

    Values that are not in `values` come from the brokers. `tiered_topics` has more rules.
    """
    known = topic_configs()
    for name in values:
        if name not in known:
            raise WireError(ErrorCode.INVALID_CONFIG, f"Unknown topic config name: {name}")
    for name, text in values.items():
        known[name].parse(text)
    check_compaction_lags(values, brokers)


def check_compaction_lags(values: Mapping[str, str], brokers: BrokerConfigs) -> None:
    """Raises `WireError` INVALID_CONFIG if the minimum compaction lag exceeds the maximum."""
    lowest = effective_value("min.compaction.lag.ms", values, brokers)
    highest = effective_value("max.compaction.lag.ms", values, brokers)
    if isinstance(lowest, int) and isinstance(highest, int) and lowest > highest:
        raise WireError(
            ErrorCode.INVALID_CONFIG,
            f"conflict topic config setting min.compaction.lag.ms ({lowest}) > max.compaction.lag.ms ({highest})",
        )
