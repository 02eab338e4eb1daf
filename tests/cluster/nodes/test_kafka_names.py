"""With `barnabas.metrics.kafka.names`, one node serves each fact, and sums over all nodes are right."""

import pytest
from confluent_kafka import Consumer, ElectionType, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from barnabas.server.dashboards.names import JMX_EXPORTER, KAFKA_EXPORTER
from barnabas.testing import cluster
from tests.support.clusters.metrics_pages import kafka_series
from tests.support.waiting import SECONDS, eventually

pytestmark = pytest.mark.cluster

GROUP = 'a "group"\\ with\nodd signs'
SETTINGS = {"barnabas.metrics.kafka.names": "true", "offsets.topic.num.partitions": 1}


@pytest.fixture(scope="module")
def running():
    with cluster(brokers=2, controllers=2, settings=SETTINGS | {"auto.leader.rebalance.enable": "false"}) as started:
        client = {"bootstrap.servers": started.bootstrap}
        admin = AdminClient(client)
        new = [NewTopic("orders", 2, replica_assignment=[[1, 2], [2, 1]])]
        new += [NewTopic(f"only{node}", 1, replica_assignment=[[node]]) for node in (1, 2)]
        for created in admin.create_topics(new).values():
            created.result(SECONDS)
        producer = Producer(client | {"enable.idempotence": True})
        for number in range(20):
            producer.produce("orders", b"order", partition=number % 2)
        assert producer.flush(SECONDS) == 0
        consumer = Consumer(client | {"group.id": GROUP})
        consumer.commit(offsets=[TopicPartition("orders", 0, 3)], asynchronous=False)
        consumer.close()
        yield started


def served(running, name, **labels):
    """The node and the value of each series that has these labels."""
    return sorted(
        (node.id, value)
        for node in (*running.brokers, *running.controllers)
        if node.is_running
        for (found, has), value in kafka_series(node.http)[0].items()
        if found == name and labels.items() <= set(has)
    )


def values(running, name, **labels):
    return [value for _, value in served(running, name, **labels)]


def test_every_name_of_the_table_is_served(running):
    wanted = {name.name for subject in (*JMX_EXPORTER, *KAFKA_EXPORTER) for name in subject.names}
    nodes = (*running.brokers, *running.controllers)
    eventually(lambda: wanted <= {name for node in nodes for name in kafka_series(node.http)[1]}, pause=0.5)


def test_each_fact_is_served_once_also_after_it_has_moved(running):
    def check_orders():
        assert values(running, "kafka_topic_partitions", topic="orders") == [2]
        assert values(running, "kafka_consumergroup_members", consumergroup=GROUP) == [0]
        assert values(running, "kafka_consumergroup_current_offset", consumergroup=GROUP) == [3]
        assert values(running, "kafka_consumergroup_lag", consumergroup=GROUP, topic="orders", partition="0") == [7]
        assert values(running, "kafka_consumergroup_lag_sum", consumergroup=GROUP) == [7]
        assert values(running, "kafka_topic_partition_current_offset", topic="orders") == [10, 10]
        assert values(running, "kafka_cluster_partition_replicascount", topic="orders") == [2, 2]

    eventually(lambda: served(running, "kafka_consumergroup_lag"), pause=0.5)
    check_orders()
    assert values(running, "kafka_server_brokertopicmetrics_messagesin_total", topic="orders") == [10, 10]
    assert sorted(values(running, "kafka_controller_kafkacontroller_activecontrollercount")) == [0, 1]
    assert values(running, "kafka_log_log_logendoffset", topic="orders") == [10] * 4
    idle = values(running, "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent")
    assert [0 < share < 1 for share in idle] == [True] * 4

    [(coordinator, _)] = served(running, "kafka_consumergroup_lag")
    running.node(coordinator).stop()
    eventually(lambda: values(running, "kafka_controller_kafkacontroller_offlinepartitionscount") == [1])
    assert values(running, "kafka_topic_partition_leader", topic=f"only{coordinator}") == [-1]
    assert values(running, "kafka_topic_partition_under_replicated_partition", topic="orders") == [1, 1]
    assert values(running, "kafka_cluster_partition_atminisr", topic="orders") == [1, 1]
    eventually(lambda: served(running, "kafka_consumergroup_lag"), pause=0.5)

    # The other broker stays up, and must drop what it hands back.
    running.node(coordinator).start()
    admin = AdminClient({"bootstrap.servers": running.bootstrap})
    eventually(lambda: not any(values(running, "kafka_topic_partition_under_replicated_partition")), pause=0.5)
    admin.elect_leaders(ElectionType.PREFERRED).result(SECONDS)
    eventually(lambda: values(running, "kafka_server_replicamanager_leadercount") in ([3, 2], [2, 3]))
    assert 3 - coordinator not in dict(served(running, "kafka_consumergroup_lag"))
    eventually(lambda: served(running, "kafka_consumergroup_lag"), pause=0.5)
    check_orders()
