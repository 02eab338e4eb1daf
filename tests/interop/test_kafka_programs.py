"""Our programs with the names of Apache Kafka's print what those print."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Iterator

import pytest

from barnabas.client.blocking import Consumer
from barnabas.server.authorization.setup import STANDARD
from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.kafka.tool_options import OPTIONS
from tests.support.kafka.tools import Tools
from tests.support.workloads.producer import wait_for_isr

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def two(tools: Tools) -> Iterator[Cluster]:
    """Two brokers, with a topic and a group that has read some of it."""
    with cluster(brokers=2, controllers=1) as running:
        at = ["--bootstrap-server", running.bootstrap]
        create = [
            "--create",
            "--topic",
            "spoken",
            "--replica-assignment",
            "1:2,2:1",
            "--config",
            "retention.ms=3600000",
        ]
        tools.run("kafka-topics", *at, *create)
        wait_for_isr(running.bootstrap, "spoken", 2)
        tools.run("kafka-console-producer", *at, "--topic", "spoken", text="a\nb\nc\n")
        with Consumer(running.bootstrap, group="listeners", topics="spoken", auto_offset_reset="earliest") as consumer:
            next(iter(consumer))
            consumer.commit()
        yield running


def ours(program: str, *arguments: str) -> str:
    command = [sys.executable, "-m", "barnabas.cli.kafka_tools", program, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def guarded(tools: Tools) -> Iterator[Cluster]:
    """One broker with permissions, quotas and a password."""
    settings = {"authorizer.class.name": STANDARD, "super.users": "User:ANONYMOUS"}
    with cluster(brokers=1, controllers=1, settings=settings) as running:
        at = ["--bootstrap-server", running.bootstrap]
        tools.run("kafka-acls", *at, "--add", "--allow-principal", "User:shop", "--producer", "--topic", "orders")
        for whose in (["--user", "shop"], ["--client-defaults"], ["--user", "shop", "--client", "till"]):
            ours("kafka-configs", *at, "--alter", "--add-config", "producer_byte_rate=10485760", *whose)
        ours("kafka-configs", *at, "--alter", "--user", "shop", "--add-config", "SCRAM-SHA-512=[password=secret]")
        yield running


@pytest.mark.costly
@pytest.mark.parametrize(
    "line",
    [
        "kafka-acls --list",
        "kafka-acls --list --principal User:shop",
        "kafka-acls --add --allow-principal User:shop --producer --topic orders",
        "kafka-configs --describe --entity-type users",
        "kafka-configs --describe --entity-type clients",
        "kafka-configs --describe --entity-type users --entity-type clients",
        "kafka-configs --describe --user shop",
    ],
)
def test_the_same_lines_about_users(tools: Tools, guarded: Cluster, line: str) -> None:
    program, *arguments = line.split()
    arguments = ["--bootstrap-server", guarded.bootstrap, *arguments]
    mine, theirs = (run(program, *arguments).splitlines() for run in (ours, tools.run))
    assert mine
    assert sorted(mine) == sorted(theirs)


@pytest.mark.costly
@pytest.mark.parametrize(
    "line",
    [
        "kafka-topics --list",
        "kafka-topics --describe --exclude-internal",
        "kafka-topics --describe --topic spo.*",
        "kafka-topics --describe --topics-with-overrides --exclude-internal",
        "kafka-topics --describe --under-replicated-partitions",
        "kafka-configs --describe --entity-type brokers --entity-default",
        "kafka-get-offsets --topic spoken",
        "kafka-get-offsets --topic-partitions spo.*:1-",
        r"kafka-topics --list --topic '\p{Alpha}[a-z&&[^b]]+,other'",
        "kafka-features describe",
        "kafka-get-offsets --topic spoken --time earliest --partitions 1",
    ],
)
def test_the_same_lines(tools: Tools, two: Cluster, line: str) -> None:
    program, *arguments = line.split()
    arguments = ["--bootstrap-server", two.bootstrap, *arguments]
    mine, theirs = (run(program, *arguments).splitlines() for run in (ours, tools.run))
    assert sorted(mine) == sorted(theirs), "Kafka's program has the topics in any order"


@pytest.mark.parametrize(
    "line",
    [
        "kafka-cluster cluster-id",
        "kafka-cluster list-endpoints",
        "kafka-consumer-groups --list --state --type",
        "kafka-consumer-groups --describe --group listeners --verbose",
        "kafka-consumer-groups --describe --group listeners --state",
        "kafka-consumer-groups --describe --group listeners --members --verbose",
        "kafka-consumer-groups --reset-offsets --group listeners --topic spoken --to-latest --dry-run",
    ],
)
def test_the_same_cells(tools: Tools, two: Cluster, line: str) -> None:
    program, *arguments = [*line.split(), "--bootstrap-server", two.bootstrap]
    mine, theirs = (sorted(map(str.split, run(program, *arguments).splitlines())) for run in (ours, tools.run))
    assert mine == theirs


@pytest.mark.parametrize(
    "program", sorted(OPTIONS.keys() - {"kafka-cluster", "kafka-features", "kafka-metadata-quorum", "kafka-storage"})
)
def test_the_list_of_options_is_complete(tools: Tools, program: str) -> None:
    """The programs that are left out end the JVM after their help."""
    ended = tools.end(program, "--help")
    listed = set(re.findall(r"^--[\w.-]+", ended.out + ended.err, re.MULTILINE))
    assert {name for name in listed if name.strip("-")} - {"--help", "--version"} == OPTIONS[program]


def test_log_directories(tools: Tools, two: Cluster) -> None:
    arguments = ["--bootstrap-server", two.bootstrap, "--describe", "--topic-list", "spoken"]
    found = [json.loads(run("kafka-log-dirs", *arguments).splitlines()[-1]) for run in (ours, tools.run)]
    for each in found:
        each["brokers"].sort(key=lambda broker: broker["broker"])
        for directory in (directory for broker in each["brokers"] for directory in broker["logDirs"]):
            directory["partitions"].sort(key=lambda partition: partition["partition"])
    assert found[0] == found[1]


def test_versions_and_quorum(tools: Tools, two: Cluster) -> None:
    """Kafka's program also lists APIs that the brokers lack."""
    at = ["--bootstrap-server", two.bootstrap]
    mine, theirs = (run("kafka-broker-api-versions", *at).replace(",", "").splitlines() for run in (ours, tools.run))
    assert sorted(mine) == sorted(line for line in theirs if "UNSUPPORTED" not in line)
    mine, theirs = (run("kafka-metadata-quorum", *at, "describe", "--status").splitlines() for run in (ours, tools.run))
    assert [line[:25] for line in mine] == [line[:25] for line in theirs]
    assert mine[:3] == theirs[:3]
