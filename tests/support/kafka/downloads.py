"""Commands that fetch from the network: tried again, because registries refuse now and then, or break off."""

from __future__ import annotations

import contextlib
import fcntl
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

ATTEMPTS = 3
PAUSE_SECONDS = 5.0
MAX_SECONDS = 300.0


@contextlib.contextmanager
def alone(directory: Path) -> Iterator[None]:
    """Only one process at a time makes this directory: tests that need it run side by side."""
    directory.parent.mkdir(parents=True, exist_ok=True)
    with directory.with_name(f"{directory.name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def fetch(*command: str | Path, directory: Path | None = None, seconds: float = MAX_SECONDS) -> None:
    """Run a command until it succeeds.

    Raises:
        AssertionError: it did not; the text holds what it said last.
    """
    line = " ".join(map(str, command))
    for attempt in range(1, ATTEMPTS + 1):
        try:
            done = subprocess.run(
                command,
                cwd=directory,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                timeout=seconds,
            )
        except subprocess.TimeoutExpired:
            said = f"not done after {seconds:.0f} s"
        else:
            if done.returncode == 0:
                return
            said = done.stdout
        print(f"{line}: attempt {attempt} of {ATTEMPTS} failed", file=sys.stderr)
        if attempt < ATTEMPTS:
            time.sleep(PAUSE_SECONDS * attempt)
    raise AssertionError(f"{line}:\n{said}")
