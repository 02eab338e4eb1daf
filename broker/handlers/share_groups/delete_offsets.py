"""DeleteShareGroupOffsets (v0): makes a share group without members forget whole topics."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

from barnabas.broker.groups.share_offsets import first_error
from barnabas.broker.handlers.share_groups.share_requests import check_group
from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.delete_share_group_offsets import (
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse,
)
from barnabas.server.requests.dispatch import Handler

if TYPE_CHECKING:
    from barnabas.server.requests.dispatch import Request

_Topic = DeleteShareGroupOffsetsResponse.DeleteShareGroupOffsetsResponseTopic
_UNKNOWN: Final = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def make_handler(parts: BrokerParts) -> Handler:
    return DeleteShareGroupOffsetsHandler(parts).handle


class DeleteShareGroupOffsetsHandler:
    def __init__(self, parts: BrokerParts) -> None:
        self._image: Final = parts.image
        self._offsets: Final = parts.share_offsets

    async def handle(self, request: Request[DeleteShareGroupOffsetsRequest]) -> None:
        """A topic that is named twice is answered once."""
        body, image = request.body, self._image()
        ids = {topic.topic_name: image.topics.ids.get(topic.topic_name) for topic in body.topics}
        try:
            check_group(body.group_id)
            outcomes = await self._offsets.delete(body.group_id, [*filter(None, ids.values())])
        except WireError as refused:
            request.reply(
                DeleteShareGroupOffsetsResponse(
                    error_code=refused.code, error_message=refused.message or refused.code.text
                )
            )
            return
        by_topic: defaultdict[bytes | None, list[WireError | None]] = defaultdict(list)
        for (topic_id, _), outcome in outcomes.items():
            by_topic[topic_id].append(outcome)
        topics = [_topic(name, each, by_topic[each]) for name, each in ids.items()]
        request.reply(DeleteShareGroupOffsetsResponse(responses=topics))


def _topic(name: str, topic_id: bytes | None, outcomes: list[WireError | None]) -> _Topic:
    if topic_id is None:
        return _Topic(topic_name=name, error_code=_UNKNOWN, error_message=_UNKNOWN.text)
    if not outcomes:
        return _Topic(topic_name=name, error_code=_UNKNOWN, error_message="There is no offset information to delete.")
    if (error := first_error(outcomes)) is not None:
        return _Topic(
            topic_name=name, topic_id=topic_id, error_code=error.code, error_message=error.message or error.code.text
        )
    return _Topic(topic_name=name, topic_id=topic_id)
