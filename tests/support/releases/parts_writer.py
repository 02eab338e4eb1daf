"""Leaves each part of the platform in the middle of its work, for `format_writer.py`."""

from __future__ import annotations

from barnabas import delays
from barnabas.client import Admin, NewTopic, Producer, ShareConsumer
from barnabas.operations.repairs import list_losses
from tests.support.releases.stored_parts import Site
from tests.support.sql.engines import until

_STATEMENTS = """
CREATE STREAM sales (product STRING, qty INT) WITH (kafka_topic='sales', value_format='JSON', partitions=1);
CREATE TABLE totals AS SELECT product, SUM(qty) AS total, AVG(qty) AS mean, COLLECT_LIST(qty) AS parts
  FROM sales GROUP BY product;
CREATE STREAM big AS SELECT qty FROM sales WHERE qty > 1;
CREATE STREAM dropped (qty INT) WITH (kafka_topic='sales', value_format='JSON');
DROP STREAM dropped;
INSERT INTO sales VALUES ('tea', 1); INSERT INTO sales VALUES ('tea', 2); INSERT INTO sales VALUES ('cake', 3);
"""


async def write_parts(site: Site) -> None:
    async with site.cluster() as cluster, Admin(cluster) as admin:
        topics = ("archive", "trimmed", "jobs", "lines", "purchases", "baskets", "minutes", "visits", "reminders")
        await admin.create_topics([NewTopic(name, 1, 2) for name in topics])
        await _bucket(site, admin)
        await _trim(site, admin)
        await _queue(site, admin)
        await _loss(site, admin)
        await _delays(site, admin)
    for write in (_connect, _sql, _streams):
        await write(site)


async def write_source(source: Site) -> None:
    """The log starts at offset 1, so that a copy which counts from 0 would show."""
    async with source.cluster() as cluster, Admin(cluster) as admin:
        await admin.create_topics([NewTopic("far", 1, 1)])
        await source.send("far", "far 0", "far 1", "far 2")
        await admin.delete_records({("far", 0): 1})


async def _bucket(site: Site, admin: Admin) -> None:
    """Two records are only in the bucket, and the third is only on the disks."""
    await site.send("archive", "old 0", "old 1")
    await site.move_to_bucket("archive", end=2)
    await admin.alter_configs("topic", {"archive": {"local.retention.bytes": "-2"}})
    await site.send("archive", "local 2")


async def _trim(site: Site, admin: Admin) -> None:
    """The log starts within a segment that only the bucket has."""
    await site.send("trimmed", "deleted 0", "kept 1")
    await site.move_to_bucket("trimmed", end=2)
    await admin.delete_records({("trimmed", 0): 1})


async def _queue(site: Site, admin: Admin) -> None:
    """Job 1 is released, so the start offset stays before the jobs that are done. Job 4 was never delivered."""
    await admin.alter_configs("group", {"queue": {"share.auto.offset.reset": "earliest"}})
    await site.send("jobs", "accepted", "released", "rejected", "accepted")
    async with site.cluster() as cluster, ShareConsumer(cluster, group="queue", topics="jobs") as queue:
        jobs = []
        while len(jobs) < 4:
            jobs += await queue.read()
        for job, end in zip(jobs, (queue.acknowledge, queue.release, queue.reject, queue.acknowledge), strict=True):
            end(job)
    await site.send("jobs", "waiting")


async def _loss(site: Site, admin: Admin) -> None:
    """The scrubber finds that the only copy of a record is corrupt. Nobody acknowledges the loss."""

    async def is_reported() -> bool:
        return bool(await list_losses(admin))

    await admin.create_topics([NewTopic("holed", assignments=[[1]], configs={"segment.ms": "1"})])
    for value in ("kept 0", "lost 1", "kept 2"):
        await site.send("holed", value)
    segment = site.home / "broker-1" / "data" / "holed-0" / f"{1:020d}.log"
    with segment.open("r+b") as file:
        file.seek(segment.read_bytes().index(b"lost 1"))
        file.write(b"LOST")
    await until(is_reported)


async def _delays(site: Site, admin: Admin) -> None:
    """One record has arrived, one is cancelled, and one waits for a day."""
    await delays.enable(admin, "reminders")
    async with site.cluster() as cluster, Producer(cluster) as producer:
        for name, delay in (("waiting", 86_400), ("cancelled", 86_400), ("arrived", 0.1)):
            await producer.send("reminders", name.encode(), key=name.encode(), delay=delay)
    await delays.cancel(admin, "reminders", "cancelled")
    async with site.forwarder():
        await site.records("reminders", at_least=1)


async def _connect(site: Site) -> None:
    folder = site.home / "connect"
    folder.mkdir()
    (folder / "in.txt").write_text("one\ntwo\n")
    source = {"connector.class": "FileStreamSource", "topic": "lines"}
    sink = {"connector.class": "FileStreamSink", "topics": "lines"}
    async with site.connect() as herder:
        await herder.create("in", source | {"name": "in", "file": "in.txt"})
        await herder.create("out", sink | {"name": "out", "file": "out.txt"})
        await herder.create("stopped", sink | {"name": "stopped", "file": "stopped.txt"}, "STOPPED")
        await until(site.written_by_sink, ["one", "two"])


async def _sql(site: Site) -> None:
    async with site.sql() as sql:
        await sql.run(_STATEMENTS)
        await sql.until_rows("SELECT product, total FROM totals;", [("cake", 3), ("tea", 3)])
        await site.records("BIG", at_least=2)


async def _streams(site: Site) -> None:
    """The first minute has closed. The second one is open, and so are both sessions."""
    minute = int(site.clock()) // 60 * 60_000
    async with site.streams():
        for count, (buyer, second) in enumerate([(b"Ada", 0), (b"Bob", 61), (b"Ada", 62)], start=1):
            await site.send("purchases", f"{count}.10", key=buyer, timestamp=minute + 1000 * second)
            await site.records("baskets", at_least=count)
        await site.records("minutes", at_least=1)
