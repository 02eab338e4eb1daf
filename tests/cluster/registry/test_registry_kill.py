"""Three nodes of a registry are killed again and again while ten clients register: no id twice, no schema lost.

SOAK=60 goes on for so many seconds.
"""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from barnabas.cli.without_typer import registry_command
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import Schema
from barnabas.testing.ports import free_base_port
from barnabas.testing.running import Kafka
from tests.support.clusters.forked import Process
from tests.support.waiting import SECONDS, eventually

pytestmark = pytest.mark.cluster

CLIENTS = 10
LEAST = 3
"""Schemas that each client registers at least."""
SOAK = float(os.environ.get("SOAK", "0"))


class Node:
    """A registry's process, which comes back at the same address."""

    def __init__(self, directory: Path, port: int, bootstrap: str) -> None:
        self.url = f"http://127.0.0.1:{port}"
        self._config = directory / f"{port}.properties"
        self._config.write_text(f"listeners={self.url}\nkafkastore.bootstrap.servers={bootstrap}\n")
        self._log = directory / f"{port}.log"
        self.start()

    def start(self) -> None:
        with self._log.open("a") as log:
            self._process = Process(registry_command(self._config), stdout=subprocess.PIPE, stderr=log)

    def wait_ready(self) -> None:
        assert self._process.stdout is not None
        assert self._process.stdout.readline().startswith("ready: "), self._log.read_text()

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()
        assert self._process.stdout is not None
        self._process.stdout.close()


@contextmanager
def three_nodes(directory: Path, bootstrap: str) -> Iterator[list[Node]]:
    port = free_base_port(1, 1)
    with ExitStack() as stack:
        nodes = []
        for offset in range(3):
            nodes.append(Node(directory, port + offset, bootstrap))
            stack.callback(nodes[-1].kill)
        for node in nodes:
            node.wait_ready()
        yield nodes


@pytest.mark.costly
def test_killed_nodes_lose_no_schema_and_give_out_no_id_twice(barnabas: Kafka, tmp_path: Path) -> None:
    registered: dict[str, int] = {}
    end = time.monotonic() + SOAK
    with three_nodes(tmp_path, barnabas.bootstrap) as nodes, ThreadPoolExecutor(CLIENTS) as threads:
        urls = [node.url for node in nodes]

        def register(client: int) -> None:
            registry = SchemaRegistry(",".join(urls[client % 3 :] + urls[: client % 3]), request_timeout=SECONDS)
            number = 0
            while number < LEAST or time.monotonic() < end:
                name = f"S{client}_{number}"
                registered[name] = registry.blocking.register(name, schema_of(name))
                number += 1

        clients = [threads.submit(register, client) for client in range(CLIENTS)]
        victim = 0
        while victim < 2 or time.monotonic() < end:
            known = len(registered)
            eventually(lambda known=known: len(registered) > known or all(each.done() for each in clients))  # type: ignore[misc]
            node = nodes[victim % 3]
            node.kill()
            node.start()
            node.wait_ready()
            victim += 1
        for each in clients:
            each.result()
        assert len(registered) >= CLIENTS * LEAST
        assert len(set(registered.values())) == len(registered)
        survivor = SchemaRegistry(nodes[victim % 3].url).blocking
        eventually(lambda: survivor.subjects() == sorted(registered))  # it may still read what others have written
        for name, id in registered.items():
            assert survivor.schema(id) == schema_of(name)


def schema_of(name: str) -> Schema:
    return Schema(f'{{"type":"enum","name":"{name}","symbols":["A"]}}')
