"""Our MirrorMaker writes into Apache Kafka, and Java's RemoteClusterUtils reads its checkpoints there."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from barnabas.client.blocking import Admin, Producer
from barnabas.testing import kafka
from tests.support.client.suite import unique
from tests.support.connect import java_worker
from tests.support.connect.mirror_maker import QUICK, mirror_maker
from tests.support.kafka.apache_kafka import BRIEF_JVM, START_SECONDS
from tests.support.waiting import eventually


@pytest.mark.costly
def test_java_translates_a_groups_offsets_by_our_checkpoints(kafka_of_one, tmp_path):
    alias, group = unique("site").replace(".", "-"), unique("g")
    copy = f"{alias}.orders"
    with kafka(topics={"orders": 2}) as site, Admin(site.bootstrap) as source, Admin(kafka_of_one.bootstrap) as target:
        with Producer(site.bootstrap) as producer:
            for number in range(2000):
                producer.send_soon("orders", b"%d" % number, partition=number % 2)
        source.delete_records({("orders", 0): 100})
        source.alter_group_offsets(group, {("orders", 0): 777, ("orders", 1): 1000})
        settings = {
            "clusters": f"{alias}, java",
            f"{alias}.bootstrap.servers": site.bootstrap,
            "java.bootstrap.servers": kafka_of_one.bootstrap,
            f"{alias}->java.enabled": "true",
            "sync.group.offsets.enabled": "true",
        }

        def has_arrived():
            offsets = {place: at.offset for place, at in target.group_offsets(group).items()}
            names = {each.name for each in target.list_topics()}
            return offsets == {(copy, 0): 677, (copy, 1): 1000} and f"{alias}.heartbeats" in names

        with mirror_maker(tmp_path, settings | QUICK) as process:
            eventually(has_arrived, "the offsets and the heartbeats")
            process.terminate()
            assert process.wait(START_SECONDS) == 0
    program = Path(__file__).with_name("RemoteOffsets.java")
    command = [
        "java",
        *BRIEF_JVM,
        "-cp",
        java_worker.class_path("mirror"),
        program,
        kafka_of_one.bootstrap,
        alias,
        group,
    ]
    said = subprocess.run(command, capture_output=True, text=True, timeout=START_SECONDS)
    lines = sorted(line for line in said.stdout.splitlines() if line.startswith(("offset ", "upstream ", "hops ")))
    assert lines == ["hops 1", f"offset {copy}-0 677", f"offset {copy}-1 1000", f"upstream [{alias}]"], said.stderr
