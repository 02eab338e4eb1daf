"""What Debezium writes in place of a large value that an update did not touch."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Collection
from hashlib import md5
from uuid import UUID

import msgspec

from barnabas.connect.data import DataError, SinkRecord


def forms_of(text: str) -> tuple[object, ...]:
    """The placeholder as each type of column has it. JSON without schemas turns bytes into base64."""
    data = text.encode()
    scalars = (text, data, b64encode(data).decode())
    uuid = UUID(bytes=md5(data, usedforsecurity=False).digest(), version=3)
    numbers = memoryview(data).cast("b").tolist(), as_bits(data), as_scaled_decimals(data)
    arrays = (*([each] for each in scalars), [str(uuid)], *numbers)
    return (*scalars, *arrays, {text: text}, msgspec.json.encode({text: text}).decode())


def as_bits(data: bytes) -> list[bool]:
    """For an array of booleans. As 0 and 1 they also fit narrow decimals, and Python finds the two lists equal."""
    return [bit == "1" for byte in data for bit in f"{byte:08b}"]


def as_scaled_decimals(data: bytes) -> list[dict[str, object]]:
    """For an array of decimals that each have their own scale."""
    return [{"scale": 0, "value": bytes([byte])} for byte in data]


def check_complete(record: SinkRecord, unavailable: Collection[str]) -> None:
    """Under a new key, a sink has no earlier values to keep in place of those that the event lacks."""
    if unavailable and record.header("__debezium.oldkey") is not None:
        raise DataError(
            f"the row has a new key, and its event lacks the large value of {min(unavailable)}: "
            "give the source's table REPLICA IDENTITY FULL, skip this record, and update the row again"
        )
