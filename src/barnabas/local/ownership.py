"""Keeps a second `barnabas dev` out of a directory that is in use.

The nodes inherit the lock, so it is held until the last node has exited. If the supervisor is killed, its nodes need a
moment to stop by themselves.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Iterator
from typing import IO

from barnabas import system
from barnabas.local import control
from barnabas.local.errors import LayoutError
from barnabas.local.layout import Layout
from barnabas.net import real_time

TIMEOUT_SECONDS = 30.0
"""Nodes whose supervisor was killed stop by themselves, within `barnabas.shutdown.timeout.ms`."""
POLL_SECONDS = 0.05


@contextlib.contextmanager
def hold(layout: Layout) -> Iterator[None]:
    """Lock the directory. Waits for the nodes of a dead supervisor to exit.

    Raises:
        LayoutError: another `barnabas dev` runs on it, or the nodes of an earlier run do not stop.
    """
    with (layout.directory / ".dev.lock").open("w", encoding="utf-8") as lock:
        deadline = real_time.monotonic() + TIMEOUT_SECONDS
        while not _locked(lock):
            if control.somebody_listens(layout.directory):
                raise LayoutError(f"another `barnabas dev` runs on {layout.directory}")
            if real_time.monotonic() > deadline:
                raise LayoutError(f"an earlier `barnabas dev` left {_left_behind(layout)} running; kill them")
            time.sleep(POLL_SECONDS)
        os.set_inheritable(lock.fileno(), system.FORK_NEEDS_EXEC)
        yield


def _locked(lock: IO[str]) -> bool:
    try:
        system.lock_file(lock)
    except BlockingIOError:
        return False
    return True


def _left_behind(layout: Layout) -> str:
    """The processes of cluster.json that still exist."""
    try:
        nodes = json.loads(layout.cluster_file.read_text(encoding="utf-8"))["nodes"]
    except FileNotFoundError:
        nodes = []
    names = [f"{node['role']}-{node['id']} (pid {node['pid']})" for node in nodes if _exists(node["pid"])]
    return ", ".join(names) or f"processes on {layout.directory}"


def _exists(pid: int | None) -> bool:
    if pid is None:
        return False
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return True
