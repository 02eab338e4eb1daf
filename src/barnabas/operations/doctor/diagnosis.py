"""Examines a cluster, runs all checks, and orders their findings."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from barnabas.client.admin import Admin
from barnabas.net.addresses import host_of
from barnabas.operations.doctor import (
    audit,
    backups,
    certificates,
    dead_letters,
    delayed,
    mirrors,
    nodes,
    partitions,
    placement,
    policy,
    queues,
    quorum,
    refusals,
    repairs,
    security,
    settings,
    tiers,
)
from barnabas.operations.doctor.causes import Cause, causes
from barnabas.operations.doctor.examine import examine
from barnabas.operations.doctor.finding import Examination, Finding
from barnabas.operations.doctor.health import FORBIDDEN, Health, not_checked, worst_first
from barnabas.operations.wording import listed

_BROKER: Final = re.compile(r"\bbroker (\d+)\b")
_CHECKS = (
    partitions.check,
    placement.check,
    nodes.check,
    refusals.check,
    repairs.check,
    quorum.check,
    settings.check,
    security.check,
    certificates.check,
    audit.check,
    policy.check,
    dead_letters.check,
    queues.check,
    delayed.check,
    tiers.check,
    mirrors.check,
    backups.check,
)


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """The doctor's findings, the worst first, and the data that they rest on."""

    seen: Examination
    findings: Sequence[Finding]

    @property
    def is_healthy(self) -> bool:
        """Whether there are no errors and no warnings."""
        return not Health(self.findings).problems

    @property
    def causes(self) -> list[Cause]:
        """The same findings, each under the one that explains it."""
        return causes(self.findings)

    @property
    def checked(self) -> dict[str, int]:
        """The numbers of brokers, topics, partitions and groups."""
        snapshot = self.seen.snapshot
        return {
            "brokers": len(snapshot.cluster.brokers),
            "topics": len(snapshot.topics),
            "partitions": sum(len(topic.partitions) for topic in snapshot.topics),
            "groups": len(snapshot.committed) + len(snapshot.share_groups),
        }


async def diagnose(admin: Admin, *, between: float = 0.0) -> Diagnosis:
    """Find what does not work, and what the next failure would break. Raises ClientError if no broker responds.

    With `between`, look twice, that many seconds apart, to find the groups whose lag grows.
    """
    seen = await examine(admin, between)
    return Diagnosis(seen, judge(seen))


def judge(seen: Examination) -> list[Finding]:
    """The findings of all checks, the worst first."""
    found = [finding for check in _CHECKS for finding in check(seen)]
    forbidden = [what for what in seen.failures if FORBIDDEN in what]
    if forbidden:
        found.append(_not_allowed(forbidden))
    found += [_not_checked(seen, what) for what in seen.failures if what not in forbidden]
    hosts = _hosts(seen)
    return worst_first(
        replace(each, host=hosts[each.entity]) if each.entity in hosts else each
        for each in found
        if not each.is_among(seen.ignored)
    )


def _hosts(seen: Examination) -> dict[str, str]:
    """The host of each node, by its name as an entity."""
    listeners = {} if seen.quorum is None else seen.quorum.listeners
    return {
        **{f"controller {node}": host_of(each) for node, own in listeners.items() for each in own},
        **{f"broker {each.node.id}": each.node.host for each in seen.snapshot.cluster.brokers},
    }


def _not_checked(seen: Examination, what: str) -> Finding:
    brokers = frozenset(map(int, _BROKER.findall(what))) or frozenset(each.broker for each in seen.unreachable)
    if "UNKNOWN_LEADER_EPOCH" in what:
        advice = "try again. After `metadata restore`, the brokers' logs name the replicas that a partition waits for"
        return not_checked(what.partition(":")[0], what, advice, brokers)
    return not_checked(what.partition(":")[0], what, due_to=brokers)


def _not_allowed(failures: Sequence[str]) -> Finding:
    """One finding for everything that the user may not see, because the fix is the same."""
    things = [what.partition(FORBIDDEN)[0].rpartition(":")[0].rpartition(": ")[2] for what in failures]
    return not_checked(
        "your user",
        f"may not look at everything: {listed(dict.fromkeys(things))}",
        "log in as a super user, or grant this user access: `barnabas acl allow USER describe,describe-configs "
        "--cluster --topic '*' && barnabas acl allow USER describe,describe-configs --group '*'`",
        is_forbidden=True,
    )
