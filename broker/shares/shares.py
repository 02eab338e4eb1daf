"""The share partitions and share sessions of one broker."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, cast

from barnabas.broker.partitions.partition import NO_EPOCH, Partition
from barnabas.broker.partitions.purgatory import TimedPurgatory
from barnabas.broker.shares.dead_letters import DeadLetters
from barnabas.broker.shares.ledger import Rules
from barnabas.broker.shares.sessions import Member, Session, Sessions, Wanted
from barnabas.broker.shares.share_partition import SharePartition
from barnabas.metadata.log_cuts import Cut
from barnabas.metadata.share_settings import ShareGroupSettings, ShareSettings
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.types import TopicIdPartition
from barnabas.replicated.share_state.values import ShareKey

if TYPE_CHECKING:
    from barnabas.broker.channels.forwarding import Forwarder
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.coordinators.share_states import ShareStates
    from barnabas.broker.shares.statistics import ShareStatistics
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.server.requests.connection import Connection
    from barnabas.server.timers import TimerSource


class Shares:
    """It is the `ShareHost` of its share partitions."""

    def __init__(
        self, context: BrokerContext, states: ShareStates, forwarder: Forwarder, statistics: ShareStatistics
    ) -> None:
        self.replicas = context.replicas
        self.states = states
        self.timers: TimerSource = context.timers
        self.statistics = statistics
        self.image: Final[Callable[[], MetadataImage]] = context.image
        self.sessions: Final = Sessions()
        self.partitions: Final[dict[ShareKey, SharePartition]] = {}
        self.waiting: Final = TimedPurgatory(context.timers, context.replicas.clock)
        self._kafka_defaults: Final = context.settings.kafka_defaults
        self._settings: Final = ShareSettings(
            context.settings.int, context.broker_id, kafka_defaults=self._kafka_defaults
        )
        self._max_sessions: Final = context.settings.int("group.share.max.share.sessions")
        self._of_connection: Final[dict[object, dict[Session, None]]] = {}
        self.dead_letters: Final = DeadLetters(context, forwarder, self.settings_of, statistics)
        context.on_delta(self._apply_delta)

    def settings_of(self, group_id: str) -> ShareGroupSettings:
        return self._settings.of_group(self.image().configs, group_id)

    def rules_of(self, group_id: str) -> Rules:
        settings = self.settings_of(group_id)
        return Rules(
            lock_duration=settings.record_lock_duration_ms / 1000,
            delivery_limit=settings.delivery_count_limit,
            max_locks=settings.partition_max_record_locks,
            may_renew=settings.renew_acknowledge_enable,
            has_dead_letters=bool(settings.dead_letter_topic),
            counts_complete=self._kafka_defaults,
        )

    def cuts_of(self, partition: Partition) -> tuple[Cut, ...]:
        """The cuts of a partition that this broker leads, with their offsets."""
        state = self.image().topics.partition(*partition.key)
        return tuple(
            (epoch, partition.log.end_offset_for_epoch(epoch + offset)[1] if offset < 0 else offset)
            for epoch, offset in (() if state is None else state.cuts)
            if epoch <= partition.leader_epoch
        )

    def _apply_delta(self, delta: MetadataDelta, image: MetadataImage) -> None:
        if delta.configs:
            for share in self.partitions.values():
                share.configure()

    # Sessions

    def open_session(self, member: Member) -> Session:
        """WireError if the broker has too many."""
        return self.sessions.open(member, self._max_sessions)

    def tie(self, session: Session, connection: Connection) -> None:
        """The session ends with this connection, on which the member fetches."""
        if session.connection is not connection and self.sessions.get(session.member) is session:
            self._untie(session)
            is_new = connection not in self._of_connection
            session.connection = connection
            self._of_connection.setdefault(connection, {})[session] = None
            if is_new:
                connection.on_close(self._connection_closed)

    def _untie(self, session: Session) -> None:
        self._of_connection.get(session.connection, {}).pop(session, None)
        session.connection = None

    def _connection_closed(self, connection: Connection) -> None:
        for session in self._of_connection.pop(connection):
            self.close_session(session)

    def close_session(self, session: Session) -> None:
        """End the session, and release the member's records. It may have ended before."""
        if self.sessions.get(session.member) is not session:
            return
        del self.sessions[session.member]
        self._untie(session)
        for share in session.used.values():
            share.leave(session.member)
        if session.fetch is not None:
            session.fetch.abandon()

    # Share partitions

    def serving(self, session: Session, key: TopicIdPartition, wanted: Wanted) -> SharePartition:
        """The share partition from which the member fetches. It is made if necessary. Raises WireError."""
        share = wanted.share
        if share is not None and not share.is_open():
            wanted.share = None
            if share.ledger is None and share.error is not None:
                raise WireError(share.error.code, share.error.message)
        if wanted.share is None:
            share = wanted.share = session.used[key] = self.find(session.member, key) or self._make(session.member, key)
            wanted.turn = share.join(session.member)
        assert share is not None
        if share.partition.is_doubtful:
            raise WireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        return share

    def find(self, member: Member, key: TopicIdPartition) -> SharePartition | None:
        """The member's share partition, if it is open."""
        share = self.partitions.get(ShareKey(member.group_id, *key))
        return share if share is not None and share.is_open() else None

    def _make(self, member: Member, key: TopicIdPartition) -> SharePartition:
        partition = self.replicas.find(*key)
        partition.check(NO_EPOCH, leader_only=True)
        share = SharePartition(self, ShareKey(member.group_id, *key), partition)
        self.partitions[share.key] = share
        return share

    def forget(self, share: SharePartition) -> None:
        """See `ShareHost`."""
        del self.partitions[share.key]
        for member in share.members:
            del self.sessions[cast("Member", member)].used[share.key.topic_id, share.key.partition]

    def send_dead_letters(self, share: SharePartition) -> None:
        """See `ShareHost`."""
        self.dead_letters.send(share)
