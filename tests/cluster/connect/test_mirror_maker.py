"""`barnabas mirror run` between two clusters."""

from __future__ import annotations

import subprocess

import pytest

from barnabas.client import Acl, AclFilter, AclOperation, AclPermission, AclResource
from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.client.config_kinds import TOPIC
from barnabas.client.positions import OffsetAndMetadata
from barnabas.connect.connectors.mirror.formats import Checkpoint
from barnabas.testing import kafka
from tests.support.cli.dev_harness import COMMAND, SECONDS
from tests.support.connect.mirror_maker import QUICK, mirror_maker, write_file
from tests.support.connect.workers import worker_in_thread
from tests.support.waiting import eventually

AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


@pytest.fixture
def sites():
    with kafka(settings=AUTHORIZER) as a, kafka(settings=AUTHORIZER) as b:
        yield a, b


def file_of(a, b):
    return {"clusters": "a, b", "a.bootstrap.servers": a.bootstrap, "b.bootstrap.servers": b.bootstrap, **QUICK}


def send(site, topic, values, **settings):
    with Producer(site.bootstrap, **settings) as producer:
        for value in values:
            producer.send_soon(topic, value, key=b"k", headers=[("h", b"\xff"), ("n", None)], partition=0)


def topics(admin):
    return {each.name: len(each.partitions) for each in admin.list_topics()}


def wait_for_values(site, topic, values):
    with Admin(site.bootstrap) as admin:
        eventually(lambda: topic in topics(admin), topic)
    eventually(lambda: len(site.values(topic, committed=True)) >= len(values), f"{topic} has {len(values)} records")
    assert site.values(topic, committed=True) == values


def offsets(admin, group):
    return {place: at.offset for place, at in admin.group_offsets(group).items()}


def own_configs(admin, topic):
    return {each.name: each.value for each in admin.describe_configs(TOPIC, [topic])[topic] if each.source == "topic"}


@pytest.mark.costly
def test_the_command_names_a_connectors_mistake_before_it_connects(tmp_path):
    brokers = dict.fromkeys(("a.bootstrap.servers", "b.bootstrap.servers"), "127.0.0.1:1")
    file = write_file(tmp_path / "mm2.properties", {"clusters": "a,b", "a->b.enabled": "true", **brokers})
    command = [*COMMAND, "mirror", "run", file, "--clusters", "b", "--override", "offset.lag.max=many"]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS)
    assert (ended.returncode, ended.stdout) == (2, "")
    assert "a->b: Invalid value many for configuration offset.lag.max" in ended.stderr


def test_a_connector_copies_the_topics_of_services_only_from_another_cluster(sites):
    a, b = sites
    with worker_in_thread({"bootstrap.servers": b.bootstrap}) as worker:
        for alias, site in ("a", a), ("own", b):
            for topic in ("_schemas", "orders"):
                send(site, topic, [b"one"])
            config = {"connector.class": "MirrorSourceConnector", "source.cluster.alias": alias}
            config |= {"source.cluster.bootstrap.servers": site.bootstrap, "topics": "_schemas,orders"}
            worker.configure(alias, config | {"target.cluster.bootstrap.servers": b.bootstrap})
        for topic in ("a._schemas", "own.orders"):
            wait_for_values(b, topic, [b"one"])
    with Admin(b.bootstrap) as admin:
        assert "own._schemas" not in topics(admin)


@pytest.mark.costly
def test_two_active_sites_follow_each_other(sites, tmp_path):
    a, b = sites
    a.create_topic("orders", **{"retention.ms": 99_999_999, "min.insync.replicas": 1, "segment.ms": 77_777_777})
    a.create_topic("private")
    values = [b"%d" % number for number in range(3000)]
    send(a, "orders", values, compression="zstd")
    send(b, "orders", [b"from b"])
    more = {"enabled": "true", "topics": ".*orders.*", "sync.group.offsets.enabled": "true", "tasks.max": "2"}
    with Admin(a.bootstrap) as source, Admin(b.bootstrap) as target:
        source.delete_records({("orders", 0): 500})
        for group in ("billing", "active", "console-consumer-1"):
            source.alter_group_offsets(group, {("orders", 0): 1777})
        given = {"all": AclOperation.ALL, "writes": AclOperation.WRITE}
        source.create_acls(Acl(AclResource.TOPIC, "orders", f"User:{name}", may) for name, may in given.items())
        denial = ("User:denied", AclOperation.WRITE, AclPermission.DENY)
        source.create_acls([Acl(AclResource.TOPIC, "orders", *denial)])
        with Consumer(b.bootstrap, group="active", topics=["orders"], auto_offset_reset="earliest") as active:
            next(iter(active))
            with mirror_maker(tmp_path, file_of(a, b) | more) as process:
                wait_for_values(b, "a.orders", values[500:])
                wait_for_values(a, "b.orders", [b"from b"])
                fields = [(r.key, r.timestamp, list(r.headers)) for r in a.records("orders")]
                assert [(r.key, r.timestamp, list(r.headers)) for r in b.records("a.orders")] == fields
                with Consumer(b.bootstrap) as consumer:
                    consumer.assign({("a.orders", 0): 0})
                    assert consumer.next_columns().compression == "zstd"

                eventually(lambda: offsets(target, "billing") == {("a.orders", 0): 1277}, "the exact offset")
                source.alter_group_offsets("billing", {("orders", 0): 3000})
                eventually(lambda: offsets(target, "billing") == {("a.orders", 0): 2500}, "the end")
                checkpoints = [Checkpoint.decode(r.key, r.value) for r in b.records("a.checkpoints.internal")]
                assert {each.group for each in checkpoints} <= {"billing", "active"}
                assert ("a.orders", 0) not in offsets(target, "active")

                assert own_configs(target, "a.orders") == {"retention.ms": "99999999", "segment.ms": "77777777"}
                source.alter_configs(TOPIC, {"orders": {"retention.ms": "88888888", "segment.ms": None}})
                eventually(lambda: own_configs(target, "a.orders") == {"retention.ms": "88888888"}, "settings")
                acls = {Acl(AclResource.TOPIC, "a.orders", *each) for each in (denial, ("User:all", AclOperation.READ))}
                eventually(lambda: set(target.describe_acls(AclFilter(name="a.orders"))) == acls, "ACLs")

                source.create_partitions({"orders": 3})
                send(a, "new-orders", [b"new"])
                wait_for_values(b, "a.new-orders", [b"new"])
                eventually(lambda: topics(target)["a.orders"] == 3, "partitions")
                eventually(lambda: "a.heartbeats" in topics(target) and b.records("a.heartbeats"), "heartbeats")
                process.terminate()
                assert process.wait(SECONDS) == 0
        assert b.values("a.orders") == values[500:]
        assert {name for name in topics(target) if name.startswith("a.")} == {
            "a.orders",
            "a.new-orders",
            "a.heartbeats",
            "a.checkpoints.internal",
        }
        assert {name for name in topics(source) if "orders" in name} == {"orders", "new-orders", "b.orders"}


@pytest.mark.costly
def test_exactly_once_copies_only_committed_records_across_a_kill(sites, tmp_path):
    a, b = sites
    a.create_topic("orders")
    settings = file_of(a, b) | {
        "a->b.enabled": "true",
        "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
        "emit.heartbeats.enabled": "false",
        "offset-syncs.topic.location": "target",
        "sync.group.offsets.enabled": "true",
        "b.exactly.once.source.support": "enabled",
        "b.session.timeout.ms": "6000",
    }
    committed = []
    with Producer(a.bootstrap, transactional_id="t") as producer, Admin(a.bootstrap) as source:
        for life in range(2):
            for name, end in ((b"aborted", producer.abort_transaction), (b"committed", producer.commit_transaction)):
                producer.begin_transaction()
                for number in range(3):
                    producer.send("orders", b"%s %d %d" % (name, life, number))
                end()
            committed += [b"committed %d %d" % (life, number) for number in range(3)]
            with mirror_maker(tmp_path, settings), Admin(b.bootstrap) as target:
                wait_for_values(b, "orders", committed)
                last = a.records("orders", committed=True)[-1].offset
                source.alter_group_offsets("g", {("orders", 0): last})
                wanted = {("orders", 0): b.records("orders", committed=True)[-1].offset}
                eventually(lambda: offsets(target, "g") == wanted, "the group is before the last record")  # noqa: B023
        assert [name for name in topics(source) if not name.startswith("__")] == ["orders"]


@pytest.mark.costly
def test_a_topic_that_is_made_again_between_two_runs_is_copied_from_its_start(sites, tmp_path):
    a, b = sites
    no_prefix = dict.fromkeys(("replication.policy.separator", "source.cluster.alias", "target.cluster.alias"), "")
    more = {"a->b.enabled": "true", "emit.heartbeats.enabled": "false", "sync.group.offsets.enabled": "true"}
    copied = []
    with Admin(a.bootstrap) as source, Admin(b.bootstrap) as target:
        for values in ([b"old"], [b"new", b"newer"]):
            a.create_topic("orders")
            send(a, "orders", values)
            copied += values
            with Consumer(a.bootstrap, group="g", enable_auto_commit=False) as consumer:
                consumer.commit({("orders", 0): OffsetAndMetadata(len(values), "a note")})
            with mirror_maker(tmp_path, file_of(a, b) | no_prefix | more) as process:
                wait_for_values(b, "orders", copied)
                eventually(lambda: offsets(target, "g") == {("orders", 0): len(copied)}, "the group's offset")  # noqa: B023
                assert target.group_offsets("g")["orders", 0].metadata == "a note"
                process.terminate()
                assert process.wait(SECONDS) == 0
            source.delete_topics(["orders"])


@pytest.mark.costly
def test_a_deleted_copy_is_filled_again_and_its_groups_skip_nothing(sites, tmp_path):
    a, b = sites
    more = {"a->b.enabled": "true", "emit.heartbeats.enabled": "false", "sync.group.offsets.enabled": "true"}
    values = [b"%d" % number for number in range(10)]
    a.create_topic("orders")
    send(a, "orders", values)
    with Admin(a.bootstrap) as source, Admin(b.bootstrap) as target:
        source.alter_group_offsets("g", {("orders", 0): 6})
        for start in (0, 4):
            source.delete_records({("orders", 0): start})
            with mirror_maker(tmp_path, file_of(a, b) | more) as process:
                wait_for_values(b, "a.orders", values[start:])
                eventually(lambda: offsets(target, "g") == {("a.orders", 0): 6 - start}, "the offset")  # noqa: B023
                process.terminate()
                assert process.wait(SECONDS) == 0
            target.delete_topics(["a.orders"])


@pytest.mark.parametrize("is_stopped", [False, True])
def test_a_connector_that_starts_at_the_end_copies_an_added_partition_from_its_beginning(sites, is_stopped):
    a, b = sites
    config = {"connector.class": "MirrorSourceConnector", "source.cluster.alias": "a", "topics": "orders"}
    config |= {"source.cluster.bootstrap.servers": a.bootstrap, "target.cluster.bootstrap.servers": b.bootstrap}
    config |= {"source.consumer.auto.offset.reset": "latest", "refresh.topics.interval.seconds": "1"}
    send(a, "orders", [b"old"])

    def is_copying():
        send(a, "orders", [b"first"])
        return "a.orders" in topics(target) and b.values("a.orders")

    def grow():
        source.create_partitions({"orders": 2})
        eventually(lambda: topics(source)["orders"] == 2, "the partition")
        with Producer(a.bootstrap) as producer:
            producer.send("orders", b"added", partition=1)

    with (
        Admin(a.bootstrap) as source,
        Admin(b.bootstrap) as target,
        worker_in_thread({"bootstrap.servers": b.bootstrap}) as worker,
    ):
        worker.configure("a", config)
        eventually(is_copying, "the first copy")
        if is_stopped:
            worker.ok("PUT", "/connectors/a/stop")
            worker.wait_for("a", "STOPPED")
            eventually(lambda: worker.ok("GET", "/connectors/a/offsets")["offsets"], "the last commit")
        grow()
        worker.ok("PUT", "/connectors/a/resume")
        eventually(lambda: b"added" in b.values("a.orders"), "the added partition's record")
    assert b"old" not in b.values("a.orders")
