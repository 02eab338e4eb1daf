"""The fixture's own calls: with transactions, with faults, with brokers that are away, and with natural arguments."""

from datetime import timedelta

import pytest

from barnabas.client import BrokerError, ClientError, ConfigurationError, NewTopic
from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.testing import kafka
from barnabas.testing.arguments import new_topics, settings_text
from barnabas.testing.errors import ClusterError

pytestmark = pytest.mark.cluster


def commit(running, offset):
    with Consumer(running.bootstrap, group="books") as consumer:
        consumer.commit({("orders", 0): offset})


@pytest.mark.barnabas(topics="orders")
def test_lag_counts_only_records_that_can_be_read(barnabas):
    with Producer(barnabas.bootstrap, transactional_id="till") as producer:
        with producer.transaction():
            producer.send("orders", b"first")
            last = producer.send("orders", b"second").offset
        producer.begin_transaction()
        producer.send("orders", b"open, and then aborted")
        commit(barnabas, last)
        assert barnabas.lag("books") == 2
        with pytest.raises(AssertionError, match="2 records left"):
            barnabas.wait_for_group("books", timeout=0)
        producer.abort_transaction()
    barnabas.wait_for_group("books", lag=1, timeout=timedelta(minutes=2))
    commit(barnabas, last + 1)
    assert barnabas.lag("books") == 0


@pytest.mark.barnabas(topics={"orders": 1}, brokers=3)
def test_records_are_those_of_the_transactions_that_have_been_committed(barnabas):
    with Producer(barnabas.bootstrap, transactional_id="till") as producer:
        producer.begin_transaction()
        producer.send("orders", b"aborted")
        producer.abort_transaction()
        for count in range(1, 21):
            with producer.transaction():
                producer.send("orders", b"paid")
            assert barnabas.values("orders") == [b"paid"] * count
    assert barnabas.wait_for_records("orders")[0].value == b"paid"
    assert barnabas.values("orders", committed=False)[0] == b"aborted"


@pytest.mark.barnabas({"orders": {"cleanup.policy": "compact"}, "plain": 1})
def test_lag_does_not_count_what_compaction_removed(barnabas):
    with Producer(barnabas.bootstrap) as producer:
        for key in (b"a", b"b", b"b", b"b"):
            producer.send("orders", b"", key=key)
    commit(barnabas, 0)
    barnabas.compact("orders")
    assert barnabas.lag("books") == 2
    with pytest.raises(ClusterError, match="not a compacted topic"):
        barnabas.compact("plain")
    with pytest.raises(BrokerError, match="UNKNOWN_TOPIC"):
        barnabas.compact("misspelt")


@pytest.mark.barnabas(topics=["orders"])
def test_the_fixture_neither_meets_faults_nor_uses_them_up(barnabas):
    commit(barnabas, 0)
    barnabas.fail("all", ErrorCode.TOPIC_AUTHORIZATION_FAILED, topic="orders")
    barnabas.create_topic("more")
    assert (barnabas.values("orders"), barnabas.lag("books")) == ([], 0)
    assert barnabas.schema_registry.startswith("http://")
    with Admin(barnabas.bootstrap) as admin:
        with pytest.raises(BrokerError, match="TOPIC_AUTHORIZATION_FAILED"):
            admin.describe_topics("orders")
        assert admin.describe_topics("orders")["orders"].name == "orders"


@pytest.mark.barnabas(topics=["orders"])
def test_zero_times_lasts_until_heal(barnabas):
    barnabas.fail(ApiKey.PRODUCE, error="invalid_required_acks", times=0)
    for _ in range(3):
        with Producer(barnabas.bootstrap) as producer, pytest.raises(BrokerError, match="INVALID_REQUIRED_ACKS"):
            producer.send("orders", b"")


def test_api_versions_fails_if_it_is_named(barnabas):
    barnabas.fail("ApiVersions", close=True, times=0)
    with Admin(barnabas.bootstrap, timeout=0.2) as admin, pytest.raises(ClientError):
        admin.list_topics()


@pytest.mark.parametrize(
    ("fault", "words"),
    [
        ({}, "nothing would fail"),
        ({"error": "NOT_LEADER_OR_FOLLOWER", "close": True}, "only one"),
        ({"close": True, "times": -1}, "times cannot be -1"),
        ({"delay": -1}, "delay cannot be -1"),
        ({"close": True, "client_id": "broker-1"}, "never fail"),
        ({"close": True, "broker": 2}, "no broker 2"),
    ],
)
def test_a_fault_that_cannot_happen_is_refused(barnabas, fault, words):
    with pytest.raises(ClusterError, match=words):
        barnabas.fail("Produce", **fault)


def test_topics_and_settings_as_people_write_them():
    wanted = [NewTopic("orders", 3, 2, {"retention.ms": "1000", "preallocate": "true"})]
    shape = {"num_partitions": 3, "replication_factor": 2, "retention_ms": timedelta(seconds=1)}
    assert new_topics({"orders": shape | {"config": {"preallocate": True}}}) == wanted
    assert new_topics("orders") == new_topics(["orders"]) == [NewTopic("orders", 1, assignments=[])]
    assert settings_text({"num_partitions": 3}, {"listener.name.a_b.x": False}) == {
        "num.partitions": "3",
        "listener.name.a_b.x": "false",
    }
    with pytest.raises(ConfigurationError, match="brokers must be at least 1"):
        kafka(brokers=0)


@pytest.mark.barnabas(topics={"outer": 1}, kafka_version="2.8.1")
class TestMarkers:
    @pytest.mark.barnabas(topics={"inner": 1})
    def test_the_closest_marker_wins_for_each_argument(self, barnabas):
        with Admin(barnabas.bootstrap) as admin:
            assert [topic.name for topic in admin.list_topics()] == ["inner"]
            with pytest.raises(BrokerError, match="UNSUPPORTED_VERSION"):
                admin.list_config_resources()


@pytest.mark.costly
@pytest.mark.turns("away")
@pytest.mark.long
@pytest.mark.barnabas(
    brokers=3, topics={"orders": 3}, settings={"broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 300}
)
@pytest.mark.parametrize("away", ["kill", "pause"])
def test_the_fixture_works_while_a_broker_is_away(barnabas, away):
    with Producer(barnabas.bootstrap) as producer:
        for partition in range(3):
            producer.send("orders", b"x", partition=partition)
    commit(barnabas, 1)
    with Admin(barnabas.bootstrap) as admin:
        levels = {"root": "ERROR", "barnabas.broker.broker": "ERROR", "barnabas.broker.logs": "WARN"}
        assert admin.alter_configs("broker_logger", {2: levels}) == {"2": None}
    barnabas.fail("Produce", close=True, times=0)
    getattr(barnabas.cluster.node(1), away)()
    barnabas.fail("Fetch", error="TOPIC_AUTHORIZATION_FAILED", times=0)
    with pytest.raises(ClusterError, match="broker 1 does not run"):
        barnabas.fence(1)
    assert (barnabas.values("orders"), barnabas.lag("books")) == ([b"x"] * 3, 2)
    barnabas.create_topic("more", replication_factor=2)
    assert barnabas.move_leader("orders") != 1
    barnabas.move_clock(1)
    barnabas.apply_retention()
    barnabas.fence(2)
    barnabas.reset()
    with Admin(barnabas.bootstrap) as admin:
        assert {level.value for level in admin.describe_configs("broker_logger", 2)["2"]} == {"INFO"}
        assert not any(broker.fenced for broker in admin.describe_cluster().brokers)
