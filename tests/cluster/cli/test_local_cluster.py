"""Commands find the cluster that `barnabas dev` runs in the current directory."""

from __future__ import annotations

import fcntl
import json
from contextlib import ExitStack
from pathlib import Path

import pytest

from barnabas.cli.connection.access import DEFAULT_BOOTSTRAP, Asked, resolve
from barnabas.cli.failures import UsageError
from barnabas.testing import cluster
from tests.support.cli.command_harness import run_here

pytestmark = pytest.mark.cluster


def test_a_secure_cluster_on_any_port(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.delenv("BARNABAS_BOOTSTRAP", raising=False)
    with cluster(brokers=1, controllers=1, secure=True, directory=tmp_path / ".barnabas") as running:
        assert resolve(Asked()).bootstrap == running.bootstrap
        done = run_here("topic", "create", "found")
        assert done.returncode == 0, done.stderr
        for other in (resolve(Asked("b:1")), resolve(Asked(), {"BARNABAS_BOOTSTRAP": "b:1"})):
            assert (other.bootstrap, other.security) == ("b:1", {}), "the password goes to no other cluster"
    assert resolve(Asked()).bootstrap == DEFAULT_BOOTSTRAP


def test_clusters_in_subdirectories(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def run_in(name: str, bootstrap: str) -> None:
        (tmp_path / name).mkdir()
        (tmp_path / name / "cluster.json").write_text(json.dumps({"bootstrap": bootstrap}))
        fcntl.flock(locks.enter_context((tmp_path / name / ".dev.lock").open("w")), fcntl.LOCK_EX)

    monkeypatch.chdir(tmp_path)
    environment = {"XDG_CONFIG_HOME": str(tmp_path)}
    with ExitStack() as locks:
        run_in("other", "127.0.0.1:1")
        assert resolve(Asked(), environment).bootstrap == "127.0.0.1:1"
        for line in ("dev status", "dev kill 1", "dev heal"):
            assert "one runs with --dir other" in run_here(*line.split()).stderr
        run_in("second", "127.0.0.1:2")
        with pytest.raises(UsageError, match=r"in other \(127.0.0.1:1\) and in second .*--bootstrap"):
            resolve(Asked(), environment)
        run_in("usual", f"{DEFAULT_BOOTSTRAP},127.0.0.1:3")
        assert resolve(Asked(), environment).bootstrap == f"{DEFAULT_BOOTSTRAP},127.0.0.1:3"
        run_in(".barnabas", "127.0.0.1:4")
        assert resolve(Asked(), environment).bootstrap == "127.0.0.1:4"
