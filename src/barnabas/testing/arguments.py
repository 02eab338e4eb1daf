"""Turns what tests pass to the fixtures into one form: topics, settings and releases as people write them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from barnabas.client.arguments import nouns
from barnabas.client.arguments.rules import anything, mapping, several, text
from barnabas.client.errors import ConfigurationError

if TYPE_CHECKING:
    from barnabas.client.admin_types import NewTopic

Topics: TypeAlias = "Mapping[str, int | Mapping[str, Any]] | Iterable[str | NewTopic] | str | NewTopic"
"""Names, or a dict that gives each name a number of partitions or the arguments of `Kafka.create_topic`."""

_SETTINGS: Final = mapping(text, anything, '{"num.partitions": 3}')


def settings_text(*given: Mapping[str, Any] | None) -> dict[str, str]:
    """Settings under Kafka's names, with values as text. A name without dots may have underscores in their place."""
    return {
        name if "." in name else name.replace("_", "."): nouns.setting_text(value, name)
        for settings in given
        for name, value in _SETTINGS(settings or {}, "settings").items()
    }


def new_topic(name: str, partitions: int = 1, replication_factor: int = -1, **settings: Any) -> NewTopic:
    """See `Kafka.create_topic`. The other clients' names for its arguments work too."""
    from barnabas.client.admin_types import NewTopic  # noqa: PLC0415 - 50 ms that `embedded` does not need

    partitions = settings.pop("num_partitions", partitions)
    in_dicts = [settings.pop(key, None) for key in ("config", "configs", "topic_configs", "settings")]
    return NewTopic(name, partitions, replication_factor, settings_text(*in_dicts, settings))


def new_topics(topics: Topics | None) -> list[NewTopic]:
    """The topics to create. A name alone gets one partition."""
    if isinstance(topics, Mapping):
        shapes: Mapping[Any, Any] = topics
        return [
            new_topic(name, **shape) if isinstance(shape, Mapping) else new_topic(name, shape)
            for name, shape in shapes.items()
        ]
    listed = several(anything)(() if topics is None else topics, "topics")
    return nouns.new_topics([new_topic(each) if isinstance(each, str) else each for each in listed], "topics")


def release_name(release: str | float) -> str:
    """The release as "2.8", also from 2.8 or "2.8.1". Bug-fix releases do not change the protocol."""
    return ".".join(str(release).split(".")[:2])


def at_least_one(**counts: object) -> None:
    """Refuse a cluster without nodes of a kind."""
    for name, count in counts.items():
        if nouns.int32(count, name) < 1:
            raise ConfigurationError(f"{name} must be at least 1, not {count}")
