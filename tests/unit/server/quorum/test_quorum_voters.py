"""Controllers that come and go, over the network: AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter (KIP-853)."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
import trio
from trio.testing import MockClock

from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.add_raft_voter import AddRaftVoterRequest, AddRaftVoterResponse
from barnabas.protocol.messages.remove_raft_voter import RemoveRaftVoterRequest, RemoveRaftVoterResponse
from barnabas.protocol.messages.update_raft_voter import UpdateRaftVoterRequest, UpdateRaftVoterResponse
from barnabas.raft.config import RaftConfig
from barnabas.raft.voters import ReplicaKey, VoterEndpoint
from tests.support.raft.quorum_harness import CLUSTER_ID, LISTENER, PORT, Cell, Member, replica

NONE, TIMED_OUT = ErrorCode.NONE, ErrorCode.REQUEST_TIMED_OUT


@pytest.fixture
def clock() -> MockClock:
    return MockClock(autojump_threshold=0)


def addition(member: Member, *, listener: str = LISTENER, cluster_id: str | None = CLUSTER_ID) -> AddRaftVoterRequest:
    return AddRaftVoterRequest(
        cluster_id=cluster_id,
        timeout_ms=10_000,
        voter_id=member.key.id,
        voter_directory_id=member.key.directory_id,
        listeners=[AddRaftVoterRequest.Listener(name=listener, host=member.host, port=PORT)],
    )


async def add(cell: Cell, request: AddRaftVoterRequest) -> tuple[ErrorCode, str]:
    leader = await cell.elected()
    response = await (await cell.client(leader.key.id)).request(request)
    assert isinstance(response, AddRaftVoterResponse)
    return ErrorCode.of(response.error_code), response.error_message or ""


async def remove(cell: Cell, key: ReplicaKey, cluster_id: str | None = None) -> tuple[ErrorCode, str]:
    leader = await cell.elected()
    request = RemoveRaftVoterRequest(cluster_id=cluster_id, voter_id=key.id, voter_directory_id=key.directory_id)
    response = await (await cell.client(leader.key.id)).request(request)
    assert isinstance(response, RemoveRaftVoterResponse)
    return ErrorCode.of(response.error_code), response.error_message or ""


async def voters_are(cell: Cell, *node_ids: int) -> None:
    """Wait until all know these voters."""
    await cell.wait_for(
        lambda: all([voter.id for voter in member.quorum.voters.voters] == [*node_ids] for member in cell.running)
    )


async def test_one_controller_becomes_three_and_five_and_three_again(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=1, spares=4)
    await cell.start()
    written = 0

    async def load() -> None:
        nonlocal written
        while True:
            written += 1
            await cell.commit([b"%d" % written])
            await trio.sleep(0.05)

    async with trio.open_nursery() as under_load:
        under_load.start_soon(load)
        for node_id in (2, 3, 4, 5):
            await cell.wait_for(lambda i=node_id: cell.members[i].quorum.high_watermark)
            await trio.sleep(0.2)
            assert await add(cell, addition(cell.members[node_id])) == (NONE, "")
        await voters_are(cell, 1, 2, 3, 4, 5)
        leader = await cell.elected()
        for key in (leader.key, replica(2) if leader.key.id != 2 else replica(3)):
            await trio.sleep(0.2)
            assert await remove(cell, key) == (NONE, "")
            await cell.wait_for(lambda key=key: cell.leader() is not None and cell.leader() is not cell.members[key.id])
        under_load.cancel_scope.cancel()
    assert len((await cell.elected()).quorum.voters) == 3
    assert written > 10
    await cell.commit([b"the end"])
    found = [member.records for member in cell.members.values()]
    assert found == [found[0]] * 5
    assert len(found[0]) >= written - 1


async def test_a_change_is_refused_with_its_reason(tmp_path: Path, nursery: trio.Nursery, clock: MockClock) -> None:
    cell = Cell(tmp_path, nursery, voters=3, brokers=1, spares=1)
    await cell.start(1, 2, 3)
    await cell.commit([b"x"])
    spare = cell.members[5]
    for request, error, reason in (
        (addition(spare, cluster_id="the-village"), ErrorCode.INCONSISTENT_CLUSTER_ID, ""),
        (addition(spare, listener="OTHER"), ErrorCode.INVALID_REQUEST, "no endpoint for the listener CONTROLLER"),
        (addition(cell.members[2]), ErrorCode.DUPLICATE_VOTER, "already in the voter set"),
        (addition(spare), TIMED_OUT, "does not answer at node5:9093"),
    ):
        found = await add(cell, request)
        assert found[0] == error
        assert reason in found[1]
    found = await remove(cell, replica(2, disk=7))
    assert found[0] == ErrorCode.VOTER_NOT_FOUND
    assert (await remove(cell, ReplicaKey(2)))[0] == ErrorCode.INVALID_REQUEST
    broker = addition(cell.members[4])
    broker.listeners[0].host = "node2"
    assert (await add(cell, broker))[0] == TIMED_OUT, "another node answers there"


async def test_a_request_is_answered_when_its_time_is_over(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=3, spares=1)
    await cell.start()
    await cell.commit([b"x"])
    leader, request = await cell.elected(), addition(cell.members[4])
    request.timeout_ms = 0
    error, reason = await add(cell, request)
    assert (error, "has not answered yet" in reason) == (TIMED_OUT, True)
    await cell.wait_for(lambda: cell.members[4].quorum.high_watermark)
    await trio.sleep(0.2)
    for member in [*cell.running]:
        if member not in (leader, cell.members[4]):
            await member.crash()  # a moment ago they had the whole log, so the new voters are written
    request.timeout_ms, began = 300, trio.current_time()
    error, reason = await add(cell, request)
    assert (error, reason) == (TIMED_OUT, "The new voter is in a voter set that is not committed yet.")
    assert trio.current_time() - began == pytest.approx(0.3, abs=0.1)
    assert leader.quorum.voters.get(4) is not None


async def test_a_majority_is_never_given_away(tmp_path: Path, nursery: trio.Nursery, clock: MockClock) -> None:
    cell = Cell(tmp_path, nursery, voters=3)
    await cell.start()
    await cell.commit([b"x"])
    leader = await cell.elected()
    dead, alive = (member for member in cell.members.values() if member is not leader)
    await dead.crash()
    await trio.sleep(4.0)
    error, reason = await remove(cell, alive.key)
    assert error == TIMED_OUT
    assert "would have no majority" in reason
    assert await remove(cell, dead.key) == (NONE, "")
    await cell.commit([b"y"])


async def test_only_the_leader_changes_voters(tmp_path: Path, nursery: trio.Nursery, clock: MockClock) -> None:
    cell = Cell(tmp_path, nursery, voters=2)
    await cell.start()
    await cell.commit([b"x"])
    leader = await cell.elected()
    other = next(member for member in cell.members.values() if member is not leader)
    client = await cell.client(other.key.id)
    removal = RemoveRaftVoterRequest(cluster_id=None, voter_id=other.key.id, voter_directory_id=other.key.directory_id)
    assert (await client.request(removal)).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    update = UpdateRaftVoterRequest(
        cluster_id=None, current_leader_epoch=leader.quorum.epoch - 1, voter_id=other.key.id
    )
    answer = await client.request(update)
    assert isinstance(answer, UpdateRaftVoterResponse)
    assert answer.error_code == ErrorCode.FENCED_LEADER_EPOCH
    assert (answer.current_leader.leader_id, answer.current_leader.host) == (leader.key.id, leader.host)


async def test_an_empty_controller_takes_the_place_of_the_one_before(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=3, config=RaftConfig(auto_join=True))
    await cell.start()
    await cell.commit([b"x"])
    lost = cell.members[3]
    await lost.crash()
    shutil.rmtree(lost.directory)
    lost.key = replica(3, disk=2)
    cell.format(lost)
    await lost.start()
    await cell.wait_for(lambda: lost.key in cell.members[1].quorum.voters, within=10.0)
    await voters_are(cell, 1, 2, 3)
    await cell.commit([b"y"])


async def test_a_controller_that_moved_is_known_at_its_new_address(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=3)
    await cell.start()
    await cell.commit([b"x"])
    moved = next(member for member in cell.members.values() if member is not cell.leader())
    await moved.crash()
    moved.host = "elsewhere"
    await moved.start()

    def is_known() -> bool:
        known = [member.quorum.voters.get(moved.key.id) for member in cell.members.values()]
        return all(voter is not None and voter.endpoints[0].host == "elsewhere" for voter in known)

    await cell.wait_for(is_known)


async def test_controllers_that_moved_together_find_each_other_by_their_bootstrap_servers(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=5)
    await cell.start()
    await cell.commit([b"x"])
    members = [*cell.members.values()]
    for member in members:
        await member.crash()
    for member in members:
        member.host = f"new{6 - member.key.id}"
    cell.bootstrap = tuple(VoterEndpoint(LISTENER, member.host, PORT) for member in members)
    await cell.start()
    await cell.commit([b"y"])

    def is_known() -> bool:
        known = [member.quorum.voters.voters for member in members]
        return all(voter.endpoints[0].host == cell.members[voter.id].host for voters in known for voter in voters)

    await cell.wait_for(is_known)


async def test_a_voter_that_has_long_been_alone_keeps_leading_when_it_adds_another(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=1, spares=1)
    await cell.start()
    epoch = (await cell.elected()).quorum.epoch
    await trio.sleep(10.0)
    assert await add(cell, addition(cell.members[2])) == (NONE, "")
    await trio.sleep(10.0)
    assert (await cell.elected()).quorum.epoch == epoch


async def test_listed_newcomers_ask_for_a_vote_only_once(
    tmp_path: Path, nursery: trio.Nursery, clock: MockClock
) -> None:
    cell = Cell(tmp_path, nursery, voters=1, spares=2, config=RaftConfig(joins_once=True))
    await cell.start()
    await cell.wait_for(lambda: all(len(each.quorum.voters) == 3 for each in cell.members.values()), within=20.0)
    await trio.sleep(1.0)
    assert await remove(cell, cell.members[3].key) == (NONE, "")
    await trio.sleep(10.0)
    assert len((await cell.elected()).quorum.voters) == 2
