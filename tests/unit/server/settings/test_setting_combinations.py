"""Settings that are legal singly, and together of no use: a node refuses them and names both; or it runs, and says what
it does not do.
"""

from __future__ import annotations

import pytest

from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.authorization.setup import STANDARD
from barnabas.server.settings.roles import Role, parts_of
from barnabas.server.startup.node_checks import check_node, exposes_names, notes
from tests.support.kafka.example_settings import EXAMPLES

BROKER = """
process.roles=broker
node.id=1
listeners=PLAINTEXT://127.0.0.1:9092,INTERNAL://127.0.0.1:9094
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,SECURE:SASL_SSL
inter.broker.listener.name=INTERNAL
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:9093
log.dirs=/data
"""
CONTROLLER = """
process.roles=controller
node.id=101
listeners=CONTROLLER://127.0.0.1:9093
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:9093
log.dirs=/data
"""


def settings_of(file: str, changes: str = "") -> Settings:
    """`changes` are `name=value`, and `name` alone for one that is not set, parted by spaces."""
    values = dict(line.split("=", 1) for line in file.split())
    for change in changes.split():
        name, given, value = change.partition("=")
        values[name] = value
        if not given:
            del values[name]
    return Settings.of(values)


def mistakes(role: Role, changes: str) -> list[str]:
    try:
        check_node(settings_of(BROKER if role == "broker" else CONTROLLER, changes), role)
    except SettingsError as error:
        return error.mistakes
    return []


@pytest.mark.parametrize(
    ("changes", "named"),
    [
        ("advertised.listeners=", "advertised.listeners listeners"),
        ("advertised.listeners=PLAINTEXT://h:1", "advertised.listeners inter.broker.listener.name"),
        ("advertised.listeners=INTERNAL://0.0.0.0:1", "advertised.listeners"),
        ("advertised.listeners=INTERNAL://h:1,OTHER://h:2", "advertised.listeners OTHER"),
        ("inter.broker.listener.name=SECURE", "listeners inter.broker.listener.name"),
        (
            "inter.broker.listener.name security.inter.broker.protocol=SSL",
            "listeners SSL security.inter.broker.protocol",
        ),
        ("security.inter.broker.protocol=SSL", "security.inter.broker.protocol inter.broker.listener.name"),
        ("listeners=PLAINTEXT://127.0.0.1:1,INTERNAL://127.0.0.2:1", "listeners same port"),
        ("listeners=PLAINTEXT://127.0.0.1:1,INTERNAL://[::1]:1", ""),
        ("controller.listener.names=OTHER", "controller.listener.names listener.security.protocol.map"),
        ("controller.listener.names=PLAINTEXT", "listeners controller.listener.names"),
        ("controller.quorum.bootstrap.servers=", "controller.quorum.bootstrap.servers"),
        ("controller.quorum.bootstrap.servers=h:0", "controller.quorum.bootstrap.servers port 0"),
        ("controller.quorum.voters=", ""),
        ("controller.quorum.voters=101@h:1", ""),
        ("controller.quorum.voters=h:1", "controller.quorum.voters id@host:port"),
        ("controller.quorum.voters=1@h:1", "controller.quorum.voters node.id"),
        ("controller.quorum.voters=2@h:1,2@h:2", "controller.quorum.voters twice"),
        ("node.id broker.id=3", ""),
        ("node.id broker.id=-1", "node.id"),
        ("process.roles=broker,controller", "process.roles"),
        ("broker.rack=" + "r" * 32768, "broker.rack"),
        ("replica.fetch.wait.max.ms=20000 replica.socket.timeout.ms=10000", "wait.max.ms replica.socket.timeout.ms"),
        ("replica.fetch.max.bytes=100 message.max.bytes=1000", ""),
        (
            "broker.heartbeat.interval.ms=9000 broker.session.timeout.ms=9000",
            "heartbeat.interval broker.session.timeout",
        ),
        ("broker.heartbeat.interval.ms=10000", ""),
        ("group.min.session.timeout.ms=10 group.max.session.timeout.ms=5", "group.min.session group.max.session"),
        ("group.consumer.session.timeout.ms=70000", "group.consumer.session group.consumer.max.session"),
        ("group.share.heartbeat.interval.ms=1", "group.share.min.heartbeat group.share.heartbeat"),
        ("group.streams.session.timeout.ms=1 group.streams.min.session.timeout.ms=1", "heartbeat session"),
        ("group.coordinator.rebalance.protocols=consumer", "classic"),
        ("log.cleaner.min.compaction.lag.ms=9 log.cleaner.max.compaction.lag.ms=8", "min.compaction max.compaction"),
        ("log.cleaner.threads=200", "log.cleaner.threads log.cleaner.dedupe.buffer.size"),
        ("log.cleaner.threads=0", ""),
        ("connections.max.idle.ms=50", "connection.failed.authentication.delay.ms connections.max.idle.ms"),
        ("connections.max.idle.ms=-1", ""),
        ("queued.max.request.bytes=5", "socket.request.max.bytes queued.max.request.bytes"),
        ("queued.max.request.bytes=-1", ""),
        ("max.connections.per.ip=0", "max.connections.per.ip max.connections.per.ip.overrides"),
        ("max.connections.per.ip=0 max.connections.per.ip.overrides=10.0.0.1:5", ""),
        (f"authorizer.class.name={STANDARD} super.users=User:a;User:b", ""),
        ("authorizer.class.name=a.b.C", "authorizer.class.name StandardAuthorizer"),
        (f"authorizer.class.name={STANDARD} super.users=a", "User:alice"),
        ("authorizer.class.name=", ""),
        ("zookeeper.connect=z:2181 super.users=User:a metric.reporters=a.b.C num.io.threads=4", ""),
    ],
)
def test_what_a_broker_cannot_run_with(changes: str, named: str) -> None:
    """`named`: words of the one line that says why; none where the broker runs."""
    found = mistakes("broker", changes)
    assert len(found) == bool(named), found
    assert all(word in "".join(found) for word in named.split()), found


@pytest.mark.parametrize(
    ("changes", "named"),
    [
        ("listeners=CONTROLLER://:9093,PLAINTEXT://:9092", "listeners PLAINTEXT controller.listener.names"),
        ("controller.listener.names=CONTROLLER,OTHER", "OTHER controller.listener.names"),
        ("advertised.listeners=", "advertised.listeners"),
        ("controller.quorum.voters=101@h:1,102@h:1", ""),
        ("controller.quorum.voters=102@h:1", "controller.quorum.voters node.id"),
        ("controller.quorum.bootstrap.servers controller.quorum.voters=101@h:1", ""),
        ("broker.heartbeat.interval.ms=9000 broker.session.timeout.ms=9000", ""),
        ("max.connections=9", "max.connections"),
        ("max.connections.per.ip=9", "max.connections.per.ip"),
        ("max.connections.per.ip=9 max.connections.per.ip.overrides=127.0.0.1:100", ""),
        (f"authorizer.class.name={STANDARD}", "super.users User:ANONYMOUS CONTROLLER"),
        (f"authorizer.class.name={STANDARD} super.users=User:ANONYMOUS", ""),
        (f"authorizer.class.name={STANDARD} allow.everyone.if.no.acl.found=true", ""),
        (
            f"authorizer.class.name={STANDARD} allow.everyone.if.no.acl.found=true "
            "controller.quorum.bootstrap.servers=h:1,h:2,h:3",
            "super.users User:ANONYMOUS CONTROLLER",
        ),
        (f"authorizer.class.name={STANDARD} listener.security.protocol.map=CONTROLLER:SSL", "ssl.client.auth=required"),
        (
            f"authorizer.class.name={STANDARD} listener.security.protocol.map=CONTROLLER:SSL "
            "listener.name.controller.ssl.client.auth=required",
            "",
        ),
    ],
)
def test_what_a_controller_cannot_run_with(changes: str, named: str) -> None:
    found = mistakes("controller", changes)
    assert len(found) == bool(named), found
    assert all(word in "".join(found) for word in named.split()), found


@pytest.mark.parametrize(
    ("changes", "named"),
    [
        ("", ""),
        ("min.insync.replicas=2", "barnabas config alter broker default --set min.insync.replicas=2"),
        ("message.max.bytes=200000000", "message.max.bytes socket.request.max.bytes"),
        ("log.segment.bytes=1048576 message.max.bytes=2000000", "message.max.bytes log.segment.bytes"),
        ("transaction.max.timeout.ms=59999", "transaction.max.timeout.ms 60000"),
        ("ssl.key.password=a${file:/etc/secrets:key}", "ssl.key.password ${file:...} config.providers"),
    ],
)
def test_what_a_broker_says_at_its_start(changes: str, named: str) -> None:
    found = list(notes(settings_of(BROKER, changes), "broker"))
    assert len(found) == bool(named), found
    assert all(word in "".join(found) for word in named.split()), found


def test_a_controllers_min_insync_replicas_counts_for_a_new_cluster() -> None:
    assert not list(notes(settings_of(CONTROLLER, "min.insync.replicas=2"), "controller"))


def test_kafkas_example_files_have_no_mistakes() -> None:
    check_node(settings_of(EXAMPLES["broker"]), "broker")
    check_node(settings_of(EXAMPLES["controller"]), "controller")
    parts = parts_of(settings_of(EXAMPLES["server"]))
    assert list(parts) == ["controller", "broker"]
    for role, settings in parts.items():
        check_node(settings, role)


def test_settings_of_both_roles_are_those_of_two_nodes() -> None:
    """Each has its own listeners, and what either reads counts as read."""
    voters = "controller.quorum.voters=1@h:1,2@h:2 controller.quorum.bootstrap.servers"
    whole = settings_of(EXAMPLES["server"], f"advertised.listeners=PLAINTEXT://h:1 {voters}")
    parts = parts_of(whole)
    controller, broker = parts["controller"], parts["broker"]
    assert controller.list("listeners") == ["CONTROLLER://:9093"]
    assert broker.list("listeners") == ["PLAINTEXT://:9092"]
    assert not controller.is_set("advertised.listeners")
    assert broker.list("advertised.listeners") == ["PLAINTEXT://h:1"]
    assert controller.list("log.dirs") == broker.list("log.dirs") == ["/tmp/kraft-combined-logs"]
    assert broker.list("controller.quorum.bootstrap.servers") == ["h:1", "h:2"]
    for role, settings in parts.items():
        check_node(settings, role)
    assert controller.int("node.id") == broker.int("node.id") == 1
    assert not {"node.id", "listeners", "log.dirs"} & {given.name for given in whole.unread()}
    assert parts_of(settings_of(BROKER)) == {}


@pytest.mark.parametrize(
    ("changes", "named"),
    [
        ("controller.quorum.voters=2@h:1", "controller.quorum.voters node.id 1 is not among them"),
        ("controller.quorum.voters=h:1", "controller.quorum.voters id@host:port"),
        ("listeners=PLAINTEXT://:9092", "listeners"),
        ("listeners=CONTROLLER://:9093", "listeners"),
    ],
)
def test_what_a_node_of_both_roles_cannot_run_with(changes: str, named: str) -> None:
    found: list[str] = []
    for role, settings in parts_of(settings_of(EXAMPLES["server"], changes)).items():
        try:
            check_node(settings, role)
        except SettingsError as error:
            found += error.mistakes
    assert found
    assert all(word in found[0] for word in named.split()), found


def test_settings_without_a_use_here_are_known_by_their_whole_names() -> None:
    assert [given.name for given in settings_of("zookeeper.ssl.protocol=x metric.reporters=a").unread()] == [
        "metric.reporters",
        "zookeeper.ssl.protocol",
    ]
    with pytest.raises(SettingsError, match=r"super\.user is not a known setting"):
        settings_of("super.user=User:a")


def test_pages_beyond_loopback_expose_what_acls_hide():
    exposed = f"authorizer.class.name={STANDARD} http.listener=:9292"
    assert exposes_names(settings_of(BROKER, exposed))
    for cure in "http.listener", "http.listener=none", "barnabas.metrics.password=a", "authorizer.class.name":
        assert not exposes_names(settings_of(BROKER, f"{exposed} {cure}"))
