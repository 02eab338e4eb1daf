"""A model of a topic that changes under a reader, who breaks off anywhere and keeps only the cursor's text."""

import random
from dataclasses import dataclass, field

import pytest

from barnabas.bridge.reading.cursor import Cursor, Gap, Logs
from barnabas.operations.records.slices import Entry, Slice
from tests.support.deliberate_bugs import assert_found


@dataclass
class Log:
    """Markers and compaction leave offsets without a record."""

    start: int = 0
    end: int = 0
    records: set = field(default_factory=set)


class Model:
    def __init__(self, seed):
        self.rng, self.topic, self.logs = random.Random(seed), 1, [Log()]
        self.text, self.next = str(Cursor(f"{1:016x}", {0: 0})), {}
        self.reading, self.written = 1, {}

    def change(self):
        log, draw = self.rng.choice(self.logs), self.rng.random()
        if draw < 0.7:
            for _ in range(self.rng.randrange(6)):
                if self.rng.random() < 0.8:
                    log.records.add(log.end)
                log.end += 1
        elif draw < 0.87:
            log.start = self.rng.randint(log.start, log.end)
        elif draw < 0.97:
            self.logs.append(Log())
        else:
            self.topic, self.logs = self.topic + 1, [Log()]

    def request(self, items, answering=1.0):
        """What a bridge does with a cursor, until the connection breaks after so many items."""
        cursor, rng = Cursor.parse(self.text), self.rng
        bounds = {at: range(log.start, log.end) for at, log in enumerate(self.logs) if rng.random() <= answering}
        logs = Logs(f"{self.topic:016x}", list(range(len(self.logs))), bounds)

        def sent():
            yield from cursor.gaps(logs)
            while spans := cursor.spans(logs):
                for entry in cursor.entries({at: self.slice(at, span) for at, span in spans.items()}):
                    cursor.advance(entry)
                    yield entry

        for _, item in zip(range(items), sent(), strict=False):
            self.receive(item)
            self.text = str(cursor)

    def slice(self, number, span):
        end = self.rng.randint(span.start + 1, span.stop)
        offsets = sorted(self.logs[number].records & set(range(max(span.start, self.logs[number].start), end)))
        return Slice([Entry(number, at, at + 1, self.rng.randrange(9), None, None, [], None) for at in offsets], end)

    def receive(self, item):
        if item == Gap("topic_recreated"):
            self.reading, self.next = self.topic, {}
            return
        assert self.reading == self.topic, "the reader was not told of the new topic"
        first, end = (item.from_offset, item.to_offset) if isinstance(item, Gap) else (item.offset, item.end)
        assert first >= self.next.get(item.partition, 0), f"{item} came twice"
        assert not isinstance(item, Gap) or end <= self.logs[item.partition].start, "a gap hides records that exist"
        self.check_none_before(item.partition, first)
        self.next[item.partition] = end

    def check_none_before(self, number, offset):
        skipped = self.logs[number].records & set(range(self.next.get(number, 0), offset))
        assert not skipped, f"records were skipped in silence: {skipped} of partition {number}"


def run(seed):
    model = Model(seed)
    for _ in range(150):
        model.change()
        if model.rng.random() < 0.4:
            model.request(model.rng.randrange(5), answering=0.8)
    model.request(10_000)
    for number, log in enumerate(model.logs):
        model.check_none_before(number, log.end)


def test_each_record_comes_once_or_a_gap_names_it():
    for seed in range(60):
        run(seed)


def retention_is_silent(self, logs, gaps=Cursor.gaps):
    return (each for each in gaps(self, logs) if each.reason != "deleted")


def new_partitions_begin_at_their_end(self, logs, gaps=Cursor.gaps):
    self._offsets = {number: log.stop for number, log in logs.bounds.items()} | self._offsets
    return gaps(self, logs)


def the_cursor_passes_a_whole_slice(self, slices, entries=Cursor.entries):
    self._offsets |= {number: each.end for number, each in slices.items()}
    return entries(self, slices)


def the_cursor_stays_on_its_record(self, entry):
    self._offsets[entry.partition] = entry.offset


@pytest.mark.parametrize(
    ("method", "bug", "promise"),
    [
        ("gaps", retention_is_silent, "skipped in silence"),
        ("gaps", new_partitions_begin_at_their_end, "skipped in silence"),
        ("entries", the_cursor_passes_a_whole_slice, "skipped in silence"),
        ("advance", the_cursor_stays_on_its_record, "came twice"),
    ],
)
def test_a_deliberate_bug_is_found(monkeypatch, method, bug, promise):
    monkeypatch.setattr(Cursor, method, bug)
    assert_found(promise, run)


def test_a_cursor_beyond_the_end_reports_the_truncation():
    cursor = Cursor.parse("0000000000000001.0-9")
    assert list(cursor.gaps(Logs(f"{1:016x}", [0], {0: range(5)}))) == [Gap("truncated", 0, 9, 5)]
    assert str(cursor) == "0000000000000001.0-5"
