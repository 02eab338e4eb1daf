"""`barnabas doctor`: prints what is wrong with a cluster, and what to do. Exits with 1 on errors or warnings."""

from __future__ import annotations

import sys
from typing import Annotated, Any

import typer

from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import EXIT_FAILED
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.doctor.diagnosis import Diagnosis, diagnose
from barnabas.operations.doctor.finding import Severity
from barnabas.operations.wording import counted

app = noun()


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
    diagnosis = with_admin(access, lambda admin: diagnose(admin, between=between))
    if as_json:
        show_json(_json(diagnosis))
    else:
        _show(diagnosis)
    if not diagnosis.is_healthy:
        raise typer.Exit(EXIT_FAILED)


def _show(diagnosis: Diagnosis) -> None:
    found = diagnosis.causes
    for cause in found:
        finding = cause.finding
        say(f"{cause.severity.value:<7} {finding.entity}: {finding.problem}", hang=8)
        say(f"        why: {finding.why}", hang=13)
        say(f"        do:  {finding.advice}", hang=13)
        for consequence in cause.summary():
            say(f"        so:  {consequence}", hang=13)
    checked = diagnosis.checked
    numbers = ", ".join(counted(checked[f"{noun}s"], noun) for noun in ("broker", "topic", "partition", "group"))
    kinds = ", ".join(counted(sum(cause.severity is each for cause in found), each.value) for each in Severity)
    say(f"checked {numbers}: {kinds}")


def _json(diagnosis: Diagnosis) -> dict[str, Any]:
    findings = diagnosis.findings
    return {
        "cluster_id": diagnosis.seen.snapshot.cluster.cluster_id,
        "healthy": diagnosis.is_healthy,
        "checked": diagnosis.checked,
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
            for cause in diagnosis.causes
        ],
    }
