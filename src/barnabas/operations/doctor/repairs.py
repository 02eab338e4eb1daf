"""Reports damaged replicas, and records that were lost with their last copy."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from barnabas.client.admin_types import LostRecords, ReplicaRepair
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.repairs import lost_offsets
from barnabas.operations.wording import counted, listed


def check(seen: Examination) -> Iterator[Finding]:
    losses = defaultdict[str, list[LostRecords]](list)
    for broker, disks in sorted(seen.disks.items()):
        alike = defaultdict[str, list[ReplicaRepair]](list)
        for repair in disks.repairs:
            alike[repair.waits_for].append(repair)
        yield from (_repairs(broker, each) for each in alike.values())
        for loss in disks.losses:
            losses[loss.topic].append(loss)
        if disks.damaged and not disks.repairs:
            yield Finding(
                Severity.ERROR,
                "damaged-log",
                f"broker {broker}",
                f"has {counted(len(disks.damaged), 'corrupt log')}: {listed(disks.damaged)}",
                "consumers, followers and coordinators cannot read past such a batch",
                "upgrade the brokers, which repair their logs since release 0.5",
            )
    for topic, own in sorted(losses.items()):
        yield Finding(
            Severity.ERROR,
            "lost-records",
            f"topic {topic}",
            "has lost offsets: "
            + listed(dict.fromkeys(f"{lost_offsets(it)} (partition {it.partition})" for it in own)),
            "no copy of these records was left, so the partition went on without them",
            f"check the applications that use them, and run `barnabas topic losses {topic} --acknowledge`",
        )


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
    return (
        "bring back the other copy if there is one, and the repair goes on. To go on without the records that only it "
        f"has, run `barnabas topic repair {topics} --accept-loss`"
    )
