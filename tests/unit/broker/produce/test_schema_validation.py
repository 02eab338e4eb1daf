"""Topics that only take records with a schema of the right subject."""

from __future__ import annotations

from typing import Any

import pytest
import trio

from barnabas.broker.produce.schema_ids import record_names
from barnabas.client.errors import NoRegistryAvailable
from barnabas.client.schemas.schema import Schema
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.records.batch import Compression
from barnabas.protocol.records.builder import BatchBuilder
from tests.support.nodes.broker_harness import BrokerHarness, FakeRequest, batch, fetched, produced, values

ORDER = Schema('{"type":"record","name":"Order","namespace":"shop","fields":[]}')
STRATEGIES = "io.confluent.kafka.serializers.subject."


def data(id: int, text: bytes = b"x") -> bytes:
    """As serializers for Confluent's registry write it."""
    return b"\0" + id.to_bytes(4, "big") + text


@pytest.fixture
def topic(broker: BrokerHarness) -> BrokerHarness:
    broker.create_topic("t", confluent_value_schema_validation="true")
    broker.registry.schemas = {1: (ORDER, {"t-value"}), 2: (ORDER, {"other-value", "t-key", "shop.Order"})}
    return broker


async def settle(broker: BrokerHarness) -> None:
    """Until nobody asks the registry any more."""
    while broker.spawned:
        async with trio.open_nursery() as nursery:
            for call in broker.spawned:
                nursery.start_soon(*call)
            broker.spawned.clear()


async def outcome(broker: BrokerHarness, request: FakeRequest) -> tuple[int, list[tuple[int, str]]]:
    """The error of a produce, and those of its records."""
    await settle(broker)
    answer = produced(request)
    return answer.error_code, [
        (each.batch_index, each.batch_index_error_message or "") for each in answer.record_errors
    ]


def contents(broker: BrokerHarness) -> list[bytes]:
    return values(fetched(broker.fetch(("t", 0, 0))).values())


async def test_the_registry_is_asked_once(topic: BrokerHarness, autojump_clock: object) -> None:
    first = topic.produce(("t", 0, batch(data(1))))
    assert first.waits
    assert await outcome(topic, first) == (0, [])
    later = topic.produce(("t", 0, batch(data(1, b"y"))))
    assert produced(later).base_offset == 1
    assert topic.registry.asked == [1]


@pytest.mark.parametrize("codec", Compression)
@pytest.mark.parametrize(
    ("value", "message"),
    [
        (data(2), "The schema 2 of its value is not in t-value"),
        (data(7), "The schema 7 of its value is not in t-value"),
        (b"{}", "Its value does not begin with the id of a schema"),
        (b"\0\0\0\0", "Its value does not begin with the id of a schema"),
        (b"", "Its value does not begin with the id of a schema"),
    ],
)
async def test_a_batch_with_a_wrong_record_is_refused(
    topic: BrokerHarness, autojump_clock: object, codec: Compression, value: bytes, message: str
) -> None:
    request = topic.produce(("t", 0, batch(data(1), value, data(1), compression=codec)))
    assert await outcome(topic, request) == (ErrorCode.INVALID_RECORD, [(1, message)])
    assert message in (produced(request).error_message or "")
    assert contents(topic) == []


async def test_null_needs_no_schema(topic: BrokerHarness) -> None:
    builder = BatchBuilder()
    builder.append(0, b"key", None)
    assert produced(topic.produce(("t", 0, builder.build()))).error_code == 0


async def test_keys_have_a_setting_of_their_own(broker: BrokerHarness, autojump_clock: object) -> None:
    broker.create_topic("t", confluent_key_schema_validation="true")
    broker.registry.schemas = {1: (ORDER, {"t-key"})}
    for key, error in ((data(1), 0), (None, 0), (b"key", ErrorCode.INVALID_RECORD)):
        builder = BatchBuilder()
        builder.append(0, key, b"anything")
        assert (await outcome(broker, broker.produce(("t", 0, builder.build()))))[0] == error


@pytest.mark.parametrize(
    ("strategy", "subject"), [("RecordNameStrategy", "shop.Order"), ("TopicRecordNameStrategy", "t-shop.Order")]
)
async def test_strategies_that_need_the_name_of_the_record(
    broker: BrokerHarness, autojump_clock: object, strategy: str, subject: str
) -> None:
    setting: dict[str, Any] = {"confluent_value_subject_name_strategy": STRATEGIES + strategy}
    broker.create_topic("t", confluent_value_schema_validation="true", **setting)
    broker.registry.schemas = {1: (ORDER, {subject}), 2: (ORDER, {"t-value", "Order", "shop.Item"})}
    assert (await outcome(broker, broker.produce(("t", 0, batch(data(1))))))[0] == 0
    assert (await outcome(broker, broker.produce(("t", 0, batch(data(2))))))[0] == ErrorCode.INVALID_RECORD


@pytest.mark.parametrize(
    ("kind", "text", "names"),
    [
        ("AVRO", '{"type":"record","name":"a.B","namespace":"c","fields":[]}', ["a.B"]),
        ("AVRO", '{"type":"record","name":"B","fields":[]}', ["B"]),
        ("AVRO", '"int"', []),
        ("JSON", '{"title":"Order"}', ["Order"]),
        ("JSON", "true", []),
        ("JSON", "{", []),
        (
            "PROTOBUF",
            'syntax = "proto3"; package a.b; /* message No {} */ option x = "message {";'
            "message C { message D { string message = 1; } enum E { F = 0; } oneof g { int32 h = 2; } } message I {}",
            ["a.b.C", "a.b.C.D", "a.b.I"],
        ),
    ],
)
def test_names_of_records(kind: str, text: str, names: list[str]) -> None:
    assert record_names(kind, text) == names


async def test_without_the_registry_known_schemas_go_on(topic: BrokerHarness, autojump_clock: object) -> None:
    await outcome(topic, topic.produce(("t", 0, batch(data(1)))))
    topic.registry.trouble = NoRegistryAvailable("nobody is there")
    assert produced(topic.produce(("t", 0, batch(data(1))))).error_code == 0
    request = topic.produce(("t", 0, batch(data(2))))
    assert await outcome(topic, request) == (ErrorCode.NOT_ENOUGH_REPLICAS, [])
    assert "nobody is there" in (produced(request).error_message or "")


async def test_a_silent_registry_is_not_waited_for_for_ever(topic: BrokerHarness, autojump_clock: object) -> None:
    async def silent(id: int) -> list[tuple[str, int]]:
        await trio.sleep_forever()
        raise AssertionError

    topic.registry.uses = silent  # type: ignore[method-assign]
    requests = [topic.produce(("t", 0, batch(data(1)))) for _ in range(3)]
    began = trio.current_time()
    assert (await outcome(topic, requests[2]))[0] == ErrorCode.NOT_ENOUGH_REPLICAS
    assert trio.current_time() - began == pytest.approx(5)


async def test_batches_of_a_connection_keep_their_order(topic: BrokerHarness, autojump_clock: object) -> None:
    await outcome(topic, topic.produce(("t", 0, batch(data(1, b"0")))))
    topic.registry.schemas[3] = (ORDER, {"t-value"})
    connection = topic.produce(("t", 0, batch(data(3, b"1")))).connection
    behind = topic.produce(("t", 0, batch(data(1, b"2"))), connection=connection)
    assert behind.waits
    assert not topic.produce(("t", 0, batch(data(1, b"another")))).waits
    await settle(topic)
    assert [each[5:] for each in contents(topic)] == [b"0", b"another", b"1", b"2"]


async def test_a_refused_batch_takes_no_sequence_number(topic: BrokerHarness, autojump_clock: object) -> None:
    """As in Kafka: the producer must begin a new epoch, or send something else with the same numbers."""

    def produce(id: int, sequence: int) -> FakeRequest:
        return topic.produce(("t", 0, batch(data(id), producer_id=7, producer_epoch=0, base_sequence=sequence)))

    assert (await outcome(topic, produce(1, 0)))[0] == 0
    assert (await outcome(topic, produce(7, 1)))[0] == ErrorCode.INVALID_RECORD
    assert (await outcome(topic, produce(1, 2)))[0] == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    assert (await outcome(topic, produce(1, 1)))[0] == 0


async def test_an_idempotent_producer_sends_again_in_order(topic: BrokerHarness, autojump_clock: object) -> None:
    """Its second batch came before it knew that the registry did not answer."""

    def produce(id: int, sequence: int) -> FakeRequest:
        return topic.produce(("t", 0, batch(data(id), producer_id=7, producer_epoch=0, base_sequence=sequence)))

    assert (await outcome(topic, produce(1, 0)))[0] == 0
    topic.registry.schemas[3] = (ORDER, {"t-value"})
    topic.registry.trouble = NoRegistryAvailable("nobody is there")
    assert (await outcome(topic, produce(3, 1)))[0] == ErrorCode.NOT_ENOUGH_REPLICAS
    assert (await outcome(topic, produce(1, 2)))[0] == ErrorCode.NOT_LEADER_OR_FOLLOWER
    topic.registry.trouble = None
    assert [(await outcome(topic, produce(id, sequence)))[0] for id, sequence in ((3, 1), (1, 2))] == [0, 0]
