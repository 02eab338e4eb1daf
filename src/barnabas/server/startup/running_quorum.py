"""Looks for a running quorum before a controller's directory is formatted or restored, or a corrupt log is given up.

Suppose that controller 2 of three has lost its disk. If it came back with a vote and an empty log, it could elect
controller 3, which may lack records that 1 and 2 have committed (KAFKA-14077). So the leader is asked whether it relies
on this node. While no leader is known, the running controllers are asked whether they would vote for a log like the new
one. In a new cluster they would, because their own logs are empty too.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from enum import Enum, auto
from typing import Final, NamedTuple

import trio

from barnabas.client.errors import AuthenticationFailed
from barnabas.client.network.connection import CannotConnect, ClientConnection, ConnectionLost, connect
from barnabas.net.transport import Network
from barnabas.protocol.errors import ErrorCode, RemoteProtocolError, WireError
from barnabas.protocol.messages.describe_cluster import DescribeClusterRequest, DescribeClusterResponse
from barnabas.protocol.messages.describe_quorum import DescribeQuorumRequest, DescribeQuorumResponse
from barnabas.protocol.types import ZERO_UUID, uuid_text
from barnabas.raft.checkpoint import FIRST
from barnabas.raft.log_view import EpochOffset
from barnabas.raft.messages import VoteRequest, VoteResponse
from barnabas.raft.voters import ReplicaKey, VoterEndpoint
from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import get_logger
from barnabas.runtime.settings.settings import Settings
from barnabas.server.listeners.node_connections import network_to
from barnabas.server.quorum.config import bootstrap_servers
from barnabas.server.quorum.metadata_log import METADATA_TOPIC
from barnabas.server.quorum.wire import request_to_wire, response_from_wire
from barnabas.server.startup.format import controller_listener

log = get_logger(__name__)

_PROBE_SECONDS: Final = 2.0
_RESPONSE_SECONDS: Final = 30.0
_PAUSE_SECONDS: Final = 0.2
_CONTROLLERS: Final = 2
"""The endpoint type for controllers in DescribeCluster."""
_NOBODY: Final = ReplicaKey((1 << 31) - 1)
"""A candidate that no voter set has. The others may know this node with another directory, and refuse it for that."""


class _Verdict(Enum):
    """A server's verdict on whether this node may become a voter."""

    DOWN = auto()
    NO_QUORUM = auto()
    """It runs, and has no more metadata than this node."""
    YES = auto()
    NO_VOTER = auto()
    """Yes, but the quorum must add it first."""
    REMOVED = auto()
    """As NO_VOTER, but this node has been a controller of the cluster before."""
    VOTER = auto()
    """No: the quorum relies on this node's earlier directory."""
    NO = auto()
    UNKNOWN = auto()
    """There is a quorum, but no leader that has committed anything yet."""


_OF_A_LEADER: Final = {_Verdict.YES, _Verdict.NO_VOTER, _Verdict.REMOVED, _Verdict.VOTER}


class _ProbeResult(NamedTuple):
    verdict: _Verdict
    reason: str = ""
    leader: VoterEndpoint | None = None
    """The leader to ask instead."""
    advice: str = ""
    """What follows the reason if the node was to be formatted."""


async def refuse_to_revive_a_voter(
    network: Network,
    settings: Settings,
    log_end: EpochOffset = FIRST,
    on_wait: Callable[[str], object] = log.info,
    *,
    is_restore: bool = False,
) -> bool:
    """Raise NodeFailure if this node would become a first voter of a cluster whose quorum is already running, unless
    that quorum has never relied on it. `log_end` is the end of the node's new log. Returns whether a quorum runs
    that does not have this node among its voters.

    Asks the quorum's bootstrap servers. If a server accepts no connection within two seconds, it counts as not running,
    as in a new cluster. If it accepts one, it gets time to respond, and the quorum gets time to elect a leader.
    `on_wait` is called with the reason if that takes more than a few seconds. With `is_restore`, the error has no
    advice on formatting.
    """
    verdicts = await _ask_all(network, settings, log_end, on_wait)
    if refusal := verdicts.get(_Verdict.VOTER):
        raise NodeFailure(refusal.reason + ("" if is_restore else refusal.advice))
    return _Verdict.NO_VOTER in verdicts or _Verdict.REMOVED in verdicts


class Beginning(Enum):
    """How a controller with an empty disk begins."""

    FOUNDER = auto()
    NEWCOMER = auto()
    """It asks a running quorum for its first vote."""
    OBSERVER = auto()
    """With a new directory id, and without a vote."""


async def beginning_of(network: Network, settings: Settings, *, is_first: bool) -> Beginning:
    """For a controller that can rejoin. It is a founder only if another controller shows that the cluster is new.

    Silence shows nothing, but in a new cluster one controller has to start before the others. So the first of the
    listed voters starts as an observer. The others see its empty log and found the cluster, which it then rejoins.
    """
    has_told = False
    while (verdicts := set(await _ask_all(network, settings, FIRST, log.info))) == {_Verdict.DOWN}:
        if is_first:
            return Beginning.OBSERVER
        if not has_told:
            log.info("waiting for another controller, to find out whether the cluster is new")
            has_told = True
        await trio.sleep(_PAUSE_SECONDS)
    if _Verdict.NO_VOTER in verdicts:
        return Beginning.NEWCOMER
    return Beginning.OBSERVER if verdicts & _OF_A_LEADER else Beginning.FOUNDER


async def lives_without_this_node(
    network: Network, settings: Settings, cluster_id: str, servers: Iterable[VoterEndpoint]
) -> bool:
    """Whether a majority of this cluster's voters works now, without this node. They get half a minute to show it."""
    network, lives = network_to(controller_listener(settings), settings, network), trio.Event()

    async def watch(server: VoterEndpoint) -> None:
        while True:
            with suppress(CannotConnect, AuthenticationFailed, ConnectionLost, WireError, RemoteProtocolError):
                leader = await _find_leader(await _connect(network, server, nursery), cluster_id)
                if leader is not None and await _is_followed(await _connect(network, leader, nursery), node_id):
                    lives.set()
            await trio.sleep(_PAUSE_SECONDS)

    node_id = settings.int("node.id")
    async with trio.open_nursery() as nursery:
        for server in servers:
            nursery.start_soon(watch, server)
        with trio.move_on_after(_RESPONSE_SECONDS):
            await lives.wait()
        nursery.cancel_scope.cancel()
    return lives.is_set()


async def _find_leader(connection: ClientConnection, cluster_id: str) -> VoterEndpoint | None:
    with closing(connection):
        cluster = await _describe_cluster(connection)
    leaders = (each for each in cluster.brokers if each.broker_id == cluster.controller_id)
    return next((VoterEndpoint("", each.host, each.port) for each in leaders if cluster.cluster_id == cluster_id), None)


async def _is_followed(connection: ClientConnection, node_id: int) -> bool:
    """A leader outlives its majority by some seconds, so only fetches after the first response count."""
    since = None
    with closing(connection):
        while (partition := await _describe_quorum(connection)) is not None:
            fetched = {each.replica_id: each.last_fetch_timestamp for each in partition.current_voters}
            since = max(fetched.values()) if since is None else since
            alive = [voter for voter, at in fetched.items() if at > since and voter != node_id]
            if partition.high_watermark >= 0 and len(alive) > len(fetched) // 2:
                return True
            await trio.sleep(_PAUSE_SECONDS)
    return False


async def _ask_all(
    network: Network, settings: Settings, log_end: EpochOffset, on_wait: Callable[[str], object]
) -> dict[_Verdict, _ProbeResult]:
    """Repeats the question until a leader has responded, or no server is in doubt. Raises NodeFailure."""
    servers, node_id = {*bootstrap_servers(settings, listener="")}, settings.int("node.id")
    network = network_to(controller_listener(settings), settings, network)
    timeout_ends = trio.current_time() + _PROBE_SECONDS
    deadline = timeout_ends + _RESPONSE_SECONDS
    while True:
        responses: list[_ProbeResult] = []
        async with trio.open_nursery() as nursery:
            for server in servers:
                nursery.start_soon(_ask, network, server, node_id, log_end, responses)
        verdicts = {response.verdict: response for response in responses}
        if _Verdict.NO in verdicts:
            raise NodeFailure(verdicts[_Verdict.NO].reason)
        doubt = verdicts.get(_Verdict.UNKNOWN)
        if doubt is None or verdicts.keys() & _OF_A_LEADER:
            return verdicts
        if trio.current_time() >= deadline:
            raise NodeFailure(_cannot_find_out(node_id, doubt.reason))
        if trio.current_time() >= timeout_ends:
            on_wait(f"waiting to find out whether node {node_id} is a voter already: {doubt.reason}")
            timeout_ends = deadline
        servers.update(response.leader for response in responses if response.leader is not None)
        await trio.sleep(_PAUSE_SECONDS)


def _cannot_find_out(node_id: int, reason: object) -> str:
    return f"cannot find out whether node {node_id} is a voter of a quorum already: {reason}"


async def _ask(
    network: Network, server: VoterEndpoint, node_id: int, log_end: EpochOffset, responses: list[_ProbeResult]
) -> None:
    async with trio.open_nursery() as nursery:
        try:
            connection = await _connect(network, server, nursery)
            response = await _ask_leader(connection, node_id) or await _ask_voter(connection, log_end)
        except CannotConnect:
            response = _ProbeResult(_Verdict.DOWN)
        except AuthenticationFailed as error:
            response = _ProbeResult(_Verdict.NO, _cannot_find_out(node_id, error))
        except (ConnectionLost, WireError, RemoteProtocolError) as error:
            response = _ProbeResult(_Verdict.UNKNOWN, f"{server}: {error}")
        responses.append(response)
        nursery.cancel_scope.cancel()


async def _connect(network: Network, server: VoterEndpoint, nursery: trio.Nursery) -> ClientConnection:
    return await connect(
        network,
        server.host,
        server.port,
        "format",
        nursery=nursery,
        connect_timeout=_PROBE_SECONDS,
        request_timeout=_RESPONSE_SECONDS,
    )


async def _describe_quorum(connection: ClientConnection) -> DescribeQuorumResponse.PartitionData | None:
    """Returns None if the server is not the leader."""
    topic = DescribeQuorumRequest.TopicData(
        topic_name=METADATA_TOPIC, partitions=[DescribeQuorumRequest.PartitionData(partition_index=0)]
    )
    response = await connection.request(DescribeQuorumRequest(topics=[topic]))
    assert isinstance(response, DescribeQuorumResponse)
    partition = next((partition for topic in response.topics for partition in topic.partitions), None)
    return None if partition is None or partition.error_code or partition.leader_id < 0 else partition


async def _ask_leader(connection: ClientConnection, node_id: int) -> _ProbeResult | None:
    """Returns None if the server is not the leader."""
    if (partition := await _describe_quorum(connection)) is None:
        return None
    own = next((voter for voter in partition.current_voters if voter.replica_id == node_id), None)
    if own is None:
        return _ProbeResult(
            _Verdict.REMOVED if node_id in await _registered_controllers(connection) else _Verdict.NO_VOTER
        )
    if own.log_end_offset < 0 and node_id not in await _registered_controllers(connection):
        if partition.high_watermark < 0:
            return _ProbeResult(_Verdict.UNKNOWN, f"leader {partition.leader_id} has not committed anything yet")
        # A majority of the other voters has every committed record.
        return _ProbeResult(_Verdict.YES)
    directory = own.replica_directory_id
    return _ProbeResult(
        _Verdict.VOTER,
        f"node {node_id} is a voter of the quorum that runs at {connection.address} (leader {partition.leader_id}, "
        f"committed up to offset {partition.high_watermark}"
        + ("" if directory == ZERO_UUID else f", directory id {uuid_text(directory)}")
        + ")",
        advice="; if it is formatted again, it forgets its votes and records, and committed metadata may be lost. "
        f"If its disk is lost, format it with --no-initial-controllers, and start it. Without barnabas.auto.rejoin, "
        f"then let it rejoin the quorum: barnabas quorum add {node_id}@HOST:PORT",
    )


async def _registered_controllers(connection: ClientConnection) -> set[int]:
    """The controllers that have ever joined the quorum."""
    return {controller.broker_id for controller in (await _describe_cluster(connection)).brokers}


async def _describe_cluster(connection: ClientConnection) -> DescribeClusterResponse:
    response = await connection.request(DescribeClusterRequest(endpoint_type=_CONTROLLERS))
    assert isinstance(response, DescribeClusterResponse)
    if response.error_code:
        raise WireError(ErrorCode.of(response.error_code))
    return response


async def _ask_voter(connection: ClientConnection, log_end: EpochOffset) -> _ProbeResult:
    """Whether the server would vote for a log with this end. It would not if it is in contact with a leader."""
    epoch, end = 0, FIRST
    while True:
        question = VoteRequest(cluster_id=None, epoch=epoch, candidate=_NOBODY, voter=None, log_end=end, pre_vote=True)
        response = response_from_wire(await connection.request(request_to_wire(question, max_bytes=0)), listener="")
        assert isinstance(response, VoteResponse)
        if response.granted:
            return _ProbeResult(_Verdict.NO_QUORUM)
        if response.error is not ErrorCode.FENCED_LEADER_EPOCH or response.epoch <= epoch:
            return _ProbeResult(
                _Verdict.UNKNOWN,
                f"the controller at {connection.address} has metadata already, and its quorum has no leader now",
                response.endpoint,
            )
        epoch, end = response.epoch, log_end  # asking in a later epoch would disturb the server
        if end.epoch > epoch:
            return _ProbeResult(_Verdict.NO_QUORUM)
