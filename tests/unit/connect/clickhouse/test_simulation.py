"""Tasks crash, lose responses and swap partitions at any step. Each record must become one row or a dead letter."""

import copy
import itertools
import random
from collections import Counter

import pytest

from barnabas.connect import RetriableError, SinkRecord
from barnabas.connect.connectors.clickhouse.batches import Batch, Batches, Progress, Row
from barnabas.connect.connectors.clickhouse.delivery import Delivery
from barnabas.connect.connectors.clickhouse.statements import Insert, TableName

PLACES = [("t", partition) for partition in range(3)]
INSERTS = [Insert(TableName("d", name), (), "") for name in "ab"]
END = 30


class Crash(Exception):
    pass


def run(coroutine):
    with pytest.raises(StopIteration):
        coroutine.send(None)


class ClickHouse:
    def __init__(self, draw):
        self.draw, self.risk = draw, 0.06
        self.entries, self.tokens, self.rows = {}, {}, Counter()

    def mishap(self):
        if self.draw.random() < self.risk:
            raise self.draw.choice([Crash(), RetriableError("no response"), RetriableError("no response")])

    async def marks(self, names):
        self.mishap()
        return {name: copy.deepcopy(self.entries[name][1]) for name in names if name in self.entries}

    async def batch(self, token):
        self.mishap()
        return self.entries[token][1]

    async def save(self, marks, batches, outcomes):
        self.mishap()
        entries = [(mark.name, mark.version, copy.deepcopy(mark)) for mark in marks]
        entries += [(it.token, 1, Batch(it.token, it.insert, it.data)) for it in batches]
        for name, version, content in entries + [(token, 2, outcome) for token, outcome in outcomes.items()]:
            if version >= self.entries.get(name, (0,))[0]:
                self.entries[name] = version, content
        self.mishap()

    async def insert(self, batch):
        self.mishap()
        if b"bad" in batch.data:
            return "refused", "a constraint"
        if batch.token not in self.tokens:
            self.rows.update(batch.data.split())
        assert self.tokens.setdefault(batch.token, batch.data) == batch.data, "a token has come with other rows"
        self.mishap()
        return "stored", ""


class Task:
    """What the worker's loop and the sink do around a Delivery."""

    def __init__(self, story):
        self.story, self.positions, self.must_flush = story, {}, False
        self.delivery = Delivery(story.server, story.tokens)
        self.batches = self.delivery.batches

    def put(self, place):
        if place not in self.batches.marks:
            run(self.delivery.open({place: str(place)}))
        first = self.positions[place]
        self.batches.read_from(place, first)
        self.positions[place] = min(END, first + self.story.draw.randint(1, 4))
        for offset in range(first, self.positions[place]):
            insert = INSERTS[offset % 3 == 0]
            if offset >= (progress := self.batches.progress(place, insert.table)).end:
                record = SinkRecord("t", None, partition=place[1], offset=offset)
                self.batches.add(insert.table, [Row(record, progress, insert, self.story.row(place, offset) + b" ")])

    def flush(self):
        self.must_flush = True
        run(self.delivery.write())
        refused, self.delivery.refused[:] = self.delivery.refused.copy(), []
        self.story.maybe_crash()
        self.story.letters.update(self.story.row(("t", record.partition), record.offset) for record, _ in refused)
        unwritten = self.batches.unwritten()
        self.must_flush = bool(unwritten)
        if self.story.draw.random() > 5 * self.story.server.risk:  # a commit may fail
            for place, offset in self.positions.items():
                self.story.committed[place] = min(offset, unwritten.get(place, offset))
                self.batches.confirm(place, self.story.committed[place])

    def close(self, place):
        if self.batches.planned or self.delivery.refused:
            self.positions |= self.delivery.give_up()
        self.batches.close({place})
        del self.positions[place]


class Story:
    def __init__(self, seed):
        self.draw = random.Random(seed)
        self.server, self.tokens = ClickHouse(self.draw), map(str, itertools.count())
        self.tasks = [Task(self), Task(self)]
        self.committed, self.letters, self.era = dict.fromkeys(PLACES, 0), set(), 0

    def row(self, place, offset):
        return f"{self.era}/{place[1]}/{offset}{'bad' if (offset + place[1]) % 13 == 12 else ''}".encode()

    def maybe_crash(self):
        if self.draw.random() < self.server.risk:
            raise Crash

    def step(self):
        number, place, chance = self.draw.randrange(2), self.draw.choice(PLACES), self.draw.random()
        task = self.tasks[number]
        try:
            if not any(place in each.positions for each in self.tasks):
                task.positions[place] = self.committed[place]
            elif chance < 0.1 and place in task.positions:
                task.close(place)
            elif chance < 0.35 or task.must_flush:
                task.flush()
            elif place in task.positions:
                task.put(place)
        except RetriableError:
            pass
        except Crash:
            self.tasks[number] = Task(self)

    def read_all(self):
        for _ in range(20_000):
            if set(self.committed.values()) == {END}:
                return
            self.step()
        raise AssertionError("the tasks make no progress")

    def reset(self):
        """The connector is stopped gracefully, and a user sets its offsets back."""
        self.server.risk = 0
        last = Task(self)
        last.positions = dict(self.committed)
        run(last.delivery.open({place: str(place) for place in PLACES}))
        last.flush()
        run(last.delivery.save())
        self.tasks, self.committed, self.era = [Task(self), Task(self)], dict.fromkeys(PLACES, 0), self.era + 1
        self.server.risk = 0.06


def check(seed):
    story, expected = Story(seed), []
    for _ in range(2):
        story.read_all()
        expected += [story.row(place, offset) for place in PLACES for offset in range(END)]
        story.reset()
    assert story.server.rows == Counter(row for row in expected if b"bad" not in row)
    assert story.letters == {row for row in expected if b"bad" in row}


@pytest.mark.parametrize("seeds", [range(12), pytest.param(range(12, 1000), marks=pytest.mark.proof)])
def test_each_record_becomes_one_row_or_a_dead_letter(seeds):
    for seed in seeds:
        check(seed)


def _plans_anew(self, write=Delivery.write):
    self.batches.planned.clear()
    return write(self)


def _always_stored(self, _, settle=Progress.settle):
    settle(self, "stored")


BUGS = {
    "a retry gets a new token": (Delivery, "write", _plans_anew),
    "a refused batch counts as stored": (Progress, "settle", _always_stored),
    "a reset looks like a crash": (Batches, "read_from", lambda *_: None),
    "waiting rows are committed": (Batches, "unwritten", lambda _: {}),
}


@pytest.mark.parametrize("bug", BUGS)
def test_it_finds_a_deliberate_bug(monkeypatch, bug):
    monkeypatch.setattr(*BUGS[bug])
    with pytest.raises(AssertionError):  # noqa: PT012
        for seed in range(100):
            check(seed)
