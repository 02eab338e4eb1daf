"""Kafka's predicates."""

from __future__ import annotations

from barnabas.connect.api import Predicate, Settings, setting
from barnabas.connect.data import Record
from barnabas.connect.transforms.patterns import TopicPattern


class TopicNameSettings(Settings):
    pattern: str = setting("A regular expression that must match the whole topic.")

    def check(self) -> None:
        TopicPattern("pattern", self.pattern)


class TopicNameMatches(Predicate[TopicNameSettings]):
    """True for records whose topic matches a regular expression."""

    def __init__(self, settings: TopicNameSettings) -> None:
        super().__init__(settings)
        self._pattern = TopicPattern("pattern", settings.pattern)

    def test(self, record: Record) -> bool:
        return self._pattern.rewrite(record.topic) is not None


class HeaderKeySettings(Settings):
    name: str = setting("The header's key.")


class HasHeaderKey(Predicate[HeaderKeySettings]):
    """True for records that have a header with this key."""

    def test(self, record: Record) -> bool:
        return record.header(self.settings.name) is not None


class RecordIsTombstone(Predicate[Settings]):
    """True for records whose value is null."""

    def test(self, record: Record) -> bool:
        return record.value is None
