"""A broker's replicas on a real disk, without sockets, tasks or waiting:

Time is set by hand, and work in threads is done on the spot. Topics have `write.caching` unless they say otherwise,
because a journal's write would wait for `settle`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import trio

from barnabas.broker.cleanup.housekeeping import HousekeepingConfig, LogHousekeeping
from barnabas.broker.dynamic_config import parse_log_config
from barnabas.broker.handlers.records.fetch import FetchHandler
from barnabas.broker.handlers.records.list_offsets import ListOffsetsHandler
from barnabas.broker.handlers.records.offset_for_leader_epoch import OffsetForLeaderEpochHandler
from barnabas.broker.handlers.records.produce import ProduceHandler
from barnabas.broker.metadata.cache import MetadataCache
from barnabas.broker.partitions.isr import IsrChange
from barnabas.broker.partitions.partition import Partition
from barnabas.broker.produce.record_checks import RecordChecks
from barnabas.broker.produce.schema_validation import SchemaChecks
from barnabas.broker.replicas.metadata_changes import ReplicaChanges
from barnabas.broker.replicas.replica_manager import ReplicaConfig, ReplicaManager
from barnabas.client.errors import ClientError, SchemaRegistryError
from barnabas.client.schemas.schema import Schema
from barnabas.metadata.delta import MetadataDelta
from barnabas.metadata.records import (
    ConfigRecord,
    Endpoint,
    MetadataRecord,
    PartitionChangeRecord,
    PartitionRecord,
    RegisterBrokerRecord,
    RemoveTopicRecord,
    ResourceType,
    TopicRecord,
)
from barnabas.protocol import codec
from barnabas.protocol.message import Message
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.messages.produce import ProduceRequest, ProduceResponse
from barnabas.protocol.records.builder import BatchBuilder
from barnabas.runtime.environment import in_thread
from barnabas.storage.config import LogConfig
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.real_disk import RealDisk
from barnabas.storage.disk.waiting import finish
from barnabas.storage.log_dirs.log_manager import LogManager
from tests.support.nodes.formatted import format_directory
from tests.support.nodes.log_loading import load_all

CLUSTER_ID = "AAAAAAAAAAAAAAAAAAAAAQ"
DIRECTORY_ID = b"d" * 16
NOW_MS = 1_700_000_000_000
CACHING = LogConfig(write_caching=True)


class FakeTimers:
    """Timers that are called by `BrokerHarness.advance`."""

    def __init__(self) -> None:
        self.calls: list[FakeTimer] = []
        self.woke = float("-inf")

    def woke_at(self, now: float) -> float:
        return self.woke

    def call_at(self, deadline: float, call: Callable[[], None]) -> Any:
        timer = FakeTimer(self, deadline, call)
        self.calls.append(timer)
        return timer

    def due(self, now: float) -> tuple[float, Callable[[], None]] | None:
        """The first call that is due by `now`, with its time."""
        first = min(self.calls, default=None, key=lambda timer: timer.deadline)
        if first is None or first.deadline > now:
            return None
        self.calls.remove(first)
        return first.deadline, first.call


class FakeTimer:
    """As much of a `Timer` as is used."""

    def __init__(self, timers: FakeTimers, deadline: float, call: Callable[[], None]) -> None:
        self.timers, self.deadline, self.call = timers, deadline, call

    @property
    def pending(self) -> bool:
        return self in self.timers.calls

    def cancel(self) -> None:
        if self.pending:
            self.timers.calls.remove(self)


class FakeBackground:
    """What is to be done soon waits for `run`; work in threads is done at once, unless it is `held`."""

    def __init__(self) -> None:
        self.calls: list[Callable[[], None]] = []
        self.held: list[Callable[[], None]] | None = None

    def own_thread(self, name):
        return self.in_thread

    def soon(self, call: Callable[[], None]) -> None:
        self.calls.append(call)

    def in_thread(
        self, work: Callable[[], object], then: Callable[[], None], failed: Callable[[StorageError], None]
    ) -> None:
        def run() -> None:
            try:
                work()
            except StorageError as error:
                failed(error)
            else:
                then()

        if self.held is None:
            run()
        else:
            self.held.append(run)

    def start(self, steps, *, shield=False):
        def go_on(advance):
            try:
                while (work := advance()) is None:
                    advance = steps.__next__
            except StopIteration:
                return
            results = []
            self.in_thread(
                lambda: results.append(work()),
                lambda: go_on(lambda: steps.send(results[0])),
                lambda error: go_on(lambda: steps.throw(error)),
            )

        finish(steps) if self.held is None else go_on(steps.__next__)

    async def take(self, steps):
        return finish(steps)

    def run(self) -> None:
        while self.calls:
            self.calls.pop(0)()


class FakeSchemas:
    """A schema registry, as brokers ask it."""

    def __init__(self) -> None:
        self.schemas: dict[int, tuple[Schema, set[str]]] = {}
        """Each with its subjects."""
        self.asked: list[int] = []
        self.trouble: ClientError | None = None

    async def uses(self, id: int) -> list[tuple[str, int]]:
        self.asked.append(id)
        await trio.sleep(0.01)
        if self.trouble is not None:
            raise self.trouble
        if id not in self.schemas:
            raise SchemaRegistryError(40403, "Schema not found", 404)
        return [(subject, 1) for subject in self.schemas[id][1]]

    async def schema(self, id: int) -> Schema:
        return self.schemas[id][0]


class FakeConnection:
    """A deferred step is done at once, or at the end of `one_read`."""

    def __init__(self) -> None:
        self.listener = "PLAINTEXT"
        self._steps: list[Callable[[], None]] | None = None

    def has_next_request(self) -> bool:
        return self._steps is not None

    def defer(self, step: Callable[[], None]) -> None:
        if self._steps is None:
            step()
        else:
            self._steps.append(step)

    @contextmanager
    def one_read(self) -> Iterator[None]:
        self._steps = steps = []
        yield
        self._steps = None
        for step in steps:
            step()


class FakeRequest:
    """A request whose reply is kept. The body goes through the codec, as a frame of its version would."""

    def __init__(self, message: Message, version: int, client_id: str = "test", connection: Any = None) -> None:
        data = memoryview(bytearray(codec.encode(message, version)))
        self.body: Any = codec.decode(type(message), version, data)[0]
        self.version = version
        self.header = SimpleNamespace(client_id=client_id, api_version=version)
        self.connection = connection or FakeConnection()
        self.subject = None
        self.unknown_topics = ()
        self.replies: list[Any] = []
        self.closed: str | None = None

    def admit_same_api(self) -> None:
        pass

    def reply(self, message: Message | None) -> None:
        assert not self.replies, "replied twice"
        if message is not None:
            parts = codec.encode_frame(message, self.version, b"")
            data = b"".join(part.read() if hasattr(part, "read") else part for part in parts)  # type: ignore[arg-type]
            message = codec.decode(type(message), self.version, memoryview(data), 4)[0]
        self.replies.append(message)

    def close(self, reason: str) -> None:
        self.closed = reason

    @property
    def response(self) -> Any:
        assert self.replies, "no reply yet"
        return self.replies[0]

    @property
    def waits(self) -> bool:
        return not self.replies


class BrokerHarness:
    """Broker 1, with as much of a cluster around it as its image says."""

    def __init__(self, path: Path, *, more: Sequence[Path] = (), **config: Any) -> None:
        """`more`: other log directories."""
        self.now = 1000.0
        self.now_ms = NOW_MS
        disks = [RealDisk(each) for each in (path, *more)]
        for number, (disk, place) in enumerate(zip(disks, (path, *more), strict=True)):
            if not (place / "meta.properties").exists():
                place.mkdir(exist_ok=True)
                format_directory(disk, CLUSTER_ID, 1, bytes([DIRECTORY_ID[0] + number]) + DIRECTORY_ID[1:])
        self.cache = MetadataCache()
        self.timers = FakeTimers()
        self.background = FakeBackground()
        self.logs = LogManager(disks)
        self.logs.open(CLUSTER_ID, 1)
        load_all(self.logs, self.log_config, self.now_ms)
        self.isr_changes: list[IsrChange] = []
        self.fetching: dict[tuple[bytes, int], int] = {}
        self.failed_directories: list[bytes] = []
        self.assigned: dict[tuple[bytes, int], bytes] = {}
        self.session_ids = iter(range(1, 1_000_000))
        self.manager = ReplicaManager(
            ReplicaConfig(broker_id=1, **config),
            metadata=self.cache,
            logs=self.logs,
            log_config=self.log_config,
            clock=lambda: self.now,
            wall_clock_ms=lambda: self.now_ms,
            timers=self.timers,
            background=self.background,
            new_session_id=lambda: next(self.session_ids),
            directory_failed=lambda directory: self.failed_directories.append(directory.directory_id),
        )
        self.manager.isr_changes = SimpleNamespace(submit=self.isr_changes.append)
        self.manager.directory_assignments = SimpleNamespace(assign=self.assigned.__setitem__)
        self.manager.fetchers = SimpleNamespace(
            follow=self.follow, stop=self.stop_fetching, start_moved=lambda partition: None
        )
        self.cache.subscribe(self._apply)
        self.registry = FakeSchemas()
        self.spawned: list[tuple[Any, ...]] = []
        checks = SchemaChecks(self.registry, lambda *call: self.spawned.append(call), 5.0)
        self.record_checks = RecordChecks(lambda *call: self.spawned.append(call), in_thread)
        self.produce_handler = ProduceHandler(self.manager, self.record_checks, schemas=checks)
        self.fetch_handler = FetchHandler(self.manager, max_bytes=50_000_000)
        self.list_offsets_handler = ListOffsetsHandler(self.manager)
        self.epoch_handler = OffsetForLeaderEpochHandler(self.manager)
        self.offset = 0
        self.apply(*(self.broker(broker_id) for broker_id in (1, 2, 3)))

    def _apply(self, image, delta):
        ReplicaChanges(self.manager, delta, image).apply()
        if self.manager.backlog.is_draining:
            self.background.run()

    def follow(self, partition: Partition) -> None:
        self.fetching[partition.key] = partition.leader_id

    def stop_fetching(self, partition: Partition) -> None:
        self.fetching.pop(partition.key, None)

    def log_config(self, topic: str) -> LogConfig:
        return parse_log_config(self.cache.image.configs.of_topic(topic), CACHING)

    # The cluster

    @staticmethod
    def broker(broker_id: int, *, epoch: int = 10, rack: str | None = None, fenced: bool = False) -> MetadataRecord:
        return RegisterBrokerRecord(
            broker_id=broker_id,
            broker_epoch=epoch,
            incarnation_id=bytes([broker_id] * 16),
            endpoints=(Endpoint(name="PLAINTEXT", host=f"host{broker_id}", port=9090 + broker_id),),
            rack=rack,
            fenced=fenced,
        )

    def apply(self, *records: MetadataRecord) -> None:
        delta = MetadataDelta(self.cache.image)
        for record in records:
            delta.replay(record)
        self.offset += len(records)
        self.cache.publish(delta.apply(self.offset, 1), delta)

    def create_topic(
        self,
        name: str = "t",
        *,
        partitions: int = 1,
        replicas: tuple[int, ...] = (1,),
        leader: int = 1,
        isr: tuple[int, ...] | None = None,
        **config: str,
    ) -> bytes:
        """Its id. Configurations have Kafka's names with underscores."""
        topic_id = name.encode().ljust(16, b"_")[:16]
        self.apply(
            TopicRecord(name=name, topic_id=topic_id),
            *(
                PartitionRecord(
                    partition_id=index,
                    topic_id=topic_id,
                    replicas=replicas,
                    isr=replicas if isr is None else isr,
                    leader=leader,
                    leader_epoch=0,
                    partition_epoch=0,
                )
                for index in range(partitions)
            ),
            *(self.config_record(name, key, value) for key, value in config.items()),
        )
        return topic_id

    @staticmethod
    def config_record(topic: str, key: str, value: str | None) -> MetadataRecord:
        return ConfigRecord(
            resource_type=ResourceType.TOPIC, resource_name=topic, name=key.replace("_", "."), value=value
        )

    def change(self, topic: str = "t", index: int = 0, **changes: Any) -> None:
        """Change a partition; naming a leader makes a new leader epoch."""
        topic_id = self.cache.image.topics.ids[topic]
        self.apply(PartitionChangeRecord(partition_id=index, topic_id=topic_id, **changes))

    def delete_topic(self, topic: str = "t") -> None:
        self.apply(RemoveTopicRecord(topic_id=self.cache.image.topics.ids[topic]))

    def partition(self, topic: str = "t", index: int = 0) -> Partition:
        return self.manager.find(topic, index)

    # Time

    def settle(self) -> None:
        self.background.run()

    def advance(self, seconds: float) -> None:
        self.settle()
        end = self.now + seconds
        while (due := self.timers.due(end)) is not None:
            self.now = max(self.now, due[0])
            due[1]()
            self.settle()
        self.now = end

    def apply_retention(self) -> None:
        """Let go of what no topic's retention keeps."""
        LogHousekeeping(self.manager, HousekeepingConfig()).apply_retention()

    # Requests

    def produce(
        self,
        *parts: tuple[str, int, bytes | bytearray | None],
        acks: int = -1,
        version: int = 9,
        timeout_ms: int = 1000,
        transactional_id: str | None = None,
        client_id: str = "test",
        connection: Any = None,
    ) -> FakeRequest:
        """Parts are (topic, partition, records)."""
        topics: dict[str, list[ProduceRequest.PartitionProduceData]] = {}
        for topic, index, records in parts:
            topics.setdefault(topic, []).append(ProduceRequest.PartitionProduceData(index=index, records=records))
        message = ProduceRequest(
            acks=acks,
            timeout_ms=timeout_ms,
            transactional_id=transactional_id,
            topic_data=[
                ProduceRequest.TopicProduceData(
                    name=topic if version < 13 else "",
                    topic_id=self.cache.image.topics.ids.get(topic, b"?" * 16) if version >= 13 else bytes(16),
                    partition_data=data,
                )
                for topic, data in topics.items()
            ],
        )
        request = FakeRequest(message, version, client_id, connection)
        self.produce_handler.handle(request)  # type: ignore[arg-type]
        return request

    def fetch(
        self, *parts: dict[str, Any] | tuple[str, int, int], version: int = 12, settle: bool = True, **fields: Any
    ) -> FakeRequest:
        """Parts are (topic, partition, offset), or fields of FetchPartition with `topic`.

        Forgotten: [(topic, [partition])].
        """
        ids = self.cache.image.topics.ids
        topics = []
        for part in parts:
            data = (
                {"topic": part[0], "partition": part[1], "fetch_offset": part[2]} if isinstance(part, tuple) else part
            )
            topic = data["topic"]
            wanted = {"partition_max_bytes": 1 << 20} | {key: value for key, value in data.items() if key != "topic"}
            naming = {"topic": topic} if version < 13 else {"topic_id": ids.get(topic, b"?" * 16)}
            topics.append(FetchRequest.FetchTopic(**naming, partitions=[FetchRequest.FetchPartition(**wanted)]))
        fields["forgotten_topics_data"] = [
            FetchRequest.ForgottenTopic(
                **({"topic": topic} if version < 13 else {"topic_id": ids[topic]}), partitions=indexes
            )
            for topic, indexes in fields.pop("forget", ())
        ]
        if "replica" in fields:
            replica_id, epoch = fields.pop("replica")
            fields["replica_state"] = FetchRequest.ReplicaState(replica_id=replica_id, replica_epoch=epoch)
        message = FetchRequest(**{"max_wait_ms": 0, "min_bytes": 1, **fields}, topics=topics)
        request = FakeRequest(message, version)
        self.fetch_handler.handle(request)  # type: ignore[arg-type]
        if settle:
            self.settle()
        return request


def batch(*values: bytes, **fields: Any) -> bytearray:
    """A batch of records with these values."""
    builder = BatchBuilder(**fields)
    for value in values:
        builder.append(NOW_MS, None, value)
    return builder.build()


def produced(request: FakeRequest, place: int = 0) -> ProduceResponse.PartitionProduceResponse:
    """The one answer of a produce's first topic, or that at `place`."""
    return request.response.responses[0].partition_responses[place]


def fetched(request: FakeRequest) -> dict[int, FetchResponse.PartitionData]:
    """The answer of a fetch by partition index; all topics together."""
    return {data.partition_index: data for topic in request.response.responses for data in topic.partitions}


def told(request: FakeRequest) -> list[int]:
    """Which partitions are in the answer, in order."""
    return [data.partition_index for topic in request.response.responses for data in topic.partitions]


def values(requests: Iterable[Any]) -> list[bytes]:
    """The values of the records in answers."""
    from barnabas.protocol.records.batch import iter_batches

    return [
        bytes(record.value)
        for data in requests
        for found in iter_batches(data.records)
        for record in found.records()
        if record.value is not None
    ]


def fill(broker: BrokerHarness, count: int, index: int = 0, topic: str = "t", size: int = 1) -> None:
    """Append `count` records to a partition, a batch each."""
    for number in range(count):
        broker.produce((topic, index, batch(bytes([number]) * size)), acks=1)


def damage(broker: BrokerHarness) -> None:
    """Changes the last byte of t-0, whose records are then no longer new."""
    log = broker.partition().log
    log.active.file().pwritev([b"!"], log.size - 1)
    log.fresh_from = log.log_end_offset


def follow(broker: BrokerHarness, offset: int, *, replica: int = 2, **fields: Any) -> FakeRequest:
    """A fetch of `t-0` by another broker, which has all below `offset`."""
    part = {"topic": "t", "partition": 0, "fetch_offset": offset, "current_leader_epoch": 0, "log_start_offset": 0}
    part |= {key: fields.pop(key) for key in list(fields) if key in part or key == "last_fetched_epoch"}
    return broker.fetch(part, version=17, replica=(replica, fields.pop("epoch", 10)), **fields)
