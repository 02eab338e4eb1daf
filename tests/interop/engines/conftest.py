import pytest

from barnabas import testing
from barnabas.client.blocking import Admin
from barnabas.testing.arguments import new_topic
from tests.support.kafka.tools import missing


@pytest.fixture(scope="module")
def cluster():
    if (lacking := missing()) is not None:
        pytest.skip(lacking)
    with testing.cluster(brokers=3) as running:
        with Admin(running.bootstrap) as admin:
            admin.create_topics([new_topic(name, 3, 3) for name in ("pageviews", "numbered", "chosen")])
        yield running
