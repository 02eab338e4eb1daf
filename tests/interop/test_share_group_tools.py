"""Apache Kafka's tools for share groups work with Barnabas, and its dump tool reads their records as ours does."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest

from barnabas.protocol.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse
from barnabas.testing import cluster
from tests.interop.test_coordinators_written import records
from tests.support.clusters.wire import Wire
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster


def beat(wire, epoch):
    wire.ask(FindCoordinatorRequest(coordinator_keys=["workers"]), 4, FindCoordinatorResponse)
    request = ShareGroupHeartbeatRequest(
        group_id="workers", member_id="m", member_epoch=epoch, subscribed_topic_names=["jobs"]
    )
    return wire.ask(request, 1, ShareGroupHeartbeatResponse)


def test_the_life_of_a_share_group(tools, tmp_path):
    with cluster(directory=tmp_path) as running, Wire(running.bootstrap) as wire:
        at = ["--bootstrap-server", running.bootstrap]

        def rows(*arguments, tool="kafka-share-groups"):
            return [line.split() for line in tools.run(tool, *at, *arguments).splitlines() if line.strip()]

        def of_group(*arguments):
            return rows("--group", "workers", *arguments)

        def has_partitions():
            assignment = beat(wire, 0).assignment
            return assignment is not None and bool(assignment.topic_partitions)

        tools.run("kafka-topics", *at, "--create", "--topic", "jobs", "--partitions", "1")
        tools.run("kafka-console-producer", *at, "--topic", "jobs", text="a\nb\nc\n")
        eventually(has_partitions)
        assert rows("--list", tool="kafka-groups")[1:] == [["workers", "Share", "share"]]
        assert rows("--list", "--consumer", tool="kafka-groups")[1:] == []
        assert rows("--list", "--state")[1:] == [["workers", "Stable"]]
        assert of_group("--describe", "--state")[1][-2:] == ["Stable", "1"]
        assert of_group("--describe", "--members")[1] == ["workers", "m", "/127.0.0.1", "test", "1", "jobs:0"]
        assert "not EMPTY" in str(tools.end("kafka-share-groups", *at, "--delete", "--group", "workers"))

        beat(wire, -1)
        of_group("--reset-offsets", "--topic", "jobs", "--to-earliest", "--execute")
        assert of_group("--describe", "--offsets")[-1] == ["workers", "jobs", "0", "0", "3"]
        assert of_group("--delete-offsets", "--topic", "jobs")[-1] == ["jobs", "Successful"]
        assert "successful." in of_group("--delete")[0]
        assert rows("--list") == []
        (broker,) = running.brokers

    theirs = records(tools, broker.directory, "__consumer_offsets", "--offsets-decoder")
    last = {key["type"]: value for key, value in theirs}
    assert last == dict.fromkeys(map(str, range(10, 16)))
    values = {key["type"]: value["data"] for key, value in reversed(theirs) if value is not None}
    assert values["10"]["subscribedTopicNames"] == ["jobs"]
    assert [(each["topicName"], each["partitions"]) for each in values["15"]["initializingTopics"]] == [("jobs", [0])]

    (file,) = (each for each in broker.directory.glob("__consumer_offsets-*/*.log") if each.stat().st_size)
    command = [sys.executable, "-m", "barnabas.cli", "log", "dump", str(file), "--records", "--json"]
    dumped = map(json.loads, subprocess.check_output(command, text=True).splitlines())
    ours = [each for each in dumped if each["kind"] == "record"]
    assert [each["value"] is None for each in ours] == [value is None for _, value in theirs]
    assert all(each["type"].startswith("ShareGroup") for each in ours)
