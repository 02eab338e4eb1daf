"""Ports of clusters that run side by side."""

from __future__ import annotations

import socket
import subprocess
import sys

import pytest

from barnabas.local.layout import CONTROLLER_OFFSET, HOST, HOST_OFFSET, HTTP_OFFSET
from barnabas.testing import ports
from barnabas.testing.errors import ClusterError
from barnabas.testing.ports import STEP, claimed

CLAIM = "import sys; from barnabas.testing import ports; ports.PORTS = range(*map(int, sys.argv[1:])); "


@pytest.fixture
def one_range(monkeypatch: pytest.MonkeyPatch) -> int:
    """The only base port that there is; it is free."""
    with claimed(STEP, STEP) as base:
        pass
    monkeypatch.setattr(ports, "PORTS", range(base, base + STEP))
    return base


def test_nobody_gets_ports_that_another_process_has_chosen_and_not_yet_bound(one_range: int) -> None:
    choose = [sys.executable, "-c", CLAIM + "ports.free_base_port(1, 1)", str(one_range), str(one_range + STEP)]
    with claimed(3, 3) as base:
        assert base == one_range
        refused = subprocess.run(choose, capture_output=True, text=True, check=False)
        assert "ClusterError: no free range of ports" in refused.stderr
    assert subprocess.run(choose, check=False).returncode == 0
    with claimed(3, 3) as base:  # the process has ended, and with it what it had
        assert base == one_range


@pytest.mark.parametrize(
    "offset", [2, HOST_OFFSET + 2, CONTROLLER_OFFSET, HTTP_OFFSET, CONTROLLER_OFFSET + HTTP_OFFSET + 2]
)
def test_every_port_is_looked_at(one_range: int, offset: int) -> None:
    with socket.create_server((HOST, one_range + offset)), pytest.raises(ClusterError), claimed(3, 3):
        pass
    with claimed(2, 0) as base:
        assert base == one_range
