import pytest

from barnabas import testing
from tests.support.bridge import Http, new_name


@pytest.fixture(scope="package")
def cluster():
    with testing.kafka() as running:
        yield running


@pytest.fixture(scope="package")
def bridge(cluster):
    return Http(cluster.service("bridge"))


@pytest.fixture
def topic(cluster):
    """It has two partitions."""
    cluster.create_topic(name := new_name(), 2)
    return name
