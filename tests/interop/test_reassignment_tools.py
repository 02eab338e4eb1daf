"""kafka-reassign-partitions and kafka-leader-election against Barnabas; plans go from one tool to the other."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.kafka.tools import Tools
from tests.support.waiting import eventually
from tests.support.workloads.producer import Load, leader_of, wait_for_isr

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def four(tools: Tools) -> Iterator[Cluster]:
    with cluster(brokers=4, controllers=1) as running:
        yield running


@pytest.fixture
def at(four: Cluster) -> list[str]:
    return ["--bootstrap-server", four.bootstrap]


def barnabas(running: Cluster, *arguments: str) -> str:
    command = [sys.executable, "-c", "from barnabas.cli.main import main; main()", "reassign", *arguments]
    return subprocess.run(
        [*command, "--bootstrap", running.bootstrap], check=True, stdout=subprocess.PIPE, text=True
    ).stdout


def plan(path: Path, topic: str, *replicas: list[int]) -> str:
    partitions = [{"topic": topic, "partition": index, "replicas": ids} for index, ids in enumerate(replicas)]
    path.write_text(json.dumps({"version": 1, "partitions": partitions}))
    return str(path)


def replicas_of(tools: Tools, at: list[str], topic: str) -> list[str]:
    return re.findall(r"Replicas: (\S+)", tools.run("kafka-topics", *at, "--describe", "--topic", topic))


def test_kafkas_tool_moves_partitions(tools: Tools, four: Cluster, at: list[str], tmp_path: Path) -> None:
    tools.run("kafka-topics", *at, "--create", "--topic", "moved", "--replica-assignment", "1:2,2:1")
    wait_for_isr(four.bootstrap, "moved", 2)
    with Load(four.bootstrap, "moved") as load:
        load.wait_for_acks(200)
    file = ["--reassignment-json-file", plan(tmp_path / "plan", "moved", [3, 4], [4, 3])]
    tool = "kafka-reassign-partitions"
    started = tools.run(tool, *at, *file, "--execute", "--throttle", "100000")
    assert "Successfully started partition reassignments for moved-0,moved-1" in started
    eventually(lambda: "is completed" in tools.run(tool, *at, *file, "--verify", "--preserve-throttles"))
    eventually(lambda: tools.run(tool, *at, "--list").strip() == "No partition reassignments found.")
    rate = ["--entity-type", "brokers", "--entity-name", "3", "--describe"]
    assert "follower.replication.throttled.rate=100000" in tools.run("kafka-configs", *at, *rate)
    assert "Clearing broker-level throttles" in tools.run(tool, *at, *file, "--verify")
    eventually(lambda: "throttled.rate" not in tools.run("kafka-configs", *at, *rate))
    assert replicas_of(tools, at, "moved") == ["3,4", "4,3"]


def test_kafkas_tool_cancels(tools: Tools, four: Cluster, at: list[str], tmp_path: Path) -> None:
    tools.run("kafka-topics", *at, "--create", "--topic", "held", "--replica-assignment", "1:2")
    with Load(four.bootstrap, "held") as load:
        load.wait_for_acks(200)
    file = ["--reassignment-json-file", plan(tmp_path / "plan", "held", [1, 4])]
    tool = "kafka-reassign-partitions"
    tools.run(tool, *at, *file, "--execute", "--throttle", "1")  # a byte a second: the move does not end by itself
    assert "held-0: replicas: 1,4,2" in tools.run(tool, *at, "--list")
    assert "Successfully cancelled partition reassignment for: held-0" in tools.run(tool, *at, *file, "--cancel")
    eventually(lambda: tools.run(tool, *at, "--list").startswith("No partition"))
    assert replicas_of(tools, at, "held") == ["1,2"]


def test_plans_go_both_ways(tools: Tools, four: Cluster, at: list[str], tmp_path: Path) -> None:
    tools.run("kafka-topics", *at, "--create", "--topic", "both", "--replica-assignment", "1:2,2:3")
    wait_for_isr(four.bootstrap, "both", 2)
    ours = tmp_path / "ours"
    ours.write_text(barnabas(four, "generate", "--brokers", "3,4", "--topic", "both"))
    tools.run("kafka-reassign-partitions", *at, "--reassignment-json-file", str(ours), "--execute")
    barnabas(four, "verify", str(ours), "--wait")
    assert {frozenset(each.split(",")) for each in replicas_of(tools, at, "both")} == {frozenset("34")}
    topics = tmp_path / "topics"
    topics.write_text('{"topics": [{"topic": "both"}], "version": 1}')
    wanted = ["--topics-to-move-json-file", str(topics), "--broker-list", "1,2", "--generate"]
    theirs = tmp_path / "theirs"
    theirs.write_text(tools.run("kafka-reassign-partitions", *at, *wanted).strip().splitlines()[-1])
    barnabas(four, "execute", str(theirs), "--wait")
    assert {frozenset(each.split(",")) for each in replicas_of(tools, at, "both")} == {frozenset("12")}


def test_leader_elections(tools: Tools, four: Cluster, at: list[str]) -> None:
    tools.run("kafka-topics", *at, "--create", "--topic", "led", "--replica-assignment", "4:1")
    wait_for_isr(four.bootstrap, "led", 2)
    one = ["--topic", "led", "--partition", "0", "--election-type"]
    needless = tools.run("kafka-leader-election", *at, *one, "preferred")
    assert "Valid replica already elected for partitions led-0" in needless
    four.node(4).stop()
    eventually(lambda: leader_of(four.bootstrap, "led") == 1)
    four.node(4).start()
    wait_for_isr(four.bootstrap, "led", 2)
    tools.run("kafka-leader-election", *at, *one, "preferred")
    eventually(lambda: leader_of(four.bootstrap, "led") == 4)
    assert tools.end("kafka-leader-election", *at, *one, "unclean").code == 0
