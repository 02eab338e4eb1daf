"""The previous release knows neither the journal nor `write.caching`. A rollback must work all the same."""

import pytest

from barnabas.client.admin import BROKER, TOPIC
from barnabas.client.blocking import Admin, Producer
from barnabas.storage.disk.journal import JOURNAL
from tests.support.releases.previous_release import PREVIOUS_COMMIT, NoHistory, previous_sources
from tests.support.releases.two_releases import mixed_cluster
from tests.support.waiting import eventually
from tests.support.workloads.producer import create_topic, read_all

pytestmark = [pytest.mark.cluster, pytest.mark.costly]

ORDERS = "orders"
DEFAULT = "barnabas.log.write.caching"


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    try:
        return previous_sources(PREVIOUS_COMMIT, tmp_path_factory.mktemp("previous"))
    except NoHistory as error:
        pytest.skip(f"the previous release cannot be had from its commit: {error}")


@pytest.fixture
def cluster(sources, tmp_path):
    """One controller and one broker, which have just been upgraded."""
    with mixed_cluster(tmp_path, sources, brokers=1, controllers=1) as running:
        create_topic(running.bootstrap, ORDERS, replication=1)
        restart(running, "this")
        yield running


def restart(cluster, release):
    for node in reversed(cluster.nodes):
        node.stop()
    for node in cluster.nodes:
        node.start(release)


def produce(cluster, values):
    with Producer(cluster.bootstrap) as producer:
        for value in values:
            producer.send(ORDERS, value)


def values(cluster):
    return [value for _, value in read_all(cluster.bootstrap, ORDERS)[0]]


def markers(directory):
    return list(directory.glob("*/*.journal-*.tmp"))


def fill_journal(cluster):
    """Returns all values. The last one is in the journal."""
    journal, sent = cluster.brokers[0].spec.data_directory / JOURNAL, []

    def is_journaled():
        sent.append(b"old record %04d" % len(sent))
        produce(cluster, sent[-1:])
        return journal.exists() and sent[-1] in journal.read_bytes()

    eventually(is_journaled, "the journal takes a record")
    return sent


def test_a_clean_stop_leaves_nothing_of_the_journal(cluster):
    (broker,), sent = cluster.brokers, fill_journal(cluster)
    directory = broker.spec.data_directory
    assert markers(directory)
    broker.stop()
    assert [*directory.glob(f"{JOURNAL}*"), *markers(directory)] == []
    broker.start("previous")
    assert values(cluster) == sent


def test_a_journal_is_not_replayed_over_what_the_previous_release_has_written(cluster):
    """A power cut takes the last record, and the previous release puts another one in its place."""
    (broker,), sent = cluster.brokers, fill_journal(cluster)
    directory = broker.spec.data_directory
    broker.kill()
    (segment,) = directory.glob(f"{ORDERS}-0/*.log")
    segment.write_bytes(segment.read_bytes()[:-1])
    broker.start("previous")
    produce(cluster, [b"new record"])
    written = values(cluster)
    assert written == [*sent[:-1], b"new record"]
    broker.kill()
    assert sent[-1] in (directory / JOURNAL).read_bytes()
    broker.start("this")
    assert values(cluster) == written
    assert sent[-1] not in segment.read_bytes()


def test_the_previous_release_serves_a_cluster_that_has_the_settings(cluster):
    """Its controller changes a topic's other settings only after `write.caching` is deleted."""

    def alter(kind, name, changes):
        with Admin(cluster.bootstrap) as admin:
            return admin.alter_configs(kind, {name: changes})[name]

    def described(kind, name):
        with Admin(cluster.bootstrap) as admin:
            return {each.name: each.value for each in admin.describe_configs(kind, [name])[name]}

    assert alter(TOPIC, ORDERS, {"write.caching": "true", "retention.ms": "-1"}) is None
    assert alter(BROKER, "", {DEFAULT: "true"}) is None
    produce(cluster, [b"before"])
    restart(cluster, "previous")
    produce(cluster, [b"after"])
    assert values(cluster) == [b"before", b"after"]
    assert described(TOPIC, ORDERS)["retention.ms"] == "-1"
    assert described(BROKER, "1")["node.id"] == "1"
    assert DEFAULT in described(BROKER, "")
    assert alter(BROKER, "", {"log.retention.bytes": "1000000000"}) is None
    assert alter(BROKER, "", {DEFAULT: None}) is None
    assert "Unknown topic config name: write.caching" in str(alter(TOPIC, ORDERS, {"retention.ms": "100000000"}))
    assert alter(TOPIC, ORDERS, {"write.caching": None}) is None
    assert alter(TOPIC, ORDERS, {"retention.ms": "100000000"}) is None
