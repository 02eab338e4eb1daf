"""Finds a seed for each deliberate bug, and prints what every seed on the way does."""

from __future__ import annotations

import argparse
import sys

from tests.simulation.mutants.mutant import Mutant
from tests.simulation.mutants.table import MUTANTS
from tests.support.deliberate_bugs import SEARCH_SEEDS


def main() -> int:
    """The exit code: 1 if a bug was not found."""
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.mutants", description=__doc__)
    parser.add_argument("words", nargs="*", default=[""], help="only the bugs with one of these in their names")
    parser.add_argument("--seeds", type=int, help="try exactly this many, to see how often a bug is found")
    given = parser.parse_args()
    mutants = [mutant for mutant in MUTANTS if any(word in mutant.name for word in given.words)]
    if not mutants:
        parser.error("no bug has such a name")
    return int(sum(not _search(mutant, given.seeds) for mutant in mutants) > 0)


def _search(mutant: Mutant, exactly: int | None) -> bool:
    print(mutant)
    is_found = False
    for seed in range(mutant.seed, mutant.seed + (exactly or SEARCH_SEEDS)):
        try:
            finding = mutant.shown_by(seed)
        except AssertionError as other:
            print(f"  seed {seed}: another failure: {other}", flush=True)
            continue
        print(f"  seed {seed}: {f'FOUND: {finding}' if finding else 'passes'}", flush=True)
        is_found |= finding is not None
        if is_found and not exactly:
            break
    return is_found


if __name__ == "__main__":
    sys.exit(main())
