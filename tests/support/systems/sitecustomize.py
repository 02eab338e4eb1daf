"""Python imports this at its start. It takes away the calls that $IMITATED_SYSTEM lacks."""

from __future__ import annotations

import fcntl
import importlib
import io
import os
import signal
import socket
import sys
from typing import Any

ONLY_LINUX = {
    "os": "fdatasync posix_fallocate posix_fadvise memfd_create sched_getaffinity RWF_NOWAIT eventfd pipe2 splice",
    "socket": "MSG_MORE SOCK_CLOEXEC TCP_KEEPIDLE TCP_USER_TIMEOUT",
}
ONLY_UNIX = {
    "os": """fork register_at_fork sendfile sysconf pread preadv pwrite pwritev readv writev statvfs fstatvfs sync
        getuid geteuid setsid killpg fchmod O_CLOEXEC O_NONBLOCK O_NOFOLLOW O_DIRECTORY""",
    "signal": "pthread_sigmask setitimer alarm SIGHUP SIGKILL SIGCHLD SIGSTOP SIGCONT SIGPIPE SIGPROF SIG_BLOCK",
    "socket": "send_fds recv_fds",
}
F_FULLFSYNC = 51


def take_away(names: dict[str, str]) -> None:
    for module, words in names.items():
        for name in words.split():
            vars(sys.modules[module]).pop(name, None)
        if public := vars(sys.modules[module]).get("__all__"):
            public[:] = set(public) - set(words.split())


def like_windows() -> None:
    for name in ("asyncio", "getpass", "shutil", "subprocess", "trio"):  # each has its own code for Windows
        importlib.import_module(name)
    for name in ("shutil", "tempfile"):
        vars(importlib.import_module(name))["os" if name == "shutil" else "_os"] = whole = type(os)("os")
        vars(whole).update(vars(os))
    take_away(ONLY_LINUX)
    take_away(ONLY_UNIX)
    modules: dict[str, Any] = sys.modules
    modules.update(dict.fromkeys(["fcntl", "resource", "termios", "tty", "pwd", "grp"]))
    socket.socket.sendmsg = property()  # type: ignore[assignment,method-assign]
    for stream in sys.stdin, sys.stdout:
        assert isinstance(stream, io.TextIOWrapper)
        stream.reconfigure(encoding="cp1252")


def like_macos() -> None:
    """Each sync becomes a line in $SYNCS. A child that was only forked dies when it resolves an address."""
    real_fcntl, started = fcntl.fcntl, os.getpid()

    def note(kind: str, fd: int) -> None:
        with open(os.environ.get("SYNCS", os.devnull), "a", encoding="utf-8") as syncs:
            syncs.write(f"{kind} {os.readlink(f'/proc/self/fd/{fd}')}\n")

    def control(fd: int, command: int, *more: Any) -> Any:
        return note("full", fd) if command == F_FULLFSYNC else real_fcntl(fd, command, *more)

    def crash_after_fork(event: str, arguments: object) -> None:
        if event == "socket.getaddrinfo" and os.getpid() != started:
            signal.raise_signal(signal.SIGKILL)

    take_away(ONLY_LINUX)
    vars(fcntl).update(F_FULLFSYNC=F_FULLFSYNC, fcntl=control)
    vars(os).update(fsync=lambda fd: note("plain", fd))
    sys.addaudithook(crash_after_fork)
    os.environ["BARNABAS_PLAIN_TRIO"] = "1"
    vars(sys)["platform"] = "darwin"
    importlib.import_module("barnabas.system")
    vars(sys)["platform"] = "linux"


if imitated := os.environ.get("IMITATED_SYSTEM"):
    {"windows": like_windows, "macos": like_macos}[imitated]()
