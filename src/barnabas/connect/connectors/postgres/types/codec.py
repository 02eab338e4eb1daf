"""A column's type, and the codec that reads its values."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from msgspec import Struct

from barnabas.connect.data import Schema, Type


class ColumnType(Struct, frozen=True):
    """A type as the catalog describes it. A domain stands as the type that it is built on."""

    name: str
    """As in `pg_type`, such as `int4`. An enum is `enum` and an array is `array`. Composite types have no name."""
    modifier: int = -1
    """The encoded length, precision or scale. For money, the digits after the point in the server's locale."""
    item: ColumnType | None = None
    labels: tuple[str, ...] = ()
    is_extension: bool = False

    @property
    def label(self) -> str:
        """Such as `int4` or `int4[]`."""
        if self.item is not None:
            return f"{self.item.label}[]"
        return f"{self.name[1:]}[]" if self.name.startswith("_") else self.name

    @property
    def scale(self) -> int:
        """Of a numeric that has a modifier. It is a signed number of 11 bits."""
        return ((self.modifier - 4) & 0x7FF ^ 0x400) - 0x400

    @property
    def precision(self) -> int:
        """Of a numeric that has a modifier."""
        return (self.modifier - 4) >> 16


class Codec(Struct, frozen=True):
    schema: Schema
    parse: Callable[[str], Any]
    """Raises ValueError if the schema cannot hold the value."""
    zero: Any
    """Fills a required field when the log does not hold its value, as in the old row of a delete."""


class UnknownLabel(ValueError):
    """An enum has a label that its schema does not list."""

    def __init__(self, label: str) -> None:
        super().__init__(label)
        self.label = label


def named(base: Type, name: str, **options: Any) -> Schema:
    """One of Debezium's own types, such as `time.Date`."""
    return Schema(base, name=f"io.debezium.{name}", version=1, **options)
