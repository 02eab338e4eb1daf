"""Which host runs which node and service, and as which Kafka users the services connect. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import count
from pathlib import Path
from typing import Final

from barnabas.deploy.secure.hosts import Host, check_ports, parse_hosts
from barnabas.local.secure.service_users import user_of
from barnabas.local.services import SERVICES
from barnabas.local.services.service import ProductionService
from barnabas.local.services.sql import INTERNAL_PORT
from barnabas.net.addresses import host_port_text
from barnabas.operations.errors import InvalidInput

_BY_ROLE: Final = {service.role: service for service in SERVICES.values() if isinstance(service, ProductionService)}
ROLES: Final = {role: _BY_ROLE[role] for role in ("registry", "connect", "sql", "console", "bridge")}
"""Each calls only those before it."""
PROMETHEUS: Final = "prometheus"
FORWARDER: Final = "forwarder"
"""Of delayed records. Nothing calls it, so it has no URL and no certificate. It runs if it has a user."""
NOTIFY: Final = "notify"
BACKUP: Final = "backup"
REMOVED: Final = "removed"
"""This file marks the folder of a host that has left the cluster."""
HTTP_OFFSET: Final = 200
_REPLICAS: Final = 3


@dataclass(frozen=True, slots=True)
class Login:
    user: str
    password: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class Timers:
    """Where the hosts post findings and write backups. None if they do not."""

    notify_url: str | None = field(default=None, repr=False)
    heartbeat_url: str | None = field(default=None, repr=False)
    backup_url: str | None = None

    @property
    def roles(self) -> list[str]:
        return [role for role, url in ((NOTIFY, self.notify_url), (BACKUP, self.backup_url)) if url]


@dataclass(frozen=True, slots=True)
class Growth:
    """What the running cluster still has to do for the controllers that `secure add` has written."""

    controllers: tuple[int, ...]
    raises_replicas: bool


@dataclass(frozen=True, slots=True)
class Plan:
    """`controllers` are also brokers. `services` has the hosts of each role, and `logins` its user."""

    controllers: Sequence[Host]
    config_directory: Path
    brokers: Sequence[Host] = ()
    services: Mapping[str, Sequence[str]] = field(default_factory=dict)
    logins: Mapping[str, Login] = field(default_factory=dict)
    timers: Timers = Timers()
    growth: Growth | None = None
    last_removed_id: int = 0
    """No later node gets a removed broker's id, because the cluster keeps that id's cordon and settings."""

    @property
    def nodes(self) -> list[Host]:
        return [*self.controllers, *self.brokers]

    @property
    def bootstrap(self) -> str:
        """Only the controllers, so that a new broker changes no other file."""
        return ",".join(host.address() for host in self.controllers)

    @property
    def replicas(self) -> int:
        return min(_REPLICAS, len(self.controllers))

    @property
    def min_in_sync(self) -> int:
        return max(1, self.replicas - 1)

    @property
    def controller_hosts(self) -> list[Host]:
        """One controller on each of their hosts."""
        return [*{host.name: host for host in self.controllers}.values()]

    @property
    def joining(self) -> list[Host]:
        """The controllers that are not in the quorum yet."""
        return [node for node in self.controllers if self.growth and node.node_id in self.growth.controllers]

    @property
    def forwarders(self) -> list[Host]:
        return self.controller_hosts if FORWARDER in self.logins else []

    @property
    def missing_logins(self) -> list[str]:
        needed = [role for role in self.services if ROLES[role].grants({})]
        needed += [*([PROMETHEUS] if self.services else ()), *self.timers.roles]
        return [role for role in needed if role not in self.logins]

    @property
    def folders(self) -> dict[str, str]:
        """The host of each folder: those of the nodes first."""
        return {node.folder: node.name for node in self.nodes} | {it: it for on in self.services.values() for it in on}

    def addresses(self, role: str) -> list[str]:
        return [host_port_text(host, ROLES[role].port) for host in self.services.get(role, ())]

    def urls(self, role: str) -> list[str]:
        return [f"https://{address}" for address in self.addresses(role)]

    def with_logins(self, logins: Mapping[str, Login]) -> Plan:
        return replace(self, logins={**self.logins, **logins})

    def extended(self, brokers: Sequence[Host], services: Mapping[str, Sequence[str]]) -> Plan:
        """With these too, unless it has them already. Raises InvalidInput."""
        ids = count(max(self.last_removed_id, *(node.node_id for node in self.nodes)) + 1)
        known = {node.address() for node in self.nodes}
        new = [replace(host, node_id=next(ids)) for host in brokers if host.address() not in known]
        hosts = {role: [*dict.fromkeys([*self.services.get(role, ()), *services.get(role, ())])] for role in ROLES}
        if len(hosts["console"]) > 1:
            raise InvalidInput(f"the console keeps its sessions in memory, so only {hosts['console'][0]} can run it")
        plan = replace(self, brokers=[*self.brokers, *new], services={role: on for role, on in hosts.items() if on})
        check_ports(plan.nodes)
        for node in plan.nodes:
            for role in (role for role, on in plan.services.items() if node.name in on):
                if shared := _ports_of(role) & set(node.ports):
                    raise InvalidInput(f"the node {node.address()} and the service {role} both need port {min(shared)}")
        return plan

    def with_controllers(self, hosts: Sequence[Host]) -> Plan:
        """These nodes of the plan become controllers. Raises InvalidInput."""
        wanted = {host.address() for host in hosts}
        new = [node for node in self.brokers if node.address() in wanted]
        if not new:
            return self
        controllers = sorted([*self.controllers, *new], key=lambda node: node.node_id)
        if len(controllers) == 2:
            raise InvalidInput("two controllers are worse than one, because both must run: name two hosts")
        plan = replace(self, controllers=controllers, brokers=[node for node in self.brokers if node not in new])
        earlier = self.growth or Growth((), raises_replicas=False)
        ids = (*earlier.controllers, *(node.node_id for node in new))
        return replace(plan, growth=Growth(ids, earlier.raises_replicas or plan.replicas > self.replicas))

    def node_at(self, host: Host) -> Host:
        """Raises InvalidInput."""
        for node in (node for node in self.nodes if node.address() == host.address()):
            return node
        known = ", ".join(node.address() for node in self.nodes)
        raise InvalidInput(f"the cluster has no broker at {host.address()}. It has: {known}")

    def without_node(self, node: Host) -> Plan:
        """Raises InvalidInput."""
        controllers = [each for each in self.controllers if each != node]
        if len(controllers) < self.replicas:
            raise InvalidInput(
                f"{node.name} is also a controller, and the cluster needs {self.replicas}. To move it, first run "
                "`barnabas secure add NEW-HOST --controllers`. To replace a dead host under its name, run "
                f"`barnabas secure deploy {node.folder}`"
            )
        if self.growth is not None:
            raise InvalidInput("the new controllers have not joined yet: first run `barnabas secure deploy`")
        brokers, last = [each for each in self.brokers if each != node], max(self.last_removed_id, node.node_id)
        return replace(self, controllers=controllers, brokers=brokers, last_removed_id=last)


def without(plan: Plan, services: Mapping[str, Sequence[str]]) -> Plan:
    """The services' users stay, for an instance that is added later. Raises InvalidInput."""
    hosts = {role: [each for each in on if each not in services.get(role, ())] for role, on in plan.services.items()}
    if hosts == {role: [*on] for role, on in plan.services.items()}:
        known = "; ".join(f"{role} on {', '.join(on)}" for role, on in plan.services.items()) or "none"
        raise InvalidInput(f"name a service and its host, as in --connect HOST. The cluster has: {known}")
    return replace(plan, services={role: on for role, on in hosts.items() if on})


def service_hosts(everything: Sequence[str], **named: Sequence[str]) -> dict[str, list[str]]:
    """The hosts of each role, from the options. Raises InvalidInput."""
    found = {}
    for role, texts in named.items():
        given = [part for text in (*everything, *texts) for part in text.split(",")]
        found[role] = [parse_hosts([text])[0].name for text in given]
        for text, name in zip(given, found[role], strict=True):
            if text.strip("[]") != name:
                raise InvalidInput(f"{text!r}: name a service's host without a port; {role} uses {ROLES[role].port}")
    return found


def next_user(role: str, current: Login | None, taken: Collection[str]) -> str:
    """`barnabas-ROLE`, then `barnabas-ROLE-2`, and so on. A name that the cluster has may be in use elsewhere."""
    first = user_of(role)
    suffix = "" if current is None else current.user.rpartition("-")[2]
    start = 1 if current is None else int(suffix) + 1 if suffix.isdecimal() else 2
    names = (first if number == 1 else f"{first}-{number}" for number in count(start))
    return next(name for name in names if name not in taken)


def _ports_of(role: str) -> set[int]:
    port = ROLES[role].port
    return {port, port + HTTP_OFFSET, *([INTERNAL_PORT] if role == "sql" else ())}
