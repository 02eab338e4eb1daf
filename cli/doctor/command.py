"""The command: examine the cluster, run the checks, print the findings. Exits with 1 on errors or warnings."""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from typing import Annotated, Any, Final

import typer

from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.doctor import nodes, partitions, placement, quorum, security, settings
from barnabas.cli.doctor.causes import causes
from barnabas.cli.doctor.examine import examine
from barnabas.cli.doctor.finding import Examination, Finding, Severity, counted, listed
from barnabas.cli.failures import EXIT_FAILED
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say

app = noun()

_BROKER: Final = re.compile(r"\bbroker (\d+)\b")
_FORBIDDEN: Final = "_AUTHORIZATION_FAILED"
_UNSEEN: Final = "there may be problems that cannot be seen"
_CHECKS = (partitions.check, placement.check, nodes.check, quorum.check, settings.check, security.check)


@app.command()
def doctor(
    between: Annotated[
        float,
        typer.Option(min=0, metavar="SECONDS", help="Time between two checks, to detect growing lag. 0: check once."),
    ] = 10.0,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Check a cluster: what does not work, what the next failure would break, and what to do about it.

    Exits with 1 if there are errors or warnings.
    """
    if between and sys.stderr.isatty():
        say(f"checking twice, {between:g} seconds apart", err=True)
    seen = with_admin(access, lambda admin: examine(admin, between))
    findings = judge(seen)
    if as_json:
        show_json(_json(seen, findings))
    else:
        _show(seen, findings)
    if any(finding.severity is not Severity.NOTE for finding in findings):
        raise typer.Exit(EXIT_FAILED)


def judge(seen: Examination) -> list[Finding]:
    """The findings of all checks, the worst first."""
    found = [finding for check in _CHECKS for finding in check(seen)]
    forbidden = [what for what in seen.failures if _FORBIDDEN in what]
    if forbidden:
        found.append(_not_allowed(forbidden))
    found += [_not_checked(seen, what) for what in seen.failures if what not in forbidden]
    order = list(Severity)
    return sorted(found, key=lambda finding: order.index(finding.severity))


def _not_checked(seen: Examination, what: str) -> Finding:
    return Finding(
        Severity.WARNING,
        "not-checked",
        what.partition(":")[0],
        what,
        _UNSEEN,
        "check that the brokers run and that you have access; then try again",
        due_to=frozenset(map(int, _BROKER.findall(what))) or frozenset(each.broker for each in seen.unreachable),
    )


def _not_allowed(failures: Sequence[str]) -> Finding:
    """One finding for everything that the user may not see, because the fix is the same."""
    things = [what.partition(_FORBIDDEN)[0].rpartition(":")[0].rpartition(": ")[2] for what in failures]
    return Finding(
        Severity.WARNING,
        "not-checked",
        "your user",
        f"may not look at everything: {listed(dict.fromkeys(things))}",
        _UNSEEN,
        "log in as a super user, or grant this user access: barnabas acl allow USER describe,describe-configs "
        "--cluster --topic '*'; barnabas acl allow USER describe --group '*'",
    )


def _show(seen: Examination, findings: Sequence[Finding]) -> None:
    found = causes(findings)
    for cause in found:
        finding = cause.finding
        say(f"{cause.severity.value:<7} {finding.entity}: {finding.problem}", hang=8)
        say(f"        why: {finding.why}", hang=13)
        say(f"        do:  {finding.advice}", hang=13)
        for consequence in cause.summary():
            say(f"        so:  {consequence}", hang=13)
    checked = _checked(seen)
    numbers = ", ".join(counted(checked[f"{noun}s"], noun) for noun in ("broker", "topic", "partition", "group"))
    kinds = ", ".join(counted(sum(cause.severity is each for cause in found), each.value) for each in Severity)
    say(f"checked {numbers}: {kinds}")


def _checked(seen: Examination) -> dict[str, int]:
    return {
        "brokers": len(seen.snapshot.cluster.brokers),
        "topics": len(seen.snapshot.topics),
        "partitions": sum(len(topic.partitions) for topic in seen.snapshot.topics),
        "groups": len(seen.snapshot.committed),
    }


def _json(seen: Examination, findings: Sequence[Finding]) -> dict[str, Any]:
    return {
        "cluster_id": seen.snapshot.cluster.cluster_id,
        "healthy": all(finding.severity is Severity.NOTE for finding in findings),
        "checked": _checked(seen),
        "findings": [
            {
                "severity": finding.severity.value,
                "check": finding.check,
                "entity": finding.entity,
                "problem": finding.problem,
                "why": finding.why,
                "advice": finding.advice,
            }
            for finding in findings
        ],
        "causes": [
            {
                "finding": findings.index(cause.finding),
                "consequences": [findings.index(each) for each in cause.consequences],
            }
            for cause in causes(findings)
        ],
    }
