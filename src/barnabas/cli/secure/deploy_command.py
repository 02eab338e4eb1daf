"""`barnabas secure deploy`: install the hosts' folders over ssh, and complete additions and removals of nodes."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Annotated, Final

import typer

from barnabas.cli.arguments.options import AsJson
from barnabas.cli.connection.access import Asked, resolve
from barnabas.cli.connection.operating import operate
from barnabas.cli.connection.session import with_admin
from barnabas.cli.secure.install_command import TIMEOUT, Force, Timeout
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say
from barnabas.deploy.order import Grow, Install, Unregister, deployment_steps
from barnabas.deploy.ssh import Unreachable, install_on_host

Directory = Annotated[Path, typer.Option("--dir", metavar="DIR", help="The directory with the CA.")]
DEFAULT_DIRECTORY: Final = Path("secure")
_STOP: Final = "sudo systemctl disable --now barnabas@server barnabas-forwarder"


def deploy(
    hosts: Annotated[
        list[str] | None, typer.Argument(metavar="[HOST]...", help="Only these hosts.", show_default=False)
    ] = None,
    directory: Directory = DEFAULT_DIRECTORY,
    is_installed: Annotated[
        bool, typer.Option("--installed", help="Use no ssh: you have run `secure install` on the hosts.")
    ] = False,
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

    folder, installed = Folder(directory), list[str]()
    plan, asked = folder.plan(), Asked(command_config=folder.client_file)
    options = [*(["--force"] * force), *([] if timeout == TIMEOUT else ["--timeout", str(timeout)])]
    for step in deployment_steps(plan, folder.removed(), hosts or (), directory):
        match step:
            case Install() if not is_installed:
                say(f"Installing {step.folder}", err=True)
                try:
                    install_on_host(folder.path_of(step.folder), step.host, options, is_quiet=as_json)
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
    if as_json:
        show_json({"installed": installed})
    else:
        say(f"Done. Check the cluster: barnabas doctor --command-config {folder.client_file}")
