"""Commands find the cluster that `barnabas dev` runs in the current directory."""

from __future__ import annotations

from pathlib import Path

import pytest

from barnabas.cli.access import DEFAULT_BOOTSTRAP, Asked, resolve
from barnabas.testing import cluster
from command_harness import run_here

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
