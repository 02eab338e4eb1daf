"""A progress bar on standard error, if it is a terminal and the command does not print there."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

Progress = Callable[[int], None]
"""Called with the amount done, in the same unit as the total."""

_STEPS: Final = 1000


def is_watched(*, prints: bool) -> bool:
    """Whether a bar would be visible and not mix with other output. `prints`: the work writes to standard output."""
    return sys.stderr.isatty() and not (prints and sys.stdout.isatty())


@contextmanager
def progress_bar(title: str, total: int, *, watched: bool) -> Iterator[Progress]:
    """A bar that disappears at the end. Unless `watched` is true, updates are ignored."""
    if not watched:
        yield lambda done: None
        return
    from rich.console import Console  # noqa: PLC0415 - rich takes 60 ms
    from rich.progress import Progress as Bars  # noqa: PLC0415 - rich takes 60 ms

    step, due = max(total // _STEPS, 1), 0
    with Bars(console=Console(stderr=True), transient=True) as bars:
        task = bars.add_task(title, total=total)

        def tell(done: int) -> None:
            nonlocal due
            if done >= due:
                due = done + step
                bars.update(task, completed=done)

        yield tell
