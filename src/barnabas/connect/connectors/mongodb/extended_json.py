"""Writes BSON's values in the three forms of Extended JSON, spaced as Java's driver spaces them. Pure.

The bytes of a key choose its partition, so the spaces matter. pymongo's own writer also takes several times as long.
"""

from __future__ import annotations

import math
from base64 import b64encode
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from decimal import Decimal
from json.encoder import encode_basestring as _quoted
from typing import Any, Final, Literal

from bson import Binary, Code, DatetimeMS, DBRef, Decimal128, Int64, MaxKey, MinKey, ObjectId, Regex, Timestamp

from barnabas.connect.changes.documents import regex_options
from barnabas.java.numbers import double_text

Write = Callable[[Any], str]
Form = Literal["strict", "relaxed", "extended"]

_EPOCH: Final = datetime(1970, 1, 1)
_MILLISECOND: Final = timedelta(milliseconds=1)
_YEAR_10000: Final = 253_402_300_800_000


def _decimal_text(value: Decimal128) -> str:
    """Like `str`, which takes as long as all the rest of an event."""
    bits = int.from_bytes(value.bid, "little")
    digits, exponent = bits & (1 << 113) - 1, (bits >> 113 & 0x3FFF) - 6176
    if bits >> 125 & 3 == 3 or digits >= 10**34:  # not an ordinary number
        return str(value)
    return str(Decimal(f"{'-' * (bits >> 127)}{digits}E{exponent}"))


def writer(form: Form, comma: str = ",") -> Write:
    """For what pymongo has decoded, with dates in UTC and without a zone."""

    def document(value: Mapping[str, Any]) -> str:
        return f"{{{comma.join([f'{_quoted(name)}: {writers[type(it)](it)}' for name, it in value.items()])}}}"

    def array(value: list[Any]) -> str:
        return f"[{comma.join([writers[type(it)](it) for it in value])}]"

    def double(value: float) -> str:
        text = double_text(value)
        return text if form != "extended" and math.isfinite(value) else f'{{"$numberDouble": "{text}"}}'

    def date(millis: int) -> str:
        if form == "strict":
            return f'{{"$date": {millis}}}'
        if form == "extended" or not 0 <= millis < _YEAR_10000:
            return f'{{"$date": {{"$numberLong": "{millis}"}}}}'
        text = (_EPOCH + timedelta(milliseconds=millis)).isoformat(timespec="milliseconds")
        return f'{{"$date": "{text.rstrip("0").rstrip(".")}Z"}}'

    def binary(value: bytes) -> str:
        text, subtype = b64encode(value).decode(), f"{getattr(value, 'subtype', 0):02X}"
        if form == "strict":
            return document({"$binary": text, "$type": subtype})
        return document({"$binary": {"base64": text, "subType": subtype}})

    def regex(value: Regex[str]) -> str:
        if form == "strict":
            return document({"$regex": value.pattern, "$options": regex_options(value.flags)})
        return document({"$regularExpression": {"pattern": value.pattern, "options": regex_options(value.flags)}})

    writers: dict[type, Write] = {
        dict: document,
        list: array,
        str: _quoted,
        int: (lambda it: f'{{"$numberInt": "{it}"}}') if form == "extended" else str,
        Int64: int.__repr__ if form == "relaxed" else lambda it: f'{{"$numberLong": "{it:d}"}}',
        float: double,
        bool: lambda it: "true" if it else "false",
        type(None): lambda _: "null",
        ObjectId: lambda it: f'{{"$oid": "{it}"}}',
        Decimal128: lambda it: f'{{"$numberDecimal": "{_decimal_text(it)}"}}',
        datetime: lambda it: date((it - _EPOCH) // _MILLISECOND),
        DatetimeMS: lambda it: date(int(it)),
        bytes: binary,
        Binary: binary,
        Regex: regex,
        Timestamp: lambda it: f'{{"$timestamp": {{"t": {it.time}{comma}"i": {it.inc}}}}}',
        Code: lambda it: document({"$code": str(it)} | ({} if it.scope is None else {"$scope": it.scope})),
        DBRef: lambda it: document(it.as_doc()),
        MinKey: lambda _: '{"$minKey": 1}',
        MaxKey: lambda _: '{"$maxKey": 1}',
    }
    return lambda value: writers[type(value)](value)
