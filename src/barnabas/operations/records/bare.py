"""An Avro value that is only a decimal or other bytes. If it has two readings, people see both."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from barnabas.client.schemas.formats import format_of
from barnabas.client.schemas.schema import WithReferences
from barnabas.schemas.avro.bare import FORMS, BareBytes
from barnabas.schemas.avro.types import AvroType


def bare_decoder(written: WithReferences, type: AvroType) -> Callable[[bytes], Any]:
    """For a schema whose `type` is bytes."""
    bare = BareBytes(type, None)
    readers = {form: format_of(written, bare_bytes=form).decode_json for form in FORMS}

    def decode(data: bytes) -> Any:
        if bare.is_ambiguous(data):
            return {form: read(data) for form, read in readers.items()}
        return readers["plain"](data)

    return decode
