"""The records of `_schemas`, in the format that Confluent's registry and Karapace read and write.

Keys and values are JSON. The order of a key's fields matters, because compaction compares bytes:

    {"keytype":"SCHEMA","subject":"orders","version":1,"magic":1}
    {"subject":"orders","version":1,"id":1,"schema":"\\"string\\"","deleted":false}

A schema record without a value is a permanent deletion. The other registries ignore the value of NOOP records. This
registry uses that value to store the last ids that were given out (`LastIds`). They also ignore unknown
fields, such as `barnabas.whole`.
"""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final, TypeAlias

from barnabas.registry.errors import MAX_VERSION
from barnabas.registry.long_text import LongText
from barnabas.registry.subjects import Subject

AVRO: Final = "AVRO"
LATEST: Final = -1
"""The version number that stands for the latest version."""
_WHOLE: Final = "barnabas.whole"
_LAST_IDS: Final = "barnabas.last.ids"
_PLACE: Final = ("subject", "offset", "ts")
"""The fields of a value that are not settings: the subject, and where Confluent's registry found an earlier record."""


class UnreadableRecord(Exception):
    """An invalid record in `_schemas`. The message says why."""


@dataclass(frozen=True, slots=True)
class Reference:
    """A schema that another one uses. `name` is what that one calls it."""

    name: str
    subject: str
    version: int

    def as_json(self) -> dict[str, object]:
        return {"name": self.name, "subject": self.subject, "version": self.version}


@dataclasses.dataclass(frozen=True)  # without slots, as `LongText` needs it
class Schema:
    """A schema as a client registers it: the text, its type, and related data. Equal schemas share an id."""

    text: LongText = LongText()  # noqa: RUF009 - a descriptor, not a default
    type: str = AVRO
    references: tuple[Reference, ...] = ()
    metadata: str = ""
    """The object that clients call metadata, as JSON; empty if there is none."""
    rule_set: str = ""
    """The rule set, as JSON; empty if there is none."""

    @property
    def sorted_references(self) -> tuple[Reference, ...]:
        """Its references in their normal form."""
        return tuple(sorted(set(self.references), key=lambda each: (each.name, each.subject, each.version)))

    def property(self, name: str) -> object:
        """One of the properties in its metadata."""
        found = json.loads(self.metadata or "{}")
        properties = found.get("properties") if isinstance(found, dict) else None
        return properties.get(name) if isinstance(properties, dict) else None

    def as_json(self) -> dict[str, object]:
        """Its fields other than the text. Fields with default values are left out."""
        found: dict[str, object] = {}
        if self.type != AVRO:
            found["schemaType"] = self.type
        if self.references:
            found["references"] = [reference.as_json() for reference in self.references]
        if self.metadata:
            found["metadata"] = json.loads(self.metadata)
        if self.rule_set:
            found["ruleSet"] = json.loads(self.rule_set)
        return found


@dataclass(frozen=True, slots=True)
class SchemaVersion:
    """A schema as one version of a subject."""

    subject: Subject
    version: int
    id: int
    schema: Schema
    is_deleted: bool = False
    is_whole: bool = False
    """Marks a JSON or Protobuf schema that lost nothing. Earlier releases rounded numbers and dropped options."""

    def deleted(self) -> SchemaVersion:
        return replace(self, is_deleted=True)


@dataclass(frozen=True, slots=True)
class SchemaGone:
    """A version that was deleted permanently."""

    subject: Subject
    version: int


@dataclass(frozen=True, slots=True)
class SubjectDeleted:
    """All versions of a subject up to this one are deleted, but can still be read."""

    subject: Subject
    version: int


@dataclass(frozen=True, slots=True)
class ConfigSet:
    """The settings of a subject or context, or the global settings (None). A record without settings deletes them."""

    subject: Subject | None
    config: Mapping[str, Any] | None


@dataclass(frozen=True, slots=True)
class ModeSet:
    """Like `ConfigSet`, for the mode."""

    subject: Subject | None
    mode: str | None


@dataclass(frozen=True, slots=True)
class ContextSeen:
    """A context has subjects."""

    context: str


@dataclass(frozen=True, slots=True)
class LastIds:
    """The highest id that each context gave out. Otherwise, an id could be given out again after its schema is gone."""

    ids: Mapping[str, int] = field(default_factory=dict)


Record: TypeAlias = SchemaVersion | SchemaGone | SubjectDeleted | ConfigSet | ModeSet | ContextSeen | LastIds


def encode(record: Record) -> tuple[bytes, bytes | None]:
    """Key and value of a record."""
    match record:
        case SchemaVersion():
            return _schema_key(record.subject, record.version), _json(_schema_value(record))
        case SchemaGone():
            return _schema_key(record.subject, record.version), None
        case SubjectDeleted():
            subject = str(record.subject)
            return _key("DELETE_SUBJECT", subject=subject), _json({"subject": subject, "version": record.version})
        case ConfigSet():
            return _setting("CONFIG", record.subject, record.config)
        case ModeSet():
            return _setting("MODE", record.subject, None if record.mode is None else {"mode": record.mode})
        case ContextSeen():
            found = {"tenant": "default", "context": record.context}
            return _key("CONTEXT", **found), _json(found)
        case LastIds():
            return _key("NOOP"), _json({_LAST_IDS: dict(record.ids)})


def decode(key: bytes | None, value: bytes | None) -> Record | None:
    """The record, or None if this registry ignores its kind. Raises UnreadableRecord."""
    try:
        return _decode(_object(key), None if value is None else _object(value))
    except (KeyError, TypeError, ValueError, RecursionError) as error:
        reason = f"no {error}" if isinstance(error, KeyError) else str(error)
        raise UnreadableRecord(reason) from None


def ids_in(key: bytes | None, value: bytes | None) -> LastIds:
    """The id that an unreadable record has taken, if that much can be read."""
    try:
        return LastIds({Subject.read(_text(_object(key)["subject"])).context: _in_range(_object(value)["id"])})
    except (KeyError, TypeError, ValueError, RecursionError):
        return LastIds({})


def _decode(key: dict[str, Any], value: dict[str, Any] | None) -> Record | None:
    match key["keytype"]:
        case "SCHEMA":
            subject, version = Subject.read(_text(key["subject"])), _in_range(key["version"])
            return SchemaGone(subject, version) if value is None else _read_schema(subject, version, value)
        case "CONFIG":
            settings = None if value is None else {name: each for name, each in value.items() if name not in _PLACE}
            return ConfigSet(_subject(key), settings)
        case "MODE":
            return ModeSet(_subject(key), None if value is None else _text(value["mode"]))
        case "DELETE_SUBJECT" if value is not None:
            return SubjectDeleted(Subject.read(_text(value["subject"])), _number(value["version"]))
        case "CONTEXT" if value is not None:
            return ContextSeen(_text(value["context"]))
        case "NOOP" if value is not None and _LAST_IDS in value:
            return LastIds({_text(name): _number(last) for name, last in value[_LAST_IDS].items()})
        case _:
            return None


def read_references(found: object) -> tuple[Reference, ...]:
    """The references of a schema, from a record or a request. Raises KeyError, TypeError and ValueError."""
    if found is None:
        return ()
    if not isinstance(found, list):
        raise TypeError("references must be a list")
    return tuple(Reference(_text(each["name"]), _text(each["subject"]), _number(each["version"])) for each in found)


def as_text(value: object) -> str:
    """An object inside a schema as comparable text: empty for none."""
    return json.dumps(value, ensure_ascii=False, sort_keys=True, separators=(",", ":")) if value else ""


def _read_schema(subject: Subject, version: int, value: dict[str, Any]) -> SchemaVersion:
    schema = Schema(
        _text(value["schema"]),
        _text(value.get("schemaType") or AVRO),
        read_references(value.get("references")),
        as_text(value.get("metadata")),
        as_text(value.get("ruleSet")),
    )
    is_deleted, is_whole = bool(value.get("deleted")), bool(value.get(_WHOLE))
    return SchemaVersion(subject, version, _in_range(value["id"]), schema, is_deleted, is_whole)


def _schema_value(record: SchemaVersion) -> dict[str, object]:
    head = {"subject": str(record.subject), "version": record.version, "id": record.id}
    whole = {_WHOLE: True} if record.is_whole else {}
    return {**head, **record.schema.as_json(), "schema": record.schema.text, "deleted": record.is_deleted, **whole}


def _schema_key(subject: Subject, version: int) -> bytes:
    return _json({"keytype": "SCHEMA", "subject": str(subject), "version": version, "magic": 1})


def _key(kind: str, **fields: str | None) -> bytes:
    return _json({"keytype": kind, **fields, "magic": 0})


def _setting(kind: str, subject: Subject | None, value: Mapping[str, object] | None) -> tuple[bytes, bytes | None]:
    name = None if subject is None else str(subject)
    owner = {} if name is None else {"subject": name}
    return _key(kind, subject=name), None if value is None else _json({**owner, **value})


def _subject(found: dict[str, Any]) -> Subject | None:
    name = found.get("subject")
    return None if name is None else Subject.read(_text(name))


def _object(text: bytes | None) -> dict[str, Any]:
    found = json.loads(text or b"")
    if not isinstance(found, dict):
        raise TypeError("no object")
    return found


def _text(found: object) -> str:
    if not isinstance(found, str):
        raise TypeError(f"{found!r} is not a string")
    return found


def _number(found: object) -> int:
    if not isinstance(found, int) or isinstance(found, bool):
        raise TypeError(f"{found!r} is not an integer")
    return found


def _in_range(found: object) -> int:
    """An id or a version. Larger ones would leave no room for the next."""
    number = _number(found)
    if not 0 <= number <= MAX_VERSION:
        raise ValueError(f"{number} is out of range")
    return number


def _json(found: Mapping[str, object]) -> bytes:
    return json.dumps(found, ensure_ascii=False, separators=(",", ":")).encode()
