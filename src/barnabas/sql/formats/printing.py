"""Shows a key or value of unknown format as text, for PRINT."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

import msgspec

from barnabas.client.schemas.formats import format_of
from barnabas.client.schemas.framing import split
from barnabas.client.schemas.schema import WithReferences
from barnabas.schemas.avro.bare import without_length
from barnabas.sql.dialect import STANDARD
from barnabas.sql.formats import avro, schemas
from barnabas.sql.formats.format import SCHEMA_TYPES, Format
from barnabas.sql.formats.json_rows import read_json
from barnabas.sql.formats.samples import is_text
from barnabas.sql.types import DecimalType

_FORMATS: Final = {type: name for name, type in SCHEMA_TYPES.items()}
_NUMBERS: Final = {4: "KAFKA_INT", 8: "KAFKA_BIGINT"}
_json: Final = msgspec.json.Encoder(decimal_format="number").encode
_MAX_SCHEMAS: Final = 1000
_LIKELY_TIMES: Final = range(946_684_800_000, 4_102_444_800_000)
"""The years 2000 to 2099. A key that ends with such a number probably has a window."""


class Printer:
    """Remembers the schemas of one topic's keys or values."""

    def __init__(self, topic: str, is_key: bool, registry: schemas.Registry | None) -> None:
        self._subject: Final = schemas.subject_of(topic, is_key)
        self._is_key: Final = is_key
        self._registry: Final = registry
        self._readers: Final[dict[int | str, tuple[str, Callable[[bytes], Any]] | None]] = {}

    async def show(self, data: bytes | None) -> tuple[str, str]:
        """The likely format, and the text. A null has an empty format."""
        if data is None:
            return "", "<null>"
        if not self._is_key or (start := _time_at_end(data)) is None:
            return await self._show(data)
        end = _time_at_end(data[:-8])
        format, text = await self._show(data[: -16 if end else -8])
        return f"{'SESSION' if end else 'WINDOWED'}({format})", f"[{text}@{start}/{end or '-'}]"

    async def _show(self, data: bytes) -> tuple[str, str]:
        if is_text(data):
            with suppress(ValueError):
                if isinstance(read_json(data), dict | list):
                    return "JSON", data.decode()
            return "KAFKA_STRING", data.decode()
        with suppress(ValueError, EOFError, LookupError, OverflowError):
            id, content = split(data, (), is_key=False)
            if id and (found := await self._reader(id)):
                return found[0], _json(found[1](content)).decode()
        if len(data) in _NUMBERS:
            return _NUMBERS[len(data)], str(int.from_bytes(data, signed=True))
        return "UNRECOGNISED", f"0x{data.hex()}"

    async def _reader(self, id: int | str) -> tuple[str, Callable[[bytes], Any]] | None:
        if self._registry is not None and id not in self._readers and len(self._readers) < _MAX_SCHEMAS:
            written = await schemas.by_id(self._registry, id, self._subject)
            self._readers[id] = None
            if written is not None:
                self._readers[id] = _FORMATS[written.schema.type], _reader_of(written)
        return self._readers.get(id)


def _reader_of(written: WithReferences) -> Callable[[bytes], Any]:
    read = _plain_reader_of(written)
    if (bare := avro.bare_bytes(written, Format("AVRO"), is_key=False)) is None:
        return read
    return lambda data: (
        {"plain": read(data), "with_length": read(without_length(data))} if bare.is_ambiguous(data) else read(data)
    )


def _plain_reader_of(written: WithReferences) -> Callable[[bytes], Any]:
    if written.schema.type == "AVRO":
        with suppress(ValueError):  # a schema that has no SQL type can still be printed
            if isinstance(type := avro.type_of(written, None), DecimalType):
                return avro.reader(written, type, STANDARD)
    return read_json if written.schema.type == "JSON" else format_of(written, bare_bytes="plain").decode_json


def _time_at_end(data: bytes) -> int | None:
    time = int.from_bytes(data[-8:])
    return time if len(data) > 8 and time in _LIKELY_TIMES else None
