"""Every test is in exactly one tier, and the commands for contributors run every tier."""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.support import tiers

ROOT = Path(__file__).parents[3]
THREE_TESTS = """
import pytest
def test_plain(): ...
@pytest.mark.long
def test_long(): ...
@pytest.mark.proof
def test_proof(): ...
"""
VARIANTS = """
import pytest
@pytest.mark.turns("kind")
@pytest.mark.parametrize("kind", list("abc"))
@pytest.mark.parametrize("check", list("1234"))
def test_it(kind, check): ...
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


def collector(root, text, *folders):
    """A function that lists the tests of a project with this file in each folder."""
    for folder in (*folders, "support"):
        (root / "tests" / folder).mkdir(parents=True)
        (root / "tests" / folder / f"test_{folder}.py").write_text(text * (folder != "support"))
    shutil.copy(tiers.__file__, root / "tests" / "support")

    def collected(*options, **variables):
        command = [sys.executable, "-m", "pytest", "-p", "tiers", "--collect-only", "-q", "tests", *options]
        variables |= {"PYTHONPATH": str(root / "tests" / "support"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        done = subprocess.run(command, cwd=root, env=variables, capture_output=True, text=True, check=True)
        return sorted(re.findall(r"test_(\w+)\.py::test_(\S+)", done.stdout))

    return collected


@pytest.mark.long
def test_the_tiers_share_out_all_tests(tmp_path):
    collected = collector(tmp_path, THREE_TESTS, "unit", "interop", "hosts", "image", "new")
    found = {tier: collected("--tier", tier) for tier in tiers.TIERS}
    assert found["quick"] == [("unit", "plain")]
    assert found["long"] == [("new", "long"), ("new", "plain"), ("unit", "long")]
    assert sorted(test for tests in found.values() for test in tests) == collected()


@pytest.mark.long
def test_each_commit_runs_every_check_and_all_variants_get_their_turn(tmp_path):
    collected = collector(tmp_path, VARIANTS, "unit")
    runs = [collected("--tier", "quick", TURN=turn) for turn in "012"]
    for run in runs:
        checks, kinds = zip(*(re.search(r"(.)-(.)", name).groups() for _, name in run), strict=True)
        assert (sorted(checks), set(kinds)) == (list("1234"), set("abc"))
    everything = sorted([*runs[0], *collected("--tier", "proof", TURN="0")])
    assert len(everything) == 12
    assert sorted(test for run in runs for test in run) == everything


@pytest.mark.parametrize("is_whole_file", [False, True])
def test_each_case_of_a_costly_test_has_one_turn(monkeypatch, is_whole_file):
    names = [f"test_it.py::test_it[{case}]" for case in range(3)]
    file = SimpleNamespace(get_closest_marker={"costly": is_whole_file}.get)
    items = [SimpleNamespace(nodeid=name, parent=file, get_closest_marker={"costly": True}.get) for name in names]
    runs = []
    for turn in range(tiers.COSTLY_TURNS):
        monkeypatch.setattr(tiers, "turn", lambda turn=turn: turn)
        runs.append([item.nodeid for item in items if item not in tiers.resting(items)])
    assert sorted(filter(None, runs)) == ([names] if is_whole_file else [[name] for name in names])


@pytest.mark.long
def test_a_plan_brings_the_costly_tests_of_its_files_into_their_tier(tmp_path):
    collected = collector(tmp_path, "import pytest\n@pytest.mark.costly\ndef test_it(): ...\n", "unit", "cluster")
    (tmp_path / "plan").write_text("tests/unit/test_unit.py\nLeft out: 1 of 2 cases.\n")
    options = ("--rootdir=.", "--plan=plan", "--tier")
    assert collected(*options, "long", TURN="0") == [("unit", "it")]
    assert collected(*options, "proof", TURN="0") == [("cluster", "it")]


def test_each_part_has_its_end_to_end_test():
    assert [part for part, file in tiers.END_TO_END.items() if not (ROOT / "tests" / file).is_file()] == []


@needs_make
def test_make_test_runs_the_quick_tier():
    assert tiers_run_by("test") == {"quick"}


def ci(folder, *stages, failing="nothing"):
    """Run a copy of `.ci/run` whose make only notes its arguments. Returns the exit code and those notes."""
    (folder / ".ci").mkdir(parents=True)
    shutil.copy(ROOT / ".ci" / "run", folder / ".ci")
    (folder / ".ci" / "turn").write_text("7\n")
    make = f"""
        echo "$*" >> calls; echo "  again: just $1"
        [ "$1" != plan ] || echo "Left out: 5 cases." > .barnabas/plan
        [ "$NO_SKIPS $CI" = "1 true" ] && [ "$*" != "{failing}" ]
    """
    for name, text in {"make": make, ".ci/programs": "make programs"}.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    (folder / "calls").touch()
    environment = {"PATH": f"{folder}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", ".ci/run", *stages], cwd=folder, env=environment, capture_output=True, check=False)
    (folder / "output").write_bytes(done.stdout)
    return done.returncode, (folder / "calls").read_text().splitlines()


@needs_make
def test_ci_runs_all_but_the_proofs_and_the_hosts(tmp_path):
    code, calls = ci(tmp_path)
    whole = {call.split()[0] for call in calls if "TESTS=" not in call} - {"programs", "--silent"}
    assert code == 0
    assert whole >= {"lint", "docs", "simulate"}
    assert tiers_run_by(*whole) == {"quick", "long", "interop"}


def test_ci_follows_its_plan_and_ends_with_what_it_left_out(tmp_path):
    _, calls = ci(tmp_path / "all")
    assert [call.split()[0] for call in calls if "PLAN=.barnabas/plan" in call] == ["test-long", "interop"]
    assert (tmp_path / "all" / "output").read_text().splitlines()[-2] == "Left out: 5 cases."
    assert ci(tmp_path / "one", "long")[1][-2:] == ["plan", "test-long PLAN=.barnabas/plan"]


def test_ci_goes_on_after_any_failure_and_ends_with_the_commands_that_repeat_it(tmp_path):
    _, calls = ci(tmp_path / "green")
    for index, call in enumerate(calls):
        code, made = ci(tmp_path / str(index), failing=call)
        step, part = (tmp_path / str(index) / "output").read_text().splitlines()[-2:]
        assert (code, sorted(made)) == (1, sorted(calls))
        assert " ".join(shlex.split(step)).endswith(call)
        assert part == f"  again: just {call.split()[0]}"


def test_ci_runs_one_stage_and_refuses_an_unknown_one(tmp_path):
    assert ci(tmp_path / "known", "lint") == (0, ["lint"])
    assert ci(tmp_path / "unknown", "lint", "tests") == (2, [])


@needs_make
def test_make_proofs_runs_every_tier_and_every_deliberate_bug():
    assert tiers_run_by("proofs") == set(tiers.TIERS)
    assert "-m mutant" in recipes("proofs")


@needs_make
def test_the_simulations_keep_their_own_targets():
    assert re.search(r"tests.simulation mirror +--seeds 3 ", recipes("simulate-mirror", "SEEDS=3"))
