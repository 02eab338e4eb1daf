"""An Avro value that is only a decimal or other bytes. People see both of its readings, and choose one to write."""

from __future__ import annotations

from typing import Any

from barnabas.client.schemas.formats import format_of
from barnabas.client.schemas.schema import WithReferences
from barnabas.schemas.avro.bare import FORMS, BareBytes
from barnabas.schemas.avro.parser import parse_avro


class Bare:
    def __init__(self, written: WithReferences, bytes: BareBytes) -> None:
        self._bytes = bytes
        self._formats = {form: format_of(written, bare_bytes=form) for form in FORMS}

    @staticmethod
    def of(written: WithReferences) -> Bare | None:
        """None unless the schema's values have two forms."""
        if written.schema.type != "AVRO":
            return None
        type = parse_avro(written.schema.text, [each.text for each in written.references.values()]).type
        return Bare(written, BareBytes(type, None)) if type.kind == "bytes" and type.properties else None

    def decode_json(self, data: bytes) -> Any:
        forms = FORMS if self._bytes.is_ambiguous(data) else FORMS[:1]
        return {form: self._formats[form].decode_json(data) for form in forms}

    def encode_json(self, value: Any) -> bytes:
        for form, format in self._formats.items():
            if isinstance(value, dict) and [*value] == [form]:
                return format.encode_json(value[form])
        raise ValueError(
            'write {"plain": VALUE}, or {"with_length": VALUE} if Barnabas\' client up to 0.3 reads the topic'
        )
