"""The produces that wait for one partition, in the order of their offsets. No I/O.

`role` is the partition's state as the leader, or None while it follows.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode

if TYPE_CHECKING:
    from barnabas.broker.partitions.leader import LeaderRole
    from barnabas.broker.produce.delayed_produce import AwaitedOffset

ACKS_ALL: Final = -1
_NO_ERROR: Final = ErrorCode.NONE


@compiled
def error_after_append(role: LeaderRole | None) -> ErrorCode:
    """The error for acks=all after the high watermark has passed the records."""
    if role is None or role.has_enough_after_append():
        return _NO_ERROR
    return ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND


@compiled
class Acknowledgements:
    __slots__ = ("_held", "_unsynced", "leader_waits", "unreplicated")

    def __init__(self) -> None:
        self.unreplicated: Final[deque[AwaitedOffset]] = deque()
        self._unsynced: Final[deque[AwaitedOffset]] = deque()
        self._held: list[tuple[AwaitedOffset, int]] | None = None
        self.leader_waits = False
        """Whether acks=1 waits until its records count on the leader."""

    @compiled
    def is_due(self, role: LeaderRole | None, offset: int, acks: int) -> bool:
        """Whether a produce with these acks may be acknowledged now, if its batch ends before `offset`."""
        if role is None or self._held is not None:
            return False
        if acks == ACKS_ALL:
            return offset <= role.high_watermark
        return not self.leader_waits or offset <= role.acked_end_offset

    @compiled
    def add(self, part: AwaitedOffset, acks: int) -> None:
        if self._held is not None:
            self._held.append((part, acks))
            return
        waiting = self.unreplicated if acks == ACKS_ALL else self._unsynced
        while waiting and waiting[0].settled:
            waiting.popleft()
        waiting.append(part)

    @property
    def are_held(self) -> bool:
        return self._held is not None

    def hold(self) -> None:
        """Acknowledge no new record until `release` is called (`first_records.py`)."""
        self._held = self._held or []

    def release(self, role: LeaderRole | None) -> None:
        """Send the acknowledgements that are due."""
        held, self._held = self._held or [], None
        for part, acks in held:
            if not self.is_due(role, part.offset, acks):
                self.add(part, acks)
        for part, acks in held:  # a reply may lead to the next append, which must queue up behind these
            if self.is_due(role, part.offset, acks):
                part.settle(error_after_append(role) if acks == ACKS_ALL else ErrorCode.NONE)

    @compiled
    def settle_replicated(self, role: LeaderRole) -> None:
        waiting, high_watermark, error = self.unreplicated, role.high_watermark, error_after_append(role)
        while waiting and waiting[0].offset <= high_watermark:
            waiting.popleft().settle(error)

    @compiled
    def settle_synced(self, role: LeaderRole) -> None:
        waiting = self._unsynced
        while waiting and waiting[0].offset <= role.acked_end_offset:
            waiting.popleft().settle(ErrorCode.NONE)

    def fail_unreplicated(self, error: ErrorCode) -> None:
        while self.unreplicated:
            self.unreplicated.popleft().settle(error)

    def fail_all(self, error: ErrorCode) -> None:
        while self._held:
            self._held.pop(0)[0].settle(error)
        self.fail_unreplicated(error)
        while self._unsynced:
            self._unsynced.popleft().settle(error)
