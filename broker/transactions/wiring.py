"""Puts together the transactions of a broker: coordinators, the markers that they order, and the questions of partition
leaders. The state machine is imported when it is first needed.

    producer ──► coordinator (`coordinators`) ──► markers (`sender`) ──► leaders of partitions (`write_markers`)
    producer ──► leader of a partition ──► `verification` ──► `questions` ──► coordinator (`ask_here`)
    a partition that has lost records ──► `losses` ──► all coordinators
    a backup ──► `hold`, which delays the commits on their way to the coordinators
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.broker.context import BrokerContext
from barnabas.broker.coordinators.coordinators import Coordinators
from barnabas.broker.coordinators.kinds import transaction_kind
from barnabas.broker.produce.producer_ids import ProducerIds
from barnabas.broker.transactions.commit_hold import CommitHold
from barnabas.broker.transactions.lost_records import LostRecords
from barnabas.broker.transactions.marker_sender import MarkerSender
from barnabas.broker.transactions.verification import TransactionVerification, VerificationConfig
from barnabas.broker.transactions.verification_requests import TransactionQuestions
from barnabas.metadata.features import TRANSACTION_VERSION
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.runtime import Result
from barnabas.replicated.transactions.marker_queue import NO_LEADER
from barnabas.server.configs.reconfiguration import VERIFICATION, named

if TYPE_CHECKING:
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.replicated.records import TransactionEnd
    from barnabas.replicated.responses import Waiter
    from barnabas.replicated.transactions.machine import TransactionCoordinator
    from barnabas.replicated.transactions.marker_order import MarkerOrder

_LONGEST_WAIT_FOR_MARKERS: Final = 0.5
"""Seconds. The outcome is settled, so a partition that is offline must not hold the response."""


class Transactions:
    def __init__(self, context: BrokerContext, groups: Coordinators[GroupCoordinator]) -> None:
        """Set `sender.write_here` and `questions.ask_here` before use. They are handlers of this broker."""
        settings, cache, replicas, spawn = context.settings, context.cache, context.replicas, context.spawn
        broker_id, peers = context.broker_id, context.channels_to_brokers("transactions")
        self._cache: Final = cache
        self._groups: Final = groups
        self._replicas: Final = replicas
        self._after_markers: Final[dict[str, Callable[[], None]]] = {}
        self.producer_ids: Final = ProducerIds(context.controller, broker_id, context.broker_epoch, spawn)
        self.sender: Final = MarkerSender(
            broker_id,
            self._leader_of,
            context.channels_to_brokers("markers"),  # questions must not wait until markers are replicated
            background=replicas.background,
            timers=replicas.timers,
            clock=replicas.clock,
            spawn=spawn,
        )
        self.sender.complete = self._complete
        self.coordinators: Final[Coordinators[TransactionCoordinator]] = Coordinators(
            transaction_kind(
                settings,
                self.sender,
                lambda: cache.image.features.level(TRANSACTION_VERSION),
                self.producer_ids.take,
                context.expiry.at,
            ),
            replicas,
            spawn=spawn,
            threads=context.threads,
        )
        self.hold: Final = CommitHold(self.coordinators, replicas.timers, replicas.clock, replicas.wall_clock_ms)
        self.losses: Final = LostRecords(context, self.sender, self.coordinators.paused)
        self.questions: Final = TransactionQuestions(
            broker_id, self._coordinator_of, peers, background=replicas.background, spawn=spawn
        )
        self.verification: Final = TransactionVerification(
            self.questions,
            VerificationConfig(
                enabled=settings.bool(VERIFICATION),
                retry_backoff=settings.seconds("add.partitions.to.txn.retry.backoff.ms"),
                retry_timeout=settings.seconds("add.partitions.to.txn.retry.backoff.max.ms"),
            ),
            timers=replicas.timers,
            clock=replicas.clock,
            wall_clock_ms=replicas.wall_clock_ms,
        )
        context.on_delta(self._apply_delta)
        enable = self.verification.enable
        context.changeable.add(named(VERIFICATION), lambda new: partial(enable, new.bool(VERIFICATION)))

    def _apply_delta(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """The image has changed to `image`, and the replicas and groups on this broker are up to date with it."""
        self.coordinators.apply_delta(delta, image)
        self.sender.leaders_changed()
        self.hold.coordinators_changed()

    # Lookups

    def _leader_of(self, topic: str, index: int) -> int | None:
        """See `LeaderOf`. A partition that is not in the image was deleted, because a coordinator's image has every
        partition that its log names.
        """
        known = self._cache.image.topics.by_name(topic)
        partition = None if known is None else known.partitions.get(index)
        return None if partition is None else partition.leader

    def _coordinator_of(self, transactional_id: str) -> int | None:
        coordinators = self.coordinators
        leader = self._leader_of(coordinators.topic, coordinators.partition_for(transactional_id))
        return None if leader == NO_LEADER else leader

    # Messages between the parts

    def after_markers(self, transactional_id: str, reply: Callable[[], None]) -> None:
        """A coordinator with one replica responds to EndTxn once the markers are on disk (`replicas/appends.py`).

        Otherwise the producer's next transaction would meet CONCURRENT_TRANSACTIONS, and back off for longer.
        """
        if transactional_id in self._after_markers or not self._is_ending_alone(transactional_id):
            reply()
            return

        def release() -> None:
            timer.cancel()
            del self._after_markers[transactional_id]
            reply()

        timer = self._replicas.timers.call_at(self._replicas.clock() + _LONGEST_WAIT_FOR_MARKERS, release)
        self._after_markers[transactional_id] = release

    def after_sync(self, transactional_id: str, waiter: Waiter) -> None:
        """A new producer has taken over the id. Even with `write.caching`, it hears so only when that is on this disk.

        Otherwise the producer before it could go on after a power cut (`handle_lost_state`).
        """
        coordinators = self.coordinators
        try:
            partition = self._replicas.find(coordinators.topic, coordinators.partition_for(transactional_id))
        except WireError:
            waiter.fail(WireError(ErrorCode.NOT_COORDINATOR))
            return

        def synced() -> None:
            if partition.error:
                waiter.fail(WireError(ErrorCode.NOT_COORDINATOR))
            else:
                waiter.reply(None)

        if partition.log.config.syncs:  # so it is committed only on disk
            waiter.reply(None)
        else:
            self._replicas.flusher.durable_then(partition, synced)

    def _is_ending_alone(self, transactional_id: str) -> bool:
        coordinators = self.coordinators
        try:
            found = coordinators.shard(transactional_id).machine.get(transactional_id)
            leader = self._replicas.find(coordinators.topic, coordinators.partition_for(transactional_id)).leader
        except WireError:
            return False
        return found is not None and found.state.is_prepared and leader is not None and not leader.followers

    def _complete(self, order: MarkerOrder, waiter: Waiter) -> None:
        """Every partition has its marker."""
        try:
            shard = self.coordinators.shard_at(order.shard)
        except WireError as error:
            waiter.fail(error)
            return
        if shard.leader_epoch == order.coordinator_epoch:
            shard.submit(lambda machine, _, now_ms: machine.handle_markers_written(order, waiter, now_ms), waiter)
            self.hold.markers_written(order.transactional_id)
        if release := self._after_markers.get(order.transactional_id):
            release()

    def end_in_groups(self, partition: int, end: TransactionEnd, waiter: Waiter) -> None:
        """See `EndInGroups`."""
        try:
            shard = self._groups.shard_at(partition)
        except WireError as error:
            waiter.fail(error)
        else:
            shard.submit(lambda *_: Result([end], [(waiter, None)]), waiter)
