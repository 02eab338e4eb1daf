"""Functions between bytes and the texts or numbers that they encode."""

from __future__ import annotations

import base64
import binascii
import re
import struct
from collections.abc import Callable
from typing import Any

from barnabas.sql.errors import EvaluationError
from barnabas.sql.functions.limits import bounded
from barnabas.sql.functions.model import Category

define = Category("Bytes")
_ORDERS = {"BIG_ENDIAN": ">", "LITTLE_ENDIAN": "<"}
_NO_DIGIT = re.compile(r"[^A-Za-z0-9+/]")
_NOT_BASE64 = re.compile(r"[\s=]")


def _from_base64(text: str) -> bytes:
    digits = _NOT_BASE64.sub("", text)
    return base64.b64decode(digits + "=" * (-len(digits) % 4), validate=True)


_ENCODINGS: dict[str, tuple[Callable[[str, str], bytes], Callable[[bytes, str], str]]] = {
    "hex": (lambda text, _: binascii.unhexlify(text), lambda data, _: data.hex().upper()),
    "utf8": (lambda text, errors: text.encode(errors=errors), lambda data, errors: data.decode(errors=errors)),
    "ascii": (lambda text, errors: text.encode("ascii", errors), lambda data, errors: data.decode("ascii", errors)),
    "base64": (lambda text, _: _from_base64(text), lambda data, _: base64.b64encode(data).decode()),
}


def _encoding(name: str) -> tuple[Callable[[str, str], bytes], Callable[[bytes, str], str]]:
    if name.lower() not in _ENCODINGS:
        raise EvaluationError(f"the encoding must be hex, utf8, ascii or base64, not {name[:100]!r}")
    return _ENCODINGS[name.lower()]


@define("TO_BYTES", "text STRING, encoding STRING -> BYTES")
def to_bytes(text: str, encoding: str, *, errors: str = "strict") -> bytes:
    """The bytes that a text stands for in the encoding `hex`, `utf8`, `ascii` or `base64`.

    TO_BYTES('6869', 'hex') => TO_BYTES('hi', 'utf8')
    """
    decode, _ = _encoding(encoding)
    try:
        return bounded(decode(text, errors))
    except EvaluationError:
        raise
    except ValueError:
        raise EvaluationError(f"{text[:100]!r} is not {encoding}") from None


@define("FROM_BYTES", "data BYTES, encoding STRING -> STRING")
def from_bytes(data: bytes, encoding: str, *, errors: str = "strict") -> str:
    """The bytes as a text in the encoding `hex`, `utf8`, `ascii` or `base64`.

    FROM_BYTES(TO_BYTES('ok', 'utf8'), 'hex') => '6F6B'
    """
    try:
        return bounded(_encoding(encoding)[1](data, errors))
    except UnicodeDecodeError:
        raise EvaluationError(f"{data[:100]!r} is not {encoding}") from None


@define("ENCODE", "text STRING, from_encoding STRING, to_encoding STRING -> STRING")
def encode(text: str, source: str, target: str, *, errors: str = "strict") -> str:
    """Turns a text from one of the encodings `hex`, `utf8`, `ascii` and `base64` into another.

    Hexadecimal input may be written as `0x6f` or as `X'6f'`. Base64 input may have the alphabet for URLs, and
    other characters in it are skipped.

    ENCODE('ok', 'utf8', 'hex') => '6f6b'
    ENCODE('0x6f6b', 'hex', 'base64') => 'b2s='
    """
    if source.lower() == "hex" and text.startswith("0x"):
        text = "0" * (len(text) % 2) + text[2:]
    elif source.lower() == "hex" and text.startswith(("x'", "X'")) and text[2:].endswith("'"):
        text = text[2:-1]
    elif source.lower() == "base64":
        text = _NO_DIGIT.sub("", text.partition("=")[0].replace("-", "+").replace("_", "/"))
        text = text[:-1] if len(text) % 4 == 1 else text
    encoded = from_bytes(to_bytes(text, source, errors=errors), target, errors=errors)
    return encoded.lower() if target.lower() == "hex" else encoded


def _define_number(type: str, name: str, code: str, example: str) -> None:
    size = struct.calcsize(f">{code}")

    def number(data: bytes, order: str = "BIG_ENDIAN") -> Any:
        if order.upper() not in _ORDERS:
            raise EvaluationError("the order must be BIG_ENDIAN or LITTLE_ENDIAN")
        if len(data) != size:
            raise EvaluationError(f"there must be {size} bytes, not {len(data)}")
        return struct.unpack(_ORDERS[order.upper()] + code, data)[0]

    doc = f"The number in exactly {size} bytes. The order is `BIG_ENDIAN`, or else `LITTLE_ENDIAN`.\n{name}{example}"
    define(name, f"data BYTES, [order STRING] -> {type}", doc=doc)(number)


_define_number("INTEGER", "INT_FROM_BYTES", "i", "(TO_BYTES('00010000', 'hex'), 'LITTLE_ENDIAN') => 256")
_define_number("BIGINT", "BIGINT_FROM_BYTES", "q", "(TO_BYTES('FFFFFFFFFFFFFFFE', 'hex')) => -2")
_define_number("DOUBLE", "DOUBLE_FROM_BYTES", "d", "(TO_BYTES('3FF8000000000000', 'hex')) => 1.5E0")


@define("UUID", "-> STRING", "data BYTES -> STRING")
def uuid_text(data: bytes | None = None) -> str:
    """A random UUID, or the UUID that 16 bytes hold.

    UUID(TO_BYTES('000102030405060708090a0b0c0d0e0f', 'hex')) => '00010203-0405-0607-0809-0a0b0c0d0e0f'
    """
    import uuid  # noqa: PLC0415 - slow to load

    if data is not None and len(data) != 16:
        raise EvaluationError(f"there must be 16 bytes, not {len(data)}")
    return str(uuid.uuid4() if data is None else uuid.UUID(bytes=data))
