"""Drawn record batches, sound and faulty."""

from barnabas.protocol.records import batch as layout
from barnabas.protocol.records.batch import Compression
from barnabas.protocol.records.builder import assemble_batch
from barnabas.protocol.records.compression import compress
from barnabas.protocol.types import encode_varint

INT32 = (-(2**31), -2, -1, 0, 1, 2**31 - 2, 2**31 - 1)
INT64 = (-(2**63), 1 - 2**63, *INT32, 2**31, 2**32 - 1, 2**32, 2**32 + 1, 2**63 - 2, 2**63 - 1)
NO_PRODUCER = (-1, -1, -1)


def rarely(rng, usual, others, chance=0.06):
    return rng.choice(others) if rng.random() < chance else usual


def _sized(data):
    return encode_varint(-1) if data is None else encode_varint(len(data)) + data


def _record(offset_delta, time_delta, key, value, headers=()):
    time_delta = (time_delta + 2**63) % 2**64 - 2**63
    fields = [b"\0", encode_varint(time_delta), encode_varint(offset_delta), _sized(key), _sized(value)]
    return _sized(b"".join([*fields, encode_varint(len(headers)), *(_sized(k) + _sized(v) for k, v in headers)]))


def of_size(size, now):
    """A sound batch of this many bytes, or of the nearest size that a batch can have."""
    header = {"attributes": 0, "last_offset_delta": 0, "producer": NO_PRODUCER, "count": 1}
    length = max(size - layout.BATCH_OVERHEAD, 0)
    length -= len(_record(0, 0, b"k", bytes(length))) - length
    return bytes(assemble_batch(_record(0, 0, b"k", b"v" * length), base_timestamp=now, max_timestamp=now, **header))


def draw_batch(rng, now, producer=NO_PRODUCER, flags=0, *, is_alone, may_wait=True, is_small=False):
    """Returns the bytes, and the number of records that they claim.

    Without full validation a compressed batch can claim a huge number, which takes offsets beyond 32 bits. Whether
    such a batch waits for its check depends on the form, so it must be alone in its write. Wrong offset deltas and a
    wrong timestamp type may wait too. Without `may_wait` all three are left out. A small batch fits any topic.
    """
    count, codec = rng.choice((1, 1, 1, 2, 3, 8)), rarely(rng, Compression.NONE, list(Compression), 0.5)
    count = 1 if is_small else count
    first = rarely(rng, now, (-1, -1, now - 10**10, now + 3_600_000, now + 3_600_001, rng.choice(INT64)), 0.12)
    spread = 6 if first == now else 0
    times = [rarely(rng, first + rng.randint(-spread, spread), INT64, 0.01) for _ in range(count)]
    body = b""
    for index, time in enumerate(times):
        key, value = rarely(rng, b"k%d" % rng.randrange(5), (None, b"")), rng.randbytes(8) * rng.randrange(12)
        headers = rarely(rng, (), ([(b"h", b"1"), (b"", None)], [(b"\xff", b"")]))
        body += _record(
            rarely(rng, index, INT32, 0.01 * may_wait), time - times[0], key, rarely(rng, value, [None]), headers
        )
    body = rarely(rng, body, (body[:-1], body + b"\0", b"\x7f" + body[1:], b""), 0.02)
    body = bytes(compress(codec, body)) if codec else body
    count = rarely(rng, count, (count + 1, count - 1, -1), 0.02)
    count = (
        rarely(rng, count, (2**30, 2**31 - 2, 2**31 - 1), 0.2 if codec else 0.01) if is_alone and may_wait else count
    )
    odd_flags = (layout.CONTROL_FLAG, layout.TRANSACTIONAL_FLAG, layout.DELETE_HORIZON_FLAG, 5, 7, 0x4000)
    flags |= rarely(rng, 0, odd_flags, 0.03) | rarely(rng, 0, [layout.TIMESTAMP_TYPE_FLAG], 0.01 * may_wait)
    data = assemble_batch(
        rarely(rng, body, (body[:-3], body[1:]), 0.01),
        base_offset=rarely(rng, 0, INT64, 0.01),
        leader_epoch=rarely(rng, -1, INT32),
        attributes=codec | flags,
        last_offset_delta=rarely(rng, count - 1, INT32, 0.01),
        base_timestamp=times[0],
        max_timestamp=rarely(rng, max(times), (now, -1, rng.choice(INT64)), 0.03),
        producer=producer,
        count=count,
    )
    return _damaged(rng, bytes(data)) if rng.random() < 0.05 else bytes(data), count


def _damaged(rng, data):
    def patched(at, new):
        return data[:at] + new + data[at + len(new) :]

    length = rng.choice((*INT32, 14, len(data) - 13, len(data) - 11))
    return rng.choice(
        [
            patched(layout.CRC_OFFSET, rng.randbytes(4)),
            patched(layout.MAGIC_OFFSET, bytes([rng.choice((0, 1, 3, 255))])),
            patched(layout.LENGTH_OFFSET, length.to_bytes(4, signed=True)),
            data[: rng.choice((0, 11, 12, 17, 60, -1))],
            data + rng.choice((b"\0", bytes(12), data[:30])),
            data * 2,
            None,
        ]
    )
