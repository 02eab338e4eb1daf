"""With write caching, all hosts lose power between two transactions of a producer."""

from contextlib import suppress

import pytest
import trio

from barnabas.client.errors import ClientError
from barnabas.client.producer.transactions import ProducerFenced, TransactionAborted
from tests.simulation.scripted.hosts.blackouts import TOPIC, story
from tests.simulation.world.cluster import DIRECTORY

CACHING = {"barnabas.log.write.caching": True}
PROTOCOLS = pytest.mark.parametrize("is_first_protocol", [True, False], ids=["first protocol", "second protocol"])


async def transfer(producer):
    await producer.begin_transaction()
    with suppress(ClientError):  # the commit fails too
        await producer.send(TOPIC, b"entry", partition=0, timestamp=1)
    await producer.commit_transaction()


async def come_back(hosts):
    await hosts.boot(*hosts.nodes)
    await hosts.heal()


async def committed(hosts):
    await hosts.heal()
    await trio.sleep(1)
    return len(await hosts.offsets())


def coordinators_logs(hosts):
    found = (each for node in hosts.nodes for each in node.platters[DIRECTORY].files())
    return [inode for path, inode in found if path.startswith("__transaction_state") and path.endswith(".log")]


@story
async def idle_producer(hosts, power_cuts, **protocol):
    async with hosts.producer(**protocol) as producer:
        await transfer(producer)
        for _ in range(power_cuts):
            await trio.sleep(10)
            await hosts.go_down()
            await come_back(hosts)
        with pytest.raises(TransactionAborted):
            await transfer(producer)
        await transfer(producer)
    assert await committed(hosts) == 2


@story
async def replaced_producer(hosts, **protocol):
    """The coordinator's logs keep only what was synced, and the power fails just after the successor has started."""
    async with hosts.producer(**protocol) as zombie, hosts.producer(**protocol) as successor:
        await transfer(zombie)
        await trio.sleep(300)
        await successor.begin_transaction()
        await successor.abort_transaction()
        logs = coordinators_logs(hosts)
        synced = [each.undo[0][2] if each.undo else len(each.data) for each in logs]
        await hosts.go_down()
        for each, size in zip(logs, synced, strict=True):
            del each.data[size:]
        await come_back(hosts)
        with pytest.raises(ClientError):
            await transfer(zombie)
        with pytest.raises(ProducerFenced):
            await transfer(zombie)
        with pytest.raises(TransactionAborted):
            await transfer(successor)
        await transfer(successor)
    assert await committed(hosts) == 2


@PROTOCOLS
@pytest.mark.parametrize("power_cuts", [1, 2])
def test_an_idle_producer_goes_on_after_one_abort(is_first_protocol, power_cuts):
    idle_producer(1, settings=CACHING, power_cuts=power_cuts, is_first_protocol=is_first_protocol)


@PROTOCOLS
def test_a_producer_that_was_replaced_stays_fenced(is_first_protocol):
    replaced_producer(1, settings=CACHING, is_first_protocol=is_first_protocol)
