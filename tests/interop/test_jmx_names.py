"""The same load on Apache Kafka with the JMX exporter, and on Barnabas with `barnabas.metrics.kafka.names`."""

import json
from collections import defaultdict

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from barnabas import testing
from barnabas.server.dashboards.names import JMX_EXPORTER
from tests.support.clusters.metrics_pages import kafka_series
from tests.support.kafka import apache_kafka
from tests.support.kafka.downloads import alone, fetch
from tests.support.waiting import SECONDS, eventually
from tests.support.workloads.producer import wait_for_isr

pytestmark = pytest.mark.costly

AGENT = apache_kafka.ROOT / ".barnabas" / "jmx-exporter" / "jmx_prometheus_javaagent-1.0.1.jar"
SETTINGS = {"offsets.topic.num.partitions": "2", "auto.leader.rebalance.enable": "false"}
TOPICS = {
    "shop.orders": ([[1, 2], [2, 1], [2, 1]], "1"),
    "strict": ([[1, 2]], "2"),
    "single": ([[2]], "1"),
}
"""Their replicas, and min.insync.replicas."""
NAMES = [name.name for subject in JMX_EXPORTER for name in subject.names]
BY_CHANCE = ("idle_percent", "linux_disk", "connection_count", "requestmetrics", "raftchannel", "replicationbytes")
BY_CHANCE += ("totalfetchrequests", "high_watermark", "raftmetrics_log_end", "epoch")
"""These depend on timing, or on a node's own traffic. Both sides must agree on whether they are above 0."""
DIFFERENT = ("records_rate", "commit_latency", "isrshrinks")
"""Only their shape is compared. Kafka's controller writes records while it idles, and its brokers do not count the
replicas that it removes from an ISR.
"""
FINER = {"kafka_network_requestmetrics_requests_total": {"version"}}
"""Labels that only Kafka has."""


def rules():
    """The usual names: the bean's domain, type and name in lower case. Its other properties are labels."""
    found = []

    def rule(pattern, name, kind="GAUGE", **more):
        found.append({"pattern": pattern, "name": name, "type": kind, **more})

    raft = "kafka.server<type=raft-metrics><>"
    rule(
        rf"{raft}current-state: (\S+)",
        "kafka_server_raftmetrics_current_state",
        value=1,
        labels={"current_state": "$1"},
    )
    rule(rf"{raft}([a-z-]+):", "kafka_server_raftmetrics_$1")
    rule(r"kafka.server<type=raft-channel-metrics><>([a-z-]+-total):", "kafka_server_raftchannelmetrics_$1", "COUNTER")
    rule(
        r"kafka.server<type=socket-server-metrics, listener=(\w+), networkProcessor=(\d+)><>connection-count:",
        "kafka_server_socket_server_metrics_connection_count",
        labels={"listener": "$1", "networkProcessor": "$2"},
    )
    bean = r"kafka.(\w+)<type=(\w+), name=([\w-]+)"
    rule(rf"{bean}Percent><>(?:Value|MeanRate):", "kafka_$1_$2_$3_percent")
    for count in range(3):
        properties = r", (\w+)=([^,>]+)" * count
        labels = {f"${4 + 2 * each}": f"${5 + 2 * each}" for each in range(count)}
        rule(rf"{bean}PerSec{properties}><>Count:", "kafka_$1_$2_$3_total", "COUNTER", labels=labels)
        rule(rf"{bean}{properties}><>Value:", "kafka_$1_$2_$3", labels=labels)
    return {"lowercaseOutputName": True, "includeObjectNames": ["kafka.*:*"], "rules": found}


def load(bootstrap):
    """Each record is a batch, so that both sides get the same bytes."""
    client = {"bootstrap.servers": bootstrap}
    admin = AdminClient(client)
    new = [
        NewTopic(name, len(replicas), replica_assignment=replicas, config={"min.insync.replicas": least})
        for name, (replicas, least) in TOPICS.items()
    ]
    for created in admin.create_topics(new).values():
        created.result(SECONDS)
    places = [
        TopicPartition(name, index, 0) for name, (replicas, _) in TOPICS.items() for index in range(len(replicas))
    ]
    producer = Producer(client | {"batch.num.messages": 1, "enable.idempotence": True})
    for count, place in enumerate(places, 5):
        for _ in range(count):
            producer.produce(place.topic, bytes(100 * count), partition=place.partition)
            assert producer.flush(SECONDS) == 0
    consumer = Consumer(client | {"group.id": "billing", "enable.auto.commit": False})
    try:
        consumer.assign(places)
        records = sum(range(5, 5 + len(places)))
        assert len(consumer.consume(records, SECONDS)) == records
        consumer.commit(asynchronous=False)
    finally:
        consumer.close()
    for deleted in admin.delete_records([TopicPartition("shop.orders", 1, 3)]).values():
        deleted.result(SECONDS)
    wait_for_isr(bootstrap, "__consumer_offsets", 2)


def write_too_few_replicas(bootstrap):
    errors = []
    producer = Producer({"bootstrap.servers": bootstrap, "retries": 0, "log_level": 0})
    producer.produce("strict", b"refused", on_delivery=lambda error, _: errors.append(error.name()))
    producer.flush(SECONDS)
    assert errors == ["NOT_ENOUGH_REPLICAS"]


def scrape(nodes):
    """The values by node, name and labels; and each name's type and labels."""
    values, shapes = {}, defaultdict(set)
    for node in nodes:
        series, types = kafka_series(node.http)
        for (name, labels), value in series.items():
            if name in NAMES:
                shapes[name].add((types[name], frozenset(dict(labels).keys() - FINER.get(name, set()))))
                values[node.id, name, labels] = value
    return values, shapes


def comparable(values):
    """Zeros are left out: Kafka has them on followers, and begins a topic's counters at their first event."""
    found = {}
    for (node, name, labels), value in values.items():
        topic = dict(labels).get("topic")
        if any(part in name for part in DIFFERENT):
            continue
        if value > 0 and (any(part in name for part in BY_CHANCE) or ("brokertopicmetrics" in name and not topic)):
            found[name] = "above 0"
        elif value and topic in (None, *TOPICS):
            found[node, name, labels] = value
    return found


def test_names_labels_types_and_values_are_kafkas(tmp_path):
    if (lacking := apache_kafka.missing()) is not None:
        pytest.skip(lacking)
    with alone(AGENT):
        if not AGENT.exists():
            artifact = "-Dartifact=io.prometheus.jmx:jmx_prometheus_javaagent:1.0.1"
            fetch("mvn", "-q", "-B", "dependency:copy", artifact, f"-DoutputDirectory={AGENT.parent}")
    (tmp_path / "rules.yml").write_text(json.dumps(rules()))  # JSON is YAML
    jvm = (*apache_kafka.TEST_JVM, f"-javaagent:{AGENT}={{http}}:{tmp_path / 'rules.yml'}")
    overrides = tuple(f"{name}={value}" for name, value in SETTINGS.items())
    with (
        apache_kafka.apache_kafka(brokers=2, controllers=1, overrides=overrides, jvm=jvm) as kafka,
        testing.cluster(brokers=2, controllers=1, settings=SETTINGS | {"barnabas.metrics.kafka.names": "true"}) as ours,
    ):

        def compare(*ids):
            seen = {}

            def agree():
                seen["Kafka"] = scrape(node for node in kafka.layout.nodes if node.id in ids)
                seen["Barnabas"] = scrape(map(ours.node, ids))
                theirs, mine = (comparable(values).items() for values, _ in seen.values())
                assert (sorted(theirs - mine, key=str), sorted(mine - theirs, key=str)) == ([], [])

            settled(agree)
            return seen["Kafka"][1], seen["Barnabas"][1]

        load(kafka.bootstrap)
        load(ours.bootstrap)
        compare(1, 2, 101)

        kafka.stop_node(2)
        ours.node(2).stop()
        compare(1, 101)
        write_too_few_replicas(kafka.bootstrap)
        write_too_few_replicas(ours.bootstrap)
        their_shapes, our_shapes = compare(1, 101)
        # Kafka shows it by topic after the first failure, and only a fault of the broker counts as one.
        their_shapes["kafka_server_brokertopicmetrics_failedfetchrequests_total"].add(("counter", frozenset({"topic"})))
        assert our_shapes.keys() == set(NAMES)
        assert our_shapes == their_shapes


def settled(check):
    """Wait until the check passes. Otherwise, fail with its own words."""

    def passes():
        try:
            check()
        except AssertionError:
            return False
        return True

    try:
        eventually(passes, pause=1.0)
    except AssertionError:
        check()
