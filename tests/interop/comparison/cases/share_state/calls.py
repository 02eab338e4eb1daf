"""The five APIs by which brokers reach a share coordinator, and the records that they leave."""

from __future__ import annotations

from msgspec.structs import replace

from barnabas.broker.coordinators.coordinators import partition_of
from barnabas.broker.share_state import wire
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest
from barnabas.protocol.messages.fetch import FetchRequest
from barnabas.protocol.messages.find_coordinator import FindCoordinatorRequest
from barnabas.protocol.records.batch import iter_batches
from barnabas.replicated.records import SHARE_STATES
from barnabas.replicated.share_state.calls import Delete, Initialize, Read, Summarize, Write
from barnabas.replicated.share_state.values import (
    ACKNOWLEDGED,
    ARCHIVED,
    ARCHIVING,
    AVAILABLE,
    ShareKey,
    StateBatch,
    StateWrite,
)
from tests.interop.comparison.case import case
from tests.interop.comparison.conftest import SHARE_COORDINATORS

DIFFERENCE = "The share coordinator"


class Share:
    """A share partition of a new topic, with its coordinator."""

    def __init__(self, talk, version, key=None):
        self.talk, self.version = talk, version
        self.key = key or ShareKey(talk.name("-group"), talk.create().id, 0)
        find = FindCoordinatorRequest(key_type=2, coordinator_keys=[str(self.key)])
        talk.wait_until(lambda: not talk.quietly(find, 6).coordinators[0].error_code)
        self.broker = talk.quietly(find, 6).coordinators[0].node_id
        passing = (ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        summary = wire.request_for([Summarize(self.key)])
        talk.wait_until(
            lambda: talk.quietly(summary, 0, self.broker).results[0].partitions[0].error_code not in passing
        )

    def ask(self, *calls, broker=None):
        for call in calls:
            self.send(wire.request_for([call]), broker)

    def send(self, request, broker=None):
        version = min(self.version, request.VERSIONS[1])
        self.talk.ask(request, version, broker=broker or self.broker, to="a broker" if broker else "the coordinator")

    def write(self, start, *batches, complete=0, state_epoch=1, leader_epoch=0):
        written = [StateBatch(*batch) for batch in batches]
        self.ask(Write(self.key, StateWrite(state_epoch, leader_epoch, start, complete, written)))

    def show(self, leader_epoch=0):
        self.ask(Read(self.key, leader_epoch), Summarize(self.key))

    def every_call(self):
        key = self.key
        change = StateWrite(1, 0, 0, 0, [])
        return Read(key, 0), Write(key, change), Summarize(key), Delete(key), Initialize(key, 1, 0)

    def note_records(self):
        """Those of this share partition, from the partition that Barnabas's hash names."""
        index, offset, found = partition_of(str(self.key), SHARE_COORDINATORS), 0, []
        while True:
            wanted = FetchRequest.FetchPartition(partition=index, fetch_offset=offset, partition_max_bytes=1 << 20)
            request = FetchRequest(topics=[FetchRequest.FetchTopic(topic="__share_group_state", partitions=[wanted])])
            answer = self.talk.quietly(request, 12, self.broker).responses[0].partitions[0]
            assert answer.error_code == ErrorCode.NONE
            for batch in iter_batches(answer.records):
                found += [SHARE_STATES.decode(record.key, record.value) for record in batch.records()]
                offset = batch.next_offset
            if offset >= answer.high_watermark:
                break
        for record in (each for each in found if each.key.group_id == self.key.group_id):
            value = record.value
            if hasattr(value, "write_timestamp"):
                value = replace(value, create_timestamp=0, write_timestamp=0)
            self.talk.note(record.key.NAME, repr(value))


@case(0, 1)
def life_of_a_share_partition(talk, version):
    share = Share(talk, version)
    share.show()
    share.write(0)
    share.ask(Delete(share.key), Initialize(share.key, 1, -1))
    share.show(leader_epoch=2)
    share.write(10, (12, 14, ACKNOWLEDGED, 1), complete=3, leader_epoch=2)
    share.show(leader_epoch=2)
    share.ask(Initialize(share.key, 2, 5), Summarize(share.key))
    share.show(leader_epoch=3)
    share.ask(Delete(share.key), Summarize(share.key))
    share.note_records()


@case(1)
def batches_are_combined(talk, version):
    share = Share(talk, version)
    share.ask(Initialize(share.key, 1, 100))
    for start, batches, complete in [
        (100, [(100, 119, AVAILABLE, 1)], 0),
        (100, [(105, 109, ACKNOWLEDGED, 1), (120, 129, AVAILABLE, 1)], 5),
        (100, [(108, 112, AVAILABLE, 2)], 3),
        (100, [(110, 111, ARCHIVED, 1)], 4),
        (103, [(140, 149, ARCHIVING, 5), (90, 104, AVAILABLE, 3), (145, 160, ARCHIVED, 5)], 2),
        (50, [(60, 70, ACKNOWLEDGED, 1)], 99),
        (-1, [(200, 1 << 62, ACKNOWLEDGED, 1)], -1),
        (150, [], 7),
    ]:
        share.write(start, *batches, complete=complete)
        share.show()
    share.note_records()


@case(1)
def updates_are_followed_by_a_snapshot(talk, version):
    share = Share(talk, version)
    share.ask(Initialize(share.key, 1, 0))
    for offset in range(45):
        share.write(offset // 2, (offset, offset, AVAILABLE, offset % 3))
    share.note_records()


@case(1)
def epochs_fence(talk, version):
    share = Share(talk, version)
    share.ask(Initialize(share.key, 5, 0), Initialize(share.key, 4, 9), Initialize(share.key, 5, 3))
    share.show(leader_epoch=7)
    share.show(leader_epoch=6)
    for state_epoch, leader_epoch in ((5, 6), (4, 7), (4, 6), (6, 8), (5, 7)):
        share.write(4, state_epoch=state_epoch, leader_epoch=leader_epoch)
        share.ask(Summarize(share.key))
    share.ask(Initialize(share.key, 6, 1))
    share.show(leader_epoch=6)
    share.write(4, state_epoch=5, leader_epoch=7)


@case(1)
def negative_numbers(talk, version):
    share = Share(talk, version)
    share.ask(Initialize(share.key, -1, 0), Initialize(share.key, 1, -5), Read(share.key, -1))
    share.write(0, state_epoch=-1)
    share.write(0, leader_epoch=-1)
    share.show()
    negative = Share(talk, version, replace(share.key, partition=-1))
    negative.ask(*negative.every_call())


@case(1)
def unknown_partitions(talk, version):
    key = Share(talk, version).key
    for unknown in (replace(key, partition=1), replace(key, topic_id=b"x" * 16), replace(key, topic_id=bytes(16))):
        share = Share(talk, version, unknown)
        share.ask(*share.every_call())


@case(0, 1)
def another_broker(talk, version):
    share = Share(talk, version)
    share.ask(*share.every_call(), broker=share.broker % 3 + 1)


@case(1)
def empty_requests(talk, version):
    share = Share(talk, version)
    for call in share.every_call():
        request = wire.request_for([call])
        share.send(replace(request, group_id=""))
        share.send(replace(request, topics=[]))
        share.send(replace(request, topics=[*request.topics, replace(request.topics[0], partitions=[])]))
    share.ask(Summarize(share.key))


@case(1)
def a_partition_is_named_twice(talk, version):
    share = Share(talk, version)
    share.send(wire.request_for([Initialize(share.key, 3, 30), Initialize(share.key, 2, 20)]))
    share.show()


@case(1)
def a_deleted_topic_loses_its_state(talk, version):
    share = Share(talk, version)
    share.ask(Initialize(share.key, 1, 0))
    talk.quietly(DeleteTopicsRequest(topic_names=[talk.name()], timeout_ms=30_000), 5)
    talk.wait_for_topic(talk.name(), gone=True)
    read = wire.request_for([Read(share.key, 0)])
    talk.wait_until(lambda: talk.quietly(read, 0, share.broker).results[0].partitions[0].error_code == 42)
    share.ask(*share.every_call())
    share.note_records()


@case(6)
def keys_of_share_partitions(talk, version):
    key = Share(talk, version).key
    text = str(replace(key, group_id="a:b"))
    keys = [text, text[:-1] + "+0", text[:-1] + "00", text[:-1] + "-1", text[:-1] + "2147483648", " " + text[3:]]
    found = talk.quietly(FindCoordinatorRequest(key_type=2, coordinator_keys=keys), version).coordinators
    talk.note("errors", [each.error_code for each in found])
    talk.note("coordinators of one key", len({each.node_id for each in found[:3]}))


@case(1, difference=DIFFERENCE)
def an_initialisation_is_repeated(talk, version):
    share = Share(talk, version)
    share.ask(Initialize(share.key, 1, -1))
    share.write(10)
    share.ask(Initialize(share.key, 1, -1), Summarize(share.key))


@case(1, difference=DIFFERENCE)
def a_batch_ends_before_it_begins(talk, version):
    share = Share(talk, version)
    share.ask(Initialize(share.key, 1, 0))
    share.write(0, (9, 3, AVAILABLE, 1))
    share.ask(Delete(share.key))
