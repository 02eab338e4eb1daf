"""The topics of a Kafka Streams topology. Heartbeats, descriptions and records all have the same fields for them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any


def topics_of(subtopologies: Iterable[Any]) -> list[str]:
    """The names of all topics that these subtopologies use, each once, in order."""
    names: set[str] = set()
    for part in subtopologies:
        names.update(part.source_topics, part.repartition_sink_topics)
        names.update(topic.name for topic in (*part.repartition_source_topics, *part.state_changelog_topics))
    return sorted(names)
