"""What planning needs to know about the cluster and the session. The shell finds it first."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, cast

import msgspec

from barnabas.sql.catalog.plans import VERSIONS, QueryPlan, Step
from barnabas.sql.dialect import DIALECT, DIALECTS, Dialect, DialectName
from barnabas.sql.errors import SqlError
from barnabas.sql.formats import Format
from barnabas.sql.formats.layouts import Path
from barnabas.sql.types import Field

SILENCE: Final = "barnabas.sql.close.after.silence.ms"
LOADS_FIRST: Final = "barnabas.sql.load.tables.first"
PROPERTIES: Final = {
    DIALECT: "standard",
    "ksql.persistence.default.format.key": "KAFKA",
    "ksql.persistence.default.format.value": "",
    "ksql.persistence.wrap.single.values": "",
    "ksql.output.topic.name.prefix": "",
    "ksql.query.pull.table.scan.enabled": "true",
    "barnabas.sql.input.keys": "check",
    "barnabas.sql.aggregate.updates": "latest",
    SILENCE: "",
    LOADS_FIRST: "false",
}
"""The properties of a session that planning reads, with their defaults."""


class Topic(msgspec.Struct, frozen=True):
    """A topic that exists. What is None is not known, and is neither checked nor inherited."""

    partitions: int
    replicas: int | None = None
    retention_ms: int | None = None


class SchemaWanted(msgspec.Struct, frozen=True):
    """The arguments of `formats.schemas.fetch_schema`."""

    format: Format
    topic: str
    is_key: bool


class Sample(msgspec.Struct, frozen=True):
    """How to read a topic that nobody has declared. The last two fields are as in `Source`."""

    topic: str
    key_format: Format
    key_columns: tuple[Field, ...]
    value_format: Format
    value_columns: tuple[Field, ...]
    is_guessed: bool = False
    doubts: tuple[tuple[Path, str], ...] = ()


class Needs(msgspec.Struct, frozen=True):
    """`samples` are names after FROM or JOIN, as written, that the catalog lacks. Each may be a topic's."""

    topics: tuple[str, ...] = ()
    schemas: tuple[SchemaWanted, ...] = ()
    samples: tuple[str, ...] = ()


class Facts(msgspec.Struct, frozen=True, kw_only=True):
    """The responses to `Needs`. What does not exist is left out."""

    topics: Mapping[str, Topic] = {}
    """Also those of the samples."""
    schemas: Mapping[SchemaWanted, Any] = {}
    """What `fetch_schema` has returned."""
    samples: Mapping[str, Sample] = {}
    properties: Mapping[str, object] = {}
    defaulted: frozenset[str] = frozenset()
    """The properties that have the server's value, because the session has not set them."""
    number: int = 0
    """Ends the id of a new query. No two statements may get the same."""
    sql: str = ""
    """The statement's text."""
    assumes_topics: bool = False
    """For tests without a broker: a missing topic is created, even if the statement gives no PARTITIONS."""

    def has_set(self, name: str) -> bool:
        return name in self.properties and name not in self.defaulted

    @property
    def dialect_name(self) -> DialectName:
        name = text_property(self.properties, DIALECT).lower()
        if name not in DIALECTS:
            raise SqlError(f"The property {DIALECT} must be {' or '.join(DIALECTS)}, not '{name}'.")
        return cast("DialectName", name)

    @property
    def dialect(self) -> Dialect:
        return DIALECTS[self.dialect_name]

    def new_plan(
        self, id: str, steps: tuple[Step, ...], store: str | None = None, *, is_insert: bool = False
    ) -> QueryPlan:
        return QueryPlan(id, steps, store, self.sql, is_insert, VERSIONS[self.dialect_name], self.dialect_name)


def text_property(properties: Mapping[str, object], name: str) -> str:
    return str(properties.get(name, PROPERTIES[name]))


def silence_of(properties: Mapping[str, object]) -> int | None:
    text = text_property(properties, SILENCE)
    if text and not (text.isascii() and text.isdecimal() and len(text) < 10):
        raise SqlError(f"The property {SILENCE} must be a number of milliseconds, not '{text}'.")
    return int(text) if text else None


def flag_property(properties: Mapping[str, object], name: str) -> bool | None:
    text = text_property(properties, name).lower()
    if text not in ("true", "false", ""):
        raise SqlError(f"The property {name} must be true or false, not '{text}'.")
    return text == "true" if text else None
