"""Lets other processes control the nodes of a running `barnabas dev`. Each request and response is a line of JSON.

The supervisor listens on a Unix socket. A socket's path is limited to about 100 bytes, so the path stays short however
long the cluster's directory name is. It is in /tmp, because another shell may have another TMPDIR.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from barnabas.local.discovery import other_directories

ACTIONS = ("kill", "stop", "start", "pause", "resume")
"""The actions that can be applied to a node."""
END = "end"
"""Stops all nodes, and `barnabas dev` itself."""
MAX_LINE = 4096
READ_SECONDS = 5.0
"""The request normally arrives right after the connection opens, unless the machine is very busy."""


class ControlError(Exception):
    """The supervisor is not running, or refused the request. The text says why."""


def socket_path(directory: Path) -> Path:
    """The socket of the supervisor of the cluster under `directory`."""
    digest = hashlib.sha256(os.fsencode(directory.resolve())).hexdigest()[:16]
    folder = "/tmp" if os.access("/tmp", os.W_OK) else tempfile.gettempdir()
    return Path(folder, f"barnabas-{os.getuid()}-{digest}.sock")


def _connect(directory: Path, timeout: float | None) -> socket.socket:
    """Raises ConnectionRefusedError if no supervisor of this user listens."""
    path = socket_path(directory)
    with (
        contextlib.suppress(FileNotFoundError, PermissionError),
        socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as connection,
    ):
        if path.lstat().st_uid == os.geteuid():
            connection.settimeout(timeout)
            connection.connect(str(path))
            return connection.dup()
    raise ConnectionRefusedError


@contextlib.contextmanager
def listening(directory: Path) -> Iterator[socket.socket]:
    """Open the control socket, and remove it afterwards. No other supervisor may be using the directory."""
    path = socket_path(directory)
    path.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as listener:
        previous = os.umask(0o077)
        try:
            listener.bind(str(path))
        finally:
            os.umask(previous)
        try:
            listener.listen(16)
            listener.setblocking(False)
            yield listener
        finally:
            path.unlink(missing_ok=True)


def somebody_listens(directory: Path) -> bool:
    """Whether a supervisor runs the cluster under `directory`."""
    with contextlib.suppress(OSError), _connect(directory, None):
        return True
    return False


def read_request(connection: socket.socket) -> tuple[str, str]:
    """A request to the supervisor: an action and a node, by id or name.

    Raises:
        ControlError: the line is not a valid request.
    """
    connection.settimeout(READ_SECONDS)
    try:
        with connection.makefile("rb") as lines:
            request = json.loads(lines.readline(MAX_LINE))
        action, node = str(request["action"]), str(request["node"])
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise ControlError(f"a request is one line of JSON with action and node: {error}") from None
    if action not in (*ACTIONS, END):
        raise ControlError(f"no action {action!r}; there are {', '.join(ACTIONS)}")
    return action, node


def act(directory: Path, action: str, node: str, timeout: float = 60.0) -> str:
    """Ask the supervisor to `kill`, `stop`, `start`, `pause` or `resume` a node; returns what it did.

    Raises:
        ControlError: the cluster is not running, the node does not exist, or its state does not allow the action.
    """
    try:
        with _connect(directory, timeout) as connection:
            connection.sendall(json.dumps({"action": action, "node": node}).encode() + b"\n")
            with connection.makefile("rb") as lines:
                line = lines.readline(MAX_LINE)
    except (FileNotFoundError, ConnectionRefusedError):
        raise ControlError(f"no `barnabas dev` runs on {directory}{other_directories(directory)}") from None
    except TimeoutError:
        raise ControlError(f"{action} {node}: no answer within {timeout:.0f} s") from None
    except ConnectionError:
        line = b""
    if not line:
        raise ControlError(f"{action} {node}: `barnabas dev` closed the connection; is it shutting down?")
    response = json.loads(line)
    if "error" in response:
        raise ControlError(response["error"])
    return str(response["done"])


def cluster_of(directory: Path) -> dict[str, Any]:
    """The directory's `cluster.json`. ControlError if there is none."""
    try:
        cluster: dict[str, Any] = json.loads((directory / "cluster.json").read_text(encoding="utf-8"))
    except FileNotFoundError:
        raise ControlError(f"no `barnabas dev` has run on {directory}{other_directories(directory)}") from None
    return cluster


def nodes_of(directory: Path) -> list[dict[str, Any]]:
    """The nodes in the directory's `cluster.json`. ControlError if there is none."""
    nodes: list[dict[str, Any]] = cluster_of(directory)["nodes"]
    return nodes
