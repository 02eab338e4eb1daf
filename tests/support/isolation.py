"""Keeps tests away from the user's clusters, such as that of `make run`.

Commands find a cluster by variables, by profiles, in the working directory, and at the default ports. Tests have none
of the first three, nor do the processes that they start. A test fails if its own process connects to a default port.
"""

from __future__ import annotations

import os
import socket
from pathlib import Path

import pytest

DEFAULT_PORTS = frozenset({8080, 8081, 8083, 8088, *range(9092, 9500)})
"""Those of the services, and all of `barnabas dev`."""
_FOR_TESTS = {f"BARNABAS_{name}" for name in ("PURE_PYTHON", "PLAIN_TRIO", "MUTATED", "MOVED_PARTITIONS", "MOVED_MB")}
_refused: list[object] = []


def _connect(sock, address):
    if isinstance(address, tuple) and address[1] in DEFAULT_PORTS and address[0] in ("127.0.0.1", "::1", "localhost"):
        _refused.append(address)
        raise ConnectionRefusedError
    super(socket.socket, sock).connect(address)


@pytest.fixture(scope="session", autouse=True)
def _own_surroundings(tmp_path_factory):
    config = tmp_path_factory.mktemp("config")
    for entry in Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config").glob("*"):
        if entry.name != "barnabas":  # pip and Go need their settings
            (config / entry.name).symlink_to(entry)
    with pytest.MonkeyPatch.context() as patch:
        for name in {name for name in os.environ if name.startswith("BARNABAS_")} - _FOR_TESTS:
            patch.delenv(name)
        patch.setenv("DOCTOR_IGNORE", "disk-fills-up")  # this machine's own disk may be nearly full
        patch.setenv("XDG_CONFIG_HOME", str(config))
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        patch.chdir(tmp_path_factory.mktemp("working"))
        patch.setattr(socket.socket, "connect", _connect)
        yield


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call():
    try:
        return (yield)
    finally:
        addresses = set(_refused)
        _refused.clear()
        assert not addresses, f"the test has tried to connect to {addresses}, where a user's cluster may run"
