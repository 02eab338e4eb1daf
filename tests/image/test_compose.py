"""Docker Compose runs the compose file, by the manual's commands."""

from __future__ import annotations

import shutil
from pathlib import Path

import httpx
import pytest
import yaml

from tests.support.cli.dev_harness import SECONDS
from tests.support.deploy.container import FILES
from tests.support.deploy.docker_lines import docker_lines
from tests.support.deploy.engine import is_read_only, read, shell, state, wait_until_healthy, write
from tests.support.deploy.tour import good, tour

SERVICES = yaml.safe_load((FILES / "compose.yml").read_text())["services"]
URLS = {
    name: f"http://{each['ports'][0].rpartition(':')[0]}"
    for name, each in SERVICES.items()
    if {"profiles", "ports"} <= each.keys()
}


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A copy, because the tests put files beside it."""
    shutil.copy(FILES / "compose.yml", tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "proof")


def override(**settings: str) -> None:
    """Unlike Docker, Podman adds writable temporary folders to a read-only root. This takes them away."""
    services = {
        name: {
            "tmpfs": [f"{path}:ro" for path in ("/tmp", "/var/tmp") if path not in each.get("tmpfs", [])],
            **settings,
        }
        for name, each in SERVICES.items()
    }
    Path("compose.override.yml").write_text(yaml.dump({"services": services}))


def stop_and_remove() -> None:
    shell("docker compose --profile services stop")
    codes = {name: state(name)["ExitCode"] for name in shell("docker ps --all --format {{.Names}}").split()}
    assert set(codes.values()) == {0}, codes
    shell("docker compose --profile services down")


def test_three_nodes_outlast_the_loss_of_one() -> None:
    override()
    shell("docker compose up --wait")
    assert is_read_only("proof-node-1-1", "/tmp")
    assert shell("docker port proof-node-1-1 9092") == "127.0.0.1:9092"
    write(b"first")
    assert read("old", 1, port=9093) == [b"first"]
    shell("docker compose stop node-1")
    write(b"second", port=9094)
    assert read("old", 1, port=9093) == [b"second"]
    stop_and_remove()


@pytest.mark.parametrize("user", ["1000", "54321"])
def test_the_services_work_together_and_keep_their_state(user: str) -> None:
    up, show_users, add_user, restart = docker_lines("compose")
    override(user=user)
    shell(up)
    for container in shell("docker ps --quiet").split():
        assert shell(f"docker exec {container} stat -c %u /proc/1") == user
        assert is_read_only(container, "/var/lib/kafka")
    write(b"first")
    users = shell(show_users)
    gateway = shell("docker network inspect proof_default --format '{{(index .IPAM.Config 0).Gateway}}'")
    tour(URLS, dict(line.split(": ") for line in users.splitlines())["admin"], [], SECONDS, gateway)
    shell(add_user)
    shell(restart)
    for name in URLS:
        wait_until_healthy(f"proof-{name}-1")
    stop_and_remove()

    shell(up)
    assert shell(show_users).startswith(users)
    assert read("new", 1) == [b"first"]
    with httpx.Client(auth=("anna", "change-me"), timeout=SECONDS) as http:
        assert "orders-value" in good(http.get(f"{URLS['registry']}/subjects")).json()
        assert good(http.get(f"{URLS['connect']}/connectors")).json() == ["out"]
        good(http.post(f"{URLS['sql']}/ksql", json={"ksql": "INSERT INTO orders VALUES ('tea');"}))
        waiting = {"barnabas.sql.pull.wait.for.input": "true", "barnabas.sql.pull.timeout.ms": int(SECONDS * 1000)}
        query = {"sql": "SELECT * FROM totals;", "properties": waiting}
        assert '["tea",2]' in good(http.post(f"{URLS['sql']}/query-stream", json=query)).text
    stop_and_remove()
