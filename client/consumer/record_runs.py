"""Reads many records of the same size at once. A core, and the fast path of `record_reader`.

Programs often write records of equal size. Then neighbouring records differ only in their timestamp, offset and value,
which are always at the same positions. `struct` reads these for all records at once. Reading them field by field would
cost a step of the interpreter for each byte. A run is tried only if the next record is as long as the one before. It
ends with the first record of another shape, which is then read in the normal way. That also decides whether it is
damaged. The tests compare both ways.
"""

from __future__ import annotations

from collections.abc import Generator
from struct import Struct
from typing import Final

from barnabas.client.positions import ConsumerRecord, Cursor
from barnabas.client.varints import VARINTS
from barnabas.protocol.records.batch import RecordBatch

_DELTAS: Final = {VARINTS[delta]: delta for delta in range(8192)}
"""Deltas of timestamps, in one or two bytes. Any other value ends the run."""
_LARGEST: Final = 1 << 62
_MOST_TIME_BYTES: Final = 2
LEAST: Final = 8
"""The shortest run worth reading this way: starting a run costs as much as reading this many records."""


class Shape:
    """The common shape of a run's records, taken from the record before it. It has no key and no headers."""

    __slots__ = ("length", "size", "struct", "value_length")

    def __init__(self, record: bytes, value: bytes, delta: int) -> None:
        """`record`: the whole record with its length. `delta`: its offset delta. ValueError if it has another shape."""
        value_length = b"\1" + VARINTS[len(value)]  # after the missing key
        length_size, offset_size = 1 if record[0] < 0x80 else 2, len(VARINTS[delta])
        rest = length_size + 1 + offset_size + len(value_length) + len(value) + 1  # with attributes, without headers
        is_long = record[length_size - 1] >= 0x80  # the length takes more than two bytes
        if is_long or not 1 <= len(record) - rest <= _MOST_TIME_BYTES:
            raise ValueError("no shape")
        self.length: Final = record[:length_size]
        self.value_length: Final = value_length
        self.size: Final = len(record)
        self.struct: Final = Struct(
            f"{length_size}sx{len(record) - rest}s{offset_size}s{len(value_length)}s{len(value)}sB"
        )


def read_run(
    data: bytes, start: int, at: int, left: int, delta: int, value: bytes, batch: RecordBatch, position: Cursor
) -> Generator[ConsumerRecord, None, tuple[int, int]]:
    """The records after the last one, as long as they have its shape and consecutive offsets. Also returns their
    number, and where the next record begins.

    The last one is at `start` to `at`, has this `value`, and is `delta` after the batch's first offset. `left`: the
    most records that there can be.
    """
    try:
        shape = Shape(data[start:at], value, delta)
    except ValueError:
        return 0, at
    size, first, base_offset, base_timestamp = shape.size, delta, batch.base_offset, batch.base_timestamp
    count = min(left, (len(data) - at) // size)
    if position.end is not None:
        count = min(count, position.end - base_offset - delta - 1)
    if count < LEAST or not -_LARGEST < base_timestamp < _LARGEST:
        return 0, at
    append_time = batch.max_timestamp if batch.log_append_time else None
    topic, partition, varints, length, value_length = (
        position.topic,
        position.partition,
        VARINTS,
        shape.length,
        shape.value_length,
    )
    told, timestamp = b"", 0
    for own_length, time, place, own_value_length, content, headers in shape.struct.iter_unpack(
        memoryview(data)[at : at + count * size]
    ):
        if place != varints[delta + 1] or own_length != length or own_value_length != value_length or headers:
            break
        if time != told:
            if (since := _DELTAS.get(time)) is None:
                break
            told, timestamp = time, base_timestamp + since if append_time is None else append_time
        delta += 1
        offset = base_offset + delta
        position.offset = offset + 1
        yield ConsumerRecord(topic, partition, offset, timestamp, None, content, [])
    return delta - first, at + (delta - first) * size
