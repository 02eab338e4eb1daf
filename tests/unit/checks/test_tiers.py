"""Every test is in a tier, and the commands for contributors run every tier."""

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

from tests.support import changes, tiers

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
UNIT_HAS_CHANGED = """
from tests.support import changes
changes.changed_files = lambda: {"tests/unit/test_unit.py"}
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
    (root / "conftest.py").write_text(UNIT_HAS_CHANGED)

    def collected(*options, **variables):
        command = [sys.executable, "-m", "pytest", "-p", "tiers", "--collect-only", "-q", "tests", *options]
        variables.setdefault("TEST_SEED", "1")
        variables |= {"PYTHONPATH": f"{root}/tests/support:{ROOT}", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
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
def test_each_seed_runs_every_check_and_leaves_the_other_variants_to_the_proofs(tmp_path):
    collected = collector(tmp_path, VARIANTS, "unit")
    runs = [collected("--tier", "quick", TEST_SEED=seed) for seed in "0120"]
    for run in runs:
        checks, kinds = zip(*(re.search(r"(.)-(.)", name).groups() for _, name in run), strict=True)
        assert (sorted(checks), set(kinds)) == (list("1234"), set("abc"))
    assert runs[0] == runs[3]
    assert runs[1:3] != [runs[0]] * 2
    assert sorted([*runs[0], *collected("--tier", "proof", TEST_SEED="0")]) == collected()


@pytest.mark.long
def test_costly_tests_are_proofs_and_join_their_tier_if_their_part_has_changed(tmp_path):
    collected = collector(tmp_path, "import pytest\n@pytest.mark.costly\ndef test_it(): ...\n", "unit", "cluster")
    assert collected("--rootdir=.", "--tier", "long") == [("unit", "it")]
    assert collected("--rootdir=.", "--tier", "proof") == [("cluster", "it"), ("unit", "it")]


def costly_cases(folder):
    return [
        SimpleNamespace(nodeid=f"{file}::test_it", path=ROOT / file, get_closest_marker={"costly": True}.get)
        for file in (f"tests/{folder}/test_{number}.py" for number in range(100))
    ]


def test_the_seed_draws_among_too_many_costly_files(monkeypatch):
    monkeypatch.setattr(changes, "changed_files", lambda: {"src/barnabas/bridge/program.py"})
    cases = [*costly_cases("cluster/bridge"), *costly_cases("interop/bridge"), *costly_cases("cluster/sql")]
    runs = []
    for seed in "121":
        monkeypatch.setenv("TEST_SEED", seed)
        runs.append(tiers.drawn_files(cases, "long"))
        assert [os.path.dirname(file) for file in runs[-1]] == ["tests/cluster/bridge"] * tiers.COSTLY_FILES["long"]
    assert runs[0] == runs[2]
    assert set(runs[0]) != set(runs[1])


def test_a_change_that_git_cannot_find_is_an_error(monkeypatch):
    monkeypatch.setenv("SINCE", "no-such-commit")
    with pytest.raises(pytest.UsageError, match="name one of its commits with SINCE"):
        tiers.drawn_files(costly_cases("cluster/bridge"), "long")


def test_each_part_has_its_end_to_end_test():
    assert [part for part, file in tiers.END_TO_END.items() if not (ROOT / "tests" / file).is_file()] == []


@needs_make
def test_make_test_runs_the_quick_tier():
    assert tiers_run_by("test") == {"quick"}


def ci(folder, *stages, failing="nothing"):
    """Run a copy of `.ci/run` whose make only notes its arguments. Returns the exit code and those notes."""
    (folder / ".ci").mkdir(parents=True)
    shutil.copy(ROOT / ".ci" / "run", folder / ".ci")
    make = f"""
        echo "$*" >> calls; echo "  again: just $1"
        [ "$NO_SKIPS $CI $TEST_SEED" = "1 true 7" ] && [ "$*" != "{failing}" ]
    """
    for name, text in {"make": make, ".ci/programs": "make programs"}.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    (folder / "calls").touch()
    environment = {"PATH": f"{folder}:{os.environ['PATH']}", "PYTHONPATH": str(ROOT), "TEST_SEED": "7"}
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


def test_ci_takes_the_simulations_from_the_seed_and_ends_with_it(tmp_path):
    _, calls = ci(tmp_path, "seeds")
    assert re.findall(r"FIRST=(\d+)", str(calls)) == ["700", "702", "700"]
    assert (tmp_path / "output").read_text().splitlines()[-2] == "TEST_SEED=7 repeats the samples of this run."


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
def test_help_begins_with_what_a_newcomer_needs():
    listed = subprocess.check_output(["make", "--silent", "help"], cwd=ROOT, text=True).partition("\n\n")[0]
    assert re.findall(r"^  (\S+)", listed, re.MULTILINE) == ["run", "demo", "test", "lint", "format", "docs"]


@needs_make
def test_the_simulations_keep_their_own_targets():
    assert re.search(r"tests.simulation mirror +--seeds 3 ", recipes("simulate-mirror", "SEEDS=3"))
