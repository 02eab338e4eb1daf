"""A column's type, and the codec that reads its values."""

from __future__ import annotations

import base64
from collections.abc import Callable, Mapping
from typing import Any, Final

from msgspec import Struct

from barnabas.connect.connectors.capture.settings import CaptureSettings
from barnabas.connect.data import Schema, Type

_BYTES_AS_TEXT: Final[Mapping[str, Callable[[bytes], str]]] = {
    "base64": lambda data: base64.b64encode(data).decode(),
    "base64-url-safe": lambda data: base64.urlsafe_b64encode(data).decode(),
    "hex": bytes.hex,
}


class ColumnType(Struct, frozen=True):
    """A type as the catalog describes it. A domain stands as the type that it is built on.

    Sinks know types by PostgreSQL's names, so another database gives the nearest of those, and its own in `native`.
    """

    name: str
    """As in `pg_type`, such as `int4`. An enum is `enum` and an array is `array`. Composite types have no name."""
    modifier: int = -1
    """The encoded length, precision or scale. For money, the digits after the point in the server's locale."""
    item: ColumnType | None = None
    labels: tuple[str, ...] = ()
    is_extension: bool = False
    native: str = ""
    is_nested: bool = False
    """Whether an array was declared with several dimensions."""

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
    parse: Callable[[Any], Any]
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


POINT: Final = named(
    "struct",
    "data.geometry.Point",
    doc="Geometry (POINT)",
    fields={
        "x": Schema("float64"),
        "y": Schema("float64"),
        "wkb": Schema("bytes", optional=True),
        "srid": Schema("int32", optional=True),
    },
)


def binary_codec(settings: CaptureSettings, to_bytes: Callable[[Any], bytes]) -> Codec:
    if as_text := _BYTES_AS_TEXT.get(settings.binary_handling_mode):
        return Codec(Schema("string"), lambda text: as_text(to_bytes(text)), "")
    return Codec(Schema("bytes"), to_bytes, b"")


def enum_codec(labels: tuple[str, ...]) -> Codec:
    known = frozenset(labels)

    def parse(text: str) -> str:
        if text not in known:
            raise UnknownLabel(text)
        return text

    return Codec(named("string", "data.Enum", parameters={"allowed": ",".join(labels)}), parse, "")
