"""The checks that only a process's metrics allow. Each stands for one of Prometheus's alerts."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final

from barnabas.operations.doctor.finding import Severity


class Kind(Enum):
    """What a rule compares with its limit."""

    LEVEL = auto()
    """The highest value of its gauges."""
    EVENTS = auto()
    """The growth of its counters since the oldest reading. One event is worth a message."""
    BURST = auto()
    """The growth of its counters since a recent reading. So the effects of a restart soon stop counting."""
    CHANGES = auto()
    """How many readings have another value of its gauge than the one before."""
    SLOW = auto()
    """The 99th percentile of its histogram since a recent reading. The limit must be the bound of a bucket."""


@dataclass(frozen=True, slots=True)
class Rule:
    """`entity` may name labels, and `problem` the figure. A series counts if its labels begin as `only` says."""

    severity: Severity
    check: str
    kind: Kind
    metrics: tuple[str, ...]
    limit: float
    problem: str
    why: str
    advice: str
    entity: str = "{process}"
    only: Mapping[str, tuple[str, ...]] = field(default_factory=dict)


_LOG: Final = "its log has the reason"
RULES: Final = (
    Rule(
        Severity.ERROR,
        "unclean-leader",
        Kind.EVENTS,
        ("barnabas_unclean_leader_elections_total",),
        0,
        "has elected leaders that may lack acknowledged records: {figure}",
        "those records may be lost",
        "`barnabas topic losses` shows what is lost, and the controller's log names the partitions",
    ),
    Rule(
        Severity.WARNING,
        "isr-shrinks",
        Kind.BURST,
        ("barnabas_isr_shrinks_total",),
        2,
        "keeps dropping replicas from the ISR",
        "its partitions survive fewer failures than planned",
        "its log names the replicas; check their disks and the network",
    ),
    Rule(
        Severity.WARNING,
        "group-rebalances",
        Kind.BURST,
        ("barnabas_group_members_expired_total",),
        12,
        "keeps removing members of groups that have timed out",
        "their groups pause for each rebalance",
        "look for `member expired` in its log; lower the consumers' max.poll.records, or raise max.poll.interval.ms",
    ),
    Rule(
        Severity.WARNING,
        "slow-produce",
        Kind.SLOW,
        ("barnabas_request_latency_seconds",),
        0.5,
        "takes over half a second for {figure}% of produce requests",
        "producers wait",
        "compare the disks of the brokers, because acks=all waits for the slowest",
        only={"api": ("Produce",)},
    ),
    Rule(
        Severity.WARNING,
        "event-loop-busy",
        Kind.SLOW,
        ("barnabas_event_loop_delay_seconds",),
        0.1,
        "runs {figure}% of its tasks over a tenth of a second late",
        "all its requests wait",
        "look for `long turn of the event loop` in its log; if there is none, give it more CPU",
    ),
    Rule(
        Severity.WARNING,
        "slow-metadata",
        Kind.SLOW,
        ("barnabas_quorum_commit_seconds",),
        0.5,
        "takes over half a second for {figure}% of the changes of metadata",
        "new topics and new leaders come late",
        "check whether the controllers' disks are slow, or shared with busy brokers",
    ),
    Rule(
        Severity.WARNING,
        "frequent-elections",
        Kind.CHANGES,
        ("barnabas_quorum_epoch",),
        3,
        "keep electing new leaders",
        "the cluster cannot change during an election",
        "check their disks, and the network between them",
        entity="the controllers",
    ),
    Rule(
        Severity.WARNING,
        "cannot-compact",
        Kind.LEVEL,
        ("barnabas_uncleanable_partitions",),
        0,
        "has corrupt logs that it cannot compact",
        "they keep growing",
        "its log names them; see docs/operate/repairs.md",
    ),
    Rule(
        Severity.WARNING,
        "unusable-settings",
        Kind.LEVEL,
        ("barnabas_unusable_settings",),
        0,
        "has settings that a node cannot use: {figure}",
        "the last good values stay in effect",
        "correct the settings that the nodes' logs name",
        entity="the cluster",
    ),
    Rule(
        Severity.WARNING,
        "connections-refused",
        Kind.EVENTS,
        ("barnabas_connections_refused_total", "barnabas_connections_not_accepted_total"),
        0,
        "has refused connections: {figure}",
        "those clients cannot work",
        "its log says whether TLS has failed, or a limit on connections or open files was reached",
    ),
    Rule(
        Severity.WARNING,
        "handler-fails",
        Kind.EVENTS,
        ("barnabas_handler_failures_total",),
        0,
        "has failed requests because of a bug: {figure}",
        "their clients got errors",
        "its log has the traceback; please report it",
    ),
    Rule(
        Severity.WARNING,
        "connector-waits",
        Kind.LEVEL,
        ("barnabas_connect_task_held_back_seconds", "barnabas_connect_task_call_seconds"),
        30,
        "has waited {figure} s for another system",
        "it moves no records meanwhile",
        "check that system; the worker's log has the reason",
        entity="connector {connector}",
    ),
    Rule(
        Severity.WARNING,
        "connector-skips-records",
        Kind.EVENTS,
        ("barnabas_connect_task_record_errors_total",),
        0,
        "has given up on records: {figure}",
        "its target lacks them",
        "look in its dead-letter topic, or in the worker's log",
        entity="connector {connector}",
    ),
    Rule(
        Severity.WARNING,
        "service-fails",
        Kind.BURST,
        ("barnabas_web_requests_total", "barnabas_registry_requests_total"),
        2,
        "keeps responding with a status of 500 or more",
        "its callers get errors",
        f"check that it reaches the brokers, and its user's ACLs; {_LOG}",
        only={"status": ("5",)},
    ),
    Rule(
        Severity.WARNING,
        "registry-skips-records",
        Kind.EVENTS,
        ("barnabas_registry_records_skipped_total",),
        0,
        "cannot read some records of its topic: {figure}",
        "a schema may be missing",
        "find out who else writes to that topic, and allow only the registry's user to do so",
    ),
    Rule(
        Severity.WARNING,
        "streams-skip-records",
        Kind.EVENTS,
        ("barnabas_streams_bad_records_total",),
        0,
        "could not process some records: {figure}",
        "its results lack them",
        "look in SQL's processing log, or in the application's log and dead-letter topic",
        only={"reason": ("undecodable", "failed", "missed")},
    ),
    Rule(
        Severity.WARNING,
        "operator-cannot-watch",
        Kind.LEVEL,
        ("barnabas_operator_failing_watches",),
        0,
        "cannot watch some resources of Kubernetes",
        "changes of those resources have no effect",
        f"check its roles, and that its namespaces exist; {_LOG}",
    ),
    Rule(
        Severity.WARNING,
        "resource-not-ready",
        Kind.LEVEL,
        ("barnabas_operator_resources",),
        0,
        "are not all ready",
        "they may differ from their specs",
        "`kubectl describe` shows the reason in their conditions",
        entity="the {kind} resources in {resource_namespace}",
        only={"ready": ("false",)},
    ),
)
