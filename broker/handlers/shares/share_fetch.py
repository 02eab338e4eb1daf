"""ShareFetch (v1–v2): acknowledges a share consumer's records, and acquires more for it.

v2: the acquire mode, and the renewal of locks. A request that renews fetches nothing.

The acknowledgements are settled first. The response must wait for them anyway, and they make room for new locks.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.broker.handlers.shares.member_requests import (
    WITH_NEW_LEADER,
    Batches,
    Outcomes,
    TopicChecks,
    acknowledge,
    batches_of,
    member_of,
)
from barnabas.broker.metadata.leader_hints import LeaderHints
from barnabas.broker.parts import BrokerParts
from barnabas.broker.shares.pending_fetch import RECORD_LIMIT, PartitionResponses, PendingShareFetch
from barnabas.broker.shares.sessions import CLOSE, OPEN, Session
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.share_fetch import ShareFetchRequest, ShareFetchResponse
from barnabas.server.requests.dispatch import Handler, Request
from barnabas.server.requests.throttling import consumer_quota

if TYPE_CHECKING:
    from barnabas.broker.shares.shares import Shares

_LONGEST_REFUSAL: Final = 30.0
"""Seconds for which a member waits at most to hear that the broker has too many sessions."""


def make_handler(parts: BrokerParts) -> Handler:
    return ShareFetchHandler(parts.share_delivery.shares, parts.config.fetch_max_bytes).handle


class ShareFetchHandler:
    """`max_bytes` is `fetch.max.bytes`."""

    def __init__(self, shares: Shares, max_bytes: int) -> None:
        self._shares: Final = shares
        self._max_bytes: Final = max_bytes

    def handle(self, request: Request[ShareFetchRequest]) -> None:
        """Respond when there are records, or when the wait times out."""
        shares, body, batches = self._shares, request.body, batches_of(request)
        try:
            session = self._session(request, batches)
        except WireError as error:
            self._refuse(request, error.code)
            return
        topics = TopicChecks(shares, request)
        fetch = PendingShareFetch(
            shares,
            session,
            body,
            max_bytes=self._max_bytes,
            check_topic=topics.check,
            quota=consumer_quota(request),
            reply=partial(self._reply, request, session.member.group_id),
        )
        if body.share_session_epoch == CLOSE:
            fetch.abandon()
        if any(batches.values()):
            then = partial(_acknowledged, fetch)
            acknowledge(shares, session.member, batches, topics, may_renew=body.is_renew_ack, then=then)
        else:
            fetch.start()
        if body.share_session_epoch == CLOSE:
            shares.close_session(session)
        else:
            shares.tie(session, request.connection)

    def _session(self, request: Request[ShareFetchRequest], batches: Batches) -> Session:
        shares, body = self._shares, request.body
        member = member_of(request)
        fetches_too = body.max_bytes or body.min_bytes or body.max_records or body.max_wait_ms
        if (body.is_renew_ack and fetches_too) or body.share_acquire_mode not in (0, RECORD_LIMIT):
            raise WireError(ErrorCode.INVALID_REQUEST)
        if body.share_session_epoch != OPEN:
            session = shares.sessions.resume(member, body.share_session_epoch)
            forgotten = [(topic.topic_id, index) for topic in body.forgotten_topics_data for index in topic.partitions]
            session.update(batches, forgotten)
        elif any(batches.values()):
            raise WireError(ErrorCode.INVALID_REQUEST)
        else:
            session = shares.open_session(member)
            session.update(batches, ())
        if session.is_too_large(shares.image().topics.partition):
            shares.close_session(session)
            raise WireError(ErrorCode.SHARE_SESSION_LIMIT_REACHED)
        return session

    def _refuse(self, request: Request[ShareFetchRequest], code: ErrorCode) -> None:
        """A member that gets no session waits as if there were no records, so that it does not ask again at once."""
        reply = partial(request.reply, ShareFetchResponse(error_code=code))
        if code == ErrorCode.SHARE_SESSION_LIMIT_REACHED:
            self._shares.replicas.call_later(min(request.body.max_wait_ms / 1000, _LONGEST_REFUSAL), reply)
        else:
            reply()

    def _reply(self, request: Request[ShareFetchRequest], group_id: str, responses: PartitionResponses) -> None:
        topics: dict[bytes, ShareFetchResponse.ShareFetchableTopicResponse] = {}
        hints: LeaderHints | None = None
        for (topic_id, index), data in responses.items():
            if topic_id not in topics:
                topics[topic_id] = ShareFetchResponse.ShareFetchableTopicResponse(topic_id=topic_id)
            topics[topic_id].partitions.append(data)
            if data.error_code in WITH_NEW_LEADER:
                hints = hints or LeaderHints(self._shares.replicas.metadata, request.connection.listener)
                hints.fill(data.current_leader, topic_id, index)
        request.reply(
            ShareFetchResponse(
                acquisition_lock_timeout_ms=self._shares.settings_of(group_id).record_lock_duration_ms,
                responses=list(topics.values()),
                node_endpoints=[] if hints is None else hints.endpoints(ShareFetchResponse.NodeEndpoint),
            )
        )


def _acknowledged(fetch: PendingShareFetch, outcomes: Outcomes) -> None:
    for key, error in outcomes.items():
        data = fetch.response_for(key)
        if error is not None:
            data.acknowledge_error_code, data.acknowledge_error_message = error.code, error.message
    fetch.start()
