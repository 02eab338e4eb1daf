"""Valid batches that expand to far more than their size."""

import time

from barnabas.protocol.records.builder import assemble_batch
from barnabas.protocol.records.compression import Compression, compress_pieces
from barnabas.protocol.types import encode_varint

CODECS = [codec for codec in Compression if codec is not Compression.NONE]
_ZEROS = bytes(1 << 20)


def now_ms():
    return int(time.time() * 1000)


def bomb(codec, count, value_bytes, timestamp=None):
    """A batch of `count` records with a key, each with a value of zeros. They are never in memory all at once."""

    def pieces():
        for index in range(count):
            head = b"\0\0" + encode_varint(index) + b"\2k" + encode_varint(value_bytes)
            yield encode_varint(len(head) + value_bytes + 1) + head
            for start in range(0, value_bytes, len(_ZEROS)):
                yield _ZEROS[: value_bytes - start]
            yield b"\0"

    timestamp = now_ms() if timestamp is None else timestamp
    return assemble_batch(
        b"".join(compress_pieces(codec, pieces())),
        attributes=codec,
        last_offset_delta=count - 1,
        base_timestamp=timestamp,
        max_timestamp=timestamp,
        producer=(-1, -1, -1),
        count=count,
    )
