"""The ledger beside a naive twin that keeps one entry for each record, under random events."""

from __future__ import annotations

import random
from collections import defaultdict
from dataclasses import dataclass

import pytest

from barnabas.broker.shares.acknowledgements import Acknowledgement, Kind
from barnabas.broker.shares.ledger import Claim, Ledger, Rules
from barnabas.broker.shares.spans import COMPLETE, State
from barnabas.protocol.errors import WireError
from barnabas.replicated.share_state.values import StateBatch

BATCH = 4


@dataclass
class Record:
    state: State = State.AVAILABLE
    deliveries: int = 0
    owner: str | None = None
    deadline: float = 0
    target: State | None = None


class Run:
    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.rules = Rules(10, rng.randint(2, 6), rng.randint(5, 30), has_dead_letters=rng.random() < 0.5)
        self.ledger, self.records = Ledger(self.rules, 0), defaultdict(Record)
        self.stored, self.stored_start = {}, 0
        self.write, self.written = None, []
        self.now = 0

    def give_up(self):
        return State.ARCHIVING if self.rules.has_dead_letters else State.ARCHIVED

    def give_back(self, record):
        record.target = self.give_up() if record.deliveries >= self.rules.delivery_limit else State.AVAILABLE

    def is_free(self, offset):
        return self.records[offset].state is State.AVAILABLE and self.records[offset].target is None

    def fetch(self):
        ledger, rng = self.ledger, self.rng
        most = rng.randint(1, 12)
        claim = Claim(rng.choice("abc"), most, rng.randint(1, 10), is_exact=rng.random() < 0.5)
        expected = next(offset for offset in range(ledger.start, ledger.end + 1) if self.is_free(offset))
        unfinished = sum(self.records[offset].state not in COMPLETE for offset in range(ledger.start, ledger.end))
        if expected == ledger.end and unfinished >= self.rules.max_locks:
            expected = None
        assert ledger.next_offset() == expected
        while not claim.is_full and (offset := ledger.next_offset()) is not None:
            ledger.acquire(claim, offset - offset % BATCH, offset - offset % BATCH + BATCH, self.now)
        got = [(offset, span.deliveries) for span in claim.spans for offset in range(span.first, span.end)]
        assert (got[0][0] if got else None) == expected
        assert len(got) == claim.taken <= most + (0 if claim.is_exact else BATCH - 1)
        for offset, deliveries in got:
            assert self.is_free(offset)
            assert deliveries == self.records[offset].deliveries + 1 <= self.rules.delivery_limit
            assert len(got) == 1 or deliveries < max(3, self.rules.delivery_limit)
            self.records[offset] = Record(State.ACQUIRED, deliveries, claim.owner, self.now + 10)

    def acknowledge(self):
        rng, ledger = self.rng, self.ledger
        first = rng.randint(max(0, ledger.start - 2), ledger.end)
        middle = first + rng.randint(1, 3)
        both = [Acknowledgement(first, middle, rng.choice(list(Kind)))]
        both += [Acknowledgement(middle, middle + 1, rng.choice(list(Kind)))] * rng.randint(0, 1)
        owner = self.records[first].owner or "a"
        named = [(self.records[at], kind) for low, end, kind in both for at in range(max(low, ledger.start), end)]
        if not all((each.state, each.owner, each.target) == (State.ACQUIRED, owner, None) for each, _ in named):
            with pytest.raises(WireError):
                ledger.acknowledge(owner, both, self.now)
            return
        assert ledger.acknowledge(owner, both, self.now) == any(kind is not Kind.RENEW for _, kind in named)
        targets = {Kind.ACCEPT: State.ACKNOWLEDGED, Kind.GAP: State.ARCHIVED, Kind.REJECT: self.give_up()}
        for record, kind in named:
            if kind is Kind.RENEW:
                record.deadline = self.now + 10
            elif kind is Kind.RELEASE:
                self.give_back(record)
            else:
                record.target = targets[kind]

    def pass_time(self):
        self.now += self.rng.randint(0, 4)
        due = [
            each
            for each in self.records.values()
            if each.state is State.ACQUIRED and each.target is None and each.deadline <= self.now
        ]
        assert self.ledger.expire(self.now) == len(due)
        for record in due:
            self.give_back(record)

    def leave(self):
        owner = self.rng.choice("abc")
        self.ledger.release_all(owner)
        for record in self.records.values():
            if record.owner == owner:
                record.deadline = -1
                if record.target is None:
                    self.give_back(record)

    def skip(self):
        first = self.rng.randint(self.ledger.start, self.ledger.end)
        self.ledger.skip(first, first + 3)
        for offset in filter(self.is_free, range(first, first + 3)):
            self.records[offset].target = State.ARCHIVED

    def archive(self):
        self.ledger.archive(self.ledger.dead_letters())
        for record in self.records.values():
            if record.state is State.ARCHIVING:
                record.target = State.ARCHIVED

    def store(self):
        write = self.write
        if write is None:
            self.write = self.ledger.next_write()
            self.written = [each for each in self.records.values() if each.target is not None]
            return
        self.write = None
        if self.rng.random() < 0.2:
            self.ledger.roll_back(write)
            for record in self.written:
                record.target = None
            return
        self.ledger.replay(write)
        for record in self.written:
            record.state, record.target, record.owner = record.target, None, None
        self.stored_start = write.start
        for batch in write.batches:
            for offset in range(batch.first_offset, batch.last_offset + 1):
                self.stored[offset] = (batch.delivery_state, batch.delivery_count)
        assert write.start == self.ledger.start
        assert write.complete == sum(at >= write.start and each.state in COMPLETE for at, each in self.records.items())

    def fail_over(self):
        """The next leader knows everything but the locks."""
        batches = [StateBatch(at, at, *self.stored[at]) for at in sorted(self.stored) if at >= self.stored_start]
        self.ledger, self.write = Ledger(self.rules, self.stored_start, batches), None
        for record in self.records.values():
            record.target = record.owner = None
            if record.state is State.ACQUIRED:
                record.state, record.deliveries = State.AVAILABLE, record.deliveries - 1

    def compare(self):
        ledger, offset = self.ledger, self.ledger.start
        assert all(self.records[at].state in COMPLETE for at in range(offset))
        assert self.records[offset].state not in COMPLETE
        for span in ledger.spans:
            assert span.first == offset < span.end
            for record in map(self.records.__getitem__, range(span.first, span.end)):
                if span.state in COMPLETE:
                    assert record.state in COMPLETE
                else:
                    assert (span.state, span.deliveries, span.target) == (
                        record.state,
                        record.deliveries,
                        record.target,
                    )
                    assert span.owner == record.owner
            offset = span.end
        assert offset == ledger.end


@pytest.mark.parametrize("seeds", [range(15), pytest.param(range(15, 500), marks=pytest.mark.proof)])
def test_the_ledger_agrees_with_its_naive_twin(seeds):
    completed = 0
    for seed in seeds:
        run = Run(seed)
        events = [run.fetch, run.acknowledge, run.store, run.pass_time, run.leave, run.skip, run.archive, run.fail_over]
        for event in run.rng.choices(events, [15, 30, 35, 8, 4, 2, 5, 1], k=400):
            event()
            run.compare()
        completed += run.ledger.start
    assert completed > 10 * len(seeds)
