"""What the clients' applications sent, were given and committed, and whether it all fits together."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

from barnabas.client import ConsumerRecord
from barnabas.protocol.types import TopicPartition
from tests.simulation.client.brokers import UnkindBrokers

Given = tuple[TopicPartition, bytes]


@dataclass(slots=True)
class Ledger:
    """A promise that is broken is told to the brokers, because some of it is seen in their handlers."""

    brokers: UnkindBrokers
    from_the_begin: bool
    """Whether the group reads what was there before it."""
    owed_from: dict[TopicPartition, int] = field(default_factory=dict)
    """From where on records must be given out, where the group began at the logs' ends."""
    given: set[Given] = field(default_factory=set)
    done: set[Given] = field(default_factory=set)
    """What the application is done with."""
    acknowledged: set[Given] = field(default_factory=set)
    under_way: int = 0
    commits: int = 0
    committed: dict[TopicPartition, tuple[int, int]] = field(default_factory=dict)
    """Offset and leader epoch of each partition's last commit."""
    _steps_back: Counter[TopicPartition] = field(default_factory=Counter)
    """By cuts that a consumer met."""

    def commit(self, place: TopicPartition, offset: int, leader_epoch: int) -> None:
        """What was written in later epochs is not covered: the next reader finds that the log was cut."""
        self.commits += 1
        partition = self.brokers.topics.get(place[0], {}).get(place[1])
        if partition is None:
            return
        before, epoch = self.committed.get(place, (0, 0))
        if offset < before and not any(cut > epoch for cut in self.brokers.cuts[place]):
            self.brokers.violated(f"the commit of {place} went back from {before} to {offset}")
        self.committed[place] = (offset, leader_epoch)
        for batch in partition.batches:
            if 0 <= leader_epoch < batch.leader_epoch:
                break
            for record in batch.records():
                owed = self.is_owed(place, record.offset)
                if owed and record.offset < offset and (place, bytes(record.value or b"")) not in self.done:
                    self.brokers.violated(f"{place} is committed up to {offset}, but {record.offset} is to be done")

    def is_owed(self, place: TopicPartition, offset: int) -> bool:
        return self.from_the_begin or offset >= self.owed_from.get(place, offset + 1)

    def give(self, record: ConsumerRecord, last: int | None) -> None:
        """A consumer gives a record out; `last` is what it gave of the partition before, if that was not taken away."""
        place = (record.topic, record.partition)
        self.given.add((place, record.value or b""))
        if last is None:
            return
        if record.offset <= last:
            self._steps_back[place] += 1
            if self._steps_back[place] > len(self.brokers.cuts[place]):
                self.brokers.violated(f"{place} gave {record.offset} after {last}")
        elif not self.brokers.cuts[place]:
            partition = self.brokers.topics.get(place[0], {}).get(place[1])
            between = [
                other.offset
                for batch in (() if partition is None else partition.batches)
                for other in batch.records()
                if last < other.offset < record.offset
            ]
            if between:
                self.brokers.violated(f"{place} gave {record.offset} after {last}, and {between} are there")

    def rewind(self) -> None:
        """A consumer is back at what is committed, and meets the cuts behind that again."""
        self._steps_back.clear()

    def missing(self) -> list[tuple[TopicPartition, int]]:
        """What is there, and was never given out."""
        return [
            (place, record.offset)
            for place in self.brokers.places()
            for batch in self.brokers.topics[place[0]][place[1]].batches
            for record in batch.records()
            if place != self.brokers.dead
            if self.is_owed(place, record.offset) and (place, bytes(record.value or b"")) not in self.given
        ]

    def check_the_end(self) -> None:
        assert self.brokers.violation is None, self.brokers.violation
        missing = self.missing()
        assert not missing, f"nobody was given {missing[:3]}, of {len(missing)}"
        assert not self.under_way, f"{self.under_way} sends wait"
        for place in self.brokers.places():
            values = self.brokers.topics[place[0]][place[1]].values()
            twice = [value for value, count in Counter(values).items() if count > 1]
            assert not twice, f"{place} has {twice} twice"
            sent = {value for where, value in self.acknowledged if where == place}
            gone = [value for value in sent - set(values) if (place, value) not in self.brokers.lost]
            assert not gone, f"{place} does not have {gone[:5]}, which were acknowledged"
