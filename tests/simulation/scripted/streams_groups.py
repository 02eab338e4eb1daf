"""The threads of a Kafka Streams application come, go and crash, while nodes and the network fail.

- No task is active on two threads, and no process has two copies of a task. This is checked by what the coordinators
  record, and by what the threads believe. A thread believes in its tasks until its session may have ended.
- When all has healed, the internal topics exist, every task runs with its standby, and all threads know the endpoints.
- A new coordinator replays the same group.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

import trio

from barnabas.client.admin import Admin, NewTopic
from barnabas.client.coordinator import COORDINATOR_MOVED, Coordinator, CoordinatorKind
from barnabas.client.errors import ClientError
from barnabas.client.network.connection import ConnectionLost
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.streams_group_heartbeat import (
    StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse,
)
from barnabas.replicated.groups.streams.group import StreamsGroup
from tests.simulation.faults.schedule import Nemesis, Plan
from tests.simulation.scripted.script import play, until
from tests.simulation.world.anatomy import groups_of
from tests.simulation.world.cluster import Cluster, Node, Violation
from tests.support.coordinators.streams_threads import (
    StreamThread,
    check_group,
    check_holders,
    durable_state,
    part,
    topology,
)

_GROUP: Final = "app"
_SESSION: Final = 4.0
_HEARTBEAT: Final = 0.4
_SETTINGS: Final[dict[str, object]] = {
    "broker.session.timeout.ms": 2000,
    "broker.heartbeat.interval.ms": 500,
    "offsets.topic.num.partitions": 1,
    "min.insync.replicas": 2,
    "default.replication.factor": 3,
    "group.streams.min.session.timeout.ms": 1,
    "group.streams.session.timeout.ms": int(_SESSION * 1000),
    "group.streams.min.heartbeat.interval.ms": 1,
    "group.streams.heartbeat.interval.ms": int(_HEARTBEAT * 1000),
    "group.streams.initial.rebalance.delay.ms": 500,
    "group.streams.assignment.interval.ms": 200,
    "group.streams.num.standby.replicas": 1,
}
_FAULTS: Final = ("process crash", "orderly stop", "partition", "one-way partition", "lost connections")
_TOPOLOGY: Final = topology(part("0", "in", writes=["by-key"]), part("1", reads=["by-key"], stores=["changelog"]))
_PARTITIONS: Final = 4
_PROCESSES: Final = 3
_THREADS: Final = 2
_SECONDS: Final = 25.0
_TIMEOUT: Final = 90.0
_EXPECTED: Final = frozenset(
    {
        ErrorCode.NONE,
        ErrorCode.FENCED_MEMBER_EPOCH,
        ErrorCode.UNKNOWN_MEMBER_ID,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        *COORDINATOR_MOVED,
    }
)


def run_seed(seed: int) -> None:
    """Violation if a promise of the module's text is broken."""

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        async with cluster.client("client-0") as client:
            await Admin(client).create_topics([NewTopic("in", _PARTITIONS, 3)])
        application = _Application(cluster)
        nemesis = Nemesis(cluster, Plan(_FAULTS, 3.0, 1.5, synced=False))
        cluster.nursery.start_soon(nemesis.run)
        async with trio.open_nursery() as nursery:
            for slot in range(_PROCESSES * _THREADS):
                nursery.start_soon(application.lives, slot, random.Random(f"{seed}/streams/{slot}"))
            await trio.sleep(_SECONDS)
            await nemesis.heal()
            await nemesis.repair()
            application.is_calm = True
            await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready again")
            await until(application.is_settled, _TIMEOUT, "the application has not settled")
            await _check_replay(cluster)
            nursery.cancel_scope.cancel()

    play(seed, script, controllers=3, brokers=3, settings=_SETTINGS)


class _Application:
    def __init__(self, cluster: Cluster) -> None:
        self.is_calm = False
        self._cluster = cluster
        self._threads: dict[int, StreamThread] = {}
        self._sure_until: dict[int, float] = {}

    async def lives(self, slot: int, rng: random.Random) -> None:
        """One thread after another. Each ends by leaving or by a crash."""
        process = slot // _THREADS
        about: dict[str, Any] = {
            "process_id": f"p{process}",
            "rebalance_timeout_ms": 600_000,
            "user_endpoint": StreamsGroupHeartbeatRequest.Endpoint(host="h", port=process),
        }
        async with self._cluster.client(f"client-{process % 2}") as client:
            coordinator = Coordinator(client, CoordinatorKind.GROUP, _GROUP)
            while True:
                await trio.sleep(rng.uniform(0, 3))
                thread = self._threads[slot] = StreamThread(_GROUP, f"{slot}-{rng.random():.6f}", _TOPOLOGY, **about)
                ends = trio.current_time() + rng.uniform(2, 20)
                while self.is_calm or trio.current_time() < ends:
                    if not await self._beat(slot, thread, coordinator, rng):
                        break
                del self._threads[slot]
                if rng.random() < 0.7:
                    await _ask(coordinator, thread.request(member_epoch=-1, topology=None))

    async def _beat(self, slot: int, thread: StreamThread, coordinator: Coordinator, rng: random.Random) -> bool:
        """Returns False if a join may still be on its way. Arriving late, it would say that the thread has no tasks."""
        sent = trio.current_time()
        answer = await _ask(coordinator, thread.request())
        if answer is None and thread.epoch == 0:
            return False
        if answer is not None and answer.active_tasks is not None and rng.random() < 0.25:
            answer = None
        thread.hear(answer)
        if answer is not None and not answer.error_code:
            self._sure_until[slot] = sent + _SESSION
        if rng.random() < 0.6:
            thread.catch_up()
        self._check()
        await trio.sleep(rng.uniform(0.5, 1) * _HEARTBEAT)
        return True

    def _check(self) -> None:
        now = trio.current_time()
        sure = [thread for slot, thread in self._threads.items() if self._sure_until.get(slot, 0) > now]
        with _violating("the threads"):
            check_holders((thread.process_id, thread.running) for thread in sure)
        for node, group in _coordinated(self._cluster):
            with _violating(str(node)):
                check_group(group)

    def is_settled(self) -> bool:
        threads = self._threads.values()
        states = [(group.state_name, len(group.members)) for _, group in _coordinated(self._cluster)]
        running = [sum(len(getattr(thread.running, role)) for thread in threads) for role in ("active", "standby")]
        known = {sum(len(t.partitions) for at in thread.endpoints for t in at.active_partitions) for thread in threads}
        return (
            states == [("Stable", len(threads))]
            and {len(thread.endpoints) for thread in threads} == {_PROCESSES * _THREADS}
            and running == [2 * _PARTITIONS, _PARTITIONS]
            and known == {2 * _PARTITIONS}
        )


async def _ask(coordinator: Coordinator, request: StreamsGroupHeartbeatRequest) -> StreamsGroupHeartbeatResponse | None:
    with suppress(ClientError, ConnectionLost):
        answer = await coordinator.request(request, StreamsGroupHeartbeatResponse, timeout_seconds=2.0)
        if answer.error_code in COORDINATOR_MOVED:
            coordinator.forget()
        is_early_leave = answer.error_code == ErrorCode.GROUP_ID_NOT_FOUND and request.member_epoch < 0
        if answer.error_code not in _EXPECTED and not is_early_leave:
            raise Violation(f"{request.member_id} gets {ErrorCode.of(answer.error_code).name}: {answer.error_message}")
        return answer
    return None


def _coordinated(cluster: Cluster) -> list[tuple[Node, StreamsGroup]]:
    return [
        (node, group)
        for node in cluster.brokers
        if node.handle is not None
        for shard in groups_of(node).shards()
        if isinstance(group := shard.machine.groups.get(_GROUP), StreamsGroup)
    ]


async def _check_replay(cluster: Cluster) -> None:
    await trio.sleep(2 * _HEARTBEAT)
    await until(lambda: len(_coordinated(cluster)) == 1, _TIMEOUT, "the group has no single coordinator")
    [(node, group)] = _coordinated(cluster)
    before = durable_state(group)
    await node.kill()
    await until(lambda: any(other is not node for other, _ in _coordinated(cluster)), _TIMEOUT, "nobody takes over")
    after = next(durable_state(group) for other, group in _coordinated(cluster) if other is not node)
    if after != before:
        raise Violation(f"the group was {before}, and is replayed as {after}")


@contextmanager
def _violating(who: str) -> Iterator[None]:
    try:
        yield
    except AssertionError as broken:
        raise Violation(f"{who}: {broken}") from None
