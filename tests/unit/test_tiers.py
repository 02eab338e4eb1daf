"""Every test is in exactly one tier, and the commands for contributors run every tier."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import tiers

ROOT = Path(__file__).parents[2]
THREE_TESTS = """
import pytest
def test_plain(): ...
@pytest.mark.long
def test_long(): ...
@pytest.mark.proof
def test_proof(): ...
"""
needs_make = pytest.mark.skipif(shutil.which("make") is None, reason="make is not installed")


def recipes(*targets):
    """The commands that make would run."""
    environment = {"PATH": os.environ["PATH"]}  # without the variables of the make that runs this test
    command = ["make", "--dry-run", *targets]
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True).stdout


def tiers_run_by(*targets):
    """Those that are run whole: in all folders that can have their tests."""
    found = re.findall(r"--tier (\w+) (\S+)$", recipes(*targets), re.MULTILINE)
    return {tier for tier, folder in found if folder in ("tests", f"tests/{tier}")}


def test_the_tiers_share_out_all_tests(tmp_path):
    for folder in ("unit", "interop", "hosts", "new", "support"):
        (tmp_path / "tests" / folder).mkdir(parents=True)
        (tmp_path / "tests" / folder / f"test_{folder}.py").write_text(THREE_TESTS * (folder != "support"))
    shutil.copy(tiers.__file__, tmp_path / "tests" / "support")

    def collected(*options):
        command = [sys.executable, "-m", "pytest", "-p", "tiers", "--collect-only", "-q", "tests", *options]
        environment = {"PYTHONPATH": str(tmp_path / "tests" / "support"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)
        return sorted(re.findall(r"test_(\w+)\.py::test_(\w+)", done.stdout))

    found = {tier: collected("--tier", tier) for tier in tiers.TIERS}
    assert found["quick"] == [("new", "plain"), ("unit", "plain")]
    assert found["long"] == [("new", "long"), ("unit", "long")]
    assert sorted(test for tests in found.values() for test in tests) == collected()


@needs_make
def test_make_test_runs_the_quick_tier():
    assert tiers_run_by("test") == {"quick"}


@needs_make
def test_ci_runs_all_but_the_proofs_and_the_hosts():
    targets = set(re.findall(r"^[^#\n]*\bmake ([a-z][a-z-]+)", (ROOT / ".ci" / "run").read_text(), re.MULTILINE))
    assert tiers_run_by(*targets) == {"quick", "long", "interop"}


@needs_make
def test_make_proofs_runs_every_tier_and_every_deliberate_bug():
    assert tiers_run_by("proofs") == set(tiers.TIERS)
    assert "BARNABAS_MUTANTS=1" in recipes("proofs")
