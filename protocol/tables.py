"""The layout of a message at a version, as the table by which `_codec.c` reads and writes it."""

from __future__ import annotations

from typing import Final, NamedTuple

from barnabas.protocol.message import Message, Struct
from barnabas.protocol.source import Field, is_flexible, layout, struct_class

# _codec.c has the same numbers.
_SIGNED, _UNSIGNED, _BOOLEAN, _FLOAT, _UUID, _STRING, _BYTES, _RECORDS, _ARRAY, _STRUCT = range(10)
_PLAIN, _TAGGED, _ABSENT, _IGNORED = range(4)

_KINDS_AND_WIDTHS: Final = {
    "int8": (_SIGNED, 1),
    "int16": (_SIGNED, 2),
    "int32": (_SIGNED, 4),
    "int64": (_SIGNED, 8),
    "uint16": (_UNSIGNED, 2),
    "uint32": (_UNSIGNED, 4),
    "bool": (_BOOLEAN, 1),
    "float64": (_FLOAT, 8),
    "uuid": (_UUID, 16),
    "string": (_STRING, 2),
    "bytes": (_BYTES, 4),
    "records": (_RECORDS, 4),
}


class Row(NamedTuple):
    """A message, a field, or the elements of an array."""

    kind: int
    width: int
    """The bytes of a fixed value, of a length that is not compact, or of the mark before a nullable struct."""
    role: int
    """How the version carries the field. An absent one must have its default, and an ignored one need not."""
    nullable: bool
    compact: bool
    """Its length is a varint. For a struct: it ends in tagged fields."""
    tag: int
    least_size: int
    """The fewest bytes that a value can take."""
    name: str
    slot: object
    """The descriptor of a field's attribute."""
    cls: type[Struct] | None
    default: object
    inner: tuple[Row, ...]
    """A struct's fields, or an array's element."""


def root_row(message: type[Message], version: int) -> Row:
    """The row of the whole message. Raises LocalProtocolError if it has no such version."""
    flexible = is_flexible(message, version)

    def fields(cls: type[Struct]) -> tuple[Row, ...]:
        plain, tagged, absent = layout(cls.FIELDS, version, flexible)
        roles = [(field, _PLAIN) for field in plain] + [(field, _TAGGED) for field in tagged]
        roles += [(field, _IGNORED if field.ignorable else _ABSENT) for field in absent]
        return tuple(row(field, role, getattr(cls, field.name)) for field, role in roles)

    def row(field: Field, role: int = _PLAIN, slot: object = None, cls: type[Struct] | None = None) -> Row:
        name, type_name, nullable, compact, tag, default, _ = field
        inner: tuple[Row, ...] = ()
        if type_name in _KINDS_AND_WIDTHS:
            kind, width = _KINDS_AND_WIDTHS[type_name]
            least = 1 if compact and kind >= _STRING else width
        elif element := field.element:
            kind, width, inner = _ARRAY, 4, (row(element),)
            least = 1 if compact else width
        else:
            cls = cls or struct_class(message, type_name)
            kind, width, compact, inner = _STRUCT, 1, flexible, fields(cls)
            least = 1 if nullable else sum(each.least_size for each in inner if each.role == _PLAIN) + flexible
        return Row(kind, width, role, nullable, compact, tag, least, name, slot, cls, default, inner)

    return row(Field(message.NAME, message.NAME, False, flexible, -1, (), False), cls=message)
