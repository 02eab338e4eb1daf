"""What a change would destroy, so that a command can say it first."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

import trio

from barnabas.client.admin import Admin, BrokerDisks, ListedOffset, TopicDescription
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.metadata import NO_LEADER, PartitionView
from barnabas.metadata.features import BARNABAS_VERSION
from barnabas.operations.wording import counted, listed_partitions, partitions_text
from barnabas.protocol.types import TopicPartition

_GROUPS_SECONDS: Final = 10.0
"""The partitions of the coordinators may be among those that wait for an election."""
_NUMBER: Final = re.compile(r"-?[0-9]{1,19}")
_LIMITS: Final = ("retention.ms", "retention.bytes", "log.retention.ms", "log.retention.bytes")
_POLICIES: Final = ("cleanup.policy", "log.cleanup.policy")
_TIERED: Final = "remote.storage.enable"
_DEAD_LETTERS: Final = "errors.deadletterqueue.topic.name"
_UNCLEAN: Final = "unclean.leader.election.enable"
UNCLEAN_LOSS: Final = (
    "lets a replica lead that lacks acknowledged records. These are lost, and running clients without KIP-320 may "
    "skip the records that replace them"
)


async def broker_losses(admin: Admin, broker: int, *, is_active: bool) -> list[str]:
    """What speaks against unregistering a broker."""
    held = {
        (topic.name, index): each
        for topic in await admin.list_topics()
        for index, each in topic.partitions.items()
        if broker in each.replicas
    }
    found = [f"it is running, with replicas of {counted(len(held), 'partition')}"] if is_active and held else []
    if last := [tp for tp, each in held.items() if not _has_other_replica(each, broker)]:
        found.append(f"no other broker is in sync for {partitions_text(last)}, whose records may be lost")
    return found


def _has_other_replica(partition: PartitionView, broker: int) -> bool:
    return any(each != broker for each in partition.isr)


async def running_readers(admin: Admin, partitions: Collection[TopicPartition]) -> list[str]:
    """A line for each group whose members may be beyond the new end of these partitions.

    Brokers move only committed offsets back. A fetch names no group, and need not name the epoch of its last record.
    """
    if not partitions:
        return []
    advice = "stop them first, or clients without KIP-320 may skip the records that replace the lost ones"
    why = "a coordinator does not answer"
    with trio.move_on_after(_GROUPS_SECONDS):
        try:
            names = [x.group for x in await admin.list_groups() if x.state != "Empty" and x.type.lower() != "share"]
            described = await admin.describe_groups(names) if names else {}
        except ClientError as error:
            why = str(error)
        else:
            lines: list[str] = []
            for name, group in described.items():
                if isinstance(group, ClientError):
                    lines.append(f"members of group {name} may be reading ({group}): {advice}")
                elif read := {tp for each in group.members for tp in each.assigned if tp in partitions}:
                    lines.append(f"members of group {name} are reading {listed_partitions(sorted(read))}: {advice}")
            return lines
    return [f"the running consumers are not known ({why}): {advice}"]


async def election_skips(admin: Admin, wanted: Mapping[str, Sequence[int]]) -> list[str]:
    """Who may skip records after an unclean election for these partitions."""
    offline = await leaderless(admin, wanted)
    if not offline:
        return []
    lines = await running_readers(admin, offline)
    release = (await admin.describe_features()).get(BARNABAS_VERSION)
    if release is None or not release.level:
        lines.append(
            f"without the feature {BARNABAS_VERSION}, groups may stay beyond the new end of "
            f"{listed_partitions(sorted(offline))}, and skip records: keep the producers stopped until "
            "`barnabas doctor` finds no such group"
        )
    return lines


async def leaderless(admin: Admin, wanted: Mapping[str, Sequence[int]]) -> dict[TopicPartition, Sequence[int]]:
    """The replicas of those partitions that have no leader."""
    return {
        (name, index): each.replicas
        for name, topic in (await admin.describe_topics(wanted)).items()
        if isinstance(topic, TopicDescription)
        for index, each in sorted(topic.partitions.items())
        if each.leader == NO_LEADER and (not wanted[name] or index in wanted[name])
    }


async def election_losses(admin: Admin, wanted: Mapping[str, Sequence[int]]) -> list[str]:
    """A line for each of these partitions that has no leader, with what its replicas hold."""
    offline = await leaderless(admin, wanted)
    running = {each.node.id for each in (await admin.describe_cluster()).brokers if not each.fenced}
    disks = await admin.describe_log_dirs(sorted(running & {broker for each in offline.values() for broker in each}))
    held = {
        (broker, tp): f"has {counted(size, 'byte')}"
        for broker, found in disks.items()
        if isinstance(found, BrokerDisks)
        for directory in found.log_directories
        for tp, size in directory.replicas.items()
    }
    return [
        f"{tp[0]}-{tp[1]}: "
        + "; ".join(f"broker {each} {held.get((each, tp), 'shows no log, and may have more')}" for each in replicas)
        for tp, replicas in offline.items()
    ]


async def topic_losses(admin: Admin, names: Iterable[str]) -> list[str]:
    """A line for each of these topics that exists, with what it holds."""
    topics = [each for each in (await admin.describe_topics(names)).values() if isinstance(each, TopicDescription)]
    led = [
        (topic.name, index) for topic in topics for index, each in topic.partitions.items() if each.leader != NO_LEADER
    ]
    sizes, lines = await _sizes(admin, led), []
    for topic in topics:
        known = [sizes[topic.name, index] for index in topic.partitions if (topic.name, index) in sizes]
        line = f"{topic.name}: the records at {counted(sum(known), 'offset')} of {counted(len(known), 'partition')}"
        if silent := len(topic.partitions) - len(known):
            line += f", and those of {counted(silent, 'partition')} of unknown size"
        lines.append(line + "; the cluster itself needs this topic" * topic.internal)
    return lines


async def _sizes(admin: Admin, partitions: Collection[TopicPartition]) -> dict[TopicPartition, int]:
    starts = await admin.list_offsets(dict.fromkeys(partitions, "earliest"))
    ends = await admin.list_offsets(dict.fromkeys(partitions, "latest"))
    return {
        tp: end.offset - start.offset
        for tp in partitions
        if isinstance(start := starts[tp], ListedOffset) and isinstance(end := ends[tp], ListedOffset)
    }


def later_losses(settings: Mapping[str, str | None]) -> list[str]:
    """What these settings allow the cluster to lose by itself, when no command is there to say so."""
    return [f"{_UNCLEAN}=true {UNCLEAN_LOSS}"] if _words(settings.get(_UNCLEAN)) == {"true"} else []


def deletes_at_once(changes: Mapping[str, str | None]) -> bool:
    """Whether the change may drop records in a way that its words do not suggest, so that even a script is told."""
    ends_tiering = _TIERED in changes and _words(changes[_TIERED]) != {"true"}
    return ends_tiering or (_DEAD_LETTERS in changes and not changes[_DEAD_LETTERS])


async def setting_losses(admin: Admin, kind: int, names: Iterable[str], changes: Mapping[str, str | None]) -> list[str]:
    """A line for each change of a setting that may delete records. None resets a setting."""
    if changes.keys().isdisjoint((*_LIMITS, *_POLICIES, _TIERED, _DEAD_LETTERS)):
        return []
    lines: list[str] = []
    for name, values in (await admin.describe_configs(kind, names)).items():
        if isinstance(values, BrokerError):
            lines.append(f"{name}: the effect is not known: {values}")
            continue
        now = {each.name: each.value for each in values}
        for setting, after in changes.items():
            if loss := setting_loss(setting, now.get(setting), after):
                change = f"from {now.get(setting) or 'the default'} to {after or 'the default'}"
                lines.append(f"{name or 'all brokers'}: {setting} goes {change}, which {loss}")
    return lines


def setting_loss(setting: str, before: str | None, after: str | None) -> str | None:
    """What the change deletes. None stands for a value that is not known, such as a default."""
    if setting in _LIMITS and _limit(after, unknown=0) < _limit(before, unknown=math.inf):
        return "deletes the records beyond that limit"
    if setting in _POLICIES and (after is None or not _words(after) <= _words(before)):
        return "deletes the records that this policy does not keep"
    if setting == _TIERED and _words(before) == {"true"} and _words(after) != {"true"}:
        return "deletes the records that are only in the bucket"
    if setting == _DEAD_LETTERS and before and not after:
        return "drops the records that wait for their dead letters"
    return None


def _limit(value: str | None, *, unknown: float) -> float:
    if value is None or not _NUMBER.fullmatch(value.strip()):
        return unknown
    return math.inf if int(value) < 0 else int(value)


def _words(value: str | None) -> set[str]:
    return set((value or "").lower().replace(",", " ").split())
