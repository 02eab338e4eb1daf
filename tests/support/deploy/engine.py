"""Asks the container engine of `make proof-image`, and the brokers whose ports it publishes."""

from __future__ import annotations

import json
import subprocess
from contextlib import closing
from typing import Any

from confluent_kafka import Consumer, Producer

from tests.support.cli.dev_harness import SECONDS
from tests.support.waiting import eventually


def shell(line: str) -> str:
    done = subprocess.run(line, shell=True, input="", capture_output=True, text=True, timeout=5 * SECONDS, check=False)
    assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
    return done.stdout.strip()


def state(container: str) -> dict[str, Any]:
    return json.loads(shell(f"docker container inspect {container}"))[0]["State"]


def wait_until_healthy(container: str) -> None:
    def is_healthy() -> bool:
        now = state(container)
        assert now["Running"], now
        return (
            subprocess.run(["podman", "healthcheck", "run", container], capture_output=True, check=False).returncode
            == 0
        )

    eventually(is_healthy, f"{container} is healthy", pause=1)


def is_read_only(container: str, folder: str) -> bool:
    return "Read-only file system" in shell(f"docker exec {container} touch {folder}/probe 2>&1 || true")


def write(value: bytes, port: int = 9092) -> None:
    """In a transaction, so that the transaction log's settings must fit the cluster too."""
    producer = Producer({"bootstrap.servers": f"127.0.0.1:{port}", "transactional.id": "writer"})
    producer.init_transactions(SECONDS)
    producer.begin_transaction()
    producer.produce("notes", value, partition=0)
    producer.commit_transaction(SECONDS)


def read(group: str, count: int, port: int = 9092) -> list[bytes]:
    """The group's next values."""
    settings = {"bootstrap.servers": f"127.0.0.1:{port}", "group.id": group, "auto.offset.reset": "earliest"}
    with closing(Consumer(settings)) as consumer:
        consumer.subscribe(["notes"])
        return [record.value() for record in consumer.consume(count, SECONDS)]
