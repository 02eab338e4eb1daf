"""What is stored for a share partition, which is one partition of a topic as one share group sees it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Any, Final

import msgspec

from barnabas.protocol.types import parse_uuid, uuid_text

NO_START_OFFSET: Final = -1
"""The group has not fetched yet. The partition's leader chooses by `share.auto.offset.reset`."""
NO_COUNT: Final = -1

AVAILABLE: Final = 0
ACKNOWLEDGED: Final = 2
ARCHIVING: Final = 3
"""On its way to the dead-letter topic."""
ARCHIVED: Final = 4

_INT32: Final = range(-(1 << 31), 1 << 31)


class ShareKey(msgspec.Struct, frozen=True, order=True, gc=False):
    """Names a share partition."""

    group_id: str
    topic_id: bytes
    partition: int

    def __str__(self) -> str:
        """The key of FindCoordinator. Its hash chooses the coordinator."""
        return f"{self.group_id}:{uuid_text(self.topic_id)}:{self.partition}"

    @classmethod
    def parse(cls, text: str) -> ShareKey:
        """The opposite of `str`. Raises ValueError."""
        group_id, topic_id, partition = text.rsplit(":", 2)
        if not group_id.strip() or not re.fullmatch("[-+]?[0-9]+", partition) or int(partition) not in _INT32:
            raise ValueError(f"not the key of a share partition: {text!r}")
        return cls(group_id, parse_uuid(topic_id), int(partition))


class StateBatch(msgspec.Struct, frozen=True, gc=False):
    """Consecutive offsets, the last one included, with the same state and the same number of deliveries."""

    first_offset: int
    last_offset: int
    delivery_state: int
    delivery_count: int


class StateWrite(msgspec.Struct, frozen=True):
    """A change of a share partition. The epochs are those of the `read` that came before.

    Writes may be repeated, and their order does not matter. The highest start offset counts. For each offset the
    highest delivery count wins, and among equal counts the highest state. So a write with a lower count than the
    stored one has no effect, even if it acknowledges the record.
    """

    state_epoch: int
    leader_epoch: int
    start_offset: int
    delivery_complete_count: int
    """The number of acknowledged and archived records from the start offset on."""
    batches: Sequence[StateBatch]


class ShareState(msgspec.Struct, frozen=True):
    """A share partition as a new leader gets it. The batches are in order, and none overlaps another or lies before the
    start offset. Offsets that no batch covers are available, and count as never delivered.
    """

    state_epoch: int
    start_offset: int
    batches: Sequence[StateBatch]


class StateSummary(msgspec.Struct, frozen=True):
    """A share partition without its batches. The defaults describe one that was never initialised."""

    state_epoch: int = 0
    leader_epoch: int = 0
    start_offset: int = NO_START_OFFSET
    delivery_complete_count: int = NO_COUNT
    waiting_letters: int = 0
    finished: Sequence[int] = ()
    """Only on request. See `finished.py`."""


def state_batches_of(entries: Iterable[Any]) -> list[StateBatch]:
    """Each request, response and record has its own class for a batch."""
    return [
        StateBatch(each.first_offset, each.last_offset, each.delivery_state, each.delivery_count) for each in entries
    ]
