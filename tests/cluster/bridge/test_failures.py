"""A broker dies under a bridge."""

import pytest

from barnabas import testing
from barnabas.client import NewTopic
from barnabas.client.blocking import Admin
from tests.support.bridge import running_bridge, values
from tests.support.waiting import eventually

pytestmark = pytest.mark.costly


def test_readers_continue_without_a_partition_and_get_its_records_later():
    with testing.cluster(brokers=2, controllers=1) as cluster, running_bridge(cluster.bootstrap) as bridge:
        with Admin(cluster.bootstrap) as admin:
            admin.create_topics([NewTopic("orders", assignments=[[1], [2]])])
        cursor = bridge.get("/topics/orders/records")["cursor"]
        bridge.write("orders", [1], partition=1)
        with bridge.events("/topics/orders/events") as events:
            next(events)
            cluster.brokers[1].kill()
            bridge.write("orders", [2])
            assert next(events).json["value"] == 2
            page = bridge.get(f"/topics/orders/records?cursor={cursor}")
            assert (values(page["records"]), page["unavailable"], page["at_end"]) == ([2], [1], False)
            assert bridge.ask("GET", "/topics/orders/records?from=latest").status == 503
            cluster.brokers[1].start()
            eventually(lambda: bridge.get("/topics/orders/partitions/1")["leader"] == 2)
            bridge.write("orders", [3], partition=1)
            assert next(events).json["value"] == 3
        assert values(bridge.get(f"/topics/orders/records?cursor={page['cursor']}")["records"]) == [1, 3]
