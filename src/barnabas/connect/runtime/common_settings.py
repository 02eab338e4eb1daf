"""The settings that every connector has, beside those of its class."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final, Literal

from barnabas.connect.api import SettingError, Settings, setting
from barnabas.connect.api.lacks import harmless, refused
from barnabas.connect.data import DataError
from barnabas.connect.transforms.patterns import TopicPattern

_COMMON: Final = "Common"
_ERRORS: Final = "Error Handling"
_ONCE: Final = "Exactly Once Support"
_TOPIC: Final = re.compile(r"(?!\.\.?$)[A-Za-z0-9._-]{1,249}")


class CommonSettings(Settings):
    _lacks = (
        *harmless("JSON has no other way to write a comment", "_* #* //*"),
        *harmless("there is no licence to check", "confluent.license confluent.topic confluent.topic.*"),
        *refused("it is for Confluent Cloud", "confluent.connector.type confluent.custom.*"),
    )

    name: str = setting("The connector's name, unique among the workers.", group=_COMMON)
    connector_class: str = setting("The connector's class, or its short name.", group=_COMMON)
    tasks_max: int = setting("The most tasks to run.", default=1, minimum=1, importance="high", group=_COMMON)
    tasks_max_enforce: bool = setting(
        "Whether a connector fails if it makes more tasks than that.", default=True, importance="low", group=_COMMON
    )
    key_converter: str | None = setting(
        "The converter for keys. By default the worker's.", default=None, importance="low", group=_COMMON
    )
    value_converter: str | None = setting(
        "The converter for values. By default the worker's.", default=None, importance="low", group=_COMMON
    )
    header_converter: str | None = setting(
        "The converter for headers. By default the worker's.", default=None, importance="low", group=_COMMON
    )
    config_action_reload: Literal["none", "restart"] = setting(
        "What to do when a provided value expires. The built-in providers' values never do.",
        default="restart",
        importance="low",
        group=_COMMON,
    )
    validate_copy: bool = setting(
        "Whether validation names all that a database lacks for a copy, as for `barnabas copy create`.",
        default=False,
        importance="low",
        group=_COMMON,
    )
    transforms: list[str] = setting(
        "Names for the transforms, in the order in which they apply.", default=[], importance="low", group="Transforms"
    )
    predicates: list[str] = setting(
        "Names for the predicates that transforms use.", default=[], importance="low", group="Predicates"
    )
    errors_retry_timeout: int = setting(
        "For how many ms to retry a converter or transform whose service is down. -1 is for ever.",
        default=0,
        minimum=-1,
        group=_ERRORS,
    )
    errors_retry_delay_max_ms: int = setting(
        "The longest wait between two attempts.", default=60_000, minimum=0, group=_ERRORS
    )
    errors_tolerance: Literal["none", "all"] = setting(
        "Whether a bad record fails the task (none) or is skipped (all).", default="none", group=_ERRORS
    )
    errors_log_enable: bool = setting("Whether to log each bad record's error.", default=False, group=_ERRORS)
    errors_log_include_messages: bool = setting(
        "Whether that log shows a sink's topic, partition and offset, or a source's record.",
        default=False,
        group=_ERRORS,
    )

    def check(self) -> None:
        if not self.name.isprintable():
            raise SettingError("name", "String may not contain control sequences")
        for name, aliases in (("transforms", self.transforms), ("predicates", self.predicates)):
            if len(set(aliases)) < len(aliases):
                raise SettingError(name, "Duplicate alias provided.")

    @property
    def tolerant(self) -> bool:
        return self.errors_tolerance == "all"

    def named_topics(self) -> list[tuple[str, str]]:
        """The topics that these settings name, each with its setting."""
        return []

    def _check_topics(self) -> None:
        for name, topic in self.named_topics():
            check_topic(name, topic)


class SourceSettings(CommonSettings):
    topic_creation_groups: list[str] = setting(
        "Names for groups of topics that the worker creates with their own settings.",
        default=[],
        importance="low",
        group="Topic Creation",
    )
    exactly_once_support: Literal["requested", "required"] = setting(
        "With `required`, the connector is refused unless it can write exactly once.", default="requested", group=_ONCE
    )
    transaction_boundary: Literal["poll", "interval", "connector"] = setting(
        "When to commit: after each poll, by the clock, or when the connector says.", default="poll", group=_ONCE
    )
    transaction_boundary_interval_ms: int | None = setting(
        "The length of an interval. By default the worker's `offset.flush.interval.ms`.",
        default=None,
        minimum=0,
        importance="low",
        group=_ONCE,
    )
    offsets_storage_topic: str | None = setting(
        "A topic for this connector's offsets. By default the worker's.",
        default=None,
        importance="low",
        group="offsets.topic",
    )

    def check(self) -> None:
        super().check()
        self._check_topics()

    def named_topics(self) -> list[tuple[str, str]]:
        return [("offsets.storage.topic", self.offsets_storage_topic)] if self.offsets_storage_topic else []


class SinkSettings(CommonSettings):
    topics: list[str] = setting("The topics to read.", default=[], importance="high", group=_COMMON)
    topics_regex: str = setting(
        "A regular expression for the topics to read, in place of `topics`.",
        default="",
        importance="high",
        group=_COMMON,
    )
    errors_deadletterqueue_topic_name: str = setting(
        "The topic for records that `errors.tolerance=all` skips.", default="", group=_ERRORS
    )
    errors_deadletterqueue_topic_replication_factor: int | None = setting(
        "Its replicas, if the worker creates it. By default 3, or as many as a smaller cluster has brokers.",
        default=None,
        minimum=-1,
        group=_ERRORS,
    )
    errors_deadletterqueue_context_headers_enable: bool = setting(
        "Whether dead letters get headers that say what went wrong.", default=False, group=_ERRORS
    )

    def check(self) -> None:
        super().check()
        self._check_topics()
        if self.topics and self.topics_regex.strip():
            raise SettingError("topics", "topics and topics.regex are mutually exclusive options, but both are set.")
        if not self.topics and not self.topics_regex.strip():
            raise SettingError("topics", "Must configure one of topics or topics.regex")
        compiled("topics.regex", self.topics_regex)
        if (letters := self.errors_deadletterqueue_topic_name) and self.reads(letters):
            name = "topics" if self.topics else "topics.regex"
            raise SettingError(name, f"The DLQ topic '{letters}' may not be included in the topics of the connector")

    def reads(self, topic: str) -> bool:
        """It may take seconds, as `matches` does."""
        return topic in self.topics if self.topics else matches("topics.regex", self.topics_regex, topic)

    def named_topics(self) -> list[tuple[str, str]]:
        letters = self.errors_deadletterqueue_topic_name
        named = [("topics", topic) for topic in self.topics]
        return [*named, ("errors.deadletterqueue.topic.name", letters)] if letters else named


def check_topic(name: str, topic: str) -> None:
    if not _TOPIC.fullmatch(topic):
        raise SettingError(name, f"{topic!r} is not a topic's name: use letters, digits, '.', '_' and '-'")


@lru_cache(256)
def compiled(name: str, pattern: str) -> TopicPattern:
    """The regular expression of this setting. Raises SettingError."""
    return TopicPattern(name, pattern)


def matches(name: str, pattern: str, topic: str) -> bool:
    """Whether this setting's expression matches a whole topic. Call it in a thread. Raises SettingError.

    A careless expression can take years, and with `re` no other thread of the worker would run meanwhile.
    """
    try:
        return compiled(name, pattern).rewrite(topic) is not None
    except DataError:
        raise SettingError(name, f"the expression takes too long for the topic {topic}") from None
