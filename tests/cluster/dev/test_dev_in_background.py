"""`barnabas dev` for scripts and for tests in other languages, and clusters whose test was killed."""

from __future__ import annotations

import json
import signal
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest
from confluent_kafka import Producer

from barnabas.testing.processes import free_base_port
from tests.support.cli.command_harness import run_here
from tests.support.cli.dev_harness import COMMAND, is_alive
from tests.support.clusters import forked
from tests.support.registry.schema_checks import produced_without_schema
from tests.support.waiting import eventually
from tests.support.workloads.producer import SETTLE_SECONDS

pytestmark = pytest.mark.cluster

KILLED = """
import sys, time
from barnabas.testing import cluster
with cluster() as running:
    print(running.directory, *(node.pid for node in running.nodes), flush=True)
    time.sleep(1000)
"""


def dev(directory: Path, *arguments: str, code: int = 0) -> str:
    command = ["dev", *arguments, "--dir", str(directory)]
    if "--detach" in arguments:  # it becomes another program
        done = forked.run([*COMMAND, *command])
    else:
        done = run_here(*command)
    assert done.returncode == code, done
    return done.stdout or done.stderr


def test_a_cluster_runs_on_until_it_is_stopped(tmp_path: Path) -> None:
    port = free_base_port(1, 1, services=["schema-registry"])
    shape = ("--detach", "--controllers", "1", "--brokers", "1", "--host", "localhost", "--base-port")
    said = dev(tmp_path, "--schema-registry", *shape, str(port))
    assert f"localhost:{port + 50}" in said
    assert f"\nschema.registry.url=http://127.0.0.1:{port + 199}\n" in said
    try:
        assert dev(tmp_path, "status").count(" ready") == 3
        url = json.loads((tmp_path / "cluster.json").read_text())["schema.registry.url"]
        with urllib.request.urlopen(f"{url}/subjects") as answer:
            assert answer.read() == b"[]"
        with urllib.request.urlopen(f"http://127.0.0.1:{port + 399}/metrics") as answer:
            assert b"\nbarnabas_registry_ready 1.0\n" in answer.read()
        assert produced_without_schema({"bootstrap.servers": f"127.0.0.1:{port}"}) == "INVALID_RECORD"
        dev(tmp_path, "fail", "Produce", "--error", "INVALID_REQUIRED_ACKS", "--topic", "orders")
        errors: list[str | None] = []
        producer = Producer({"bootstrap.servers": f"localhost:{port + 50}", "retries": 0})
        for _ in range(2):
            producer.produce("orders", b"x", on_delivery=lambda error, _: errors.append(error and error.name()))
            assert producer.flush(SETTLE_SECONDS) == 0
        assert errors == ["INVALID_REQUIRED_ACKS", None]
        assert "there is no API Nonsense" in dev(tmp_path, "fail", "Nonsense", code=1)
        assert "and 1 leads" in dev(tmp_path, "move-leader", "orders", code=1)
        assert "there is no group yet" in dev(tmp_path, "move-coordinator", "billing", code=1)
        assert "no broker 2 runs, only 1" in dev(tmp_path, "fence", "2", code=1)
        dev(tmp_path, "heal")
    finally:
        dev(tmp_path, "stop", "--all")
    assert "no `barnabas dev` runs on" in dev(tmp_path, "status", code=1)
    other = str(free_base_port(1, 1))
    assert "or start over with --fresh" in dev(tmp_path, *shape, other, code=1)
    dev(tmp_path, *shape, other, "--fresh")
    dev(tmp_path, "stop", "--all")


def test_a_start_that_failed_leaves_nothing_in_the_way(tmp_path: Path) -> None:
    port = str(free_base_port(1, 1))
    shape = ("--detach", "--controllers", "1", "--brokers", "1", "--base-port")
    dev(tmp_path / "a", *shape, port)
    try:
        assert "another cluster may run there" in dev(tmp_path / "b", *shape, port, code=1)
        dev(tmp_path / "b", *shape, str(free_base_port(1, 1)))
        dev(tmp_path / "b", "stop", "--all")
    finally:
        dev(tmp_path / "a", "stop", "--all")


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_start_that_is_interrupted_leaves_nothing_running(tmp_path: Path, number: int) -> None:
    never_ready = "import os, time; print(os.getpid(), flush=True); time.sleep(1000)"
    script = (
        "import pathlib, signal, sys; from barnabas.cli.dev.background import run_on\n"
        "signal.signal(signal.SIGINT, signal.default_int_handler)\n"
        f"sys.exit(run_on([sys.executable, '-c', {never_ready!r}], pathlib.Path('dev.log')))"
    )
    with subprocess.Popen([sys.executable, "-c", script], cwd=tmp_path, stderr=subprocess.PIPE, text=True) as starter:
        assert starter.stderr is not None
        pid = int(starter.stderr.readline())
        starter.send_signal(number)
        assert starter.wait() == 128 + number
    assert not is_alive(pid)


def test_stopping_a_cluster_that_does_not_run_names_the_command(tmp_path: Path) -> None:
    assert dev(tmp_path, "stop", "--all", code=1).startswith("barnabas dev stop: no `barnabas dev` runs")


def test_nothing_is_left_of_a_cluster_whose_test_was_killed() -> None:
    test = subprocess.Popen([sys.executable, "-c", KILLED], stdout=subprocess.PIPE, text=True)
    assert test.stdout is not None
    with test.stdout as output:
        directory, *pids = output.readline().split()
    nodes = json.loads((Path(directory) / "cluster.json").read_text())["nodes"]
    assert [node["pid"] for node in nodes] == [int(pid) for pid in pids]
    test.send_signal(signal.SIGKILL)
    test.wait()
    eventually(lambda: not any(is_alive(int(pid)) for pid in pids))
    eventually(lambda: not Path(directory).exists())
