"""The coordinators of one kind on this broker: maps keys to partitions, and keeps a shard for each partition led here.

Each key belongs to a partition of the kind's topic, by the same hash as in Kafka, and the partition's leader
coordinates it. So a coordinator only has to follow leadership: a shard is loaded when this broker becomes the leader in
a new epoch, and closed when that epoch ends.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import TYPE_CHECKING, Final, Generic

import msgspec

from barnabas.broker.coordinators.leadership import LedPartition
from barnabas.broker.coordinators.loading import LoadStatistics, ShardLoader
from barnabas.broker.coordinators.partition_writer import PartitionEnd
from barnabas.broker.coordinators.shard import M, Shard, ShardEnvironment, ShardState
from barnabas.broker.partitions.purgatory import TimedPurgatory
from barnabas.compiled import compiled
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.records.compression import Compression
from barnabas.replicated.records import RecordCodec
from barnabas.replicated.responses import Decision
from barnabas.replicated.stall_grace import CONTACT_SECONDS
from barnabas.runtime.logging import get_logger

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.replicas.replica_manager import ReplicaManager
    from barnabas.metadata.delta import MetadataDelta
    from barnabas.metadata.image import MetadataImage
    from barnabas.metadata.topics import Topic
    from barnabas.runtime.environment import Threads

log = get_logger(__name__)

_INT32: Final = 1 << 32


class CoordinatorKind(msgspec.Struct, Generic[M], frozen=True):
    """The differences between groups and transactions. Sizes are in bytes, times in seconds."""

    name: str
    """For logs and metrics, for example `group`."""
    topic: str
    codec: RecordCodec
    num_partitions: int
    """The number of partitions for a topic that does not exist yet."""
    new_machine: Callable[[int], M]
    """Creates an empty machine for a partition of the topic."""
    write_timeout: float
    on_metadata: Callable[[M, MetadataDelta, MetadataImage, float, int], Decision] | None = None
    """Tells a machine that the metadata has changed. Also gets the time in seconds, and the wall clock in ms."""
    load_bytes: int = 5 * 1024 * 1024
    compression: Compression = Compression.NONE


@compiled
class Coordinators(Generic[M]):
    def __init__(
        self,
        kind: CoordinatorKind[M],
        replicas: ReplicaManager,
        *,
        spawn: Callable[..., None],
        threads: Threads,
    ) -> None:
        """`spawn` runs an async function in the background."""
        self.kind: Final = kind
        self._replicas = replicas
        self._spawn = spawn
        self._loader = ShardLoader(kind.codec, threads, kind.load_bytes)
        self._environment = ShardEnvironment(
            clock=replicas.clock,
            clock_ms=replicas.wall_clock_ms,
            timers=replicas.timers,
            waiting=TimedPurgatory(replicas.timers, replicas.clock),
            write_timeout=kind.write_timeout,
        )
        self.paused: Final[set[int]] = set()
        """The partitions whose shards serve no key for now, as if they were still loading."""
        self._topic_id: bytes | None = None
        self._num_partitions = kind.num_partitions
        self._hosted: dict[int, LedPartition[M]] = {}

    # Finding shards

    @property
    def topic(self) -> str:
        """The topic whose partitions have the shards."""
        return self.kind.topic

    def partition_for(self, key: str) -> int:
        """The partition of the topic to which a group or transactional id belongs."""
        return partition_of(key, self._num_partitions)

    @compiled
    def shard(self, key: str) -> Shard[M]:
        """The shard that coordinates this key, if it can serve.

        Otherwise WireError: NOT_COORDINATOR, or COORDINATOR_LOAD_IN_PROGRESS while it is loading.
        """
        partition = partition_of(key, self._num_partitions)
        shard = self.shard_at(partition)
        if partition in self.paused:
            raise WireError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        return shard

    @compiled
    def shard_at(self, partition: int) -> Shard[M]:
        """The shard of a partition of the topic. Raises like `shard`."""
        hosted = self._hosted.get(partition)
        if hosted is None:
            raise WireError(ErrorCode.NOT_COORDINATOR)
        return hosted.find()

    def shards(self) -> Iterator[Shard[M]]:
        """The active shards on this broker."""
        return (shard for shard in self._all() if shard.state is ShardState.ACTIVE)

    @compiled
    def woke_lately(self) -> bool:
        """Whether this broker has stalled, and clients have not had time to make contact again."""
        now = self._environment.clock()
        return now - self._environment.timers.woke_at(now) < CONTACT_SECONDS

    @property
    def loading(self) -> bool:
        """Whether some shards on this broker are loading, or will load again."""
        return self.loading_count > 0

    @property
    def loading_count(self) -> int:
        """The number of these shards."""
        return sum(shard.state is not ShardState.ACTIVE for shard in self._all())

    @property
    def load_statistics(self) -> LoadStatistics:
        return self._loader.statistics

    def _all(self) -> list[Shard[M]]:
        return [hosted.shard for hosted in self._hosted.values() if hosted.shard is not None]

    # Changes from the metadata log

    def apply_delta(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """The image has changed to `image`, and the replicas on this broker are up to date with it."""
        topic = image.topics.by_name(self.kind.topic)
        if topic is not None:
            self._learn(topic)
            for index in delta.topics.changed.get(topic.id, ()):
                self._host(topic, index)
        decide = self.kind.on_metadata
        if decide is not None:
            for shard in list(self.shards()):
                shard.submit(lambda machine, now, now_ms: decide(machine, delta, image, now, now_ms))

    def _learn(self, topic: Topic) -> None:
        """The number of partitions is fixed when the topic first appears. With more partitions later, groups would be
        looked for in the wrong ones.
        """
        if topic.id != self._topic_id:
            self._topic_id = topic.id
            self._num_partitions = len(topic.partitions)
            self._hosted.clear()  # the shards of a deleted topic were closed with its replicas
            if self._num_partitions != self.kind.num_partitions:
                log.warning(
                    "an internal topic keeps its number of partitions",
                    topic=topic.name,
                    partitions=self._num_partitions,
                    configured=self.kind.num_partitions,
                    advice="this broker's setting for the number counts only when the topic is created",
                )

    def _host(self, topic: Topic, index: int) -> None:
        partition = self._replicas.by_id.get(topic.id, {}).get(index)
        hosted = self._hosted.get(index)
        if partition is None:
            self._hosted.pop(index, None)
        elif hosted is None or hosted.partition is not partition:
            self._hosted[index] = hosted = LedPartition(
                partition,
                new_shard=self._new_shard,
                loader=self._loader,
                spawn=self._spawn,
                storage_failed=self._replicas.storage_failed,
                clock=self._replicas.clock,
                timers=self._replicas.timers,
            )
            hosted.check()
        else:
            hosted.check()

    def _new_shard(self, partition: Partition, leader_epoch: int, broken: Callable[[], None]) -> Shard[M]:
        kind = self.kind
        end = PartitionEnd(partition, leader_epoch, kind.codec, self._replicas, kind.compression)
        machine = kind.new_machine(partition.index)
        return Shard(partition.index, leader_epoch, machine, end, self._environment, broken)


@lru_cache(maxsize=4096)
def partition_of(key: str, partitions: int) -> int:
    """The partition to which Kafka assigns a key, among this many."""
    value = java_hash(key)
    # In Java the smallest int has no absolute value. Kafka takes 0.
    return (0 if value == -(_INT32 >> 1) else abs(value)) % partitions


def java_hash(text: str) -> int:
    """Java's `String.hashCode`: it counts UTF-16 units, and returns a signed int32."""
    units = text.encode("utf-16-be", "surrogatepass")
    value = 0
    for position in range(0, len(units), 2):
        value = (31 * value + (units[position] << 8 | units[position + 1])) % _INT32
    return value - _INT32 if value >= _INT32 >> 1 else value
