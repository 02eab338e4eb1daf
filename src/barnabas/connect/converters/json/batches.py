"""Writes many values of one schema at once, with the bytes that `writing` gives for each.

One call of msgspec checks all values, and copies their structs into objects that have the schema's fields in order.
Python then changes those copies in place, a field at a time.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from operator import attrgetter
from types import GenericAlias
from typing import Any, Final

import msgspec

from barnabas.connect.converters.json.writing import Style, dump_all
from barnabas.connect.data import DataError, Schema
from barnabas.connect.data.checks import NEVER_TEXT, for_missing, may_be_null, value_hint

BatchWriter = Callable[[Sequence[Any]], list[bytes]]
"""Raises DataError if one of the values does not fit."""
_Step = Callable[[list[Any]], None]
_NEEDS_ESCAPE: Final = re.compile(r'["\\\x00-\x1f]')


def batch_writer(schema: Schema, style: Style) -> BatchWriter | None:
    """None if the values of this schema must be written one by one."""
    if not _is_copied(schema):
        return None
    hint, shape = GenericAlias(list, _hint(schema, style)), _struct_step(schema, style)

    def write(values: Sequence[Any]) -> list[bytes]:
        try:
            copies = msgspec.convert(values, hint, builtin_types=NEVER_TEXT)
            shape(copies)
            return dump_all(copies)
        except (msgspec.ValidationError, UnicodeError) as error:
            raise DataError(f"a value cannot be written as JSON: {error}") from None

    return write


def _is_copied(schema: Schema) -> bool:
    """msgspec's objects cannot have a field whose name needs an escape."""
    return schema.type == "struct" and schema.default is None and not _NEEDS_ESCAPE.search("".join(schema.fields))


def _hint(schema: Schema, style: Style) -> Any:
    if not _is_copied(schema):
        # msgspec would drop the unknown fields of a struct in here, and make a decimal of a float.
        return Any if schema.logical or _has_parts(schema) else value_hint(schema)
    missing = for_missing(schema, style.replaces_nulls)
    fields = [
        (f"f{at}", _hint(field, style), _declared(name, field, missing[name]))
        for at, (name, field) in enumerate(schema.fields.items())
    ]
    copy = msgspec.defstruct("Copy", fields, kw_only=True, forbid_unknown_fields=True, gc=False)
    return copy | None if schema.optional else copy


def _declared(name: str, schema: Schema, missing: Any) -> Any:
    if missing is not None:
        return msgspec.field(name=name, default_factory=lambda: missing)
    return msgspec.field(name=name, default=None if may_be_null(schema) else msgspec.NODEFAULT)


def _has_parts(schema: Schema) -> bool:
    return schema.type in ("struct", "array", "map")


def _struct_step(schema: Schema, style: Style) -> _Step:
    steps = [step for at, field in enumerate(schema.fields.values()) if (step := _field_step(f"f{at}", field, style))]

    def shape(copies: list[Any]) -> None:
        present = list(filter(None, copies))
        for step in steps if present else ():
            step(present)

    return shape


def _field_step(name: str, schema: Schema, style: Style) -> _Step | None:
    get = attrgetter(name)
    if _is_copied(schema):
        inner = _struct_step(schema, style)
        return lambda copies: inner(list(map(get, copies)))
    shape = style.checking_shaper(schema) if _has_parts(schema) else style.shaper(schema)
    if shape is None:
        return None
    shape_present = shape if _has_parts(schema) else style.shaper_of_present(schema)

    def step(copies: list[Any]) -> None:
        for copy, value in zip(copies, map(get, copies), strict=True):
            if value is None:
                setattr(copy, name, shape(None))
            elif shape_present is not None:
                setattr(copy, name, shape_present(value))

    return step
