"""A missing program skips its tests on a user's machine, and fails them in CI."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import skips

TESTS = f"""
import pytest
@pytest.fixture
def server(): pytest.skip("no server")
def test_fixture(server): ...
def test_call(): pytest.skip("the patch does not apply: no program")
@pytest.mark.skipif(True, reason="no right")
def test_marker(): ...
def test_harmless(): pytest.skip("{skips.DOES_NOT_APPLY}no such codec")
@pytest.mark.xfail
def test_known(): assert False
"""


@pytest.mark.parametrize(
    ("options", "code", "summary"),
    [([], 0, "5 skipped, 1 xfailed in"), (["--no-skips"], 1, "1 failed, 1 skipped, 1 xfailed, 3 errors in")],
)
def test_every_way_to_skip(tmp_path, options, code, summary):
    (tmp_path / "test_it.py").write_text(TESTS)
    (tmp_path / "test_module.py").write_text("import pytest\npytest.importorskip('not_installed')")
    environment = {"PYTHONPATH": str(Path(skips.__file__).parent), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-p", "skips", "-ra", "--continue-on-collection-errors", *options]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == code
    assert summary in done.stdout
    assert "no server" in done.stdout
