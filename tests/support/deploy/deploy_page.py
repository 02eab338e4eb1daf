"""docs/operate/deploy.md carried out on one machine: its files, its commands, and nodes as systemd runs them."""

from __future__ import annotations

import re
import shlex
import signal
import socket
import subprocess
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

import pytest

from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import COMMAND, SECONDS, Lines
from tests.support.clusters import forked
from tests.support.waiting import eventually

ROOT = Path(__file__).resolve().parents[3]
PAGE = (ROOT / "docs" / "operate" / "deploy.md").read_text(encoding="utf-8")
UNIT = (ROOT / "deploy" / "systemd" / "barnabas@.service").read_text(encoding="utf-8")
FILES = {
    roles: text
    for text in re.findall(r"^```properties\n(.*?)^```$", PAGE, re.DOTALL | re.MULTILINE)
    for roles in re.findall(r"^process\.roles=(.*)$", text, re.MULTILINE)
}
FORMATS = [shlex.split(line) for line in PAGE.splitlines() if " format --config " in line]
[_UNTIL] = re.findall(r"^export BARNABAS_BOOTSTRAP=.*\nuntil .*$", PAGE, re.MULTILINE)
INSTALLED = "/opt/barnabas/bin/barnabas"


def name_of(role: str) -> str:
    """The name of the file for these roles."""
    return "server" if "," in role else role


def format_command(role: str) -> list[str]:
    """What the page says to run on each host. The ids of controllers apart are 101, 102 and 103."""
    [words] = [words for words in FORMATS if ("--initial-controllers" in words) == (role != "broker")]
    words = [word.replace("server.properties", f"{name_of(role)}.properties") for word in words]
    return [re.sub(r"\b([123])@", r"10\1@", word) for word in words] if role == "controller" else words


class DeployedHost:
    """A host as on the page. `meanings`: what stands for its words here."""

    def __init__(
        self, number: int, directory: Path, meanings: Mapping[str, str] | None = None, prefix: Sequence[str] = ()
    ) -> None:
        """`prefix`: the words before each command that runs it on this host."""
        self.number = number
        self.directory = directory / str(number)
        self.directory.mkdir()
        self._prefix = prefix
        self._meanings = {
            **(meanings or {}),
            "/var/lib": str(self.directory),
            "/etc/barnabas": str(self.directory),
        }

    def here(self, text: str) -> str:
        for word, meaning in self._meanings.items():
            text = text.replace(word, meaning)
        return text

    def write(self, role: str) -> None:
        """The file of this host, which differs from the first one's as the page says."""
        text = re.sub(r"^(node\.id=.*)1$", rf"\g<1>{self.number}", FILES[role], flags=re.MULTILINE)
        lines = [
            line.replace("node-1", f"node-{self.number}") if line.startswith("advertised") else line
            for line in text.splitlines()
        ]
        (self.directory / f"{name_of(role)}.properties").write_text(self.here("\n".join(lines)))

    def format(self, role: str) -> None:
        words = format_command(role)
        if self._prefix:
            subprocess.run(self.command(words), check=True)
        else:
            done = run_here(*map(self.here, words[words.index(INSTALLED) + 1 :]))
            assert done.returncode == 0, done.stderr

    def command(self, words: list[str]) -> list[str]:
        """A command that the page or the unit gives to the installed program."""
        return [*self._prefix, *COMMAND, *(self.here(word) for word in words[words.index(INSTALLED) + 1 :])]

    def restarted(self) -> None:
        """Wait as the page says before the next host is restarted."""
        wait = f'barnabas() {{ {shlex.join(COMMAND)} "$@"; }}; {self.here(_UNTIL)}'
        subprocess.run([*self._prefix, "bash", "-c", wait], check=True, capture_output=True, timeout=SECONDS)

    def restarted_again(self) -> None:
        """The same commands as `restarted`, in this process: that takes a tenth of the time."""
        export, until = self.here(_UNTIL).splitlines()
        commands = [shlex.split(each)[1:] for each in until.removeprefix("until ").partition(";")[0].split("&&")]
        name, _, bootstrap = export.removeprefix("export ").partition("=")
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv(name, bootstrap)
            eventually(lambda: all(run_here(*words).returncode == 0 for words in commands), until, pause=1)


class Unit:
    """A node as systemd runs it. `is_forked`: from a process that has imported everything, which is quicker."""

    def __init__(self, host: DeployedHost, role: str, *, is_forked: bool = False) -> None:
        name = name_of(role)
        [line] = re.findall(r"^ExecStart=(.*)$", UNIT, re.MULTILINE)
        self._command = host.command(shlex.split(line.replace("%i", name)))
        self._socket = host.directory / f"{name}.socket"
        self._run = forked.Process if is_forked else partial(subprocess.Popen[str], text=True)
        self._process: forked.Process | subprocess.Popen[str] | None = None
        self._log: Lines | None = None

    @property
    def pid(self) -> int:
        assert self._process is not None
        return self._process.pid

    @property
    def log(self) -> Lines:
        assert self._log is not None
        return self._log

    def start(self) -> None:
        """Returns at once; `wait_ready` waits as `systemctl start` does."""
        self._channel = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.unlink(missing_ok=True)
        self._channel.bind(str(self._socket))
        self._channel.settimeout(SECONDS)
        environment = {"NOTIFY_SOCKET": str(self._socket)}
        self._process = self._run(self._command, env=environment, stderr=subprocess.PIPE)
        assert self._process.stderr is not None
        self._log = Lines(self._process.stderr)

    def wait_ready(self) -> None:
        assert self._log is not None
        while b"READY=1" not in (said := self._channel.recv(4096)):
            assert said, self._log.so_far()
        self._channel.close()

    def stop(self) -> None:
        assert self._process is not None
        self._process.send_signal(signal.SIGTERM)
        assert self._process.wait(SECONDS) == 0, self._log and self._log.all()

    def end(self) -> None:
        """Kill it, if it runs."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._channel.close()
