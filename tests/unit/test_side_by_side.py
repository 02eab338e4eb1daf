"""Tests that run side by side are reported as if they ran one after another, and none gets lost."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.waiting import eventually

SUPPORT = Path(__file__).parents[1] / "support"

SHARED = """
import os
import pytest

@pytest.fixture(scope="session")
def shared(tmp_path_factory, request):
    yield tmp_path_factory.mktemp("shared")
    with open(request.config.rootpath / "ended", "a") as file:
        file.write(f"{os.getpid()}\\n")
"""
PASSES = """
def test_one(shared):
    assert shared.is_dir()

def test_two(shared, tmp_path):
    assert shared.parent == tmp_path.parent
"""
FAILS = """
def test_fails():
    print("what it printed")
    assert [1, 2] == [1, 3]
"""
CRASHES = """
import os

def test_crashes():
    os._exit(0)

def test_after_it():
    pass
"""
NOISY = """
import os

def pytest_runtest_makereport():
    os.write(2, b"noise")
"""
NOTES_ITS_WORKER = """
import time

def test_notes(tmp_path):
    open(tmp_path.parent.name, "w").close()
    time.sleep(0.1)
"""
WAITS = """
import time

def test_waits(shared):
    open("waiting", "w").close()
    time.sleep(600)
"""


def begin(directory: Path, *options: str, **files: str) -> subprocess.Popen[str]:
    """Run these files with two workers."""
    for name, text in files.items():
        (directory / f"{name}.py").write_text(text, encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "side_by_side", "--workers", "2", *options]
    environment = {**os.environ, "PYTHONPATH": str(SUPPORT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.Popen(command, cwd=directory, env=environment, stdout=subprocess.PIPE, text=True)


def test_all_are_reported(tmp_path: Path) -> None:
    with begin(tmp_path, conftest=SHARED, test_a=PASSES, test_b=FAILS, test_c=CRASHES, test_d=PASSES) as process:
        output, _ = process.communicate()
    assert process.returncode == pytest.ExitCode.TESTS_FAILED
    assert "3 failed, 4 passed" in output
    assert "what it printed" in output
    assert "At index 1 diff: 2 != 3" in output
    assert output.count("its worker ended before this test did") >= 2


def test_output_between_tests_stays_off_the_terminal(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    with begin(tmp_path, f"--basetemp={tmp_path / 'base'}", conftest=NOISY, test_a=FAILS) as process:
        process.communicate()
    assert "noise" not in capfd.readouterr().err
    assert "noise" in (tmp_path / "base" / "workers.stderr").read_text(encoding="utf-8")


def test_only_one_worker_per_core_computes(tmp_path: Path) -> None:
    cores = os.cpu_count() or 1
    (tmp_path / "unit").mkdir()
    files = {f"unit/test_{number}": NOTES_ITS_WORKER for number in range(4 * cores)}
    with begin(tmp_path, "--workers", str(cores + 3), "--import-mode=importlib", **files) as process:
        output, _ = process.communicate()
    assert f"{len(files)} passed" in output
    assert {path.name for path in tmp_path.glob("worker-*")} <= {f"worker-{number}" for number in range(cores)}


def test_what_is_not_run_after_a_failure_is_not_lost(tmp_path: Path) -> None:
    with begin(tmp_path, "--exitfirst", test_a=FAILS, test_b=PASSES, test_c=PASSES, conftest=SHARED) as process:
        output, _ = process.communicate()
    assert process.returncode == pytest.ExitCode.TESTS_FAILED
    assert "stopping after 1 failures" in output
    assert "its worker ended" not in output


def test_an_interrupted_run_ends_what_it_has_begun(tmp_path: Path) -> None:
    with begin(tmp_path, conftest=SHARED, test_a=WAITS) as process:
        eventually((tmp_path / "waiting").exists, "the test waits")
        process.send_signal(signal.SIGINT)
        output, _ = process.communicate()
    assert process.returncode == pytest.ExitCode.INTERRUPTED
    assert "KeyboardInterrupt" in output
    assert (tmp_path / "ended").read_text(encoding="utf-8").count("\n") == 1
