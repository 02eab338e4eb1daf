"""Functions on strings, and their twins on bytes. Positions count characters or bytes from 1."""

from __future__ import annotations

import hashlib
import re
import unicodedata
from collections.abc import Callable
from typing import Any, AnyStr

from barnabas.sql.errors import EvaluationError
from barnabas.sql.functions.limits import ITEM_SIZE, check_size
from barnabas.sql.functions.model import Category

define = Category("Strings")
_WORD = re.compile(r"[^\W_]+")
_ESCAPES = re.compile(r"(?:\\u[0-9a-fA-F]{4})+")
_MASKS = "[upper STRING], [lower STRING], [digit STRING], [other STRING]"


def _and_bytes(signature: str) -> tuple[str, str]:
    return signature, signature.replace("STRING", "BYTES")


define("LCASE", "text STRING -> STRING", doc="The text in lower case.\nLCASE('Tea') => 'tea'")(str.lower)
define("UCASE", "text STRING -> STRING", doc="The text in upper case.\nUCASE('Tea') => 'TEA'")(str.upper)
define("LEN", *_and_bytes("text STRING -> INTEGER"), doc="The number of characters or bytes.\nLEN('crème') => 5")(len)


@define("TRIM", "text STRING -> STRING")
def trim(text: str) -> str:
    """The text without spaces at its ends.

    TRIM('  green tea ') => 'green tea'
    """
    return text.strip(" ")


@define("INITCAP", "text STRING -> STRING")
def initcap(text: str) -> str:
    """Gives each word a capital first letter, and small letters after it. A word has only letters and digits.

    INITCAP('earl GREY-blend') => 'Earl Grey-Blend'
    """
    return _WORD.sub(lambda word: word[0].capitalize(), text)


@define("CHR", "code INTEGER -> STRING")
def character(code: int) -> str:
    r"""The character with this Unicode number, which may be given as an escape.

    CHR(233) => 'é'
    CHR('\u00e9') => 'é'
    """
    if not (0 <= code < 0xD800 or 0xE000 <= code <= 0x10FFFF):
        raise EvaluationError(f"{code} is not a character's number")
    return chr(code)


@define("CHR", "escape STRING -> STRING")
def escaped_character(escape: str) -> str:
    if not (_ESCAPES.match(escape) and (text := _ESCAPES.sub(_unescaped, escape))):
        raise EvaluationError(f"{escape[:100]!r} is not an escape of a character")
    return text


def _unescaped(escapes: re.Match[str]) -> str:
    return bytes.fromhex(escapes[0].replace("\\u", "")).decode("utf-16-be", "ignore")


@define("CONCAT", "parts STRING... -> STRING", takes_nulls=True)
def concat(*parts: str | None) -> str:
    """Joins the arguments, and skips those that are NULL.

    CONCAT('tea', NULL, 'pot') => 'teapot'
    """
    return joined("", [part for part in parts if part])


@define("CONCAT", "parts BYTES... -> BYTES", takes_nulls=True)
def concat_bytes(*parts: bytes | None) -> bytes:
    return joined(b"", [part for part in parts if part])


@define("CONCAT_WS", *_and_bytes("separator STRING, parts STRING... -> STRING"), takes_nulls=(False, True))
def concat_with_separator(separator: AnyStr, *parts: AnyStr | None) -> AnyStr:
    """Joins the parts that are not NULL, with the separator between them.

    CONCAT_WS('/', 'a', NULL, '', 'b') => 'a//b'
    """
    return joined(separator, [part for part in parts if part is not None])


def joined(separator: AnyStr, parts: list[Any]) -> AnyStr:
    check_size(sum(map(len, parts)) + len(separator) * (len(parts) - 1))
    return separator.join(parts)


@define("ELT", "position INTEGER, [choices STRING...] -> STRING", takes_nulls=(False, True))
def elt(position: int, *choices: str | None) -> str | None:
    """The choice at this position, or NULL if there is none.

    ELT(2, 'low', 'high') => 'high'
    """
    return choices[position - 1] if 1 <= position <= len(choices) else None


@define("FIELD", "wanted STRING, [choices STRING...] -> INTEGER", takes_nulls=True)
def field(wanted: str | None, *choices: str | None) -> int:
    """The position of the first choice that equals `wanted`. It is 0 if there is none, or if `wanted` is NULL.

    FIELD('high', 'low', 'high') => 2
    FIELD(NULL, 'low', NULL) => 0
    """
    return choices.index(wanted) + 1 if wanted is not None and wanted in choices else 0


@define("INSTR", "text STRING, part STRING, [start INTEGER], [occurrence INTEGER] -> INTEGER")
def instr(text: str, part: str, start: int = 1, occurrence: int = 1) -> int:
    """The position of a part in the text, or 0. A negative start counts from the end, and searches backwards.

    INSTR('banana', 'an') => 2
    INSTR('banana', 'an', 1, 2) => 4
    INSTR('banana', 'an', -1) => 4
    """
    if not start or not 0 < occurrence <= len(text) + 1:
        return 0
    backwards = start < 0
    if backwards:
        text, part = text[::-1], part[::-1]
    found = abs(start) - 2
    for _ in range(occurrence):
        found = text.find(part, found + 1)
        if found < 0:
            return 0
    return len(text) - found - len(part) + 1 if backwards else found + 1


@define("LPAD", *_and_bytes("text STRING, length INTEGER, padding STRING -> STRING"))
def lpad(text: AnyStr, length: int, padding: AnyStr) -> AnyStr:
    """Pads the start, or cuts the end, to reach the length.

    LPAD('42', 5, '0') => '00042'
    LPAD('teapot', 3, ' ') => 'tea'
    """
    return _filling(text, length, padding) + text[: max(length, 0)]


@define("RPAD", *_and_bytes("text STRING, length INTEGER, padding STRING -> STRING"))
def rpad(text: AnyStr, length: int, padding: AnyStr) -> AnyStr:
    """Like LPAD, but pads the end.

    RPAD('tea', 6, '-=') => 'tea-=-'
    """
    return text[: max(length, 0)] + _filling(text, length, padding)


def _filling(text: AnyStr, length: int, padding: AnyStr) -> AnyStr:
    missing = max(length - len(text), 0)
    check_size(missing and length)
    return (padding * (missing // len(padding) + 1))[:missing] if padding else padding


@define("MD5", "text STRING -> STRING")
def md5(text: str) -> str:
    """The MD5 hash of the text's UTF-8 bytes, in hexadecimal.

    MD5('abc') => '900150983cd24fb0d6963f7d28e17f72'
    """
    return hashlib.md5(text.encode(errors="replace"), usedforsecurity=False).hexdigest()


@define("REPLACE", "text STRING, old STRING, new STRING -> STRING")
def replace(text: str, old: str, new: str) -> str:
    """Replaces `old` with `new` wherever it stands.

    REPLACE('1.2.3', '.', '-') => '1-2-3'
    """
    return replace_everywhere(text, old, new) if old else text


def replace_everywhere(text: str, old: str, new: str) -> str:
    if len(new) > len(old):
        check_size(len(text) + text.count(old) * (len(new) - len(old)))
    return text.replace(old, new)


@define("SPLIT", *_and_bytes("text STRING, delimiter STRING -> ARRAY<STRING>"))
def split(text: AnyStr, delimiter: AnyStr) -> list[Any]:
    """Cuts the text at each delimiter, and keeps empty pieces. An empty delimiter cuts after each character.

    SPLIT('a,,b', ',') => ARRAY['a', '', 'b']
    SPLIT('ab', '') => ARRAY['a', 'b']
    """
    if len(text) > 1000:
        check_size(text.count(delimiter) * ITEM_SIZE)
    return text.split(delimiter) if delimiter else [text[at : at + 1] for at in range(len(text) or 1)]


@define("SPLIT_TO_MAP", "text STRING, entry_delimiter STRING, key_delimiter STRING -> MAP<STRING, STRING>")
def split_to_map(text: str, entry_delimiter: str, key_delimiter: str) -> dict[str, str] | None:
    """Cuts the text into entries, and takes the first two pieces of each as a key and its value.

    It skips entries with only one piece. The last of equal keys wins. NULL if the delimiters are equal or empty.

    SPLIT_TO_MAP('size=L;milk;cups=2', ';', '=') => MAP('size' := 'L', 'cups' := '2')
    """
    if not entry_delimiter or key_delimiter in ("", entry_delimiter):
        return None
    entries = (entry.split(key_delimiter, 2) for entry in split(text, entry_delimiter))
    return {entry[0]: entry[1] for entry in entries if len(entry) > 1}


@define("SUBSTRING", *_and_bytes("text STRING, start INTEGER, [length INTEGER] -> STRING"))
def substring(text: AnyStr, start: int, length: int | None = None) -> AnyStr:
    """The part from `start` on, at most `length` long. Positions before 1 count, but hold nothing.

    SUBSTRING('teapot', 4) => 'pot'
    SUBSTRING('teapot', 0, 4) => 'tea'
    """
    if length is not None and length < 0:
        raise EvaluationError(f"the length must not be negative, but is {length}")
    return text[max(start - 1, 0) : None if length is None else max(start - 1 + length, 0)]


@define("MASK", f"text STRING, {_MASKS} -> STRING", takes_nulls=(False, True, True, True, True))
def mask(
    text: str, upper: str | None = "X", lower: str | None = "x", digit: str | None = "n", other: str | None = "-"
) -> str:
    """Hides the text behind `X`, `x`, `n` and `-`, for capitals, small letters, digits and all else.

    The other arguments choose other characters for these four kinds. NULL leaves a kind as it is.

    MASK('Flat 4b') => 'Xxxx-nx'
    MASK('Flat 4b', '#', '*', NULL, NULL) => '#*** 4*'
    """
    if any(each is not None and len(each) != 1 for each in (upper, lower, digit, other)):
        raise EvaluationError("each mask must be one character")
    masks = {"Lu": upper, "Ll": lower, "Nd": digit}
    return "".join([masks.get(unicodedata.category(each), other) or each for each in text])


def _define_partial_mask(name: str, span: Callable[[int, int], tuple[int, int]], doc: str) -> None:
    def mask_span(text: str, count: int, *masks: str | None) -> str:
        if count < 0:
            raise EvaluationError("the number of characters must not be negative")
        start, end = span(len(text), min(count, len(text)))
        return text[:start] + mask(text[start:end], *masks) + text[end:]

    nulls = (False, False, True, True, True, True)
    define(name, f"text STRING, count INTEGER, {_MASKS} -> STRING", takes_nulls=nulls, doc=doc)(mask_span)


_define_partial_mask(
    "MASK_LEFT", lambda _, count: (0, count), "Masks only the first characters.\nMASK_LEFT('AB-1234', 2) => 'XX-1234'"
)
_define_partial_mask(
    "MASK_RIGHT",
    lambda length, count: (length - count, length),
    "Masks only the last characters.\nMASK_RIGHT('AB-1234', 2) => 'AB-12nn'",
)
_define_partial_mask(
    "MASK_KEEP_LEFT",
    lambda length, count: (count, length),
    "Masks all but the first characters.\nMASK_KEEP_LEFT('AB-1234', 2) => 'AB-nnnn'",
)
_define_partial_mask(
    "MASK_KEEP_RIGHT",
    lambda length, count: (0, length - count),
    "Masks all but the last characters.\nMASK_KEEP_RIGHT('AB-1234', 2) => 'XX-nn34'",
)
