"""The same requests to Apache Kafka with `LocalTieredStorage` and to Barnabas with a folder."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pytest
import trio

from barnabas.client.admin import Admin
from barnabas.operations.api import diagnose, tier_status
from barnabas.protocol.messages.create_topics import CreateTopicsRequest
from barnabas.protocol.messages.delete_records import DeleteRecordsRequest
from barnabas.protocol.messages.offset_for_leader_epoch import OffsetForLeaderEpochRequest
from barnabas.protocol.records.batch import iter_batches
from barnabas.testing import cluster
from tests.interop.comparison.case import Case
from tests.interop.comparison.conftest import Sides
from tests.interop.comparison.judge import RECORDED, Judge
from tests.interop.comparison.requests.build import TIME, batch, fetch, list_offsets, produce, wanted
from tests.interop.comparison.requests.configuring import DELETE, SET, TOPIC, alter, change
from tests.interop.comparison.talk import Side, Talk, Topic
from tests.interop.comparison.verdict import compare
from tests.support.kafka import apache_kafka
from tests.support.kafka.tiered import QUICK, tiered_kafka

ON = {"remote.storage.enable": "true"}
SMALL = {**ON, "segment.bytes": "1048576", "file.delete.delay.ms": "0"}
BATCHES = 5
"""Each has two records, and is a segment."""
ACTIVE = 2 * (BATCHES - 1)
SPECIALS = EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, *_ = (-2, -4, -5, -1, -3, -6)
NEWEST = 11


@pytest.fixture(scope="module")
def tiered_sides(request: pytest.FixtureRequest) -> Iterator[Sides]:
    """`--kafka` names a cluster that `tiered_kafka` has started."""
    settings = {**QUICK, "log.retention.ms": "-1"}

    def start() -> Side:
        if (kafka := request.config.getoption("--kafka", default=None)) is None:
            if (missing := apache_kafka.missing()) is not None:
                pytest.skip(missing)
            kafka = stack.enter_context(tiered_kafka(overrides=("log.retention.ms=-1",))).bootstrap
        return stack.enter_context(contextlib.closing(Side("Apache Kafka", [kafka])))

    with contextlib.ExitStack() as stack:
        ours = stack.enter_context(cluster(brokers=1, controllers=1, tiered=True, settings=settings))
        side = stack.enter_context(contextlib.closing(Side("Barnabas", [ours.bootstrap])))
        yield Judge(RECORDED / "tiered", settings, start, request.config), side


def offset(talk: Talk, topic: Topic, timestamp: int) -> int:
    [request] = list_offsets(topic.name, timestamp)
    return int(talk.quietly(request, NEWEST).topics[0].partitions[0].offset)


def filled(talk: Talk, configs: dict[str, str]) -> Topic:
    topic = talk.create(configs={**SMALL, **configs})
    for number in range(BATCHES):
        talk.quietly(produce(9, topic, batch(bytes(300_000), bytes(300_000), time=TIME + 10_000 * number)), 9)
    return topic


def tiered(talk: Talk) -> Topic:
    """Only the active segment is on disk."""
    topic = filled(talk, {"local.retention.bytes": "1"})
    talk.wait_until(lambda: offset(talk, topic, EARLIEST_LOCAL) == ACTIVE)
    return topic


def note_offsets(talk: Talk, topic: Topic, *timestamps: int, version: int = NEWEST) -> None:
    for request in list_offsets(topic.name, *(timestamps or SPECIALS)):
        talk.ask(request, version)


def note_fetch(talk: Talk, topic: Topic, start: int, **how: int) -> None:
    """A remote read may answer with nothing at first, and how many batches it gives is open."""
    while True:
        [answer] = (
            talk.quietly(fetch(12, (topic, [wanted(offset=start)]), max_wait_ms=500, min_bytes=1, **how), 12)
            .responses[0]
            .partitions
        )
        if answer.error_code or answer.records:
            break
    first = next(iter_batches(answer.records)) if answer.records else None
    seen = (answer.error_code, answer.high_watermark, answer.last_stable_offset, answer.log_start_offset)
    talk.note(f"fetch from {start}", [*seen, first and (first.base_offset, first.last_offset, first.leader_epoch)])


def settings_of_new_topics(talk: Talk, version: int) -> None:
    for number, configs in enumerate(
        (
            {},
            {"cleanup.policy": "compact"},
            {"cleanup.policy": "compact,delete"},
            {"cleanup.policy": ""},
            {"retention.ms": "1000", "local.retention.ms": "1001"},
            {"retention.ms": "1000", "local.retention.ms": "1000"},
            {"retention.ms": "1000", "local.retention.ms": "-1"},
            {"retention.bytes": "1000", "local.retention.bytes": "1001"},
            {"retention.bytes": "1000", "local.retention.bytes": "-1"},
            {"local.retention.ms": "-3"},
            {"local.retention.ms": "1000", "remote.copy.lag.ms": "1001"},
            {"local.retention.bytes": "1000", "remote.copy.lag.bytes": "1001"},
            {"local.retention.ms": "1000", "remote.copy.lag.ms": "-1"},
            {"remote.log.copy.disable": "true"},
            {"remote.log.copy.disable": "true", "retention.ms": "2000", "local.retention.ms": "1000"},
            {"remote.log.copy.disable": "true", "retention.bytes": "2000", "local.retention.bytes": "1000"},
        )
    ):
        new = CreateTopicsRequest.CreatableTopic(
            name=talk.name(str(number)),
            num_partitions=1,
            replication_factor=1,
            configs=[CreateTopicsRequest.CreatableTopicConfig(name=n, value=v) for n, v in (ON | configs).items()],
        )
        [answer] = talk.quietly(
            CreateTopicsRequest(topics=[new], timeout_ms=30_000, validate_only=True), version
        ).topics
        talk.note(str(configs), (answer.error_code, answer.error_message))


def changes_of_settings(talk: Talk, version: int) -> None:
    name = talk.create().name
    for changes in (
        [("remote.storage.enable", SET, "true")],
        [("cleanup.policy", SET, "compact")],
        [("remote.storage.enable", SET, "false")],
        [("remote.log.copy.disable", SET, "true")],
        [("local.retention.ms", SET, "1000")],
        [("remote.log.copy.disable", DELETE, None)],
        [("remote.storage.enable", SET, "false"), ("remote.log.delete.on.disable", SET, "true")],
        [("cleanup.policy", SET, "compact")],
        [("remote.storage.enable", SET, "true")],
    ):
        change(talk, version, name, *changes)


def removing_the_switch(talk: Talk, version: int) -> None:
    talk.ask(alter(TOPIC, talk.create(configs=ON).name, ("remote.storage.enable", DELETE, None)), version)


def offsets_before_any_upload(talk: Talk, version: int) -> None:
    topic = talk.create(configs=ON)
    note_offsets(talk, topic)
    talk.quietly(produce(9, topic, batch(b"a", b"b")), 9)
    note_offsets(talk, topic)


def offsets_and_records_of_both_tiers(talk: Talk, version: int) -> None:
    topic = tiered(talk)
    for each in (7, 8, 9, NEWEST):
        note_offsets(talk, topic, version=each)
    note_offsets(talk, topic, 0, *(TIME + later for later in (0, 1, 1000, 1001, 25_000, 31_000, 31_001, 41_001)))
    for start in (0, 1, 3, ACTIVE - 1, ACTIVE, 2 * BATCHES + 1):
        note_fetch(talk, topic, start)
    note_fetch(talk, topic, 2, isolation_level=1)
    asked = OffsetForLeaderEpochRequest.OffsetForLeaderPartition(partition=0, leader_epoch=0)
    topics = [OffsetForLeaderEpochRequest.OffsetForLeaderTopic(topic=topic.name, partitions=[asked])]
    talk.ask(OffsetForLeaderEpochRequest(replica_id=-1, topics=topics), 4)


def offsets_of_records_in_both_tiers(talk: Talk, version: int) -> None:
    topic = filled(talk, {})
    talk.wait_until(lambda: offset(talk, topic, LATEST_TIERED) == ACTIVE - 1)
    note_offsets(talk, topic)


def deleting_remote_records(talk: Talk, version: int) -> None:
    topic = tiered(talk)
    asked = DeleteRecordsRequest.DeleteRecordsPartition(partition_index=0, offset=3)
    topics = [DeleteRecordsRequest.DeleteRecordsTopic(name=topic.name, partitions=[asked])]
    talk.ask(DeleteRecordsRequest(topics=topics, timeout_ms=30_000), version)
    note_offsets(talk, topic, *SPECIALS, 0)
    for start in (2, 3):
        note_fetch(talk, topic, start)


def retention_over_both_tiers(talk: Talk, version: int) -> None:
    topic = tiered(talk)
    change(talk, version, topic.name, ("retention.bytes", SET, "1500000"))
    talk.wait_until(lambda: offset(talk, topic, EARLIEST) >= 4)
    note_offsets(talk, topic)
    note_fetch(talk, topic, 0)


def turning_it_off(talk: Talk, version: int) -> None:
    topic = tiered(talk)
    off = ("remote.storage.enable", SET, "false"), ("remote.log.delete.on.disable", SET, "true")
    change(talk, version, topic.name, *off)
    talk.wait_until(lambda: offset(talk, topic, EARLIEST) == ACTIVE)
    note_offsets(talk, topic)
    note_fetch(talk, topic, 0)


CASES = [
    Case(say.__name__, version, say, difference)
    for say, version, difference in (
        (settings_of_new_topics, 7, None),
        (changes_of_settings, 1, None),
        (removing_the_switch, 1, None),
        (offsets_before_any_upload, NEWEST, None),
        (offsets_and_records_of_both_tiers, NEWEST, None),
        (offsets_of_records_in_both_tiers, NEWEST, None),
        (deleting_remote_records, 2, None),
        (retention_over_both_tiers, 1, None),
        (turning_it_off, 1, None),
    )
]


@pytest.mark.parametrize("case", CASES, ids=str)
def test_answers_are_the_same(case: Case, tiered_sides: Sides, request: pytest.FixtureRequest) -> None:
    compare(case, *tiered_sides, request)


@pytest.mark.turns("server")
@pytest.mark.parametrize("server", ["Apache Kafka", "Barnabas"])
def test_status_and_doctor_work_with_both(tiered_sides: Sides, server: str) -> None:
    async def look(side: Side, topic: Topic) -> None:
        async with Admin(side.addresses[0]) as admin:
            [status] = await tier_status(admin, [topic.name])
            diagnosis = await diagnose(admin)
        part = status.partitions[0]
        assert part is not None
        offsets = (part.start_offset, part.local_start_offset, part.remote_end_offset, part.end_offset)
        assert (offsets, status.lag_bytes) == ((0, ACTIVE, ACTIVE, 2 * BATCHES), 0), side.name
        assert status in diagnosis.seen.tiers
        assert not {"upload-lag", "bucket-fails"} & {finding.check for finding in diagnosis.findings}

    judge, ours = tiered_sides
    side = ours if server == "Barnabas" else judge.running()
    trio.run(look, side, tiered(Talk(side, "status")))
