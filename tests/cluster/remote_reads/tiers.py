"""The tiered topic `jobs` on an in-process cluster, whose bucket is in memory and can be slow or fail."""

from contextlib import asynccontextmanager
from functools import partial

import pytest
import trio
from msgspec.structs import replace

from barnabas.protocol.messages.fetch import FetchRequest
from barnabas.protocol.messages.list_offsets import ListOffsetsRequest
from barnabas.protocol.records.batch import iter_batches
from barnabas.protocol.records.builder import build_batch
from barnabas.runtime.environment import Environment
from barnabas.storage.disk.scratch_disk import ScratchDisk
from tests.cluster.shares.queues import new_queue
from tests.support.buckets import FaultyBucket
from tests.support.clusters import in_process
from tests.support.clusters.in_process import READY_SECONDS, produce_request, until

TIERED = {"remote_storage_enable": "true"}
QUICK = {
    "remote_log_manager_task_interval_ms": 20,
    "log_retention_check_interval_ms": 20,
    "log_initial_task_delay_ms": 0,
}


def value(offset, size=10):
    return (b"%d;" % offset).ljust(size, b".")


def offsets_in(data):
    """The offsets of an answer's records. Each value must name its offset."""
    records = [each for batch in iter_batches(data.records or b"") if not batch.is_control for each in batch.records()]
    assert all(bytes(each.value).startswith(b"%d;" % each.offset) for each in records)
    return [each.offset for each in records]


class Tiers:
    def __init__(self, queue, bucket):
        self.queue, self.cluster, self.bucket = queue, queue.cluster, bucket

    def replica(self, index=0, broker=None):
        """The replica on this broker, or the leader."""
        if broker:
            return self.queue.parts(broker).replicas.find("jobs", index)
        led = (each for node in self.cluster.running() for each, _ in self.queue.parts(node.id).replicas.led())
        return next(each for each in led if each.key == (self.queue.id, index))

    def statistics(self, broker=None):
        return self.queue.parts(broker).remote_reads.statistics

    def objects(self, ending):
        return sorted(name for name in self.bucket.store.contents if name.endswith(ending))

    def downloads(self):
        return self.bucket.counts()["get_into"]

    async def write(self, batches=1, *, size=10, index=0, times=None, **producer):
        """Batches of one record. Unless there are `times`, the timestamp is 1,000 more than the offset."""
        for number in range(len(times) if times else batches):
            leader = self.replica(index)
            offset = leader.log.log_end_offset
            request = produce_request(self.queue.id, index, [b""])
            record = (times[number] if times else 1000 + offset, None, value(offset, size))
            request.topic_data[0].partition_data[0].records = memoryview(build_batch([record], **producer))
            answer = (await self.cluster.ask(leader.broker_id, request)).responses[0].partition_responses[0]
            assert not answer.error_code, answer
        return answer.base_offset

    def roll(self, index=0):
        for node in self.cluster.running():
            self.replica(index, node.id).log.roll(self.queue.parts(node.id).environment.clock_ms())

    async def move_out(self, index=0):
        """Return when all records so far are only in the bucket."""
        self.roll(index)
        logs = [self.replica(index, node.id).log for node in self.cluster.running()]
        usual = logs[0].config
        for log in logs:
            log.config = replace(usual, local_retention_bytes=0)
        await until(lambda: all(log.local_start_offset == log.log_end_offset for log in logs))
        for log in logs:
            log.config = usual

    async def fill(self, segments, batches, *, index=0, **options):
        for _ in range(segments):
            await self.write(batches, index=index, **options)
            self.roll(index)
        await self.move_out(index)

    def request(self, offsets, *, most=1 << 20, **fields):
        """A fetch from these offsets, by partition."""
        partitions = [
            FetchRequest.FetchPartition(partition=index, fetch_offset=offset, partition_max_bytes=most)
            for index, offset in offsets.items()
        ]
        topics = [FetchRequest.FetchTopic(topic_id=self.queue.id, partitions=partitions)] if offsets else []
        return FetchRequest(topics=topics, **{"max_wait_ms": 60_000, "min_bytes": 1, "session_epoch": -1, **fields})

    async def fetch(self, offset, *, index=0, broker=None, **fields):
        request = self.request({index: offset}, **fields)
        return (await self.cluster.ask(broker or self.replica(index).broker_id, request)).responses[0].partitions[0]

    async def read(self, start, end, **options):
        """Fetch until `end`, and check that every record comes once."""
        with trio.fail_after(READY_SECONDS):
            while start < end:
                data = await self.fetch(start, **options)
                assert not data.error_code, data
                got = offsets_in(data)
                assert got == list(range(start, start + len(got)))
                start += len(got)

    async def refused(self, offset):
        """The first answer with an error."""
        with trio.fail_after(READY_SECONDS):
            while not (data := await self.fetch(offset, max_wait_ms=20)).error_code:
                assert not data.records
        assert not data.records
        return data.error_code

    async def list_offset(self, timestamp, **fields):
        wanted = ListOffsetsRequest.ListOffsetsPartition(partition_index=0, timestamp=timestamp)
        topics = [ListOffsetsRequest.ListOffsetsTopic(name="jobs", partitions=[wanted])]
        request = ListOffsetsRequest(replica_id=-1, topics=topics, **fields)
        return (await self.cluster.ask(self.replica().broker_id, request)).topics[0].partitions[0]


@asynccontextmanager
async def tiers_in(base, *, disk=ScratchDisk, topic=None, **options):
    """For the options see `new_queue`."""
    bucket = FaultyBucket()
    settings = {**QUICK, "barnabas_remote_storage_url": f"file://{base}/unused", "remote_fetch_max_wait_ms": 20}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(in_process, "Environment", partial(Environment, bucket=lambda _: bucket, disk=disk))
        async with new_queue(base, topic=TIERED | (topic or {}), **settings | options) as queue:
            yield Tiers(queue, bucket)
