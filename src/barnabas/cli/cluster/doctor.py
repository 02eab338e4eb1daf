"""`barnabas doctor`: prints what is wrong with a cluster, and what to do. Exits with 1 on errors or warnings."""

from __future__ import annotations

import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any

import typer

from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.cluster.programs import diagnose_with_applications, find_services, finding_json
from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import in_trio, with_admin
from barnabas.cli.failures import EXIT_FAILED
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.client.network.http_endpoint import HttpEndpoint
from barnabas.operations.doctor import metric_readings
from barnabas.operations.doctor.causes import causes
from barnabas.operations.doctor.diagnosis import Diagnosis
from barnabas.operations.doctor.examine import ignored_checks
from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.doctor.health import Health
from barnabas.operations.doctor.metric_pages import pages_at, read_pages
from barnabas.operations.doctor.metric_readings import Reading
from barnabas.operations.doctor.services import ServiceReport, check_services
from barnabas.operations.wording import counted

app = noun()


@app.command()
def doctor(
    between: Annotated[
        float,
        typer.Option(min=0, metavar="SECONDS", help="Time between two checks, to detect growing lag. 0: check once."),
    ] = 10.0,
    registries: Annotated[
        str | None,
        typer.Option("--registry", metavar="URL,...", help="Schema registries to check. Or BARNABAS_REGISTRY_URL."),
    ] = None,
    connect: Annotated[
        str | None, typer.Option(metavar="URL,...", help="Connect workers to check. Or BARNABAS_CONNECT_URL.")
    ] = None,
    sql: Annotated[
        str | None, typer.Option(metavar="URL,...", help="SQL servers to check. Or BARNABAS_SQL_URL.")
    ] = None,
    console: Annotated[
        str | None, typer.Option(metavar="URL,...", help="Consoles to check. Or BARNABAS_CONSOLE_URL.")
    ] = None,
    bridge: Annotated[
        str | None, typer.Option(metavar="URL,...", help="HTTP bridges to check. Or BARNABAS_BRIDGE_URL.")
    ] = None,
    metrics: Annotated[
        str | None, typer.Option(metavar="URL,...", help="Nodes or other processes whose metrics to check.")
    ] = None,
    authority: Annotated[
        Path | None, typer.Option("--ca-file", metavar="FILE", help="The CA that signed their certificates.")
    ] = None,
    as_json: AsJson = False,
    *,
    access: Access,
) -> None:
    """Check a cluster: what does not work, what the next failure would break, and what to do about it.

    It finds the services of `barnabas dev` by itself. Exits with 1 if there are errors or warnings.
    It leaves out the checks that the variable DOCTOR_IGNORE lists.
    """
    asked = {"registry": registries, "connect": connect, "sql": sql, "console": console, "bridge": bridge}
    services = list(find_services(asked, authority, access))
    pages = pages_at(metrics.split(",") if metrics else (), "--metrics")
    if between and sys.stderr.isatty():
        say(f"checking twice, {between:g} seconds apart", err=True)
    try:
        diagnosis = with_admin(access, lambda admin: _diagnose(admin, pages, between, access.timeout))
    except ClientError:
        if services:
            _show_services_alone(in_trio(check_services, services, access.timeout), as_json=as_json)
        raise
    reports = in_trio(check_services, services, access.timeout)
    diagnosis = replace(diagnosis, findings=_with_services(diagnosis.findings, reports))
    if as_json:
        cluster_id, found = diagnosis.seen.snapshot.cluster.cluster_id, _json(diagnosis.findings, reports)
        show_json({"cluster_id": cluster_id, "healthy": diagnosis.is_healthy, "checked": diagnosis.checked, **found})
    else:
        _show(diagnosis.findings, reports)
        _show_totals(diagnosis)
    if not diagnosis.is_healthy:
        raise typer.Exit(EXIT_FAILED)


async def _diagnose(admin: Admin, pages: Mapping[str, HttpEndpoint], between: float, seconds: float) -> Diagnosis:
    earlier = [Reading(time.monotonic(), (await read_pages(pages, seconds))[0])] if between else []
    diagnosis = await diagnose_with_applications(admin, between, seconds)
    figures, unread = await read_pages(pages, seconds)
    found = metric_readings.check(earlier, Reading(time.monotonic(), figures))
    return replace(diagnosis, findings=[*diagnosis.findings, *found, *unread])


def _with_services(findings: Sequence[Finding], reports: Sequence[ServiceReport]) -> list[Finding]:
    found, ignored = [*findings, *(finding for report in reports for finding in report.findings)], ignored_checks()
    return Health(each for each in found if not each.is_among(ignored)).findings


def _show_services_alone(reports: Sequence[ServiceReport], *, as_json: bool) -> None:
    findings = _with_services((), reports)
    if as_json:
        show_json({"cluster_id": None, "healthy": False, "checked": {}, **_json(findings, reports)})
    else:
        _show(findings, reports)


def _show(findings: Sequence[Finding], reports: Sequence[ServiceReport]) -> None:
    for cause in causes(findings):
        finding = cause.finding
        say(f"{cause.severity.value:<7} {finding.entity}: {finding.problem}", hang=8)
        say(f"        why: {finding.why}", hang=13)
        say(f"        do:  {finding.advice}", hang=13)
        for consequence in cause.summary():
            say(f"        so:  {consequence}", hang=13)
    for report in reports:
        say(f"{report.role} at {report.url}: {report.state}")


def _show_totals(diagnosis: Diagnosis) -> None:
    checked, found = diagnosis.checked, diagnosis.causes
    numbers = ", ".join(counted(checked[f"{noun}s"], noun) for noun in ("broker", "topic", "partition", "group"))
    kinds = ", ".join(counted(sum(cause.severity is each for cause in found), each.value) for each in Severity)
    say(f"checked {numbers}: {kinds}")


def _json(findings: Sequence[Finding], reports: Sequence[ServiceReport]) -> dict[str, Any]:
    states = [{"role": each.role, "url": each.url, "state": each.state} for each in reports]
    return {
        "findings": [finding_json(finding) for finding in findings],
        "causes": [
            {
                "finding": findings.index(cause.finding),
                "consequences": [findings.index(each) for each in cause.consequences],
            }
            for cause in causes(findings)
        ],
        **({"services": states} if states else {}),
    }
