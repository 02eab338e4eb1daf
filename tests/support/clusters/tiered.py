"""A cluster in one event loop, with a bucket in memory that can fail, and a clock that can be moved."""

from contextlib import asynccontextmanager

import trio

from barnabas.client.admin import TOPIC, Admin
from barnabas.protocol.records.builder import build_batch
from barnabas.runtime.environment import Environment, MovableClock, wall_clock_ms
from barnabas.storage.remote.documents import decode
from barnabas.storage.remote.head import Head
from barnabas.storage.remote.names import topic_folder
from barnabas.storage.remote.segments import Page, PageReference
from tests.support.buckets import FaultyBucket
from tests.support.clusters.in_process import CLUSTER_ID, READY_SECONDS, in_process_cluster, until

TIERED = {
    "remote_storage_enable": "true",
    "segment_bytes": "1048576",
    "local_retention_bytes": "1",
    "retention_ms": "-1",
}
VALUE_BYTES = 400_000
"""Two such records make a segment."""
SEGMENT_BYTES = 2 * len(build_batch([(1_000, None, bytes(VALUE_BYTES))]))


def value_of(text):
    return str(text).encode().ljust(VALUE_BYTES)


class TieredCluster:
    """Works on partition 0 of the topic `t`. Each broker has its own way to the one store."""

    def __init__(self, cluster, base):
        self.cluster, self.base = cluster, base
        self.clock = MovableClock(wall_clock_ms)
        self.store = FaultyBucket().store
        self.buckets = {broker_id: FaultyBucket(self.store) for broker_id in cluster.brokers}
        self.folder = ""
        for broker_id, node in cluster.brokers.items():
            node.environment = Environment(clock_ms=self.clock, bucket=lambda _, at=broker_id: self.buckets[at])

    async def create(self, replicas=1, partitions=1, **configs):
        await self.cluster.create_topic("t", partitions, replicas, **(TIERED | configs))
        topic = await self.cluster.metadata("t", self.cluster.running()[0].id)
        self.folder = topic_folder(CLUSTER_ID, topic.topic_id)

    async def write(self, texts):
        return [await self.cluster.produce("t", value_of(text)) for text in texts]

    async def read(self, start, end):
        texts = []
        with trio.fail_after(READY_SECONDS):
            while start + len(texts) < end:
                texts += [value.decode().strip() for value in await self.cluster.fetch("t", start + len(texts))]
        return texts

    @property
    def bootstrap(self):
        listener = self.cluster.running()[0].handle.listeners[0]
        return f"{listener.host}:{listener.port}"

    def admin(self):
        return Admin(self.bootstrap)

    async def configure(self, **configs):
        async with self.admin() as admin:
            changes = {name.replace("_", "."): value for name, value in configs.items()}
            assert await admin.alter_configs(TOPIC, {"t": changes}) == {"t": None}

    async def start_offset(self):
        async with self.admin() as admin:
            return (await admin.list_offsets({("t", 0): "earliest"}))["t", 0].offset

    async def restart(self, broker_id):
        await self.cluster.start(self.cluster.brokers[broker_id])
        await self.cluster.wait_ready([self.cluster.brokers[broker_id]])

    def fail_all(self, error):
        for bucket in self.buckets.values():
            bucket.failing = error

    @property
    def head(self):
        data = self.store.contents.get(f"{self.folder}/0/head")
        return Head() if data is None else decode(data, Head, "head")

    def local_bases(self, broker_id, directory=None):
        folder = (directory or self.base / str(broker_id)) / "t-0"
        return sorted(int(path.stem) for path in folder.glob("*.log"))

    def stored_keys(self):
        prefix = f"{self.folder}/0/"
        return {name.removeprefix(prefix) for name in self.store.contents if name.startswith(prefix)} - {"head"}

    def listed_keys(self):
        """The objects that the head needs."""
        head, keys = self.head, set()
        entries = [entry for history in (head.log, *head.set_aside) for entry in history.entries]
        for entry in entries:
            if isinstance(entry, PageReference):
                keys.add(entry.key)
                entries += decode(self.store.contents[f"{self.folder}/0/{entry.key}"], Page, entry.key).entries
            else:
                keys |= {entry.log_key, entry.index_key}
        return keys

    async def until_tidy(self):
        await until(lambda: not (self.head.doomed or self.head.announced) and self.stored_keys() == self.listed_keys())

    async def until_tiered(self, end, brokers=None):
        """Wait until the bucket has the records before `end`, and these brokers do not."""
        brokers = brokers or [node.id for node in self.cluster.running()]
        await until(lambda: self.head.log.end == end and all(self.local_bases(each) == [end] for each in brokers))


@asynccontextmanager
async def tiered_cluster(base, brokers=1, **overrides):
    settings = {
        "barnabas_remote_storage_url": (base / "unused").as_uri(),
        "remote_log_manager_task_interval_ms": 50,
        **overrides,
    }
    async with in_process_cluster(base, brokers=brokers, start=False, **settings) as cluster:
        tiered = TieredCluster(cluster, base)
        await cluster.start_all()
        yield tiered
