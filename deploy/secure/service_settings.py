"""The settings of an encrypted cluster's services and timers. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final
from urllib.parse import quote

from barnabas.deploy.secure.backup_settings import of_backup
from barnabas.deploy.secure.hosts import Host
from barnabas.deploy.secure.node_settings import METRICS_PASSWORD, every_address, scraped_port
from barnabas.deploy.secure.notify_settings import of_notifier
from barnabas.deploy.secure.plan import BACKUP, FORWARDER, HTTP_OFFSET, NOTIFY, ROLES, Login, Plan
from barnabas.local.secure.access import ClientAccess
from barnabas.local.secure.protection import AUTHORITY_FILE
from barnabas.local.services.service import Links
from barnabas.net.addresses import host_port_text
from barnabas.operations.notify.settings import METRICS

_FORWARDERS_PAGES: Final = "127.0.0.1:8290"


def of_forwarder(plan: Plan) -> dict[str, str]:
    return {**_client(plan, FORWARDER), "http.listener": _FORWARDERS_PAGES}


def of_timers(plan: Plan, node: Host, of_node: Mapping[str, str]) -> dict[str, dict[str, str]]:
    """The settings of each timer that runs on this node's host, by role. `of_node` has the node's settings."""
    data_directories = of_node.get("metadata.log.dir") or of_node.get("log.dirs", "")
    timers, found = plan.timers, dict[str, dict[str, str]]()
    if timers.notify_url and node in plan.controller_hosts:
        urls = {role: plan.urls(role) for role in plan.services}
        found[NOTIFY] = of_notifier(timers.notify_url, timers.heartbeat_url, node, plan.controller_hosts, urls)
        if scraped_port(of_node) is not None:  # only its own node's, because a firewall may hide the others'
            password = quote(of_node[METRICS_PASSWORD], safe="")
            found[NOTIFY][METRICS] = f"http://{NOTIFY}:{password}@127.0.0.1:{node.http_port}"
    if timers.backup_url and (own := of_backup(timers.backup_url, node, plan.controllers, data_directories)):
        found[BACKUP] = own
    return {role: _client(plan, role) | own for role, own in found.items()}


def _client(plan: Plan, role: str) -> dict[str, str]:
    login = plan.logins[role]
    access = ClientAccess(plan.bootstrap, login.user, login.password, plan.config_directory / AUTHORITY_FILE)
    return {"bootstrap.servers": plan.bootstrap, **access.service_settings()}


def of_service(plan: Plan, role: str, host: str) -> dict[str, str]:
    """Only clients of the registry take several addresses. For the other services, callers get the first."""
    service, login = ROLES[role], plan.logins.get(role, Login("", ""))
    links = Links(
        f"https://{host_port_text(every_address(host), service.port)}",
        plan.bootstrap,
        {ROLES[each].name: ",".join(plan.urls(each)[: None if each == "registry" else 1]) for each in plan.services},
        plan.config_directory / f"{role}.pem",
        ClientAccess(plan.bootstrap, login.user, login.password, plan.config_directory / AUTHORITY_FILE),
    )
    return {
        **service.connections(links),
        "barnabas.http.allowed.hosts": host,
        "http.listener": f"127.0.0.1:{service.port + HTTP_OFFSET}",
        **service.in_production(host, plan.replicas, links),
    }
