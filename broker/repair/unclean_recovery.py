"""Finds a leader for a partition of which no running replica is known to be complete (KIP-966's unclean recovery).

Each replica asks all others where their logs end, and the best one asks the controller for an unclean election. It
first takes over their log start offset, so that deleted records stay deleted, and what they know of the lost end, so
that it skips those offsets and reports them. `rules.py` says whether the replicas wait for one that does not
respond, and how long. If that one has more records, and they may be committed, it quarantines them (`latecomers.py`).
"""

from __future__ import annotations

from contextlib import suppress
from math import inf
from typing import TYPE_CHECKING, Final

import trio

from barnabas.broker.channels.controller_channel import ControllerUnavailable
from barnabas.broker.repair import rules
from barnabas.metadata.records import LeaderRecoveryState
from barnabas.metadata.replication_defaults import min_in_sync
from barnabas.protocol.messages.alter_partition import AlterPartitionRequest
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.log_dirs.lost_ends import LostEnds
    from barnabas.broker.repair.replica_reader import ReplicaReader
    from barnabas.metadata.image import MetadataImage
    from barnabas.metadata.topics import PartitionImage
    from barnabas.protocol.messages.read_replica import ReadReplicaResponse

logger = get_logger(__name__)

_PAUSE: Final = 1.0
_SETTLE_SECONDS: Final = 30.0
_AT_ONCE: Final = 64


class _Leaderless:
    """A partition, for as long as it keeps its leader epoch."""

    def __init__(self, state: PartitionImage) -> None:
        self.state = state
        self.since = trio.current_time()
        """`barnabas.unclean.recovery.timeout.ms` counts from here."""
        self.waits_for = ""
        self.is_forced = False
        """Whether an operator has accepted a loss, so that nothing is waited for."""


class UncleanRecovery:
    """Compares the logs of each leaderless partition, in rounds, on every broker that has a replica.

    The brokers need not agree: the controller checks the epochs in a claim, so only one claim succeeds. The winner
    makes its `LostEnd` durable before it claims, so that it reports the loss even after a crash.
    """

    def __init__(self, context: BrokerContext, ends: LostEnds, reader: ReplicaReader) -> None:
        self.waiting: dict[tuple[str, int], _Leaderless] = {}
        """By topic and partition. An entry keeps its timer and its `is_forced` while the leader epoch stays the same.
        """
        self._timeout: Final = context.settings.seconds("barnabas.unclean.recovery.timeout.ms")
        self._context: Final = context
        self._ends: Final = ends
        self._reader: Final = reader

    def force(self, topic: str) -> None:
        """The topic's partitions stop waiting."""
        for partition in (each for name, each in self.waiting.items() if name[0] == topic):
            partition.is_forced, partition.waits_for = True, ""

    async def settled(self) -> None:
        """Returns when each partition has its leader, or waits for somebody. A controller may be away for longer."""
        with trio.move_on_after(_SETTLE_SECONDS):
            while names := self._wanted(self._context.image()):
                if all(name in self.waiting and self.waiting[name].waits_for for name in names):
                    return
                await trio.sleep(_PAUSE / 20)

    def _wanted(self, image: MetadataImage) -> dict[tuple[str, int], PartitionImage]:
        me, held_back = self._context.broker_id, self._context.replicas.held_back
        return {
            (image.topics.by_id[state.topic_id].name, state.index): state
            for state in (image.topics.without_leader_on(me) if image.cluster.is_active(me) else ())
            if not state.isr and me not in state.lost_replicas and me not in state.elr and state.key not in held_back
        }

    async def run(self) -> None:
        while True:
            image, known, self.waiting = self._context.image(), self.waiting, {}
            for name, state in self._wanted(image).items():
                is_same = name in known and known[name].state.leader_epoch == state.leader_epoch
                self.waiting[name] = known[name] if is_same else _Leaderless(state)
                self.waiting[name].state = state
            partitions = list(self.waiting.items())
            for first in range(0, len(partitions), _AT_ONCE):
                won: list[tuple[PartitionImage, bool]] = []
                async with trio.open_nursery() as nursery:
                    for (topic, _), partition in partitions[first : first + _AT_ONCE]:
                        nursery.start_soon(self._compare, topic, partition, won)
                if won:
                    await self._ends.journal.save()
                    await self._claim(won)
            with trio.move_on_after(_PAUSE if partitions else inf):
                await self._wait_for_news(image)

    async def _wait_for_news(self, seen: MetadataImage) -> None:
        await self._context.cache.wait_until(lambda it: it.topics is not seen.topics or it.cluster is not seen.cluster)

    async def _compare(self, topic: str, partition: _Leaderless, won: list[tuple[PartitionImage, bool]]) -> None:
        """If this broker wins, `won` gets the partition, and whether its election is lossless."""
        context, state, image = self._context, partition.state, self._context.image()
        has_waited = trio.current_time() >= partition.since + self._timeout
        away = [f"broker {each}" for each in state.replicas if not image.cluster.is_active(each)]
        config = context.replicas.log_config(topic)
        may_be_lossless = config.syncs and any(map(image.cluster.is_active, filter(state.counts_on, state.replicas)))
        must_wait = away and not (has_waited or partition.is_forced or may_be_lossless)
        if image.topics.partition(*state.key) is not state or must_wait:
            partition.waits_for = " and ".join(away)
            return
        min_isr = min_in_sync(config.min_insync_replicas, state.replicas, state.adding_replicas)
        responses: dict[int, ReadReplicaResponse] = {}
        for each in state.replicas:
            if each not in state.lost_replicas and (response := await self._reader.ask(each, state.key)) is not None:
                responses[each] = response
        obstacle = rules.obstacle(state, responses, min_isr, has_waited=has_waited, may_lose=self._ends.may_lose)
        partition.waits_for = "" if partition.is_forced else obstacle
        is_current = context.image().topics.partition(*state.key) is state
        is_best = bool(responses) and rules.best_log(state, responses) == context.broker_id
        if is_current and is_best and not partition.waits_for:
            if not self._starts_at(state, rules.deleted_below(state, responses)):
                return
            is_lossless = rules.is_lossless(state, responses)
            if not is_lossless and (absent := [each for each in state.replicas if each not in responses]):
                logger.warning("a replica leads without others", topic=topic, partition=state.index, absent=absent)
            self._ends.add(rules.lost_end(state, responses, min_isr))
            won.append((state, is_lossless))

    def _starts_at(self, state: PartitionImage, start: int) -> bool:
        """If not, the log's start moves there, and a later round finds that durable."""
        replicas = self._context.replicas
        replica = replicas.by_id.get(state.topic_id, {}).get(state.index)
        if replica is None or replica.error or replica.log.log_start_offset >= start:
            return True
        replica.append_as_follower(None, start, replicas.wall_clock_ms())  # only committed records are ever deleted
        replicas.log_starts.move_to(replica, start)
        return False

    async def _claim(self, won: list[tuple[PartitionImage, bool]]) -> None:
        """The result comes with the metadata log. A partition that still has no leader gets another round."""
        new, context = AlterPartitionRequest, self._context
        request = new(broker_id=context.broker_id, broker_epoch=context.broker_epoch())
        for state, is_lossless in won:
            claim = new.PartitionData(
                partition_index=state.index,
                leader_epoch=state.leader_epoch,
                new_isr_with_epochs=[new.BrokerState(broker_id=request.broker_id, broker_epoch=request.broker_epoch)],
                leader_recovery_state=LeaderRecoveryState.RECOVERING,
                partition_epoch=state.partition_epoch,
                is_lossless=is_lossless,
            )
            request.topics.append(new.TopicData(topic_id=state.topic_id, partitions=[claim]))
        with suppress(ControllerUnavailable):
            await context.controller.send(request)
