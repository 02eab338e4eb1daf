"""No test finds a user's cluster."""

import fcntl
import os
import shlex
import subprocess
import sys
from pathlib import Path

TESTS = """
import contextlib, socket
from barnabas.cli.connection.access import Access, Asked, resolve
def test_finding():
    assert resolve(Asked()) == Access()
def test_connecting():
    with socket.socket() as client, contextlib.suppress(OSError):
        client.connect(("127.0.0.1", 9499))
"""


def test_a_test_finds_no_cluster_and_fails_if_it_tries_a_default_port(tmp_path):
    for name, text in {
        "test_it.py": TESTS,
        ".barnabas/cluster.json": '{"bootstrap": "127.0.0.1:1"}',
        "barnabas/config.toml": 'profile = "mine"\nprofiles.mine.bootstrap = "127.0.0.1:2"',
    }.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    variables = os.environ | {"BARNABAS_BOOTSTRAP": "127.0.0.1:3", "XDG_CONFIG_HOME": str(tmp_path)}
    variables |= {"PYTHONPATH": str(Path(__file__).parents[3]), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-p", "tests.support.isolation", "-p", "tests.support.failures"]
    with (tmp_path / ".barnabas/.dev.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        output = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True).stdout
    assert "1 failed, 1 passed" in output
    [again] = (line for line in output.splitlines() if line.startswith("  again: "))
    assert shlex.split(again)[-3:] == ["-m", "pytest", "test_it.py::test_connecting"]
