"""Runs a repair for each corrupt replica, until it ends or keeps failing."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from threading import get_ident
from typing import TYPE_CHECKING, Final

import trio
from msgspec.structs import replace

from barnabas.backoff import ExponentialBackoff
from barnabas.broker.repair.replica_reader import ReadReplica, ReplicaReader
from barnabas.broker.repair.replica_repair import Gone, ReplicaRepair, Waits
from barnabas.broker.repair.scrubber import Scrubber
from barnabas.broker.repair.unclean_recovery import UncleanRecovery
from barnabas.broker.replicas.metadata_changes import ReplicaChanges
from barnabas.metadata.delta import MetadataDelta
from barnabas.protocol.messages.describe_log_dirs import DescribeLogDirsResponse
from barnabas.protocol.records.batch import CorruptRecords
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.log.verdict import Corruption
from barnabas.storage.segments.checked_batches import CorruptBatch

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.log_dirs.wiring import LogDirs
    from barnabas.storage.log.partition_log import PartitionLog

logger = get_logger(__name__)

_AT_ONCE: Final = 4
_FIRST_PAUSE: Final = 0.1
_LONGEST_PAUSE: Final = 2.0
_MAX_TRIES: Final = 5
_HOUR: Final = 3600.0
_NO_LEADER: Final = "no replica is known to be complete"
_A_PERSON: Final = f"a sound disk, because {_MAX_TRIES} tries have failed"


class Repairs:
    """Starts a `ReplicaRepair` when a log reports corruption, and gives the log back to the replica manager afterwards.

    A partition has at most one repair. Nothing here is durable: after a restart, recovery, a reader or the scrubber
    finds what is still corrupt. `bucket_of` returns a reader of a tiered log's remote segments.
    """

    def __init__(
        self, context: BrokerContext, log_dirs: LogDirs, bucket_of: Callable[[PartitionLog], ReadReplica] | None
    ) -> None:
        self._context: Final = context
        self._replicas: Final = context.replicas
        self._log_dirs: Final = log_dirs
        self._bucket_of: Final = bucket_of
        self.reader: Final = ReplicaReader(context, log_dirs.ends)
        self.recovery: Final = UncleanRecovery(context, log_dirs.ends, self.reader)
        self._running: Final[dict[tuple[str, int], ReplicaRepair]] = {}
        """By topic and partition, including the repairs that wait."""
        self._tries: Final[defaultdict[tuple[str, int], list[tuple[str | None, float]]]] = defaultdict(list)
        """The flaw and the time of each recent step. It outlives a repair, to catch a disk that corrupts it again."""
        self._turns: Final = trio.CapacityLimiter(_AT_ONCE)
        """Limits the steps that run at once. A repair holds no turn during the pause before its next try."""
        self._repaired = 0
        thread, token = get_ident(), trio.lowlevel.current_trio_token()
        context.replicas.logs.on_corruption = lambda log: (
            self._begin(log) if get_ident() == thread else token.run_sync_soon(self._begin, log)
        )
        self._begun, self._to_run = trio.open_memory_channel[ReplicaRepair](float("inf"))
        """Repairs that have begun wait here until the broker serves."""
        for task in self._run_all, self.recovery.run, Scrubber(context, log_dirs.journal).run:
            context.while_serving(task)
        metrics = context.metrics
        metrics.gauge(
            "barnabas_damaged_replicas",
            "Replicas here that are corrupt, and whose repair waits",
            lambda: sum(bool(each.waits_for) for each in self.described() if each.problem != _NO_LEADER),
        )
        metrics.counter(
            "barnabas_repaired_replicas_total", "Repairs of replicas that have ended", lambda: self._repaired
        )

    def described(self) -> Iterator[DescribeLogDirsResponse.Repair]:
        new = DescribeLogDirsResponse.Repair
        for (topic, index), each in self._running.items():
            yield new(topic=topic, partition=index, problem=each.problem, waits_for=each.waits_for)
        for (topic, index), it in self.recovery.waiting.items():
            problem = "its newest records are missing" if self._context.broker_id in it.state.emptied else _NO_LEADER
            yield new(topic=topic, partition=index, problem=problem, waits_for=it.waits_for)

    def try_again(self, topic: str, *, accepts_loss: bool) -> None:
        for repair in (each for each in self._running.values() if each.log.topic == topic):
            self._tries.pop(repair.name, None)
            repair.waits_for = ""
            repair.is_forced |= accepts_loss
        if accepts_loss:
            self.recovery.force(topic)

    def _begin(self, log: PartitionLog) -> None:
        name = (log.topic, log.partition)
        if name not in self._running and self._replicas.logs.get(*name) is log:
            logger.warning(
                "a replica is corrupt", directory=log.disk.directory, log=log.directory, reason=log.findings.flaw
            )
            bucket = self._bucket_of(log) if self._bucket_of is not None and log.config.remote_storage_enable else None
            repair = self._running[name] = ReplicaRepair(self._context, self._log_dirs, self.reader, log, bucket)
            self._begun.send_nowait(repair)

    async def _run_all(self) -> None:
        async for repair in self._to_run:
            self._context.spawn(self._run, repair)

    async def _run(self, repair: ReplicaRepair) -> None:
        replicas, backoff = self._replicas, ExponentialBackoff(_FIRST_PAUSE, _LONGEST_PAUSE)
        try:
            while not await self._try(repair):  # noqa: ASYNC110 - a retry
                await trio.sleep(backoff.next())
            self._repaired += 1
            logger.warning("a corrupt replica is used again", log=repair.log.directory)
        except Gone:
            if replicas.logs.get(*repair.name) is repair.log and not replicas.logs.is_used(*repair.name):
                replicas.drop(repair.log, keeps_files=repair.key in replicas.held_back)
        del self._running[repair.name]
        replicas.repairing.discard(repair.name)
        image = self._context.image()
        topic = image.topics.by_name(repair.log.topic)  # it may be a new topic with the same name
        state = None if topic is None else topic.partitions.get(repair.log.partition)
        if state is not None and not replicas.logs.is_used(*repair.name) and self._context.lifecycle.failure is None:
            ReplicaChanges(replicas, MetadataDelta(image), image).take_again(state)

    async def _try(self, repair: ReplicaRepair) -> bool:
        """Returns whether the repair has ended. Raises Gone."""
        repair.state()
        log, corruption = repair.log, repair.log.findings.corruption
        if log.is_open and corruption is not None and corruption.base_offset >= 0 and repair.corrupt_segment() is None:
            log.findings = replace(log.findings, corruption=None)  # retention has deleted it meanwhile
            return True
        try:
            if repair.log.is_open or repair.name not in self._replicas.repairing:
                if repair.log.is_open:
                    self._check_tries(repair)
                await repair.leave()
            while not await self._step(repair):
                repair.waits_for = ""
        except Waits as what:
            if str(what) != repair.waits_for:
                logger.warning("the repair of a replica waits", log=repair.log.directory, waits_for=str(what))
            repair.waits_for = str(what)
            return False
        return True

    async def _step(self, repair: ReplicaRepair) -> bool:
        self._check_tries(repair)
        is_done, flaw = False, repair.log.findings.flaw
        try:
            async with self._turns:
                is_done = await repair.step()
        except CorruptRecords as error:
            repair.log.mark_corrupt(Corruption(str(error), error.path if isinstance(error, CorruptBatch) else ""))
        except StorageError as error:
            self._replicas.storage_failed(error)
            if error.is_shortage:
                raise Waits("free memory or file descriptors") from None
        self._tries[repair.name].append((flaw, trio.current_time()))
        return is_done

    def _check_tries(self, repair: ReplicaRepair) -> None:
        """The same flaw comes back if the disk keeps changing what is written, or if a step does not mend it."""
        tries = self._tries[repair.name]
        tries[:] = [(flaw, at) for flaw, at in tries if at > trio.current_time() - _HOUR]
        if repair.waits_for == _A_PERSON or sum(flaw == repair.log.findings.flaw for flaw, _ in tries) >= _MAX_TRIES:
            raise Waits(_A_PERSON)
