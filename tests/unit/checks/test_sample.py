"""The short form of `make proofs` takes samples, which the seed draws."""

from __future__ import annotations

import os
import re
import subprocess
import sys

import pytest

from tests.simulation.kinds import KINDS
from tests.support import sample
from tests.unit.checks.test_tiers import ROOT, needs_make, recipes

CASES = """
import pytest
pytestmark = pytest.mark.proof
def test_first_step(): ...
@pytest.mark.parametrize("size", [1, 2])
def test_second_step(size): ...
@pytest.mark.parametrize("seed", range(6))
def test_seeds(seed): ...
@pytest.mark.one_in(1)
def test_upgrade(): ...
"""
COSTLY = """
import pytest
@pytest.mark.costly
def test_costly(): ...
"""


def test_the_seed_draws_a_share_of_the_values(monkeypatch):
    taken = set()
    for seed in range(20):
        monkeypatch.setenv("TEST_SEED", str(seed))
        taken.add(tuple(sample.share(range(1, 8), 3)))
    assert taken == {(1, 4, 7), (2, 5), (3, 6)}
    assert list(sample.share(range(1, 3), 1)) == [1, 2]


@pytest.mark.long
def test_a_sample_has_a_share_of_many_cases_and_keeps_a_files_steps_together(tmp_path):
    (tmp_path / "test_cases.py").write_text(CASES)
    (tmp_path / "test_costly.py").write_text(COSTLY)
    (tmp_path / "conftest.py").write_text(
        "from tests.support import tiers\n"
        "tiers.tier_of_file, tiers.COSTLY_ONE_IN = lambda path: 'long', 1\n"
        "pytest_plugins = ['tests.support.tiers', 'tests.support.sample']\n"
    )
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "--tier=proof", "--sample=3"]
    runs = []
    for seed in "123":
        variables = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "TEST_SEED": seed}
        done = subprocess.run(command, cwd=tmp_path, env=os.environ | variables, capture_output=True, text=True)
        runs.append(re.findall(r"::test_(\S+)", done.stdout))
    steps = ("first_step", "second_step[1]", "second_step[2]")
    assert all({"upgrade", "costly"} <= set(run) for run in runs)
    assert {tuple(case for case in run if "step" in case) for run in runs} == {(), steps}
    assert [sum("seeds" in case for case in run) for run in runs] == [2, 2, 2]


@needs_make
def test_only_the_short_form_takes_samples():
    short, long = recipes("proofs"), recipes("proofs", "LONG=1")
    for program in ("--tier proof", "-m mutant", "tests.simulation", "tests.kafka_suite", "--tier hosts"):
        lines = [line for line in short.splitlines() if program in line]
        assert {"--sample=" in line for line in lines} == {True}, program
    assert "--sample" not in long


@needs_make
def test_the_proofs_run_every_simulation():
    assert {*re.findall(r"-m tests.simulation (\w+)", recipes("proof-simulations")), "cluster"} == {*KINDS}
