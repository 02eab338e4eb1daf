"""`barnabas balance` and `barnabas broker drain|add`: what is shown, asked, moved, and refused."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from barnabas.client.admin import (
    BROKER,
    BrokerDescription,
    ClusterDescription,
    ConfigValue,
    OngoingReassignment,
    QuorumDescription,
    QuorumReplica,
    TopicDescription,
)
from barnabas.client.admin_types import BrokerDisks, LogDirectoryDescription
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.metadata import NO_LEADER, Node
from barnabas.operations import drain
from barnabas.operations.reassignment.plan import read_plan
from barnabas.protocol.errors import ErrorCode
from tests.support.cli.command_harness import FakeAdmin, Run, partition

GB = 10**9


@dataclass
class Movable(FakeAdmin):
    """A cluster where moves are done at once. Each replica has a gigabyte; broker 1 is in rack a."""

    up: tuple[int, ...] = (1, 2, 3, 4)
    down: tuple[int, ...] = ()
    cordoned: set[int] = field(default_factory=set)
    free: dict[int, int] = field(default_factory=dict)
    rooms: dict[int, int] = field(default_factory=dict)
    source: str = "broker"
    """Where they were cordoned."""

    async def describe_cluster(self) -> ClusterDescription:
        brokers = [BrokerDescription(Node(each, "host", 9092), each in self.down) for each in (*self.up, *self.down)]
        return ClusterDescription("the-id", 1, brokers)

    async def describe_log_dirs(self, brokers: Iterable[int]) -> dict[int, BrokerDisks | ClientError]:
        found: dict[int, BrokerDisks | ClientError] = {}
        for broker in brokers:
            assert broker in self.up
            replicas = {
                (topic.name, index): GB
                for topic in self.topics.values()
                for index, each in topic.partitions.items()
                if broker in each.replicas
            }
            cordoned = broker in self.cordoned
            free = self.free.get(broker, 50 * GB)
            directory = LogDirectoryDescription("/a", None, 100 * GB, free, replicas, {}, cordoned)
            found[broker] = BrokerDisks([directory], rooms={"/a": self.rooms[broker]} if broker in self.rooms else None)
        return found

    async def describe_configs(self, kind: int, names: Iterable[str]) -> dict[str, list[ConfigValue] | BrokerError]:
        if kind != BROKER:
            return {name: [ConfigValue("min.insync.replicas", "2", "topic", False, False)] for name in names}
        value = {name: "*" if int(name) in self.cordoned else "" for name in names}
        return {name: [ConfigValue("cordoned.log.dirs", value[name], self.source, False, False)] for name in value}

    async def alter_configs(self, kind, changes, *, validate_only=False):  # type: ignore[no-untyped-def]
        for name, change in changes.items() if kind == BROKER else ():
            if int(name) not in self.up:  # as Apache Kafka does
                self.refusals[name] = BrokerError(ErrorCode.BROKER_NOT_AVAILABLE, f"broker {name}")
            if change.get("cordoned.log.dirs", "") == "*":
                self.cordoned.add(int(name))
            elif "cordoned.log.dirs" in change:
                self.cordoned.discard(int(name))
        return await super().alter_configs(kind, changes, validate_only=validate_only)

    async def alter_partition_reassignments(self, targets, *, allow_replication_factor_change=True):  # type: ignore[no-untyped-def]
        outcomes = await super().alter_partition_reassignments(targets)
        for (topic, index), replicas in targets.items():
            if replicas is not None and outcomes[topic, index] is None:
                self.topics[topic].partitions[index] = partition(*replicas)  # type: ignore[index]
        return outcomes

    async def describe_quorum(self) -> QuorumDescription:
        return QuorumDescription(1, 1, 1, [QuorumReplica(1, "one", 1, 1, 1)], [], {})

    def replicas(self, topic: str = "t") -> list[tuple[int, ...]]:
        return [each.replicas for each in self.topics[topic].partitions.values()]


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Movable:
    fake = Movable()
    monkeypatch.setattr("barnabas.cli.connection.session.Admin", fake)
    monkeypatch.setattr(drain, "_HEARTBEAT_SECONDS", 0.0)
    return fake


def balance(run: Run, *arguments: str):  # type: ignore[no-untyped-def]
    return run("balance", "--watch", "0", *arguments)


def test_the_plan_is_shown_before_anything_moves(run: Run, cluster: Movable, tmp_path: Path) -> None:
    cluster.add("t", *[partition(1, 2)] * 8)
    plan = tmp_path / "plan.json"
    done = balance(run, "--save", str(plan))
    assert (done.code, cluster.calls) == (0, [])
    assert "8 -> 4" in done.out
    assert "add --yes" in done.err
    assert len(read_plan(plan)) >= 6


def test_the_question(run: Run, cluster: Movable, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("barnabas.cli.arguments.confirmation.at_terminal", lambda: True)
    cluster.add("t", *[partition(1, 2)] * 8)
    refused = run("balance", "--watch", "0", stdin=b"n\n")
    assert (refused.code, refused.err.endswith("barnabas: nothing was moved\n"), cluster.calls) == (1, True, [])
    assert "to other brokers (8 GB to copy)" in refused.err
    agreed = run("balance", "--watch", "0", stdin=b"y\n")
    assert agreed.code == 0
    assert "partitions move" in agreed.out


@pytest.mark.parametrize("partitions", [0, 8])
def test_add_lifts_a_cordon_only_after_a_yes(
    run: Run, cluster: Movable, monkeypatch: pytest.MonkeyPatch, partitions: int
) -> None:
    cluster.add("t", *[partition(1, 2)] * partitions)
    assert run("broker", "drain", "4").code == 0
    cluster.calls.clear()
    add = ("broker", "add", "4", "--watch", "0")
    assert (run(*add).code, run(*add, "--json").code, cluster.calls) == (0, 0, [])
    monkeypatch.setattr("barnabas.cli.arguments.confirmation.at_terminal", lambda: True)
    assert (run(*add, stdin=b"n\n").code, cluster.calls) == (1, [])
    assert "takes new replicas again" in run(*add, stdin=b"y\n").err
    assert cluster.calls[0][:3] == ("configs", BROKER, {"4": {"cordoned.log.dirs": None}})


def test_a_second_balance_has_nothing_to_do(run: Run, cluster: Movable) -> None:
    cluster.add("t", *[partition(1, 2)] * 8)
    assert balance(run, "--yes", "--wait").code == 0
    held = [broker for replicas in cluster.replicas() for broker in replicas]
    assert [held.count(broker) for broker in cluster.up] == [4, 4, 4, 4]
    assert balance(run, "--yes").out.splitlines()[-1] == "nothing to move: no move would make the cluster more even"


def test_brokers_get_only_what_fits(run: Run, cluster: Movable) -> None:
    """Broker 3 reports its free space as Apache Kafka does. Broker 4 has much, but must keep most of it free."""
    cluster.add("t", *[partition(1, 2)] * 8)
    cluster.free[3], cluster.rooms[4] = 5 * GB // 2, 3 * GB // 2
    assert balance(run, "--yes", "--wait").code == 0
    held = [broker for replicas in cluster.replicas() for broker in replicas]
    assert (held.count(3), held.count(4)) == (2, 1)


def test_a_limit_is_removed_again(run: Run, cluster: Movable) -> None:
    cluster.add("t", *[partition(1, 2)] * 8)
    assert balance(run, "--yes", "--throttle", "10MB").code == 0
    rates = [call[2] for call in cluster.calls if call[0] == "configs" and call[1] == BROKER]
    assert rates[0]["1"]["leader.replication.throttled.rate"] == "10000000"
    assert set(rates[-1]["1"].values()) == {None}


def test_only_one_topic_moves(run: Run, cluster: Movable) -> None:
    cluster.add("t", *[partition(1, 2)] * 8)
    cluster.add("u", *[partition(1, 2)] * 8)
    assert balance(run, "--yes", "--topic", "u").code == 0
    assert set(cluster.replicas("t")) == {(1, 2)}
    assert len(set(cluster.replicas("u"))) > 1
    unknown = balance(run, "--topic", "v")
    assert (unknown.code, "no topic v" in unknown.err) == (1, True)


def test_for_programs(run: Run, cluster: Movable) -> None:
    cluster.add("t", *[partition(1, 2)] * 8)
    shown = balance(run, "--json").json
    assert (shown["started"], shown["bytes_to_copy"], cluster.calls) == (False, 8 * GB, [])
    assert shown["brokers"][3]["before"] == {"leaders": 0, "replicas": 0, "bytes": 0, "bytes_per_second": None}
    cluster.refusals["t-0"] = BrokerError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, "t-0", "No.")
    done = balance(run, "--json", "--yes")
    assert (done.code, done.json["started"]) == (1, True)
    assert [each["error"] for each in done.json["partitions"] if each["error"]]


@pytest.mark.parametrize("line", ["balance --yes --watch 0", "broker add 4 --yes --watch 0"])
def test_other_moves_come_first(run: Run, cluster: Movable, line: str) -> None:
    cluster.add("t", partition(1, 2))
    cluster.moving = {("t", 0): OngoingReassignment((3, 2, 1), (3,), (1,))}
    done = run(*line.split())
    assert (done.code, "reassign list" in done.err, cluster.calls) == (1, True, [])


def test_a_broker_is_drained(run: Run, cluster: Movable) -> None:
    cluster.add("t", partition(3, 1), partition(1, 2), partition(2, 3))
    done = run("broker", "drain", "3", "--wait")
    assert (done.code, done.out) == (0, "broker 3 is empty and can be stopped\n")
    assert cluster.cordoned == {3}
    assert all(3 not in replicas for replicas in cluster.replicas())
    assert cluster.replicas()[1] == (1, 2)
    assert ("elect", [("t", 0), ("t", 2)], False) in cluster.calls
    assert run("broker", "drain", "3", "--json").json["can_be_stopped"]


def test_a_drained_broker_may_be_a_controller(run: Run, cluster: Movable) -> None:
    assert "can be stopped; it is a controller, too" in run("broker", "drain", "1").out


def test_a_drain_goes_on_where_it_was(run: Run, cluster: Movable) -> None:
    """One partition moves away already, and one to the broker."""
    cluster.add("t", partition(4, 1, 3), partition(3, 2, 1))
    cluster.moving = {
        ("t", 0): OngoingReassignment((4, 1, 3), (4,), (3,)),
        ("t", 1): OngoingReassignment((3, 2, 1), (3,), (1,)),
    }
    done = run("broker", "drain", "3")
    assert (done.code, "2 partitions on the way from broker 3" in done.out) == (0, True)
    [moved] = [call[1] for call in cluster.calls if call[0] == "reassign"]
    assert list(moved) == [("t", 1)]
    assert 3 not in moved["t", 1]


def test_a_move_that_ends_meanwhile_is_no_higher_factor(
    run: Run, cluster: Movable, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The topics are listed while the partition moves, and the moves when it has moved."""
    cluster.add("t", partition(4, 1, 3))
    cluster.moving = {("t", 0): OngoingReassignment((4, 1, 3), (4,), (3,))}
    listed = cluster.list_topics

    async def list_topics() -> list[TopicDescription]:
        topics = [replace(topic, partitions=dict(topic.partitions)) for topic in await listed()]
        cluster.moving = {}
        cluster.add("t", partition(4, 1))
        return topics

    monkeypatch.setattr(cluster, "list_topics", list_topics)
    assert run("broker", "drain", "3", "--wait").code == 0
    assert [call for call in cluster.calls if call[0] == "reassign"] == []


def test_a_dead_broker_is_drained(run: Run, cluster: Movable) -> None:
    cluster.up, cluster.down = (1, 2, 4), (3,)
    cluster.add("t", partition(3, 1, leader=1, isr=(1,)), partition(3, leader=NO_LEADER, isr=(3,)))
    done = run("broker", "drain", "3", "--wait", "--throttle", "1MB")
    assert (done.code, "broker 3 is down" in done.err) == (1, True)
    assert "t-1 cannot leave broker 3" in done.err
    assert "broker 3 is down, so its throttle cannot change" in done.err
    assert 3 not in cluster.replicas()[0]
    assert cluster.replicas()[1] == (3,)


def test_an_unregistered_broker_keeps_what_no_other_can_take(run: Run, cluster: Movable) -> None:
    cluster.up = (1, 2)
    cluster.add("t", partition(3, 1, leader=1, isr=(1,)), partition(3, 1, 2, leader=1, isr=(1, 2)))
    done = balance(run, "--yes")
    assert (done.code, "unregistered" in done.out, "t-1 cannot leave" in done.err) == (0, True, True)
    assert [sorted(each) for each in cluster.replicas()] == [[1, 2], [1, 2, 3]]


def test_a_move_that_holds_up_producers_is_announced(run: Run, cluster: Movable) -> None:
    cluster.add("t", partition(3))
    cluster.add("u", partition(3, 1))
    warnings = [line for line in run("broker", "drain", "3").err.splitlines() if "refuses acks=all" in line]
    assert [line.split()[2] for line in warnings] == ["t"]


def test_a_cordon_is_taken_off(run: Run, cluster: Movable) -> None:
    cluster.add("t", partition(1, 2))
    cluster.cordoned = {3}
    cluster.moving = {("t", 0): OngoingReassignment((1, 2, 3), (2,), (3,))}
    assert "keeps 1 partition" in run("broker", "drain", "3", "--undo").out
    assert (cluster.cordoned, cluster.moving) == (set(), {})


def test_a_cordon_in_the_broker_s_file_is_covered(run: Run, cluster: Movable) -> None:
    cluster.cordoned, cluster.source = {3}, "static"
    assert run("broker", "drain", "3", "--undo").code == 0
    assert cluster.calls == [("configs", BROKER, {"3": {"cordoned.log.dirs": ""}}, False)]


def test_a_new_broker_gets_its_share(run: Run, cluster: Movable) -> None:
    cluster.add("t", *[partition(1 + n % 3, 1 + (n + 1) % 3) for n in range(12)])
    cluster.cordoned = {4}
    done = run("broker", "add", "4", "--yes", "--watch", "0")
    assert (done.code, cluster.cordoned) == (0, set())
    assert sum(4 in replicas for replicas in cluster.replicas()) == 6


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("broker drain 7", "there is no broker 7; the brokers are 1, 2, 3, 4"),
        ("broker add 7", "there is no broker 7"),
        ("broker add 5", "broker 5 is down; start it"),
        ("broker drain 5 --undo", "broker 5 is down; start it"),
        ("broker drain 1", "4 replicas need 4 brokers"),
    ],
)
def test_what_cannot_be_done(run: Run, cluster: Movable, line: str, said: str) -> None:
    cluster.add("t", partition(1, 2, 3, 4))
    if " 5" in line:
        cluster.down = (5,)
    done = run(*line.split())
    assert (done.code, said in done.err, "Nothing was changed" in done.err) == (1, True, True)
    assert (cluster.calls, cluster.cordoned) == ([], set())


def test_the_only_broker_stays(run: Run, cluster: Movable) -> None:
    cluster.up = (1,)
    done = run("broker", "drain", "1")
    assert (done.code, "start one first" in done.err, cluster.cordoned) == (1, True, set())
