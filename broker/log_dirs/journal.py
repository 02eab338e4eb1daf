"""Keeps the `repair-state` of all log directories: the losses to report, and the quarantined files."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING, Final

import trio

from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.repair_state import REPAIR_STATE, Loss, Quarantined

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.protocol.types import TopicIdPartition
    from barnabas.storage.disk.log_directory import LogDirectory
    from barnabas.storage.log.partition_log import PartitionLog

logger = get_logger(__name__)

_RETRY_SECONDS: Final = 0.5


class Journal:
    """The only writer of the file `repair-state`.

    `lose` and `acknowledge` change only the memory. A repair awaits `save` before it destroys the evidence of a loss,
    so that a crash cannot hide the loss.
    """

    def __init__(self, context: BrokerContext) -> None:
        self._context: Final = context
        self._logs: Final = context.directories.logs
        self._writing: Final = trio.Lock()
        """One save at a time, so that an older state never overwrites a newer one."""
        self._due = trio.Event()
        """Set by `save_soon`. All changes until the task runs share one write."""
        context.while_serving(self._run)
        context.on_delta(
            lambda *_: self.save_soon() if any(each.repairs.quarantined for each in self._logs.online) else None
        )
        text = "Ranges of offsets whose records are lost, until `barnabas topic losses --acknowledge`"
        context.metrics.gauge("barnabas_unacknowledged_losses", text, lambda: len(list(self.losses())))

    def losses(self) -> Iterator[tuple[str, Loss]]:
        """With the names of their topics. A deleted topic has none."""
        topics = self._context.image().topics.by_id
        found = (loss for each in self._logs.directories for loss in each.repairs.losses.values())
        return ((topics[loss.topic_id].name, loss) for loss in found if loss.topic_id in topics)

    def lose(
        self, log: PartitionLog, key: TopicIdPartition, start: int, end: int, *, is_exact: bool = True, why: str = ""
    ) -> None:
        losses, now_ms = self._logs.directory_of(log).repairs.losses, self._context.environment.clock_ms()
        if (known := losses.get((key, start))) is not None:
            end, is_exact = max(end, known.end), is_exact and known.is_exact
        losses[key, start] = Loss(*key, start, end, is_exact, now_ms)
        logger.error(
            f"records are lost, and {why or 'no other copy has them'}" if start < end else "records may be lost",
            topic=log.topic,
            partition=log.partition,
            start=start,
            end=end if is_exact else f"{end} or later",
            advice=f"the partition goes on; `barnabas topic losses {log.topic} --acknowledge` ends the report",
        )
        self.save_soon()

    def acknowledge(self, loss: Loss) -> None:
        for directory in self._logs.directories:
            directory.repairs.losses.pop((loss.key, loss.start), None)

    async def keep(self, directory: LogDirectory, quarantined: Quarantined) -> None:
        directory.repairs.quarantined = [
            *(each for each in directory.repairs.quarantined if each != quarantined),
            quarantined,
        ]
        await self.save()

    def save_soon(self) -> None:
        self._due.set()

    async def _run(self) -> None:
        while True:
            await self._due.wait()
            self._due = trio.Event()
            await self.save()

    async def save(self) -> None:
        """Returns when the state is durable in each directory that has not failed."""
        async with self._writing:
            for directory in self._logs.online:
                while directory.offline is None and not await self._save(directory):  # noqa: ASYNC110 - a shortage
                    await trio.sleep(_RETRY_SECONDS)

    async def _save(self, directory: LogDirectory) -> bool:
        state, disk, threads = directory.repairs, directory.disk, self._context.threads
        try:
            for quarantined in filter(self._is_needless, list(state.quarantined)):
                state.quarantined.remove(quarantined)
                await threads(partial(quarantined.remove_from, disk))
            if (data := state.to_file()) != state.saved:
                await threads(partial(disk.write_file, REPAIR_STATE, data))
                state.saved = data
        except StorageError as error:
            self._context.replicas.storage_failed(error)
            return False
        return True

    def _is_needless(self, quarantined: Quarantined) -> bool:
        context = self._context
        state = context.image().topics.partition(*quarantined.key)
        if state is None or context.broker_id not in state.replicas:
            return True
        is_back = context.broker_id in state.isr and context.broker_id not in state.lost_replicas
        may_be_lost = any(quarantined.key in each.repairs.lost_ends for each in self._logs.directories)
        log = self._logs.get(context.image().topics.by_id[quarantined.topic_id].name, quarantined.partition)
        start = 0 if log is None else log.log_start_offset  # retention applies to these records too
        is_reported = any(loss.key == quarantined.key and start <= loss.end for _, loss in self.losses())
        return is_back and not may_be_lost and not is_reported
