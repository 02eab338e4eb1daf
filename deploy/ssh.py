"""Copies a host's folder to that host, and runs `barnabas secure install` there, with ssh and sudo."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from barnabas.operations.errors import OperationError


class Unreachable(OperationError):
    """The folder could not be copied to its host."""


def install_on_host(folder: Path, host: str, options: Sequence[str], *, is_quiet: bool) -> None:
    """The copy has a new name, so that no earlier file is in it. It has keys, so it also goes after a failure."""
    for program in (program for program in ("ssh", "scp") if shutil.which(program) is None):
        raise OperationError(f"{program} is missing. Install it, or run `barnabas secure install` on each host")
    name, output = f"barnabas-{os.urandom(4).hex()}", sys.stderr if is_quiet else None
    with tempfile.TemporaryDirectory(dir=folder.parent) as scratch:
        shutil.copytree(folder, Path(scratch, name, folder.name))
        Path(scratch, name).chmod(0o700)
        words = ["scp", "-rp", name, f"[{host}]:" if ":" in host else f"{host}:"]
        if subprocess.run(words, cwd=scratch, stdout=output).returncode:
            raise Unreachable(f"scp cannot copy to {host}, so this host and the later ones are not installed")
    script = f'trap "rm -r {name}" EXIT; trap "exit 1" HUP INT TERM; '
    script += "p=/usr/local/bin/barnabas; test -x $p || p=barnabas; "  # on Red Hat's systems, sudo does not look there
    script += f"sudo $p secure install {shlex.join([f'{name}/{folder.name}', *options])}"
    if subprocess.run(["ssh", "-t", host, f"sh -c {shlex.quote(script)}"], stdout=output).returncode:
        raise OperationError(f"the installation has failed on {host}, so the later hosts are not installed")
