"""`barnabas secure deploy`: install the hosts' folders over ssh, and complete additions and removals of nodes."""

from __future__ import annotations

import shlex
import zipfile
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from barnabas.cli.arguments.options import AsJson
from barnabas.cli.connection.access import Asked, resolve
from barnabas.cli.connection.operating import operate
from barnabas.cli.connection.session import with_admin
from barnabas.cli.failures import CommandError, UsageError
from barnabas.cli.secure.install_command import TIMEOUT, Force, Timeout
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.client.errors import ClientError
from barnabas.deploy.order import Grow, Install, Unregister, deployment_steps
from barnabas.deploy.secure.hosts import Host
from barnabas.deploy.secure.plan import Login
from barnabas.deploy.ssh import Content, Unreachable, install_on_host, look_at_host
from barnabas.deploy.survey import NEW_CLUSTER, Look, missing_majority, require_bare_hosts

if TYPE_CHECKING:
    from barnabas.deploy.secure.folder import Folder

Directory = Annotated[Path, typer.Option("--dir", metavar="DIR", help="The directory with the CA.")]
DEFAULT_DIRECTORY: Final = Path("secure")
_RESPONSE_SECONDS: Final = 5.0
"""A cluster that is slower only costs a look at its hosts."""
_KEEP_STATE_IN_TOPICS: Final = ("registry", "connect", "sql")
_STOP: Final = "sudo systemctl disable --now barnabas@server barnabas-forwarder"


def deploy(
    hosts: Annotated[
        list[str] | None, typer.Argument(metavar="[HOST]...", help="Only these hosts.", show_default=False)
    ] = None,
    directory: Directory = DEFAULT_DIRECTORY,
    is_installed: Annotated[
        bool, typer.Option("--installed", help="Use no ssh: you have run `secure install` on the hosts.")
    ] = False,
    is_new: Annotated[
        bool,
        typer.Option("--new-cluster", help="Begin an empty cluster in place of a lost one, on hosts without data."),
    ] = False,
    package: Annotated[
        Path | None, typer.Option(metavar="WHEEL", help="First install this wheel of Barnabas on each host.")
    ] = None,
    timeout: Timeout = TIMEOUT,
    force: Force = False,
    as_json: AsJson = False,
) -> None:
    """Install each host's folder on that host, one after another, with ssh and sudo. Stops at the first that fails.

    New controllers then join the quorum, and removed brokers are unregistered. You can run it again at any time.
    """
    from barnabas.deploy.growth import grow  # noqa: PLC0415
    from barnabas.deploy.secure.folder import Folder  # noqa: PLC0415
    from barnabas.operations.membership import unregister  # noqa: PLC0415

    if is_new and hosts:
        raise UsageError("--new-cluster installs all hosts, so name none")
    if package is not None:
        _check_package(package, uses_ssh=not is_installed)
    folder, installed = Folder(directory), list[str]()
    look = None if is_installed else partial(_look, folder, is_quiet=as_json)
    if is_new:
        _begin_anew(folder, look)
    plan, asked = folder.plan(), Asked(command_config=folder.client_file)
    steps = deployment_steps(plan, folder.removed(), hosts or (), directory)
    trouble = _why_no_leader(folder, look)
    options = [*(["--force"] * force), *([] if timeout == TIMEOUT else ["--timeout", str(timeout)])]
    for step in steps:
        match step:
            case Install() if not is_installed:
                say(f"Installing {step.folder}", err=True)
                try:
                    wheel = None if step.is_removed else package
                    install_on_host(folder.path_of(step.folder), step.host, options, wheel, is_quiet=as_json)
                    installed.append(step.folder)
                except Unreachable:
                    if not step.is_removed:
                        raise
                    advice = f"If it ever boots again, run there: {_STOP}"
                    say(f"barnabas: warning: {step.host} cannot be reached. {advice}", err=True)
            case Unregister(node, is_controller):
                serials = folder.revocations.revoke(node.folder)
                remove = partial(unregister, node=node.node_id, is_controller=is_controller, refused_serials=serials)
                with_admin(resolve(asked), remove)
                folder.forget(node)
            case Grow():
                operate(resolve(asked), partial(grow, plan), "copying")
                if step.is_last:
                    folder.save(replace(plan, growth=None))
    if trouble is not None:
        raise CommandError(trouble)
    if as_json:
        show_json({"installed": installed})
    elif is_new:
        _say_how_to_go_on(folder, is_installed=not is_installed)
    else:
        say(f"Done. Check the cluster: barnabas doctor --command-config {folder.client_file}")


def _check_package(package: Path, *, uses_ssh: bool) -> None:
    if not uses_ssh:
        raise UsageError("--package needs ssh, so it does not go with --installed")
    if not (package.match("barnabas-*.whl") and zipfile.is_zipfile(package)):
        raise UsageError(
            f"--package {package} is not a wheel of Barnabas. In a checkout, `pip wheel --no-deps .` builds one"
        )


def _look(folder: Folder, node: Host, *, is_quiet: bool) -> Content:
    from barnabas.deploy.install.units import NODE, stamp_of  # noqa: PLC0415
    from barnabas.deploy.secure.node_settings import log_directories_of  # noqa: PLC0415

    say(f"Looking for data on {node.name}", err=True)
    stamp = stamp_of(folder.plan().config_directory, NODE)
    return look_at_host(node.name, stamp, log_directories_of(folder.nodes()[node]), is_quiet=is_quiet)


def _begin_anew(folder: Folder, look: Look | None) -> None:
    """Without ssh, `secure install` refuses a host with the old cluster's data, because the cluster id is new."""
    security = resolve(Asked(command_config=folder.client_file)).security
    user, password = security.get("sasl_username"), security.get("sasl_password")
    if not (user and password):
        raise CommandError(f"{folder.client_file} needs the name and the password of the first user")
    if look is not None:
        require_bare_hosts(folder.plan(), look)
    elif _cluster_responds(folder):
        raise CommandError("the cluster of this directory is running, so nothing was changed")
    folder.begin_anew(Login(user, password))


def _why_no_leader(folder: Folder, look: Look | None) -> str | None:
    """Raises OperationError if the hosts must not be installed."""
    from barnabas.deploy.secure.node_settings import can_begin_cluster  # noqa: PLC0415

    if can_begin_cluster(plan := folder.plan(), folder.nodes()) or _cluster_responds(folder):
        return None
    if look is None:
        return f"the cluster does not respond. If its data is lost, begin a new one with {NEW_CLUSTER}"
    return missing_majority(plan, look)


def _cluster_responds(folder: Folder) -> bool:
    access = resolve(Asked(command_config=folder.client_file, timeout=_RESPONSE_SECONDS))
    try:
        with_admin(access, lambda admin: admin.describe_quorum())
    except ClientError:
        return False
    return True


def _say_how_to_go_on(folder: Folder, *, is_installed: bool) -> None:
    if not is_installed:
        say("The hosts' folders are those of a new cluster. Run `sudo barnabas secure install FOLDER` on each host.")
    plan = folder.plan()
    url = shlex.quote(plan.timers.backup_url or "URL")
    say(f"The new cluster is empty. Keep a new copy of {folder.client_file.parent}, and restore the backup:")
    say(f"     barnabas backup restore {url} --command-config {folder.client_file}")
    units: dict[str, list[str]] = {}
    for role in _KEEP_STATE_IN_TOPICS:
        for host in plan.services.get(role, ()):
            units.setdefault(host, []).append(f"barnabas-{role}")
    if units:
        say("Then restart the services, so that they read their restored topics:")
    for host, names in units.items():
        say(f"     ssh -t {host} 'sudo systemctl restart {' '.join(names)}'")
