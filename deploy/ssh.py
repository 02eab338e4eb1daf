"""Looks at a host, and installs Barnabas and the host's folder there, with ssh and sudo."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from enum import IntEnum
from pathlib import Path
from typing import Final

from barnabas.operations.errors import OperationError

_LINK: Final = "/usr/local/bin/barnabas"
_INSTALL_PACKAGE: Final = f"""set -e; umask 022
home=/opt/barnabas
if [ -e {_LINK} ]; then
    home=$(dirname "$(dirname "$(readlink -f {_LINK})")")
    test -f "$home/pyvenv.cfg" || {{ echo "{_LINK} is not from a virtual environment: remove it" >&2; exit 1; }}
fi
if ! "$home/bin/python" -m pip --version > /dev/null 2>&1; then
    for python in python3 python3.14 python3.13 python3.12 python3.11 ""; do
        test -n "$python" || {{ echo "Barnabas needs Python 3.11 or later: install it on this host" >&2; exit 1; }}
        if "$python" -c "import sys; sys.exit(sys.version_info < (3, 11))" 2> /dev/null; then break; fi
    done
    "$python" -m venv "$home"
fi
install() {{ "$home/bin/python" -m pip install --quiet --disable-pip-version-check "$@"; }}
install "./$1[all]"
grep -qs "$(sha256sum < "$1" | cut -c1-64)" "$home"/lib/*/site-packages/barnabas-*/direct_url.json ||
    install --force-reinstall --no-deps "./$1"
test -e {_LINK} || ln -sf "$home/bin/barnabas" {_LINK}
"""
"""The units' users must be able to read the program, whatever root's umask is.

pip by itself would skip another wheel of the installed version, such as one with the compiled module.
"""


class Unreachable(OperationError):
    """ssh or scp does not reach the host."""


class Content(IntEnum):
    """What a host has of a node. The numbers are exit codes, because the terminal is needed for sudo's question."""

    NOTHING = 0
    DATA = 10
    INSTALLATION = 11
    """A node has run here, and its log directories are empty. Perhaps a disk is not mounted."""


_LOOK: Final = f"""stamp=$1; shift
for each in "$@"; do
    if [ -d "$each" ] && ls -A "$each" | grep -qvx lost+found; then exit {Content.DATA:d}; fi
done
if [ -e "$stamp" ]; then exit {Content.INSTALLATION:d}; fi
"""
_SSH_FAILED: Final = 255


def look_at_host(host: str, stamp: Path, log_directories: Sequence[Path], *, is_quiet: bool) -> Content:
    """Changes nothing, and needs no Barnabas there. `stamp` is a file that an installed node has."""
    _require("ssh")
    command = shlex.join(["sudo", "sh", "-c", _LOOK, "sh", *map(str, (stamp, *log_directories))])
    status = _ssh(host, command, is_quiet=is_quiet)
    if status not in set(Content):
        kind = Unreachable if status == _SSH_FAILED else OperationError
        raise kind(f"cannot find out with ssh and sudo whether {host} has data, so nothing was changed")
    return Content(status)


def install_on_host(folder: Path, host: str, options: Sequence[str], package: Path | None, *, is_quiet: bool) -> None:
    """The copy has a new name, so that no earlier file is in it. It has keys, so it also goes after a failure."""
    _require("ssh", "scp")
    name = f"barnabas-{os.urandom(4).hex()}"
    with tempfile.TemporaryDirectory(dir=folder.parent) as scratch:
        shutil.copytree(folder, Path(scratch, name, folder.name))
        if package is not None:
            shutil.copyfile(package, Path(scratch, name, package.name))
        Path(scratch, name).chmod(0o700)
        words = ["scp", "-rp", name, f"[{host}]:" if ":" in host else f"{host}:"]
        if subprocess.run(words, cwd=scratch, stdout=sys.stderr if is_quiet else None).returncode:
            raise Unreachable(f"scp cannot copy to {host}, so this host and the later ones are not installed")
    script = f'trap "rm -r {name}" EXIT; trap "exit 1" HUP INT TERM; '
    if package is not None:
        script += f"{shlex.join(['sudo', 'sh', '-c', _INSTALL_PACKAGE, 'sh', f'{name}/{package.name}'])} || exit; "
    script += f"p={_LINK}; test -x $p || p=barnabas; "  # on Red Hat's systems, sudo does not look there
    script += f"sudo $p secure install {shlex.join([f'{name}/{folder.name}', *options])}"
    if _ssh(host, script, is_quiet=is_quiet):
        raise OperationError(f"the installation has failed on {host}, so the later hosts are not installed")


def _ssh(host: str, script: str, *, is_quiet: bool) -> int:
    words = ["ssh", "-t", host, f"sh -c {shlex.quote(script)}"]
    return subprocess.run(words, stdout=sys.stderr if is_quiet else None).returncode


def _require(*programs: str) -> None:
    for program in (program for program in programs if shutil.which(program) is None):
        raise OperationError(f"{program} is missing. Install it, or run `barnabas secure install` on each host")
