"""A link outlives the nodes that work for it, and its source."""

import pytest

from barnabas.testing import kafka
from tests.support.mirror_links import FAST, Site
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster


@pytest.mark.costly
def test_each_broker_dies_in_turn_and_then_the_source():
    with kafka(brokers=3) as running:
        new = Site(running)
        with kafka(topics=["orders"], kafka_version="2.8") as source:
            old = Site(source)
            patterns = "--topics '.*' --groups '.*' --replication-factor 3"
            new.committed("billing", "orders")  # creates the offsets topic while it can get three replicas
            new.must(f"mirror create old --source-bootstrap {old.bootstrap} {patterns} {FAST}")
            for end, broker in enumerate(running.cluster.brokers, start=1):
                broker.kill()
                old.write("orders", b"%d" % end)
                old.commit("billing", "orders", end)
                eventually(lambda end=end: new.committed("billing", "orders") == end, "the offset follows")
                broker.start()
                eventually(lambda: is_whole(new), "all replicas are in sync")
            records = old.read("orders")
        eventually(lambda: new.status("old")["problems"], "the link misses its source")
        assert new.must("mirror failover old --json").json["topics"] == [{"name": "orders", "end_offsets": [3]}]
        new.write("orders", b"here")
        assert new.read("orders")[:3] == records


def is_whole(site):
    with site.admin() as admin:
        return not any(each.out_of_sync for topic in admin.list_topics() for each in topic.partitions.values())
