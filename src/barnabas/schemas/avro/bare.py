"""A key or value whose whole schema is `bytes`. In a topic it has no length in front, as Confluent's clients have it.

Barnabas' client up to 83a94840 wrote the length if the type had a property, as a decimal has. Nothing marks such a
record. So bytes that begin with the length of the rest have two meanings, and the user must choose. That
client also misreads bytes without a length, and all others misread those with one, so a writer must always choose.
"""

from __future__ import annotations

from typing import Final, Literal

from barnabas.protocol.types import decode_varint, encode_varint
from barnabas.schemas.avro.resolving import without_parts
from barnabas.schemas.avro.types import AvroType

Form = Literal["plain", "with_length"]
FORMS: Final[tuple[Form, ...]] = ("plain", "with_length")
_CURE: Final = (
    'set bare_bytes (--bare-bytes) to "with_length" if Barnabas\' client up to 83a94840 has written or reads the '
    'topic, or else to "plain"'
)


class BareBytes:
    """Converts between the bytes in a topic and Avro's usual ones. Both ways raise ValueError."""

    def __init__(self, type: AvroType, form: Form | None) -> None:
        self._form: Final = form if type.properties else "plain"
        self._is_decimal: Final = without_parts(type).scale is not None

    def from_topic(self, data: bytes) -> bytes:
        if self.is_ambiguous(data):
            raise ValueError(f"the first byte of this bare value may be a length: {_CURE}")
        if self._form == "with_length" and self._has_length(data):
            return data
        return encode_varint(len(data)) + data

    def to_topic(self, data: bytes) -> bytes:
        if self._form is None:
            raise ValueError(f"the whole schema is a decimal or other bytes, which have two forms: {_CURE}")
        return data if self._form == "with_length" else data[decode_varint(data, 0)[1] :]

    def is_ambiguous(self, data: bytes) -> bool:
        return self._form is None and self._has_length(data)

    def _has_length(self, data: bytes) -> bool:
        try:
            size, start = decode_varint(data, 0)
        except (IndexError, ValueError):
            return False
        return size == len(data) - start and (size > 0 or not self._is_decimal)
