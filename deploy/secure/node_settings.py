"""The settings of an encrypted cluster's nodes."""

from __future__ import annotations

import base64
import hashlib
import os
import re
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Final

from barnabas.deploy.secure.grants import acls_for
from barnabas.deploy.secure.hosts import Host
from barnabas.deploy.secure.plan import Login, Plan
from barnabas.local.secure.access import MECHANISM
from barnabas.local.secure.protection import AUTHORITY_FILE, BROKERS, CLIENTS, CONTROLLERS, NODE_FILE, protection
from barnabas.metadata.setting_values import list_items
from barnabas.metadata.users import LEAST_ITERATIONS, SALT_BYTES
from barnabas.net.addresses import host_port_text, parse_host_port
from barnabas.runtime.settings.paths import Use, paths_in
from barnabas.server.listeners.refused_certificates import REFUSED_SERIALS
from barnabas.server.startup import initial_acls, initial_users

SETTINGS_FILE: Final = "server.properties"
METRICS_PASSWORD: Final = "barnabas.metrics.password"
_REAUTHENTICATION_MS: Final = 3_600_000
_OFFSETS: Final = {CLIENTS: 0, CONTROLLERS: 1, BROKERS: 2}
_VOTERS: Final = "controller.quorum.voters"
_BOOTSTRAP: Final = "controller.quorum.bootstrap.servers"
_CLUSTER_ID: Final = "barnabas.cluster.id"
_MIN_IN_SYNC: Final = "min.insync.replicas"
_REJOIN: Final = "barnabas.auto.rejoin"
_CONTROLLER_AUTH: Final = f"listener.name.{CONTROLLERS.lower()}.ssl.client.auth"
_NOT_INHERITED: Final = (
    *(initial_users.SETTING, initial_acls.SETTING, "barnabas.host.id", "broker.rack"),
    *(_REJOIN, _CONTROLLER_AUTH, _MIN_IN_SYNC),
)


def of_first_nodes(
    plan: Plan, admin: Login, *, cluster_id: str, data_directory: str, metrics_password: str
) -> dict[Host, dict[str, str]]:
    """Each is a broker and a controller. Formatting them creates the users and their ACLs."""
    shared = {
        "controller.listener.names": CONTROLLERS,
        _REJOIN: "true",
        METRICS_PASSWORD: metrics_password,
        "log.dirs": data_directory,
        **_replication(plan),
        **protection(plan.config_directory, "broker,controller", admin.user),
        "connections.max.reauth.ms": str(_REAUTHENTICATION_MS),
        **_beginning(plan, admin, cluster_id),
    }
    return {host: _own(host, "broker,controller", is_scraped=True) | shared for host in plan.controllers}


def for_new_cluster(
    plan: Plan, nodes: Mapping[Host, Mapping[str, str]], admin: Login, cluster_id: str, refused: Collection[str]
) -> dict[Host, dict[str, str | None]]:
    """The changes with which the plan's nodes begin another cluster. None removes a setting.

    The old cluster's metadata had the `refused` serial numbers, and the `min.insync.replicas` that later nodes lack.
    """
    beginning, of_controllers = _beginning(plan, admin, cluster_id), (initial_users.SETTING, initial_acls.SETTING)
    in_sync = next(filter(None, (nodes[it].get(_MIN_IN_SYNC) for it in plan.controllers)), str(plan.min_in_sync))
    changes: dict[Host, dict[str, str | None]] = {}
    for host, settings in nodes.items():
        serials = sorted({*list_items(settings.get(REFUSED_SERIALS, "")), *refused})
        changes[host] = {_BOOTSTRAP: None, **beginning, REFUSED_SERIALS: ",".join(serials) or None}
        changes[host] |= {name: beginning.get(name) if host in plan.controllers else None for name in of_controllers}
        if host in plan.controllers:
            changes[host][_MIN_IN_SYNC] = in_sync
    return changes


def can_begin_cluster(plan: Plan, nodes: Mapping[Host, Mapping[str, str]]) -> bool:
    """Whether empty hosts would elect a leader with these settings, and have the users of all services."""
    users = [f"[name={login.user}," for login in plan.logins.values()]
    return len({it.get(_CLUSTER_ID) for it in nodes.values()}) == 1 and all(
        nodes[host].get(_VOTERS) and all(user in nodes[host].get(initial_users.SETTING, "") for user in users)
        for host in plan.controllers
    )


def log_directories_of(settings: Mapping[str, str]) -> list[Path]:
    return [each.path for each in paths_in(settings) if each.use is Use.LOG_DIRECTORY]


def of_later_broker(host: Host, model: Mapping[str, str]) -> dict[str, str]:
    """`model` has the settings of a controller, with any changes that were made since."""
    own = _own(host, "broker", is_scraped=scraped_port(model) is not None)
    return own | {name: value for name, value in model.items() if name not in (*own, *_NOT_INHERITED)}


def of_one_host(model: Mapping[str, str], config_directory: Path) -> list[str]:
    """The settings that another host may need otherwise: for its disks, its rack, or files that it lacks."""
    given = (config_directory / AUTHORITY_FILE, config_directory / NODE_FILE)
    names = [each.setting for each in paths_in(model) if each.use is Use.READ and each.path not in given]
    disks = [each.setting for each in paths_in(model) if each.use is Use.LOG_DIRECTORY]
    return sorted({*names, *(disks if len(disks) > 1 else ()), *({"broker.rack"} & model.keys())})


def for_quorum(plan: Plan, host: Host, settings: Mapping[str, str]) -> dict[str, str | None]:
    """The changes to a node's settings after the controllers have changed. None removes a setting.

    No node keeps a list of first voters. New controllers that cannot reach the old would begin a cluster with it.
    """
    changes: dict[str, str | None] = {_VOTERS: None}
    changes[_BOOTSTRAP] = ",".join(each.address(1) for each in plan.controllers)
    if plan.growth and plan.growth.raises_replicas:
        changes |= {name: it for name, it in _replication(plan).items() if name in settings}
    if host in plan.controllers and not is_controller(settings):
        changes |= {"process.roles": "broker,controller", _REJOIN: "true", _CONTROLLER_AUTH: "required"}
        changes["listeners"] = f"{settings['listeners']},{CONTROLLERS}://:{host.port + 1}"
        changes["advertised.listeners"] = f"{settings['advertised.listeners']},{CONTROLLERS}://{host.address(1)}"
    return changes


def changed_text(text: str, changes: Mapping[str, str | None]) -> str:
    """The operator's other lines and comments stay."""
    for name, value in changes.items():
        line = "" if value is None else f"{name}={value}\n"
        entry = re.compile(rf"^[ \t]*{re.escape(name)}[ \t]*[=:](?:.*\\\r?\n)*.*\n?", re.MULTILINE)
        text, found = entry.subn(line.replace("\\", "\\\\"), text)
        if line and not found:
            text = f"{text.rstrip()}\n{line}"
    return text


def is_controller(settings: Mapping[str, str]) -> bool:
    return "controller" in settings.get("process.roles", "")


def host_of(settings: Mapping[str, str]) -> Host:
    """The node that has these settings. Raises KeyError or ValueError."""
    listeners = dict(each.strip().split("://") for each in list_items(settings["advertised.listeners"]))
    return Host(int(settings["node.id"]), *parse_host_port(listeners[CLIENTS]))


def scraped_port(settings: Mapping[str, str]) -> int | None:
    """None for a node of an earlier release, which serves its metrics only on loopback."""
    is_open = settings.get(METRICS_PASSWORD) and settings.get("http.listener")
    return parse_host_port(settings["http.listener"])[1] if is_open else None


def every_address(host: str) -> str:
    """The address on which a listener is reached under this host's name."""
    return "::" if ":" in host else "0.0.0.0"


def _beginning(plan: Plan, admin: Login, cluster_id: str) -> dict[str, str]:
    acls = [acl for role, login in plan.logins.items() for acl in acls_for(role, login.user)]
    return {
        _CLUSTER_ID: cluster_id,
        _VOTERS: ",".join(f"{each.node_id}@{each.address(1)}" for each in plan.controllers),
        initial_users.SETTING: ",".join(map(_first_user, (admin, *plan.logins.values()))),
        **({initial_acls.SETTING: initial_acls.setting_of(acls)} if acls else {}),
    }


def _replication(plan: Plan) -> dict[str, str]:
    return {
        "default.replication.factor": str(plan.replicas),
        _MIN_IN_SYNC: str(plan.min_in_sync),
        "offsets.topic.replication.factor": str(plan.replicas),
        "transaction.state.log.replication.factor": str(plan.replicas),
        "transaction.state.log.min.isr": str(plan.min_in_sync),
    }


def _own(host: Host, roles: str, *, is_scraped: bool) -> dict[str, str]:
    offsets = {name: offset for name, offset in _OFFSETS.items() if name != CONTROLLERS or "controller" in roles}
    return {
        "process.roles": roles,
        "node.id": str(host.node_id),
        "listeners": ",".join(f"{name}://:{host.port + offset}" for name, offset in offsets.items()),
        "advertised.listeners": ",".join(f"{name}://{host.address(offset)}" for name, offset in offsets.items()),
        "http.listener": host_port_text(every_address(host.name) if is_scraped else "127.0.0.1", host.http_port),
    }


def _first_user(login: Login) -> str:
    """The password itself is not in the nodes' files."""
    salt = os.urandom(SALT_BYTES)
    key = hashlib.pbkdf2_hmac("sha512", login.password.encode(), salt, LEAST_ITERATIONS)
    salted, salt_text = (base64.b64encode(part).decode() for part in (key, salt))
    secret = f'iterations={LEAST_ITERATIONS},salt="{salt_text}",saltedpassword="{salted}"'
    return f"{MECHANISM}=[name={login.user},{secret}]"
