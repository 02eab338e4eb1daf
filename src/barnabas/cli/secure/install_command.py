"""`barnabas secure install`: install a host's folder under systemd."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Annotated, Final

import typer

from barnabas import system
from barnabas.cli.arguments.options import AsJson
from barnabas.cli.failures import CommandError
from barnabas.cli.terminal.output import show_json
from barnabas.cli.terminal.wrapping import say

Timeout = Annotated[
    float, typer.Option(min=0, max=1e6, metavar="SECONDS", help="The wait for the other nodes, and for each restart.")
]
Force = Annotated[bool, typer.Option("--force", help="Restart a node even if the others cannot spare it.")]
TIMEOUT: Final = 600


def install(
    folder: Annotated[Path, typer.Argument(metavar="FOLDER", help="This host's folder.", show_default=False)],
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only print the steps.")] = False,
    timeout: Timeout = TIMEOUT,
    force: Force = False,
    as_json: AsJson = False,
) -> None:
    """Install a host's folder, as root: system users, files, the data directory and systemd units. Starts the units.

    Run it again after the folder or Barnabas has changed. It checks the new files first, and restarts only the units
    concerned. If one does not start, it puts the old files back. It never overwrites data.
    """
    system.require_unix("`barnabas secure install`")
    from barnabas.deploy.install.host_state import examine, has_systemd  # noqa: PLC0415 - only on Unix
    from barnabas.deploy.install.installing import Installation  # noqa: PLC0415
    from barnabas.deploy.install.steps import Check, Directory, notes_for, steps_for  # noqa: PLC0415
    from barnabas.deploy.install.units import unit_of  # noqa: PLC0415

    wanted, found = examine(folder)
    steps, units = steps_for(wanted, found), [unit_of(part) for part in wanted.parts]
    installation = Installation(wanted, found, partial(say, err=as_json), timeout, force)
    for note in notes_for(wanted, found):
        say(f"warning: {note}", err=True)
    if dry_run:
        has_folders = not any(isinstance(step, Directory) for step in steps)
        for step in steps:
            if isinstance(step, Check) and has_folders and unit_of(step.part) in found.enabled:
                installation.check(step.part)
            if not as_json:
                say(f"would {step}")
    elif has_systemd():
        installation.carry_out(steps)
    else:
        raise CommandError("systemd does not run on this host. Start the nodes by hand: see docs/operate/security.md")
    if as_json:
        show_json({"dry_run": dry_run, "steps": [str(step) for step in steps], "units": units})
    elif installation.waiting:
        say(f"Installed. These units are starting, and may wait for other hosts: {', '.join(installation.waiting)}")
        say("To see what they wait for: systemctl status 'barnabas*'")
    elif not dry_run:
        say("Installed. All units of the folder are ready." if units else "This host runs no part of the folder now.")
