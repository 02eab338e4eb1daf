"""Finds and checks the programs beside a cluster, for `doctor` and `top`: services and streams applications."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from barnabas.cli.connection.access import Access
from barnabas.cli.connection.local_services import known_service
from barnabas.cli.schema.session import known_registry
from barnabas.client.admin import Admin
from barnabas.client.network.http_endpoint import HttpEndpoint
from barnabas.operations.doctor.diagnosis import Diagnosis, diagnose
from barnabas.operations.doctor.finding import Finding
from barnabas.operations.doctor.health import worst_first
from barnabas.streams.operations.health import check_applications


async def diagnose_with_applications(admin: Admin, between: float, timeout_seconds: float) -> Diagnosis:
    """Raises ClientError if no broker responds."""
    diagnosis = await diagnose(admin, between=between)
    topics = ((each.name, len(each.partitions)) for each in diagnosis.seen.snapshot.topics)
    found = await check_applications(admin, topics, timeout_seconds)
    return replace(diagnosis, findings=worst_first([*diagnosis.findings, *found]))


def find_services(
    asked: Mapping[str, str | None], authority: Path | None, access: Access
) -> Iterator[tuple[str, HttpEndpoint]]:
    """No address is guessed, because a cluster need not have any service."""
    for role, option in asked.items():
        urls, login = option or os.environ.get(f"BARNABAS_{role.upper()}_URL") or None, None
        tls: Any = {}
        if role == "registry":
            tls = known_registry(urls, access) or {}
            urls, login = tls.pop("url", None), tls.pop("basic_auth_user_info", None)
        elif (known := known_service(role, access)) is not None and (urls is None or known.has(urls)):
            urls, login, tls = urls or known.url, known.login, known.tls
        if authority is not None:
            tls = {**tls, "ssl_cafile": str(authority)}
        for url in urls.split(",") if urls else ():
            yield role, HttpEndpoint(url.strip(), login, tls, f"an address for --{role} looks like http://HOST:PORT")


def finding_json(finding: Finding) -> dict[str, str]:
    texts = {name: getattr(finding, name) for name in ("check", "code", "entity", "host", "problem", "why", "advice")}
    return {"severity": finding.severity.value, **texts}
