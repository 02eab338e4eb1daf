"""Asks brokers for their disks and their clocks."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping

from barnabas.client.admin.concurrency import for_each
from barnabas.client.admin_types import (
    BrokerDisks,
    ClockReading,
    LogDirectoryDescription,
    LostRecords,
    Refusal,
    ReplicaRepair,
    ReplicaTiers,
    SetAsideLog,
)
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError, check, error_of
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_replica_log_dirs import AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse
from barnabas.protocol.messages.describe_log_dirs import DescribeLogDirsRequest, DescribeLogDirsResponse
from barnabas.protocol.types import TopicPartition, by_topic

_NO_ROOM = "The target directory has no room for the replica, or one of the two directories is offline."


async def describe_log_dirs(
    cluster: Cluster, brokers: Iterable[int], *, wall_clock: Callable[[], float] = time.time
) -> dict[int, BrokerDisks | ClientError]:
    """Each broker's log directories, with the replicas in them (KIP-113)."""

    async def ask(broker: int) -> BrokerDisks:
        before = wall_clock()
        response = await cluster.ask(log_dirs_request(None), DescribeLogDirsResponse, broker=broker)
        after = wall_clock()
        check(response.error_code, f"the log directories of broker {broker}")
        clock = None
        if response.now_ms >= 0:
            clock = ClockReading(response.now_ms / 1000 - after, response.now_ms / 1000 - before)
        set_aside = [SetAsideLog(each.log_dir, each.folder, each.size) for each in response.set_aside]
        rooms = {result.log_dir: room for result, room in zip(response.results, response.rooms, strict=False)}
        return BrokerDisks(
            [directory_of(result) for result in response.results],
            set_aside,
            clock,
            tuple(response.almost_full),
            rooms or None,
            {(each.topic, each.partition): _tiers(each) for each in response.tiers},
            tuple(response.failing_apis),
            tuple(response.damaged),
            tuple(Refusal(it.topic, it.partition, ErrorCode.of(it.code).name, it.reason) for it in response.refusals),
            tuple(ReplicaRepair(it.topic, it.partition, it.problem, it.waits_for) for it in response.repairs),
            tuple(
                LostRecords(it.topic, it.partition, it.start, it.end, it.is_exact, it.time_ms) for it in response.losses
            ),
            tuple(response.audit_errors),
        )

    return await for_each(brokers, ask)


def log_dirs_request(partitions: Iterable[TopicPartition] | None) -> DescribeLogDirsRequest:
    """The request for a broker's directories, with its replicas of these partitions or of all."""
    new = DescribeLogDirsRequest
    topics = [new.DescribableLogDirTopic(topic=name, partitions=of) for name, of in by_topic(partitions or ()).items()]
    return new(topics=None if partitions is None else topics)


def directory_of(result: DescribeLogDirsResponse.DescribeLogDirsResult) -> LogDirectoryDescription:
    replicas = [((topic.name, p.partition_index), p) for topic in result.topics for p in topic.partitions]
    return LogDirectoryDescription(
        result.log_dir,
        ErrorCode.of(result.error_code).name if result.error_code else None,
        result.total_bytes,
        result.usable_bytes,
        {tp: p.partition_size for tp, p in replicas if not p.is_future_key},
        {tp: (p.partition_size, p.offset_lag) for tp, p in replicas if p.is_future_key},
        result.is_cordoned,
    )


def _tiers(replica: DescribeLogDirsResponse.TieredReplica) -> ReplicaTiers:
    return ReplicaTiers(
        is_leader=replica.is_leader,
        start_offset=replica.start_offset,
        local_start_offset=replica.local_start_offset,
        end_offset=replica.end_offset,
        local_bytes=replica.local_bytes,
        remote_end_offset=_if_known(replica.remote_end_offset),
        remote_bytes=_if_known(replica.remote_bytes),
        remote_segments=_if_known(replica.remote_segments),
        lag_bytes=replica.lag_bytes,
        lag_segments=replica.lag_segments,
        lag_seconds=replica.lag_ms / 1000,
        error=replica.error or None,
        awaits_restore=replica.awaits_restore,
        note=replica.note or None,
    )


def _if_known(number: int) -> int | None:
    return None if number < 0 else number


async def move_replicas(
    cluster: Cluster, broker: int, directories: Mapping[TopicPartition, str]
) -> dict[TopicPartition, BrokerError | None]:
    """Move a broker's replicas to these log directories (KIP-113). Returns the error for each replica, if any."""
    new = AlterReplicaLogDirsRequest
    topics: dict[tuple[str, str], list[int]] = {}
    for (topic, partition), path in directories.items():
        topics.setdefault((path, topic), []).append(partition)
    message = new(
        dirs=[
            new.AlterReplicaLogDir(path=path, topics=[new.AlterReplicaLogDirTopic(name=topic, partitions=partitions)])
            for (path, topic), partitions in topics.items()
        ]
    )
    response = await cluster.ask(message, AlterReplicaLogDirsResponse, broker=broker)
    return {
        (topic.topic_name, p.partition_index): error_of(
            p.error_code,
            f"{topic.topic_name}-{p.partition_index} on broker {broker}",
            _NO_ROOM if p.error_code == ErrorCode.KAFKA_STORAGE_ERROR else None,
        )
        for topic in response.results
        for p in topic.partitions
    }
