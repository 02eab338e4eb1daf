"""ShareAcknowledge (v1–v2): accepts, releases or rejects a share consumer's records. v2 can renew their locks."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.broker.handlers.shares.member_requests import (
    WITH_NEW_LEADER,
    Outcomes,
    TopicChecks,
    acknowledge,
    batches_of,
    member_of,
)
from barnabas.broker.metadata.leader_hints import LeaderHints
from barnabas.broker.parts import BrokerParts
from barnabas.broker.shares.sessions import CLOSE
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.share_acknowledge import ShareAcknowledgeRequest, ShareAcknowledgeResponse
from barnabas.server.requests.dispatch import Handler, Request

if TYPE_CHECKING:
    from barnabas.broker.shares.shares import Shares


def make_handler(parts: BrokerParts) -> Handler:
    return ShareAcknowledgeHandler(parts.share_delivery.shares).handle


class ShareAcknowledgeHandler:
    def __init__(self, shares: Shares) -> None:
        self._shares: Final = shares

    def handle(self, request: Request[ShareAcknowledgeRequest]) -> None:
        """Respond once the acknowledgements are durable."""
        shares, body = self._shares, request.body
        try:
            member = member_of(request)
            session = shares.sessions.resume(member, body.share_session_epoch)
        except WireError as error:
            request.reply(ShareAcknowledgeResponse(error_code=error.code))
            return
        then = partial(self._reply, request, member.group_id)
        topics = TopicChecks(shares, request)
        acknowledge(shares, member, batches_of(request), topics, may_renew=body.is_renew_ack, then=then)
        if body.share_session_epoch == CLOSE:
            shares.close_session(session)

    def _reply(self, request: Request[ShareAcknowledgeRequest], group_id: str, outcomes: Outcomes) -> None:
        topics: dict[bytes, ShareAcknowledgeResponse.ShareAcknowledgeTopicResponse] = {}
        hints: LeaderHints | None = None
        for (topic_id, index), error in outcomes.items():
            data = ShareAcknowledgeResponse.PartitionData(partition_index=index)
            if topic_id not in topics:
                topics[topic_id] = ShareAcknowledgeResponse.ShareAcknowledgeTopicResponse(topic_id=topic_id)
            topics[topic_id].partitions.append(data)
            if error is not None:
                data.error_code, data.error_message = error.code, error.message
            if data.error_code in WITH_NEW_LEADER:
                hints = hints or LeaderHints(self._shares.replicas.metadata, request.connection.listener)
                hints.fill(data.current_leader, topic_id, index)
        request.reply(
            ShareAcknowledgeResponse(
                acquisition_lock_timeout_ms=self._shares.settings_of(group_id).record_lock_duration_ms,
                responses=list(topics.values()),
                node_endpoints=[] if hints is None else hints.endpoints(ShareAcknowledgeResponse.NodeEndpoint),
            )
        )
