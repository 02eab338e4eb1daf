"""A cluster for tests uses write caching if its data is thrown away, and is durable if the data is kept."""

import pytest

from barnabas.client.admin import BROKER, TOPIC
from barnabas.client.blocking import Admin
from barnabas.testing import cluster, embedded, kafka

pytestmark = pytest.mark.cluster

SETTING = "barnabas.log.write.caching"
BROKERS = [1, pytest.param(2, marks=pytest.mark.costly)]


def caching(bootstrap):
    with Admin(bootstrap) as admin:
        return next(each.value for each in admin.describe_configs(BROKER, ["1"])["1"] if each.name == SETTING)


def test_embedded_caches_unless_its_directory_is_kept(tmp_path):
    with embedded() as bootstrap:
        assert caching(bootstrap) == "true"
    with embedded(directory=tmp_path) as bootstrap:
        assert caching(bootstrap) == "false"


@pytest.mark.parametrize("brokers", BROKERS)
def test_kafka_caches_unless_its_directory_is_kept(brokers, tmp_path):
    with kafka(brokers=brokers) as running:
        assert caching(running.bootstrap) == "true"
    with kafka(brokers=brokers, directory=tmp_path) as running:
        assert caching(running.bootstrap) == "false"


@pytest.mark.parametrize("brokers", BROKERS)
def test_the_users_setting_wins(brokers):
    with kafka(brokers=brokers, settings={"barnabas_log_write_caching": False}) as running:
        assert caching(running.bootstrap) == "false"


def test_a_topic_shows_the_caching_that_it_inherits():
    with kafka(topics=["t"]) as running, Admin(running.bootstrap) as admin:
        [shown] = (each for each in admin.describe_configs(TOPIC, ["t"])["t"] if each.name == "write.caching")
    assert (shown.value, shown.source) == ("true", "static")


def test_the_fixture_caches(barnabas):
    assert caching(barnabas.bootstrap) == "true"


@pytest.mark.costly
def test_the_fixture_with_processes_caches(barnabas_cluster):
    assert caching(barnabas_cluster.bootstrap) == "true"


@pytest.mark.costly
def test_a_cluster_as_barnabas_dev_starts_it_is_durable():
    with cluster() as running:
        assert caching(running.bootstrap) == "false"
