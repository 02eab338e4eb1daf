"""The files with which Prometheus and Grafana watch an encrypted cluster."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from importlib import resources
from typing import Final

from barnabas.deploy.secure.hosts import Host
from barnabas.deploy.secure.node_settings import METRICS_PASSWORD, scraped_port
from barnabas.deploy.secure.plan import PROMETHEUS, Login, Plan
from barnabas.local.secure.protection import AUTHORITY_FILE
from barnabas.net.addresses import host_port_text
from barnabas.operations.doctor.certificates import OWN_SOON_DAYS

_RULES: Final = "alerts.yml"
_CERTIFICATE_LIMIT: Final = "- time() < {days} * 86400"


def monitoring_files(plan: Plan, nodes: Mapping[Host, Mapping[str, str]]) -> dict[str, str]:
    """The text of each file, by its name in the cluster's directory. `nodes` has each node's settings."""
    packaged = resources.files("barnabas.deploy")
    dashboards = [file for file in (packaged / "grafana").iterdir() if file.name.endswith(".json")]
    rules = (packaged / "prometheus" / _RULES).read_text(encoding="utf-8")
    rules = rules.replace(_CERTIFICATE_LIMIT.format(days=30), _CERTIFICATE_LIMIT.format(days=OWN_SOON_DAYS))
    jobs = _scrape_jobs(plan, nodes)
    return {
        "prometheus.yml": f"{jobs}rule_files: [{_RULES}]\n",
        "scrape-configs.yml": jobs,  # Prometheus refuses rule_files in a file of its scrape_config_files
        _RULES: f"# `barnabas secure` writes this file anew. Make your changes in another one.\n{rules}",
        **{f"grafana-{file.name}": file.read_text(encoding="utf-8") for file in dashboards},
    }


def _scrape_jobs(plan: Plan, nodes: Mapping[Host, Mapping[str, str]]) -> str:
    lines = [f"# Written by `barnabas secure`. Keep {AUTHORITY_FILE} in the same directory."]
    targets: dict[str, list[str]] = {}
    for host, settings in nodes.items():
        if (port := scraped_port(settings)) is None:
            lines.append(f"# {host.address()} is left out: it needs {METRICS_PASSWORD} and an open http.listener.")
        else:
            targets.setdefault(settings[METRICS_PASSWORD], []).append(host_port_text(host.name, port))
    lines.append("scrape_configs:")
    for number, (password, addresses) in enumerate(targets.items(), start=1):
        lines += _job("barnabas" if number == 1 else f"barnabas-{number}", Login(PROMETHEUS, password), addresses)
    for role in plan.services:
        lines += _job(f"barnabas-{role}", plan.logins[PROMETHEUS], plan.addresses(role))
        lines += ["    scheme: https", f"    tls_config: {json.dumps({'ca_file': AUTHORITY_FILE})}"]
    return "\n".join([*lines, ""])


def _job(name: str, login: Login, addresses: Sequence[str]) -> list[str]:
    return [
        f"  - job_name: {name}",
        f"    static_configs: {json.dumps([{'targets': addresses}])}",
        f"    basic_auth: {json.dumps({'username': login.user, 'password': login.password})}",
    ]
