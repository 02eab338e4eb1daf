"""Java's clients. Unlike librdkafka, they send several partitions in one request, and use fetch sessions."""

from __future__ import annotations

import subprocess
from pathlib import Path

from bench.servers import security
from bench.workloads.clients import SMALL, ClientFailure, Work
from bench.workloads.records import values
from tests.support.kafka import apache_kafka

PARTITIONS = 12
_SOURCE = Path(__file__).with_name("Loads.java")
_SETTINGS = (
    "linger.ms=60000",  # only a flush sends, so that all servers get the same requests
    "request.timeout.ms=300000",  # a server is paused while the others have their turns
    "delivery.timeout.ms=600000",
    "enable.metrics.push=false",
)


class Rounds:
    """In a round, a producer deals `records` out to the partitions and flushes. Then each consumer reads them.

    The JVM ends when its input is closed.
    """

    def __init__(self, bootstrap: str, records: int, consumers: int = 0) -> None:
        self._units = records * (consumers or 1)
        value = values(1, SMALL)[0].decode()
        shape = (f"-Dpartitions={PARTITIONS}", f"-Drecords={records}", f"-Dconsumers={consumers}", f"-Dvalue={value}")
        settings = (*security.java_client(bootstrap), *_SETTINGS)
        command = apache_kafka.java(str(_SOURCE), *settings, jvm=(*apache_kafka.TEST_JVM, *shape), log_level="ERROR")
        self._jvm = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def run(self, topic: str, seconds: float) -> Work:
        assert self._jvm.stdout is not None
        print(topic, seconds, file=self._jvm.stdin, flush=True)
        if not (rounds := self._jvm.stdout.readline()):
            raise ClientFailure(f"Java's client ended with {self._jvm.wait()}")
        return Work(int(rounds) * self._units)
