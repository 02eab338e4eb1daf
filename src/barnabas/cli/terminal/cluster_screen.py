"""The screen of `barnabas dev` on a terminal: a live table of the nodes."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Collection, Iterator
from typing import Final, TextIO

from rich.live import Live
from rich.table import Table

from barnabas.cli.terminal.narrow_tables import Narrowing
from barnabas.cli.terminal.wrapping import fold
from barnabas.local.processes import Node
from barnabas.local.screen import Screen
from barnabas.local.supervisor import Supervisor
from barnabas.operations.wording import counted

OBSERVE_SECONDS: Final = 1.0
STYLES: Final = {"ready": "green", "died": "bold red", "paused": "yellow", "not ready": "yellow"}
TEXTS: Final = ("node", "state", "role now")
NUMBERS: Final = ("leads", "replicas", "under-\nreplicated", "requests", "port")
# The values from a node's status for the columns after its state. Empty if a value is missing.
FIELDS: Final = {
    "broker": ("state", "leaders", "partitions", "under_replicated", "requests"),
    "controller": ("state", "", "", "", ""),
}
NO_FIELDS: Final = ("", "", "", "", "")


class LiveScreen(Screen):
    """Polls the nodes' state once a second, and draws it when it changes."""

    def __init__(self) -> None:
        # The streams are left alone: the nodes inherit them.
        self._live: Final = Live(auto_refresh=False, redirect_stdout=False, redirect_stderr=False)
        self._observe_at = 0.0
        self._drawn: list[list[str]] = []

    @contextlib.contextmanager
    def opened(self) -> Iterator[None]:
        """Draw during the `with` block. The last table stays on the screen."""
        with self._live:
            self._observe_at = time.monotonic() + OBSERVE_SECONDS
            yield

    def report(self, text: str, stream: TextIO | None = None) -> None:
        """Print lines above the table. A full disk or a closed pipe is ignored."""
        console = self._live.console
        with contextlib.suppress(OSError):
            for part in (part for line in text.split("\n") for part in fold(line, console.width)):
                console.print(part, highlight=False, markup=False, emoji=False, soft_wrap=True)

    def refresh(self, supervisor: Supervisor) -> float | None:
        """Redraw if something changed. Returns the seconds until the next change is possible."""
        now = time.monotonic()
        if now >= self._observe_at:
            supervisor.observe()
            now = time.monotonic()
            self._observe_at = now + OBSERVE_SECONDS
        nodes = supervisor.nodes.values()
        rows = [_row(node) for node in nodes]
        if rows != self._drawn:
            self._drawn = rows
            self._live.update(_table(nodes, rows), refresh=True)
        return self._observe_at - now


def _row(node: Node) -> list[str]:
    said = [str(node.status.get(name, "")) for name in FIELDS.get(node.spec.role, NO_FIELDS)]
    return [node.name, node.state, *said, str(node.spec.port)]


def _table(nodes: Collection[Node], rows: list[list[str]]) -> Narrowing:
    table = Table(box=None, padding=(0, 1, 0, 0), caption=_caption(nodes), caption_justify="left")
    for name in TEXTS:
        table.add_column(name, no_wrap=True)
    for name in NUMBERS:
        table.add_column(name, justify="right")
    for row in rows:
        table.add_row(*row, style=STYLES.get(row[1], ""))
    return Narrowing(table, "requests", "replicas", "leads")


def _caption(nodes: Collection[Node]) -> str:
    """The cluster as its active controller sees it."""
    if all(node.pid is None for node in nodes):
        return ""
    active = next((node.status for node in nodes if node.status.get("state") == "active"), None)
    if active is None:
        return "no active controller"
    return (
        f"{active['brokers_live']} of {active['brokers']} brokers live, {counted(active['topics'], 'topic')}, "
        f"{counted(active['partitions'], 'partition')}, {active['offline_partitions']} without a leader"
    )
