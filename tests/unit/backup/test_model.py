"""Seeded runs of the rules against a log that is cleaned, trimmed and truncated, with kills and missing topics."""

import random
from dataclasses import dataclass
from itertools import count

import pytest
from msgspec.structs import replace

from barnabas.backup.format import Chunk, Missing, Point, Topic, chunk_name
from barnabas.backup.manifests import chunk_names, summary_of
from barnabas.backup.saving import copying, points
from barnabas.backup.saving.copying import NOT_SAVED, Bounds, PartitionCopy
from barnabas.protocol.records.batch import iter_batches
from barnabas.protocol.records.builder import BatchBuilder
from tests.support.deliberate_bugs import assert_found

RETENTION = 1000
KEEP = 2500


@dataclass
class Batch:
    base: int
    last: int
    epoch: int
    records: list
    horizon: int | None = None

    def encode(self):
        builder = BatchBuilder(base_offset=self.base, leader_epoch=self.epoch, delete_horizon_ms=self.horizon)
        for offset, key, value in self.records:
            builder.append(offset, key, value, offset=offset)
        return bytes(builder.build(last_offset=self.last))


class Log:
    """`history` has all records from offset 0 on, whatever the cleaner has done."""

    def __init__(self, rng):
        self.rng, self.is_compacted = rng, rng.random() < 0.7
        self.batches, self.history, self.values = [], [], count()
        self.start = self.cleaned = self.epoch = self.now = 0
        self.may_clean, self.buffer = True, memoryview(bytearray(500))

    def produce(self):
        records = []
        for offset in range(len(self.history), len(self.history) + self.rng.randint(1, 3)):
            value = None if self.rng.random() < 0.3 else b"%d" % next(self.values)
            records.append((offset, b"%d" % self.rng.randrange(12), value))
        self.history += records
        self.batches.append(Batch(records[0][0], records[-1][0], self.epoch, records))

    def clean(self):
        if not self.is_compacted or not self.may_clean or len(self.batches) < 2:
            return
        closed = self.batches[:-1]
        newest = {key: offset for batch in closed for offset, key, _ in batch.records}
        for batch in closed:
            expired = batch.horizon is not None and batch.horizon <= self.now
            batch.records = [it for it in batch.records if newest[it[1]] == it[0] and (it[2] or not expired)]
            if batch.horizon is None and any(value is None for _, _, value in batch.records):
                batch.horizon = self.now + RETENTION
        self.cleaned = self.batches[-1].base
        self.batches = [batch for batch in self.batches if batch.records]

    def trim(self):
        self.start = self.rng.randint(self.start, len(self.history))
        self.batches = [batch for batch in self.batches if batch.last >= self.start]

    def truncate(self):
        """The backup notices it by its last batch, so the cleaner must wait for the next run."""
        if bases := [batch.base for batch in self.batches if batch.base > max(self.cleaned, self.start)]:
            end, self.epoch, self.may_clean = self.rng.choice(bases), self.epoch + 1, False
            self.batches, self.history = [batch for batch in self.batches if batch.base < end], self.history[:end]
            for _ in range(self.rng.choice([0, 8])):
                self.produce()

    def live(self):
        for _ in range(self.rng.randrange(6)):
            self.produce()
        if self.rng.random() < 0.5:
            self.clean()
        if self.rng.random() < 0.01:
            self.trim()

    def bounds(self):
        return Bounds(self.start, len(self.history), self.now)

    def fetch(self, offset):
        data = b"".join(batch.encode() for batch in self.batches if batch.last >= offset)
        size = min(len(data), self.rng.randint(150, 500))
        self.buffer[:size] = data[:size]
        return self.buffer[:size]


class Backup:
    def __init__(self, log):
        self.log, self.rng = log, log.rng
        policy = "compact" if log.is_compacted else "delete"
        configs = {"cleanup.policy": policy, "delete.retention.ms": str(RETENTION)}
        self.topic = Topic(name="t", id="id", replication_factor=1, configs=configs, partitions=(NOT_SAVED,))
        self.objects, self.manifests, self.catalog, self.last = {}, {}, (), self.topic

    def run(self, number):
        log, rng = self.log, self.rng
        names = {name: len(data) for name, data in self.objects.items()}
        [saved], warnings = points.continued(self.topic, self.last, names)
        assert not warnings, "the next run needs a deleted chunk"
        bounds = log.bounds()
        copy = PartitionCopy(saved, bounds, points.cleaning_of(self.topic), lambda text: None)
        assert saved.end != bounds.end or copy.fetch_offset is None, "it reads although nothing is new"
        is_whole = self.copy(copy, number)
        self.last = replace(self.topic, partitions=(copy.saved,))
        if is_whole:
            self.last, log.may_clean = replace(self.topic, partitions=(copy.finish(),)), True
            self.check(copy.saved, bounds)
        elif rng.random() < 0.5:
            return  # killed
        lacks = {"topics": (self.last,)} if is_whole else {"missing": (Missing("topic", "t", "offline"),)}
        point = Point(number=number, cluster_id="c", started_ms=log.now, finished_ms=log.now, **lacks)
        self.manifests[number] = point
        self.catalog = points.kept((*self.catalog, summary_of(point, "", 0)), KEEP)
        self.prune(names, replace(point, topics=(self.last,)))

    def copy(self, copy, number):
        log, rng, serials, patience = self.log, self.rng, count(), self.rng.choice([0, 2, 99, 99, 99, 99])
        for step in range(300):
            if (offset := copy.fetch_offset) is None:
                return True
            if step == patience:
                return False
            if rng.random() < 0.3:
                log.live()
            if offset < log.start or not copy.fetched(log.fetch(offset), len(log.history), log.now):
                copy.moved(log.bounds())
            if (unstored := copy.unstored()) is not None:
                data = b"".join(unstored.pieces)
                chunk = Chunk(unstored.start, unstored.end, number, next(serials), len(data), "")
                self.objects[chunk_name("t", 0, chunk)] = data
                copy.stored(chunk)
        raise AssertionError("the copy never ends")

    def check(self, partition, bounds):
        data = b"".join(self.objects[chunk_name("t", 0, chunk)] for chunk in partition.chunks)
        found = [
            (record.offset, bytes(record.key), record.value and bytes(record.value))
            for batch in iter_batches(data)
            for record in batch.records()
            if record.offset >= partition.start
        ]
        true = self.log.history[partition.start : partition.end]
        assert partition.end >= bounds.end, "the point ends early"
        assert bounds.start <= partition.start <= self.log.start, "the point starts elsewhere"
        assert found == sorted(set(found)), "a record is repeated"
        assert set(found) <= set(true), "the point has a truncated record"
        assert self.log.is_compacted or found == true, "the point lacks a record"
        found_table, table = ({key: value for _, key, value in records} for records in (found, true))
        assert all(table[key] or not value for key, value in found_table.items()), "a deleted key is back"
        assert all(found_table.get(key) == value for key, value in table.items() if value), "a key has lost its value"
        assert not self.log.is_compacted or len(data) < 20_000, "the backup of a compacted topic grows"

    def prune(self, names, progress):
        deciding = points.deciding(self.catalog)
        manifests = [progress, *(self.manifests[each.number] for each in deciding)]
        needed = {name for each in manifests for name in chunk_names(each)}
        for name in points.garbage(names, needed, deciding[-1].number):
            del self.objects[name]
        used = {name for each in self.catalog for name in chunk_names(self.manifests[each.number])}
        assert used <= self.objects.keys(), "a point has lost a chunk"
        assert self.catalog[-1].number == progress.number, "the newest point is gone"
        had_complete = any(not each.missing for each in self.manifests.values())
        assert any(not each.missing for each in self.catalog) == had_complete, "the last complete point is gone"
        unused = self.objects.keys() - used - needed
        assert all(points.run_of(name) >= self.catalog[0].number for name in unused), "garbage stays"


def run(seed):
    rng = random.Random(seed)
    log = Log(rng)
    backup, is_steady = Backup(log), rng.random() < 0.3
    for number in range(1, 100 if is_steady else 40):
        for _ in range(1 if is_steady else rng.choice([0, 1, 1, 1, 4])):
            log.now += 50 if is_steady else rng.choice([10, 100, 700, 1500])
            log.live()
        if not is_steady and rng.random() < 0.1:
            log.truncate()
        if not log.may_clean and len(log.history) == backup.last.partitions[0].end:
            log.produce()  # a run fetches nothing from a log that ends where it did
        backup.run(number)


@pytest.fixture(autouse=True)
def _small_sizes(monkeypatch):
    monkeypatch.setattr(copying, "CHUNK_BYTES", 300)
    monkeypatch.setattr(copying, "SMALL_BYTES", 500)


@pytest.mark.parametrize("seeds", [range(10), pytest.param(range(10, 1000), marks=pytest.mark.proof)], ids=str)
def test_each_point_shows_what_the_log_showed(seeds):
    for seed in seeds:
        run(seed)


def _keeps_its_end(fetched):
    return lambda self, records, high_watermark, now_ms: fetched(self, records, 0, now_ms)


BUGS = {
    "trusts old tombstones": (PartitionCopy, "_may_miss_deletes", lambda *_: False, "a deleted key is back"),
    "keeps its end after a gap": (PartitionCopy, "fetched", _keeps_its_end(PartitionCopy.fetched), "lost its value"),
    "does not compare": (PartitionCopy, "_differs", lambda *_: False, "a truncated record|repeated|lacks a record"),
    "never starts again": (PartitionCopy, "_has_doubled", lambda *_: False, "compacted topic grows"),
    "asks only the oldest point": (points, "deciding", lambda kept: kept[:1], "lost a chunk|needs a deleted chunk"),
    "keeps only the newest": (points, "kept", lambda all_, _: all_[-1:], "the last complete point is gone"),
    "deletes nothing": (points, "garbage", lambda *_: [], "garbage stays"),
}


@pytest.mark.parametrize("bug", BUGS)
def test_the_model_finds_a_deliberate_bug(bug, monkeypatch):
    *change, promise = BUGS[bug]
    monkeypatch.setattr(*change)
    assert_found(promise, run, seeds=60)
