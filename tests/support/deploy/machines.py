"""Machines that run the scripts of docs/operate/production.md. Each boots a real systemd in namespaces.

A machine has its own /etc, /var, users and processes, and sees /usr and the checkout read-only. Its systemd knows only
the journal and the units that get installed. `ssh`, `scp` and `sudo` are stand-ins. Outside the test's directory, only
a cgroup is made, and it is removed at the end.
"""

from __future__ import annotations

import itertools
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
from tests.support.skips import DOES_NOT_APPLY
from tests.support.waiting import eventually

ROOT = Path(__file__).resolve().parents[3]
SECONDS = 600
_PYTHON = f"/usr/bin/python3.{sys.version_info.minor}"
"""Outside the home directories, which the units' users cannot read."""
_SYSTEMD = Path("/usr/lib/systemd")
_PATH = "/opt/stand-ins:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_STAND_INS = {
    "sudo": '[ "$1" != -u ] || { user=$2; shift 2; exec runuser -u "$user" -- "$@"; }; exec "$@"',
    "scp": 'test -e "$SITE/${3%:}/pid" && exec cp "$1" "$2" "$SITE/${3%:}/srv/"',
    "ssh": '[ "$1" != -t ] || shift; exec nsenter --target "$(cat "$SITE/$1/pid")" -m -n -p -u sh -c "cd /srv && $2"',
}
_FOLDERS = "usr opt proc sys dev run tmp var/tmp var/lib var/log srv root home .old .bin .units etc/systemd/system"
_FROM_ETC = ("alternatives", "ld.so.cache", "login.defs", "os-release", "pam.d", "security", "services")
_JOURNAL = ("systemd-journald.service", "systemd-journald.socket", "systemd-journald-dev-log.socket")
_TARGETS = {
    **dict.fromkeys(("shutdown", "network-online", "timers"), "DefaultDependencies=no"),
    "sysinit": "DefaultDependencies=no\nWants=systemd-journald.service\nAfter=systemd-journald.service",
    "basic": "Wants=sysinit.target timers.target",
    "multi-user": "Wants=basic.target",
}
_MOUNTS = """
{ cat /etc/hosts; echo 127.0.0.1 edge.example; } > etc/hosts
ip link set lo up
mount --bind "$PWD" "$PWD"; cd "$PWD"
mount --bind -o ro /usr usr
mount --bind .bin usr/local/bin
mount --bind .units usr/lib/systemd/system
mount -t tmpfs tmpfs usr/lib/systemd/system-generators
mount --bind ../opt opt
mount --bind -o ro "$PACKAGES" opt/dependencies
mkdir -p ".$CHECKOUT"; mount --bind -o ro "$CHECKOUT" ".$CHECKOUT"
mount -t proc proc proc; mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys; mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs run; mount -t tmpfs -o mode=755 tmpfs dev
for name in null zero full random urandom tty; do touch dev/$name; mount --bind /dev/$name dev/$name; done
mkdir dev/pts dev/shm; mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx; ln -s /proc/self/fd dev/fd
"""
_HOST = f"""{_MOUNTS}
pivot_root . .old; umount -l /.old; mount --make-rshared /; echo up
exec setpriv --bounding-set -sys_time,-sys_module,-sys_boot,-sys_rawio env -i container=test \\
    {_SYSTEMD}/systemd --unit=multi-user.target --log-target=journal > /dev/null
"""
_DESK = f"""{_MOUNTS}
mkdir -p ".$SITE"; mount --bind "$SITE" ".$SITE"
pivot_root . .old; umount -l /.old; echo up
exec sleep infinity
"""
_numbers = itertools.count()


def missing() -> str | None:
    """The reason why there can be no such machines here, or None."""
    if os.geteuid() != 0:
        return f"{DOES_NOT_APPLY}only root can boot systemd in namespaces"
    if (group := _own_cgroup()) is None or not os.access(group, os.W_OK):
        return f"{DOES_NOT_APPLY}systemd needs a writable cgroup2, which this machine lacks"
    probe = subprocess.run(["unshare", "-mnpuiC", "--fork", "true"], capture_output=True, text=True)
    if probe.returncode:
        return f"{DOES_NOT_APPLY}no namespaces can be made: {probe.stderr.strip()}"
    for program in (_PYTHON, _SYSTEMD / "systemd", "ip", "nsenter", "pivot_root", "setpriv", "systemd-analyze"):
        if shutil.which(program) is None:
            return f"{program} is missing"
    return None


def _own_cgroup() -> Path | None:
    mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
    own = re.search(r"^0::/(.*)", Path("/proc/self/cgroup").read_text(), re.MULTILINE)
    return next((Path(place, own[1]) for _, place, kind, *_ in mounts if kind == "cgroup2" and own), None)


def scripts_under(heading: str, page: str = "production.md") -> list[str]:
    text = (ROOT / "docs" / "operate" / page).read_text(encoding="utf-8")
    [section] = [each for each in text.split("\n## ") if heading in each.partition("\n")[0]]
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
    texts = {stand_ins / name: f"#!/bin/sh\n{line}\n" for name, line in _STAND_INS.items()}
    for file, text in {**texts, environment / "bin" / "barnabas": f"#!/opt/barnabas/bin/python\n{program}"}.items():
        file.write_text(text)
        file.chmod(0o755)


class Machine:
    """`network` has the words that run a command in its network.

    One that `reaches_others` is the administrator's. Only it can use ssh, and it has no systemd.
    """

    def __init__(
        self, site: Path, name: str, network: Sequence[str], ending: ExitStack, *, reaches_others: bool = False
    ) -> None:
        self.name, self.directory, self.home = name, site / name, site / name / "srv"
        """`directory` is its root."""
        self._network, self._is_desk = network, reaches_others
        self._environment = {"PATH": _PATH, "SITE": str(site), "HOME": "/srv", "LANG": "C.UTF-8"}
        self._environment["DOCTOR_IGNORE"] = "disk-fills-up"  # its disk is that of this machine
        self._group = _own_cgroup() / f"barnabas-test-{os.getpid()}-{next(_numbers)}"
        self._holder = None
        ending.callback(self.power_off)
        self.replace()

    def replace(self) -> None:
        """Boots a new system under the same name. It has only Barnabas's program."""
        self.power_off()
        shutil.rmtree(self.directory, ignore_errors=True)
        root = self.directory
        for folder in _FOLDERS.split():
            (root / folder).mkdir(parents=True)
        for folder in ("tmp", "var/tmp"):
            (root / folder).chmod(0o1777)
        for folder in ("bin", "sbin", "lib", "lib64"):
            (root / folder).symlink_to(f"usr/{folder}")
        (root / ".bin" / "barnabas").symlink_to("/opt/barnabas/bin/barnabas")
        subprocess.run(
            ["cp", "-a", *filter(Path.exists, map(Path("/etc").joinpath, _FROM_ETC)), root / "etc"], check=True
        )
        files = {
            "etc/passwd": "root:x:0:0::/root:/bin/sh\n",
            "etc/group": "root:x:0:\n",
            "etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files\n",
            "etc/hostname": f"{self.name}\n",
            "etc/machine-id": f"{os.urandom(16).hex()}\n",
            **{f".units/{name}.target": f"[Unit]\n{lines}\n" for name, lines in _TARGETS.items()},
            **{f".units/{name}": (_SYSTEMD / "system" / name).read_text() for name in _JOURNAL},
        }
        for name, text in files.items():
            (root / name).write_text(text)
        self.boot()

    def boot(self) -> None:
        """Returns when systemd takes commands. The enabled units are then starting."""
        self._group.mkdir()
        spaces = "-muiC" if self._is_desk else "-muiCp"
        enter = ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', self._group, *self._network]
        words = ["setpriv", "--pdeathsig", "KILL", "unshare", spaces, "--fork", "--kill-child", "sh", "-ec"]
        self._holder = subprocess.Popen(
            [*enter, *words, _DESK if self._is_desk else _HOST],
            cwd=self.directory,
            env=self._environment | {"PACKAGES": sysconfig.get_path("purelib"), "CHECKOUT": str(ROOT)},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
        )
        with self._holder.stdout as said:
            assert said.readline() == b"up\n"
        self._pid = Path(f"/proc/{self._holder.pid}/task/{self._holder.pid}/children").read_text().strip()
        (self.directory / "pid").write_text(self._pid)
        if not self._is_desk:
            eventually(lambda: self.state("systemd-journald") == "active", f"systemd on {self.name}")

    def power_off(self) -> None:
        """Every process ends at once. Unlike in a power cut, what they have written stays."""
        if self._holder is not None:
            self._holder.kill()
            self._holder.wait()
            self._holder = None
            (self.directory / "pid").unlink(missing_ok=True)
        if self._group.exists():
            eventually(lambda: "populated 0" in (self._group / "cgroup.events").read_text(), "the end of all processes")
            for folder, _, _ in os.walk(self._group, topdown=False):
                Path(folder).rmdir()

    def reboot(self) -> None:
        """systemd first stops the units, in its own order."""
        self.run("systemctl stop 'barnabas*'")
        self.power_off()
        self.boot()

    def start(self, script: str) -> subprocess.Popen[str]:
        """Runs as root in its home directory, and stops at the first command that fails."""
        spaces = ["-m", "-n", "-u", "-i", *([] if self._is_desk else ["-p"])]
        words = ["nsenter", "--target", self._pid, *spaces, "timeout", str(SECONDS), "bash", "-ec"]
        pipes = dict.fromkeys(("stdin", "stdout"), subprocess.PIPE)
        return subprocess.Popen(
            [*words, f"cd /srv\n{script}"], env=self._environment, stderr=subprocess.STDOUT, text=True, **pipes
        )

    def run(self, script: str, stdin: str = "", status: int = 0) -> str:
        with self.start(script) as process:
            said, _ = process.communicate(stdin)
        assert process.returncode == status, f"{script}\n{said[-6000:]}"
        return said

    def state(self, unit: str = "barnabas@server") -> str:
        """Such as active, activating, inactive or failed."""
        return self.run(f"systemctl is-active {unit} || true").strip()

    def journal(self, unit: str = "barnabas@server") -> str:
        return self.run(f"journalctl --quiet --output cat --unit {unit}")

    def processes(self) -> dict[str, set[str]]:
        """The ids of the processes of each system user of Barnabas."""
        found: dict[str, set[str]] = {}
        for line in self.run("stat -c '%U %n' /proc/[0-9]* 2>/dev/null || true").splitlines():
            user, process = line.split()
            found.setdefault(user, set()).add(process)
        return {user: ids for user, ids in found.items() if user.startswith("barnabas")}
