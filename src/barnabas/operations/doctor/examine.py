"""Collects the data for the checks. Values that may grow are read twice."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

import trio

from barnabas.client.admin import BROKER, GROUP, TOPIC, Admin, BrokerDescription, BrokerDisks, TopicDescription
from barnabas.client.admin.concurrency import batches, gather
from barnabas.client.admin.configs import describe_configs
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.metadata import NO_LEADER, Node, PartitionView
from barnabas.client.network.connection import ConnectionLost, WrongNode
from barnabas.net.addresses import host_port_text, parse_host_port
from barnabas.operations.doctor.backups import ask_for_backup
from barnabas.operations.doctor.certificates import ask_certificate_end
from barnabas.operations.doctor.controllers import ask_controllers
from barnabas.operations.doctor.delayed import ask_for_overdue
from barnabas.operations.doctor.finding import CertificateEnd, ControllerDoor, Examination, Unreachable
from barnabas.operations.doctor.mirrors import ask_for_links
from barnabas.operations.doctor.queues import with_queues
from barnabas.operations.doctor.security import encrypted_ports
from barnabas.operations.moving_topics import with_moves
from barnabas.operations.snapshot import Snapshot, is_gone, offsets_of, take
from barnabas.operations.tier.status import tiers_of
from barnabas.protocol.errors import ErrorCode

_CONNECT_SECONDS: Final = 3.0
_SETTLE_SECONDS: Final = 1.0
"""Time for a new topic to get its leaders, and for a deleted topic to disappear."""
_TOPICS_AT_ONCE: Final = 50
TOPIC_SETTINGS: Final = (
    "barnabas.restore.source",
    "cleanup.policy",
    "errors.deadletterqueue.group.enable",
    "min.insync.replicas",
    "remote.copy.lag.ms",
    "remote.log.copy.disable",
    "remote.storage.enable",
    "retention.bytes",
    "retention.ms",
    "segment.bytes",
    "unclean.leader.election.enable",
)
"""The settings of topics that the checks read. `examine_snapshot` asks for no others."""

Settings = dict[str, dict[str, str | None]]


async def connect(host: str, port: int) -> None:
    """Connect and disconnect. Raises OSError."""
    stream = await trio.open_tcp_stream(host, port)
    await stream.aclose()


async def is_another_node(admin: Admin, node: Node) -> bool:
    """Whether another node responds at this broker's address. Other failures are left to the checks that follow."""
    cluster = admin.cluster
    with trio.move_on_after(_CONNECT_SECONDS), suppress(ConnectionLost, ClientError):
        if cluster.view.cluster_id is None:
            await cluster.refresh()
        try:
            connection = await cluster.to(node, purpose=cluster.own_purpose("identity"))
        except WrongNode:
            return True
        connection.close()
    return False


async def examine(admin: Admin, between: float, *, reads: bool = True) -> Examination:
    """Examine the cluster, and again after `between` seconds unless that is 0. Raises ClientError if the cluster cannot
    be reached at all.

    If brokers cannot reach the controllers, one pass is enough. The user hears of it at once, and a second pass would
    queue behind the requests that those brokers are still waiting on. `reads` is as in `take`.
    """
    first = await _examine_once(admin, reads)
    if not between or first.controllers is not None or first.without_controller:
        return first
    await trio.sleep(between)
    return replace(await _examine_once(admin, reads), earlier=first.snapshot)


async def _examine_once(admin: Admin, reads: bool) -> Examination:
    cluster = await admin.describe_cluster()
    unreachable = await _unreachable(admin, cluster.brokers)
    silent = frozenset(each.broker for each in unreachable)
    snapshot = await _settled(admin, await take(admin, cluster=cluster, without=silent, reads=reads))
    failures = list(snapshot.failures)
    topics = await _configs(admin, TOPIC, [topic.name for topic in snapshot.topics], failures)
    overdue = await ask_for_overdue(admin, snapshot, failures)
    backup = await ask_for_backup(admin, snapshot, failures)
    seen = await _examine_nodes(admin, snapshot, unreachable, topics, failures)
    if seen.controllers is None and not seen.without_controller:  # otherwise requests queue behind unanswered ones
        seen = await with_queues(admin, seen, reads=reads)
    return replace(seen, overdue=tuple(overdue), backup=backup)


async def examine_snapshot(admin: Admin, snapshot: Snapshot, *, silent: Collection[int] = ()) -> Examination:
    """Like one pass of `examine`, for a program that has the topics already and must stay small and responsive.

    `silent`: the brokers that have left the caller's requests without a response. They are not asked again. The ends of
    the partitions in which the snapshot's groups have offsets are read anew.
    """
    unreachable = {
        each.node.id: Unreachable(each.node.id, host_port_text(each.node.host, each.node.port), "it does not answer")
        for each in snapshot.cluster.brokers
        if each.node.id in silent
    }
    unreachable |= {each.broker: each for each in await _unreachable(admin, snapshot.cluster.brokers)}
    snapshot = await _settled(admin, snapshot)
    failures = list(snapshot.failures)
    queues = (each.start_offsets for each in snapshot.share_groups.values())
    if partitions := {tp for offsets in (*snapshot.committed.values(), *queues) for tp in offsets}:
        snapshot = replace(snapshot, ends=await offsets_of(admin, partitions, "latest", failures))
    topics = await _checked_settings(admin, [topic.name for topic in snapshot.topics], failures)
    return await _examine_nodes(admin, snapshot, tuple(unreachable.values()), topics, failures)


async def _checked_settings(admin: Admin, topics: Sequence[str], failures: list[str]) -> Settings:
    """Asks for a few topics at a time. Topics with equal settings share one dict."""
    found: Settings = {}
    shared: dict[tuple[tuple[str, str | None], ...], dict[str, str | None]] = {}
    for names in batches(topics, _TOPICS_AT_ONCE):
        for name, values in (await describe_configs(admin.cluster, TOPIC, names, list(TOPIC_SETTINGS))).items():
            if not isinstance(values, BrokerError):
                pairs = tuple((value.name, value.value) for value in values)
                found[name] = shared.setdefault(pairs, dict(pairs))
            elif not is_gone(values):
                failures.append(f"settings: {values}")
    return found


async def _examine_nodes(
    admin: Admin, snapshot: Snapshot, unreachable: Sequence[Unreachable], topics: Settings, failures: list[str]
) -> Examination:
    cluster, silent = snapshot.cluster, frozenset(each.broker for each in unreachable)
    fenced = frozenset(broker.node.id for broker in snapshot.cluster.brokers if broker.fenced)
    live = [broker.node.id for broker in snapshot.cluster.brokers if broker.node.id not in silent | fenced]
    configs = await _configs(admin, BROKER, map(str, live), failures)
    groups = await _configs(admin, GROUP, snapshot.share_groups, failures) if snapshot.share_groups else {}
    disks = await _disks(admin, live, failures)
    tiers = await tiers_of(admin, snapshot.topics, topics, disks)
    mirrors = await ask_for_links(admin, disks, failures)
    ends = await _certificate_ends(admin, [each.node for each in cluster.brokers if each.node.id in live], configs)
    # Do this last, because a broker that waits for a controller responds to nothing else on the same connection.
    seen = await ask_controllers(admin, live, failures)
    if seen.quorum is not None and not seen.without:
        moving, warning = await with_moves(admin, snapshot.topics)
        snapshot = replace(snapshot, topics=tuple(moving))
        failures += [warning] if warning else []
    if failures:  # a broker may have been lost, and fenced, since the first request
        snapshot = replace(snapshot, cluster=await admin.describe_cluster())
        fenced = frozenset(broker.node.id for broker in snapshot.cluster.brokers if broker.fenced)
    return Examination(
        snapshot,
        None,
        topics,
        configs,
        seen.quorum,
        tuple(each for each in unreachable if each.broker not in fenced),
        tuple(failures),
        answering=frozenset(each.node.id for each in cluster.brokers if each.node.port > 0) & fenced - silent,
        disks=disks,
        certificate_ends=ends,
        controller_clock=seen.clock,
        without_controller=seen.without,
        controllers=None if not seen.lost else await _doors(configs),
        share_group_configs=groups,
        tiers=tuple(tiers),
        mirrors=tuple(mirrors),
        ignored=ignored_checks(),
    )


def ignored_checks() -> list[str]:
    """Those in DOCTOR_IGNORE. Its name lacks BARNABAS_, because a node takes such a variable for a setting."""
    return [each.strip() for each in os.environ.get("DOCTOR_IGNORE", "").split(",")]


async def _certificate_ends(admin: Admin, brokers: Iterable[Node], configs: Settings) -> dict[int, CertificateEnd]:
    """The expiry time of the certificate that each broker presents to clients."""
    nodes = (node for node in brokers if node.port in encrypted_ports(configs.get(str(node.id), {})))
    ends = await gather(nodes, lambda node: ask_certificate_end(node.host, node.port, admin.cluster._tls))
    return {node.id: end for node, end in ends.items() if end is not None}


async def _settled(admin: Admin, snapshot: Snapshot) -> Snapshot:
    """Check unhealthy topics again. They may just have been created or deleted, or may be catching up."""
    doubtful = {topic.name: topic for topic in snapshot.topics if not all(map(_is_well, topic.partitions.values()))}
    if not doubtful:
        return snapshot
    await trio.sleep(_SETTLE_SECONDS)
    found = await admin.describe_topics(doubtful)
    topics: list[TopicDescription] = []
    for topic in snapshot.topics:
        now = found.get(topic.name, topic)
        if isinstance(now, TopicDescription) and now.topic_id == topic.topic_id:
            topics.append(now)
    return replace(snapshot, topics=tuple(topics))


def _is_well(partition: PartitionView) -> bool:
    return partition.leader != NO_LEADER and len(partition.isr) == len(partition.replicas)


async def _disks(admin: Admin, brokers: Iterable[int], failures: list[str]) -> dict[int, BrokerDisks]:
    """The disks of the brokers that can report them. Early releases cannot."""
    found: dict[int, BrokerDisks] = {}
    for broker, disks in (await admin.describe_log_dirs(brokers)).items():
        if isinstance(disks, BrokerDisks):
            found[broker] = disks
        elif not isinstance(disks, BrokerError) or disks.code != ErrorCode.UNSUPPORTED_VERSION:
            failures.append(f"the disks of broker {broker}: {disks}")
    return found


async def _doors(configs: Settings) -> tuple[ControllerDoor, ...]:
    """The addresses at which the brokers look for controllers, from their settings."""
    addresses: dict[str, None] = {}
    for config in configs.values():
        names = config.get("controller.quorum.bootstrap.servers") or config.get("controller.quorum.voters") or ""
        addresses |= dict.fromkeys(entry.partition("@")[2] or entry for entry in names.split(",") if entry)
    reasons = await gather(addresses, lambda address: _why_not(*parse_host_port(address)))
    return tuple(ControllerDoor(address, why) for address, why in reasons.items())


async def _configs(admin: Admin, kind: int, names: Iterable[str], failures: list[str]) -> Settings:
    found: Settings = {}
    try:
        responses = await admin.describe_configs(kind, names)
    except ClientError as error:
        failures.append(f"settings: {error}")
        return found
    for name, values in responses.items():
        if isinstance(values, BrokerError):
            if not is_gone(values):
                failures.append(f"settings: {values}")
        else:
            found[name] = {value.name: value.value for value in values}
    return found


async def _unreachable(admin: Admin, brokers: Iterable[BrokerDescription]) -> tuple[Unreachable, ...]:
    """Fenced brokers are tried too. A fenced broker that accepts connections is cut off, not dead."""
    found: list[Unreachable] = []

    async def attempt(node: Node) -> None:
        address = host_port_text(node.host, node.port)
        if (why := await _why_not(node.host, node.port)) is not None:
            found.append(Unreachable(node.id, address, why))
        elif await is_another_node(admin, node):
            found.append(Unreachable(node.id, address, "another node answers there", is_taken=True))

    await gather((broker.node for broker in brokers if broker.node.port > 0), attempt)
    return tuple(sorted(found, key=lambda each: each.broker))


async def _why_not(host: str, port: int) -> str | None:
    """The reason why a connection to this address fails, or None if it succeeds."""
    try:
        with trio.fail_after(_CONNECT_SECONDS):
            await connect(host, port)
    except trio.TooSlowError:
        return f"no answer in {_CONNECT_SECONDS:g} s"
    except OSError as error:
        return _reason(error)
    return None


def _reason(error: OSError) -> str:
    """trio reports all failed attempts as one error, and keeps the individual errors as its cause."""
    attempts = error.__cause__.exceptions if isinstance(error.__cause__, BaseExceptionGroup) else (error.__cause__,)
    codes = [each.errno for each in (error, *attempts) if isinstance(each, OSError) and each.errno]
    return os.strerror(codes[-1]) if codes else str(error)
