"""The controller core: the replicated machine that decides the cluster's metadata.

Decisions use the newest image, which includes uncommitted records. The image of each batch is kept until the batch is
committed, so the controller can go back without a replay when it loses leadership. The handlers are in one file for
each subject, and `server/requests/apis.py` says where. This file adds the timed decisions: expired sessions, leaders
out of balance, partitions that wait for an unclean election, expired delegation tokens, overdue feature levels, more
replicas for young topics, and the balancer's moves.

The driver appends and commits through `replicated.runtime.Runtime`, calls `handle_deadline` when `next_deadline` has
come, and reports closed connections.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from importlib import import_module
from typing import Any, Final

import msgspec

from barnabas.controller.brokers.registration import fence
from barnabas.controller.config import ControllerConfig
from barnabas.controller.features import bootstrap_records, overdue_levels, raise_overdue_levels
from barnabas.controller.partitions.balancer import Balancer
from barnabas.controller.partitions.election import MAX_ELECTIONS, preferred_elections, unclean_elections
from barnabas.controller.partitions.growth import added_replicas
from barnabas.controller.security.delegation_tokens import MAX_AT_ONCE as MAX_TOKENS
from barnabas.controller.security.delegation_tokens import expired_tokens
from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.image import MetadataImage
from barnabas.metadata.placement.new_partitions import Randomness
from barnabas.metadata.records import (
    BrokerRegistrationChangeRecord,
    ConfigRecord,
    ControlledShutdownChange,
    FencingChange,
    LeaderRecoveryState,
    MetadataRecord,
    PartitionChangeRecord,
    RegisterBrokerRecord,
    RegisterControllerRecord,
    UnregisterBrokerRecord,
)
from barnabas.metadata.topic_configs import UNCLEAN_LEADER_ELECTION_ENABLE
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import LocalProtocolError
from barnabas.protocol.message import RequestMessage
from barnabas.replicated.runtime import Result
from barnabas.server.requests.apis import APIS

REBALANCE_DELAY = 5.0
"""Seconds that a preferred leader must be in sync again before it may lead again."""

STOOD_STILL = 1.0
"""If a timer is later than this many seconds, this process has stalled, and heartbeats may have arrived in time."""

Decision = Result[MetadataRecord, Any]
Decide = Callable[[ControllerState, Any, RequestContext], Decision]

_UNCLEAN_ELECTION_INTERVAL: Final = 300.0
_REGISTRATIONS: Final = (RegisterBrokerRecord, UnregisterBrokerRecord, RegisterControllerRecord)
_MODULES: Final = {
    api_key: import_module(f"barnabas.controller.{served.decided_in}")
    for api_key, served in APIS.items()
    if served.decided_in is not None
}
"""Imported at the start, so that no decision fails because too many files are open."""


class Counts(msgspec.Struct):
    """The decisions of this node as the active controller, since it started."""

    elections: int = 0
    unclean_elections: int = 0
    fenced: int = 0


class FellSilent(msgspec.Struct, frozen=True):
    """This broker was fenced before its session had ended."""

    broker_id: int


class Controller:
    """Times are in seconds on a single clock."""

    def __init__(self, config: ControllerConfig, random: Randomness, new_uuid: Callable[[], bytes]) -> None:
        self.state = ControllerState(config, random, new_uuid)
        self.counts = Counts()
        self.unclean: list[tuple[bytes, int]] = []
        """The partitions of unclean elections, until the driver has logged them."""
        self.balancer = Balancer(config.balancer)
        self._uncommitted: deque[MetadataImage] = deque()
        self._active = False
        self._now = 0.0
        self._balance_at = math.inf
        self._unclean_at = math.inf
        self._tokens_at = math.inf
        self._features_at = math.inf
        self._growth_at = math.inf

    @property
    def image(self) -> MetadataImage:
        """The newest image, which includes uncommitted records."""
        return self.state.image

    @property
    def committed_image(self) -> MetadataImage:
        """The newest image that will never be reverted."""
        return self.state.committed_image

    # -- decide --------------------------------------------------------------------------------------------------

    def handle(self, request: RequestMessage, context: RequestContext, next_offset: int) -> Decision:
        """Decide a request. Its first record would get this offset. Raises `WireError` to refuse it."""
        decide = decision_of(request.API_KEY)
        self._now = context.now
        self.state.next_offset = next_offset
        return decide(self.state, request, context)

    def activate(self, now: float, formatted: Sequence[MetadataRecord] = ()) -> Decision:
        """This node has become the active controller, and everything committed was replayed.

        `formatted` are the records with which the cluster was formatted. Its first leader writes them.
        """
        config = self.state.config
        self._active = True
        self._now = now
        self._balance_at = now + config.leader_imbalance_check_interval if config.leader_rebalance_enable else math.inf
        self._unclean_at = now + _UNCLEAN_ELECTION_INTERVAL
        self._tokens_at = math.inf if config.tokens is None else now + config.tokens.check_interval
        self._features_at = now if self.image.features.levels and overdue_levels(self.state) else math.inf
        self.state.heartbeats.clear()
        self.state.suspicions.clear()
        self.state.loads.clear()
        self.balancer.activate(now)
        for broker in self.image.cluster.brokers.values():
            self.state.heartbeats.inherit(broker.id, broker.fenced, now)
            if not broker.fenced:
                self.state.suspicions.inherit(broker.id, now)
        # A broker whose log reaches the backup's end never fetches the restored snapshot.
        return Result([*self.image.restore_marks(), *bootstrap_records(self.state, formatted)], None)

    def deactivate(self) -> None:
        """This node is no longer the active controller."""
        self._active = False
        self.state.heartbeats.clear()
        self.state.suspicions.clear()
        self._balance_at = self._unclean_at = self._tokens_at = self._features_at = self._growth_at = math.inf
        self.state.loads.clear()
        self.balancer.deactivate()

    def heartbeat_connection_closed(self, broker_id: int, broker_epoch: int, now: float) -> None:
        """The connection with this broker's heartbeats has closed. The broker has the grace period to reconnect."""
        broker = self.image.cluster.broker(broker_id)
        if self._active and broker is not None and broker.epoch == broker_epoch:
            self.state.heartbeats.connection_closed(broker_id, now)

    def next_deadline(self) -> float:
        """The time of the next decision that is due; infinity if there is none."""
        return min(
            self.state.heartbeats.next_deadline(),
            self.state.suspicions.next_deadline(),
            self._balance_at,
            self._unclean_at,
            self._tokens_at,
            self._features_at,
            self._growth_at,
            self.balancer.next_deadline(),
        )

    def handle_deadline(self, now: float, clock_ms: int) -> Decision:
        """Decide one thing that is due now. Called again until nothing is due. `clock_ms` is the time of day."""
        heartbeats = self.state.heartbeats
        if now - max(heartbeats.next_deadline(), self._now) > STOOD_STILL:
            heartbeats.renew(now)
        self._now = now
        if self._features_at <= now:
            self._features_at = math.inf
            return raise_overdue_levels(self.state)
        stale = heartbeats.next_stale(now)
        if stale is not None:
            return Result([*fence(self.state, stale)], None, atomic=False)
        if (silent := self.state.suspicions.next_silent(now)) is not None:
            return self._fence_early(silent, now)
        if self._growth_at <= now:
            self._growth_at = math.inf
            return Result([*added_replicas(self.state, now)], None, atomic=False)
        if self._balance_at <= now:
            waiting = self.state.suspicions.on_probation(now)
            records = [*preferred_elections(self.state, but=waiting)]
            later = min([now + self.state.config.leader_imbalance_check_interval, *waiting.values()])
            self._balance_at = now if len(records) == MAX_ELECTIONS else later
            return Result(records, None, atomic=False)
        if self._unclean_at <= now:
            records = [*unclean_elections(self.state)]
            more = len(records) == MAX_ELECTIONS
            self._unclean_at = now if more else now + _UNCLEAN_ELECTION_INTERVAL
            return Result(records, None, atomic=False)
        if self._tokens_at <= now:
            assert self.state.config.tokens is not None
            ended = [*expired_tokens(self.state, clock_ms)]
            more = len(ended) == MAX_TOKENS
            self._tokens_at = now if more else now + self.state.config.tokens.check_interval
            return Result(ended, None, atomic=False)
        if self.balancer.next_deadline() <= now:
            changes, decision = self.balancer.decide(self.state, now)
            return Result(changes, decision, atomic=False)
        return Result([], None)

    def _fence_early(self, broker_id: int, now: float) -> Decision:
        """An unclean election loses records, so it waits for the whole session."""
        records = [*fence(self.state, broker_id)]
        changes = (each for each in records if isinstance(each, PartitionChangeRecord))
        if any(each.leader_recovery_state == LeaderRecoveryState.RECOVERING for each in changes):
            self.state.suspicions.acquit(broker_id)
            return Result([], None)
        self.state.suspicions.fell_silent(broker_id, now)
        return Result(records, FellSilent(broker_id), atomic=False)

    # -- replay --------------------------------------------------------------------------------------------------

    def replay(self, records: Sequence[MetadataRecord], last_offset: int, epoch: int) -> None:
        """Apply one batch to the newest image."""
        delta = MetadataDelta(self.image)
        if self.image.offset < 0:
            self.state.first_epoch = epoch
        for record in records:
            delta.replay(record)
        if self._active:
            self._follow(records, delta, last_offset)
        was_moving = bool(self.image.topics.moving)
        self.state.image = delta.apply(last_offset, epoch)
        if self._active and was_moving and not self.image.topics.moving:
            self.balancer.moves_ended(self._now)
        self._uncommitted.append(self.state.image)

    def restore(self, image: MetadataImage) -> None:
        """Take over the image of a snapshot, which is committed."""
        self._uncommitted.clear()
        self.state.image = self.state.committed_image = image
        first = image.log_epochs.first
        self.state.first_epoch = image.epoch if first is None else first

    def commit(self, offset: int) -> None:
        """Every batch that ends at this offset or before is committed."""
        while self._uncommitted and self._uncommitted[0].offset <= offset:
            self.state.committed_image = self._uncommitted.popleft()

    def revert(self) -> None:
        """Go back to the committed image."""
        self._uncommitted.clear()
        self.state.image = self.committed_image

    def _follow(self, records: Iterable[MetadataRecord], delta: MetadataDelta, last_offset: int) -> None:
        """Update the state outside the image that the active controller keeps."""
        heartbeats, suspicions = self.state.heartbeats, self.state.suspicions
        for record in records:
            if isinstance(record, _REGISTRATIONS) and overdue_levels(self.state):
                self._features_at = self._now
            match record:
                case RegisterBrokerRecord():
                    heartbeats.register(record.broker_id, record.fenced, self._now)
                    if self.state.young_topics:
                        self._growth_at = self._now
                    if record.fenced:
                        suspicions.forget(record.broker_id)
                    self.state.loads.forget(record.broker_id)
                case UnregisterBrokerRecord():
                    heartbeats.remove(record.broker_id)
                    suspicions.forget(record.broker_id)
                    self.state.loads.forget(record.broker_id)
                case BrokerRegistrationChangeRecord():
                    self._follow_broker(record, last_offset)
                case PartitionChangeRecord():
                    if record.cancelled:
                        self.balancer.move_cancelled((record.topic_id, record.partition_id), self._now)
                    self.counts.elections += record.leader >= 0
                    if record.leader_recovery_state == LeaderRecoveryState.RECOVERING and not record.lossless_epochs:
                        self.counts.unclean_elections += 1
                        self.unclean.append((record.topic_id, record.partition_id))
                case ConfigRecord() if record.name == UNCLEAN_LEADER_ELECTION_ENABLE:
                    self._unclean_at = min(self._unclean_at, self._now)
        soon = self._now + REBALANCE_DELAY
        if self.state.config.leader_rebalance_enable and self._balance_at > soon and _brings_back_a_leader(delta):
            self._balance_at = soon

    def _follow_broker(self, record: BrokerRegistrationChangeRecord, last_offset: int) -> None:
        state = self.state
        if record.fenced != FencingChange.NONE:
            state.heartbeats.fence_changed(record.broker_id, record.fenced == FencingChange.FENCE)
        if record.fenced == FencingChange.FENCE:
            self.counts.fenced += 1
            state.suspicions.fenced(record.broker_id)
        elif record.fenced == FencingChange.UNFENCE:
            state.suspicions.unfenced(record.broker_id, self._now)
        if record.in_controlled_shutdown == ControlledShutdownChange.IN_CONTROLLED_SHUTDOWN:
            state.heartbeats.shutdown_begun(record.broker_id, last_offset)


def decision_of(api_key: ApiKey) -> Decide:
    """The function `handle_API` in the module that the table of APIs names."""
    module = _MODULES.get(api_key)
    if module is None:
        raise LocalProtocolError(f"the controller does not decide {api_key.name}")
    decide: Decide = getattr(module, f"handle_{api_key.name.lower()}")
    return decide


def _brings_back_a_leader(delta: MetadataDelta) -> bool:
    """Whether a preferred leader has come back to an ISR."""
    return any(
        not after.has_preferred_leader
        and after.preferred_leader in after.isr
        and before is not None
        and after.preferred_leader not in before.isr
        for before, after in delta.topics.changes()
    )
