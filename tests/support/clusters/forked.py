"""Runs `barnabas` commands in processes that have imported everything already.

They are forked, as `barnabas dev` forks its nodes. A new interpreter uses a core for most of a second before it does
anything, and tests start hundreds of them. Tests of what a process does from its first line on, such as heeding
signals, start it with `subprocess`.
"""

from __future__ import annotations

import atexit
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from types import TracebackType
from typing import IO, Any

from tests.support.clusters.forking import NUMBER, REQUEST

_PROGRAM = Path(__file__).with_name("forking.py")


@cache
def _forking() -> socket.socket:
    """The way to the process that forks the others. It serves all tests of this process, and ends with them."""
    ours, theirs = socket.socketpair()
    with theirs:
        command = [sys.executable, "-P", str(_PROGRAM), str(theirs.fileno())]
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()])
    atexit.register(process.wait)
    atexit.register(ours.close)
    return ours


class Process:
    """What tests use of `subprocess.Popen`, for `python -m barnabas.cli` and what it becomes. Pipes are text."""

    def __init__(
        self,
        command: Sequence[str],
        *,
        stdin: int | IO[Any] = subprocess.DEVNULL,
        stdout: int | IO[Any] = subprocess.DEVNULL,
        stderr: int | IO[Any] = subprocess.DEVNULL,
        cwd: Path | None = None,
        env: Mapping[str, str] | None = None,
    ) -> None:
        self.args = command
        self.returncode: int | None = None
        self._channel, theirs = socket.socketpair()
        self.stdin, given = _pipe(stdin, "w")
        self.stdout, output = _pipe(stdout, "r")
        self.stderr, errors = (None, os.dup(output)) if stderr == subprocess.STDOUT else _pipe(stderr, "r")
        descriptors = [given, output, errors, theirs.detach()]
        try:
            socket.send_fds(_forking(), [REQUEST], descriptors)
        finally:
            for descriptor in descriptors:
                os.close(descriptor)
        request = [str(cwd or Path.cwd()), dict(os.environ if env is None else env), list(command[1:])]
        self._channel.sendall(json.dumps(request).encode() + b"\n")
        self.pid = self._next_number()

    def poll(self) -> int | None:
        """The exit code, or the negative number of a signal. None while the process runs."""
        try:
            return self.wait(0)
        except subprocess.TimeoutExpired:
            return None

    def wait(self, timeout: float | None = None) -> int:
        """Return the exit code when it has ended. subprocess.TimeoutExpired if that takes longer."""
        if self.returncode is None:
            self._channel.settimeout(timeout)
            try:
                self.returncode = self._next_number()
            except (TimeoutError, BlockingIOError):
                raise subprocess.TimeoutExpired(self.args, timeout or 0) from None
            self._channel.close()
        return self.returncode

    def _next_number(self) -> int:
        (number,) = NUMBER.unpack(self._channel.recv(NUMBER.size))
        return int(number)

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):  # its parent reaps it first, and reports the exit code afterwards
                os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)

    def __enter__(self) -> Process:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, tb: TracebackType | None) -> None:
        for pipe in (self.stdin, self.stdout, self.stderr):
            if pipe is not None:
                pipe.close()
        self.wait()


def _pipe(wanted: int | IO[Any], mode: str) -> tuple[Any, int]:
    """Our end of a pipe, if one is wanted, and the descriptor for the process."""
    if wanted == subprocess.PIPE:
        reader, writer = os.pipe()
        ours, theirs = (reader, writer) if mode == "r" else (writer, reader)
        return open(ours, mode, encoding="utf-8"), theirs
    if wanted == subprocess.DEVNULL:
        return None, os.open(os.devnull, os.O_RDWR)
    return None, os.dup(wanted if isinstance(wanted, int) else wanted.fileno())


def run(command: Sequence[str], *, cwd: Path | None = None, stdin: str = "") -> subprocess.CompletedProcess[str]:
    """Run a command to its end."""
    with (
        tempfile.TemporaryFile("w+") as given,
        tempfile.TemporaryFile("w+") as out,
        tempfile.TemporaryFile("w+") as err,
    ):
        given.write(stdin)
        given.seek(0)
        with Process(command, stdin=given, stdout=out, stderr=err, cwd=cwd) as process:
            code = process.wait()
        out.seek(0)
        err.seek(0)
        return subprocess.CompletedProcess(command, code, out.read(), err.read())
