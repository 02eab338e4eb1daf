"""Checks whether partitions can be written and read, how many failures they survive, and which groups fall behind."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Iterator
from typing import Final

from barnabas.client.admin import TopicDescription
from barnabas.client.metadata import NO_LEADER, PartitionView
from barnabas.delays.progress import PROGRESS_GROUP
from barnabas.operations.doctor import repairs
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.snapshot import Snapshot
from barnabas.operations.wording import counted, listed, named_brokers
from barnabas.protocol.lag import unread_in

_SINK_SECONDS: Final = 180.0
"""A sink connector commits once a minute, so a lag of up to three minutes' records is no sign of trouble."""
_LEAST_GROWTH: Final = 1
"""Records by which a group's lag must grow between two snapshots."""
_LARGE_LAG: Final = 100_000
_IF_IT_STANDS: Final = "check that they run and commit. If nobody needs the group, delete it"


def check(seen: Examination) -> Iterator[Finding]:
    """All findings about partitions and the groups that read them."""
    for topic in seen.snapshot.topics:
        min_isr = _min_isr(seen, topic)
        yield from _offline(seen, topic)
        yield from _under_min_isr(topic, min_isr)
        yield from _under_replicated(topic, min_isr)
    yield from _beyond_ends(seen)
    yield from _falling_behind(seen)
    yield from _queues_falling_behind(seen)
    yield from _far_behind(seen.snapshot)


def _min_isr(seen: Examination, topic: TopicDescription) -> int:
    text = seen.topic_configs.get(topic.name, {}).get("min.insync.replicas")
    return int(text) if text is not None and text.isdecimal() else 1


def _effective(min_isr: int, partition: PartitionView) -> int:
    """Brokers cap min.insync.replicas at the partition's number of replicas."""
    return min(min_isr, len(partition.replicas))


def _which(topic: TopicDescription, has: Callable[[PartitionView], bool]) -> list[int]:
    return [number for number in sorted(topic.partitions) if has(topic.partitions[number])]


def _missing(topic: TopicDescription, numbers: list[int]) -> frozenset[int]:
    """The brokers that have replicas of these partitions, but are out of sync."""
    partitions = [topic.partitions[number] for number in numbers]
    return frozenset(broker for p in partitions for broker in p.out_of_sync or p.adding)


def _offline(seen: Examination, topic: TopicDescription) -> Iterator[Finding]:
    numbers = _which(topic, lambda p: p.leader == NO_LEADER)
    if numbers:
        yield Finding(
            Severity.ERROR,
            "offline-partitions",
            f"topic {topic.name}",
            f"{counted(len(numbers), 'partition')} without a leader: {listed(numbers)}",
            "clients cannot write to them or read from them",
            _way_to_a_leader(seen, topic, numbers),
            due_to=frozenset(
                broker for n in numbers for broker in topic.partitions[n].isr or topic.partitions[n].replicas
            ),
        )


def _way_to_a_leader(seen: Examination, topic: TopicDescription, numbers: list[int]) -> str:
    partitions = [topic.partitions[number] for number in numbers]
    brokers = {broker for each in partitions for broker in each.replicas}
    running = {each.node.id for each in seen.snapshot.cluster.brokers if not each.fenced}
    if stopped := brokers - running:
        return f"start {named_brokers(stopped)}, which should have them; the logs there say why they do not run"
    if corrupt := [each for disks in seen.disks.values() for each in disks.repairs if each.topic == topic.name]:
        return repairs.advice(corrupt)
    if failed := {broker for each in partitions for broker in each.offline_replicas}:
        return f"repair or replace the failed disk of {named_brokers(failed)}; `barnabas disk list` names it"
    is_tiered = any(each.topic == topic.name for each in seen.tiers)
    result = (
        "brings back what the bucket has, and may lose later records"
        if is_tiered
        else "loses what the new leader lacks"
    )
    if any(len(each.replicas) > 1 for each in partitions):
        result += ". Logs are not compared, so first stop the brokers with shorter ones (`barnabas disk list --json`)"
    return (
        "their brokers run, but no replica is known to have all records, as after a lost disk. Bring the disk back "
        f"if you can. Then run `barnabas cluster elect-leaders --unclean --topic {topic.name}`, which {result}"
    )


def _way_into_sync(topic: TopicDescription, numbers: list[int]) -> str:
    is_offline = any(topic.partitions[number].offline_replicas for number in numbers)
    other = "see the finding about its disk or its corrupt log" if is_offline else "read its log and the leader's"
    return f"bring {named_brokers(_missing(topic, numbers))} back into sync: start any broker that is down, or {other}"


def _under_min_isr(topic: TopicDescription, min_isr: int) -> Iterator[Finding]:
    numbers = _which(topic, lambda p: p.leader != NO_LEADER and len(p.isr) < _effective(min_isr, p))
    if numbers:
        missing = _missing(topic, numbers)
        yield Finding(
            Severity.ERROR,
            "under-min-isr",
            f"topic {topic.name}",
            f"{counted(len(numbers), 'partition')} with fewer replicas in sync than "
            f"min.insync.replicas={min_isr} asks for: {listed(numbers)}",
            "producers with acks=all are refused (NOT_ENOUGH_REPLICAS)",
            _way_into_sync(topic, numbers),
            due_to=missing,
        )


def _under_replicated(topic: TopicDescription, min_isr: int) -> Iterator[Finding]:
    numbers = _which(
        topic, lambda p: p.leader != NO_LEADER and _effective(min_isr, p) <= len(p.isr) and bool(p.out_of_sync)
    )
    if numbers:
        missing = _missing(topic, numbers)
        yield Finding(
            Severity.WARNING,
            "under-replicated",
            f"topic {topic.name}",
            f"{counted(len(numbers), 'partition')} with replicas out of sync: {listed(numbers)}",
            "they survive fewer failures than planned",
            _way_into_sync(topic, numbers),
            due_to=missing,
        )


def _beyond_ends(seen: Examination) -> Iterator[Finding]:
    """A snapshot reads the ends last. A mirror that is being filled again gets back to its groups."""
    now, copies = seen.snapshot, {topic.name for link in seen.mirrors for topic in link.copies}
    queues = {group: each.start_offsets for group, each in now.share_groups.items()}
    for kind, command, groups in (("group", "group", now.committed), ("share group", "share", queues)):
        for group, offsets in groups.items():
            beyond = [
                f"offset {offset} of {topic}-{index}, which ends at {end}"
                for (topic, index), offset in sorted(offsets.items())
                if offset and offset > (end := now.ends.get((topic, index), offset)) and topic not in copies
            ]
            if beyond:
                yield Finding(
                    Severity.ERROR,
                    "group-beyond-end",
                    f"{kind} {group}",
                    f"is at {listed(beyond, most=1)}",
                    "it skips the records that get the offsets in between, as after a log has lost its end",
                    f"stop its members, and move it to before the loss with `barnabas {command} reset-offsets "
                    f"{shlex.quote(group)} --all-topics --to-datetime TIME --execute`",
                )


def _falling_behind(seen: Examination) -> Iterator[Finding]:
    before, now = seen.earlier, seen.snapshot
    if before is None:
        return
    # Forwarders only report in their group. `delayed.py` finds the records that are late.
    for group in (now.committed.keys() & before.committed.keys()) - {PROGRESS_GROUP}:
        lag, earlier = now.lag(group), before.lag(group)
        if lag - earlier < _LEAST_GROWTH or not now.follows(before, group):
            continue
        stands = now.committed[group] == before.committed[group]
        seconds = _SINK_SECONDS if group.startswith("connect-") else seen.commit_seconds
        if stands and now.assigned.get(group) and lag * (now.taken - before.taken) <= (lag - earlier) * seconds:
            continue
        # A healthy group's lag rises and falls between its commits. It has read all that the earlier snapshot saw.
        spans = now.spans(group).items()
        if not stands and all(unread_in(span, now.counts).oldest >= before.ends[tp] for tp, span in spans):
            continue
        yield Finding(
            Severity.WARNING,
            "growing-lag",
            f"group {group}",
            _growth(group, before, now) + (", and nothing was committed" if stands else ""),
            "it reads more slowly than producers write; retention may delete records before the group reads them",
            f"`barnabas group describe {shlex.quote(group)}` shows its members: "
            + (_IF_IT_STANDS if stands else "add more, up to one per partition, or speed them up"),
        )


def _far_behind(now: Snapshot) -> Iterator[Finding]:
    for kind, command, groups in (("group", "group", now.committed), ("share group", "share", now.share_groups)):
        for group in sorted(groups.keys() - {PROGRESS_GROUP}):
            if now.lag(group) > _LARGE_LAG:
                yield Finding(
                    Severity.NOTE,  # normal for a busy or a nightly group, and scripts wait for the exit status
                    "large-lag",
                    f"{kind} {group}",
                    f"has a lag of {now.total(group)}",
                    "its results are late; retention may delete records before the group reads them",
                    f"`barnabas {command} describe {shlex.quote(group)}` shows its members and partitions",
                )


def _growth(group: str, before: Snapshot, now: Snapshot) -> str:
    return f"lag grew from {before.total(group)} to {now.total(group)} in {now.taken - before.taken:.0f} s"


def _queues_falling_behind(seen: Examination) -> Iterator[Finding]:
    before, now = seen.earlier, seen.snapshot
    if before is None:
        return
    for group in now.share_groups.keys() & before.share_groups.keys():
        progress, earlier = now.share_groups[group], before.share_groups[group]
        if progress.lag - earlier.lag < _LEAST_GROWTH or not now.follows(before, group):
            continue
        # One stuck record holds the start offset, while any number of others are finished.
        written = sum(now.ends[tp] - before.ends[tp] for tp in now.spans(group))
        finishes = progress.start_offsets != earlier.start_offsets or written > progress.lag - earlier.lag
        if progress.lag <= (progress.in_flight or 0) and finishes:
            continue  # no record waits for a worker
        held = "" if progress.in_flight is None else f", with {progress.in_flight} records in flight"
        if not progress.has_members:
            advice = "it has no members: start its consumers"
        elif not finishes:
            advice = "its oldest records stay unacknowledged: check that its consumers run and acknowledge"
        else:
            advice = "add more consumers, or speed them up"
        yield Finding(
            Severity.WARNING,
            "growing-lag",
            f"share group {group}",
            _growth(group, before, now) + held,
            "it works more slowly than producers write; retention may delete records before the group gets them",
            f"{advice}; `barnabas share describe {shlex.quote(group)}` shows more",
        )
