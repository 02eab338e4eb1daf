"""Machines that run the scripts of docs/operate/production.md. Each has its own /etc, /var, users and processes.

`ssh`, `scp`, `sudo` and `systemctl` are stand-ins. Nothing outside the test's directory changes.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Sequence
from contextlib import ExitStack
from importlib import metadata
from pathlib import Path

import barnabas

ROOT = Path(__file__).resolve().parents[3]
PAGE = (ROOT / "docs" / "operate" / "production.md").read_text(encoding="utf-8")
SECONDS = 600
_PYTHON = f"/usr/bin/python3.{sys.version_info.minor}"
"""Outside the home directories, which the units' users cannot read."""
_STAND_IN = Path(__file__).with_name("systemd_stand_in.py")
_PATH = "/opt/stand-ins:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_STAND_INS = {
    "sudo": '[ "$1" != -u ] || { user=$2; shift 2; exec runuser -u "$user" -- "$@"; }; exec "$@"',
    "systemctl": f'exec {_PYTHON} -I /opt/stand-ins/systemd.py "$@"',
    "scp": 'exec cp "$1" "$2" "$SITE/${3%:}/home/"',
    "ssh": 'exec nsenter --target "$(cat "$SITE/$2/pid")" --mount --net --pid sh -c "cd /srv && $3"',
}
_BOOT = """
set -e
cp /etc/hosts etc/hosts
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/work" /etc
mount --bind ../opt /opt
mount --bind "$1" /opt/dependencies
for pair in lib:/var/lib log:/var/log home:/srv bin:/usr/local/bin; do mount --bind "${pair%:*}" "${pair#*:}"; done
mount -t tmpfs tmpfs /run
ln -s /opt/barnabas/bin/barnabas /usr/local/bin/
ip link set lo up
"""


def missing() -> str | None:
    """The reason why there can be no such machines here, or None."""
    if os.geteuid() != 0:
        return "machines in namespaces need root"
    for program in (_PYTHON, "ip", "nsenter", "systemd-sysusers", "systemd-analyze"):
        if shutil.which(program) is None:
            return f"{program} is missing"
    probe = subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "true"], capture_output=True, text=True)
    return f"no namespaces can be made: {probe.stderr.strip()}" if probe.returncode else None


def scripts_under(heading: str) -> list[str]:
    [section] = [each for each in PAGE.split("\n## ") if heading in each.partition("\n")[0]]
    return re.findall(r"^```sh\n(.*?)^```$", section, re.DOTALL | re.MULTILINE)


def install_barnabas(site: Path, *, from_wheel: bool) -> None:
    """Makes the machines' /opt. The dependencies are those of this Python, and so is Barnabas without `from_wheel`."""
    environment, stand_ins = site / "opt" / "barnabas", site / "opt" / "stand-ins"
    subprocess.run([_PYTHON, "-m", "venv", "--without-pip", environment], check=True)
    [packages] = environment.glob("lib/*/site-packages")
    if from_wheel:
        pip = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check"]
        subprocess.run([*pip, "wheel", "--no-deps", "--wheel-dir", site, ROOT], check=True)
        subprocess.run([*pip, "install", "--no-deps", "--target", packages, *site.glob("*.whl")], check=True)
    else:
        shutil.copytree(Path(barnabas.__file__).parent, packages / "barnabas")
    (packages / "dependencies.pth").write_text("/opt/dependencies\n")
    (site / "opt" / "dependencies").mkdir()
    [entry] = metadata.entry_points(group="console_scripts", name="barnabas")
    program = f"import sys\nfrom {entry.module} import {entry.attr}\nsys.exit({entry.attr}())\n"
    stand_ins.mkdir()
    shutil.copy(_STAND_IN, stand_ins / "systemd.py")
    texts = {stand_ins / name: f"#!/bin/sh\n{line}\n" for name, line in _STAND_INS.items()}
    for file, text in {**texts, environment / "bin" / "barnabas": f"#!/opt/barnabas/bin/python\n{program}"}.items():
        file.write_text(text)
        file.chmod(0o755)


class Machine:
    """`network` has the words that run a command in its network. Only one that `reaches_others` can use ssh."""

    def __init__(
        self, site: Path, name: str, network: Sequence[str], ending: ExitStack, *, reaches_others: bool = False
    ) -> None:
        self.directory = site / name
        for folder in ("etc", "work", "lib", "log", "home", "bin"):
            (self.directory / folder).mkdir(parents=True)
        self.home = self.directory / "home"
        self._environment = {"PATH": _PATH, "SITE": str(site), "HOME": "/srv", "LANG": "C.UTF-8"}
        self._spaces = ["--mount", "--net", *([] if reaches_others else ["--pid"])]
        own_processes = [] if reaches_others else ["--pid", "--mount-proc"]
        boot = f"{_BOOT}\necho 127.0.0.1 edge.example >> /etc/hosts\nexec {_PYTHON} -I /opt/stand-ins/systemd.py"
        words = ["unshare", "--mount", "--fork", *own_processes, "sh", "-c", boot, "-", sysconfig.get_path("purelib")]
        holder = subprocess.Popen(
            [*network, *words], cwd=self.directory, env=self._environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        ending.enter_context(holder)
        assert holder.stdout.readline() == b"up\n"
        self._pid = Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text().strip()
        (self.directory / "pid").write_text(self._pid)

    def start(self, script: str) -> subprocess.Popen[str]:
        """Runs in its home directory, and stops at the first command that fails."""
        words = ["nsenter", "--target", self._pid, *self._spaces, "timeout", str(SECONDS), "bash", "-ec"]
        pipes = dict.fromkeys(("stdin", "stdout"), subprocess.PIPE)
        return subprocess.Popen(
            [*words, f"cd /srv\n{script}"], env=self._environment, stderr=subprocess.STDOUT, text=True, **pipes
        )

    def run(self, script: str, stdin: str = "", status: int = 0) -> str:
        with self.start(script) as process:
            said, _ = process.communicate(stdin)
        assert process.returncode == status, f"{script}\n{said[-6000:]}"
        return said

    def processes(self) -> dict[str, set[str]]:
        """The ids of the processes of each system user of Barnabas."""
        found: dict[str, set[str]] = {}
        for line in self.run("stat -c '%U %n' /proc/[0-9]* 2>/dev/null || true").splitlines():
            user, process = line.split()
            found.setdefault(user, set()).add(process)
        return {user: ids for user, ids in found.items() if user.startswith("barnabas")}
