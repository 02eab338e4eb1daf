"""Where a record's file lies: `orders/year=2026/month=01/orders+0+0000001500.json`."""

from __future__ import annotations

import re
from datetime import date, datetime, timedelta, tzinfo
from functools import lru_cache
from typing import Any, Final

from barnabas.connect.connectors.s3.settings import S3Settings
from barnabas.connect.data import DataError, SinkRecord
from barnabas.connect.data.dates import DatePattern
from barnabas.connect.data.logical import timestamp_from_millis, to_millis
from barnabas.connect.data.text import scalar_text

_UNSAFE: Final = re.compile(r"^\.|[^\w.-]")
_UNSAFE_IN_A_PATTERN: Final = re.compile(r"^\.|[^\w .:=+-]")
_NULL: Final = "__HIVE_DEFAULT_PARTITION__"
_LONGEST_NAME: Final = 255
_LONGEST_PATH: Final = 1024
"""The limits of stores, in bytes. They are checked for each record, because a refused file would block all others."""
_MILLISECOND: Final = timedelta(milliseconds=1)


def escaped(text: str, unsafe: re.Pattern[str] = _UNSAFE) -> str:
    """Text as one name, spelled as Hive, Spark and Athena expect it: `a/b` becomes `a%2Fb`."""
    return unsafe.sub(lambda found: "".join(f"%{byte:02X}" for byte in found[0].encode(errors="replace")), text)


def period_start(millis: int, length_ms: int, zone: tzinfo, *, from_midnight: bool = False) -> datetime:
    """The local time at which the period around `millis` began. Periods are counted from 1970, or from midnight."""
    try:
        local = timestamp_from_millis(millis).astimezone(zone)
        origin = local.replace(hour=0, minute=0, second=0, microsecond=0)
        since = (local - (origin if from_midnight else origin.replace(1970, 1, 1))) // _MILLISECOND
        return local - since % length_ms * _MILLISECOND
    except OverflowError:
        raise DataError(f"{millis} ms since 1970 is not in the years 1 to 9999") from None


class Layout:
    def __init__(self, settings: S3Settings) -> None:
        self._settings: Final = settings
        self._partitioner: Final = settings.partitioner
        self._zone: Final = settings.zone
        self._period_ms: Final = settings.period[1]
        self._is_by_time: Final = self._partitioner not in ("Default", "Field")
        self._pattern: Final = DatePattern(settings.period[0] if self._is_by_time else "", joda=True)
        self._needs_time: Final = self._is_by_time or settings.rotate_interval_ms > 0
        self._folder_at: Final = lru_cache(1000)(self._format)

    def time_of(self, record: SinkRecord, now_ms: int) -> int:
        if self._settings.timestamp_extractor == "Wallclock" or not self._needs_time:
            return now_ms
        is_own = self._settings.timestamp_extractor == "Record"
        found: Any = record.timestamp if is_own else _field(record, self._settings.timestamp_field)
        if type(found) is int:
            return found
        try:
            return to_millis(found if isinstance(found, date) else datetime.fromisoformat(found))
        except (TypeError, ValueError):
            where = "the record's timestamp" if is_own else f"the field {self._settings.timestamp_field}"
            raise DataError(f"{where} is not a time: it needs milliseconds since 1970, or ISO 8601") from None

    def folder_of(self, record: SinkRecord, millis: int) -> str:
        """The part of the path between the topic and the file's name."""
        if self._is_by_time:
            return self._folder_at(period_start(millis, self._period_ms, self._zone))
        if self._partitioner == "Default":
            return f"partition={record.original_partition}"
        values = ((name, _field(record, name)) for name in self._settings.partition_field_name)
        return "/".join(f"{escaped(name)}={_NULL if of is None else escaped(scalar_text(of))}" for name, of in values)

    def _format(self, start: datetime) -> str:
        return "/".join(escaped(name, _UNSAFE_IN_A_PATTERN) or "_" for name in self._pattern.format(start).split("/"))

    def path_of(self, first: SinkRecord, folder: str, extension: str) -> str:
        """The place where the first record was read makes the name unique, also if transforms have merged topics."""
        offset = f"{first.offset:0{self._settings.filename_offset_zero_pad_width}d}"
        name = self._settings.file_delim.join((escaped(first.original_topic), str(first.original_partition), offset))
        path = f"{escaped(first.topic)}/{folder}/{name}{extension}"
        lengths = [len(each) for each in path.encode().split(b"/")]
        if max(lengths) > _LONGEST_NAME or len(f"{self._settings.topics_dir}/{path}".encode()) > _LONGEST_PATH:
            raise DataError(f"the path {path[:100]}... is too long for an object store")
        if not first.topic:
            raise DataError("the record's topic is empty")
        return path


def _field(record: SinkRecord, name: str) -> Any:
    """`a.b` is the field of that name, or else `b` inside `a`."""
    value = record.value
    if not isinstance(value, dict):
        raise DataError(f"a {type(value).__name__} has no field {name}")
    if name in value:
        return value[name]
    for step in name.split("."):
        if value is not None and not (isinstance(value, dict) and step in value):
            raise DataError(f"the record has no field {name}")
        value = value and value[step]
    return value
