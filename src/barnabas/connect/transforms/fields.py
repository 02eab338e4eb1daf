"""Transforms that add, remove, rename, mask and flatten fields."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final, Literal

from barnabas.connect.api import SettingError, Settings, setting
from barnabas.connect.data import DataError, Record, Schema, SinkRecord
from barnabas.connect.data.logical import EPOCH, timestamp_from_millis
from barnabas.connect.data.text import parse_number
from barnabas.connect.transforms.reshape import DefaultsSettings, Reshape, fields_of, schemas_of, with_fields
from barnabas.runtime.logging import get_logger


class InsertFieldSettings(DefaultsSettings):
    topic_field: str = setting("The field for the topic. End a name with ! to make the field required.", default="")
    partition_field: str = setting("The field for the partition.", default="")
    offset_field: str = setting("The field for the offset. Only a sink's records have one.", default="")
    timestamp_field: str = setting("The field for the record's timestamp.", default="")
    static_field: str = setting("The field for static.value.", default="")
    static_value: str | None = setting("The text that static.field gets.", default=None)

    def check(self) -> None:
        if not self.inserted():
            raise SettingError("static.field", "name at least one field to insert")
        if self.static_field and self.static_value is None:
            raise SettingError("static.value", "static.field needs static.value")

    def inserted(self) -> list[tuple[str, str, Schema]]:
        """For each new field: where its value comes from, its name, and its schema."""
        possible = (
            ("topic", self.topic_field, Schema("string")),
            ("partition", self.partition_field, Schema("int32")),
            ("offset", self.offset_field, Schema("int64")),
            ("timestamp", self.timestamp_field, Schema.timestamp()),
            ("static", self.static_field, Schema("string")),
        )
        return [
            (origin, name[:-1] if name[-1] in "!?" else name, schema.replace(optional=name[-1] != "!"))
            for origin, name, schema in possible
            if name
        ]


class InsertField(Reshape[InsertFieldSettings]):
    """Adds the record's topic, partition, offset or timestamp, or a fixed text, as a field."""

    def __init__(self, settings: InsertFieldSettings) -> None:
        super().__init__(settings)
        self._inserted = settings.inserted()

    def new_schema(self, schema: Schema) -> Schema:
        return with_fields(schema, [*schemas_of(schema).items(), *(each[1:] for each in self._inserted)])

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        fields = fields_of(value, schema, with_defaults=self.settings.replace_null_with_default)
        for origin, name, _ in self._inserted:
            if origin == "offset" and not isinstance(record, SinkRecord):
                raise DataError("offset.field works only in a sink: a source's record has no offset yet")
            found: Any = self.settings.static_value if origin == "static" else getattr(record, origin)
            if found is not None:
                fields[name] = timestamp_from_millis(found) if schema and origin == "timestamp" else found
            elif schema is not None:
                fields[name] = None
        return fields


class ReplaceFieldSettings(DefaultsSettings):
    exclude: list[str] = setting("The fields to remove.", default=[], aliases=("blacklist",))
    include: list[str] = setting("The only fields to keep. By default all.", default=[], aliases=("whitelist",))
    renames: list[str] = setting("Pairs such as old:new.", default=[])

    def check(self) -> None:
        for pair in self.renames:
            if pair.count(":") != 1 or not all(pair.split(":")):
                raise SettingError("renames", f"{pair} is not of the form old:new")


class ReplaceField(Reshape[ReplaceFieldSettings]):
    """Removes and renames fields."""

    def __init__(self, settings: ReplaceFieldSettings) -> None:
        super().__init__(settings)
        self._renames = dict(pair.split(":") for pair in settings.renames)
        self._include, self._exclude = set(settings.include), set(settings.exclude)

    def new_schema(self, schema: Schema) -> Schema:
        return with_fields(schema, self._kept(dict(schemas_of(schema))))

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        return _each_once(self._kept(fields_of(value, schema, with_defaults=self.settings.replace_null_with_default)))

    def _kept(self, fields: dict[str, Any]) -> list[tuple[str, Any]]:
        return [
            (self._renames.get(name, name), field)
            for name, field in fields.items()
            if name not in self._exclude and (not self._include or name in self._include)
        ]


def _each_once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    fields = dict(pairs)
    if len(fields) < len(pairs):
        [(name, _)] = Counter(name for name, _ in pairs).most_common(1)
        raise DataError(f"the field {name} would exist twice: exclude or rename one")
    return fields


class MaskFieldSettings(DefaultsSettings):
    fields: list[str] = setting("The fields to mask.")
    replacement: str | None = setting("The value for masked strings and numbers. By default empty or 0.", default=None)
    missing_fields: Literal["fail", "ignore"] = setting(
        "What becomes of a record that has one of the fields only deeper down, or whose schema lacks it.",
        default="fail",
    )


class Unmasked(DataError):
    """Its text quotes no record."""


_log: Final = get_logger(__name__)
_OF_CONNECTORS: Final = "io.debezium.connector."
"""Begins the schema names of heartbeats and other records that have no row."""
_BLANKS: Final[dict[type, object]] = {datetime: EPOCH, date: EPOCH.date(), time: EPOCH.time()}


class MaskField(Reshape[MaskFieldSettings]):
    """Replaces the values of fields with an empty text, 0 or false, or with a value of your own."""

    may_mask = True

    skips_null = False
    _has_checked = False

    @property
    def masked_fields(self) -> list[str]:
        return self.settings.fields

    def new_schema(self, schema: Schema) -> Schema:
        """A default is the value of many rows."""
        if not (schema.name or "").startswith(_OF_CONNECTORS):
            self._refuse(set(self.settings.fields).difference(schemas_of(schema)))
        masked = {
            name: field.replace(default=None if field.type == "struct" else self._masked(name, field.default))
            for name, field in schema.fields.items()
            if name in self.settings.fields and field.default
        }
        return schema.replace(fields={**schema.fields, **masked}) if masked else schema

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        fields = fields_of(value, schema, with_defaults=self.settings.replace_null_with_default)
        if schema is None and (missing := {name for name in self.settings.fields if name not in fields}):
            deeper = set(_names_in(fields))  # without a schema, a field may simply be absent
            self._refuse({name for name in missing if not deeper.isdisjoint((name, name.rpartition(".")[2]))})
            if not self._has_checked:
                _log.warning("MaskField finds no such fields at the top of its first record", fields=sorted(missing))
        self._has_checked = True
        for name in self.settings.fields:
            if schema is None:
                fields[name] = self._masked(name, fields.get(name))
            elif name in schemas_of(schema):
                if schema.fields[name].type == "struct" and fields.get(name) is not None:
                    raise DataError(f"the field {name} is a struct, which cannot be masked")
                fields[name] = self._masked(name, fields.get(name))
        return fields

    def _refuse(self, missing: set[str]) -> None:
        if missing and self.settings.missing_fields == "fail":
            raise Unmasked(
                f"MaskField finds no field {min(missing)} at the top of the record, so its values could pass unmasked. "
                "Correct the name, or unwrap the record first. If it may pass, give the transform missing.fields=ignore"
            )

    def _masked(self, name: str, value: Any) -> Any:
        kind, replacement = type(value), self.settings.replacement
        if value is None or replacement is None:
            return _BLANKS[kind] if kind in _BLANKS else kind()
        if kind is str:
            return replacement
        if (
            kind not in (int, float, Decimal)
            or (number := parse_number(replacement)) is None
            or number.adjusted() > 400
        ):
            raise DataError(f"the field {name} is a {kind.__name__}, so the replacement does not fit it")
        return kind(number)


def _names_in(value: Any) -> Iterator[str]:
    """At any depth."""
    left = [value]
    while left:
        if isinstance(each := left.pop(), dict):
            yield from each
            left += each.values()
        elif isinstance(each, list):
            left += each


class FlattenSettings(DefaultsSettings):
    delimiter: str = setting("The text between the names of a field and its parent.", default=".")


class Flatten(Reshape[FlattenSettings]):
    """Lifts nested fields to the top: `{"a": {"b": 1}}` becomes `{"a.b": 1}`."""

    @property
    def row_prefix(self) -> str:
        """What comes before the names of a change event's columns afterwards."""
        return "after" + self.settings.delimiter

    def new_schema(self, schema: Schema) -> Schema:
        return with_fields(schema, list(self._flat_schemas("", schema)))

    def _flat_schemas(self, prefix: str, parent: Schema) -> Iterator[tuple[str, Schema]]:
        """A field inherits its parent's default, and is optional if its parent is."""
        for name, own in schemas_of(parent).items():
            default = (parent.default or {}).get(name) if own.default is None else own.default
            field = own.replace(optional=own.optional or parent.optional, default=default)
            if field.type == "struct":
                yield from self._flat_schemas(prefix + name + self.settings.delimiter, field)
            else:
                yield prefix + name, field

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        fields = fields_of(value, schema, with_defaults=False)
        try:
            if schema is None:
                return _each_once(list(self._flat_map("", fields)))
            return dict(self._flat_struct("", fields, schema))
        except RecursionError:
            raise DataError("the value is nested too deeply") from None

    def _flat_map(self, prefix: str, fields: dict[str, Any]) -> Iterator[tuple[str, Any]]:
        for name, value in fields.items():
            if isinstance(value, dict):
                yield from self._flat_map(f"{prefix}{name}{self.settings.delimiter}", value)
            else:
                yield f"{prefix}{name}", value

    def _flat_struct(self, prefix: str, fields: dict[str, Any] | None, schema: Schema) -> Iterator[tuple[str, Any]]:
        filled = fields_of(fields or {}, schema, with_defaults=self.settings.replace_null_with_default)
        for name, field in schema.fields.items():
            if field.type == "struct":
                yield from self._flat_struct(
                    prefix + name + self.settings.delimiter, fields and fields.get(name), field
                )
            else:
                yield prefix + name, None if fields is None else filled.get(name)


class HoistFieldSettings(Settings):
    field: str = setting("The name of the one field.")


class HoistField(Reshape[HoistFieldSettings]):
    """Wraps the whole value in a struct with one field."""

    skips_null = False

    def new_schema(self, schema: Schema) -> Schema:
        return Schema.struct({self.settings.field: schema})

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        return {self.settings.field: value}


class SchemaMetadataSettings(DefaultsSettings):
    schema_name: str | None = setting("The schema's new name.", default=None)
    schema_version: int | None = setting("The schema's new version.", default=None)

    def check(self) -> None:
        if self.schema_name is None and self.schema_version is None:
            raise SettingError("schema.name", "set schema.name, schema.version or both")


class SetSchemaMetadata(Reshape[SchemaMetadataSettings]):
    """Sets the name or the version of the schema."""

    skips_null = False

    def new_schema(self, schema: Schema) -> Schema:
        name, version = self.settings.schema_name, self.settings.schema_version
        return schema.replace(name=name or schema.name, version=schema.version if version is None else version)

    def new_value(self, value: Any, schema: Schema | None, record: Record) -> Any:
        if schema is None and value is not None:
            raise DataError("SetSchemaMetadata needs a record with a schema")
        if schema is None or value is None or schema.type != "struct":
            return value
        return fields_of(value, schema, with_defaults=self.settings.replace_null_with_default)
