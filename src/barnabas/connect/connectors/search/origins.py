"""Ties an index to the topics whose offsets are its documents' versions. Pure.

A topic that is created anew begins at offset 0, so each of its records would lose against an old document. The index's
`_meta` therefore has the id of each topic that has filled it.
"""

from __future__ import annotations

from typing import Any, Final

from barnabas.connect.api import FatalError
from barnabas.connect.connectors.search.fields import Field

_TOPICS: Final = "barnabas.topics"


def with_origin(name: str, index: Field, topic: str, topic_id: str) -> dict[str, Any]:
    """What the mapping lacks to name this topic. Raises FatalError if it names an earlier one."""
    meta = index.get("_meta", {})
    known = meta.get(_TOPICS, {})
    if topic not in known:
        return {"_meta": meta | {_TOPICS: known | {topic: topic_id}}}
    if known[topic] != topic_id:
        raise FatalError(
            f"{topic} was created anew, so the old documents of {name} would win against its records. Delete the index "
            "or choose another. If the topic is a copy with the same offsets, set behavior.on.recreated.topic=ignore"
        )
    return {}
