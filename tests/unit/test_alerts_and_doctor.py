"""Each alert has a check of the doctor, with the same severity and limits."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
import yaml

from barnabas.operations import doctor
from barnabas.operations.doctor import (
    certificates,
    metric_rules,
    mirrors,
    nodes,
    partitions,
    placement,
    refusals,
    tiers,
)
from barnabas.operations.doctor.metric_rules import Kind

FILE = Path(__file__).parents[2] / "deploy" / "prometheus" / "alerts.yml"
RULES = {it["alert"].removeprefix("Barnabas"): it for it in yaml.safe_load(FILE.read_bytes())["groups"][0]["rules"]}
SOURCE = "".join(file.read_text(encoding="utf-8") for file in Path(doctor.__file__).parent.glob("*.py"))
CHECKS = {
    "ActiveControllers": ("no-quorum-leader", "!= 1"),
    "OfflinePartitions": ("offline-partitions", "> 0"),
    "UnderMinIsr": ("under-min-isr", "> 0"),
    "RefusesRequests": ("refused-requests", "> 0", f"> {refusals._WRONG_CLOCK_SECONDS}"),
    "DiskFails": ("offline-log-directory", "> 0"),
    "DamagedLog": ("damaged-log", "> 0"),
    "LostRecords": ("lost-records", "> 0"),
    "UnderReplicated": ("under-replicated", "> 0"),
    "BrokerFenced": ("fenced-broker", "> 0"),
    "GroupLagGrows": ("growing-lag", "[15m])) > 0"),  # a small lag wakes nobody, so the alert also has a floor
    "DeadLettersWait": ("lost-dead-letters", "> 0"),
    "DeadLettersLost": ("lost-dead-letters", "> 0"),
    "PartitionSkew": ("{what}-skew", f"> {placement._SKEW_RATIO} *", f">= {placement._SKEW_LEAST} +"),
    "UploadLag": ("upload-lag", f"> {tiers._LONG_WAIT:g}"),
    "BucketFails": ("bucket-fails", "> 0"),
    "DamagedObject": ("bucket-fails", "> 0"),
    "MirrorStopped": ("mirror-stopped", "> 0"),
    "MirrorLag": ("mirror-lag", f"> {mirrors._LONG_LAG:g}"),
    "CertificateEnds": ("certificate-ends", f"< {certificates._SOON_DAYS} * 86400"),
    "ConnectTaskFails": ("connector-failed", '"failed"}) > 0'),
    "ConnectTableOutOfSync": ("table-out-of-sync", "> 0"),
    "ConnectWorkerLeft": ("service-{trouble.state}", "== 0"),
    "ServiceDown": ("service-{trouble.state}", "== 0"),
    "SqlQueryFails": ("query-failed", '"ERROR"}) > 0'),
    "SqlDegraded": ("sql-degraded", "> 0"),
    "SqlWithoutBrokers": ("service-{trouble.state}", "== 0"),
    "DiskFillsUp": ("disk-fills-up", f"> {nodes._FILLING}"),
    "GroupLag": ("large-lag", f"> {partitions._LARGE_LAG}"),
    "AuditLogFails": ("audit-log-fails", "> 0"),
}
"""The name of the check as the source has it, and the limits."""
FROM_METRICS = {
    "UncleanElection": "unclean-leader",
    "IsrShrinks": "isr-shrinks",
    "GroupRebalances": "group-rebalances",
    "SlowProduce": "slow-produce",
    "EventLoopBusy": "event-loop-busy",
    "SlowMetadata": "slow-metadata",
    "Elections": "frequent-elections",
    "CannotCompact": "cannot-compact",
    "UnusableSettings": "unusable-settings",
    "ConnectionsRefused": "connections-refused",
    "HandlerFails": "handler-fails",
    "ConnectTaskWaits": "connector-waits",
    "ConnectSkipsRecords": "connector-skips-records",
    "ServiceFails": "service-fails",
    "RegistrySkipsRecords": "registry-skips-records",
    "StreamsSkipsRecords": "streams-skip-records",
    "OperatorCannotWatch": "operator-cannot-watch",
    "ResourceNotReady": "resource-not-ready",
}
LIMITS_OF_TWO_MINUTES = {"IsrShrinks": ("[10m])) > 10", 10 / 5), "GroupRebalances": ("> 0.1", 0.1 * 120)}
"""The alert's limit, and what that makes in the two minutes between the readings that a rule compares."""
SEVERITIES = {"critical": "ERROR", "warning": "WARNING"}


def test_each_alert_has_a_check():
    assert sorted([*CHECKS, *FROM_METRICS]) == sorted(RULES)
    assert sorted(FROM_METRICS.values()) == sorted(rule.check for rule in metric_rules.RULES)


@pytest.mark.parametrize("alert", CHECKS)
def test_severity_and_limits_are_the_same(alert):
    (check, *limits), rule = CHECKS[alert], RULES[alert]
    # A repair that does not wait is a note, and the alert's metric leaves it out.
    source = SOURCE.replace(" if first.waits_for else Severity.NOTE", "")
    severities = set(re.findall(rf'Severity\.(\w+),(?:  #.*)?\s+f?"{re.escape(check)}"', source))
    # A large lag that does not grow must not stop a rolling restart, which waits for the doctor's exit status.
    assert severities == {"NOTE" if alert == "GroupLag" else SEVERITIES[rule["labels"]["severity"]]}
    assert all(re.search(rf"{re.escape(limit)}(\s|$)", rule["expr"]) for limit in limits)


@pytest.mark.parametrize("alert", FROM_METRICS)
def test_a_rule_reads_the_metrics_of_its_alert(alert):
    [rule], expression = [it for it in metric_rules.RULES if it.check == FROM_METRICS[alert]], RULES[alert]["expr"]
    assert rule.severity.name == SEVERITIES[RULES[alert]["labels"]["severity"]]
    read = set(re.findall(r"barnabas_\w+", expression.partition("unless on")[0]))
    assert read == {f"{name}_bucket" if rule.kind is Kind.SLOW else name for name in rule.metrics}
    for label, starts in rule.only.items():
        assert re.search(rf'{label}=~?"{re.escape("|".join(starts))}\.*"', expression)
    text, limit = LIMITS_OF_TWO_MINUTES.get(alert, (f"> {rule.limit}", rule.limit))
    assert (bool(re.search(rf"{re.escape(text)}(\s|$)", expression)), rule.limit) == (True, limit)
