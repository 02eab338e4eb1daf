"""Replicas lead in any order, and the head is compared with plain lists of records. A record is its leader epoch."""

import itertools
from dataclasses import dataclass, field
from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.storage.remote import decisions, segments
from barnabas.storage.remote.decisions import MissingRecords, Replica
from barnabas.storage.remote.documents import decode, encode
from barnabas.storage.remote.head import Head, History
from barnabas.storage.remote.lineage import between, shared_end
from barnabas.storage.remote.names import index_key, log_key, page_key, unique_name
from barnabas.storage.remote.segments import Page, RemoteSegment, full_page


def epochs_of(records, start=0):
    return [(epoch, at) for at, epoch in enumerate(records) if at == start or (at > start and records[at - 1] != epoch)]


def common(one, other):
    return sum(1 for _ in itertools.takewhile(lambda pair: pair[0] == pair[1], zip(one, other, strict=False)))


@dataclass
class Log:
    records: list = field(default_factory=list)
    start: int = 0
    local_start: int = 0

    def view(self, epoch):
        return Replica(epoch, self.start, self.local_start, len(self.records), epochs_of(self.records, self.start))

    def move_start(self, offset):
        self.start = max(self.start, offset)
        self.local_start = max(self.local_start, offset)


class World:
    def __init__(self, random):
        self.random, self.head, self.epoch = random, Head(), 0
        self.logs = [Log(), Log(), Log()]
        self.leader = self.logs[0]
        self.objects, self.pages, self.names = {}, {}, itertools.count()
        self.given_up = 0
        """No decision has deleted a record from here on."""

    def swap(self, head):
        self.head = decode(encode(decisions.successor(self.head, head, self.epoch)), Head, "head")

    def align(self, is_trusted=True):
        leader = self.leader
        if leader.start == len(leader.records) < self.head.log.end:
            return False  # it would go on from the head
        head = decisions.aligned(self.head, leader.view(self.epoch), self.pages, is_trusted=is_trusted)
        assert leader.start <= head.log.start <= min(max(self.given_up, leader.start), len(leader.records))
        leader.move_start(head.log.start)
        self.swap(head)
        assert head.log.end >= leader.local_start
        for offset in range(leader.start, head.log.end):
            assert self.read(head.log, offset) == leader.records[offset]
        assert list(head.log.epochs) == epochs_of(leader.records[: head.log.end], leader.start)
        return True

    def read(self, history, offset):
        segment = history.segment_at(offset, self.pages)
        assert segment.start <= offset < segment.end
        assert segment.log_key not in self.head.doomed
        return self.objects[segment.log_key][offset]

    def elect(self):
        self.epoch += 1
        self.leader = self.random.choice(self.logs)
        if self.random.random() < 0.2:
            self.align(is_trusted=False)

    def append(self):
        self.leader.records += [self.epoch] * self.random.randint(1, 12)

    def replicate(self):
        follower, leader = self.random.choice(self.logs), self.leader
        if follower is leader or not self.align():
            return
        shared = common(follower.records, leader.records)
        if shared < max(follower.local_start, leader.local_start):
            shared, follower.start, follower.local_start = leader.local_start, leader.start, leader.local_start
        follower.records = leader.records[: self.random.randint(shared, len(leader.records))]
        if self.random.random() < 0.5:
            follower.move_start(leader.start)

    def upload(self):
        while self.align() and (start := self.head.log.end) < len(self.leader.records) and self.random.random() < 0.8:
            records, name = self.leader.records, unique_name(start, self.epoch, b"%d" % next(self.names))
            if (place := full_page(self.head.log.entries)) is not None:
                self.swap(decisions.with_announced(self.head, (page_key(name),)))
                self.pages[name] = self.objects[page_key(name)] = Page(self.head.log.entries[place])
                self.swap(decisions.with_page(self.head, name, place))
                continue
            base = self.random.randint(max(start - 2, self.leader.local_start), start)
            end = min(start + self.random.randint(1, 3), len(records))
            self.swap(decisions.with_announced(self.head, (log_key(name), index_key(name))))
            self.objects[log_key(name)] = self.objects[index_key(name)] = {at: records[at] for at in range(base, end)}
            if self.random.random() < 0.1:
                self.swap(decisions.with_abandoned(self.head, 0))
            else:
                segment = RemoteSegment(name, start, end, end - start, 0, end - base, 1)
                self.swap(decisions.with_segment(self.head, segment, between(epochs_of(records), base, end)))

    def delete_locally(self):
        log = self.random.choice(self.logs)
        covered = decisions.covered_end(self.head, log.view(self.epoch))
        log.local_start = self.random.randint(log.local_start, max(covered, log.local_start))

    def delete_records(self):
        self.leader.move_start(min(self.leader.start + self.random.randint(0, 6), len(self.leader.records)))
        self.given_up = max(self.given_up, self.leader.start)

    def expire(self):
        if self.random.random() < 0.2 and self.align():
            before = self.head
            self.swap(decisions.without_expired_lineages(before, 1))
            if self.head.set_aside != before.set_aside:
                self.given_up = max(self.given_up, *(each.end for each in before.set_aside))

    def clean(self):
        self.swap(decisions.trimmed(self.head, self.pages))
        for key in self.head.doomed:
            del self.objects[key]
            self.pages.pop(key.removeprefix("pages/"), None)
        self.swap(decisions.without_deleted(self.head, self.head.doomed))
        for history in (self.head.log, *self.head.set_aside):
            assert [self.read(history, at) for at in range(history.start, history.end)] == [
                max(epoch for epoch, start in history.epochs if start <= at) for at in range(history.start, history.end)
            ]


@pytest.mark.long
@given(st.randoms(use_true_random=True))
def test_each_leader_finds_its_records_and_no_object_is_left_over(random):
    world = World(random)
    steps = [world.append, world.upload, world.replicate, world.delete_locally] * 2
    steps += [world.elect, world.delete_records, world.expire, world.clean]
    with mock.patch.multiple(segments, PAGE_ENTRIES=2, _KEPT_ENTRIES=1):
        for _ in range(80):
            random.choice(steps)()
        world.swap(decisions.emptied(world.head))
        while world.head.log.entries or world.head.set_aside or world.head.doomed:
            world.clean()
    assert world.objects == {}


@given(st.lists(st.integers(1, 3), max_size=4), st.data())
def test_the_shared_end_is_where_the_records_first_differ(lengths, data):
    trunk = [epoch for epoch, length in enumerate(lengths) for _ in range(length)]
    own, other = (
        trunk[: data.draw(st.integers(0, len(trunk)))] + [epoch] * data.draw(st.integers(0, 3))
        for epoch in data.draw(st.permutations([10, 11]))
    )
    assert shared_end(epochs_of(own), len(own), epochs_of(other), len(other)) == common(own, other)


def test_a_log_that_has_lost_its_early_epochs_takes_the_buckets_word_for_them():
    assert shared_end([(5, 100)], 150, [(1, 0), (3, 40)], 100) == 100
    assert shared_end([(5, 100)], 150, [(1, 0), (7, 40)], 100) == 40


def test_a_gap_that_no_head_has_made_is_an_error():
    replica = Replica(3, 10, 50, 60, [(0, 10)])
    with pytest.raises(MissingRecords, match="offsets 10 to 49"):
        decisions.aligned(Head(), replica, {})
    assert decisions.aligned(Head(deleted_below=50), replica, {}).log == History(50, 50)


def test_records_that_are_taken_back_still_have_no_producers():
    entries = tuple(RemoteSegment(f"{at}-0-ab", at, at + 2, 1, 0, 1, 1) for at in (0, 2))
    lost = decisions.without_producers(Head(log=History(0, 4, ((0, 0),), entries)))
    aside = decisions.aligned(lost, Replica(2, 0, 2, 3, [(0, 0), (2, 2)]), {})
    back = decisions.aligned(aside, Replica(3, 0, 4, 5, [(0, 0), (1, 4)]), {})
    assert [(each.log.end, each.log.restored_end) for each in (lost, aside, back)] == [(4, 4), (2, 2), (4, 4)]


def test_abandoned_objects_are_doomed_at_once_and_again_later():
    keys = (log_key("0-0-ab"), index_key("0-0-ab"))
    first = decisions.with_abandoned(decisions.with_announced(Head(), keys), 5)
    waiting = decisions.with_abandoned(decisions.without_deleted(first, keys), 4 + decisions.LATE_REQUEST_MS)
    last = decisions.with_abandoned(waiting, 5 + decisions.LATE_REQUEST_MS)
    assert [(each.announced, each.doomed) for each in (first, waiting, last)] == [((), keys), ((), ()), ((), keys)]
    assert last.abandoned == ()
