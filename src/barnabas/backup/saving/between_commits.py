"""Reads from a cluster between two commits, so that each transaction is whole in what was read, or still open.

Barnabas holds its commits for that (`broker/transactions/commit_hold.py`). Apache Kafka and release 0.6 cannot, so
there a reading is repeated until no transaction has changed during it.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping
from typing import Final, Generic, TypeVar

import trio

from barnabas.client.admin.concurrency import for_each
from barnabas.client.admin.transactions import describe_producers, list_transactions
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError, TimedOut, check, successes
from barnabas.client.metadata import metadata_request
from barnabas.client.network.connection import ConnectionLost
from barnabas.client.offsets import OffsetSpec, ask_for_offsets, required_offsets
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.hold_commits import HoldCommitsRequest, HoldCommitsResponse
from barnabas.protocol.messages.metadata import MetadataResponse
from barnabas.protocol.types import TopicPartition

T = TypeVar("T")

OFFSETS_TOPIC: Final = "__consumer_offsets"
TRANSACTIONS_TOPIC: Final = "__transaction_state"
PAUSES: Final = (0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4)
"""Seconds between two holds. Together they outlast the failover of a broker."""
QUIET_SECONDS: Final = 15.0
"""How long a run looks for a gap between commits that it cannot hold."""
_REFUSED: Final = (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
_QUIET_PAUSE: Final = 0.02
_LEAST_QUIET_TRIES: Final = 5
_TIMEOUT: Final = 5.0
"""Seconds to wait for one broker. By then the holds of the others are long over."""


class _Disturbed(Exception):
    """A commit may have been under way during the reading."""


async def read_between_commits(
    cluster: Cluster, partitions: Collection[TopicPartition], read: Callable[[], Awaitable[T]]
) -> tuple[T, str]:
    """The last result of `read`, which may look at these partitions and at groups' offsets.

    Also returns why a commit may have been under way during it, or an empty string.
    """
    reader = _Reader(cluster, partitions, read)
    deadline, pauses = trio.current_time() + QUIET_SECONDS, iter(PAUSES)
    tries = 0
    while True:
        began, tries = trio.current_time(), tries + 1
        try:
            return await reader.once(), ""
        except (_Disturbed, ClientError, ConnectionLost) as error:
            why = str(error)
            if isinstance(error, BrokerError) and error.code in _REFUSED:
                break
        if reader.has_asked_to_hold:
            if (pause := next(pauses, None)) is None:
                break
            await trio.sleep(max(pause, min(trio.current_time() - began, _TIMEOUT)))  # the brokers rest that long
        elif tries < _LEAST_QUIET_TRIES or trio.current_time() < deadline:
            await trio.sleep(_QUIET_PAUSE)
        else:
            break
    return await read(), f"its run found no moment between two commits ({why})"


async def has_transactions(cluster: Cluster) -> bool:
    """Whether a producer has ever used a transactional id."""
    log = (await cluster.refresh([TRANSACTIONS_TOPIC])).topics[TRANSACTIONS_TOPIC]
    return log.error != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


class _Reader(Generic[T]):
    def __init__(
        self, cluster: Cluster, partitions: Collection[TopicPartition], read: Callable[[], Awaitable[T]]
    ) -> None:
        self._cluster, self._partitions, self._read = cluster, partitions, read
        self.has_asked_to_hold = False
        """Whether the last try did."""

    async def once(self) -> T:
        """Raises _Disturbed, ClientError or ConnectionLost."""
        cluster, self.has_asked_to_hold = self._cluster, False
        if not await has_transactions(cluster):
            result = await self._read()
            if await has_transactions(cluster):
                raise _Disturbed("the cluster's first transaction began")
            return result
        view = await cluster.refresh({TRANSACTIONS_TOPIC, OFFSETS_TOPIC, *(name for name, _ in self._partitions)})
        check(view.topics[TRANSACTIONS_TOPIC].error, f"topic {TRANSACTIONS_TOPIC}")
        nodes, coordinators = dict(view.nodes), set(view.topics[TRANSACTIONS_TOPIC].partitions)
        connections = [await cluster.to(node) for node in nodes.values()]
        if all(each.versions_of(ApiKey.HOLD_COMMITS) for each in connections):
            self.has_asked_to_hold = True
            result = await self._during_a_hold(nodes.keys(), coordinators)
        else:
            result = await self._during_a_gap(coordinators)
        await self._check_brokers(nodes.keys())
        return result

    async def _check_brokers(self, brokers: Collection[int]) -> None:
        """A broker that is cut off from the controller still responds, with old ends and offsets."""

        async def known_to(broker: int) -> set[int]:
            response = await self._cluster.ask(metadata_request([]), MetadataResponse, broker=broker)
            return {each.node_id for each in response.brokers}

        views = [set(self._cluster.view.nodes), *successes(await _ask_all(brokers, known_to)).values()]
        if any(each != set(brokers) for each in views):
            raise _Disturbed("a broker has joined or left the cluster")

    async def _during_a_hold(self, brokers: Collection[int], coordinators: set[int]) -> T:
        async def ask(broker: int, release: int = 0) -> HoldCommitsResponse:
            response = await self._cluster.ask(HoldCommitsRequest(release=release), HoldCommitsResponse, broker=broker)
            check(response.error_code, f"the hold on the commits of broker {broker}")
            return response

        responses = await _ask_all(brokers, ask)
        holds = {broker: each.hold for broker, each in responses.items() if not isinstance(each, ClientError)}
        try:
            if offline := coordinators.difference(*(each.coordinators for each in successes(responses).values())):
                raise _Disturbed(f"{TRANSACTIONS_TOPIC}-{min(offline)} has no coordinator")
            result = await self._read()
        finally:
            released = await _ask_all(holds, lambda broker: ask(broker, holds[broker]))
        successes(released)
        return result

    async def _during_a_gap(self, coordinators: set[int]) -> T:
        """A commit that is decided meanwhile moves the end of the coordinators' log.

        One that was decided before may lack markers. It is then still open in some partition, though not ongoing.
        Or a marker is not replicated yet. Apache Kafka's leader has closed the transaction then, but its coordinator
        has not.
        """
        log = [(TRANSACTIONS_TOPIC, number) for number in coordinators]
        before = await self._ends(log)
        view = self._cluster.view
        existing = [tp for tp in self._partitions if view.has_partitions(tp[0])]
        ends = await self._ends([*existing, *((OFFSETS_TOPIC, it) for it in view.topics[OFFSETS_TOPIC].partitions)])
        stable = await self._ends(ends, read_committed=True)
        unstable = [tp for tp in ends if stable[tp] < ends[tp]]
        opened = await self._open_transactions(unstable)
        result = await self._read()
        if producers := {producer for _, producer, _ in opened}:
            listed = await list_transactions(self._cluster, producer_ids=producers)
            if unknown := producers - {each.producer_id for each in listed}:
                raise _Disturbed(f"the transaction of producer {min(unknown)} hangs, or this user may not describe it")
            is_ending = any(each.state != "Ongoing" for each in listed)
            if is_ending or not opened <= await self._open_transactions(unstable):
                raise _Disturbed("transactions ended during each try")
        if unstable and await list_transactions(self._cluster, states=["PrepareCommit"]):
            raise _Disturbed("transactions ended during each try")
        if await self._ends(log) != before:
            raise _Disturbed("transactions began or ended during each try")
        return result

    async def _ends(
        self, partitions: Collection[TopicPartition], *, read_committed: bool = False
    ) -> dict[TopicPartition, int]:
        wanted: dict[TopicPartition, OffsetSpec] = dict.fromkeys(partitions, "latest")
        return required_offsets(await ask_for_offsets(self._cluster, wanted, read_committed=read_committed))

    async def _open_transactions(self, partitions: Collection[TopicPartition]) -> set[tuple[TopicPartition, int, int]]:
        """Each as its partition, its producer and its first offset."""
        return {
            (tp, each.producer_id, each.transaction_start)
            for tp, producers in successes(await describe_producers(self._cluster, partitions)).items()
            for each in producers
            if each.transaction_start is not None
        }


async def _ask_all(brokers: Collection[int], ask: Callable[[int], Awaitable[T]]) -> Mapping[int, T | ClientError]:
    async def patiently(broker: int) -> T:
        with trio.move_on_after(_TIMEOUT):
            return await ask(broker)
        raise TimedOut(f"broker {broker} does not respond")

    return await for_each(brokers, patiently)
