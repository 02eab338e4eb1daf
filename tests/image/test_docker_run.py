"""The manual's `docker run` lines, with the image that the Dockerfile builds."""

from __future__ import annotations

import pytest

from tests.support.deploy.docker_lines import docker_lines
from tests.support.deploy.engine import is_read_only, read, shell, state, wait_until_healthy, write

WAYS = {
    "as written": ("", "1000"),
    "any user": ("--user 54321", "54321"),
    "read-only": ("--user 54321 --read-only --tmpfs /tmp --cap-drop ALL", "54321"),
}


def start(line: str, options: str) -> str:
    """--rm would take the exit code away. Unlike Docker, Podman by default adds a writable /tmp to a read-only root."""
    command = f"podman run --read-only-tmpfs=false --detach {options}"
    container = shell(line.replace(" --rm ", " ").replace("docker run", command))
    wait_until_healthy(container)
    return container


def stop(container: str) -> None:
    shell(f"docker stop {container}")
    assert state(container)["ExitCode"] == 0
    assert "Traceback" not in shell(f"docker logs {container} 2>&1")


@pytest.mark.parametrize(("options", "user"), WAYS.values(), ids=WAYS)
@pytest.mark.parametrize("line", docker_lines("run"), ids=lambda line: line.split()[2])
def test_records_go_through_and_stay_in_the_volume(line: str, options: str, user: str) -> None:
    container = start(line, options)
    assert shell(f"docker exec {container} stat -c %u /proc/1") == user
    assert is_read_only(container, "/var/lib/kafka") == ("--read-only" in line + options)
    assert is_read_only(container, "/tmp") == ("--read-only" in line and "--tmpfs" not in options)
    write(b"first")
    assert read("old", 1) == [b"first"]
    assert "notes" in shell(f"docker exec {container} kafka-topics.sh --bootstrap-server :9092 --list").split()
    shell(f"docker exec {container} sh -c 'nc -z localhost 9092 && wget -qO- localhost:9292/health/ready'")
    stop(container)
    if "--volume" in line:
        container = start(line, options)
        write(b"second")
        shell(f"docker kill {container} && docker wait {container} && docker rm {container}")
        container = start(line, options)
        assert read("old", 1) == [b"second"]
        assert read("new", 2) == [b"first", b"second"]
        stop(container)


@pytest.mark.parametrize("user", ["1000", "54321"])
def test_folders_are_writable_as_in_apache_kafkas_image(user: str) -> None:
    folders = (
        "/var/lib/kafka/logs /var/lib/kafka/data/new /etc/kafka/new /etc/kafka/secrets/new /bitnami/kafka/data/new"
    )
    shell(f"podman run --user {user} barnabas mkdir {folders}")


@pytest.mark.parametrize(
    "tool", ["/usr/bin/kafka-topics", "/bin/kafka-topics", "/opt/bitnami/kafka/bin/kafka-topics.sh"]
)
def test_tools_are_where_other_images_have_them(tool: str) -> None:
    assert "--bootstrap-server" in shell(f"podman run barnabas {tool} --help")


def test_it_has_the_compiled_module_and_the_operator() -> None:
    assert "(with the compiled module; nodes run the compiled data path)" in shell(
        "podman run barnabas barnabas --version"
    )
    assert "kind: Deployment" in shell("podman run barnabas barnabas operator manifests --image barnabas")
