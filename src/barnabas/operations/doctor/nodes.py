"""Checks whether brokers reach the controllers and each other, whether clocks agree, and whether disks work."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterator
from statistics import median_low
from typing import Final

from barnabas.client.admin_types import BrokerDisks, ClockReading
from barnabas.client.metadata import NO_LEADER
from barnabas.operations.doctor.finding import Examination, Finding, Severity
from barnabas.operations.doctor.remedies import READ_LOG, SET_CLOCK, free_space, make_room
from barnabas.operations.wording import bytes_text, counted, listed, named_brokers

_APART_SECONDS: Final = 1.0
"""Clocks that are synchronised over the network differ by only milliseconds."""
_FILLING: Final = 0.8
"""The share of a disk from which its owner should plan for more room."""


def check(seen: Examination) -> Iterator[Finding]:
    """All findings about individual nodes, except those about their partitions."""
    yield from _without_controller(seen)
    yield from _not_following(seen)
    yield from _clocks(seen)
    yield from _disks(seen)
    yield from _injected(seen)


def _injected(seen: Examination) -> Iterator[Finding]:
    if failing := {broker: disks.failing_apis for broker, disks in seen.disks.items() if disks.failing_apis}:
        yield Finding(
            Severity.WARNING,
            "injected-failure",
            named_brokers(failing),
            f"requests fail on purpose: {listed(sorted({api for apis in failing.values() for api in apis}))}",
            "clients get errors, late answers or no answers",
            "`barnabas dev heal` ends it",
            several="brokers",
        )


def _without_controller(seen: Examination) -> Iterator[Finding]:
    for broker in sorted(seen.without_controller):
        yield Finding(
            Severity.ERROR,
            "no-controller",
            f"broker {broker}",
            "answers here, but got no answer from the active controller, though other brokers did",
            "it misses new topics and leaders, and may send clients to the wrong brokers",
            f"check controller.quorum.bootstrap.servers and firewalls; {READ_LOG}",
            ails=frozenset({broker}),
        )


def _not_following(seen: Examination) -> Iterator[Finding]:
    """Find running brokers that are out of sync in every partition that some other broker leads."""
    brokers = seen.snapshot.cluster.brokers
    well = {broker.node.id for broker in brokers if not broker.fenced} - {each.broker for each in seen.unreachable}
    full = {  # `full-log-directory` explains these
        (broker, place)
        for broker, disks in seen.disks.items()
        for directory in disks.log_directories
        if directory.path in disks.almost_full
        for place in directory.replicas
    }
    follows: Counter[tuple[int, int]] = Counter()
    lacks: Counter[tuple[int, int]] = Counter()
    for place, partition in seen.snapshot.partitions():
        for broker in well.intersection(partition.replicas) - {partition.leader, *partition.adding}:
            if (
                partition.leader != NO_LEADER
                and broker not in partition.offline_replicas
                and (broker, place) not in full
            ):
                follows[broker, partition.leader] += 1
                lacks[broker, partition.leader] += broker not in partition.isr
    for broker in sorted(well):
        leaders = sorted(leader for (follower, leader), count in lacks.items() if follower == broker and count)
        cut_off = [leader for leader in leaders if lacks[broker, leader] == follows[broker, leader]]
        if cut_off:
            yield Finding(
                Severity.WARNING,
                "not-following",
                f"broker {broker}",
                f"runs, but is out of sync in all partitions led by {named_brokers(cut_off)}: "
                f"{counted(sum(lacks[broker, n] for n in cut_off), 'replica')}",
                "if a leader is lost, this broker cannot take its place",
                f"check in its log whether it reaches {named_brokers(cut_off)} (the listener of "
                "inter.broker.listener.name, firewalls), or whether its disk or network is too slow",
                ails=frozenset({broker}),
            )


def _clocks(seen: Examination) -> Iterator[Finding]:
    readings: dict[str, ClockReading] = {
        f"broker {broker}": disks.clock for broker, disks in seen.disks.items() if disks.clock is not None
    }
    if seen.controller_clock is not None and seen.quorum is not None:
        readings[f"controller {seen.quorum.leader_id}"] = seen.controller_clock
    usual = median_low((each.least + each.most) / 2 for each in readings.values()) if readings else 0.0
    wrong = {
        name: ahead
        for name, each in readings.items()
        if abs(ahead := max(each.least - usual, 0.0) + min(each.most - usual, 0.0)) > _APART_SECONDS
    }
    if wrong:
        yield Finding(
            Severity.WARNING,
            "clocks-apart",
            "the clocks",
            "differ from those of the other nodes: "
            + listed(
                f"{name} by {ahead:+.0f} s" if abs(ahead) >= 10 else f"{name} by {ahead:+.1f} s"
                for name, ahead in sorted(wrong.items())
            ),
            "timestamps, retention and transaction timeouts differ between nodes",
            SET_CLOCK,
        )


def _disks(seen: Examination) -> Iterator[Finding]:
    for broker, disks in sorted(seen.disks.items()):
        offline = [directory.path for directory in disks.log_directories if directory.error is not None]
        if offline:
            yield Finding(
                Severity.ERROR,
                "offline-log-directory",
                f"broker {broker}",
                f"does not use {counted(len(offline), 'log directory').replace('directorys', 'directories')}: "
                + listed(offline),
                "the replicas in it are offline",
                f"repair or mount the disk, and the broker uses it again; {READ_LOG}",
                ails=frozenset({broker}),
            )
        yield from _almost_full(seen, broker, disks)
        yield from _filling(broker, disks)
    yield from _quarantined_logs(seen)


def _almost_full(seen: Examination, broker: int, disks: BrokerDisks) -> Iterator[Finding]:
    for directory in (each for each in disks.log_directories if each.path in disks.almost_full):
        held = [each for place, each in seen.snapshot.partitions() if place in directory.replicas]
        has_left = any(broker in each.out_of_sync for each in held)
        yield Finding(
            Severity.ERROR,
            "full-log-directory",
            f"broker {broker}",
            f"has only {bytes_text(directory.usable_bytes)} free in {directory.path}",
            "other brokers lead its partitions, with one copy less, until it has one and a half times "
            "barnabas.log.min.free.bytes free"
            if has_left and all(each.leader != broker for each in held)
            else "it refuses records for the partitions in it, and producers try again",
            make_room(disks, directory.path),
            ails=frozenset({broker} if has_left else ()),
        )


def _filling(broker: int, disks: BrokerDisks) -> Iterator[Finding]:
    known = (it for it in disks.log_directories if it.error is None and it.total_bytes > 0 and it.usable_bytes >= 0)
    shares = {it.path: (1 - it.usable_bytes / it.total_bytes, it.usable_bytes) for it in known}
    if filling := {path: it for path, it in shares.items() if it[0] > _FILLING and path not in disks.almost_full}:
        yield Finding(
            Severity.WARNING,
            "disk-fills-up",
            f"broker {broker}",
            listed(
                f"the disk of {path} is {share:.0%} full ({bytes_text(free)} free)"
                for path, (share, free) in filling.items()
            ),
            "the broker refuses records shortly before a disk is full",
            free_space(disks, max(filling, key=filling.__getitem__)),
        )


def _quarantined_logs(seen: Examination) -> Iterator[Finding]:
    found = {broker: disks.set_aside for broker, disks in sorted(seen.disks.items()) if disks.set_aside}
    if not found:
        return
    logs = [each for set_aside in found.values() for each in set_aside]
    first = shlex.quote(f"{logs[0].log_directory}/{logs[0].folder}")
    yield Finding(
        Severity.WARNING,
        "logs-set-aside",
        named_brokers(found),
        f"{counted(len(logs), 'log')} that no replica uses, {bytes_text(sum(each.size for each in logs))} in all: "
        + listed((f"{each.log_directory}/{each.folder}" for each in logs), most=2),
        "the metadata did not know them, or their partitions have other logs by now: they may be the last copies of "
        "records, or only take up room",
        "if the controllers lost metadata, restore it and restart the brokers, which then take their logs back; "
        f"otherwise, once the records are no longer needed, run `rm -r {first}` on the host of broker {min(found)}"
        + (", and likewise for the others" if len(logs) > 1 else ""),
        several="brokers",
    )
