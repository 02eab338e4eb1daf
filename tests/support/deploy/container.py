"""Runs a command as a container engine would, with the files of the image: process 1 of its own, and no root.

The root file system has the files of `deploy/container` and this machine's programs. Needs the right to make namespaces
(`missing` tells). This file is also the program that prepares them, in the new namespaces.
"""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Final, Self

ROOT: Final = Path(__file__).resolve().parents[3]
FILES: Final = ROOT / "deploy" / "container"
USER: Final = 1000
PATH: Final = "/opt/barnabas/bin:/opt/kafka/bin:/usr/local/bin:/usr/bin:/bin"
_NAMESPACES: Final = ("--mount", "--pid", "--net", "--fork")
_LINKS: Final = ("bin", "lib", "lib64", "sbin")
_SIOCGIFFLAGS: Final = 0x8913
_SIOCSIFFLAGS: Final = 0x8914
_IFF_UP: Final = 1
Mount = tuple[Path, str, str]


def missing() -> str | None:
    """What this machine lacks to run containers; None if nothing."""
    tools = ("unshare", "nsenter", "mount")
    if os.geteuid() != 0 or any(shutil.which(tool) is None for tool in tools):
        return "needs root, and util-linux"
    done = subprocess.run(["unshare", *_NAMESPACES, "true"], capture_output=True, text=True, check=False)
    return None if done.returncode == 0 else f"cannot make namespaces: {done.stderr.strip()}"


class Container:
    """A running container. `read_only`: only /tmp and the volume of /var/lib/kafka/data can be written.

    With `mounts`, only those of them that are not read-only can. Each is a source, a target and "ro" or "rw".
    `network` is a process whose network the container joins.
    """

    def __init__(
        self,
        directory: Path,
        command: Sequence[str],
        variables: Mapping[str, str] = {},
        *,
        read_only: bool = False,
        mounts: Sequence[Mount] = (),
        network: int | None = None,
        workdir: str = "/",
    ) -> None:
        self._variables = {"PATH": PATH, **variables}
        given = [str(directory), list(command), self._variables, read_only, mounts, workdir]
        joining = [] if network is None else ["nsenter", f"--target={network}", "--net"]
        program = ["unshare", *_NAMESPACES, *joining, sys.executable, __file__, json.dumps(given, default=str)]
        self.process = subprocess.Popen(program, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        if self.process.poll() is None:
            # It does not go with `unshare`, because it has changed its user.
            os.kill(self.pid, signal.SIGKILL)
        self.process.wait()

    @property
    def pid(self) -> int:
        """Process 1, as this machine knows it."""
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        from tests.support.cli.dev_harness import eventually  # the program in the container does without

        def has_begun() -> str:
            assert self.process.poll() is None, f"the container has ended: {self.process.communicate()}"
            return children.read_text(encoding="ascii")

        eventually(has_begun, "the container has a process")
        return int(children.read_text(encoding="ascii").split()[0])

    @property
    def root(self) -> Path:
        """The container's files."""
        return Path(f"/proc/{self.pid}/root")

    def run(self, *command: str, text: str = "") -> subprocess.CompletedProcess[str]:
        """Run another command in it, as `docker exec` does."""
        where = ["nsenter", f"--target={self.pid}", "--mount", "--pid", "--net", "--root", "--wd"]
        who = [f"--setuid={USER}", f"--setgid={USER}"]
        variables = [f"{name}={value}" for name, value in self._variables.items()]
        program = [*where, *who, "env", "-i", *variables, *command]
        return subprocess.run(program, input=text, capture_output=True, text=True, check=False)


def _mount(*arguments: str | Path) -> None:
    subprocess.run(["mount", *arguments], check=True)


def _prepare(root: Path, mounts: Sequence[Mount], *, read_only: bool) -> None:
    """Lay out the root file system. What is mounted goes with the namespace."""
    _mount("--make-rprivate", "/")
    root.mkdir(exist_ok=True)
    _mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", root)
    for name in _LINKS:
        if (place := Path("/", name)).is_symlink():
            (root / name).symlink_to(place.readlink())
    for name in ("tmp", "var/lib/kafka/data", "mnt/shared/config"):
        (root / name).mkdir(parents=True)
        if read_only and not mounts and name != "mnt/shared/config":
            _mount("-t", "tmpfs", "tmpfs", root / name)
        os.chown(root / name, USER, USER)
    (root / "proc").mkdir()
    _mount("-t", "proc", "proc", root / "proc")
    shutil.copytree(FILES / "etc", root / "etc" / "kafka", symlinks=True)
    shutil.copytree(FILES / "kafka", root / "opt" / "kafka", symlinks=True)
    (root / "opt" / "kafka" / "config").mkdir()
    (root / "opt" / "kafka" / "config" / "server.properties").symlink_to("/etc/kafka/docker/server.properties")
    (root / "opt" / "barnabas").symlink_to(sys.prefix)
    (root / "etc" / "confluent").mkdir()
    (root / "etc" / "confluent" / "docker").symlink_to("/etc/kafka/docker")
    (root / "etc" / "hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()}\n", encoding="utf-8")
    (root / "etc" / "passwd").write_text(f"appuser:x:{USER}:{USER}::/home/appuser:/bin/bash\n", encoding="utf-8")
    subprocess.run(["chown", "-R", "-h", f"{USER}:{USER}", root / "etc" / "kafka"], check=True)
    if Path("/etc/ld.so.cache").exists():
        shutil.copy("/etc/ld.so.cache", root / "etc")
    for source, target, mode in mounts:
        if not (inside := root / target[1:]).exists():
            inside.mkdir(parents=True)
        _mount("--bind", "-o", mode, source, inside)
    # These come last, because the checkout may lie below a mount, such as /tmp.
    for place in (Path("/usr"), Path("/dev"), ROOT, Path(sys.base_prefix)):
        inside = root / place.relative_to("/")
        inside.mkdir(parents=True, exist_ok=True)
        _mount("--rbind", place, inside)
    if read_only:
        _mount("-o", "remount,ro", root)


def _bring_up_loopback() -> None:
    """Otherwise a new network namespace has no address at all."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        asked = struct.pack("16sh14x", b"lo", 0)
        _, flags = struct.unpack("16sh14x", fcntl.ioctl(any_socket, _SIOCGIFFLAGS, asked))
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sh14x", b"lo", flags | _IFF_UP))


def _become(
    directory: str, command: list[str], variables: dict[str, str], read_only: bool, mounts: list[Mount], workdir: str
) -> None:
    root = Path(directory, "root")
    _prepare(root, mounts, read_only=read_only)
    _bring_up_loopback()
    os.chroot(root)
    os.chdir(workdir)
    os.setgroups([])
    os.setgid(USER)
    os.setuid(USER)
    os.environ["PATH"] = variables["PATH"]
    os.execvpe(command[0], command, variables)


if __name__ == "__main__":
    _become(*json.loads(sys.argv[1]))
