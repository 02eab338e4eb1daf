"""Plans a share consumer's ShareFetch and ShareAcknowledge requests, and handles their responses. No I/O.

These rules hold:

- All open fetches together ask for no more records than the user waits for, plus those that `Pace` allows in advance.
  If that is less than one for each broker, the brokers take turns, with short waits.
- A lock is renewed after a third of its time, until the user has had the record for `max_processing_time`.
- Acknowledgements go with the next fetch, or alone after a short delay. They must wait for an open fetch, so a fetch
  waits only briefly at a broker whose records may soon be finished.

The driver sends what `drain` returns, and reports it with `on_response` or `failed`. It calls `drain` again after
these, when the user has changed something, and at `next_deadline`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from math import ceil, inf
from typing import Final

import msgspec

from barnabas.client.errors import BrokerError, ClientError, RefusedBatch, UnreadableRecords, may_pass
from barnabas.client.metadata import ClusterView, Node, nodes_of
from barnabas.client.queues.holdings import Holdings
from barnabas.client.queues.leases import GAP, RELEASE, Lease, ShareRecord, read_leased, without_records
from barnabas.client.queues.pace import Pace
from barnabas.client.queues.session import Exchange, ShareSession
from barnabas.client.retries import retry_pause
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.share_acknowledge import ShareAcknowledgeResponse
from barnabas.protocol.messages.share_fetch import ShareFetchRequest, ShareFetchResponse
from barnabas.protocol.records.batch import CorruptRecords, iter_batches
from barnabas.protocol.types import TopicIdPartition, TopicPartition

_LINGER: Final = 0.02
_SHORTEST_WAIT: Final = 0.01
_ROUND: Final = 0.2
"""Seconds in which all brokers get a turn."""
_OVERDUE: Final = 1.0
"""A fetch that is this many seconds late no longer keeps the consumer from asking other brokers."""
_WARN_AFTER: Final = 10.0
_MOVED: Final = frozenset(
    {
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.UNKNOWN_TOPIC_ID,
    }
)
_STATE_CHANGED: Final = frozenset({ErrorCode.FENCED_STATE_EPOCH, ErrorCode.GROUP_ID_NOT_FOUND})
"""The group's offsets were reset or deleted. The broker loads the partition anew for the next fetch."""

PartitionResponse = ShareFetchResponse.PartitionData | ShareAcknowledgeResponse.PartitionData


class AcquiringConfig(msgspec.Struct, frozen=True):
    """The settings of `ShareConsumer` with the same names."""

    group: str
    member_id: str
    max_records: int = 500
    max_processing_time: float = 300.0
    fetch_max_wait: float = 0.5
    fetch_max_bytes: int = 8 * 1024 * 1024
    check_crcs: bool = True
    prefetch: bool = True


class _Trouble(msgspec.Struct):
    """A partition that cannot be fetched now."""

    since: float
    retry_at: float = 0.0
    attempts: int = 0


class Acquiring:
    def __init__(self, config: AcquiringConfig, view: ClusterView, jitter: Callable[[], float]) -> None:
        """`jitter` returns a number from 0 to 1, for the waits before retries."""
        self._config: Final = config
        self._view: Final = view
        self._jitter: Final = jitter
        self.held: Final = Holdings()
        self.assigned: Mapping[TopicIdPartition, TopicPartition] = {}
        self.demand = 0
        """The number of records that the user waits for."""
        self.ration: float = inf
        """The most records to have in the buffer and in open fetches, whatever the demand is."""
        self.is_stopped = False
        """Whether the user wants no more records."""
        self.is_closing = False
        self.error: ClientError | None = None
        """An error for the user, after which reading can go on."""
        self.warnings: Final[list[str]] = []
        self.lacks_leaders = False
        """Whether the driver should ask for metadata."""
        self._topic_partitions: Final[dict[TopicIdPartition, TopicPartition]] = {}
        self._troubles: Final[dict[TopicIdPartition, _Trouble]] = {}
        self._pace = Pace()
        self._observed = 0
        self._lock_duration = inf
        self._warned_of_renewal = False

    def assign(self, partitions: Mapping[TopicIdPartition, TopicPartition]) -> None:
        """Fetch from these partitions. Records of others can still be finished."""
        self.assigned = partitions
        self._topic_partitions.update(partitions)
        for key in self._troubles.keys() - partitions.keys():
            del self._troubles[key]

    @property
    def is_done(self) -> bool:
        """Whether all sessions have ended."""
        return not any(session.epoch or session.sent for session in self.held.sessions.values())

    @property
    def unreadable(self) -> list[TopicPartition]:
        """The partitions that cannot be fetched, while the user waits for records. Any thread may ask."""
        if self.is_stopped or not self.demand or not self.ration:
            return []
        return [tp for key, tp in self.assigned.items() if key in self._troubles or self._view.leader(*tp) is None]

    # -- requests ------------------------------------------------------------------------------------------------

    def drain(self, now: float, *, hurry: bool = False) -> list[Exchange]:
        """The requests to send now. With `hurry`, somebody waits for the acknowledgements."""
        held = self.held
        held.expire(now)
        self._lose_those_of_former_leaders()
        if self.is_closing:
            held.release_all()
            return [s.acknowledge(now, is_last=True) for s in held.sessions.values() if s.epoch and s.sent is None]
        settled = sum(held.settled)
        self._pace.observe(settled - self._observed, now, is_busy=any(s.leases for s in held.sessions.values()))
        self._observed = settled
        if now >= held.give_back_at():
            held.give_back()
            self._pace = Pace()
        led = self._by_leader(now)
        exchanges = []
        for session in sorted(held.sessions.values(), key=lambda session: session.fetched_at):
            if session.sent is not None:
                continue
            if session.unsent:
                session.unsent_since = min(session.unsent_since, now)
            exchange = self._maybe_renew(session, now) or self._maybe_fetch(session, led, now, hurry)
            if exchange is None and session.unsent and (hurry or now >= session.unsent_since + _LINGER):
                exchange = session.acknowledge(now)
            if exchange is not None:
                exchanges.append(exchange)
        return exchanges

    def next_deadline(self, now: float) -> float:
        """When to call `drain` if nothing happens."""
        times = [self.held.give_back_at(), *(trouble.retry_at for trouble in self._troubles.values())]
        for session in self.held.sessions.values():
            times += (session.retry_at, session.unsent_since + _LINGER, _overdue_at(session))
            times += (at for lease in session.leases for at in (lease.renew_at, lease.expires_at))
        return min((at for at in times if at > now), default=inf)

    def _lose_those_of_former_leaders(self) -> None:
        """Locks live in the leader's memory, so a new leader delivers the records again."""
        leaders = ((lease, self._view.leader(*lease.topic_partition)) for lease in self.held.leases())
        if moved := [lease for lease, leader in leaders if leader is not None and leader.id != lease.broker]:
            self.held.lose(moved, ClientError("the partition has a new leader"))

    def _by_leader(self, now: float) -> dict[int, set[TopicIdPartition]]:
        """The partitions that can be fetched now."""
        led: dict[int, set[TopicIdPartition]] = {}
        # A broker that has fallen silent may have lost its partitions.
        self.lacks_leaders = any(now >= _overdue_at(session) for session in self.held.sessions.values())
        for key, tp in self.assigned.items():
            node = self._view.leader(*tp)
            if node is None:
                self.lacks_leaders = True
            elif key not in self._troubles or now >= self._troubles[key].retry_at:
                session = self.held.sessions.get(node.id)
                if session is None:
                    session = ShareSession(self._config.group, self._config.member_id, node)
                    self.held.sessions[node.id] = session
                session.node = node
                if now >= session.retry_at:
                    led.setdefault(node.id, set()).add(key)
        return led

    def _maybe_renew(self, session: ShareSession, now: float) -> Exchange | None:
        if all(now < lease.renew_at for lease in session.leases):
            return None
        if not session.can_renew:
            self._cannot_renew("that needs Apache Kafka 4.2")
        for lease in session.leases:
            if not session.can_renew:
                lease.renew_at = inf
            elif lease.open and lease.renew_at != inf and now >= lease.taken_at + self._config.max_processing_time:
                lease.renew_at = inf
                self.warnings.append(
                    f"{_name(lease.topic_partition)}, offset {min(lease.open)} has had no outcome for "
                    f"max_processing_time={self._config.max_processing_time:g} s, so its lock will run out"
                )
        due = [lease for lease in session.leases if lease.renew_at <= now + self._lock_duration / 6]
        return session.renew(due, now) if due else None

    def _maybe_fetch(
        self, session: ShareSession, led: Mapping[int, set[TopicIdPartition]], now: float, hurry: bool
    ) -> Exchange | None:
        wanted = led.get(session.node.id)
        if wanted is None or self.is_stopped:
            return None
        if session.unsent and (hurry or not session.unsent.keys() <= wanted):
            return None
        config, buffered = self._config, len(self.held.buffer)
        limit = self.demand + (min(self._pace.ahead, 2 * config.max_records * len(led)) if config.prefetch else 0)
        limit = int(min(limit, self.ration))
        share = min(ceil(limit / len(led)), config.max_records)
        maximum = min(share, limit - buffered - sum(_asked_for(each, now) for each in self.held.sessions.values()))
        if maximum <= 0 or (buffered >= self.demand and maximum < share / 2):
            return None
        wait = min(config.fetch_max_wait, self._lock_duration / 5)
        if session.unsent:
            wait = min(wait, _SHORTEST_WAIT)
        elif session.leases:
            wait = min(wait, max(now - session.leases[-1].acquired_at, _SHORTEST_WAIT))
        if share * (len(led) - 1) >= limit:
            wait = min(wait, max(_ROUND / len(led), _SHORTEST_WAIT))
        return session.fetch(wanted, maximum, wait, config.fetch_max_bytes, now)

    # -- responses -----------------------------------------------------------------------------------------------

    def on_response(
        self, exchange: Exchange, response: ShareFetchResponse | ShareAcknowledgeResponse, now: float
    ) -> None:
        """A broker has responded, without an error for the whole request."""
        session = self.held.sessions[exchange.node.id]
        session.on_response()
        if response.acquisition_lock_timeout_ms > 0:
            self._lock_duration = response.acquisition_lock_timeout_ms / 1000
        responses: dict[TopicIdPartition, PartitionResponse] = {
            (topic.topic_id, each.partition_index): each for topic in response.responses for each in topic.partitions
        }
        for key, outcomes in exchange.outcomes.items():
            if (refusal := _refusal(responses.get(key), outcomes.topic_partition)) is not None:
                self.held.fail(outcomes.topic_partition, outcomes.of_records, refusal)
        for lease in exchange.renewed:
            self._renewed(lease, _refusal(responses.get(lease.key), lease.topic_partition), exchange.asked_at, now)
        for key, result in responses.items():
            if key not in self._topic_partitions:
                continue
            if isinstance(result, ShareFetchResponse.PartitionData) and result.acquired_records:
                self._acquired(session, key, result, exchange.asked_at, now)
            if result.error_code in _MOVED:
                self._moved(session, key, result, nodes_of(response.node_endpoints), now)
            elif result.error_code == ErrorCode.CORRUPT_MESSAGE:
                self._refused(key, RefusedBatch(_name(self._topic_partitions[key])), now)
            elif result.error_code and isinstance(response, ShareFetchResponse):
                self._refused(
                    key, BrokerError(result.error_code, _name(self._topic_partitions[key]), result.error_message), now
                )
        if self._troubles and isinstance(response, ShareFetchResponse):
            self._forget_troubles(exchange, responses)

    def failed(self, node: Node, reason: ClientError, now: float) -> None:
        """The session with this broker has ended: its connection broke, or the broker refused a whole request."""
        session = self.held.sessions[node.id]
        for outcomes in session.end():
            self.held.fail(outcomes.topic_partition, outcomes.of_records, reason)
        self.held.lose(session.leases, reason)
        session.retry_at = now + retry_pause(session.attempts, self._jitter())
        session.attempts += 1
        if self.is_closing:
            return
        for key, tp in self.assigned.items():
            if self._view.leader(*tp) == node:
                self._view.forget_leader(*tp)
                self._refused(key, reason, now)

    def _renewed(self, lease: Lease, refusal: ClientError | None, asked_at: float, now: float) -> None:
        if lease.lost is not None:
            return
        if refusal is None:
            lease.locked(asked_at, self._lock_duration)
        elif refusal.retriable:
            lease.renew_at = now + self._lock_duration / 10
        else:
            self._cannot_renew(refusal)

    def _cannot_renew(self, why: object) -> None:
        """A renewal was refused or is impossible. The locks last as long as they would have."""
        if not self._warned_of_renewal:
            self._warned_of_renewal = True
            self.warnings.append(f"locks are not renewed, so slow records will be delivered again: {why}")

    def _acquired(
        self,
        session: ShareSession,
        key: TopicIdPartition,
        response: ShareFetchResponse.PartitionData,
        asked_at: float,
        now: float,
    ) -> None:
        tp, held = self._topic_partitions[key], self.held
        leases = [
            Lease(held, session.node.id, key, tp, range(at.first_offset, at.last_offset + 1), at.delivery_count, now)
            for at in sorted(response.acquired_records, key=lambda acquired: acquired.first_offset)
        ]
        self._lose_earlier_deliveries(leases)
        records: list[ShareRecord] = []
        without_record = GAP
        try:
            for batch in iter_batches(response.records):
                records.extend(read_leased(batch, leases, check_crc=self._config.check_crcs))
        except CorruptRecords as error:
            after = records[-1].offset + 1 if records else leases[0].first
            self.error = UnreadableRecords(f"{_name(tp)}, batch at offset {after}: {error}")
            without_record = RELEASE
        for lease in leases:
            lease.locked(asked_at, self._lock_duration)
            for first, last in without_records(lease):
                session.outcomes_of(lease).unseen.append((first, last, without_record))
        session.leases += leases
        held.buffer.extend(records)
        held.acquired += len(records)

    def _lose_earlier_deliveries(self, leases: list[Lease]) -> None:
        """A broker that delivers a record again has ended its lock, for example as a new leader."""
        key, first, last = leases[0].key, leases[0].first, leases[-1].last
        earlier = [
            old
            for old in self.held.leases()
            if old.key == key and old.first <= last and old.last >= first
            if any(new.first <= offset <= new.last for offset in old.open for new in leases)
        ]
        if earlier:
            self.held.lose(earlier, ClientError("the group has delivered the record again"))

    def _moved(
        self,
        session: ShareSession,
        key: TopicIdPartition,
        response: PartitionResponse,
        nodes: Mapping[int, Node],
        now: float,
    ) -> None:
        tp, leader = self._topic_partitions[key], response.current_leader
        error = BrokerError(response.error_code, _name(tp), response.error_message)
        self.held.lose([lease for lease in session.leases if lease.key == key], error)
        if not self._view.learn_leader(*tp, leader.leader_id, leader.leader_epoch, nodes):
            self._view.forget_leader(*tp)
            self._refused(key, error, now)

    def _refused(self, key: TopicIdPartition, error: ClientError, now: float) -> None:
        if key not in self.assigned:
            return
        trouble = self._troubles.setdefault(key, _Trouble(now))
        trouble.retry_at = now + retry_pause(trouble.attempts, self._jitter())
        trouble.attempts += 1
        if not _may_pass(error):
            self.error = error
        elif now >= trouble.since + _WARN_AFTER:
            trouble.since = inf
            self.warnings.append(f"{_name(self._topic_partitions[key])} cannot be read now; trying again: {error}")

    def _forget_troubles(self, exchange: Exchange, responses: Mapping[TopicIdPartition, PartitionResponse]) -> None:
        for key, trouble in list(self._troubles.items()):
            was_asked = (
                trouble.retry_at <= exchange.asked_at
                and self._view.leader(*self._topic_partitions[key]) == exchange.node
            )
            if was_asked and (key not in responses or not responses[key].error_code):
                del self._troubles[key]


def _may_pass(error: ClientError) -> bool:
    if isinstance(error, RefusedBatch):
        return False
    if isinstance(error, BrokerError):
        return may_pass(error.code) or error.code in _STATE_CHANGED
    return error.retriable


def _overdue_at(session: ShareSession) -> float:
    sent = session.sent
    if sent is None or not isinstance(sent.request, ShareFetchRequest):
        return inf
    return sent.asked_at + sent.request.max_wait_ms / 1000 + _OVERDUE


def _asked_for(session: ShareSession, now: float) -> int:
    sent = session.sent
    if sent is None or not isinstance(sent.request, ShareFetchRequest) or now >= _overdue_at(session):
        return 0
    return sent.request.max_records


def _refusal(response: PartitionResponse | None, tp: TopicPartition) -> ClientError | None:
    """The error for a partition's acknowledgements."""
    if response is None:
        return ClientError("the broker's answer leaves out the partition")
    if isinstance(response, ShareFetchResponse.PartitionData):
        code, message = response.acknowledge_error_code, response.acknowledge_error_message
    else:
        code, message = response.error_code, response.error_message
    return BrokerError(code, _name(tp), message) if code else None


def _name(tp: TopicPartition) -> str:
    return f"{tp[0]}-{tp[1]}"
