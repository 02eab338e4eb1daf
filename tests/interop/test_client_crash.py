"""The trio client when a broker of Apache Kafka is killed: what `tests/cluster` asks of it with Barnabas."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

import pytest

from tests.support.client.crash_suite import check_brokers_are_killed
from tests.support.kafka import apache_kafka
from tests.support.kafka.apache_kafka import ApacheKafka


@pytest.fixture(scope="module")
def kafka() -> Iterator[ApacheKafka]:
    """Brokers of which one may be away."""
    if (lacking := apache_kafka.missing()) is not None:
        pytest.skip(lacking)
    settings = ("broker.session.timeout.ms=3000",)
    with apache_kafka.apache_kafka(brokers=2, controllers=1, overrides=settings) as running:
        yield running


@pytest.mark.proof
async def test_each_broker_is_killed(kafka: ApacheKafka) -> None:
    brokers = [node for node in kafka.layout.nodes if node.role == "broker"]
    acts = [(partial(kafka.kill, node.id), partial(kafka.start, node)) for node in brokers]
    await check_brokers_are_killed(kafka.bootstrap, acts)
