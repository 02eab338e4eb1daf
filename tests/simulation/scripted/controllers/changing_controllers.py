"""Controllers come and go while brokers serve clients: the quorum grows and shrinks, disks are lost, controllers die in
the middle of a change, and snapshots take the place of the log.

`run` plays one history, drawn from a seed. What an operator does goes through the commands' own code. After each change
all nodes must agree on the voters, topics can be created, and no topic that was created is missing.
"""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.errors import ClientError
from barnabas.operations.voters import add_voter, remove_voter
from barnabas.raft.voters import VoterSet
from tests.simulation.scripted.script import Sends, play, until
from tests.simulation.world.anatomy import newest_image_of, quorum_of
from tests.simulation.world.cluster import CONTROLLER_PORT, Cluster, Node, Violation

_CHANGES: Final = 6
_TIMEOUT: Final = 30.0
_SILENCE: Final = 10.0
"""Seconds for which a partition may acknowledge nothing: controllers are not on the way of records."""
_SNAPSHOTS: Final = {"metadata.log.max.record.bytes.between.snapshots": 1, "metadata.max.retention.bytes": 0}


def run(seed: int) -> None:
    """Violation where the cluster does not get over a change, or forgets a topic."""
    rng = random.Random(f"{seed}/changing controllers")
    joins = rng.random() < 0.4
    settings = {"controller.quorum.auto.join.enable": joins, **(_SNAPSHOTS if rng.random() < 0.5 else {})}

    async def script(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, _TIMEOUT, "the cluster is not ready")
        sends = Sends("t", 2, 2)
        cluster.nursery.start_soon(sends.run, cluster)
        await until(lambda: sends.all_arrived, _TIMEOUT, "nothing was acknowledged")
        async with cluster.client("client-1") as client:
            await _History(cluster, rng, Admin(client), joins=joins).play()
        if min(sends.last.values()) < trio.current_time() - _SILENCE:
            raise Violation(f"clients are not served while controllers change: {sends.last}")

    play(seed, script, controllers=rng.choice([1, 3]), brokers=2, spares=2, settings=settings)


class _History:
    def __init__(self, cluster: Cluster, rng: random.Random, admin: Admin, *, joins: bool) -> None:
        self._cluster = cluster
        self._rng = rng
        self._admin = admin
        self._joins = joins
        """Whether controllers become voters by themselves."""
        self._topics = 0

    async def play(self) -> None:
        for _ in range(_CHANGES):
            await self._change()
            await until(self._is_agreed, _TIMEOUT, f"no agreement on the voters: {self._known()}")
            await self._create_topic()
        names = {f"topic-{number}" for number in range(self._topics)}
        for node in self._cluster.nodes:
            await until(partial(self._knows, node, names), _TIMEOUT, f"{node} does not know all topics")
        await self._restart_leader()

    async def _restart_leader(self) -> None:
        """A forgotten vote seldom gives two leaders, because a restarted candidate takes its epoch from the clock."""

        def has_committed() -> bool:
            node = self._cluster.active_controller()
            return node is not None and quorum_of(node).high_watermark is not None

        await until(has_committed, _TIMEOUT, "no controller is active")
        leader = self._cluster.active_controller()
        epoch = quorum_of(leader).epoch
        await leader.kill()
        leader.start()
        await until(self._is_agreed, _TIMEOUT, f"no agreement on the voters after the restart of {leader}")
        if quorum_of(leader)._node._persisted.epoch < epoch:
            raise Violation(f"{leader} has forgotten its vote in epoch {epoch}")

    async def _change(self) -> None:
        voters = self._known()
        node = self._rng.choice(self._cluster.controllers)
        if not self._has_vote(node):
            await self._add(node)
        elif len(voters) > 2 and self._rng.random() < 0.5:
            await self._replace(node)
        elif len(voters) > 1 and not self._joins:
            await self._insist(
                lambda: remove_voter(self._admin, node.id, _TIMEOUT), lambda: self._known().get(node.id) is None
            )

    async def _add(self, node: Node) -> None:
        address = f"{node.host}:{CONTROLLER_PORT}"
        if self._joins:
            await until(lambda: self._has_vote(node), _TIMEOUT, f"{node} does not join")
        else:
            await self._insist(lambda: add_voter(self._admin, node.id, address, _TIMEOUT), lambda: self._has_vote(node))

    async def _replace(self, node: Node) -> None:
        """The controller comes back with an empty disk, and gets its vote again."""
        await node.kill()
        node.replace_disks(*node.platters)
        await trio.sleep(self._rng.choice([0.0, 0.5, 4.0]))
        node.start()
        await until(self._cluster.is_ready, _TIMEOUT, f"not ready though {node} has a new disk")
        await self._add(node)

    async def _insist(self, change: Callable[[], Awaitable[str]], is_done: Callable[[], bool]) -> None:
        """Makes a change, while a controller may die. Its answer may be lost then, and so the operator looks and tries
        again.
        """
        self._cluster.nursery.start_soon(self._disturb)
        end = trio.current_time() + _TIMEOUT
        while not is_done():
            try:
                await change()
            except ClientError as error:
                if trio.current_time() > end:
                    raise Violation(f"a change is refused: {error}") from error
                await trio.sleep(0.2)

    async def _disturb(self) -> None:
        if self._rng.random() < 0.5:
            await trio.sleep(self._rng.choice([0.0, 0.01, 0.1, 0.5]))
            node = self._rng.choice(self._cluster.controllers)
            if node.handle is not None:
                await node.kill()
                await trio.sleep(self._rng.choice([0.0, 0.3, 1.0]))
                node.start()

    async def _create_topic(self) -> None:
        name = f"topic-{self._topics}"
        self._topics += 1
        (outcome,) = (await self._admin.create_topics([NewTopic(name, 1, 1)])).values()
        if isinstance(outcome, Exception):
            raise Violation(f"{name} cannot be created: {outcome}")

    @staticmethod
    def _knows(node: Node, names: set[str]) -> bool:
        return node.handle is not None and names <= {topic.name for topic in newest_image_of(node).topics}

    # The voters

    def _known(self) -> VoterSet:
        """Those that the active controller knows; empty while there is none."""
        leader = self._cluster.active_controller()
        return VoterSet() if leader is None else quorum_of(leader).voters

    def _has_vote(self, node: Node) -> bool:
        return node.handle is not None and quorum_of(node).identity.key in self._known()

    def _is_agreed(self) -> bool:
        """Whether every controller runs, and knows the same voters as the active one."""
        known = self._known()
        controllers = self._cluster.controllers
        return len(known) > 0 and all(
            node.handle is not None and node.handle.ready() and quorum_of(node).voters == known for node in controllers
        )
