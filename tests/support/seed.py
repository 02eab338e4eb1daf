"""The one seed that draws every sample of the tests. `python -m tests.support.seed` prints it."""

from __future__ import annotations

import hashlib
import os
import subprocess
import sys
import time
from functools import cache
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[2]


def seed() -> int:
    """TEST_SEED, or else the date of the last commit, as in 20270131.

    So a commit gets the same tests on every machine, and so does the commit that mends a failure on that day.
    """
    given = os.environ.get("TEST_SEED") or _date_of_commit(ROOT)
    if not given.isdecimal():
        sys.exit(f"TEST_SEED must be a number, such as the one that a run has printed, and not {given!r}")
    return int(given)


@cache
def _date_of_commit(root: Path) -> str:
    """In UTC. An archive of the sources has no commit, and takes today."""
    command = ["git", "log", "-1", "--format=%ct"]
    when = int(subprocess.check_output(command, cwd=root)) if (root / ".git").exists() else time.time()
    return time.strftime("%Y%m%d", time.gmtime(when))


def draw(name: str) -> int:
    """A large number that depends only on the seed and the name. So a new test leaves the draws of the others alone."""
    return int.from_bytes(hashlib.sha256(f"{seed()} {name}".encode()).digest()[:8])


if __name__ == "__main__":
    print(seed())
