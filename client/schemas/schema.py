"""Schemas as a registry has them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True, slots=True)
class Reference:
    """A schema that another one uses under this name."""

    name: str
    subject: str
    version: int


@dataclass(frozen=True, slots=True)
class Schema:
    """The text of a schema, its type, and the schemas that it refers to.

    `metadata` and `rule_set` are as in the registry's API.
    """

    text: str
    type: str = "AVRO"
    """AVRO, JSON or PROTOBUF."""
    references: tuple[Reference, ...] = ()
    metadata: Mapping[str, Any] | None = field(default=None, hash=False)
    rule_set: Mapping[str, Any] | None = field(default=None, hash=False)
    guid: str | None = field(default=None, compare=False)
    """The id that the schema has in every registry, if this registry reported it."""

    @classmethod
    def read(cls, found: Mapping[str, Any]) -> Schema:
        """Build a schema from the registry's JSON. Raises KeyError or TypeError if the JSON is not a schema."""
        references = [
            Reference(str(each["name"]), str(each["subject"]), int(each["version"]))
            for each in found.get("references") or ()
        ]
        return cls(
            str(found["schema"]),
            str(found.get("schemaType") or "AVRO"),
            tuple(references),
            found.get("metadata"),
            found.get("ruleSet"),
            found.get("guid"),
        )

    def as_json(self) -> dict[str, Any]:
        """The JSON to send to the registry."""
        references = [{"name": each.name, "subject": each.subject, "version": each.version} for each in self.references]
        optional = {"references": references or None, "metadata": self.metadata, "ruleSet": self.rule_set}
        return {
            "schema": self.text,
            "schemaType": self.type,
            **{name: value for name, value in optional.items() if value is not None},
        }


@dataclass(frozen=True, slots=True)
class WithReferences:
    """A schema and all the schemas that it references, by reference name. Each comes after its own dependencies."""

    schema: Schema
    references: Mapping[str, Schema] = field(default_factory=dict)

    @property
    def texts(self) -> tuple[str, dict[str, str]]:
        """The schema's own, and those of its references."""
        return self.schema.text, {name: each.text for name, each in self.references.items()}


@dataclass(frozen=True, slots=True)
class SchemaVersion:
    """A schema as a version of a subject."""

    subject: str
    version: int
    id: int
    schema: Schema

    @classmethod
    def read(cls, found: Mapping[str, Any]) -> SchemaVersion:
        """See `Schema.read`."""
        return cls(str(found["subject"]), int(found["version"]), int(found["id"]), Schema.read(found))


@dataclass(frozen=True, slots=True)
class Compatibility:
    """Whether a schema is compatible with a subject's versions. If not, `reasons` may say why."""

    is_compatible: bool
    reasons: tuple[str, ...] = ()

    @classmethod
    def read(cls, found: Mapping[str, Any]) -> Compatibility:
        """See `Schema.read`."""
        return cls(bool(found["is_compatible"]), tuple(map(str, found.get("messages") or ())))
