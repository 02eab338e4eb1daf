"""The nodes of the Helm chart become a cluster. Only addresses and directories are replaced."""

from __future__ import annotations

import os
import subprocess
from contextlib import ExitStack
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest

from barnabas.client.admin_types import CreatedTopic, NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.testing.processes import free_base_port
from tests.support.cli.dev_harness import COMMAND, SECONDS, eventually
from tests.support.deploy.chart import ZONE, Pod, pods, render

pytestmark = pytest.mark.cluster


def here(text: str, places: dict[str, str]) -> str:
    for word, meaning in places.items():
        text = text.replace(word, meaning)
    return text


def start(pod: Pod, places: dict[str, str], directory: Path) -> subprocess.Popen[bytes]:
    """Run the pod's command as it is, with the installed program of this machine."""
    directory.mkdir()
    for name, text in pod.files.items():
        (directory / name).write_text(here(text, places))
    variables = {name: here(text, places) for name, text in pod.variables.items()}
    command = [word.replace("/etc/barnabas", str(directory)) for word in pod.command[1:]]
    with (directory / "log").open("wb") as log:
        return subprocess.Popen([*COMMAND, *command], env=os.environ | variables, stderr=log)


def is_ready(page: str) -> bool:
    try:
        with urlopen(page):
            return True
    except HTTPError as error:
        error.close()
        return False
    except OSError:
        return False


@pytest.mark.costly
def test_its_pods_become_a_cluster(tmp_path: Path) -> None:
    objects = render()
    port = free_base_port(1, 1)
    names = [*pods(objects)]
    hosts = {pod.name: f"127.0.0.{number + 1}" for number, pod in enumerate(names)}
    full = {f"{name}.{name.rpartition('-')[0]}.shop.svc.cluster.local": host for name, host in hosts.items()}
    with ExitStack() as running:
        for pod in names:
            own = hosts[pod.name]
            ports = {":9092": f":{port}", ":9093": f":{port + 100}", ":9292": f":{port + 200}"}
            places = {
                **full,
                "://:": f"://{own}:",
                "0.0.0.0": own,
                **ports,
                "/var/lib": str(tmp_path / f"{pod.name}-data"),
            }
            process = start(pod, places, tmp_path / pod.name)
            running.callback(process.wait)
            running.callback(process.kill)
        for host in hosts.values():
            eventually(lambda host=host: is_ready(f"http://{host}:{port + 200}/health/ready"), f"{host} is ready")
        bootstrap = ",".join(f"{host}:{port}" for name, host in hosts.items() if "broker" in name)
        with Admin(bootstrap, timeout=SECONDS) as admin:
            created = admin.call(lambda admin: admin.create_topics([NewTopic("t")]))["t"]
            brokers = admin.call(lambda admin: admin.describe_cluster()).brokers
        assert isinstance(created, CreatedTopic), created
        assert created.replication_factor == 3
        assert {broker.node.rack for broker in brokers} == {ZONE}
        with Producer(bootstrap) as producer:
            assert producer.send("t", b"value").offset == 0
