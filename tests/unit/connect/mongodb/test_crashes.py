"""The task against a model of a server, with writes, DDL, gaps, lost responses and crashes drawn from a seed.

A copy that follows the sinks' rules must end equal to each collection.
"""

import json
import random

import pytest
from bson import Timestamp
from msgspec.structs import replace
from pymongo.errors import AutoReconnect, OperationFailure

from barnabas.connect.api import ConnectError
from barnabas.connect.changes.headers import COPY
from barnabas.connect.connectors.mongodb import source
from barnabas.connect.connectors.mongodb.coverage import Coverage
from barnabas.connect.connectors.mongodb.position import Position
from barnabas.connect.driver import SourceDriver

CONFIG = {"mongodb.connection.string": "mongodb://127.0.0.1", "topic.prefix": "db", "snapshot.mode": "when_needed"}
CONFIG |= {"skipped.operations": "none", "table.check.interval.ms": 1, "max.batch.size": 3}
CONFIG |= {"snapshot.fetch.size": 2, "incremental.snapshot.chunk.size": 2}
SEEDS = range(30)


class World:
    """It is also the server, and the task's clock."""

    def __init__(self, seed):
        self.random, self.data, self.oplog, self.oldest, self.is_calm = random.Random(seed), {}, [], 0, False
        self.nanos, self.ddl = 10**18, 0.03 * (seed % 2)

    def time_ns(self):
        self.nanos += 10**7
        return self.nanos

    def monotonic(self):
        return 0.0

    def log(self, kind, name, **more):
        time = Timestamp(1, len(self.oplog) + 1)
        self.oplog.append({"operationType": kind, "ns": {"db": "shop", "coll": name}, "clusterTime": time, **more})

    def write(self):
        name, other = self.random.sample("abc", 2)
        id, choice = self.random.randrange(12), self.random.random()
        key = {"documentKey": {"_id": id}, "wallTime": 0}
        if name not in self.data:
            self.data[name] = {}
            self.log("create", name)
        elif choice < self.ddl:
            del self.data[name]
            self.log("drop", name)
        elif choice < 2 * self.ddl:
            self.data[other] = self.data.pop(name)
            self.log("rename", name, to={"db": "shop", "coll": other})
        elif choice < 0.3 and self.data[name].pop(id, None):
            self.log("delete", name, **key)
        else:
            self.data[name][id] = {"_id": id, "version": len(self.oplog)}
            self.log("replace", name, fullDocument=self.data[name][id], **key)

    def ask(self):
        if not self.is_calm:
            if self.random.random() < 0.3:
                self.write()
            if self.random.random() < 0.04:
                raise AutoReconnect("the response is lost")

    def close(self):
        pass

    def unfitness(self):
        return None

    def now(self):
        return Timestamp(1, len(self.oplog))

    def collections(self):
        self.ask()
        return sorted(f"shop.{name}" for name in self.data)

    def size(self, name):
        return len(self.data.get(name[5:], ()))

    def documents(self, name, first, most, time):
        self.ask()
        found = sorted(self.data.get(name[5:], {}).items())
        yield from [document for id, document in found if first is None or id >= first["_id"]][:most]

    def changes(self, start):
        place = start.token["place"] if start.token else start.time.inc
        while True:
            self.ask()
            if place < self.oldest:
                raise OperationFailure("the history is lost", 286)
            event = self.oplog[place] if place < len(self.oplog) else None
            place += event is not None
            yield event, {"place": place}


class Copies:
    """Each row has the number of its last event. The end of a snapshot may remove those with lower numbers."""

    def __init__(self):
        self.tables = {}

    def apply(self, records):
        for record in records:
            rows, copy = self.tables.setdefault(record.topic[-1], {}), COPY.read(record)
            if record.value and record.value["after"]:
                rows[record.key["id"]] = copy.number, json.loads(record.value["after"])
            elif record.key:
                rows.pop(record.key["id"], None)
        for name, copy in {record.topic[-1]: COPY.read(record) for record in records}.items():
            if copy.phase == "ended" and copy.removal:
                self.tables[name] = {id: row for id, row in self.tables[name].items() if row[0] >= copy.number}

    def of(self, name):
        return {document["_id"]: document for _, document in self.tables.get(name, {}).values()}


def play(seed, monkeypatch):
    """Records count together with their offsets, as under exactly once."""
    world, copies, pending = World(seed), Copies(), []
    monkeypatch.setattr(source, "Server", lambda _: world)
    monkeypatch.setattr(SourceDriver, "_call", lambda _, call, *arguments: call(*arguments))  # threads cost most
    for module in ("connectors.mongodb.source", "connectors.capture.task"):
        monkeypatch.setattr(f"barnabas.connect.{module}.time", world)
    for _ in range(40):
        world.write()
    with SourceDriver(source.MongodbSource, CONFIG) as driver:
        for step in range(120):
            world.is_calm, choice = step >= 40, world.random.random()
            try:
                pending.append(driver.poll(commit=False))
            except ConnectError:
                choice = min(choice, 0.5)
            if choice < 0.1 and not world.is_calm:
                pending.clear()
                if choice < 0.02 and seed % 3 == 0:
                    for _ in range(10):
                        world.write()
                    world.oldest = len(world.oplog)
                driver.restart()
            elif choice > 0.5 or world.is_calm:
                driver.commit()
                for records in pending:
                    copies.apply(records)
                pending.clear()
        assert {name: copies.of(name) for name in world.data} == world.data, seed
        assert {it.state for it in driver.task.table_states.values()} <= {"in sync"}, seed


def test_the_copies_end_equal(monkeypatch):
    for seed in SEEDS:
        play(seed, monkeypatch)


def forgetting_the_snapshot(monkeypatch):
    parse = Position.from_offset
    monkeypatch.setattr(Position, "from_offset", lambda offset: replace(parse(offset), snapshot=None))


def streaming_from_the_present(monkeypatch):
    changes = World.changes
    monkeypatch.setattr(World, "changes", lambda self, at: changes(self, at if at.token else Position(self.now())))


def overlooking_ddl(monkeypatch):
    monkeypatch.setattr(Coverage, "meet", lambda *_: None)


@pytest.mark.parametrize("bug", [forgetting_the_snapshot, streaming_from_the_present, overlooking_ddl])
def test_a_deliberate_bug_is_found(bug, monkeypatch):
    bug(monkeypatch)
    with pytest.raises(AssertionError):
        test_the_copies_end_equal(monkeypatch)
