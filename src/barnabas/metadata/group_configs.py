"""The configuration of groups (GROUP resources): names, types, legal values, and which settings of brokers they follow.

The definitions are in `schema/group_configs.json`. If a group does not set a value, the broker's setting named as its
`synonym` applies. Other settings of brokers limit the values.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping
from functools import cache
from pathlib import Path
from typing import Final

import msgspec

from barnabas.metadata.setting_values import Value
from barnabas.metadata.topic_configs import TopicConfig
from barnabas.protocol.errors import ErrorCode, WireError

_RACK_TAGS = "streams.rack.aware.assignment.tags"

DEAD_LETTER_TOPIC: Final = "errors.deadletterqueue.topic.name"


class GroupConfig(msgspec.Struct, frozen=True):
    """One configuration key of groups. `lowest` and `highest` are the names of brokers' settings; `above` is the key of
    groups whose value must be smaller. `kafka_default` is Apache Kafka's, if that is another."""

    name: str
    type: str
    default: str
    valid: str | None = None
    pattern: str | None = None
    expected: str = ""
    synonym: str | None = None
    lowest: str | None = None
    highest: str | None = None
    above: str | None = None
    kafka_default: str | None = None

    def default_of(self, *, kafka_defaults: bool) -> str:
        """The default on a broker with or without `barnabas.kafka.defaults`."""
        return self.kafka_default if kafka_defaults and self.kafka_default is not None else self.default

    def parse(self, text: str) -> Value:
        """The value of a text. Raises `WireError` INVALID_CONFIG if the text is not legal."""
        definition = TopicConfig(self.name, self.type, self.default, self.valid)
        if self.pattern is not None and not re.fullmatch(self.pattern, text):
            raise WireError(
                ErrorCode.INVALID_CONFIG, f"Invalid value {text} for configuration {self.name}: {self.expected}"
            )
        return definition.parse(text)


@cache
def group_configs() -> Mapping[str, GroupConfig]:
    """Every configuration key of groups, in the order of names."""
    facts = json.loads((Path(__file__).parent / "schema/group_configs.json").read_text("utf-8"))
    return {fact["name"]: GroupConfig(**fact) for fact in sorted(facts, key=lambda fact: str(fact["name"]))}


def validate_group_configs(values: Mapping[str, str], setting: Callable[[str], int]) -> None:
    """Raises `WireError` INVALID_CONFIG if a group may not have this configuration. `setting` returns a broker's
    setting.
    """
    known = group_configs()
    for name in values:
        if name not in known:
            raise WireError(ErrorCode.INVALID_CONFIG, f"Unknown group config name: {name}")
    parsed = {name: known[name].parse(text) for name, text in values.items()}
    for name, value in parsed.items():
        _check_bounds(known[name], value, setting)
    if str(parsed.get(DEAD_LETTER_TOPIC, "")).startswith("__"):
        raise WireError(ErrorCode.INVALID_CONFIG, f"{DEAD_LETTER_TOPIC}: DLQ topic name must not start with '__'")
    tags = [tag.strip() for tag in values.get(_RACK_TAGS, "").split(",")]
    if len(tags) > 1 and not all(tags):
        raise WireError(ErrorCode.INVALID_CONFIG, f"{_RACK_TAGS} must not contain empty tag keys.")
    if len(set(tags)) < len(tags):
        raise WireError(ErrorCode.INVALID_CONFIG, f"{_RACK_TAGS} must not contain duplicate tag keys.")
    for config in known.values():
        if config.above is not None and {config.name, config.above} & parsed.keys():
            _check_above(config, known[config.above], parsed, setting)


def _check_bounds(config: GroupConfig, value: Value, setting: Callable[[str], int]) -> None:
    if not isinstance(value, int):
        return
    if config.lowest is not None and value < setting(config.lowest):
        raise WireError(ErrorCode.INVALID_CONFIG, f"{config.name} must be greater than or equal to {config.lowest}")
    if config.highest is not None and value > setting(config.highest):
        raise WireError(ErrorCode.INVALID_CONFIG, f"{config.name} must be less than or equal to {config.highest}")


def _check_above(
    config: GroupConfig, smaller: GroupConfig, parsed: Mapping[str, Value], setting: Callable[[str], int]
) -> None:
    def in_effect(config: GroupConfig) -> Value:
        return parsed[config.name] if config.name in parsed else setting(config.synonym or "")

    value, other = in_effect(config), in_effect(smaller)
    if isinstance(value, int) and isinstance(other, int) and value <= other:
        raise WireError(ErrorCode.INVALID_CONFIG, f"{config.name} must be greater than {smaller.name}")
