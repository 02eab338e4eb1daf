"""What ShareFetch and ShareAcknowledge have in common: the member, its permissions, and its acknowledgements."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from barnabas.broker.shares.acknowledgements import Acknowledgement, AcknowledgementBatch, read_acknowledgements
from barnabas.broker.shares.sessions import Member
from barnabas.protocol.acls import AclOperation, AclResource
from barnabas.protocol.errors import ErrorCode, WireError, without_frames
from barnabas.protocol.types import TopicIdPartition
from barnabas.server.authorization.needs import asks

if TYPE_CHECKING:
    from barnabas.broker.shares.shares import Shares
    from barnabas.server.requests.dispatch import Request

WITH_NEW_LEADER: Final = (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH)
_LONGEST_MEMBER_ID: Final = 36
_NO_LOCKS: Final = "This broker has no locks of the group for this partition. Its leader may have changed."

Batches = Mapping[TopicIdPartition, Sequence[AcknowledgementBatch]]
Outcomes = dict[TopicIdPartition, WireError | None]


def member_of(request: Request[Any]) -> Member:
    """The sender. WireError if the request cannot be served at all."""
    body = request.body
    if body.group_id is None or not 0 < len(body.member_id or "") <= _LONGEST_MEMBER_ID:
        raise WireError(ErrorCode.INVALID_REQUEST)
    return Member(body.group_id, body.member_id, str(request.principal))


def batches_of(request: Request[Any]) -> Batches:
    """The request's partitions, each with its acknowledgements. If one is named twice, the last entry counts."""
    return {
        (topic.topic_id, partition.partition_index): partition.acknowledgement_batches
        for topic in request.body.topics
        for partition in topic.partitions
    }


class TopicChecks:
    """Decides whether a request may read a topic. A fetch asks again after waiting, because permissions can change."""

    __slots__ = ("_refused", "_request", "_shares")

    def __init__(self, shares: Shares, request: Request[Any]) -> None:
        self._shares: Final = shares
        self._request: Final = request
        self._refused: Final[set[bytes]] = set()

    def check(self, topic_id: bytes) -> None:
        """Raises WireError."""
        topic = self._shares.image().topics.by_id.get(topic_id)
        if topic is None:
            raise WireError(ErrorCode.UNKNOWN_TOPIC_ID)
        if self._request.subject is None:
            return
        if topic_id in self._refused or not asks(self._request, (AclOperation.READ, AclResource.TOPIC, topic.name)):
            self._refused.add(topic_id)
            raise WireError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)


def acknowledge(
    shares: Shares,
    member: Member,
    batches: Batches,
    topics: TopicChecks,
    *,
    may_renew: bool,
    then: Callable[[Outcomes], None],
) -> None:
    """Pass the acknowledgements to their share partitions. Calls `then` once each is durable or has failed."""
    outcomes: Outcomes = dict.fromkeys(batches)
    unsettled = len(batches) + 1

    def count_down() -> None:
        nonlocal unsettled
        unsettled -= 1
        if not unsettled:
            has_any = any(batches.values())  # if not, Apache Kafka names only partitions with errors
            then(outcomes if has_any else {key: error for key, error in outcomes.items() if error})

    def settle(key: TopicIdPartition, acknowledgements: Sequence[Acknowledgement], error: WireError | None) -> None:
        outcomes[key] = error
        if error is None:
            for first, end, kind in acknowledgements:
                shares.statistics.acknowledged[kind] += end - max(first, 0)
        count_down()

    for key, of_partition in batches.items():
        try:
            topics.check(key[0])
            acknowledgements = read_acknowledgements(of_partition, may_renew=may_renew)
            share = shares.find(member, key)
            if share is not None and acknowledgements:
                share.acknowledge(member, acknowledgements, partial(settle, key, acknowledgements))
            elif key[1] not in shares.image().topics.by_id[key[0]].partitions:
                raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
            elif acknowledgements:
                raise WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, _NO_LOCKS)
            else:
                count_down()
        except WireError as error:
            settle(key, (), without_frames(error))
    count_down()
