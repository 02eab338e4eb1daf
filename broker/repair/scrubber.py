"""Reads this broker's segments in the background, so that corruption is found while other replicas are still sound.

It checks them as any reader does, and a repair follows in the same way. It leaves out a segment that is taking records.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

import trio
from msgspec.structs import replace

from barnabas.runtime.logging import get_logger
from barnabas.server.configs.reconfiguration import SCRUB_RATE, named
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.repair_state import Scrub
from barnabas.storage.log.verdict import Corruption
from barnabas.storage.segments.checked_batches import CorruptBatch

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.log_dirs.journal import Journal
    from barnabas.storage.disk.log_directory import LogDirectory
    from barnabas.storage.log.partition_log import PartitionLog
    from barnabas.storage.segments.segment import Segment

logger = get_logger(__name__)

_PORTION: Final = 1 << 18
_MAX_BATCHES: Final = 256
"""In a portion. The event loop waits for the interpreter's lock while they are checked."""
_POLL_SECONDS: Final = 600.0
_SAVE_SECONDS: Final = 60.0


class Scrubber:
    """Checks one log directory at a time, in the order of topic, partition and offset.

    Its position is in the directory's `repair-state`, so a pass resumes after a restart. It repairs nothing: it only
    marks a log as corrupt.
    """

    def __init__(self, context: BrokerContext, journal: Journal) -> None:
        self._context: Final = context
        self._replicas: Final = context.replicas
        self._journal: Final = journal
        self._interval_ms: Final = context.settings.int("barnabas.log.scrub.interval.ms")
        self._rate = context.settings.int(SCRUB_RATE)
        context.changeable.add(named(SCRUB_RATE), lambda new: partial(self._limit, new.int(SCRUB_RATE)))
        self._bytes = 0
        self._save_at = 0.0
        """The position is not saved again before this time, except at the end of a pass."""
        context.metrics.counter(
            "barnabas_scrubbed_bytes_total", "Bytes that the scrubber has checked", lambda: self._bytes
        )

    def _limit(self, rate: int) -> None:
        self._rate = rate

    async def run(self) -> None:
        while self._interval_ms:
            await trio.sleep(min(self._interval_ms / 4000, _POLL_SECONDS))
            for directory in self._replicas.logs.online:
                state, now_ms = directory.repairs, self._replicas.wall_clock_ms()
                if state.scrub.next is None and abs(now_ms - state.scrub.began_ms) >= self._interval_ms:
                    state.scrub = Scrub(now_ms, ("", 0, 0))
                if state.scrub.next is not None:
                    await self._scrub(directory, state.scrub.next)

    async def _scrub(self, directory: LogDirectory, position: tuple[str, int, int]) -> None:
        logs, before = self._replicas.logs, self._bytes
        for name in sorted((each.topic, each.partition) for each in logs if logs.directory_of(each) is directory):
            offset = position[2] if name == position[:2] else 0
            while name >= position[:2] and (log := await self._usable(name)) is not None:
                segment = next((each for each in log.segments if each.base_offset >= offset and each.size), None)
                if segment is None or (segment is log.active and log.recovery_point < log.log_end_offset):
                    break
                await self._save_position(directory, (*name, offset))
                await self._check(log, segment)
                offset = segment.base_offset + 1
        await self._save_position(directory, None)
        logger.info("log directory scrubbed", directory=directory.path, bytes=self._bytes - before)

    async def _usable(self, name: tuple[str, int]) -> PartitionLog | None:
        """Waits a while for a repair, because a log with one bad block may have more."""
        with trio.move_on_after(min(self._interval_ms / 1000, _SAVE_SECONDS)):
            while (log := self._replicas.logs.get(*name)) is not None and log.findings.flaw:  # noqa: ASYNC110 - rare
                await trio.sleep(1)
            return log
        return None

    async def _save_position(self, directory: LogDirectory, position: tuple[str, int, int] | None) -> None:
        if position is None or trio.current_time() >= self._save_at:
            self._save_at = trio.current_time() + _SAVE_SECONDS
            directory.repairs.scrub = replace(directory.repairs.scrub, next=position)
            await self._journal.save()

    async def _check(self, log: PartitionLog, segment: Segment) -> None:
        if segment not in log.segments or log.is_changing:
            return
        generation = log.generation
        try:
            batches = log.checked_batches(segment, file=log.disk.open_uncached(segment.log_path))
            while not batches.at_end and log.is_open and log.generation == generation and not segment.suffix:
                size = len(await self._context.threads(partial(batches.read, _PORTION, _MAX_BATCHES)))
                self._bytes += size
                await trio.sleep(max(size, _PORTION) / self._rate)
        except CorruptBatch:
            pass  # the log has recorded it
        except StorageError as error:
            if self._replicas.logs.log_of_error(error) is log:
                log.mark_corrupt(Corruption.of(error))
            else:
                self._replicas.storage_failed(error)
