"""Reports corrupt replicas, replicas that wait for each other, and records that were lost with their last replica."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from barnabas.client.admin_types import LostRecords, ReplicaRepair
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.repairs import lost_offsets
from barnabas.operations.wording import counted, listed


def check(seen: Examination) -> Iterator[Finding]:
    losses = defaultdict[str, list[LostRecords]](list)
    leaderless = defaultdict[str, list[ReplicaRepair]](list)
    for broker, disks in sorted(seen.disks.items()):
        alike = defaultdict[str, list[ReplicaRepair]](list)
        for repair in disks.repairs:
            if not is_leaderless(repair):
                alike[repair.waits_for].append(repair)
            elif repair.waits_for:
                leaderless[repair.waits_for].append(repair)
        yield from (_repairs(broker, each) for each in alike.values())
        for loss in disks.losses:
            losses[loss.topic].append(loss)
    for waits_for, waiting in leaderless.items():
        names = sorted({f"{each.topic}-{each.partition}" for each in waiting})
        yield Finding(
            Severity.ERROR,
            "unclean-recovery",
            counted(len(names), "partition"),
            f"no replica is known to be complete: {listed(names)}",
            f"the replicas compare their logs to find a leader, and wait for {waits_for}",
            advice(waiting),
            several="partitions",
        )
    if possible := sorted(topic for topic, own in losses.items() if all(it.start >= it.end for it in own)):
        yield Finding(
            Severity.ERROR,
            "lost-records",
            f"topic {possible[0]}" if len(possible) == 1 else f"topics {listed(possible)}",
            "may have lost the newest records",
            "after a power cut or a lost disk, no broker knows how far these logs went",
            "`barnabas topic losses` lists the offsets. Check the applications, and run it with `--acknowledge`",
            several="topics",
        )
    for topic, own in sorted(each for each in losses.items() if each[0] not in possible):
        yield Finding(
            Severity.ERROR,
            "lost-records",
            f"topic {topic}",
            "has lost offsets: "
            + listed(dict.fromkeys(f"{lost_offsets(it)} (partition {it.partition})" for it in own)),
            "no copy of these records was left, so the partition went on without them",
            f"check the applications that use them, and run `barnabas topic losses {topic} --acknowledge`",
        )


def is_leaderless(repair: ReplicaRepair) -> bool:
    return repair.problem.startswith("no replica is known")


def _repairs(broker: int, repairs: list[ReplicaRepair]) -> Finding:
    first, names = repairs[0], listed(f"{each.topic}-{each.partition}" for each in repairs)
    return Finding(
        Severity.ERROR if first.waits_for else Severity.NOTE,
        "damaged-log",
        f"broker {broker}",
        f"has {counted(len(repairs), 'corrupt log')}: {names} ({first.problem})",
        f"the repair waits for {first.waits_for}" if first.waits_for else "it is repairing them",
        advice(repairs),
    )


def advice(repairs: list[ReplicaRepair]) -> str:
    topics, waits_for = " ".join(sorted({each.topic for each in repairs})), max(each.waits_for for each in repairs)
    if not waits_for:
        return "wait until the repair has ended"
    if waits_for.startswith("room for"):
        return f"make room, or give up the whole corrupt segment: `barnabas topic repair {topics} --accept-loss`"
    if waits_for.startswith(("room", "a sound disk")):
        return f"provide {waits_for}; `barnabas topic repair {topics}` then tries again"
    if all(map(is_leaderless, repairs)) and waits_for.startswith("broker"):
        return (
            f"bring back {waits_for}. The best log leads after `barnabas.unclean.recovery.timeout.ms` only if enough "
            "replicas have responded, and `barnabas.log.continue.after.loss` is true. To let it lead now, without "
            "the records that only the others have, run "
            f"`barnabas topic repair {topics} --accept-loss`"
        )
    return (
        "bring back the other copy if there is one, and the repair goes on. To go on without the records that only it "
        f"has, run `barnabas topic repair {topics} --accept-loss`"
    )
