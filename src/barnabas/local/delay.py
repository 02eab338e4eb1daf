"""Explains a slow start of the cluster: what its nodes are waiting for, and the errors in their logs."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Final

from barnabas.local.probe import ask
from barnabas.local.processes import Node

LOOK_SECONDS: Final = 10.0
_MAX_BYTES: Final = 1 << 20
_ERRORS: Final = ("error", "critical")
_LEFT_OUT: Final = ("advice", "event", "level", "node", "time", "peer", "listener", "request", "exception")
"""Fields that differ from node to node, and those that are shown in another way."""


class Delay:
    """Checks every ten seconds until all nodes have become ready, and reports only new reasons."""

    def __init__(self, say: Callable[[str], None]) -> None:
        self._say: Final = say
        self._said: Final[set[str]] = set()
        self._look_at: float | None = time.monotonic() + LOOK_SECONDS

    def refresh(self, nodes: Collection[Node]) -> float | None:
        """Returns the seconds until the next call is due, or None if no more calls are needed."""
        if self._look_at is None or all(node.was_ready for node in nodes):
            self._look_at = None
            return None
        now = time.monotonic()
        if now >= self._look_at:
            self._look_at = now + LOOK_SECONDS
            for line in reasons(nodes):
                if line not in self._said:
                    self._said.add(line)
                    self._say(line)
        return max(0.0, self._look_at - time.monotonic())


def reasons(nodes: Collection[Node]) -> Iterator[str]:
    """A line for each reason, with all nodes that have it."""
    waiting = {node.spec.http_port: node.name for node in nodes if node.state == "starting"}
    responses = ask(waiting, "/health/ready")
    yield from _together(
        (f"waits for {reason}", name)
        for port, name in waiting.items()
        for reason in (json.loads(responses[port][1])["missing"] if responses.get(port, (0,))[0] == 503 else ())
    )
    yield from _together((error, node.name) for node in nodes for error in _errors(node))


def _together(found: Iterable[tuple[str, str]]) -> Iterator[str]:
    names: dict[str, dict[str, None]] = {}
    for text, name in found:
        names.setdefault(text, {})[name] = None
    for text, having in names.items():
        yield f"{', '.join(having)}: {text}"


def _errors(node: Node) -> Iterator[str]:
    """The errors that this run of the node has logged."""
    try:
        with node.spec.log_file.open("rb") as log:
            log.seek(node.log_start)
            lines = log.read(_MAX_BYTES).splitlines()
    except OSError:
        return
    for line in lines:
        if any(b'"%s"' % level.encode() in line for level in _ERRORS):
            try:
                event = json.loads(line)
            except ValueError:  # a partial line, or a log that is not JSON
                continue
            if isinstance(event, dict) and event.get("level") in _ERRORS:
                told = ", ".join(f"{name} {value}" for name, value in event.items() if name not in _LEFT_OUT)
                yield "; ".join(filter(None, (f"{event.get('event')}: {told}", event.get("advice"))))
