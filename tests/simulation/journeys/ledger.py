"""The promise: every acknowledged, committed record is read at its offset by each kind of group.

Only `trim`, `expire` and `lose` take a record out of it. Their callers say what a command has named or what a mishap
has destroyed, and never what a cluster turns out to have afterwards.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import NamedTuple

from tests.simulation.world.cluster import Violation

JOBS, KEYED, LETTERS = "jobs", "keyed", "dlq.jobs"
ABORTED = b"aborted"


class Entry(NamedTuple):
    offset: int
    key: bytes | None
    value: bytes | None
    timestamp: int

    @classmethod
    def of(cls, record):
        key, value = (None if part is None else bytes(part) for part in (record.key, record.value))
        return cls(record.offset, key, value, record.timestamp)


class Ledger:
    def __init__(self):
        self.rejected = set()
        """The values of the jobs that must get a dead letter."""
        self.last_sent = {}
        """The time of each compacted key's last record, acknowledged or not."""
        self._entries = defaultdict(dict)
        self._starts = Counter()
        self._deleted = set()
        self._read = defaultdict(set)

    def for_strays(self):
        """For clients that stay behind after a failover. Nothing is promised to them, but what they read is read."""
        other = Ledger()
        other._read = self._read
        return other

    def promised(self, place):
        entries = (each for offset, each in sorted(self._entries[place].items()) if offset >= self._starts[place])
        return [each for each in entries if (place, each) not in self._deleted]

    def acknowledge(self, place, entry):
        if (known := self._entries[place].setdefault(entry.offset, entry)) != entry:
            raise Violation(f"{place} has used an offset again: {known}, and now {entry}")

    def deliver(self, group, place, entry):
        _check_committed(f"group {group}", place, entry)
        if (known := self._entries[place].get(entry.offset, entry)) != entry:
            raise Violation(f"group {group} got {entry} from {place}, and not {known}")
        self._read[group, place].add(entry)

    def unread(self, group, place):
        entries = self.promised(place)
        if place[0] == KEYED:
            entries = {each.key: each for each in entries}.values()
        return [each for each in entries if each not in self._read[group, place]]

    def trim(self, place, start):
        self._starts[place] = max(self._starts[place], start)

    def expire(self, place, before_ms):
        self._deleted |= {(place, each) for each in self._entries[place].values() if each.timestamp <= before_ms}

    def lose(self, place, end):
        """The records from `end` on may be gone, and so may those that compaction has removed in their favour."""
        entries = self._entries[place]
        self._deleted |= {(place, each) for each in entries.values() if each.offset < self._starts[place]}
        self._starts[place] = min(self._starts[place], end)
        for each in list(entries.values()):
            if each.offset >= end or (place[0] == KEYED and each.timestamp != self.last_sent[each.key]):
                del entries[each.offset]
        if place[0] == LETTERS:
            self.rejected &= {each.value for each in entries.values()}

    def check(self, who, place, found, end=float("inf")):
        """`found` is all that a read_committed consumer gets. It must have what was promised below `end`."""
        for each in found:
            _check_committed(who, place, each)
        values = Counter(each.value for each in found if each.value and place[0] != LETTERS)
        if twice := [value for value, count in values.items() if count > 1]:
            raise Violation(f"{who} has {twice[0]} twice in {place}")
        last = {each.key: each.offset for each in found if place[0] == KEYED}
        due, there = [each for each in self.promised(place) if each.offset < end], set(found)
        if lost := [each for each in due if each not in there and last.get(each.key, -1) <= each.offset]:
            raise Violation(f"{who} has lost {len(lost)} of {len(due)} records of {place}, first {lost[0]}")


def _check_committed(who, place, entry):
    if ABORTED in (entry.value or b""):
        raise Violation(f"{who} shows an aborted record in {place}: {entry}")
