"""Logs that have lost their newest records, or all of them, with a power cut, a file or a disk.

The broker first records how far such a log had got. Unless a power cut explains the loss, it then tells the controller,
which no longer elects the replica. If the replica follows a leader, it gets the records again. If it leads after all,
it goes on after the last offset that it knew, reports the loss, and tells the transaction coordinators.

A log cannot show what a power cut has taken since the last checkpoint. So each log with `write.caching` may have lost
its end if the host has restarted while the broker was running.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from msgspec.structs import replace

from barnabas import system
from barnabas.broker.topics.internal_topics import TRANSACTIONS_TOPIC
from barnabas.metadata.cluster import is_known
from barnabas.metadata.records import DIRECTORY_LOST, SOME_FAILED_DIRECTORY
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.repair_state import LostEnd
from barnabas.storage.log.mending import stand_ins
from barnabas.storage.log.verdict import Findings, Verdict, judge
from barnabas.storage.remote.cut_transactions import open_before

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.log_dirs.assignment_sender import AssignmentSender
    from barnabas.broker.log_dirs.journal import Journal
    from barnabas.broker.partitions.leader import LeaderRole
    from barnabas.broker.partitions.partition import Partition
    from barnabas.metadata.topics import PartitionImage
    from barnabas.protocol.types import TopicIdPartition
    from barnabas.storage.disk.log_directory import LogDirectory
    from barnabas.storage.log.partition_log import PartitionLog
    from barnabas.storage.producers.state import ProducerState

logger = get_logger(__name__)

CONTINUE_AFTER_LOSS: Final = "barnabas.log.continue.after.loss"
CONSENT: Final = f"your consent to a loss, because {CONTINUE_AFTER_LOSS} is false"


class Coordinators(Protocol):
    """`transactions/lost_records.py`"""

    async def report(self, topic: str, index: int, open_ones: Sequence[ProducerState]) -> set[int]: ...

    def end_transactions(
        self, partition: Partition, open_ones: Sequence[ProducerState], then: Callable[[list[ProducerState]], None]
    ) -> None: ...


class LostEnds:
    """Keeps a `LostEnd` for each replica whose log is shorter than it has been.

    The entries are in the log directories' `repair-state`. `record` makes them durable before it tells the controller,
    and before a replica takes the log. A leader forgets its entry only after it has synced its log, so a crash before
    that repeats the steps.
    """

    def __init__(self, context: BrokerContext, assignments: AssignmentSender, journal: Journal) -> None:
        self.coordinators: Coordinators
        """Set by `broker/parts.py`, once the transactions exist."""
        self.journal: Final = journal
        self.may_lose: Final = context.settings.bool(CONTINUE_AFTER_LOSS)
        """Whether a partition may give up records without an operator's consent."""
        self._context: Final = context
        self._logs: Final = context.directories.logs
        self._assignments: Final = assignments
        context.replicas.on_leading.append(self._go_on)
        context.on_delta(lambda *_: self._forget_followers())
        if system.IS_LINUX and not context.environment.boot_id:
            logger.warning("the host's boot id is hidden, so a power cut may go unreported", advice="show /proc/sys")

    def of(self, key: TopicIdPartition) -> LostEnd | None:
        return next(filter(None, (each.repairs.lost_ends.get(key) for each in self._logs.online)), None)

    def obstacle(self, lost: LostEnd) -> str:
        """What its partition waits for, instead of going on without the records."""
        if lost.awaits_disk:
            return f"a directory that is no longer in log.dirs of broker {self._context.broker_id}"
        return "" if self.may_lose else CONSENT

    def add(self, lost: LostEnd) -> None:
        """It is durable after the journal's next save."""
        log = self._log_of(lost.key)
        own = [each for each in self._logs.online if log is not None and each.disk is log.disk]
        self._forget(lost.key)
        for directory in (own or self._logs.online)[:1]:
            directory.repairs.lost_ends[lost.key] = lost

    def _forget(self, key: TopicIdPartition) -> None:
        for directory in self._logs.directories:
            directory.repairs.lost_ends.pop(key, None)
        self.journal.save_soon()

    def _log_of(self, key: TopicIdPartition) -> PartitionLog | None:
        topic = self._context.image().topics.by_id.get(key[0])
        return None if topic is None else self._logs.get(topic.name, key[1])

    # When logs are opened

    async def record_loaded(
        self, directories: Sequence[LogDirectory], earlier_ends: Mapping[TopicIdPartition, int]
    ) -> None:
        """The logs of all these directories are loaded. `earlier_ends` were recorded on the disk with the metadata."""
        logs, topics, me = self._logs, self._context.image().topics, self._context.broker_id
        all_work, ids = all(each.offline is None for each in directories), {each.directory_id for each in directories}
        found: dict[TopicIdPartition, Findings] = {}
        cached = [each.disk for each in directories if self._has_stopped_caching(each)]
        unpowered = [each.disk for each in directories if self._has_lost_power(each)]
        unlisted, flawed, missing = set(), [], dict(logs.missing) if all_work else {}
        for state in topics.hosted_by(me):
            name, directory = (topics.by_id[state.topic_id].name, state.index), state.directory(me)
            log, is_unlisted = logs.get(*name), all_work and is_known(directory) and directory not in ids
            if logs.is_used(*name) or name in self._context.replicas.repairing:
                continue
            if log is not None and log.findings.flaw:
                flawed.append(state.key)
            elif log is not None:
                # A disk may come back after its replacement has taken records.
                is_outdated = log.latest_epoch < state.emptied_epoch and name not in logs.failed_in
                if is_outdated and is_unlisted and me not in state.emptied:
                    unlisted.add(state.key)
                is_torn = log.disk in unpowered and self._may_be_torn(log, state, was_cached=log.disk in cached)
                found[state.key] = replace(log.findings, is_foreign=state.key in unlisted, may_be_torn=is_torn)
            elif name in missing:
                found[state.key] = missing[name]
            elif is_unlisted:
                found[state.key] = Findings(reached=earlier_ends.get(state.key, 0), has_lost_end=True)
                unlisted.add(state.key)
            elif all_work and unpowered:
                config = self._context.replicas.log_config(name[0])  # a durable log syncs its folder before it counts
                found[state.key] = Findings(may_be_torn=config.flush_messages != 1 if cached else not config.syncs)
        await self.record(found, () if any(each.is_new for each in directories) else unlisted)
        await self._assignments.report(flawed, SOME_FAILED_DIRECTORY)
        for name in missing:
            logs.missing.pop(name, None)

    def _has_lost_power(self, directory: LogDirectory) -> bool:
        """Also records this boot, which becomes durable together with the lost ends."""
        before, now = directory.repairs.boot_id, self._context.environment.boot_id
        directory.repairs.boot_id = now
        return not directory.clean and before not in ("", now)

    def _has_stopped_caching(self, directory: LogDirectory) -> bool:
        """After an upgrade, or a change of the node's file. Like the boot, the new default is recorded."""
        before = directory.repairs.was_caching
        directory.repairs.was_caching = self._context.settings.bool("barnabas.log.write.caching")
        return before and not directory.repairs.was_caching

    def _may_be_torn(self, log: PartitionLog, state: PartitionImage, *, was_cached: bool) -> bool:
        """An open transaction also depends on its coordinator's log, which an only replica syncs anyway."""
        if self._logs.directory_of(log).had_corrupt_journal:
            return True
        has_open = len(state.replicas) > 1 and log.producers.unstable.first_open is not None
        configs = [log.config, *([self._context.replicas.log_config(TRANSACTIONS_TOPIC)] if has_open else ())]
        return not all(each.flush_messages == 1 if was_cached else each.syncs for each in configs)

    async def record(
        self, found: Mapping[TopicIdPartition, Findings], unlisted: Collection[TopicIdPartition] = ()
    ) -> None:
        """Act on these verdicts. Afterwards replicas may take the logs, or create them."""
        emptied = [key for key, each in found.items() if judge(each) in (Verdict.INCOMPLETE, Verdict.FOREIGN)]
        for key, findings in found.items():
            state = self._context.image().topics.partition(*key)
            if state is not None and (lost := self._lost_end(state, findings, awaits_disk=key in unlisted)) is not None:
                self.add(lost)
        if count := sum(self.of(key) is not None for key in emptied):
            logger.warning("replicas were lost with their disk, folder or files", replicas=count)
        await self.journal.save()
        await self._assignments.report(emptied, DIRECTORY_LOST)
        for log in filter(None, map(self._log_of, emptied)):
            log.findings = replace(log.findings, has_lost_end=False)

    def _lost_end(self, state: PartitionImage, found: Findings, *, awaits_disk: bool) -> LostEnd | None:
        verdict, known = judge(found), self.of(state.key)
        if known is not None and found.end > known.end and self._context.broker_id in state.emptied:
            return LostEnd(*state.key, found.end, max(known.reached, found.reached), True, False)  # its files are back
        if known is not None:
            end, reached = min(known.end, found.end), max(known.reached, found.reached)
            return replace(known, end=end, reached=reached, is_exact=known.is_exact and not found.may_be_torn)
        if verdict is Verdict.WHOLE or state.blank:
            return None
        is_exact, was_durable = found.last_end is not None, verdict is not Verdict.TORN_TAIL
        return LostEnd(*state.key, found.end, found.reached, is_exact, was_durable, awaits_disk)

    # When replicas take roles

    def _forget_followers(self) -> None:
        """Only those in sync. After a power cut, the metadata may name a leader that has yet to boot."""
        topics, me = self._context.image().topics, self._context.broker_id
        for key in [key for each in self._logs.online for key in each.repairs.lost_ends]:
            state = topics.partition(*key)
            follows = state is not None and me in state.isr and me != state.leader
            if state is None or me not in state.replicas or (follows and not self._in_doubt(state)):
                self._forget(key)

    def _in_doubt(self, state: PartitionImage) -> list[ProducerState]:
        """The transactions that are open since before the last election. Its winner may not live to end them."""
        if (log := self._log_of(state.key)) is None:
            return []
        open_ones = (each for each in log.producers if each.txn_first_offset >= 0) if state.cuts else ()
        return [each for each in open_ones if log.epochs.epoch_for_offset(each.txn_first_offset) < state.cut_epoch]

    def _go_on(self, partition: Partition) -> None:
        """A tiered log has first gone on to the bucket's end. A mirror gets its records from its source again."""
        role, log, image = partition.leader, partition.log, self._context.image()
        state, lost = image.topics.partition(*partition.key), self.of(partition.key)
        if role is None or state is None or partition.error or partition.awaits_bucket:
            return
        unknown = LostEnd(*state.key, log.log_end_offset, log.log_end_offset, False, False)
        if lost is None:  # so no comparison has elected it, and it may lack anything if the election was unclean
            is_unclean = role.followers and state.cuts and state.cut_epoch == state.leader_epoch
            if is_unclean and partition.mirror is None and state.leader_recovery_state:
                self._tell_coordinators(partition, unknown, self._in_doubt(state))
            return
        start = log.log_end_offset if log.config.remote_storage_enable or role.followers else lost.end
        was_in_sync = len(state.isr) + len(state.elr) > 1  # an unclean election, or a claim, leaves it alone in both
        if partition.mirror is None and was_in_sync and (open_ones := self._in_doubt(state)):
            self._tell_coordinators(partition, unknown, open_ones)
        elif partition.mirror is not None or was_in_sync or (start >= lost.reached and lost.is_exact):
            self._finish(partition, lost, ())
        else:
            self._skip(partition, role, lost, start)
            has_synced_them = not role.followers and self._context.replicas.config.syncs_only_replica
            if lost.was_durable or not has_synced_them:
                self._tell_coordinators(partition, lost, open_before(log.producers, start))
            else:
                self._finish(partition, lost, ())

    def _skip(self, partition: Partition, role: LeaderRole, lost: LostEnd, start: int) -> None:
        """Followers learn where an epoch begins from its first batch. So the first lost offset gets one too."""
        log, replicas, end = partition.log, self._context.replicas, max(lost.reached, start)
        is_incomplete = not all(map(self._context.image().cluster.is_active, role.followers))
        why = "no replica that runs has them" if is_incomplete else ""
        self.journal.lose(log, lost.key, max(start, log.log_start_offset), end, is_exact=lost.is_exact, why=why)
        try:
            now_ms = replicas.wall_clock_ms()
            for until in min(log.log_end_offset + 1, end), end:
                for batch in stand_ins(until, (), log.epochs, now_ms) if until > log.log_end_offset else ():
                    partition.append_mirrored(role, batch.view, [batch], replicas.clock(), now_ms)
        except StorageError as error:
            replicas.storage_failed(error)

    def _tell_coordinators(self, partition: Partition, lost: LostEnd, open_ones: Sequence[ProducerState]) -> None:
        self.coordinators.end_transactions(partition, open_ones, partial(self._finish, partition, lost))

    def _finish(self, partition: Partition, lost: LostEnd, aborted: Sequence[ProducerState]) -> None:
        """Nobody may know any more that an aborted transaction had been committed, so its records are in the report."""
        if aborted:
            first = max(min(each.txn_first_offset for each in aborted), partition.log.log_start_offset)
            end = max(first, lost.end) if lost.is_exact else first
            self.journal.lose(partition.log, lost.key, first, end, is_exact=lost.is_exact)
        self._context.replicas.flusher.sync_then(partition, lambda: None if partition.error else self._forget(lost.key))
