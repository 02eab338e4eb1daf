"""Transforms that change a record's topic, or drop the record."""

from __future__ import annotations

from typing import Final, Literal

from barnabas.connect.api import Settings, Transform, setting
from barnabas.connect.api.errors import as_setting_error
from barnabas.connect.api.transform import R
from barnabas.connect.data import DataError
from barnabas.connect.data.dates import DatePattern
from barnabas.connect.data.logical import timestamp_from_millis
from barnabas.connect.transforms.patterns import TopicPattern
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)


class RegexRouterSettings(Settings):
    regex: str = setting("A regular expression that must match the whole topic.")
    replacement: str = setting("The new topic. $1 stands for the first group.")

    def check(self) -> None:
        self.pattern()

    def pattern(self) -> TopicPattern:
        return TopicPattern("regex", self.regex, self.replacement)


class RegexRouter(Transform[RegexRouterSettings]):
    """Renames the topics that match a regular expression."""

    def __init__(self, settings: RegexRouterSettings) -> None:
        super().__init__(settings)
        self._pattern = settings.pattern()

    def apply(self, record: R) -> R:
        topic = self._pattern.rewrite(record.topic)
        if topic is not None:
            record = record.copy()
            record.topic = topic
        return record


class TimestampRouterSettings(Settings):
    topic_format: str = setting("The new topic, with ${topic} and ${timestamp}.", default="${topic}-${timestamp}")
    timestamp_format: str = setting("The pattern for ${timestamp}, in UTC.", default="yyyyMMdd")

    def check(self) -> None:
        with as_setting_error("timestamp.format", ValueError):
            DatePattern(self.timestamp_format)


class TimestampRouter(Transform[TimestampRouterSettings]):
    """Puts the record's time into its topic, for example `orders-20260131`."""

    def __init__(self, settings: TimestampRouterSettings) -> None:
        super().__init__(settings)
        self._pattern = DatePattern(settings.timestamp_format)

    def apply(self, record: R) -> R:
        if record.timestamp is None:
            raise DataError("TimestampRouter needs a record with a timestamp")
        when = self._pattern.format(timestamp_from_millis(record.timestamp))
        record = record.copy()
        record.topic = self.settings.topic_format.replace("${topic}", record.topic).replace("${timestamp}", when)
        return record


class Filter(Transform[Settings]):
    """Drops every record. Give it a predicate, which chooses the records."""

    def apply(self, record: R) -> R | None:
        return None


class TombstoneHandlerSettings(Settings):
    behavior: Literal["ignore", "warn", "fail"] = setting(
        "A tombstone is dropped, with or without a warning, or is a bad record.", default="warn"
    )


class TombstoneHandler(Transform[TombstoneHandlerSettings]):
    """Drops or refuses records without a value."""

    def apply(self, record: R) -> R | None:
        if record.value is not None:
            return record
        if self.settings.behavior == "fail":
            raise DataError("the record is a tombstone, and TombstoneHandler has behavior=fail")
        if self.settings.behavior == "warn":
            _log.warning("a tombstone is dropped", topic=record.topic, partition=record.partition)
        return None
