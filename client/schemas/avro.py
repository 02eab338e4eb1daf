"""Avro's values. Compiled code does the usual work. fastavro writes unusual values, and resolves schemas."""

from __future__ import annotations

import logging
from collections.abc import Callable
from functools import cached_property
from io import BytesIO
from typing import Any, Final

from fastavro import schemaless_reader, schemaless_writer

from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.client.schemas.typed.avro_derived import avro_schema
from barnabas.client.schemas.typed.avro_pairing import pair
from barnabas.client.schemas.typed.avro_values import Checks
from barnabas.client.schemas.typed.misfit import BAD_VALUE, check_arrival
from barnabas.client.schemas.typed.shapes import Shapes
from barnabas.client.schemas.typed.tree import tree_of
from barnabas.schemas.avro import reading, writing
from barnabas.schemas.avro.as_json import from_json, json_conversion, to_json
from barnabas.schemas.avro.bare import BareBytes, Form
from barnabas.schemas.avro.bounds import check_bounds, is_unbounded
from barnabas.schemas.avro.parser import parse_avro
from barnabas.schemas.avro.tables import FIELD, tables, to_object
from barnabas.schemas.avro.types import AvroType


def schema_of(hint: Any) -> Schema:
    """The schema of a class."""
    return Schema(avro_schema(hint))


class AvroFormat:
    """See `barnabas.client.schemas.formats.Format`."""

    def __init__(
        self,
        written: WithReferences,
        hint: Any = None,
        reader: WithReferences | None = None,
        bare_bytes: Form | None = None,
        *,
        is_padded: bool = False,
    ) -> None:
        type = _parse(written)
        self._type: Final = type
        self._bare: Final = BareBytes(type, bare_bytes) if type.kind == "bytes" else None
        wanted = None if reader is None else _parse(reader)
        self._shapes: Final = None if hint is None else _shapes(hint, type, wanted)
        self._has_names: Final = self._shapes is not None and self._shapes.has_names
        self.name: Final = type.name or None
        self._is_unbounded: Final = is_unbounded(type)
        self._is_inside: Final = reader is not None or type.kind != "record"  # fastavro resolves names only in records
        try:
            self._schema: Final = tables(type, inside=self._is_inside)
            self._checks: Final = Checks(is_exact=hint is not None, is_padded=is_padded)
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
            try:
                data = self._write_strictly(plain)
            except ValueError:
                data = None
            if data is None:
                data = self._write_checked(plain)
            if shapes is not None and (shapes.may_change or shapes.is_ambiguous):
                if shapes.is_ambiguous or self._checks.conversions != conversions:
                    is_coarse = self._checks.is_coarse
                    check_arrival(value, self._decode, data, blames_class=shapes.may_change, is_coarse=is_coarse)
                else:  # `plain` is just what a reader decodes
                    check_arrival(value, shapes.back, plain, blames_class=True)
        except BAD_VALUE as error:
            raise ValueError(str(error).removesuffix(f" on field {FIELD}")) from error
        except RecursionError:
            raise ValueError("it is nested too deeply") from None
        return data if self._bare is None else self._bare.to_topic(data)

    def _write_checked(self, plain: Any) -> bytes:
        """For a value that needs a default, a conversion, the choice of a branch, or the reason for its refusal."""
        checked, stream = self._check(plain), BytesIO()
        schemaless_writer(stream, self._schema, {FIELD: checked} if self._is_inside else checked)
        return stream.getvalue()

    def decode_json(self, data: bytes) -> Any:
        if self._reader is not None or self._shapes is not None:
            return to_json(self.decode(data))
        return self._read_json(self._from_topic(data))

    def decode_exact_json(self, data: bytes) -> Any:
        """Like `decode_json`, but a union of several types names its type, so `encode_json` writes the same one."""
        return reading.reader(self._type, json_conversion)(self._from_topic(data))

    def decode(self, data: bytes) -> Any:
        return self._decode(self._from_topic(data))

    def _decode(self, data: bytes) -> Any:
        value = self._read(data)
        return value if self._shapes is None else self._shapes.back(value)

    def _from_topic(self, data: bytes) -> bytes:
        return data if self._bare is None else self._bare.from_topic(data)

    @cached_property
    def _write_strictly(self) -> Callable[[Any], bytes]:
        return writing.writer(self._type, self._checks.flawless, is_strict=True)

    @cached_property
    def _read(self) -> Callable[[bytes], Any]:
        if self._reader is not None or self._has_names:
            return self._read_resolving
        return reading.reader(self._type, to_object, names_branches=False)

    @cached_property
    def _read_json(self) -> Callable[[bytes], Any]:
        return reading.reader(self._type, json_conversion, names_branches=False)

    @property
    def _own_schema(self) -> Any:
        return self._schema["fields"][0]["type"] if self._is_inside else self._schema

    def _read_resolving(self, data: bytes) -> Any:
        if self._is_unbounded:
            check_bounds(self._type, data)
        value: Any = schemaless_reader(BytesIO(data), self._schema, self._reader, self._has_names, self._has_names)
        return value[FIELD] if self._is_inside else value


def _shapes(hint: Any, written: AvroType, wanted: AvroType | None) -> Shapes:
    tree = pair(tree_of(hint), written)
    if wanted is not None:
        tree = pair(tree, wanted)
    return Shapes(tree, is_avro=True)


def _parse(found: WithReferences) -> AvroType:
    try:
        return parse_avro(found.schema.text, [each.text for each in found.references.values()]).type
    except (ValueError, RecursionError) as error:
        raise ValueError(f"this is not a valid Avro schema: {error}") from None
