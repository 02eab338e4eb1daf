"""Containers around one node, on a network that has no route to this machine or beyond it."""

from __future__ import annotations

import json
import os
import re
import signal
import socket
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path

from tests.support.cli.dev_harness import SECONDS, Lines
from tests.support.deploy.container import FILES, USER, Container, Mount

[HEALTHCHECK] = map(json.loads, re.findall(r"^HEALTHCHECK .*\n +CMD (.*)", (FILES / "Dockerfile").read_text(), re.M))
_NODE = "192.0.2.1"
_TOUR = Path(__file__).with_name("tour.py")


class Site:
    """The node listens on `port`, and stands for all `brokers`. Each of the `services` gets an address."""

    def __init__(
        self,
        directory: Path,
        ending: ExitStack,
        port: int,
        brokers: Sequence[str] = (),
        services: Sequence[str] = (),
        replicas: int = 1,
    ) -> None:
        self._directory, self._ending = directory, ending
        self.addresses = {name: f"192.0.2.{number}" for number, name in enumerate(services, 2)}
        self.containers: dict[str, Container] = {}
        self.logs: dict[str, Lines] = {}
        lines = [f"127.0.0.1 localhost {socket.gethostname()}", f"{_NODE} node {' '.join(brokers)}"]
        lines += [f"{address} {name}" for name, address in self.addresses.items()]
        self._hosts = self.folder({"hosts": "\n".join([*lines, ""])}) / "hosts"
        self._hub = self._new_network()
        _ip(self._hub, "link add hub type bridge", f"address add {_NODE}/24 dev hub", "link set hub up")
        variables = {
            "BARNABAS_LISTENERS": f"PLAINTEXT://:{port},CONTROLLER://localhost:9093",
            "BARNABAS_ADVERTISED_LISTENERS": f"PLAINTEXT://node:{port}",
            "BARNABAS_DEFAULT_REPLICATION_FACTOR": str(replicas),
            "BARNABAS_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
            "BARNABAS_OFFSETS_TOPIC_NUM_PARTITIONS": "1",
            "BARNABAS_TRANSACTION_STATE_LOG_NUM_PARTITIONS": "1",
        }
        self.node = self.start("node", ["/etc/kafka/docker/run"], variables, [(self.folder(), "/tmp", "rw")])
        self.logs["node"].wait_for("Kafka Server started")

    def folder(self, files: Mapping[str, str] = {}) -> Path:
        """A new volume, which belongs to the containers' user."""
        folder = Path(tempfile.mkdtemp(dir=self._directory))
        os.chown(folder, USER, USER)
        for name, text in files.items():
            (folder / name).write_text(text)
        return folder

    def start(
        self,
        name: str,
        command: Sequence[str],
        variables: Mapping[str, str],
        mounts: Sequence[Mount],
        workdir: str = "/",
    ) -> Container:
        """Its root is read-only. Without an address of its own, it shares the node's host."""
        network = self._hub
        if address := self.addresses.get(name):
            network = self._new_network()
            link = f"to{network}"
            _ip(
                self._hub, f"link add {link} type veth peer name eth0 netns {network}", f"link set {link} master hub up"
            )
            _ip(network, f"address add {address}/24 dev eth0", "link set eth0 up")
        mounts = [*mounts, (self._hosts, "/etc/hosts", "ro")]
        new = Container(
            self.folder(), command, variables, read_only=True, mounts=mounts, network=network, workdir=workdir
        )
        self.containers[name] = self._ending.enter_context(new)
        assert new.process.stdout is not None
        self.logs[name] = Lines(new.process.stdout)
        return new

    def stop(self, name: str) -> None:
        os.kill(self.containers[name].pid, signal.SIGTERM)
        assert self.containers[name].process.wait(SECONDS) == 0, self.logs[name].all()

    def tour(self, urls: Mapping[str, str], password: str | None, probes: Sequence[str] = ()) -> None:
        """See `tour.py`."""
        done = self.node.run("python", "-P", str(_TOUR), json.dumps([urls, password, probes, SECONDS]))
        assert done.returncode == 0, done.stderr

    def _new_network(self) -> int:
        """A process that holds a new namespace until its input ends."""
        holder = subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        self._ending.enter_context(holder)
        assert holder.stdout is not None
        assert holder.stdout.readline()
        return holder.pid


def _ip(network: int, *lines: str) -> None:
    command = ["nsenter", f"--target={network}", "--net", "ip", "-batch", "-"]
    subprocess.run(command, input="\n".join([*lines, ""]), text=True, check=True)
