"""Each kind of client against Apache Kafka: what `tests/cluster` asks of it with Barnabas."""

from __future__ import annotations

import pytest

from tests.support.client import column_suite, group_suite, kinds
from tests.support.client.suite import checks
from tests.support.kafka.apache_kafka import ApacheKafka

CHECKS = checks()


@pytest.mark.costly
@pytest.mark.turns("kind")
@pytest.mark.parametrize("name", CHECKS)
@pytest.mark.parametrize("kind", ["trio", "asyncio", "blocking"])
def test_client(kafka_of_one: ApacheKafka, kind: str, name: str) -> None:
    kinds.run(kind, CHECKS[name], kafka_of_one.bootstrap)


@pytest.mark.parametrize("name", group_suite.checks())
def test_groups(kafka_of_one: ApacheKafka, name: str) -> None:
    kinds.run("trio", group_suite.checks()[name], kafka_of_one.bootstrap)


def test_keys_land_where_librdkafka_puts_them(kafka_of_one: ApacheKafka) -> None:
    kinds.run("trio", column_suite.check_keys_land_where_librdkafka_puts_them, kafka_of_one.bootstrap)
