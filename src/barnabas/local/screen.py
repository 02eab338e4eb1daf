"""Where a running cluster reports to people."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from typing import TextIO

from barnabas.local.supervisor import Supervisor


class Screen:
    """Prints plain lines. On a terminal, `barnabas dev` uses a subclass that also draws a table."""

    @contextlib.contextmanager
    def opened(self) -> Iterator[None]:
        """The nodes run during the `with` block."""
        yield

    def report(self, text: str, stream: TextIO | None = None) -> None:
        """Print lines. A full disk or a closed pipe is ignored."""
        with contextlib.suppress(OSError):
            print(text, file=stream, flush=True)

    def explain(self, line: str) -> None:
        """Like `report`, for a line that programs do not expect on standard output."""
        self.report(line, sys.stderr)

    def refresh(self, supervisor: Supervisor) -> float | None:
        """Redraw if something changed. Returns the seconds until the next change is possible, or None for never."""
        return None
