"""Log directories and brokers that take no new replicas (KIP-1066)."""

from __future__ import annotations

import pytest
from confluent_kafka import KafkaException

from barnabas.client import Admin, NewTopic
from barnabas.client.admin import BROKER
from barnabas.client.blocking import Admin as BlockingAdmin
from barnabas.client.errors import BrokerError
from barnabas.protocol.errors import ErrorCode
from barnabas.testing import cluster
from tests.support.waiting import eventually
from tests.support.workloads.producer import create_topic

pytestmark = pytest.mark.cluster


def test_a_cordoned_broker_gets_no_partitions() -> None:
    import trio

    async def cordon(bootstrap: str, directories: str) -> BrokerError | None:
        async with Admin(bootstrap) as admin:
            return (await admin.alter_configs(BROKER, {"1": {"cordoned.log.dirs": directories}}))["1"]

    with cluster(brokers=1) as running:
        create_topic(running.bootstrap, "before", replication=1)
        refused = trio.run(cordon, running.bootstrap, "/no/such/directory")
        assert refused is not None
        assert refused.code == ErrorCode.INVALID_REQUEST
        assert trio.run(cordon, running.bootstrap, "*") is None

        def is_refused() -> bool:
            try:
                create_topic(running.bootstrap, f"t{next(numbers)}", replication=1)
            except KafkaException as error:
                return bool(error.args[0].name() == "INVALID_REPLICATION_FACTOR")
            return False

        numbers = iter(range(1000))
        eventually(is_refused)
        assert trio.run(cordon, running.bootstrap, "") is None
        eventually(lambda: not is_refused())


def test_the_controller_hears_of_a_cordon_without_a_regular_heartbeat():
    rare = {"broker.heartbeat.interval.ms": 3_000_000, "broker.session.timeout.ms": 9_000_000}
    with cluster(brokers=1, settings=rare) as running, BlockingAdmin(running.bootstrap) as admin:

        def refusal():
            return admin.create_topics([NewTopic("t", 1, 1)], validate_only=True)["t"]

        assert "per broker" in str(admin.alter_configs(BROKER, {"": {"cordoned.log.dirs": "*"}})[""])
        admin.alter_configs(BROKER, {"1": {"cordoned.log.dirs": "*,"}})
        eventually(lambda: "1 broker is cordoned" in str(refusal()), "the cordon")
        admin.alter_configs(BROKER, {"1": {"cordoned.log.dirs": ""}})
        eventually(lambda: not isinstance(refusal(), BrokerError), "the end of the cordon")
