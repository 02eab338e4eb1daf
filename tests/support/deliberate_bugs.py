"""When a deliberate bug counts as found: a run breaks the promise that the bug names, and nothing else goes wrong.

A promise is named by a regular expression for the message of the check that guards it.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

CI_SEEDS: Final = 3
SEARCH_SEEDS: Final = 200


def broken(promise: str, run: Callable[[int], object], seed: int) -> str | None:
    """The check's message if the run breaks the promise, or None if it passes. Any other failure is raised."""
    try:
        run(seed)
    except AssertionError as violation:
        if re.search(promise, str(violation)):
            return str(violation)
        violation.add_note(f"Seed {seed} was expected to break another promise: {promise}")
        raise
    return None


def assert_found(promise: str, run: Callable[[int], object], first: int = 0, *, seeds: int = CI_SEEDS) -> None:
    """For a test that has put its bug in place."""
    for seed in range(first, first + seeds):
        if finding := broken(promise, run, seed):
            print(f"found by seed {seed}: {finding}")
            return
    raise AssertionError(
        f"{seeds} seeds from {first} on do not break {promise!r}. To find a new first seed, "
        f"pass seeds={SEARCH_SEEDS} to assert_found for one run of `pytest -s`."
    )
