"""Administrative commands in a cluster that needs repair. Each one works, or says why it cannot."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from barnabas.testing import cluster
from barnabas.testing.processes import Cluster
from tests.support.cli.command_harness import run_here
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster

DOWN, LEADERLESS, MOVING, DISK, CONTROLLER, UNREGISTERED = STATES = (
    "broker down",
    "no leader",
    "moving",
    "failed disk",
    "controller down",
    "broker unregistered",
)
SLOW = "not tried: it waits for a leader until --timeout"
GONE = dict.fromkeys((DOWN, LEADERLESS, UNREGISTERED), "no such live broker")
NO_LEADER = {LEADERLESS: "t-0: LEADER_NOT_AVAILABLE"}
NOT_PREFERRED = dict.fromkeys((DOWN, LEADERLESS, DISK, UNREGISTERED), "PREFERRED_LEADER_NOT_AVAILABLE")
BUSY = {MOVING: "partitions are moving already"}
COMMANDS: dict[str, dict[str, str]] = {
    "topic list": {},
    "topic describe t": {},
    "topic verify t": dict.fromkeys((DOWN, LEADERLESS, MOVING, DISK, UNREGISTERED), "not compared"),
    "topic create new --replication-factor 2": {},
    "topic alter new --partitions 2": {},
    "topic delete new --yes": {},
    "topic alter t --config retention.ms=86400000": {},
    "disk list": {},
    "disk list --broker 3": GONE,
    "group list": {},
    "group describe g": {},
    "group lag g": NO_LEADER,
    "group reset-offsets g --topic t --to-earliest --execute": {LEADERLESS: SLOW},
    "group delete-offsets g --topic t --yes": {},
    "transaction list": {},
    "transaction find-hanging": NO_LEADER,
    "config describe broker 3": GONE,
    "config alter broker default --set log.retention.ms=86400000": {},
    "config alter broker 3 --set leader.replication.throttled.rate=1000": {UNREGISTERED: "no such live broker"},
    "config alter broker 3 --delete leader.replication.throttled.rate": {UNREGISTERED: "no such live broker"},
    "config alter broker 3 --set max.connections=1000": GONE,
    "cluster describe": {},
    "cluster elect-leaders --topic t": NOT_PREFERRED,
    "user list": {},
    "quota set request_percentage=50 --user u": {},
    "features upgrade --yes": {},
    "quorum describe": {},
    "balance --watch 0": BUSY,
    "broker add 1 --watch 0": BUSY,
    "reassign generate --brokers 1,2 --topic t": {},
    "reassign list": {},
    "reassign verify": {},
    "top --once --interval 0": {},
    "doctor --between 0": {
        DOWN: "broker 3: is fenced",
        LEADERLESS: "without a leader",
        MOVING: "0 errors, 1 warning,",  # about __consumer_offsets
        DISK: "does not use 1 log directory",
        CONTROLLER: "error   controller",
        UNREGISTERED: "barnabas broker drain 3",
    },
}
"""Each command, and what it must say in the states in which it cannot succeed."""


class Operator:
    """Three brokers. Broker 3, which has two disks, is the one that fails."""

    def __init__(self, running: Cluster, folder: Path) -> None:
        self.running, self.folder = running, folder
        self.second_disk = folder / "second"

    def run(self, line: str, stdin: str = "") -> Any:
        return run_here(*shlex.split(line), "--bootstrap", self.running.bootstrap, stdin=stdin)

    def must(self, line: str, stdin: str = "") -> str:
        done = self.run(line, stdin)
        assert done.returncode == 0, f"{line}: {done.stderr}"
        return str(done.stdout)

    def json(self, line: str) -> Any:
        return json.loads(self.must(f"{line} --json"))

    def until(self, *, leader: int | None, isr: set[int]) -> None:
        """Wait until this is the state of t-0."""

        def is_so() -> bool:
            first = self.json("topic describe t")[0]["partitions"][0]
            return first["leader"] == leader and set(first["isr"]) == isr

        eventually(is_so)

    @contextmanager
    def topic(self, *replicas: int) -> Iterator[None]:
        self.must(f"topic create t --assignment {':'.join(map(str, replicas))}")
        try:
            self.must("produce t", ("x" * 49_999 + "\n") * 60)
            self.must("group reset-offsets g --topic t --to-earliest --execute")
            yield
        finally:
            self.must("topic delete t --yes")
            eventually(lambda: self.run("topic describe t").returncode)

    def plan(self, *replicas: int) -> Path:
        path = self.folder / "plan.json"
        path.write_text(json.dumps({"partitions": [{"topic": "t", "partition": 0, "replicas": replicas}]}))
        return path

    def throttles(self, *names: str) -> set[str]:
        """The throttles that are set for t and these brokers."""
        found = self.json("config describe topic t") + self.json(f"config describe broker {' '.join(names)}")
        return {each["name"] for resource in found for each in resource["settings"] if "throttled" in each["name"]}

    @contextmanager
    def stopped(self, node: int) -> Iterator[None]:
        self.running.node(node).stop()
        try:
            yield
        finally:
            self.running.node(node).start()

    @contextmanager
    def state(self, name: str) -> Iterator[None]:
        if name in (DOWN, UNREGISTERED):
            with self.topic(3, 1), self.stopped(3):
                self.until(leader=1, isr={1})
                if name == UNREGISTERED:
                    self.must("cluster forget-broker 3 --yes")
                    eventually(lambda: len(self.json("cluster describe")["brokers"]) == 2)
                yield
        elif name == LEADERLESS:
            with self.topic(3), self.stopped(3):
                self.until(leader=None, isr=set())
                yield
        elif name == MOVING:
            # An earlier state may have restarted the preferred leader of __consumer_offsets.
            eventually(lambda: not self.run("cluster elect-leaders").returncode)
            with self.topic(1, 2):
                self.must(f"reassign execute {self.plan(1, 3)} --throttle 1kB")
                try:
                    yield
                finally:
                    self.must("reassign cancel")
        elif name == DISK:
            with self.topic(3, 1):
                self.must(f"disk move t --broker 3 --to {self.second_disk}")
                eventually(lambda: (self.second_disk / "t-0").exists())
                away = self.second_disk.rename(self.folder / "unplugged")
                try:
                    self.until(leader=1, isr={1})
                    yield
                finally:
                    away.rename(self.second_disk)
        else:
            with self.topic(3, 1), self.stopped(self.json("quorum describe")["leader"]):
                # If it has fetched from its successor while it stopped, it counts as behind only after ten seconds.
                eventually(lambda: "error   controller" in self.run("doctor --between 0").stdout, pause=1)
                yield


@pytest.fixture(scope="module")
def operator(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    overrides = {
        "barnabas.log.dir.retry.ms": "200",
        "replica.high.watermark.checkpoint.interval.ms": "200",
        "offsets.topic.num.partitions": "1",
        "offsets.topic.replication.factor": "2",
        "min.insync.replicas": "1",
    }
    with cluster(brokers=3, controllers=3, settings=overrides) as running:
        operator, node = Operator(running, tmp_path_factory.mktemp("degraded")), running.node(3)
        config, cluster_id = (
            node.directory.parent / "broker.properties",
            operator.json("cluster describe")["cluster_id"],
        )
        with operator.stopped(3):
            second = ["--override", f"log.dirs={operator.second_disk}"]
            assert run_here("format", "--config", str(config), *second, "--cluster-id", cluster_id).returncode == 0
            config.write_text(config.read_text() + f"\nlog.dirs={node.directory},{operator.second_disk}\n")
        yield operator


@pytest.mark.costly
@pytest.mark.parametrize("state", STATES)
def test_every_command(operator: Operator, state: str) -> None:
    wrong: list[str] = []
    with operator.state(state):
        for line, refusals in COMMANDS.items():
            refusal = refusals.get(state)
            if refusal == SLOW:
                continue
            done = operator.run(line)
            said = done.stdout + done.stderr
            if (done.returncode, (refusal or "") in said) != (0 if refusal is None else 1, True):
                wrong.append(f"{line}: exit {done.returncode}\n{said}")
    assert not wrong, "\n".join(wrong)


def test_a_move_does_not_raise_the_replication_factor(operator: Operator) -> None:
    def replicas(plan: Any) -> list[int]:
        return list(plan["partitions"][0]["replicas"])

    with operator.state(MOVING):
        [listed] = operator.json("topic list")
        assert (listed["replication_factor"], listed["under_replicated_partitions"]) == (2, 0)
        assert operator.json("top --interval 0")["under_replicated"] == 0
        generated = operator.json("reassign generate --brokers 1,2,3 --topic t")
        assert (replicas(generated["current"]), replicas(generated["proposed"])) == ([1, 2], [1, 3])
        back = operator.folder / "back.json"
        operator.must(f"reassign execute {operator.plan(1, 3)} --additional --save-current {back}")
        assert replicas(json.loads(back.read_text())) == [1, 2]
        operator.must("topic alter t --partitions 2 --yes")
        eventually(lambda: len(operator.json("topic describe t")[0]["partitions"]) == 2)
        assert len(operator.json("topic describe t")[0]["partitions"][1]["replicas"]) == 2


def test_no_throttle_stays_on_a_broker_that_was_down(operator: Operator) -> None:
    with operator.state(MOVING):
        eventually(lambda: len(operator.throttles("3")) == 4)
        with operator.stopped(3):
            operator.must("reassign cancel")
        eventually(lambda: not operator.throttles("1", "2", "3"))


@pytest.mark.costly
@pytest.mark.parametrize(
    ("state", "repair"),
    [
        (DISK, "reassign execute PLAN --wait"),
        (UNREGISTERED, "broker drain 3 --yes"),
        (UNREGISTERED, "balance --watch 0 --yes"),
    ],
)
def test_lost_replicas_are_rebuilt_and_no_throttle_stays(operator: Operator, state: str, repair: str) -> None:
    with operator.state(state):
        operator.must(f"{repair} --throttle 100MB".replace("PLAN", str(operator.plan(1, 2))))
        eventually(lambda: sorted(operator.json("topic describe t")[0]["partitions"][0]["isr"]) == [1, 2])
        eventually(lambda: not operator.throttles("1", "2"))
    eventually(lambda: operator.run("config describe broker 3").returncode == 0)
    assert "throttled" not in operator.must("config describe broker 3")
