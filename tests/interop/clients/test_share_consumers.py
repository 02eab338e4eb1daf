"""The share consumers of Java, franz-go and librdkafka, and Kafka's console share consumer, against Barnabas.

Each worker takes: bootstrap, group, topic, the number of deliveries to wait for, acknowledgement mode, acquire mode. It
prints the value and delivery count of each record. In explicit mode it rejects "reject", and releases "release" once.
Java's also renews the lock of "slow" for six seconds.
"""

from __future__ import annotations

import subprocess
import sys

import pytest
import trio

from barnabas.client.blocking import Producer
from tests.interop.clients import builds
from tests.interop.clients.client import TIMEOUT_SECONDS
from tests.interop.clients.kinds import JAVA
from tests.support.client.queue_suite import eventually, lag_of, new_queue
from tests.support.kafka import apache_kafka

WORKERS = {
    "java": ("java", (*JAVA[:-1], "QueueWorker")),
    "franz-go": ("go", ("{}/queue",)),
    "librdkafka": ("python", (sys.executable, "{}/queue_worker.py")),
}
PLAIN = [str(number) for number in range(60)]


def filled(bootstrap, values=(), settings=None):
    named = trio.run(lambda: new_queue(bootstrap, len(PLAIN), partitions=3, settings=settings))
    with Producer(bootstrap) as producer:
        for value in values:
            producer.send(named["topics"][0], value.encode())
    return named["group"], named["topics"][0]


def printed(command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    assert done.returncode == 0, done.stderr[-4000:]
    return sorted(done.stdout.splitlines())


@pytest.mark.costly
@pytest.mark.parametrize(
    ("worker", "mode", "acquire_mode", "special"),
    [
        ("java", "implicit", "batch_optimized", ()),
        ("java", "explicit", "record_limit", ("release", "reject")),
        ("java", "explicit", "batch_optimized", ("slow",)),
        ("franz-go", "explicit", "batch_optimized", ("release", "reject")),
        ("franz-go", "explicit", "record_limit", ("release", "reject")),
        ("librdkafka", "implicit", "batch_optimized", ()),
        ("librdkafka", "explicit", "batch_optimized", ("release", "reject")),
    ],
)
def test_a_worker_finishes_a_queue(barnabas, worker, mode, acquire_mode, special):
    language, program = WORKERS[worker]
    if (missing := builds.missing(language)) is not None:
        pytest.skip(missing)
    command = [part.replace("{}", str(builds.build(language))) for part in program]
    settings = {"share.record.lock.duration.ms": 4000} if "slow" in special else None
    group, topic = filled(barnabas.bootstrap, special, settings)
    wanted = [f"{value} 1" for value in (*PLAIN, *special)] + ["release 2"] * ("release" in special)
    assert printed([*command, barnabas.bootstrap, group, topic, str(len(wanted)), mode, acquire_mode]) == sorted(wanted)
    trio.run(eventually, lambda: lag_of(barnabas.bootstrap, group), 0)


def test_the_console_share_consumer_finishes_a_queue(barnabas):
    if (missing := apache_kafka.missing()) is not None:
        pytest.skip(missing)
    group, topic = filled(barnabas.bootstrap)
    options = ("--bootstrap-server", barnabas.bootstrap, "--group", group, "--topic", topic, "--max-messages", "60")
    assert printed(apache_kafka.java("org.apache.kafka.tools.consumer.ConsoleShareConsumer", *options)) == sorted(PLAIN)
    trio.run(eventually, lambda: lag_of(barnabas.bootstrap, group), 0)
