"""DescribeLogDirs (v1–v5): the log directories with their replicas, and how much room there is (KIP-113, KIP-827).

v3: an error for the whole response. v4: the size of the file system. v5: whether new replicas are kept out (KIP-1066).
Barnabas' own tags go to every client whose version has tagged fields.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, TypeAlias

from barnabas.broker.partitions.partition import Partition
from barnabas.broker.parts import BrokerParts
from barnabas.broker.produce.refusals import Run
from barnabas.broker.replicas.replica_manager import ReplicaManager
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.describe_log_dirs import DescribeLogDirsRequest, DescribeLogDirsResponse
from barnabas.runtime.environment import Threads
from barnabas.runtime.logging import get_logger
from barnabas.server.requests.dispatch import Handler, Request
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.log_directory import LogDirectory
from barnabas.storage.disk.repair_state import Loss
from barnabas.storage.log_dirs.stray_logs import StrayLog, stray_logs_in

if TYPE_CHECKING:
    from barnabas.server.requests.injected_failures import ChosenFailure

log = get_logger(__name__)

Futures: TypeAlias = list[tuple[Partition, LogDirectory, int, int]]
"""Replicas that are moving into a directory, with the bytes copied and the offsets still to copy."""
DiskUsage: TypeAlias = tuple[tuple[int, int], list[StrayLog]]
"""A directory's free space and the stray logs in it, as a thread found them."""


def make_handler(parts: BrokerParts) -> Handler:
    tiers = None if parts.tier_reports is None else parts.tier_reports.describe
    futures = parts.log_dirs.moves.futures
    return DescribeLogDirsHandler(
        parts.replicas,
        parts.threads,
        futures,
        tiers,
        parts.injected_failures,
        parts.refusals.current,
        parts.repairs.described,
        parts.log_dirs.journal.losses,
        list if parts.audit is None else parts.audit.errors,
    ).handle


class DescribeLogDirsHandler:
    """Responds from the replicas and, in a thread, from the disks."""

    def __init__(
        self,
        replicas: ReplicaManager,
        threads: Threads,
        futures: Callable[[], Futures] = list,
        tiers: Callable[[Partition], DescribeLogDirsResponse.TieredReplica | None] | None = None,
        injected: Sequence[ChosenFailure] = (),
        refusals: Callable[[], list[Run]] = list,
        repairs: Callable[[], Iterable[DescribeLogDirsResponse.Repair]] = list,
        losses: Callable[[], Iterable[tuple[str, Loss]]] = list,
        audit_errors: Callable[[], list[str]] = list,
    ) -> None:
        self._audit_errors = audit_errors
        self._repairs = repairs
        self._losses = losses
        self._refusals = refusals
        self._injected = injected
        self._replicas = replicas
        self._threads = threads
        self._futures = futures
        self._tiers = tiers

    async def handle(self, request: Request[DescribeLogDirsRequest]) -> None:
        usages: dict[str, DiskUsage] = {}
        for directory in self._replicas.logs.directories:
            if directory.offline is None:
                try:
                    usages[directory.path] = await self._threads(partial(_disk_usage, directory))
                except StorageError as error:  # perhaps out of descriptors: leave the verdict to real I/O
                    log.warning("cannot look at a log directory", directory=directory.path, reason=str(error))
        request.reply(self.respond(request.body, usages))

    def respond(self, body: DescribeLogDirsRequest, usages: dict[str, DiskUsage]) -> DescribeLogDirsResponse:
        """Build the response. A directory that the thread could not read has an error."""
        wanted = _wanted(body)
        return DescribeLogDirsResponse(
            results=[
                self._result(directory, usages[directory.path][0], wanted)
                if directory.offline is None and directory.path in usages
                else DescribeLogDirsResponse.DescribeLogDirsResult(
                    error_code=ErrorCode.KAFKA_STORAGE_ERROR, log_dir=directory.path
                )
                for directory in self._replicas.logs.directories
            ],
            now_ms=self._replicas.wall_clock_ms(),
            set_aside=[
                DescribeLogDirsResponse.SetAsideLog(log_dir=path, folder=each.folder, size=each.size)
                for path, (_, found) in usages.items()
                for each in found
            ],
            almost_full=[
                each.path
                for each in self._replicas.logs.directories
                if each.path in usages and self._is_full(each, usages[each.path][0])
            ],
            rooms=[
                self._replicas.disk_space.copy_room_of(*usages[each.path][0]) if each.path in usages else 0
                for each in self._replicas.logs.directories
            ],
            refusals=[
                DescribeLogDirsResponse.Refusal(topic=run.topic, partition=run.index, code=run.error, reason=run.reason)
                for run in self._refusals()
                if wanted(run.topic, run.index)
            ],
            tiers=list(self._tiered(wanted)),
            failing_apis=sorted({each.api_name for each in self._injected}),
            damaged=[
                f"{each.disk.directory}/{each.findings.flaw}"
                for each in self._replicas.logs
                if each.findings.corruption
            ],
            audit_errors=self._audit_errors(),
            repairs=list(self._repairs()),
            losses=[
                DescribeLogDirsResponse.Loss(
                    topic=topic,
                    partition=it.partition,
                    start=it.start,
                    end=it.end,
                    is_exact=it.is_exact,
                    time_ms=it.time_ms,
                )
                for topic, it in self._losses()
            ],
        )

    def _is_full(self, directory: LogDirectory, space: tuple[int, int]) -> bool:
        """Whether the directory is below the limit, or still too close to it for a replica to return to its ISR."""
        if self._replicas.disk_space.is_full(*space):
            return True
        image, me = self._replicas.metadata.image, self._replicas.config.broker_id
        broker = image.cluster.broker(me)
        if broker is None or directory.directory_id not in broker.full_directories:
            return False
        hosted = image.topics.hosted_by(me)
        return any(me not in each.isr and each.directory(me) == directory.directory_id for each in hosted)

    def _tiered(self, wanted: Callable[[str, int], bool]) -> Iterator[DescribeLogDirsResponse.TieredReplica]:
        if self._tiers is not None:
            yield from filter(None, (self._tiers(each) for each in self._replicas if wanted(each.topic, each.index)))

    def _result(
        self, directory: LogDirectory, space: tuple[int, int], wanted: Callable[[str, int], bool]
    ) -> DescribeLogDirsResponse.DescribeLogDirsResult:
        topics: dict[str, list[DescribeLogDirsResponse.DescribeLogDirsPartition]] = {
            topic: [_described(each) for each in self._in(directory, hosted) if wanted(topic, each.index)]
            for topic, hosted in self._replicas.by_name.items()
        }
        for partition, target, size, lag in self._futures():
            if target is directory and wanted(partition.topic, partition.index):
                future = DescribeLogDirsResponse.DescribeLogDirsPartition(
                    partition_index=partition.index, partition_size=size, offset_lag=lag, is_future_key=True
                )
                topics.setdefault(partition.topic, []).append(future)
        return DescribeLogDirsResponse.DescribeLogDirsResult(
            log_dir=directory.path,
            topics=[
                DescribeLogDirsResponse.DescribeLogDirsTopic(name=topic, partitions=partitions)
                for topic, partitions in topics.items()
                if partitions
            ],
            total_bytes=space[0],
            usable_bytes=space[1],
            is_cordoned=directory.cordoned,
        )

    def _in(self, directory: LogDirectory, hosted: dict[int, Partition]) -> Iterator[Partition]:
        logs = self._replicas.logs
        return (each for each in hosted.values() if not each.error and logs.directory_of(each.log) is directory)


def _disk_usage(directory: LogDirectory) -> DiskUsage:
    in_repair = {each.path for each in list(directory.repairs.quarantined)}
    return directory.disk.space(), [each for each in stray_logs_in(directory) if each.folder not in in_repair]


def _wanted(body: DescribeLogDirsRequest) -> Callable[[str, int], bool]:
    if body.topics is None:
        return lambda topic, partition: True
    named = {(topic.topic, partition) for topic in body.topics for partition in topic.partitions}
    return lambda topic, partition: (topic, partition) in named


def _described(partition: Partition) -> DescribeLogDirsResponse.DescribeLogDirsPartition:
    return DescribeLogDirsResponse.DescribeLogDirsPartition(
        partition_index=partition.index,
        partition_size=partition.log.size,
        offset_lag=max(partition.high_watermark - partition.log.log_end_offset, 0),
    )
