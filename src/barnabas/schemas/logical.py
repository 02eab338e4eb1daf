"""The one table of logical types, by the names that Connect, Debezium, Avro and Protobuf give them.

| kind | what `Logical.meaning` gives |
|---|---|
| date, timestamp, instant | `Temporal` or `Infinity` |
| time, zoned_time, duration | `Temporal` |
| interval | `Interval` |
| decimal | `Decimal` |
| bits | a `str` of 0 and 1, the highest bit first |
| all others | the value as it is |
"""

from __future__ import annotations

import struct
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date, time
from decimal import Decimal
from typing import Any, Final, Literal

from barnabas.schemas import decimals
from barnabas.schemas.times import DAY, MICRO, MILLI, NANO, SECOND, Infinity, Interval, Temporal

Kind = Literal[
    "date", "time", "zoned_time", "timestamp", "instant", "duration", "interval", "year",
    "decimal", "bits", "uuid", "json", "xml", "enum", "enum_set", "ltree", "point",
]  # fmt: skip
"""A `timestamp` is what a calendar and a clock show, in no zone. An `instant` is the same moment everywhere."""
Family = Literal["Connect", "Debezium", "Avro", "Protobuf"]

TEMPORAL: Final = frozenset({"date", "time", "zoned_time", "timestamp", "instant", "duration"})
_ANY_LENGTH: Final = 2**31 - 1
_OVERFLOWED_DATES: Final = {
    -2_147_472_692 * DAY: Infinity.POSITIVE,
    -622_191_234 * DAY: Infinity.POSITIVE,
    -622_191_233 * DAY: Infinity.POSITIVE,
    -625_821_272 * DAY: Infinity.NEGATIVE,
}
"""Debezium's infinite dates wrap around in 32 bits: the first in its stream, the others in its snapshots."""


@dataclass(frozen=True, slots=True)
class Logical:
    family: Family
    name: str
    base: str
    """The type that holds the value, by Connect's name for it."""
    kind: Kind
    unit: int = NANO
    """The nanoseconds in the smallest step of a temporal kind."""
    infinite_from: int | None = None
    """So many nanoseconds from 1970, or more, stand for infinity or for -infinity."""

    @property
    def is_title(self) -> bool:
        """Whether the name means this type also as the title of a schema. A plain word such as `date` does not."""
        return not self.name.isalpha()

    def meaning(self, value: Any, parameters: Mapping[str, str] | None = None) -> Any:
        """What a value of the base type, or Python's own for the kind, stands for. Raises ValueError."""
        try:
            return self._meaning(value, parameters or {})
        except (TypeError, KeyError, struct.error):
            raise ValueError(f"a {type(value).__name__} is no value of the type {self.name}") from None

    def _meaning(self, value: Any, parameters: Mapping[str, str]) -> Any:
        if self.kind in TEMPORAL:
            if value in ("infinity", "-infinity"):
                return Infinity(value)
            found = self._temporal(value)
            if self.kind == "date" and self.infinite_from is not None and found.nanos in _OVERFLOWED_DATES:
                return _OVERFLOWED_DATES[found.nanos]
            if self.infinite_from is not None and abs(found.nanos) >= self.infinite_from:
                return Infinity.POSITIVE if found.nanos > 0 else Infinity.NEGATIVE
            return found
        if self.kind == "interval":
            if self.base == "string":
                return Interval.parse(value)
            months, days, millis = struct.unpack("<III", value)
            return Interval(months, days, millis * MILLI)
        if self.kind == "decimal":
            if isinstance(value, Decimal):
                return value
            if self.base == "struct":
                return decimals.from_bytes(value["value"], value["scale"])
            return decimals.from_bytes(value, int(parameters.get("scale", 0)))
        if self.kind == "bits":
            length, number = int(parameters.get("length", 0)), int.from_bytes(value, "little")
            return (f"{number:b}" if number else "").zfill(0 if length >= _ANY_LENGTH else length)
        return value

    def _temporal(self, value: Any) -> Temporal:
        if isinstance(value, date | time):
            return Temporal(self.kind, Temporal.of(value).nanos)
        if self.base == "string":
            return Temporal.parse(self.kind, value)
        if self.base != "struct":
            return Temporal(self.kind, int.__index__(value) * self.unit)
        if self.kind == "date":
            return Temporal.of(date(value["year"], value["month"], value["day"]))
        minutes = value["hours"] * 60 + value["minutes"] if self.kind == "time" else 0
        return Temporal(self.kind, (minutes * 60 + value["seconds"]) * SECOND + value["nanos"])


_KAFKA: Final = "org.apache.kafka.connect.data."
_TIME: Final = "io.debezium.time."
_DATA: Final = "io.debezium.data."
_LAST_DAY: Final = 2_146_000_000 * DAY
LAST_COUNT: Final = 9_223_372_036_825_200_000
"""From here on, Debezium's counts stand for infinity, in any unit."""

TABLE: Final = (
    Logical("Connect", _KAFKA + "Decimal", "bytes", "decimal"),
    Logical("Connect", _KAFKA + "Date", "int32", "date", DAY),
    Logical("Connect", _KAFKA + "Time", "int32", "time", MILLI),
    Logical("Connect", _KAFKA + "Timestamp", "int64", "instant", MILLI),
    Logical("Debezium", _TIME + "Date", "int32", "date", DAY, _LAST_DAY),
    Logical("Debezium", _TIME + "IsoDate", "string", "date", DAY, _LAST_DAY),
    Logical("Debezium", _TIME + "Time", "int32", "time", MILLI),
    Logical("Debezium", _TIME + "MicroTime", "int64", "time", MICRO),
    Logical("Debezium", _TIME + "NanoTime", "int64", "time"),
    Logical("Debezium", _TIME + "IsoTime", "string", "time"),
    Logical("Debezium", _TIME + "ZonedTime", "string", "zoned_time"),
    Logical("Debezium", _TIME + "Timestamp", "int64", "timestamp", MILLI, LAST_COUNT * MILLI),
    Logical("Debezium", _TIME + "MicroTimestamp", "int64", "timestamp", MICRO, LAST_COUNT * MICRO),
    Logical("Debezium", _TIME + "NanoTimestamp", "int64", "timestamp", NANO, LAST_COUNT),
    Logical("Debezium", _TIME + "IsoTimestamp", "string", "timestamp", NANO, _LAST_DAY),
    Logical("Debezium", _TIME + "ZonedTimestamp", "string", "instant", NANO, _LAST_DAY),
    Logical("Debezium", _TIME + "MicroDuration", "int64", "duration", MICRO),
    Logical("Debezium", _TIME + "NanoDuration", "int64", "duration"),
    Logical("Debezium", _TIME + "Interval", "string", "interval"),
    Logical("Debezium", _TIME + "Year", "int32", "year"),
    Logical("Debezium", _DATA + "VariableScaleDecimal", "struct", "decimal"),
    Logical("Debezium", _DATA + "Bits", "bytes", "bits"),
    Logical("Debezium", _DATA + "Uuid", "string", "uuid"),
    Logical("Debezium", _DATA + "Json", "string", "json"),
    Logical("Debezium", _DATA + "Xml", "string", "xml"),
    Logical("Debezium", _DATA + "Enum", "string", "enum"),
    Logical("Debezium", _DATA + "EnumSet", "string", "enum_set"),
    Logical("Debezium", _DATA + "Ltree", "string", "ltree"),
    Logical("Debezium", _DATA + "geometry.Point", "struct", "point"),
    Logical("Avro", "decimal", "bytes", "decimal"),
    Logical("Avro", "uuid", "string", "uuid"),
    Logical("Avro", "date", "int32", "date", DAY),
    Logical("Avro", "time-millis", "int32", "time", MILLI),
    Logical("Avro", "time-micros", "int64", "time", MICRO),
    Logical("Avro", "timestamp-millis", "int64", "instant", MILLI),
    Logical("Avro", "timestamp-micros", "int64", "instant", MICRO),
    Logical("Avro", "timestamp-nanos", "int64", "instant"),
    Logical("Avro", "local-timestamp-millis", "int64", "timestamp", MILLI),
    Logical("Avro", "local-timestamp-micros", "int64", "timestamp", MICRO),
    Logical("Avro", "local-timestamp-nanos", "int64", "timestamp"),
    Logical("Avro", "duration", "bytes", "interval"),
    Logical("Protobuf", "confluent.type.Decimal", "struct", "decimal"),
    Logical("Protobuf", "google.type.Date", "struct", "date", DAY),
    Logical("Protobuf", "google.type.TimeOfDay", "struct", "time"),
    Logical("Protobuf", "google.protobuf.Timestamp", "struct", "instant"),
    Logical("Protobuf", "google.protobuf.Duration", "struct", "duration"),
)
_BY_NAME: Final = {(row.name, row.base): row for row in TABLE}


def named(name: object, base: str) -> Logical | None:
    """A name on another type than its own means nothing, as Avro and Connect both have it."""
    return _BY_NAME.get((name, base)) if isinstance(name, str) else None
