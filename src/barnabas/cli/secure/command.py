"""`barnabas secure`: write the files of a cluster in which everything is encrypted, and install them on its hosts.

The commands import the rest when they run, because certificates need the extra `security`.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from barnabas.cli.arguments.confirmation import Yes, ask
from barnabas.cli.arguments.options import AsJson, noun
from barnabas.cli.arguments.passwords import ask_password
from barnabas.cli.connection.access import Asked, resolve
from barnabas.cli.connection.operating import operate
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.secure.deploy_command import DEFAULT_DIRECTORY, Directory, deploy
from barnabas.cli.secure.install_command import install
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.deploy.secure.hosts import Host, parse_hosts
from barnabas.deploy.secure.plan import (
    BACKUP,
    FORWARDER,
    NOTIFY,
    PROMETHEUS,
    ROLES,
    Login,
    Plan,
    next_user,
    service_hosts,
    without,
)
from barnabas.local.secure.protection import AUTHORITY_FILE, NODE_FILE

if TYPE_CHECKING:
    from barnabas.deploy.secure.folder import Folder

app = noun("Set up an encrypted cluster and its services: certificates, users, settings and systemd units.")

_Services = Annotated[
    list[str] | None, typer.Option("--services", metavar="HOST", help="A host with all five services.")
]
_Registry = Annotated[
    list[str] | None, typer.Option("--registry", metavar="HOST,...", help="Hosts of the schema registry.")
]
_Connect = Annotated[list[str] | None, typer.Option("--connect", metavar="HOST,...", help="Hosts of Connect workers.")]
_Sql = Annotated[list[str] | None, typer.Option("--sql", metavar="HOST,...", help="Hosts of SQL servers.")]
_Console = Annotated[list[str] | None, typer.Option("--console", metavar="HOST", help="The host of the console.")]
_Bridge = Annotated[list[str] | None, typer.Option("--bridge", metavar="HOST,...", help="Hosts of the HTTP bridge.")]
_Notify = Annotated[
    str | None, typer.Option("--notify", metavar="URL", help="A webhook for the findings of `doctor`, or `none`.")
]
_Heartbeat = Annotated[
    str | None, typer.Option("--heartbeat", metavar="URL", help="A URL that the hosts call each minute, or `none`.")
]
_Backup = Annotated[
    str | None, typer.Option("--backup", metavar="URL", help="A bucket or a folder for hourly backups, or `none`.")
]
_NAME: Final = re.compile(r"[\w.@-]+")


@app.command()
def init(
    hosts: Annotated[
        list[str],
        typer.Argument(metavar="HOST...", help="The hosts of the cluster, ideally three.", show_default=False),
    ],
    directory: Directory = DEFAULT_DIRECTORY,
    user: Annotated[str, typer.Option(metavar="NAME", help="The first user, who may do everything.")] = "admin",
    config_dir: Annotated[
        str, typer.Option(metavar="DIR", help="The directory for these files on the hosts.")
    ] = "/etc/barnabas",
    data_dir: Annotated[
        str, typer.Option(metavar="DIR", help="The data directory on the hosts.")
    ] = "/var/lib/barnabas",
    services: _Services = None,
    registry: _Registry = None,
    connect: _Connect = None,
    sql: _Sql = None,
    console: _Console = None,
    bridge: _Bridge = None,
    notify: _Notify = None,
    heartbeat: _Heartbeat = None,
    backup: _Backup = None,
    as_json: AsJson = False,
) -> None:
    """Create a CA, certificates, users, ACLs and all files for a new cluster. Prints the next steps."""
    from barnabas.deploy.secure.folder import Folder  # noqa: PLC0415
    from barnabas.local.secure.files import new_password  # noqa: PLC0415

    _check_name(user, "--user")
    nodes = parse_hosts(hosts)
    plan = Plan(nodes, Path(config_dir)).extended((), _placed(services, registry, connect, sql, console, bridge))
    plan = _with_timers(plan, notify, heartbeat, backup)
    roles = [*plan.missing_logins, FORWARDER]
    plan = plan.with_logins({role: Login(next_user(role, None, [user]), new_password()) for role in roles})
    folder = Folder.create(directory, plan, user, data_dir)
    if as_json:
        show_json(
            {
                "user": user,
                "client": str(folder.client_file),
                "authority": str(directory / AUTHORITY_FILE),
                "hosts": {node.address(): str(directory / node.folder) for node in nodes},
                "services": {role: plan.urls(role) for role in plan.services},
            }
        )
        return
    say(f"{directory} has a folder for each host, and {folder.client_file.name} for the user {user}. Next:")
    _say_how_to_install(folder, plan)
    names = {node.name for node in nodes}
    if len(names) < len(nodes):
        say("Nodes on the same host need directories of their own: change the paths in their server.properties.")
    if len(names) == 2:
        say("If one of two hosts is lost, the cluster stops. With three it goes on.")
    say(f"Keep {directory} secret: anyone who has its authority.key can add nodes to the cluster.")


@app.command()
def add(
    hosts: Annotated[
        list[str] | None, typer.Argument(metavar="[HOST]...", help="The hosts of new brokers.", show_default=False)
    ] = None,
    directory: Directory = DEFAULT_DIRECTORY,
    services: _Services = None,
    registry: _Registry = None,
    connect: _Connect = None,
    sql: _Sql = None,
    console: _Console = None,
    bridge: _Bridge = None,
    forwarder: Annotated[
        bool, typer.Option("--forwarder", help="The forwarder of delayed records, for a cluster that has none.")
    ] = False,
    controllers: Annotated[
        bool, typer.Option("--controllers", help="The hosts also become controllers. They may be brokers already.")
    ] = False,
    notify: _Notify = None,
    heartbeat: _Heartbeat = None,
    backup: _Backup = None,
    as_json: AsJson = False,
) -> None:
    """Add brokers, controllers, services, notifications or backups to a cluster from `secure init`.

    For new controllers, services and timers, the cluster must be running.
    """
    from barnabas.deploy.secure.folder import Folder  # noqa: PLC0415

    brokers, placed = parse_hosts(hosts or ()), _placed(services, registry, connect, sql, console, bridge)
    if controllers and not brokers:
        raise UsageError("name the hosts of the new controllers")
    if not any((brokers, *placed.values(), forwarder, notify, heartbeat, backup)):
        raise UsageError("name the host of a new broker, or a service, as in --connect HOST")
    folder = Folder(directory)
    plan = _with_timers(folder.plan().extended(brokers, placed), notify, heartbeat, backup)
    if controllers:
        plan = plan.with_controllers(brokers)
        # The new files can only join a cluster, and not begin one.
        with_admin(resolve(Asked(command_config=folder.client_file)), lambda admin: admin.describe_quorum())
    asked = [FORWARDER] if forwarder and FORWARDER not in plan.logins else []
    plan = _with_new_users(folder, plan, [*plan.missing_logins, *asked])
    plan = _without_ended_timers(folder, plan)
    folder.write(plan)
    for warning in folder.warnings:
        say(f"barnabas: warning: {warning}", err=True)
    if as_json:
        show_json({"changed": [str(path) for path in folder.changed.values()]})
    elif folder.changed:
        say(f"{directory} has new files for {', '.join(folder.changed)}. Next:")
        _say_how_to_install(folder, plan)
    else:
        say(f"{directory} has all of these already")


@app.command()
def remove(
    directory: Directory = DEFAULT_DIRECTORY,
    services: _Services = None,
    registry: _Registry = None,
    connect: _Connect = None,
    sql: _Sql = None,
    console: _Console = None,
    bridge: _Bridge = None,
    broker: Annotated[
        str | None, typer.Option(metavar="HOST", help="A broker. Its replicas first move to the others.")
    ] = None,
    yes: Yes = False,
    as_json: AsJson = False,
) -> None:
    """Remove a broker for good, or instances of services. Their schemas, connectors and queries stay in Kafka."""
    from barnabas.deploy.secure.folder import Folder  # noqa: PLC0415

    folder, placed = Folder(directory), _placed(services, registry, connect, sql, console, bridge)
    before = folder.plan()
    plan = without(before, placed) if broker is None or any(placed.values()) else before
    gone = [(role, host) for role, on in before.services.items() for host in on if host in placed[role]]
    if gone:
        ask(f"Delete the settings of {', '.join(f'{role} on {host}' for role, host in gone)}?", yes=yes)
    if broker is not None:
        plan = _without_broker(folder, plan, parse_hosts([broker])[0], yes=yes)
    for role, host in gone:
        folder.remove_service(role, host)
    folder.write(plan)
    if as_json:
        show_json({"changed": [str(path) for path in folder.changed.values()]})
        return
    if folder.changed:
        _say_how_to_install(folder, plan)
    for role, host in gone:
        say(f"If {role} runs on {host}, stop it there: sudo systemctl disable --now barnabas-{role}")


app.command()(deploy)
app.command()(install)


@app.command()
def client(
    user: Annotated[str, typer.Argument(metavar="USER", show_default=False)],
    directory: Directory = DEFAULT_DIRECTORY,
    as_json: AsJson = False,
) -> None:
    """Write a client's properties file for a user from `user set`. Prompts for the password, as that command does."""
    from barnabas.deploy.secure.folder import Folder  # noqa: PLC0415

    _check_name(user, "the user")
    file = Folder(directory).write_client(Login(user, ask_password(user)))
    if as_json:
        show_json({"user": user, "client": str(file)})
    else:
        say(f"{file} has the addresses, the CA and the password. Give it to {user}, for --command-config")


@app.command()
def rotate(
    service: Annotated[
        str,
        typer.Argument(metavar="SERVICE", help="Such as registry, connect, sql or backup.", show_default=False),
    ],
    directory: Directory = DEFAULT_DIRECTORY,
    as_json: AsJson = False,
) -> None:
    """Give a service a new Kafka user and password. The old user works until you remove it."""
    from barnabas.deploy.secure.folder import Folder  # noqa: PLC0415

    folder = Folder(directory)
    before = folder.plan()
    if service not in before.logins:
        known = ", ".join(before.logins) or "none"
        raise CommandError(f"{service} has no Kafka user in {directory}; these have one: {known}")
    plan = _with_new_users(folder, before, [service])
    folder.write(plan)
    old, new = before.logins[service].user, plan.logins[service].user
    if as_json:
        show_json({"user": new, "old_user": old, "changed": [str(path) for path in folder.changed.values()]})
        return
    say(f"{service} has the new user {new}. Next:")
    if service == PROMETHEUS:
        say(f"Give {directory / 'prometheus.yml'} to Prometheus.")
    else:
        _say_how_to_install(folder, plan)
    say(f"Then remove the old user: barnabas user remove {old} --command-config {folder.client_file}")


@app.command("renew")
def renew_certificates(
    hosts: Annotated[
        list[str] | None, typer.Argument(metavar="[HOST]...", help="The hosts.", show_default=False)
    ] = None,
    directory: Directory = DEFAULT_DIRECTORY,
    service: Annotated[
        bool, typer.Option("--service", help="Only certificates for services, which give no access to the brokers.")
    ] = False,
    every: Annotated[bool, typer.Option("--all", help="Every host of the cluster.")] = False,
    as_json: AsJson = False,
) -> None:
    """Renew the certificates of hosts. Nodes and services use a new file at once, without a restart.

    A host that has none yet gets a node's certificate, which is a super user's, unless you give --service.
    """
    from barnabas.deploy.secure.folder import Folder  # noqa: PLC0415

    if every == bool(hosts) or (every and service):
        raise UsageError("name the hosts, or give only --all")
    parsed, folder = parse_hosts(hosts or ()), Folder(directory)
    if every:
        plan = folder.plan()
        apart = plan.folders.keys() - {node.folder for node in plan.nodes}
        parsed = [*plan.nodes, *parse_hosts(sorted(apart))]
    renewed = [(host.name, folder.renew(host, for_service=service)) for host in parsed]
    if as_json:
        show_json({host: str(files[0]) for host, files in renewed})
    for host, files in renewed:
        for file in files:
            kind = "a node's certificate, and a super user's" if file.name == NODE_FILE else "a service's certificate"
            say(f"{file} is new: {kind}. Copy it to {host}, in place of the old one", err=as_json)
        if files[0].name == NODE_FILE and not files[0].with_name("server.properties").exists():
            advice = "If it runs only a service, delete that file and use --service"
            say(f"barnabas: {host} has no server.properties, but got a super user's certificate. {advice}", err=True)
    if every and not as_json:
        _say_how_to_install(folder, folder.plan())


def _check_name(user: str, what: str) -> None:
    if not _NAME.fullmatch(user):
        raise UsageError(f"{what} {user!r} has other characters than letters, digits and ._@-")


def _placed(everything: list[str] | None, *of_roles: list[str] | None) -> dict[str, list[str]]:
    return service_hosts(everything or (), **{role: on or () for role, on in zip(ROLES, of_roles, strict=True)})


def _with_timers(plan: Plan, notify: str | None, heartbeat: str | None, backup: str | None) -> Plan:
    from barnabas.deploy.secure.backup_settings import check_url  # noqa: PLC0415
    from barnabas.deploy.secure.notify_settings import check_urls  # noqa: PLC0415

    given = {"notify_url": notify, "heartbeat_url": heartbeat, "backup_url": backup}
    timers = replace(
        plan.timers, **{name: None if it == "none" else it for name, it in given.items() if it is not None}
    )
    if timers.notify_url is not None:
        check_urls(timers.notify_url, timers.heartbeat_url)
    elif heartbeat not in (None, "none"):
        raise UsageError("--heartbeat needs --notify")
    if timers.backup_url is not None:
        check_url(timers.backup_url)
    return replace(plan, timers=timers)


def _without_ended_timers(folder: Folder, plan: Plan) -> Plan:
    from barnabas.deploy.secure.accounts import end_timer  # noqa: PLC0415

    ended = [role for role in (NOTIFY, BACKUP) if role in plan.logins and role not in plan.timers.roles]
    for role in ended:
        access = resolve(Asked(command_config=folder.client_file))
        with_admin(access, partial(end_timer, role=role, user=plan.logins[role].user))
    return replace(plan, logins={role: login for role, login in plan.logins.items() if role not in ended})


def _without_broker(folder: Folder, before: Plan, host: Host, *, yes: bool) -> Plan:
    from barnabas.deploy.secure.backup_settings import folder_of  # noqa: PLC0415
    from barnabas.operations.membership import retire  # noqa: PLC0415

    if host.address() in {node.address() for node in folder.removed()}:
        return before
    node = before.node_at(host)
    plan = before.without_node(node)
    if node == before.controllers[0] and (url := plan.timers.backup_url) and (path := folder_of(url)):
        advice = f"mount or copy {path} there before `secure deploy`. Otherwise it begins a new one"
        say(f"barnabas: warning: {plan.controllers[0].name} now writes the backup: {advice}", err=True)
    ask(f"Move all replicas away from broker {node.node_id} on {node.name}, and remove it for good?", yes=yes)
    operate(
        resolve(Asked(command_config=folder.client_file)), lambda admin, report: retire(admin, node.node_id, report)
    )
    folder.save(plan)
    folder.remove_node(node, is_controller=node in before.controllers)
    return plan


def _with_new_users(folder: Folder, plan: Plan, roles: Sequence[str]) -> Plan:
    from barnabas.deploy.secure.accounts import create_users  # noqa: PLC0415

    if not roles:
        return plan
    access = resolve(Asked(command_config=folder.client_file))
    return plan.with_logins(with_admin(access, lambda admin: create_users(admin, plan, roles)))


def _say_how_to_install(folder: Folder, plan: Plan) -> None:
    place = (
        "" if (directory := folder.client_file.parent) == DEFAULT_DIRECTORY else f" --dir {shlex.quote(str(directory))}"
    )
    say("1. Install the folders on their hosts, with ssh and sudo:")
    say(f"     barnabas secure deploy{place}")
    say("2. Check the cluster from here:")
    say(f"     barnabas doctor --command-config {folder.client_file}")
    for url in plan.urls("console"):
        say(f"   The console is at {url}")
