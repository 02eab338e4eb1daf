"""Short HTTP requests to nodes, for the supervisor and the tests. They run concurrently, with one deadline."""

from __future__ import annotations

import contextlib
import json
import selectors
import socket
import time
from collections.abc import Iterable
from typing import Any

from barnabas.local.layout import HOST

PROBE_SECONDS = 0.25
"""For the supervisor, which has other work to do."""
ONE_NODE_SECONDS = 5.0
"""For callers that ask one node and wait for its answer, which may be late on a busy machine."""
READ_BYTES = 65536


def probe_ready(port: int) -> bool:
    """Whether the node that serves HTTP on `port` says it is ready."""
    code, _ = ask([port], "/health/ready", ONE_NODE_SECONDS).get(port, (0, b""))
    return code == 200


def probe_status(port: int) -> dict[str, Any] | None:
    """The node's answer at `/status`, or None if it does not answer."""
    return probe_statuses([port], ONE_NODE_SECONDS).get(port)


def probe_statuses(ports: Iterable[int], seconds: float = PROBE_SECONDS) -> dict[int, dict[str, Any]]:
    """The answers at `/status` of the nodes that answer in time, by port."""
    answers = ask(ports, "/status", seconds).items()
    return {port: json.loads(body) for port, (code, body) in answers if code == 200}


def ask(ports: Iterable[int], path: str, seconds: float = PROBE_SECONDS) -> dict[int, tuple[int, bytes]]:
    """The status code and body of each answer that arrives within `seconds`, by port.

    Paused nodes cost that time only once, however many there are.
    """
    with selectors.DefaultSelector() as selector, contextlib.ExitStack() as sockets:
        for port in ports:
            connection = sockets.enter_context(socket.socket(socket.AF_INET, socket.SOCK_STREAM))
            connection.setblocking(False)
            connection.connect_ex((HOST, port))
            selector.register(connection, selectors.EVENT_WRITE, (port, bytearray()))
        return _collect(selector, seconds, f"GET {path} HTTP/1.1\r\nHost: {HOST}\r\nConnection: close\r\n\r\n".encode())


def _collect(selector: selectors.BaseSelector, seconds: float, request: bytes) -> dict[int, tuple[int, bytes]]:
    answers: dict[int, tuple[int, bytes]] = {}
    deadline = time.monotonic() + seconds
    while selector.get_map() and (left := deadline - time.monotonic()) > 0:
        for key, events in selector.select(left):
            connection, (port, received) = key.fileobj, key.data
            assert isinstance(connection, socket.socket)
            try:
                if events & selectors.EVENT_WRITE:
                    connection.send(request)
                    selector.modify(connection, selectors.EVENT_READ, key.data)
                    continue
                data = connection.recv(READ_BYTES)
            except OSError:  # nothing is listening, or the node has exited
                selector.unregister(connection)
                continue
            received += data
            if not data:
                selector.unregister(connection)
                answers[port] = _parse(bytes(received))
    return answers


def _parse(answer: bytes) -> tuple[int, bytes]:
    """The status code and body. The code is 0 for a truncated or non-HTTP answer. Our nodes always send a length."""
    head, _, body = answer.partition(b"\r\n\r\n")
    status, *headers = head.split(b"\r\n")
    lengths = [line.split(b":")[1] for line in headers if line.lower().startswith(b"content-length:")]
    if not status.startswith(b"HTTP/1.1 ") or not lengths or int(lengths[0]) != len(body):
        return 0, b""
    return int(status.split(b" ")[1]), body
