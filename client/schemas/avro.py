"""Values and bytes in Avro, with fastavro."""

from __future__ import annotations

import logging
from io import BytesIO
from typing import Any, Final

from fastavro import schemaless_reader, schemaless_writer

from barnabas.client.schemas.avro_bounds import checked_size, is_unbounded
from barnabas.client.schemas.avro_careful import CarefulReader
from barnabas.client.schemas.avro_json import from_json, to_json
from barnabas.client.schemas.avro_tables import FIELD, tables
from barnabas.client.schemas.avro_values import Checks
from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.client.schemas.typed.avro_derived import avro_schema
from barnabas.client.schemas.typed.avro_pairing import pair
from barnabas.client.schemas.typed.misfit import BAD_VALUE, check_arrival
from barnabas.client.schemas.typed.shapes import Shapes
from barnabas.client.schemas.typed.tree import tree_of
from barnabas.protocol.schema_languages.avro_parser import parse_avro
from barnabas.protocol.schema_languages.avro_types import AvroType

_DEEPEST: Final = 2000
"""Records and collections inside each other. fastavro needs more than a kilobyte of the C stack for each."""
_MOST_VALUES: Final = 1_000_000
_MORE_FOR_A_BYTE: Final = 16


def schema_of(hint: Any) -> Schema:
    """The schema of a class."""
    return Schema(avro_schema(hint))


class AvroFormat:
    """See `barnabas.client.schemas.formats.Format`."""

    def __init__(self, written: WithReferences, hint: Any = None, reader: WithReferences | None = None) -> None:
        type = _parse(written)
        wanted = None if reader is None else _parse(reader)
        self._shapes: Final = None if hint is None else _shapes(hint, type, wanted)
        self._has_names: Final = self._shapes is not None and self._shapes.has_names
        self.name: Final = type.name or None
        self._is_bytes: Final = type.kind == "bytes" and not type.properties
        self._unbounded: Final = type if is_unbounded(type) else None
        self._is_inside: Final = reader is not None or type.kind != "record"  # fastavro resolves names only in records
        try:
            self._schema: Final = tables(type, inside=self._is_inside)
            self._checks: Final = Checks(is_exact=hint is not None)
            self._check: Final = self._checks.of(type)
            self._reader: Final = None if wanted is None else tables(wanted, inside=True, is_reader=True)
        except RecursionError:
            raise ValueError("the schema is nested too deeply") from None
        self._must_warn = hint is not None and self._checks.is_coarse

    def encode(self, value: Any) -> bytes:
        if self._must_warn:
            self._must_warn = False
            logging.getLogger("barnabas.client").warning(
                "the schema of %s rounds times to milliseconds, or floats to 32 bits", self.name or "the values"
            )
        return self._encode(value, self._shapes)

    def encode_json(self, value: Any) -> bytes:
        return self._encode(from_json(value, self._own_schema, self._schema["__named_schemas"]), None)

    def _encode(self, value: Any, shapes: Shapes | None) -> bytes:
        try:
            plain = value if shapes is None else shapes.out(value)
            conversions = self._checks.conversions
            checked = self._check(plain)
            if self._is_bytes:
                return bytes(checked)  # without a length, as other clients do it
            stream = BytesIO()
            schemaless_writer(stream, self._schema, {FIELD: checked} if self._is_inside else checked)
            if shapes is not None and (shapes.may_change or shapes.is_ambiguous):
                if shapes.is_ambiguous or self._checks.conversions != conversions:
                    data, is_coarse = stream.getvalue(), self._checks.is_coarse
                    check_arrival(value, self._decode, data, blames_class=shapes.may_change, is_coarse=is_coarse)
                else:  # `plain` is just what a reader decodes
                    check_arrival(value, shapes.back, plain, blames_class=True)
        except BAD_VALUE as error:
            raise ValueError(str(error).removesuffix(f" on field {FIELD}")) from error
        except RecursionError:
            raise ValueError("it is nested too deeply") from None
        return stream.getvalue()

    def decode_json(self, data: bytes) -> Any:
        self._check_bounds(data)
        try:
            return to_json(self._decode(data))
        except (OverflowError, ValueError):
            if self._reader is not None:
                raise
        return CarefulReader(data, self._schema["__named_schemas"], names_types=False).read(self._own_schema)

    def decode_exact_json(self, data: bytes) -> Any:
        """Like `decode_json`, but a union of several types names its type, so `encode_json` writes the same one."""
        if self._is_bytes:
            return to_json(data)
        self._check_bounds(data)
        return CarefulReader(data, self._schema["__named_schemas"], names_types=True).read(self._own_schema)

    def decode(self, data: bytes) -> Any:
        self._check_bounds(data)
        return self._decode(data)

    @property
    def _own_schema(self) -> Any:
        return self._schema["fields"][0]["type"] if self._is_inside else self._schema

    def _check_bounds(self, data: bytes) -> None:
        if self._unbounded is not None:
            most = _MOST_VALUES + _MORE_FOR_A_BYTE * len(data)
            checked_size(self._unbounded, data, most_values=most, deepest=_DEEPEST)

    def _decode(self, data: bytes) -> Any:
        if self._is_bytes and self._reader is None:
            value: Any = data
        else:
            value = schemaless_reader(BytesIO(data), self._schema, self._reader, self._has_names, self._has_names)
            if self._is_inside:
                value = value[FIELD]
        return value if self._shapes is None else self._shapes.back(value)


def _shapes(hint: Any, written: AvroType, wanted: AvroType | None) -> Shapes:
    tree = tree_of(hint)
    pair(tree, written)
    if wanted is not None:
        pair(tree, wanted)
    return Shapes(tree, is_avro=True)


def _parse(found: WithReferences) -> AvroType:
    try:
        return parse_avro(found.schema.text, [each.text for each in found.references.values()]).type
    except (ValueError, RecursionError) as error:
        raise ValueError(f"this is not a valid Avro schema: {error}") from None
