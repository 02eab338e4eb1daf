"""What a command says while no broker answers: after a second, and why."""

from __future__ import annotations

import errno
import os

import pytest
import trio
from trio.testing import MockClock

from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import telling
from barnabas.cli.terminal.error_messages import explain
from barnabas.client.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.errors import TimedOut
from barnabas.net.memory import MemoryNetwork, MemoryTransport
from barnabas.net.transport import Transport
from tests.support.client.fake_brokers import FakeCluster

HERE = "127.0.0.1:9092"


class LocalNetwork(MemoryNetwork):
    """Refuses with the words of a real one."""

    async def connect(self, host: str, port: int) -> Transport:
        try:
            return await super().connect(host, port)
        except ConnectionRefusedError:
            raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED)) from None


async def ask(network: MemoryNetwork, capsys: pytest.CaptureFixture[str]) -> tuple[str, str]:
    """What is said after a second, and in the end."""
    said: list[str] = []

    async def read() -> None:
        await trio.sleep(0.9)
        assert capsys.readouterr().err == ""
        await trio.sleep(0.6)
        said.append(capsys.readouterr().err)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(read)
        with pytest.raises(TimedOut) as ended:
            async with (
                Cluster(HERE, network=network, request_timeout=5.0) as cluster,
                Admin(cluster) as admin,
                telling(admin, Access(HERE, 5.0)),
            ):
                await admin.list_topics()
    failure = explain(ended.value)
    assert failure is not None
    assert capsys.readouterr().err == ""
    return said[0], failure.text


async def test_nobody_is_there(capsys: pytest.CaptureFixture[str], autojump_clock: MockClock) -> None:
    early, late = await ask(LocalNetwork(), capsys)
    assert early == (
        f"barnabas: no broker answers: {HERE}: Connection refused; trying for 4 s more. "
        "`barnabas dev` starts a cluster on this machine; --bootstrap names another one\n"
    )
    assert late == (
        f"no broker answers: {HERE}: Connection refused; given up after 5 s; is the cluster running, and is "
        "--bootstrap right?"
    )


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (b"HTTP/1.1 400 Bad Request\r\n", "it speaks HTTP on this port, not Kafka's protocol"),
        (b"SSH-2.0-OpenSSH\r\n", "it speaks a protocol that begins with 'SSH-' on this port, not Kafka's protocol"),
        (bytes.fromhex("15030300020246"), "this port uses TLS: set security_protocol to SSL or SASL_SSL"),
    ],
)
async def test_another_protocol_is_called_by_its_name(
    nursery: trio.Nursery, capsys: pytest.CaptureFixture[str], autojump_clock: MockClock, answer: bytes, reason: str
) -> None:
    network = MemoryNetwork()
    listener = await network.listen("127.0.0.1", 9092)

    async def serve() -> None:
        while True:
            transport = await listener.accept()
            request = memoryview(bytearray(1000))
            await transport.recv_into(request)
            assert b"\r\n\r\n" in bytes(request)  # what a server of HTTP waits for
            transport.send_nowait([answer])

    nursery.start_soon(serve)
    early, late = await ask(network, capsys)
    assert early == f"barnabas: no broker answers: {HERE}: {reason}; trying for 4 s more\n"
    assert f"{reason}; given up after 5 s" in late


async def test_one_that_resets_connections_may_want_tls(
    nursery: trio.Nursery, capsys: pytest.CaptureFixture[str], autojump_clock: MockClock
) -> None:
    network = MemoryNetwork()
    listener = await network.listen("127.0.0.1", 9092)

    async def serve() -> None:
        while True:
            transport = await listener.accept()
            assert isinstance(transport, MemoryTransport)
            await transport.recv_into(memoryview(bytearray(5)))
            transport.abort()

    nursery.start_soon(serve)
    early, _ = await ask(network, capsys)
    assert (
        "the connection was lost: it may want TLS or SASL authentication on this port (security_protocol); trying for"
        in early
    )


async def test_one_that_is_silent(capsys: pytest.CaptureFixture[str], autojump_clock: MockClock) -> None:
    network = MemoryNetwork()
    await network.listen("127.0.0.1", 9092)
    early, late = await ask(network, capsys)
    assert early == f"barnabas: no broker answers yet at {HERE}; trying for 4 s more\n"
    assert late.startswith(f"no broker answers: {HERE}: no answer within 5 s; given up after 5 s; ")


async def test_nothing_is_said_of_a_cluster_that_answers(
    nursery: trio.Nursery, capsys: pytest.CaptureFixture[str], autojump_clock: MockClock
) -> None:
    brokers = FakeCluster(nursery)
    await brokers.start()
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster, telling(cluster, Access(HERE)):
        await trio.sleep(5)  # as while somebody types the first record
        await cluster.refresh()
        await trio.sleep(5)
    assert capsys.readouterr().err == ""
