"""Reads the parts of a batch's records that the cleaner needs.

The cleaner reads all records of a log, most of them twice, so most of its time is spent here. Varints of one byte, and
lengths of two, are read inline, and everything else is skipped. See `protocol.record_batch` for the format.
"""

from __future__ import annotations

from collections.abc import Iterator

from barnabas.protocol.records.batch import CorruptRecords
from barnabas.protocol.types import decode_varint

RawRecord = tuple[int, int, int, int, int, bytes | None, int]
"""Positions in the payload: the start of the record, of its timestamp, of the part after that, and the end of the
record. Then its offset relative to the batch's, its key, and 1 for a tombstone or 0.
"""


def raw_records(payload: bytes, count: int) -> Iterator[RawRecord]:
    """Iterate over the `count` records in a batch's payload. Raises CorruptRecords if they do not fit into it."""
    position, size = 0, len(payload)
    try:
        for _ in range(count):
            start = position
            byte = payload[position]
            if byte < 0x80:
                position += 1
                end = position + (byte >> 1)
            elif payload[position + 1] < 0x80:
                end = position + 2 + ((byte & 0x7F | payload[position + 1] << 7) >> 1)
                position += 2
            else:
                length, position = decode_varint(payload, position, 5)
                end = position + length
            position += 1  # the attributes, which have no meaning yet
            time = position
            while payload[position] >= 0x80:
                position += 1
            position += 1
            rest = position
            byte = payload[position]
            if byte < 0x80:
                offset, position = (byte >> 1) ^ -(byte & 1), position + 1
            else:
                offset, position = decode_varint(payload, position, 5)
            byte = payload[position]
            if byte < 0x80:
                length, position = (byte >> 1) ^ -(byte & 1), position + 1
            else:
                length, position = decode_varint(payload, position, 5)
            key = None
            if length >= 0:
                key = payload[position : position + length]
                position += length
            if not position < end <= size:
                raise CorruptRecords(f"a record at {start} to {end} of {size} bytes has a key up to {position}")
            # The lowest bit of a zigzag number is the sign. Null has the length -1.
            yield start, time, rest, end, offset, key, payload[position] & 1
            position = end
    except (IndexError, ValueError) as error:
        raise CorruptRecords(f"{count} records in {size} bytes: {error}") from None
    if position != size:
        raise CorruptRecords(f"{size - position} bytes after the last of {count} records")


def timestamp_of(payload: bytes, record: RawRecord) -> int:
    """The record's timestamp (ms), relative to the batch's. Raises CorruptRecords."""
    try:
        return decode_varint(payload, record[1])[0]
    except ValueError as error:
        raise CorruptRecords(f"the record at {record[0]}: {error}") from None
