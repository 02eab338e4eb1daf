"""A test that hangs ends the run, and shows where it stands."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import watchdog


@pytest.mark.long
def test_a_test_that_hangs_fails_with_its_stack(tmp_path):
    (tmp_path / "test_it.py").write_text("import threading\ndef test_waits():\n    threading.Event().wait()\n")
    options = ["-p", "xdist.plugin", "-n", "1", "--max-worker-restart", "0", "-p", "watchdog", "--hung-after", "5"]
    environment = {"PYTHONPATH": str(Path(watchdog.__file__).parent), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", *options]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "line 3 in test_waits" in done.stderr
    assert "test_it.py::test_waits" in done.stdout
