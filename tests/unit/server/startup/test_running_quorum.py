"""A controller that has lost its disk does not become a voter again by being formatted."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from barnabas.net.memory import MemoryNetwork
from barnabas.net.transport import TlsError
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.messages.describe_cluster import DescribeClusterResponse
from barnabas.raft.checkpoint import FIRST
from barnabas.raft.log_view import EpochOffset
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.settings.settings import Settings
from barnabas.server.startup.running_quorum import refuse_to_revive_a_voter
from tests.support.raft.quorum_harness import Cell, Member


@pytest.fixture
def clock() -> MockClock:
    return MockClock(autojump_threshold=0)


def controller(node_id: int, servers: str = "node1:9093,node2:9093,node3:9093") -> Settings:
    return Settings.of(
        {
            "node.id": node_id,
            "process.roles": "controller",
            "controller.listener.names": "CONTROLLER",
            "listeners": "CONTROLLER://localhost:9093",
            "controller.quorum.bootstrap.servers": servers,
        }
    )


async def start(cell: Cell, *node_ids: int, registered: tuple[int, ...] = (), seconds: float = 0.0) -> None:
    """Start these controllers. They take some seconds to say that the `registered` ones have joined the quorum."""

    async def describe_cluster(request: Any) -> None:
        await trio.sleep(seconds)
        known = [DescribeClusterResponse.DescribeClusterBroker(broker_id=node) for node in registered]
        request.reply(DescribeClusterResponse(endpoint_type=2, brokers=known))

    await cell.start(*node_ids)
    for node_id in node_ids:
        cell.tables[node_id].register(ApiKey.DESCRIBE_CLUSTER, describe_cluster)


async def lead(cell: Cell) -> Member:
    """The leader, once it has committed something."""
    await cell.commit([b"x"])
    return await cell.elected()


async def refused(cell: Cell, settings: Settings, reason: str, log_end: EpochOffset = FIRST) -> None:
    with pytest.raises(NodeFailure, match=reason):
        await refuse_to_revive_a_voter(cell.network, settings, log_end)


async def test_a_voter_is_not_revived(tmp_path: Path, nursery: trio.Nursery, clock: MockClock) -> None:
    """KAFKA-14077: a wiped disk must not vote again."""
    cell = Cell(tmp_path, nursery)
    await start(cell, 1, 2, 3)
    leader = (await lead(cell)).key.id
    lost = next(node_id for node_id in (1, 2, 3) if node_id != leader)
    await cell.members[lost].crash()
    await refused(cell, controller(lost), f"node {lost} is a voter of the quorum that runs at node{leader}:9093")
    await refuse_to_revive_a_voter(cell.network, controller(4))
    nursery.cancel_scope.cancel()


async def test_the_leader_need_not_be_among_the_bootstrap_servers(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery)
    await start(cell, 1, 2, 3)
    leader = (await lead(cell)).key.id
    lost, other = (node_id for node_id in (1, 2, 3) if node_id != leader)
    await refused(cell, controller(lost, f"node{other}:9093"), f"node {lost} is a voter")
    nursery.cancel_scope.cancel()


@pytest.mark.parametrize("registered", [(1, 2), (1, 2, 3)])
async def test_a_controller_may_be_formatted_later_than_the_others(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock, registered: tuple[int, ...]
) -> None:
    """If it was never part of the quorum, nothing that is committed is only on its disk."""
    cell = Cell(tmp_path, nursery)
    await start(cell, 1, registered=registered)
    await refuse_to_revive_a_voter(cell.network, controller(2))  # the first waits for others, and has an empty log
    await start(cell, 2, registered=registered)
    await cell.elected()
    if 3 in registered:
        await refused(cell, controller(3), "node 3 is a voter")
    else:
        await refuse_to_revive_a_voter(cell.network, controller(3))
        assert cell.running[0].quorum.high_watermark or cell.running[1].quorum.high_watermark
    nursery.cancel_scope.cancel()


@pytest.mark.long
async def test_while_there_is_no_leader_nobody_knows(tmp_path: Path, nursery: trio.Nursery, clock: MockClock) -> None:
    """Controller 2 may have committed records with 1 that 3 lacks. With an empty disk it could make 3 the leader."""
    cell = Cell(tmp_path, nursery)
    await start(cell, 1, 2, 3)
    await lead(cell)
    for node_id in (1, 2):
        await cell.members[node_id].crash()
    end = cell.members[3].quorum.role.state.log.end
    began = trio.current_time()
    said: list[str] = []
    reason = "node3:9093 has metadata already, and its quorum has no leader now"
    with pytest.raises(NodeFailure, match=f"cannot find out .* {reason}"):
        await refuse_to_revive_a_voter(cell.network, controller(2), on_wait=said.append)
    assert 30 < trio.current_time() - began < 60
    assert said == [f"waiting to find out whether node 2 is a voter already: the controller at {reason}"]
    await refuse_to_revive_a_voter(cell.network, controller(2), log_end=end)  # restored from a backup, as 3 was
    epoch = cell.members[3].quorum.epoch
    await refuse_to_revive_a_voter(cell.network, controller(2), log_end=EpochOffset(epoch + 5, 1))
    assert cell.members[3].quorum.epoch == epoch
    nursery.cancel_scope.cancel()


async def test_a_quorum_gets_time_to_elect_a_leader_and_to_answer(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery)
    await start(cell, 1, 2, 3, registered=(1, 2, 3), seconds=10)
    leader = await lead(cell)
    await leader.crash()
    assert cell.leader() is None
    await refused(cell, controller(leader.key.id), f"node {leader.key.id} is a voter")
    nursery.cancel_scope.cancel()


async def test_a_cluster_can_be_made_while_nobody_runs(clock: MockClock) -> None:
    await refuse_to_revive_a_voter(MemoryNetwork(), controller(1))


async def test_a_quorum_that_refuses_this_node_may_know_it(clock: MockClock) -> None:
    class Distrusted(MemoryNetwork):
        async def connect(self, host: str, port: int) -> Any:
            raise TlsError("its certificate is not trusted")

    with pytest.raises(NodeFailure, match=r"cannot find out whether node 1 is a voter .* not trusted"):
        await refuse_to_revive_a_voter(Distrusted(), controller(1))
