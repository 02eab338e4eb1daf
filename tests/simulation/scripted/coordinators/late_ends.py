"""A commit in version 1 of the transaction protocol arrives during the next transaction (KAFKA-17754)."""

from __future__ import annotations

from contextlib import suppress
from unittest import mock

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.consumer import Consumer
from barnabas.client.producer import Producer, transactions
from barnabas.protocol.framing import encode_request
from barnabas.protocol.messages.end_txn import EndTxnRequest
from tests.simulation.scripted.script import play, until
from tests.simulation.world.cluster import BROKER_PORT, Cluster, Violation

_SETTINGS = {
    "transaction.state.log.replication.factor": 2,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.min.isr": 1,
}
_STATE = ("__transaction_state", 0)


class _ChangedMindError(Exception):
    pass


def _coordinator(cluster: Cluster):
    leader = cluster.newest_image.topics.by_name(_STATE[0]).partitions[0].leader
    return next(each for each in cluster.brokers if each.id == leader)


async def _move_coordinator(cluster: Cluster) -> None:
    """No connection breaks."""
    old = _coordinator(cluster)
    (new,) = [each for each in cluster.brokers if each is not old]
    async with cluster.client("client-1") as client:
        await Admin(client).alter_partition_reassignments({_STATE: [new.id, old.id]})
        await Admin(client).elect_leaders([_STATE])
    await until(lambda: _coordinator(cluster) is new, 30, "the coordinator has not moved")
    await trio.sleep(1)


def run(seed: int, *, moves: bool = False) -> None:
    """With `moves`, the coordinator leaves and returns before the next transaction, and moves within the last one."""

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, 60, "the cluster is not ready")
        replaced = {
            each: await cluster.network.at("client-0").connect(each.host, BROKER_PORT) for each in cluster.brokers
        }
        await trio.sleep(1)
        async with cluster.client("client-0") as client, Producer(client, transactional_id="bank") as producer:
            await Admin(client).create_topics([NewTopic("ledger", 1, 2)])
            async with producer.transaction():
                await producer.send("ledger", b"deposit", timestamp=1)
            first, (producer_id, epoch) = _coordinator(cluster), producer._batcher._identity
            late = EndTxnRequest(transactional_id="bank", producer_id=producer_id, producer_epoch=epoch, committed=True)
            if moves:
                await _move_coordinator(cluster)
                await _move_coordinator(cluster)
            with suppress(_ChangedMindError):
                async with producer.transaction():
                    await producer.send("ledger", b"debit", timestamp=1)
                    replaced[first].send_nowait(encode_request(7, "late", late, 3))
                    await trio.sleep(1)
                    await _check(cluster, [b"deposit"])
                    raise _ChangedMindError
            async with producer.transaction():
                await producer.send("ledger", b"refund", timestamp=1)
                if moves:
                    await _move_coordinator(cluster)
            await trio.sleep(1)
            await _check(cluster, [b"deposit", b"refund"])

    with mock.patch.object(transactions, "_FEATURE", "a feature that no broker has"):
        play(seed, script, controllers=1, brokers=2, settings=_SETTINGS)


async def _check(cluster: Cluster, committed: list[bytes]) -> None:
    async with cluster.client("client-1") as client, Consumer(client, isolation_level="read_committed") as consumer:
        await consumer.assign({("ledger", 0): 0}, stop_at_end=True)
        if (found := [bytes(record.value) async for record in consumer]) != committed:
            raise Violation(f"the producer has committed {committed}, but a consumer reads {found}")
