"""A key or value whose whole schema is `bytes`. In a topic it has no length in front, as Confluent's clients have it.

Barnabas' client up to 0.3 wrote the length if the type had a property, as a decimal has. Nothing marks such a
record. So bytes that begin with the length of the rest have two meanings, and a reader must be told the topic's form.

A writer writes no length, unless it is told that its topic has that form. A topic cannot change its form: its keys
would move, and its readers would misread the new records.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, Literal

from barnabas.protocol.types import decode_varint, encode_varint
from barnabas.schemas.avro.resolving import without_parts
from barnabas.schemas.avro.types import AvroType

Form = Literal["plain", "with_length"]
FORMS: Final[tuple[Form, ...]] = ("plain", "with_length")
_CHOICE: Final = '"with_length" if Barnabas\' client up to 0.3 has written the topic, or else to "plain"'


def is_in_doubt(type: AvroType) -> bool:
    """Whether that client may have registered the schema. Only converters, which write no length, add `connect.*`."""
    return (
        type.kind == "bytes" and bool(type.properties) and not any(it.startswith("connect.") for it in type.properties)
    )


def without_length(data: bytes) -> bytes:
    return data[decode_varint(data, 0)[1] :]


class BareBytes:
    """Converts between the bytes in a topic and Avro's usual ones. Both ways raise ValueError."""

    def __init__(self, type: AvroType, form: Form | None, setting: str = "bare_bytes (--bare-bytes)") -> None:
        self._cure: Final = f"set {setting} to {_CHOICE}"
        self._has_warned = False
        self._form: Final = form if type.properties else "plain"
        self._is_decimal: Final = without_parts(type).scale is not None

    def content(self, data: bytes, warn: Callable[..., object] | None = None) -> bytes:
        """The value's own bytes. With `warn`, ambiguous ones count as plain."""
        if self.is_ambiguous(data):
            if warn is None:
                kind = "decimal" if self._is_decimal else "value"
                raise ValueError(f"the first byte of this bare {kind} may be a length: {self._cure}")
            if not self._has_warned:
                self._has_warned = True
                warn("the first byte of a bare Avro value is read as data, not as a length", cure=self._cure)
        return without_length(data) if self._form == "with_length" and self._has_length(data) else data

    def stored(self, content: bytes) -> bytes:
        return encode_varint(len(content)) + content if self._form == "with_length" else content

    def from_topic(self, data: bytes) -> bytes:
        content = self.content(data)
        return encode_varint(len(content)) + content

    def to_topic(self, data: bytes) -> bytes:
        return data if self._form == "with_length" else without_length(data)

    def is_ambiguous(self, data: bytes) -> bool:
        return self._form is None and self._has_length(data)

    def _has_length(self, data: bytes) -> bool:
        try:
            size, start = decode_varint(data, 0)
        except (IndexError, ValueError):
            return False
        return size == len(data) - start and (size > 0 or not self._is_decimal)
