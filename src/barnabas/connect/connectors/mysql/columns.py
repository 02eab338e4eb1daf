"""A column as the server stores it, and the texts of its values."""

from __future__ import annotations

import ipaddress
import uuid
import zlib
from collections.abc import Callable, Mapping
from typing import Final, TypeAlias

from msgspec import Struct

from barnabas.connect.data.text import nearest_float32

Decode: TypeAlias = Callable[[bytes], str]
Row: TypeAlias = list[str | None]

INTEGERS: Final = {"tinyint": 1, "smallint": 2, "mediumint": 3, "int": 4, "bigint": 8}
"""With their bytes."""
BYTES: Final = ("binary", "varbinary", "blob", "geometry", "point", "vector")


class Stored(Struct, frozen=True):
    name: str
    type: str
    """All sizes of text are `text`, all of blob are `blob`, and all shapes but points are `geometry`."""
    is_required: bool = False
    is_unsigned: bool = False
    length: int = 0
    """The characters of a char or a varchar, the bytes of a binary, the bits of a bit, or the digits of a decimal."""
    scale: int = 0
    """The digits after the point."""
    collation: str = "binary"
    labels: tuple[str, ...] = ()
    default: str | None = None
    """An apostrophe and then a constant, or else an expression."""
    is_generated: bool = False
    inputs: tuple[str, ...] = ()
    """The names in a generated column's expression, in lower case."""

    @property
    def charset(self) -> str:
        return self.collation.partition("_")[0]


class Layout(Struct, frozen=True):
    database: str
    name: str
    columns: tuple[Stored, ...]
    key: tuple[str, ...]
    present: tuple[str, ...] = ()
    """For a layout from the binlog: the columns that the table has now."""

    @property
    def sorting(self) -> int:
        """It changes if the rows may get another order."""
        orders = {each.name: (each.type, each.collation, each.scale, each.labels) for each in self.columns}
        return zlib.crc32(ascii([(name, orders[name]) for name in self.key]).encode())

    def __str__(self) -> str:
        return f"{self.database}.{self.name}"


def bytes_text(data: bytes) -> str:
    return f"\\x{data.hex()}"


def float_text(number: float) -> str:
    return repr(nearest_float32(number))


def _inet6_text(data: bytes) -> str:
    address = ipaddress.IPv6Address(data)
    return str(address) if address.ipv4_mapped is None else f"::ffff:{address.ipv4_mapped}"


DISGUISED: Final[Mapping[str, tuple[int, Decode]]] = {
    "uuid": (16, lambda data: str(uuid.UUID(bytes=data))),
    "inet6": (16, _inet6_text),
    "inet4": (4, lambda data: str(ipaddress.IPv4Address(data))),
}
"""MariaDB's binlog calls these types binary, with this length."""
