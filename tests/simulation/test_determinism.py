"""One seed gives one run: in every process, whatever hashes and addresses are there, and whatever ran before.

What shows where an order follows from hashes is a run in which much happens at once: groups and transactions, all
features of the load, few seconds. Such a run also has to keep all promises. A second process has another
PYTHONHASHSEED, other addresses, and runs the seeds the other way round.
"""

from __future__ import annotations

import os
import subprocess
import sys
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest

from tests.simulation.fixed_seeds import seeds
from tests.simulation.run import Outcome, run_seed
from tests.simulation.scenario import Scenario
from tests.simulation.workloads.clients import FEATURES

ROOT = Path(__file__).parents[2]
SECONDS = 1.5
DIGESTS = """
from tests.simulation.test_determinism import busy_run
print(*(busy_run(seed).digest for seed in {seeds}))
"""


@cache
def busy_run(seed: int) -> Outcome:
    """With all that there is to do."""
    drawn = Scenario.drawn(seed, seconds=SECONDS, extras=("groups", "transactions", "isolation"))
    return run_seed(seed, replace(drawn, load=replace(drawn.load, features=frozenset(FEATURES))))


def digests_elsewhere(order: tuple[int, ...], hash_seed: str) -> list[str]:
    command = [sys.executable, "-c", DIGESTS.format(seeds=order)]
    environment = {**os.environ, "PYTHONHASHSEED": hash_seed}
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True).stdout.split()


@pytest.mark.costly
@pytest.mark.parametrize("seed", seeds(19, proof=[4]))
def test_groups_settle_and_read_everything_beside_transactions(seed: int) -> None:
    outcome = busy_run(seed)
    assert outcome.failure is None
    assert outcome.counts["groups: commits"]
    assert outcome.counts["transactions: committed"]


@pytest.mark.costly
@pytest.mark.parametrize("order", [(19,), pytest.param((4, 19), marks=pytest.mark.proof)], ids=str)
def test_a_seed_gives_the_same_run_under_every_hash_seed_and_after_other_runs(order: tuple[int, ...]) -> None:
    here = [busy_run(seed).digest for seed in order]
    elsewhere = digests_elsewhere(order[::-1], "1")
    assert elsewhere[::-1] == here


@pytest.mark.costly
def test_another_seed_gives_another_run() -> None:
    scenario = Scenario.drawn(1, seconds=0.5, extras=())
    assert run_seed(2, scenario).digest != run_seed(1, scenario).digest
