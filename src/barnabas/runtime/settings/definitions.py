"""The definition of every setting: type, default, legal values. The facts are in `schema/configs.json` (Kafka's) and
`schema/barnabas.json` (our own, and those of Kafka's authorizer); `metadata.setting_values` reads the texts.

Apache Kafka accepts some values that make it fail later. `schema/limits.json` has our own limits for those settings.
`schema/unneeded.json` names settings of other releases of Apache Kafka, and of its plugins, that do nothing here.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any, Final, TypeAlias

import msgspec

from barnabas.java.numbers import double_text
from barnabas.metadata import setting_values
from barnabas.metadata.setting_values import Limits, limits_of, parse_value, without_last_comma
from barnabas.metadata.topic_configs import check_broker_value
from barnabas.metadata.topic_names import reason_invalid
from barnabas.net.addresses import parse_host_port

Value: TypeAlias = setting_values.Value | None

_SENT: Final = "text in requests"
_MAX_SENT: Final = (1 << 15) - 1


class Definition(msgspec.Struct, frozen=True):
    """One setting.

    `valid` is Kafka's text for the legal values, or None or "" if all are. `default` is None if there is none.
    `meaning` explains a setting that Kafka lacks, in Markdown for docs/reference/node-settings.md.
    `kafka_default` replaces `default` with `barnabas.kafka.defaults`, unless it is None.
    """

    name: str
    type: str
    default: Value
    valid: str | None
    meaning: str = ""
    kafka_default: Value = None

    @property
    def secret(self) -> bool:
        """Whether the value must not be shown."""
        return self.type == "PASSWORD"

    def parse(self, text: str) -> Value:
        """The value of a text. Raises ValueError with a reason for people if the text is not legal."""
        text = without_last_comma(text) if self.type == "LIST" else text
        value = parse_value(self.type, text, limits_of(self.valid))
        check_broker_value(self.name, text)
        if "\0" in text:
            raise ValueError("has a NUL character")
        if self.valid == "host:port or none" and value not in ("", "none"):
            parse_host_port(str(value))
        if self.valid == "topic name" and text and (reason := reason_invalid(text)):
            raise ValueError(reason)
        if self.valid == _SENT and len(text.encode()) > _MAX_SENT:
            raise ValueError(f"is longer than {_MAX_SENT} bytes, the most that a request can hold")
        return _without_gaps(value)


@cache
def node_definitions() -> Mapping[str, Definition]:
    """Every setting of a node, Kafka's and our own, by name."""
    return {**_load("configs.json", _read("limits.json")), **_load("barnabas.json", {})}


def is_unneeded(name: str) -> bool:
    """Whether Apache Kafka has a setting of this name that has no use here."""
    names = _unneeded()
    return name in names or f"{name.partition('.')[0]}." in names


@cache
def _unneeded() -> frozenset[str]:
    """The names of unneeded settings. A name that ends in a dot is a prefix."""
    return frozenset(_read("unneeded.json"))


def value_text(value: Value) -> str | None:
    """A value as Kafka shows it: `true`, `a,b`, `0.5`. None if there is no value."""
    if value is None:
        return None
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, list):
        return ",".join(value)
    if isinstance(value, float):
        return double_text(value)
    return str(value)


def _read(name: str) -> Any:
    return json.loads((Path(__file__).parent / "schema" / name).read_text("utf-8"))


def _load(name: str, limits: Mapping[str, str | None]) -> dict[str, Definition]:
    return {
        entry["name"]: Definition(
            entry["name"],
            entry["type"],
            _default(entry),
            limits.get(entry["name"], entry["valid"]),
            entry.get("meaning", ""),
            entry.get("kafka_default"),
        )
        for entry in _read(name)
    }


def _default(entry: dict[str, Any]) -> Value:
    default: Value = entry["default"]
    if entry["type"] == "LIST" and isinstance(default, str):
        return parse_value("LIST", default, Limits())
    if entry["type"] == "DOUBLE" and default is not None:
        return float(default)  # type: ignore[arg-type]
    return default


def _without_gaps(value: Value) -> Value:
    """A list without duplicates, as in Kafka. Raises ValueError if an item is empty, because its meaning would be
    unclear.
    """
    if not isinstance(value, list):
        return value
    if "" in value:
        raise ValueError("an item is empty; remove the extra comma")
    return list(dict.fromkeys(value))
