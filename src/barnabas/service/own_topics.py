"""The topics in which services keep their state. They hold passwords, and copies of everybody's records. No I/O."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from barnabas.client.service_topics import is_service_topic as is_service_topic

MARKS: Final = {
    "schemas": b'{"keytype":"NOOP","magic":0}',
    "config": b"target-state-_barnabas-mark",
    "offset": b'["_barnabas-mark",{}]',
    "status": b"status-connector-_barnabas-mark",
}
"""For each kind of topic, the key of a tombstone that changes nothing, also for Java's services."""
_FORMS: Final = tuple(
    (re.compile(key), re.compile(value))
    for key, value in (
        (rb'\{(?=.*"magic": ?\d).*"keytype": ?"[A-Z_]+"', rb""),
        (rb"connector-|task-", rb'\{\s*"properties"\s*:\s*\{'),
        (rb"session-key$", rb'\{.*"algorithm"'),
        (rb"commit-|tasks-fencing-", rb'\{"(?:tasks|task-count)":\d+\}$'),
        (rb"target-state-|restart-connector-", rb'\{.*"(?:state\.v2|only-failed)"'),
        (rb"status-(?:connector|task|topic)-", rb'\{.*"(?:worker_id|discoverTimestamp)"'),
        (rb'status-table-\["', rb'\{.*"turn"'),
    )
)
"""How keys and their values begin."""
_OFFSET: Final = re.compile(rb'\["[^"]+",\{.*\}\]$')
_ANY_KEY: Final = re.compile(b"|".join([_OFFSET.pattern, *(key.pattern for key, _ in _FORMS)]))


def witness_of(topic: str) -> str:
    """The topic that knows how long this one was. SQL's stays under the prefix for which it has its ACLs."""
    return f"{topic}_witness" if topic.startswith("_barnabas-sql-") else f"_barnabas-witness-{topic}"


def has_service_records(keys: Iterable[bytes | None], values: Iterable[bytes | None], *, offsets: bool = True) -> bool:
    """Whether any is in the format of the registry or of Connect. `offsets`: those of sources count too."""
    return any(
        key in MARKS.values()
        or (offsets and _OFFSET.match(key) and (value or b"").startswith(b"{"))
        or any(of_key.match(key) and of_value.match(value or b"") for of_key, of_value in _FORMS)
        for key, value in zip(keys, values, strict=True)
        if key and _ANY_KEY.match(key)
    )
