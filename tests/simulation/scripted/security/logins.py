"""A cluster in which everybody logs in, and every login ends after two seconds, while controllers and brokers die.

Clients and nodes must log in again in time: nobody is ever turned away because a login has ended. An operator makes
delegation tokens and ends them. A program can log in with a token until it is ended, and not afterwards. After the end
was answered, no controller knows the token. A broker that knows of the end serves no connection of the token.
"""

from __future__ import annotations

import random
from typing import Any, Final
from unittest import mock

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin.delegation_tokens import DelegationToken
from barnabas.client.authentication import handshake
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.errors import AuthenticationFailed, BrokerError, ClientError
from barnabas.client.producer import Producer
from barnabas.client.security import SecuritySettings
from barnabas.protocol.errors import ErrorCode, RemoteProtocolError
from barnabas.server.authentication.login import Login
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import Cluster, Violation

_JAAS: Final = 'PlainLoginModule required username="node" password="n" user_node="n" user_ops="o";'
_LIFETIME_MS: Final = 2000
_LIFETIMES: Final = 3
_SETTINGS: Final[dict[str, object]] = {
    "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
    "sasl.mechanism.controller.protocol": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.controller.plain.sasl.jaas.config": _JAAS,
    "listener.name.plaintext.plain.sasl.jaas.config": _JAAS,
    "connections.max.reauth.ms": _LIFETIME_MS,
    "delegation.token.secret.key": "simulation",
    "broker.session.timeout.ms": 2000,
    "broker.heartbeat.interval.ms": 500,
}
_OPS: Final[SecuritySettings] = {
    "security_protocol": "SASL_PLAINTEXT",
    "sasl_mechanism": "PLAIN",
    "sasl_username": "ops",
    "sasl_password": "o",
}
_TIMEOUT: Final = 30.0
_ROUNDS: Final = 3


def run_seed(seed: int) -> None:
    """Violation if a login is not renewed in time, or a token counts when it should not, or does not when it should."""
    rng = random.Random(f"{seed}/logins")
    late: list[str] = []
    served: list[str] = []
    check = Login.check

    def watch(login: Login, api: str, now: float) -> None:
        if login._token_id is not None and login._token_id not in login.logins._users().tokens:
            served.append(api)
        try:
            check(login, api, now)
        except RemoteProtocolError as error:
            late.append(str(error))
            raise

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_send, cluster)
            nursery.start_soon(kill_nodes, cluster, rng)
            for number in range(_ROUNDS):
                await _use_a_token(cluster, number)
            await trio.sleep(_LIFETIMES * _LIFETIME_MS / 1000)
            nursery.cancel_scope.cancel()
        if served:
            raise Violation(f"a connection has outlived its token: {served[0]}")
        if late:
            raise Violation(f"somebody was turned away: {late[0]}")

    with mock.patch.object(Login, "check", watch), mock.patch.object(handshake, "_RANDOM", rng):
        play(seed, script, controllers=3, brokers=3, settings=_SETTINGS)


def _client(cluster: Cluster, security: SecuritySettings) -> ClientCluster:
    return cluster.client("client-0", **security)


async def _send(cluster: Cluster) -> None:
    """A client whose connections are never idle."""
    async with _client(cluster, _OPS) as client, Producer(client) as producer:
        while True:
            await producer.send("t", b"x", timestamp=1)
            await trio.sleep(0.1)


async def kill_nodes(cluster: Cluster, rng: random.Random) -> None:
    """One node after another."""
    while True:
        await trio.sleep(rng.uniform(0.5, 2.0))
        node = rng.choice(cluster.nodes)
        await node.kill()
        await trio.sleep(rng.uniform(0.1, 1.0))
        node.start()
        await until(cluster.is_ready, _TIMEOUT, f"the cluster is not ready after {node} has died")


async def _use_a_token(cluster: Cluster, number: int) -> None:
    async with _client(cluster, _OPS) as client, trio.open_nursery() as nursery:
        admin = Admin(client)
        token = await _answered(lambda: admin.create_delegation_token(renewers=["node"]))
        await _until_login(cluster, token, works=True)
        await nursery.start(_stay_connected, cluster, token)
        await _answered(lambda: admin.renew_delegation_token(token.password))
        await _answered(lambda: admin.end_delegation_token(token.password), may_be_done=True)
        try:
            await _answered(lambda: admin.renew_delegation_token(token.password))
        except BrokerError as error:
            if error.code != ErrorCode.DELEGATION_TOKEN_NOT_FOUND:
                raise Violation(f"token {number} was ended, and then: {error}") from None
        else:
            raise Violation(f"token {number} was renewed after its end")
    await _until_login(cluster, token, works=False)


async def _answered(call: Any, *, may_be_done: bool = False) -> Any:
    """Ask until a controller has decided. `may_be_done`: an earlier try may have ended the token."""
    limit, tries = trio.current_time() + _TIMEOUT, 0
    while True:
        tries += 1
        try:
            return await call()
        except ClientError as error:
            gone = isinstance(error, BrokerError) and error.code == ErrorCode.DELEGATION_TOKEN_NOT_FOUND
            if gone and may_be_done and tries > 1:
                return None
            if not error.retriable:
                raise
            if trio.current_time() > limit:
                raise Violation(f"no decision: {error}") from None
        await trio.sleep(0.1)


def _security_of(token: DelegationToken) -> SecuritySettings:
    return {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "SCRAM-SHA-256",
        "sasl_username": token.id,
        "sasl_password": token.password,
        "sasl_tokenauth": True,
    }


async def _stay_connected(cluster: Cluster, token: DelegationToken, task_status: trio.TaskStatus[None]) -> None:
    """Until the token is refused."""
    async with _client(cluster, _security_of(token)) as client:
        task_status.started()
        while True:
            try:
                await client.refresh()
            except AuthenticationFailed:
                return
            except ClientError:
                pass
            await trio.sleep(0.01)


async def _until_login(cluster: Cluster, token: DelegationToken, *, works: bool) -> None:
    """All brokers hear of a token, and of its end, in a moment."""
    security = _security_of(token)
    limit = trio.current_time() + _TIMEOUT
    while trio.current_time() < limit:
        try:
            async with _client(cluster, security) as client:
                await client.refresh()
            found = True
        except AuthenticationFailed:
            found = False
        except ClientError:
            continue
        if found == works:
            return
        await trio.sleep(0.1)
    raise Violation(
        f"nobody can log in with a token that is there: {token}" if works else f"{token} works after its end"
    )
