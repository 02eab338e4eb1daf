"""The statuses that a heartbeat's response may have. They are no errors: the member stays in its group."""

from __future__ import annotations

from enum import IntEnum
from typing import TypeAlias

from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatResponse

Status: TypeAlias = StreamsGroupHeartbeatResponse.Status


class StatusCode(IntEnum):
    """Numbered as on the wire."""

    STALE_TOPOLOGY = 0
    MISSING_SOURCE_TOPICS = 1
    INCORRECTLY_PARTITIONED_TOPICS = 2
    MISSING_INTERNAL_TOPICS = 3
    SHUTDOWN_APPLICATION = 4
    ASSIGNMENT_DELAYED = 5
    MISSING_CLIENT_TAGS = 6

    def because(self, detail: str) -> Status:
        """The status with its explanation."""
        return Status(status_code=self.value, status_detail=detail)
