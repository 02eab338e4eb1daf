"""Fuzzes the compiled codec under the sanitizers, and compares every result with its twin's.

    python -m tests.support.protocol.codec_fuzz FIRST_SEED SEEDS

The seeds take the messages and their versions in turn. Each makes one message, and damages its bytes and its values.
The compiled codec must refuse exactly what its twin refuses.
"""

import struct
from pathlib import Path
from random import Random

from barnabas.protocol import codec, framing
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import LocalProtocolError, MalformedMessage
from barnabas.protocol.message import Struct
from barnabas.protocol.tables import root_row
from barnabas.protocol.types import FileSlice
from tests.support.protocol import sanitizers
from tests.support.protocol.random_messages import MessageMaker, all_cases
from tests.support.protocol.record_fuzz import damaged
from tests.support.protocol.sanitizers import exact

SOURCE = Path(codec.__file__).with_name("_codec.c")
CASES = all_cases()
Random(0).shuffle(CASES)  # so that a few seeds in a row meet different messages
EDGES = [sign * (1 << bits) - less for bits in (0, 7, 15, 16, 31, 32, 63) for sign in (1, -1) for less in (0, 1)]
ODD_VALUES = [
    *(None, True, 1.5, 10**400, ApiKey.FETCH, object(), "", "text", "\ud800", "x" * 32767, "é" * 16384),
    *(b"", bytes(15), bytes(16), bytearray(16), memoryview(bytes(16)), FileSlice(0, 0, 9), FileSlice(0, 0, 2**31 - 1)),
    *((), [], [None], (1, 2), {3}, {"name": 1}, range(200), iter(())),
]
TAGS = [b"\0", b"\x80\0", b"\1\x63\2ab", b"\2\0\1\0\0\1\1", b"\1\0\xff\xff\xff\xff\x0f", b"\x80\x80\x80\x80\x70"]


def twin(function, *arguments):
    """The result of a call without the compiled codec, or None if it is refused."""
    before = codec.COMPILED_CODEC
    codec.COMPILED_CODEC = framing.COMPILED_CODEC = False
    try:
        return function(*arguments)
    except (MalformedMessage, LocalProtocolError, TypeError):  # TypeError: `encode` of records that are not bytes
        return None
    finally:
        codec.COMPILED_CODEC = framing.COMPILED_CODEC = before


def typed(value):
    """A form in which 1 differs from True and a view from bytes, and NaN equals itself."""
    if isinstance(value, Struct):
        return type(value), [typed(getattr(value, name)) for name in value.__struct_fields__]
    if isinstance(value, list | tuple):
        return type(value), list(map(typed, value))
    return type(value), repr(value) if isinstance(value, float) else value


def _fields(value):
    if isinstance(value, Struct):
        for name in value.__struct_fields__:
            yield value, name
            yield from _fields(getattr(value, name))
    elif isinstance(value, list):
        for item in value:
            yield from _fields(item)


def _compare_writing(compiled, table, message, version):
    data = compiled.encode(table, message)
    assert data == twin(codec.encode, message, version), (message, version)
    parts = compiled.frame(table, message, b"header")
    assert typed(parts) == typed(twin(codec.encode_frame, message, version, b"header")), (message, version)
    return data


def _compare_headers(compiled, chance):
    client, tags = chance.randbytes(chance.randrange(5)), chance.choice(TAGS)
    version, number = chance.choice([-1, 0, 2, 9, 32767]), chance.randrange(-(2**31), 2**31)
    request = struct.pack(">hhih", chance.randrange(-1, 99), version, number, len(client) or -1) + client + tags
    for data in (request, damaged(chance, request)):
        found = compiled.request_header(exact(data), framing.REQUEST_TAGS_FROM, framing.RequestHeader)
        assert found == twin(framing.decode_request_header, data), data
    response = struct.pack(">i", number) + tags
    for data in (response, damaged(chance, response)):
        found = compiled.response_header(exact(data), version >= 9)
        assert found == twin(framing.decode_response_header, ApiKey.PRODUCE, version, data), data


def run_seed(compiled, seed):
    chance = Random(seed)
    cls, version = CASES[seed % len(CASES)]
    table, message = compiled.table(root_row(cls, version)), MessageMaker(cls, version, chance).message()
    valid = _compare_writing(compiled, table, message, version)
    assert compiled.decode(table, valid, 0) == (message, len(valid))
    for data in (valid, valid[:-1], valid[:-1] + chance.choice(TAGS), *(damaged(chance, valid) for _ in range(6))):
        offset = chance.randrange(3)
        whole = exact(bytes(offset) + data)
        found = compiled.decode(table, chance.choice([whole, memoryview(whole)]), offset)
        assert typed(found) == typed(twin(codec.decode, cls, version, whole, offset)), (cls, version, data)
    fields = list(_fields(message))
    for owner, name in chance.sample(fields, min(len(fields), 5)):
        right = getattr(owner, name)
        setattr(owner, name, chance.choice(chance.choice([EDGES, ODD_VALUES]) if type(right) is int else ODD_VALUES))
        _compare_writing(compiled, table, message, version)
        setattr(owner, name, right)
    _compare_headers(compiled, chance)


if __name__ == "__main__":
    sanitizers.main(__file__, SOURCE, run_seed)
