"""Repairs one replica whose log has corruption or gaps: the shell of `rules.py`.

Each step changes the files once, and then opens the log again. So the next step follows from the disk alone, also after
a crash.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

import trio

from barnabas.broker.log_dirs.lost_ends import CONSENT
from barnabas.broker.repair.replica_reader import NO_END, ReadReplica, ReplicaReader
from barnabas.broker.repair.rules import Action, Step, others_by_rank, others_in_repair, step_for
from barnabas.metadata.records import DIRECTORY_LOST, NO_LEADER, SOME_FAILED_DIRECTORY
from barnabas.protocol.messages.read_replica import ReadReplicaResponse
from barnabas.protocol.records.batch import iter_batches
from barnabas.runtime.logging import get_logger
from barnabas.runtime.steps import take_steps
from barnabas.storage.compaction.missed import may_patch
from barnabas.storage.disk.folder_names import SECOND
from barnabas.storage.disk.repair_state import Quarantined
from barnabas.storage.disk.waiting import retrying
from barnabas.storage.log.mending import QUARANTINE_SUFFIX, Patch, open_transactions, prepare_giving_up, salvage
from barnabas.storage.log.verdict import Corruption, Gap
from barnabas.storage.segments.segment import MAX_RELATIVE_OFFSET

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.log_dirs.wiring import LogDirs
    from barnabas.metadata.topics import PartitionImage
    from barnabas.storage.log.partition_log import PartitionLog
    from barnabas.storage.producers.state import ProducerState
    from barnabas.storage.segments.segment import Segment

logger = get_logger(__name__)

T = TypeVar("T")

_COORDINATOR_SECONDS: Final = 10.0


class Waits(Exception):
    """The repair cannot go on now. The text says what it waits for."""


class Gone(Exception):
    """The replica was removed, or its log directory has failed."""


class ReplicaRepair:
    """One replica's repair: `leave`, and then `step` until it returns True.

    - The replica stops serving only when the metadata shows that the controller no longer counts on it.
    - Each step turns a corrupt segment into sound batches and gaps, or deals with the first gap.
    - The replica may be deleted during any wait. So `state` is checked before and after all work in a thread.

    Its methods raise Waits, Gone, StorageError and CorruptRecords.
    """

    def __init__(
        self,
        context: BrokerContext,
        log_dirs: LogDirs,
        reader: ReplicaReader,
        log: PartitionLog,
        bucket: ReadReplica | None,
    ) -> None:
        self.log = log
        """Replaced each time that a step opens the log again."""
        self.key: Final = (log.topic_id, log.partition)
        self.name: Final = (log.topic, log.partition)
        self.problem: Final = log.findings.flaw or ""
        """The flaw with which the repair began, for DescribeLogDirs."""
        self.waits_for = ""
        """The text of the last `Waits`, or empty while the repair makes progress."""
        self.is_forced = False
        """Whether a user has given up the records that no replica or bucket supplies now."""
        self._context: Final = context
        self._replicas: Final = context.replicas
        self._log_dirs: Final = log_dirs
        self._journal: Final = log_dirs.journal
        self._reader: Final = reader
        self._bucket: Final = bucket
        self._me: Final = context.broker_id
        self._wait_deadline: Final = trio.current_time() + context.replicas.config.replica_lag_time_max
        """Until then, this replica keeps serving while another one of the partition is in repair."""

    def state(self) -> PartitionImage:
        state = self._context.image().topics.partition(*self.key)
        if state is None or self._me not in state.replicas or self._replicas.logs.get(*self.name) is not self.log:
            raise Gone
        return state

    async def _in_thread(self, work: Callable[[], T]) -> T:
        self.state()
        result = await self._context.threads(work)
        self.state()
        return result

    def _check_room(self, size: int) -> None:
        if not self._replicas.disk_space.has_room(self.log.disk, size):
            raise Waits(f"room for {size} bytes in {self.log.disk.directory}")

    def corrupt_segment(self) -> Segment | None:
        base = -1 if self.log.findings.corruption is None else self.log.findings.corruption.base_offset
        return next((each for each in self.log.segments if each.base_offset == base), None)

    # Before the steps

    async def leave(self) -> None:
        """Stop serving. As long as a repair could not end, a replica that still serves is better than none."""
        if self.log.is_open and not self.is_forced:
            await self._check_prospects(self.state())
        self._replicas.repairing.add(self.name)
        await self._log_dirs.assignments.report([self.key], SOME_FAILED_DIRECTORY)
        await self._context.cache.wait_until(lambda _: self._me in self.state().lost_replicas)
        self._replicas.withdraw(self.log)
        await self._context.threads.wait_for_all()

    async def _check_prospects(self, state: PartitionImage) -> None:
        if (segment := self.corrupt_segment()) is not None:
            self._check_room(segment.size)
        if (others := others_in_repair(state, self._me)) and trio.current_time() < self._wait_deadline:
            raise Waits(f"the repair on broker {others[0]}")
        if len(state.replicas) == 1 and not self._log_dirs.ends.may_lose:
            raise Waits(CONSENT)
        for other in others_by_rank(state, self._me):
            if await self._reader.ask(other, self.key) is None:
                raise Waits(f"broker {other}")
            if other in state.isr:
                break

    # The steps

    async def step(self) -> bool:
        """Returns whether the replica can be used again."""
        corruption = self.log.findings.corruption
        if corruption is not None:
            await self._salvage(corruption)
        elif await self._fill(self.log.findings.gaps[0]):
            return True
        await self._reload()
        if self.log.is_open:
            await self._log_dirs.ends.record({self.key: self.log.findings})
        return self.log.findings.flaw is None

    async def _reload(self, corruption: Corruption | None = None) -> None:
        replicas = self._replicas
        self.state()
        load = replicas.logs.plan_reload(self.log, replicas.log_config(self.log.topic), replicas.wall_clock_ms())
        load.uploaded = self._log_dirs.ownership.uploaded(*self.name, load.config)
        reloaded = await self._in_thread(partial(load.run, corruption))

        def take() -> None:
            self.state()
            replicas.logs.reloaded(reloaded)
            self.log = reloaded

        await take_steps(self._context.threads, retrying(take))
        for message in self.log.recovery_messages:
            logger.info("log repaired", topic=self.log.topic, partition=self.log.partition, what=message)

    async def _salvage(self, corruption: Corruption) -> None:
        await self._reload(corruption)
        if (segment := self.corrupt_segment()) is None:
            return
        if self.is_forced and not self._replicas.disk_space.has_room(self.log.disk, segment.size):
            await self._in_thread(segment.remove)
        else:
            self._check_room(segment.size)
            await self._journal.keep(
                self._replicas.logs.directory_of(self.log), Quarantined(*self.key, segment.log_path + QUARANTINE_SUFFIX)
            )
            portions = salvage(self.log, segment, corruption.position)
            while await self._in_thread(lambda: next(portions, False)):
                pass

    async def _fill(self, gap: Gap) -> bool:
        """Returns whether the whole log was quarantined instead.

        Replicas compact at different times, so a mix of two logs could lose a tombstone or a transaction's marker.
        """
        gap = Gap(gap.start, min(gap.end, gap.start + MAX_RELATIVE_OFFSET // 2))
        sources: dict[str, ReadReplica] = {
            f"broker {each}": partial(self._reader.ask, each, self.key)
            for each in others_by_rank(self.state(), self._me)
        }
        if self._bucket is not None:
            sources["the bucket"] = self._bucket
        responses: dict[str, ReadReplicaResponse | None] = {}
        for name, read_from in sources.items():
            responses[name] = response = await self._read(read_from, gap)
            if response is not None and not response.is_missing:
                break
        step = step_for(gap, responses, may_lose=self._log_dirs.ends.may_lose, is_forced=self.is_forced)
        source = responses[step.who] if step.action is Action.COPY and not self.is_forced else None
        if source is not None and not may_patch(self.log, source.removed_below, gap.start):
            step = Step(Action.WAIT, gap.end, "a leader and room to copy it whole, or a deleted key could return")
        if (self.log.config.compact or step.action in (Action.GIVE_UP, Action.WAIT)) and await self._begin_anew():
            return True
        match step.action:
            case Action.WAIT:
                raise Waits(step.who)
            case Action.COPY:
                await self._copy(gap, step.who, sources[step.who])
            case Action.TRIM:
                await self._start_at(step.end)
            case Action.GIVE_UP:
                await self._give_up(Gap(gap.start, step.end))
        return False

    async def _read(self, read_from: ReadReplica, gap: Gap) -> ReadReplicaResponse | None:
        """Two logs have the same record where they have the same leader epoch. The response ends with the gap."""
        response = await read_from(gap.start)
        if response is None:
            return None
        batches = [each for each in iter_batches(response.batches) if each.base_offset < gap.end]
        if not all(each.verify_crc() for each in batches):
            return None
        epoch_at = self.log.epochs.epoch_for_offset
        if any(epoch_at(each.last_offset) not in (-1, each.leader_epoch) for each in batches if each.leader_epoch >= 0):
            return ReadReplicaResponse(is_missing=True, next_offset=NO_END)
        response.batches = response.batches[: sum(each.size for each in batches)]
        response.next_offset = min(response.next_offset, gap.end)
        return response

    async def _copy(self, gap: Gap, name: str, read_from: ReadReplica) -> None:
        """One segment of it."""
        patch, offset = None, gap.start
        while offset < gap.end and (patch is None or patch.segment.size < min(self.log.config.segment_bytes, 1 << 30)):
            response = await self._read(read_from, Gap(offset, gap.end))
            if response is None or response.is_missing:
                break
            if not self._replicas.disk_space.may_write(
                self.log.disk, len(response.batches), self._replicas.clock(), by_client=True
            ):
                name = f"room in {self.log.disk.directory}"
                break
            batches = list(iter_batches(response.batches))
            if patch is None:
                first = min([offset, *(each.base_offset for each in batches[:1])])  # the log may start within a batch
                patch = await self._in_thread(partial(Patch, self.log, first))
            await self._in_thread(partial(patch.add, batches))
            offset = response.next_offset
        if patch is None:
            raise Waits(name)
        for work in partial(patch.skip_to, offset), patch.seal, patch.commit:
            await self._in_thread(work)
        logger.info("records copied again", log=self.log.directory, start=gap.start, end=offset, source=name)

    async def _start_at(self, offset: int) -> None:
        self.state()
        self._replicas.logs.decide_start(self.log, offset)
        for error in await self._in_thread(self._replicas.logs.prepare_start_checkpoint([self.log]).run):
            raise error

    async def _give_up(self, gap: Gap) -> None:
        """The loss is on disk before its evidence goes. The log keeps its start, or else consumers would reset."""
        open_ones = await self._in_thread(partial(open_transactions, self.log, gap.start))
        committed: list[ProducerState] = []
        with trio.move_on_after(_COORDINATOR_SECONDS) as waiting:
            ids = await self._log_dirs.ends.coordinators.report(*self.name, open_ones)
            committed = [each for each in open_ones if each.producer_id in ids]
        if waiting.cancelled_caught and not self.is_forced:
            raise Waits("the transaction coordinators")
        patch, start = await self._in_thread(partial(prepare_giving_up, self.log, gap, committed))
        self._journal.lose(self.log, self.key, max(start, self.log.log_start_offset), gap.end)
        await self._journal.save()
        await self._in_thread(patch.commit)

    async def _begin_anew(self) -> bool:
        """Quarantine the log and follow the leader from its start, if all of the leader's log passes its check."""
        state, replicas = self.state(), self._replicas
        if state.leader in (NO_LEADER, self._me) or self.key in replicas.held_back:
            return False
        ask = partial(self._reader.ask, state.leader, self.key, checks_only=True)
        if not replicas.disk_space.has_room(self.log.disk, self.log.size) or (extent := await ask()) is None:
            return False
        offset = max(extent.log_start_offset, min(self.log.local_start_offset, self.log.findings.gaps[0].start))
        while offset < extent.log_end_offset:
            if (response := await ask(offset)) is None or response.is_missing:
                return False
            offset = response.next_offset
        if self.state().leader_epoch != state.leader_epoch:
            raise Waits("the new leader")
        await self._log_dirs.assignments.report([self.key], DIRECTORY_LOST)
        self.state()
        directory = replicas.logs.directory_of(self.log)
        replicas.logs.prefer(*self.name, directory)
        await self._journal.keep(directory, Quarantined(*self.key, replicas.logs.make_stray(self.log, SECOND)))
        return True
