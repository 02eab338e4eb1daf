"""Real faults raise each alert: Prometheus watches a cluster, and one node that has its own troubles."""

from __future__ import annotations

import itertools
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from barnabas.client import blocking
from barnabas.client.config_kinds import GROUP
from barnabas.connect.api import RetriableError, Sink
from barnabas.connect.api.tables import TableState
from barnabas.connect.data import DataError
from barnabas.local.probe import probe_ready
from barnabas.protocol.messages.join_group import JoinGroupResponse
from barnabas.protocol.messages.list_groups import ListGroupsRequest
from barnabas.testing import cluster
from barnabas.testing.ports import claimed
from barnabas.testing.processes import Cluster, ClusterNode
from tests.support import tiered_topics
from tests.support.cli.dev_harness import COMMAND
from tests.support.clusters import faulty_node
from tests.support.clusters.wire import Wire
from tests.support.connect.workers import STRINGS, worker_in_thread
from tests.support.coordinators.group_requests import join
from tests.support.deploy.prometheus import Prometheus, watching
from tests.support.security.tls import HOST, authority
from tests.support.waiting import eventually
from tests.support.workloads.producer import SETTLE_SECONDS, Load, create_topic, wait_for_isr

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif(shutil.which("prometheus") is None, reason="prometheus is not installed"),
    pytest.mark.costly,
]

PAUSE_SECONDS = 0.8
"""Longer than the limits for slow requests."""
LAGGING_RECORDS = 110_000
MAX_CONNECTIONS = 50
DISK_BYTES = 64 * 1024 * 1024
LENGTH_OF_BATCH = 8
"""Its place in the batch."""


# -- a cluster ---------------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def running() -> Iterator[Cluster]:
    with cluster(brokers=3, controllers=3, settings={"group.min.session.timeout.ms": "100"}) as started:
        yield started


@pytest.fixture(scope="module")
def prometheus(running: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Prometheus]:
    with watching([node.http for node in running.nodes], tmp_path_factory.mktemp("prometheus")) as started:
        yield started


def create_on(running: Cluster, topic: str, *brokers: ClusterNode, **config: str) -> None:
    """A topic of one partition on these brokers."""
    settings = {name.replace("_", "."): value for name, value in config.items()}
    new = NewTopic(topic, num_partitions=1, replica_assignment=[[broker.id for broker in brokers]], config=settings)
    admin = AdminClient({"bootstrap.servers": running.bootstrap})
    admin.create_topics([new])[topic].result(SETTLE_SECONDS)
    wait_for_isr(running.bootstrap, topic, len(brokers))


def pause(prometheus: Prometheus, *nodes: ClusterNode) -> None:
    """They stand still for a moment."""
    for node in nodes:
        node.pause()
    time.sleep(PAUSE_SECONDS)
    for node in nodes:
        node.resume()
    prometheus.look_at(node.http for node in nodes)


def fall_behind(running: Cluster, topic: str) -> None:
    """A group has read nothing of more records than the alert allows."""
    producer = Producer({"bootstrap.servers": running.bootstrap, "queue.buffering.max.messages": 2 * LAGGING_RECORDS})
    for _ in range(LAGGING_RECORDS):
        producer.produce(topic, b"1")
    assert producer.flush(SETTLE_SECONDS) == 0
    consumer = Consumer({"bootstrap.servers": running.bootstrap, "group.id": "slow"})
    consumer.commit(offsets=[TopicPartition(topic, 0, 0)], asynchronous=False)
    consumer.close()


def lose_members(running: Cluster) -> None:
    """A member joins each of a hundred groups, and is silent from then on. Only the group's coordinator lets it in."""
    for broker in running.brokers:
        with Wire(broker.listener) as wire:
            for number in range(100):
                wire.ask(join(group=f"lost-{number}", session=0.1), 3, JoinGroupResponse)


class Moody(Sink):
    """Is healthy until its first record. Then it does what its connector is called."""

    has_records = False

    @property
    def table_states(self):
        return {"t": TableState("out of sync")} if self.has_records else {}

    def put(self, records):
        self.has_records = True
        if self.context.connector == "skips":
            return self.context.report(records[0], DataError("not this one"))
        raise (RetriableError if self.context.connector == "waits" else RuntimeError)("not now")


def test_connectors_in_trouble(running: Cluster, tmp_path: Path) -> None:
    create_on(running, "moods", running.brokers[0])
    settings = {"bootstrap.servers": running.bootstrap, "offset.storage.file.filename": str(tmp_path / "offsets")}
    with (
        worker_in_thread(settings | STRINGS, {"Moody": Moody}) as rest,
        blocking.Producer(running.bootstrap) as producer,
    ):
        for name in "skips", "waits", "fails":
            rest.configure(name, {"connector.class": "Moody", "topics": "moods", "errors.tolerance": "all"})
            rest.wait_for(name, "RUNNING", "RUNNING")
        nodes = [node.http for node in running.controllers]
        with watching(nodes, tmp_path, services=[rest.url.removeprefix("http://")]) as prometheus:
            prometheus.raises_if_repeated(
                lambda: (producer.send("moods", b"1"), prometheus.look_at(nodes)),
                "BarnabasConnectTaskFails",
                "BarnabasConnectTaskWaits",
                "BarnabasConnectTableOutOfSync",
                "BarnabasConnectSkipsRecords",
            )


def test_a_dead_letter_without_a_topic(running: Cluster, prometheus: Prometheus) -> None:
    create_on(running, "jobs", running.brokers[0])
    settings = {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": "dlq.missing"}
    with blocking.Admin(running.bootstrap) as admin:
        assert admin.alter_configs(GROUP, {"workers": settings}) == {"workers": None}
    with blocking.Producer(running.bootstrap) as producer:
        producer.send("jobs", b"1")
    prometheus.look_at(node.http for node in running.brokers)
    with (
        prometheus.raises("BarnabasDeadLettersWait"),
        blocking.ShareConsumer(running.bootstrap, topics=["jobs"], group="workers") as queue,
    ):
        for record in queue:
            queue.reject(record)
            break
    with prometheus.raises("BarnabasDeadLettersLost"), blocking.Admin(running.bootstrap) as admin:
        assert admin.alter_configs(GROUP, {"workers": {"errors.deadletterqueue.topic.name": None}}) == {"workers": None}


def test_faults_of_brokers_and_groups(running: Cluster, prometheus: Prometheus) -> None:
    first, second, third = running.brokers
    create_topic(running.bootstrap, "many", partitions=60, config={"min.insync.replicas": "2"})
    create_on(running, "behind", third, first, second)
    create_on(running, "alone", first)
    create_on(running, "unclean", first, second, unclean_leader_election_enable="true", min_insync_replicas="1")
    wait_for_isr(running.bootstrap, "many", 3)
    with Load(running.bootstrap, "behind", rate=50):
        with prometheus.raises("BarnabasGroupLag", "BarnabasGroupLagGrows"):
            fall_behind(running, "behind")
        with prometheus.raises("BarnabasGroupRebalances"):
            lose_members(running)
        prometheus.raises_if_repeated(lambda: pause(prometheus, second), "BarnabasSlowProduce", "BarnabasEventLoopBusy")
    with prometheus.raises("BarnabasUnderReplicated", "BarnabasBrokerFenced", "BarnabasIsrShrinks"):
        second.kill()
    wait_for_isr(running.bootstrap, "unclean", 1)
    with prometheus.raises("BarnabasOfflinePartitions", "BarnabasUnderMinIsr"):
        first.kill()
    with prometheus.raises("BarnabasUncleanElection", "BarnabasPartitionSkew"):
        second.start()
        first.start()


def test_faults_of_controllers(running: Cluster, prometheus: Prometheus) -> None:
    def active() -> ClusterNode:
        eventually(lambda: any(is_active(node) for node in running.controllers))
        return next(node for node in running.controllers if is_active(node))

    names = (f"slow-{number}" for number in itertools.count())
    admin = AdminClient({"bootstrap.servers": running.bootstrap})

    def commit_slowly() -> None:
        """Nobody but the active controller hears of the topic for a while."""
        others, name = [node for node in running.controllers if node != active()], next(names)
        for node in others:
            node.pause()
        created = admin.create_topics([NewTopic(name, num_partitions=1)])[name]
        time.sleep(PAUSE_SECONDS)
        for node in others:
            node.resume()
        created.result(SETTLE_SECONDS)

    def elect() -> None:
        leader = active()
        leader.kill()
        active()
        leader.start()

    prometheus.raises_if_repeated(commit_slowly, "BarnabasSlowMetadata")
    prometheus.raises_if_repeated(elect, "BarnabasElections")
    with prometheus.raises("BarnabasActiveControllers"):
        for node in running.controllers:
            node.kill()


def is_active(node: ClusterNode) -> bool:
    status = node.status()
    return status is not None and status["state"] == "active"


# -- one node ----------------------------------------------------------------------------------------------------------


class Node(NamedTuple):
    """A broker with a controller of its own, and deliberate bugs (`faulty_node.py`)."""

    address: str
    tls_port: int
    prometheus: Prometheus
    directory: Path
    """Of its files."""
    disk: Path
    """A small one, with its second log directory."""

    def create(self, topic: str, partitions: int = 1, **config: str) -> None:
        settings = {name.replace("_", "."): value for name, value in config.items()}
        create_topic(self.address, topic, partitions=partitions, replication=1, config=settings)

    def set(self, topic: str, setting: str) -> None:
        command = [*COMMAND, "config", "alter", "topic", topic, "--set", setting, "--bootstrap", self.address]
        subprocess.run(command, check=True, capture_output=True)


@pytest.fixture(scope="module")
def small_disk(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A file system of its own, in memory."""
    place = tmp_path_factory.mktemp("small")
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", place], capture_output=True)
    if mounted.returncode:
        pytest.skip(f"may not mount a tmpfs here: {mounted.stderr!r}")
    try:
        yield place
    finally:
        subprocess.run(["umount", "--lazy", place], check=True)


@pytest.fixture(scope="module")
def node(small_disk: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    directory = tmp_path_factory.mktemp("node")
    file, log = directory / "server.properties", directory / "log"
    issue_certificate(directory, days=365)
    (directory / "bucket").mkdir()
    with claimed(2, 1) as port, log.open("w") as errors:
        file.write_text(f"""
            process.roles=broker,controller
            node.id=1
            listeners=PLAINTEXT://{HOST}:{port},SSL://{HOST}:{port + 1},CONTROLLER://{HOST}:{port + 100}
            controller.listener.names=CONTROLLER
            controller.quorum.voters=1@{HOST}:{port + 100}
            http.listener={HOST}:{port + 200}
            log.dirs={directory}/data,{small_disk}/data
            barnabas.auto.format=true
            barnabas.log.continue.after.loss=false
            barnabas.cluster.id=Hk3dhZ0TRvW2mbqUfvXAcg
            ssl.keystore.type=PEM
            ssl.keystore.location={directory}/node.pem
            max.connections.per.ip={MAX_CONNECTIONS}
            barnabas.audit.log.file={directory}/audit.log
            log.cleaner.backoff.ms=200
            barnabas.remote.storage.url={(directory / "bucket").as_uri()}
            remote.log.manager.task.interval.ms=200
            log.retention.check.interval.ms=200
            log.initial.task.delay.ms=200
        """)
        with subprocess.Popen([sys.executable, faulty_node.__file__, file], stderr=errors) as process:
            try:
                eventually(lambda: probe_ready(port + 200) or process.poll() is not None)
                assert process.poll() is None, log.read_text()
                with watching([f"{HOST}:{port + 200}"], directory) as prometheus:
                    yield Node(f"{HOST}:{port}", port + 1, prometheus, directory, small_disk)
            finally:
                process.kill()


def issue_certificate(directory: Path, days: int) -> None:
    issued = authority().issue_cert(HOST, not_after=datetime.now(UTC) + timedelta(days=days))
    issued.private_key_and_cert_chain_pem.write_to_path(directory / "node.pem")


def test_too_many_connections(node: Node) -> None:
    host, _, port = node.address.rpartition(":")
    with ExitStack() as connections, node.prometheus.raises("BarnabasConnectionsRefused"):
        for _ in range(MAX_CONNECTIONS + 1):
            connections.enter_context(socket.create_connection((host, int(port)), SETTLE_SECONDS))


def test_a_certificate_ends_soon(node: Node) -> None:
    with node.prometheus.raises("BarnabasCertificateEnds"):
        issue_certificate(node.directory, days=7)


def test_a_setting_that_no_node_can_use(node: Node) -> None:
    node.create("unusable")
    with node.prometheus.raises("BarnabasUnusableSettings"):
        node.set("unusable", "retention.ms=soon")


def test_an_audit_log_that_cannot_be_written(node: Node) -> None:
    file = node.directory / "audit.log"
    with node.prometheus.raises("BarnabasAuditLogFails"):
        file.unlink(missing_ok=True)
        file.mkdir()
        node.create("audited")
    file.rmdir()


def test_a_bug(node: Node) -> None:
    with node.prometheus.raises("BarnabasHandlerFails"), Wire(node.address) as wire:
        wire.send_message(ListGroupsRequest(), 0)
        assert wire.receive() is None


def test_a_damaged_log(node: Node) -> None:
    """Compaction finds that a segment is no longer what was written."""
    node.create("damaged", segment_bytes="1048576", min_cleanable_dirty_ratio="0.01")
    producer = Producer({"bootstrap.servers": node.address})
    for number in range(30):
        producer.produce("damaged", bytes(100_000), key=str(number))
        assert producer.flush(SETTLE_SECONDS) == 0
    [log] = [*node.directory.glob("data/damaged-0"), *node.disk.glob("data/damaged-0")]
    with (log / f"{0:020}.log").open("r+b") as segment:
        segment.seek(LENGTH_OF_BATCH)
        segment.write(b"\xff" * 100)
    with node.prometheus.raises("BarnabasCannotCompact", "BarnabasDamagedLog"):
        node.set("damaged", "cleanup.policy=compact")
    with node.prometheus.raises("BarnabasLostRecords"):
        subprocess.run(
            [*COMMAND, "topic", "repair", "damaged", "--accept-loss", "--bootstrap", node.address], check=True
        )
    subprocess.run([*COMMAND, "topic", "losses", "--acknowledge", "--bootstrap", node.address], check=True)


def test_a_bucket_that_is_damaged_and_then_fails(node: Node) -> None:
    bucket = node.directory / "bucket"
    tiered_topics.create(node.address, "tiered")
    tiered_topics.fill(node.address, "tiered", range(5))
    tiered_topics.wait_until_tiered(node.address, "tiered")
    [segment] = bucket.glob("**/*.log")
    segment.write_bytes(bytes(segment.stat().st_size))
    consumer = Consumer({"bootstrap.servers": node.address, "group.id": "none", "enable.auto.commit": False})
    with closing(consumer), node.prometheus.raises("BarnabasDamagedObject"):
        consumer.assign([TopicPartition("tiered", 0, 0)])
    with node.prometheus.raises("BarnabasBucketFails", "BarnabasUploadLag"):
        bucket.rename(node.directory / "bucket that is gone")
        bucket.touch()
        tiered_topics.fill(node.address, "tiered", range(DISK_BYTES // 3 // tiered_topics.VALUE_BYTES))


def test_a_mirror_that_falls_behind_and_stops(node: Node) -> None:
    """The throttle lets one batch through, which is an hour old. Then the source makes the topic again."""

    def mirror(*arguments: str) -> None:
        subprocess.run([*COMMAND, "mirror", *arguments, "--bootstrap", node.address], check=True, capture_output=True)

    with cluster() as source, blocking.Admin(source.bootstrap) as admin:
        create_topic(source.bootstrap, "copied", partitions=1, replication=1)
        producer = Producer({"bootstrap.servers": source.bootstrap})
        for _ in range(3):
            producer.produce("copied", bytes(900_000), timestamp=int((time.time() - 3600) * 1000))
            assert producer.flush(SETTLE_SECONDS) == 0
        with node.prometheus.raises("BarnabasMirrorLag"):
            mirror("create", "old", "--source-bootstrap", source.bootstrap, "--topics", "copied", "--throttle", "100")
        with node.prometheus.raises("BarnabasMirrorStopped"):
            assert admin.delete_topics(["copied"]) == {"copied": None}
            create_topic(source.bootstrap, "copied", partitions=1, replication=1)


def test_a_disk_that_fills_up_and_fails(node: Node) -> None:
    node.create("moved")
    move = ["disk", "move", "moved", "--broker", "1", "--to", f"{node.disk}/data", "--bootstrap", node.address]
    subprocess.run([*COMMAND, *move], check=True, capture_output=True)  # new logs go to the larger disk
    eventually(lambda: (node.disk / "data" / "moved-0").exists())
    with node.prometheus.raises("BarnabasDiskFillsUp"):
        (node.disk / "others").write_bytes(bytes(DISK_BYTES * 85 // 100))
    producer = Producer({"bootstrap.servers": node.address})
    with node.prometheus.raises("BarnabasRefusesRequests"):
        (node.disk / "more").write_bytes(bytes(shutil.disk_usage(node.disk).free - DISK_BYTES // 25))
        producer.produce("moved", bytes(900_000))
        producer.produce("moved", bytes(900_000))
    producer.purge()
    with node.prometheus.raises("BarnabasDiskFails"):
        (node.disk / "data").rename(node.disk / "gone")
