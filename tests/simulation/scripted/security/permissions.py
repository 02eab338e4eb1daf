"""A cluster that checks permissions, while an operator gives and takes them, and controllers and brokers die.

A user reads and writes a topic for as long as it is allowed, also with connections and fetch sessions that were open
before. When the operator has taken a permission away and every broker has heard of it, no broker lets the user in any
more, and an idle consumer is told.
"""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable
from typing import Any, Final

import trio

from barnabas.client.admin import Admin, NewTopic
from barnabas.client.admin.acls import Acl, AclFilter, AclOperation, AclResource
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.producer import Producer
from barnabas.protocol.errors import ErrorCode
from barnabas.server.authorization.setup import STANDARD
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.security.logins import kill_nodes
from tests.simulation.world.anatomy import image_of
from tests.simulation.world.cluster import Cluster, Violation

_TOPIC: Final = "guarded"
_TIMEOUT: Final = 30.0
_SOON: Final = 5.0
_ROUNDS: Final = 3
_TRIES: Final = 5
_IDLE: Final = 1.0
"""After that a fetch session has nothing to look at."""


def run_seed(seed: int) -> None:
    """Violation if somebody may do what was taken away, or may not do what is allowed."""
    rng = random.Random(f"{seed}/permissions")

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        async with logged_in(cluster, "ops") as ops, trio.open_nursery() as nursery:
            await insist(lambda: Admin(ops).create_topics([NewTopic(_TOPIC, 1, 3)]))
            async with logged_in(cluster, "alice") as alice, Producer(alice) as producer:
                for number in range(_ROUNDS):
                    await _give_and_take(cluster, Admin(ops), alice, producer, _TIMEOUT if number else _SOON)
                    if number == 0:  # until then every connection stays, and only permissions change
                        nursery.start_soon(kill_nodes, cluster, rng)
            nursery.cancel_scope.cancel()

    play(seed, script, controllers=3, brokers=3, settings=guarded_settings("alice"))


def guarded_settings(*users: str) -> dict[str, object]:
    """For a cluster with these users, beside the super users "node" and "ops". Each has its name as its password."""
    passwords = " ".join(f'user_{user}="{user}"' for user in ("node", "ops", *users))
    jaas = f'PlainLoginModule required username="node" password="node" {passwords};'
    return {
        "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.controller.plain.sasl.jaas.config": jaas,
        "listener.name.plaintext.plain.sasl.jaas.config": jaas,
        "authorizer.class.name": STANDARD,
        "super.users": "User:node;User:ops",
        "broker.session.timeout.ms": 2000,
        "broker.heartbeat.interval.ms": 500,
    }


def logged_in(cluster: Cluster, user: str) -> ClientCluster:
    return cluster.client(
        "client-0", security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN", sasl_username=user, sasl_password=user
    )


async def _give_and_take(
    cluster: Cluster, ops: Admin, alice: ClientCluster, producer: Producer, patience: float
) -> None:
    """`patience`: seconds until an idle consumer must have heard that it may not read any more."""
    acls = [Acl(AclResource.TOPIC, _TOPIC, "User:alice", each) for each in (AclOperation.READ, AclOperation.WRITE)]
    await insist(lambda: ops.create_acls(acls))
    await _until_allowed(lambda: producer.send(_TOPIC, b"x", timestamp=1))
    async with Consumer(alice) as consumer:
        await _until_allowed(lambda: consumer.assign({(_TOPIC, 0): "earliest"}))
        records = aiter(consumer)
        await _until_allowed(lambda: anext(records))
        await trio.sleep(_IDLE)
        await insist(lambda: ops.delete_acls(AclFilter(name=_TOPIC)))
        await until(lambda: _is_closed(cluster), _TIMEOUT, "a broker does not hear of the end of a permission")
        with trio.move_on_after(patience):
            await _until_refused(lambda: anext(records))
            for _ in range(_TRIES):
                await _must_be_refused(producer)
            return
    raise Violation("an idle consumer is not told that it may not read any more")


def _is_closed(cluster: Cluster) -> bool:
    """Whether all brokers are there, and none has an ACL."""
    return cluster.is_ready() and not any(len(image_of(node).acls) for node in cluster.brokers)


async def insist(call: Callable[[], Awaitable[Any]]) -> None:
    """Ask until a controller has decided."""
    limit = trio.current_time() + _TIMEOUT
    while True:
        try:
            await call()
        except ClientError as error:
            if not error.retriable:
                raise
            if trio.current_time() > limit:
                raise Violation(f"no decision: {error}") from None
            await trio.sleep(0.1)
        else:
            return


async def _until_allowed(call: Callable[[], Awaitable[Any]]) -> None:
    limit = trio.current_time() + _TIMEOUT
    while True:
        try:
            await call()
        except ClientError as error:
            if trio.current_time() > limit:
                raise Violation(f"something that is allowed fails: {error}") from None
            await trio.sleep(0.1)
        else:
            return


async def _until_refused(call: Callable[[], Awaitable[Any]]) -> None:
    """Records that were on their way may still come."""
    while True:
        try:
            await call()
        except ClientError as error:
            if _is_refusal(error):
                return


async def _must_be_refused(producer: Producer) -> None:
    try:
        await producer.send(_TOPIC, b"y", timestamp=1)
    except ClientError as error:
        if not _is_refusal(error):
            await trio.sleep(0.1)
    else:
        raise Violation("alice writes after her permission was taken away")


def _is_refusal(error: ClientError) -> bool:
    return isinstance(error, BrokerError) and error.code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
