"""Each client says once which address fails and why, and draws no conclusion from a response that never came."""

from contextlib import suppress

import pytest
import trio

from barnabas.client import Admin, ClientError, Consumer, Producer, ShareConsumer
from barnabas.client.cluster import Cluster
from barnabas.net.memory import MemoryNetwork
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup

CLIENTS = {
    "producer": (Producer, lambda producer: producer.send("t", b"")),
    "consumer": (lambda cluster: Consumer(cluster, group="g", topics="t"), lambda consumer: consumer.read(1, 100)),
    "queue": (lambda cluster: ShareConsumer(cluster, group="g", topics=["t"]), lambda queue: queue.read(1, 100)),
    "admin": (Admin, lambda admin: admin.list_topics()),
}


class Firewall(MemoryNetwork):
    async def connect(self, host, port):
        await trio.sleep_forever()


@pytest.mark.parametrize("kind", CLIENTS)
@pytest.mark.parametrize(("network", "why"), [(MemoryNetwork, "nobody listens"), (Firewall, "no answer")])
async def test_a_wrong_address_is_reported_once(kind, network, why, caplog, autojump_clock):
    make, use = CLIENTS[kind]
    with suppress(ClientError):
        async with Cluster("127.0.0.1:9", network=network()) as cluster, make(cluster) as client:
            await use(client)
    (warning,) = [message for message in caplog.messages if "dropped" not in message]
    assert warning.startswith(f"cannot connect to 127.0.0.1:9: {why}")


async def test_each_outage_of_a_broker_with_a_wrong_advertised_address_is_reported(nursery, caplog, autojump_clock):
    brokers = FakeCluster(nursery, 2)
    brokers.create("t", [2])
    await brokers.start(1, 2)
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster, Producer(cluster) as producer:
        for outages in (1, 2):
            await brokers.stop(2)
            brokers.ports[2] = 9
            await brokers.start(2)
            receipt = await producer.send_soon("t", b"")
            await trio.sleep(20)
            assert sum("cannot connect to 127.0.0.1:9093" in message for message in caplog.messages) == outages
            await brokers.stop(2)
            del brokers.ports[2]
            await brokers.start(2)
            await receipt.wait()


async def test_a_topic_is_missing_once_a_broker_has_said_so(nursery, caplog, autojump_clock):
    brokers = FakeCluster(nursery)
    FakeGroup(brokers)
    async with Cluster(brokers.bootstrap, network=brokers.network) as cluster, Consumer(cluster, group="g", topics="t"):
        await trio.sleep(40)
        assert "does not exist" not in caplog.text
        await brokers.start()
        await trio.sleep(40)
    assert caplog.text.count("topic t does not exist") == 1
