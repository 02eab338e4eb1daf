"""Each alert has a check of the doctor with the same severity and limits, or a reason why it has none."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
import yaml

from barnabas.operations import doctor
from barnabas.operations.doctor import certificates, mirrors, placement, refusals, tiers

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
}
"""The name of the check as the source has it, and the limits."""
WITHOUT_CHECK = {
    "it counts past events, and the doctor sees only the present": """UncleanElection IsrShrinks GroupRebalances
        Elections ConnectionsRefused HandlerFails ServiceFails ConnectSkipsRecords RegistrySkipsRecords
        StreamsSkipsRecords""",
    "only the metrics have the figure": """SlowProduce EventLoopBusy SlowMetadata CannotCompact UnusableSettings
        ConnectTaskWaits AuditLogFails""",
    "each site chooses the limit, and the doctor's exit code must suit all": "GroupLag DiskFillsUp",
    "the doctor does not ask Kubernetes": "OperatorCannotWatch ResourceNotReady",
}


def test_each_alert_has_a_check_or_a_reason():
    assert sorted([*CHECKS, *" ".join(WITHOUT_CHECK.values()).split()]) == sorted(RULES)


@pytest.mark.parametrize("alert", CHECKS)
def test_severity_and_limits_are_the_same(alert):
    (check, *limits), rule = CHECKS[alert], RULES[alert]
    # A repair that does not wait is a note, and the alert's metric leaves it out.
    source = SOURCE.replace(" if first.waits_for else Severity.NOTE", "")
    severities = set(re.findall(rf'Severity\.(\w+),\s+f?"{re.escape(check)}"', source))
    assert severities == {{"critical": "ERROR", "warning": "WARNING"}[rule["labels"]["severity"]]}
    assert all(re.search(rf"{re.escape(limit)}(\s|$)", rule["expr"]) for limit in limits)
