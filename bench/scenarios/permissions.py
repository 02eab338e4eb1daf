"""What checked permissions cost: the brokers' CPU for requests of one record, the smallest there are."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from confluent_kafka import Producer
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    NewTopic,
    ResourcePatternType,
    ResourceType,
)

from bench.report.results import Figures
from bench.scenarios.warm import warm_with
from bench.servers.cluster import Cluster, started
from bench.servers.contenders import Contender
from bench.workloads.topics import TIMEOUT

TOPIC: Final = "requests"
TURNS: Final = 6
REQUESTS: Final = 20_000
LOGINS: Final = {
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
    "inter.broker.listener.name": "PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.plaintext.plain.sasl.jaas.config": (
        "org.apache.kafka.common.security.plain.PlainLoginModule required "
        'username="node" password="node" user_node="node" user_alice="alice";'
    ),
}
GUARDED: Final = {
    **LOGINS,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:node",
}


def permissions(contender: Contender, figures: Figures) -> None:
    """Two clusters side by side, in turns. In one, the client may write because an ACL says so."""
    node = login("node")
    with started(contender, 1, LOGINS, node) as plain, started(contender, 1, GUARDED, node) as guarded:
        for cluster in (plain, guarded):
            admin = AdminClient(user(cluster, "node"))
            for created in admin.create_topics([NewTopic(TOPIC, 1, 1)]).values():
                created.result(TIMEOUT)
        for created in admin.create_acls([WRITES]).values():
            created.result(TIMEOUT)
        warm_with(plain, figures, "without permissions", partial(_warm, plain))
        warm_with(guarded, figures, "with permissions", partial(_warm, guarded))
        turns = [(produce(plain), produce(guarded)) for _ in range(TURNS)]
    without, checked = map(min, zip(*turns, strict=True))  # other programs on the machine only add to it
    figures["CPU of a produce request of one record, µs"] = without * 1e6
    figures["the same with permissions, µs"] = checked * 1e6
    figures["what permissions cost, %"] = 100 * (checked / without - 1)


WRITES: Final = AclBinding(
    ResourceType.TOPIC,
    TOPIC,
    ResourcePatternType.LITERAL,
    "User:alice",
    "*",
    AclOperation.WRITE,
    AclPermissionType.ALLOW,
)


def user(cluster: Cluster, name: str) -> dict[str, Any]:
    """How this user connects."""
    return {"bootstrap.servers": cluster.bootstrap, **login(name)}


def login(name: str) -> dict[str, Any]:
    """The password is the name."""
    return {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": name,
        "sasl.password": name,
    }


def _warm(cluster: Cluster) -> int:
    produce(cluster)
    return REQUESTS


def produce(cluster: Cluster) -> float:
    """Seconds of CPU a request."""
    producer = Producer({**user(cluster, "alice"), "acks": "1", "linger.ms": 0, "batch.num.messages": 1})
    producer.produce(TOPIC, b"x" * 100)
    assert producer.flush(TIMEOUT) == 0
    before = cluster.cpu_seconds()
    for _ in range(REQUESTS):
        producer.produce(TOPIC, b"x" * 100)
    assert producer.flush(TIMEOUT) == 0
    return (cluster.cpu_seconds() - before) / REQUESTS
