"""A small disk that fills up under load: nothing breaks, no acknowledged record is lost, and producers go on by
themselves once there is room."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition

from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.waiting import SECONDS, eventually
from tests.support.workloads.producer import create_topic, end_of, leader_of, wait_for_isr

pytestmark = pytest.mark.cluster

DISK_BYTES = 64 * 1024 * 1024
KEPT_FREE = DISK_BYTES // 20
VALUE_BYTES = 50_000


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """A file system of its own, in memory."""
    place = tmp_path / "small"
    place.mkdir()
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", place], capture_output=True)
    if mounted.returncode:
        pytest.skip(
            f"may not mount a tmpfs here (tests/unit/broker/log_dirs/test_disk_space.py has a fake): {mounted.stderr!r}"
        )
    try:
        yield place
    finally:
        subprocess.run(["umount", "--lazy", place], check=True)


def free(place: Path) -> int:
    found = os.statvfs(place)
    return found.f_bavail * found.f_frsize


class Load:
    """Writes from a thread until the block ends; counts what was acknowledged, and what was not."""

    def __init__(self, running: Cluster, topic: str) -> None:
        settings = {"bootstrap.servers": running.bootstrap, "enable.idempotence": True, "retry.backoff.ms": 50}
        self._producer = Producer({**settings, "queue.buffering.max.kbytes": 2048})
        self._topic = topic
        self._ending = threading.Event()
        self._thread = threading.Thread(target=self._write)
        self.acknowledged = 0
        self.failed: list[KafkaError] = []

    def _delivered(self, error: KafkaError | None, _: Message) -> None:
        if error is None:
            self.acknowledged += 1
        else:
            self.failed.append(error)

    def _write(self) -> None:
        while not self._ending.is_set():
            try:
                self._producer.produce(self._topic, os.urandom(VALUE_BYTES), on_delivery=self._delivered)
                self._producer.poll(0)
            except BufferError:
                self._producer.poll(0.05)

    def __enter__(self) -> Load:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ending.set()
        self._thread.join()
        self._producer.flush(60)


@pytest.mark.costly
def test_a_disk_that_fills_up_under_load(small_disk: Path) -> None:
    with cluster(brokers=1, directory=small_disk) as running:
        create_topic(running.bootstrap, "t", replication=1, config={"segment.bytes": "1048576"})
        with Load(running, "t") as load:
            eventually(lambda: "log directory is almost full" in running.node(1).log.read_text())
            assert free(small_disk) > KEPT_FREE // 2
            # Reading, metadata and deletion go on.
            create_topic(running.bootstrap, "another", replication=1)
            consumer = Consumer({"bootstrap.servers": running.bootstrap, "group.id": "g"})
            consumer.assign([TopicPartition("t", 0, 0)])
            message = consumer.poll(60)
            assert message is not None
            assert message.error() is None
            before = load.acknowledged
            trim = ["topic", "trim", "t", "--to-latest", "--yes", "--bootstrap", running.bootstrap]
            subprocess.run([sys.executable, "-m", "barnabas.cli", *trim], check=True, capture_output=True)
            eventually(lambda: load.acknowledged > before + 100)
        assert load.failed == []
        assert end_of(consumer, TopicPartition("t", 0)) == load.acknowledged
        consumer.close()
        assert "log directory failed" not in running.node(1).log.read_text()


@pytest.mark.costly
def test_other_brokers_take_over_from_a_disk_that_another_program_fills(small_disk: Path) -> None:
    with cluster(brokers=3) as running:
        create_topic(running.bootstrap, "t", replication=3, config={"min.insync.replicas": "2"})
        node = running.node(leader_of(running.bootstrap, "t"))
        node.stop()
        node.directory.symlink_to(shutil.move(node.directory, small_disk))
        node.start()
        eventually(lambda: leader_of(running.bootstrap, "t") == node.id)

        filler = small_disk / "filler"
        with suppress(OSError):
            filler.write_bytes(bytes(DISK_BYTES))
        producer = Producer({"bootstrap.servers": running.bootstrap, "enable.idempotence": True})
        errors: list[KafkaError | None] = []
        wait_for_isr(running.bootstrap, "t", 2)
        producer.produce("t", b"while it is full", on_delivery=lambda error, _: errors.append(error))
        assert (producer.flush(SECONDS), errors) == (0, [None])
        assert leader_of(running.bootstrap, "t") != node.id

        filler.unlink()
        wait_for_isr(running.bootstrap, "t", 3)
        assert "log directory failed" not in node.log.read_text()
