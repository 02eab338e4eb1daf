"""The latest forwarded requests with their answers, so that a repeated one is not carried out twice.

If a broker gets no answer, because the connection broke or the controller stepped down, it sends the request again. But
the request may have been carried out already, and a repeated CreateTopics, for example, would then fail on the topic
that it created. So the request's id and answer are written together with its changes, and any later controller gives
the same answer instead of deciding again. A broker tries for a minute at most, so only the latest answers are kept.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from barnabas.metadata.records import MetadataRecord, NoOpRecord
from barnabas.protocol.dataclass import dataclass

MOST: Final = 1000
MOST_BYTES: Final = 1 << 20
"""The limit for all answers together. The last one is always kept."""


@dataclass(frozen=True, slots=True)
class AnsweredImage:
    """See the module."""

    requests: tuple[NoOpRecord, ...] = ()
    size: int = 0
    """The size of their answers."""

    def find(self, request_id: bytes) -> NoOpRecord | None:
        """The request with this id, if it was carried out recently."""
        return next((each for each in reversed(self.requests) if each.request_id == request_id), None)

    def then(self, request: NoOpRecord) -> AnsweredImage:
        """The image with one more answer. The oldest ones are dropped if there is no room."""
        size, first = self.size + len(request.answer), 0
        for first, oldest in enumerate(self.requests):
            if len(self.requests) - first < MOST and size <= MOST_BYTES:
                break
            size -= len(oldest.answer)
        else:
            first = len(self.requests)
        return AnsweredImage((*self.requests[first:], request), size)

    def records(self) -> Iterator[MetadataRecord]:
        """One record per request."""
        yield from self.requests
