"""The functions of the compiled module in Python, for machines without a C compiler.

Both give the same results and the same errors, and the tests compare them. A record is:

    length | attributes (1 byte) | timestamp delta | offset delta | key | value | number of headers | headers

Numbers are zigzag varints. A key, a value, and a header's name and value are each a length and that many bytes. The
length -1 means null. Corrupt records raise ValueError. Sums of timestamps and offsets wrap, as in Java.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from struct import Struct
from typing import Any, Final, TypeAlias

from barnabas.protocol.types import Buffer

Header: TypeAlias = tuple[str, bytes | None]
Columns: TypeAlias = tuple[list[int], list[int], list[bytes | None], list[bytes | None], list[list[Header]]]
"""Offsets, timestamps (ms), keys, values and headers."""
FrozenColumns: TypeAlias = tuple[list[int], list[int], list[bytes | None], list[bytes | None], list[tuple[Header, ...]]]
"""The same, with a tuple for each record's headers."""
Outline: TypeAlias = tuple[list[int], list[int], list[bytes | None], list[bool]]
"""Offsets, timestamps (ms), keys, and whether each record is a tombstone."""
Findings: TypeAlias = tuple[int, int, bool, list[int], list[tuple[int, int]]]
"""See `check`."""

RECORD_OVERHEAD: Final = 21
"""The most bytes that a record has besides its key, value and headers."""
HEADER_OVERHEAD: Final = 10
"""The most bytes that a header has besides its name and value."""

_NO_TIMESTAMP: Final = -1
_MAX_OFFENDERS: Final = 100
_INT64: Final = 1 << 63
_SEED: Final = 0x9747B28C
_MULTIPLIER: Final = 0x5BD1E995
_MASK: Final = 0xFFFFFFFF
_BATCH: Final = Struct(">qIibI2xi8xq18x")
"""Base offset, length, leader epoch, magic, CRC, last offset delta and largest timestamp."""
_LOG_OVERHEAD: Final = 12
_ATTRIBUTES_AT: Final = 21
_MAGIC: Final = 2


class _Reader:
    """Reads records from bytes that may come in several pieces.

    If there are several, fields are passed over and read as empty, because one field may be larger than all memory.
    """

    __slots__ = ("after_timestamp", "at", "length", "more", "passed", "piece")

    def __init__(self, piece: Buffer, at: int = 0, more: Iterator[Buffer] | None = None) -> None:
        self.piece = piece
        self.at = at
        self.more = more
        self.passed = 0
        """The size of the pieces before this one."""
        self.length = 0
        """The length of the last record."""
        self.after_timestamp = 0
        """The position after the last record's timestamp."""

    def record(self) -> tuple[int, int, bytes | None, bytes | None, list[Header]]:
        """The next record's offset delta, timestamp delta, key, value and headers."""
        self.length = self._varint()
        end = self.passed + self.at + self.length
        self._skip(1)
        timestamp_delta = self._varint(64)
        self.after_timestamp = self.at
        offset_delta, key, value, header_count = self._varint(), self._field(end), self._field(end), self._varint()
        if header_count < 0:
            raise ValueError("a record has a negative number of headers")
        headers: list[Header] = []
        for _ in range(header_count):
            name = self._field(end)
            if name is None:
                raise ValueError("a header has no key")
            content = self._field(end)
            if self.more is None:
                headers.append((name.decode(errors="replace"), content))
        if self.passed + self.at != end:
            raise ValueError("a record is not as long as it says")
        return offset_delta, timestamp_delta, key, value, headers

    def need_end(self) -> None:
        if self._has_more():
            raise ValueError("the batch has bytes after its last record")

    def _has_more(self) -> bool:
        while self.at == len(self.piece):
            piece = None if self.more is None else next(self.more, None)
            if piece is None:
                return False
            self.piece, self.at, self.passed = piece, 0, self.passed + self.at
        return True

    def _need_more(self) -> None:
        if not self._has_more():
            raise ValueError("the batch ends before its last record does")

    def _skip(self, length: int) -> None:
        while length > (left := len(self.piece) - self.at):
            length -= left
            self.at += left
            self._need_more()
        self.at += length

    def _varint(self, bits: int = 32) -> int:
        at, piece = self.at, self.piece
        try:  # almost all varints have one or two bytes
            if (low := piece[at]) < 0x80:
                self.at = at + 1
                return (low >> 1) ^ -(low & 1)
            if (high := piece[at + 1]) < 0x80:
                self.at = at + 2
                return (high << 6 | (low & 0x7F) >> 1) ^ -(low & 1)
        except IndexError:
            pass  # the loop takes the next piece
        zigzag = shift = 0
        while True:
            try:
                byte = self.piece[self.at]
            except IndexError:
                self._need_more()
                continue
            self.at += 1
            if bits - shift < 7 and byte >> (bits - shift):
                raise ValueError("a varint is too large")
            zigzag |= (byte & 0x7F) << shift
            if byte < 0x80:
                return (zigzag >> 1) ^ -(zigzag & 1)
            shift += 7

    def _field(self, end: int) -> bytes | None:
        length = self._varint()
        if length == -1:
            return None
        start = self.at
        if not 0 <= length <= end - self.passed - start:
            raise ValueError("a field does not fit into its record")
        self.at += length
        if self.at > len(self.piece):
            self.at = start
            self._skip(length)
        return bytes(self.piece[start : self.at]) if self.more is None else b""


def check(
    first: Buffer,
    more: Iterable[Buffer],
    count: int,
    base_timestamp: int,
    earliest: int,
    latest: int,
    needs_keys: bool,
    /,
) -> Findings:
    """Check that `first` and the pieces in `more` are exactly `count` records. It holds one piece at a time.

    Returns the largest timestamp, the largest length of a record, and whether the offset deltas are 0, 1, 2 and so on.
    Two lists of at most 100 offenders follow. The first has the indexes of records that need a key and have none. The
    second has the index and timestamp of other records whose timestamp is not from `earliest` to `latest`.
    """
    reader = _Reader(first, more=iter(more))
    max_timestamp, max_length, in_order = _NO_TIMESTAMP, 0, True
    keyless: list[int] = []
    untimely: list[tuple[int, int]] = []
    for index in range(count):
        offset_delta, timestamp_delta, key, _, _ = reader.record()
        timestamp = _wrapped(base_timestamp + timestamp_delta)
        max_timestamp, max_length = max(max_timestamp, timestamp), max(max_length, reader.length)
        in_order &= offset_delta == index
        if needs_keys and key is None:
            if len(keyless) < _MAX_OFFENDERS:
                keyless.append(index)
        elif timestamp != _NO_TIMESTAMP and not earliest <= timestamp <= latest and len(untimely) < _MAX_OFFENDERS:
            untimely.append((index, timestamp))
    reader.need_end()
    return max_timestamp, max_length, in_order, keyless, untimely


def decode(data: Buffer, position: int, count: int, base_offset: int, base_timestamp: int, /) -> tuple[int, Columns]:
    """Up to `count` records from `position` on, and the position after them.

    It stops before a corrupt record, and raises only if that is the first one. As in Java, bytes in a header's name
    that are not UTF-8 become U+FFFD.
    """
    if not 0 <= position <= len(data):
        raise ValueError("the position is outside the batch")
    reader = _Reader(data, position)
    columns: Columns = ([], [], [], [], [])
    offsets, timestamps, keys, values, all_headers = columns
    is_far_from_wrapping = max(abs(base_offset), abs(base_timestamp)) < _INT64 // 2
    while len(offsets) < count:
        if is_far_from_wrapping:
            position = reader.at = _decode_usual(data, position, count, base_offset, base_timestamp, columns)
            if len(offsets) == count:
                break
        try:
            offset_delta, timestamp_delta, key, value, headers = reader.record()
        except ValueError:
            if not offsets:
                raise
            break
        position = reader.at
        offsets.append(_wrapped(base_offset + offset_delta))
        timestamps.append(_wrapped(base_timestamp + timestamp_delta))
        keys.append(key)
        values.append(value)
        all_headers.append(headers)
    return position, columns


def _decode_usual(data: Buffer, at: int, count: int, base_offset: int, base_timestamp: int, columns: Columns) -> int:
    """Fill the columns up to `count` records, and return the position after the last one.

    Calls would cost more than the work, so this reads varints in line. It stops before a record that is corrupt, or has
    an unusually long varint. `_Reader` deals with that one.
    """
    offsets, timestamps, keys, values, all_headers = columns
    done, is_bytes = at, isinstance(data, bytes)
    try:
        for _ in range(count - len(offsets)):
            length = data[at]
            if length > 0x7F:
                at += 1
                if data[at] > 0x7F:
                    break
                length += (data[at] << 7) - 0x80
            done_next = at + 1 + (length >> 1)
            record: Any = data[at + 1 : done_next] if is_bytes else bytes(data[at + 1 : done_next])
            time, at = record[1], 2
            if time > 0x7F:
                time, at = time + (record[2] << 7) - 0x80, 3
                if time > 0x3FFF:
                    time, at = time + (record[3] << 14) - 0x4000, 4
            delta = record[at]
            if delta > 0x7F:
                at += 1
                delta += (record[at] << 7) - 0x80
            size = record[at + 1]
            at += 2
            if size == 1:
                key = None
            elif size & 0x81:
                break
            else:
                key = record[at : (at := at + (size >> 1))]
            size = record[at]
            if size > 0x7F:
                at += 1
                size += (record[at] << 7) - 0x80
            value = record[at + 1 : (at := at + 1 + (size >> 1))]
            number = record[at]
            if (length | delta | number) & 1 or (delta | size) > 0x3FFF or time > 0x1FFFFF or number > 0x7F:
                break
            if size & 1:
                if size != 1:
                    break
                value = None
            at += 1
            headers: list[Header] = []
            while number:
                number -= 2
                name_size = record[at]
                name = record[at + 1 : (at := at + 1 + (name_size >> 1))]
                size = record[at]
                if (name_size | size) & 0x81:
                    return done
                headers.append((name.decode("utf-8", "replace"), record[at + 1 : (at := at + 1 + (size >> 1))]))
            if not at == len(record) == length >> 1:
                break
            offsets.append(base_offset + (delta >> 1))
            timestamps.append(base_timestamp + ((time >> 1) ^ -(time & 1)))
            keys.append(key)
            values.append(value)
            all_headers.append(headers)
            at = done = done_next
    except IndexError:
        pass  # the record is corrupt, and `_Reader` says how
    return done


def decode_frozen(
    data: Buffer, position: int, count: int, base_offset: int, base_timestamp: int, /
) -> tuple[int, FrozenColumns]:
    """Like `decode`, with headers in tuples. Compiled, this is faster: the garbage collector need not look at them."""
    position, (offsets, timestamps, keys, values, headers) = decode(data, position, count, base_offset, base_timestamp)
    return position, (offsets, timestamps, keys, values, list(map(tuple, headers)))


def outline(data: Buffer, position: int, count: int, base_offset: int, base_timestamp: int, /) -> tuple[int, Outline]:
    """Like `decode`, without values and headers."""
    position, (offsets, timestamps, keys, values, _) = decode(data, position, count, base_offset, base_timestamp)
    return position, (offsets, timestamps, keys, [value is None for value in values])


def encode(
    timestamps: tuple[int, ...],
    keys: tuple[Buffer | None, ...],
    values: tuple[Buffer | None, ...],
    headers: tuple[Sequence[tuple[str, Buffer | None]], ...],
    base_timestamp: int,
    /,
) -> bytes:
    """The records with these fields, and the offset deltas 0, 1, 2 and so on."""
    if not len(timestamps) == len(keys) == len(values) == len(headers):
        raise ValueError("the columns differ in length")
    output = bytearray()
    for index, timestamp in enumerate(timestamps):
        write_record(output, timestamp - base_timestamp, index, keys[index], values[index], headers[index])
    return bytes(output)


def retain(data: Buffer, keep: Buffer, old_base: int, new_base: int, /) -> bytes:
    """The records whose byte in `keep` is not 0, with timestamp deltas from `new_base` instead of `old_base`."""
    reader, output = _Reader(data), bytearray()
    for stays in keep:
        timestamp_delta = reader.record()[1]
        if stays:
            record = _begin_record(old_base + timestamp_delta - new_base)
            record += data[reader.after_timestamp : reader.at]
            _write_field(output, record)
    reader.need_end()
    return bytes(output)


def plain_size(key: object, value: object, headers: object, /) -> int:
    """The most bytes that a record takes in a batch, or -1 if the record is not in plain form.

    In plain form, the key and the value are bytes or None. The headers are a list or a tuple of tuples, each with a
    string and bytes or None. A copy of such a record needs only a copy of that list.
    """
    size = RECORD_OVERHEAD
    for field in (key, value):
        if type(field) is bytes:
            size += len(field)
        elif field is not None:
            return -1
    if type(headers) is not list and type(headers) is not tuple:
        return -1
    for header in headers:
        if type(header) is not tuple or len(header) != 2 or not isinstance(header[0], str):
            return -1
        name, content = header
        if type(content) is bytes:
            size += len(content)
        elif content is not None:
            return -1
        size += HEADER_OVERHEAD + len(name.encode())
    return size


def fnv1a(data: Buffer, /) -> int:
    """The 32-bit FNV-1a hash of `data`, unsigned."""
    value = 0x811C9DC5
    for byte in data:
        value = (value ^ byte) * 0x01000193 & _MASK
    return value


def murmur2(data: Buffer, /) -> int:
    """The 32-bit MurmurHash2 of `data`, unsigned, with the seed that Kafka's clients use."""
    length = len(data)
    value = _SEED ^ length
    whole = length & ~3
    for position in range(0, whole, 4):
        word = int.from_bytes(data[position : position + 4], "little") * _MULTIPLIER & _MASK
        word = (word ^ word >> 24) * _MULTIPLIER & _MASK
        value = value * _MULTIPLIER & _MASK ^ word
    if whole < length:
        value = (value ^ int.from_bytes(data[whole:], "little")) * _MULTIPLIER & _MASK
    value = (value ^ value >> 13) * _MULTIPLIER & _MASK
    return value ^ value >> 15


def write_record(
    output: bytearray,
    timestamp_delta: int,
    offset_delta: int,
    key: Buffer | None,
    value: Buffer | None,
    headers: Sequence[tuple[str, Buffer | None]],
) -> None:
    """Append one record. The compiled module has no such function: `BatchBuilder` always uses this one."""
    record = _begin_record(timestamp_delta)
    _write_varint(record, offset_delta)
    _write_field(record, key)
    _write_field(record, value)
    _write_varint(record, len(headers))
    for name, content in headers:
        _write_field(record, name.encode())
        _write_field(record, content)
    _write_field(output, record)


def usual_batches(
    data: memoryview, offset: int, until: int, epoch: int, most: int, crc32c: Callable[[Buffer], int]
) -> tuple[int, int, int]:
    """Pass at most `most` whole batches that go on from `offset` without a gap, and have `epoch` and the right CRC.

    Their offsets are below `until`. Returns their number, their size, and the offset after them.
    """
    at, count, size, header, unpack = 0, 0, len(data), _BATCH.size, _BATCH.unpack_from
    while count < most and size - at >= header:
        base, length, found_epoch, magic, crc, delta, _ = unpack(data, at)
        after = at + length + _LOG_OVERHEAD
        if magic != _MAGIC or not at + header <= after <= size:
            break
        if base != offset or found_epoch != epoch or not 0 <= delta < until - offset:
            break
        if crc32c(data[at + _ATTRIBUTES_AT : after]) != crc:
            break
        at, count, offset = after, count + 1, offset + delta + 1
    return count, at, offset


def latest_batch(data: memoryview, before: int, latest: int, offset: int) -> tuple[int, int, int]:
    """Pass the whole batches that begin before the position `before`, and look for a timestamp above `latest`.

    Returns their size, the largest timestamp, and the last offset of the first batch that has it. If no batch is later,
    these two are `latest` and `offset`.
    """
    at, size, header, unpack = 0, len(data), _BATCH.size, _BATCH.unpack_from
    while at < before and size - at >= header:
        base, length, _, magic, _, delta, timestamp = unpack(data, at)
        after = at + length + _LOG_OVERHEAD
        if magic != _MAGIC or not at + header <= after <= size:
            break
        if timestamp > latest:
            latest, offset = timestamp, _wrapped(base + delta)
        at = after
    return at, latest, offset


def _begin_record(timestamp_delta: int) -> bytearray:
    record = bytearray(1)
    _write_varint(record, _wrapped(timestamp_delta))
    return record


def _write_varint(output: bytearray, number: int) -> None:
    zigzag = (number << 1) ^ (number >> 63)
    while zigzag > 0x7F:
        output.append(zigzag & 0x7F | 0x80)
        zigzag >>= 7
    output.append(zigzag)


def _write_field(output: bytearray, data: Buffer | None) -> None:
    if data is None:
        output.append(1)
        return
    _write_varint(output, len(data))
    output += data


def _wrapped(number: int) -> int:
    return number if -_INT64 <= number < _INT64 else (number + _INT64) % (2 * _INT64) - _INT64
