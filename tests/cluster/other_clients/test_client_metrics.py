"""Clients push their own metrics, and `/metrics` shows them: librdkafka's, and bytes that are none."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from confluent_kafka import Consumer, Producer

from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.get_telemetry_subscriptions import (
    GetTelemetrySubscriptionsRequest,
    GetTelemetrySubscriptionsResponse,
)
from barnabas.protocol.messages.push_telemetry import PushTelemetryRequest, PushTelemetryResponse
from barnabas.protocol.records.compression import Compression, compress
from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.client.metrics_suite import pushed, subscribe
from tests.support.clusters.wire import Wire
from tests.support.workloads.producer import SETTLE_SECONDS, create_topic, eventually

pytestmark = pytest.mark.cluster

MAX_BYTES = 10_000


@pytest.fixture(scope="module")
def running() -> Iterator[Cluster]:
    with cluster(settings={"telemetry.max.bytes": str(MAX_BYTES)}) as started:
        subscribe(
            started,
            "producers",
            "metrics=org.apache.kafka.producer.",
            "match=client_software_name=confluent-kafka-python",
        )
        subscribe(started, "everything", "metrics=*", "match=client_id=all-.*")
        yield started


def metrics_of(running: Cluster, client_id: str) -> set[str]:
    return {sample.name for sample in pushed(running) if sample.labels["client_id"] == client_id}


@pytest.mark.costly
def test_the_metrics_of_librdkafka(running: Cluster) -> None:
    """The client's name is text, whatever it contains."""
    create_topic(running.bootstrap, "t", replication=1)
    name = 'billing "7" \\ {x}'
    producer = Producer({"bootstrap.servers": running.bootstrap, "client.id": name})
    producer.produce("t", b"x")
    assert producer.flush(SETTLE_SECONDS) == 0
    eventually(lambda: bool(metrics_of(running, name)))
    assert {each.startswith("org_apache_kafka_producer_") for each in metrics_of(running, name)} == {True}
    consumer = Consumer({"bootstrap.servers": running.bootstrap, "client.id": "all-readers", "group.id": "g"})
    consumer.subscribe(["t"])

    def measures_itself() -> bool:
        consumer.poll(0.01)
        return any(each.startswith("org_apache_kafka_consumer_") for each in metrics_of(running, "all-readers"))

    eventually(measures_itself)
    consumer.close()


def push(wire: Wire, data: bytes, codec: int = 0) -> ErrorCode:
    """Push bytes as a new client."""
    asked = wire.ask(GetTelemetrySubscriptionsRequest(), 0, GetTelemetrySubscriptionsResponse, "all-wrong")
    assert (asked.error_code, asked.requested_metrics, asked.push_interval_ms) == (0, [""], 100)
    request = PushTelemetryRequest(
        client_instance_id=asked.client_instance_id,
        subscription_id=asked.subscription_id,
        compression_type=codec,
        metrics=data,
    )
    return ErrorCode.of(wire.ask(request, 0, PushTelemetryResponse, "all-wrong").error_code)


def test_pushes_that_cannot_be_read(running: Cluster) -> None:
    with Wire(running.brokers[0].listener) as wire:
        assert push(wire, b"\x0a\x05") == ErrorCode.INVALID_RECORD
        assert push(wire, b"nonsense", Compression.ZSTD) == ErrorCode.INVALID_RECORD
        assert push(wire, bytes(MAX_BYTES + 1)) == ErrorCode.TELEMETRY_TOO_LARGE
        for codec in Compression:
            if codec is not Compression.NONE:
                large = bytes(compress(codec, bytes(10 * MAX_BYTES)))
                assert push(wire, large, codec) == ErrorCode.TELEMETRY_TOO_LARGE
            assert push(wire, bytes(compress(codec, b"")), codec) == ErrorCode.NONE
