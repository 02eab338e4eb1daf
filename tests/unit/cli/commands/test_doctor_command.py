"""`barnabas doctor`: what it looks at, and how it says what it found."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

import pytest
import trio
from trio.testing import MockClock

from barnabas.client.admin import (
    ClusterDescription,
    ConfigValue,
    GroupListing,
    QuorumDescription,
    QuorumReplica,
    ShareOffset,
    TopicDescription,
)
from barnabas.client.errors import BrokerError, ClientError, NoBrokersAvailable
from barnabas.client.groups.committed import OffsetAndMetadata
from barnabas.client.metadata import NO_LEADER, Node
from barnabas.client.offsets import ListedOffset, OffsetSpec
from barnabas.operations.doctor import partitions, quorum
from barnabas.operations.doctor.controllers import ask_controllers
from barnabas.operations.doctor.examine import examine
from barnabas.operations.doctor.finding import ControllerDoor
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.types import TopicPartition
from tests.support.cli.command_harness import FakeAdmin, Run, partition


@dataclass
class FakeCluster(FakeAdmin):
    """Topic t on three brokers, of which the third is fenced; group g lags more with every look."""

    end: int = 10
    misplaced: tuple[int, ...] = ()
    groups_error: ClientError | None = None
    connected: list[tuple[str, int]] = field(default_factory=list)

    async def describe_cluster(self) -> ClusterDescription:
        described = await super().describe_cluster()
        self.end += 10
        return described

    async def describe_quorum(self, *, broker: int | None = None) -> QuorumDescription:
        if "quorum" in self.refusals:
            raise self.refusals["quorum"]
        return QuorumDescription(5, 1, 9, [QuorumReplica(i, "d", 9, 1000, 1000) for i in (4, 5, 6)], [], {})

    async def describe_configs(self, kind: int, names: Iterable[str]) -> dict[str, list[ConfigValue] | BrokerError]:
        return {name: [ConfigValue("min.insync.replicas", "2", "default", False, False)] for name in names}

    async def list_groups(self) -> list[GroupListing]:
        if self.groups_error is not None:
            raise self.groups_error
        return [GroupListing("g", "classic", "Stable", "consumer"), GroupListing("s", "share", "Stable", "share")]

    async def group_offsets(self, group: str) -> dict[TopicPartition, OffsetAndMetadata]:
        assert group == "g"
        return {("t", 0): OffsetAndMetadata(10), ("deleted", 0): OffsetAndMetadata(5)}

    async def list_offsets(
        self, points: Mapping[TopicPartition, OffsetSpec], patience: float = 0
    ) -> dict[TopicPartition, ListedOffset | ClientError]:
        refused = {place: self.refusals[place[0]] for place in points if place[0] in self.refusals}
        return {place: ListedOffset(self.end if point == "latest" else 0) for place, point in points.items()} | refused


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> FakeCluster:
    fake = FakeCluster()
    fake.add("t", partition(1, 2, 3, isr=[1, 2]), partition(2, 1, 3))

    async def connect(host: str, port: int) -> None:
        fake.connected.append((host, port))
        if host == "two":
            raise ConnectionRefusedError(111, "Connection refused")

    async def is_another_node(admin: FakeCluster, node: Node) -> bool:
        return node.id in fake.misplaced

    async def share_offsets(cluster: object, groups: Iterable[str]) -> dict[str, dict[TopicPartition, ShareOffset]]:
        return {group: {"s": {("deleted", 0): ShareOffset(5, None)}}[group] for group in groups}

    monkeypatch.setattr("barnabas.operations.share_groups.offsets_of_share_groups", share_offsets)
    monkeypatch.setattr("barnabas.operations.doctor.examine.connect", connect)
    monkeypatch.setattr("barnabas.operations.doctor.examine.is_another_node", is_another_node)
    monkeypatch.setattr("barnabas.operations.doctor.examine._SETTLE_SECONDS", 0.0)
    monkeypatch.setattr("barnabas.cli.connection.session.Admin", fake)
    return fake


def test_findings_for_people(run: Run, cluster: FakeCluster) -> None:
    result = run("doctor", "--between", "0")
    assert result.code == 1
    assert result.out.splitlines() == [
        "error   broker 2: its advertised address two:9093 cannot be connected to from here: Connection refused",
        "        why: clients are sent to this address for every partition that the broker leads",
        "        do:  check that it runs, that clients can reach the address in advertised.listeners, and that "
        "no firewall is in between",
        "warning broker 3: accepts connections, but the controllers do not hear it: it is cut off from them, or frozen",
        "        why: its replicas are out of sync and it leads nothing",
        "        do:  check controller.quorum.bootstrap.servers and firewalls; its log has the details "
        "(under systemd: `journalctl -u barnabas@server`)",
        "        so:  topic t: 1 partition with replicas out of sync: 0",
        "checked 3 brokers, 1 topic, 2 partitions, 2 groups: 1 error, 1 warning, 0 notes",
    ]
    assert sorted(cluster.connected) == [("one", 9092), ("three", 9094), ("two", 9093)]


def test_findings_for_programs(run: Run, cluster: FakeCluster) -> None:
    result = run("doctor", "--between", "0", "--json")
    assert (result.code, result.json["healthy"]) == (1, False)
    assert result.json["checked"] == {"brokers": 3, "topics": 1, "partitions": 2, "groups": 2}
    assert [(each["severity"], each["check"], each["entity"]) for each in result.json["findings"]] == [
        ("error", "unreachable-address", "broker 2"),
        ("warning", "under-replicated", "topic t"),
        ("warning", "fenced-broker", "broker 3"),
    ]
    first = result.json["findings"][0]
    assert set(first) == {"severity", "check", "code", "entity", "host", "problem", "why", "advice"}
    assert (first["code"], first["host"]) == ("unreachable-address:broker 2", "two")
    assert result.json["causes"] == [{"finding": 0, "consequences": []}, {"finding": 2, "consequences": [1]}]


async def test_a_topic_that_is_just_made_or_deleted_is_no_finding(cluster: FakeCluster) -> None:
    cluster.topics.clear()
    looks = 0

    async def list_topics() -> list[TopicDescription]:
        young = [partition(NO_LEADER, 1, 2, isr=[]), partition(1, 2, isr=[1])]
        return [TopicDescription(name, "id", False, {0: each}) for name in ("made", "gone", "anew") for each in young]

    async def describe_topics(names: Iterable[str]) -> dict[str, TopicDescription | BrokerError]:
        nonlocal looks
        looks += 1
        well = {0: partition(1, 2)}
        return {
            "made": TopicDescription("made", "id", False, well),
            "gone": BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "topic gone"),
            "anew": TopicDescription("anew", "another", False, {0: partition(NO_LEADER, 1)}),
        }

    cluster.list_topics, cluster.describe_topics = list_topics, describe_topics  # type: ignore[method-assign]
    cluster.refusals = {"gone": BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "gone-0")}
    seen = await examine(cluster, 0)  # type: ignore[arg-type]
    assert looks == 1
    assert {topic.name for topic in seen.snapshot.topics} == {"made"}
    assert not seen.failures
    assert not list(partitions.check(seen))


async def test_controllers_that_answer_no_broker_are_found_in_seconds(
    cluster: FakeCluster, autojump_clock: MockClock
) -> None:
    async def describe_quorum(*, broker: int | None = None) -> QuorumDescription:
        await trio.sleep_forever()
        raise AssertionError

    async def describe_configs(kind: int, names: Iterable[str]) -> dict[str, list[ConfigValue] | BrokerError]:
        doors = ConfigValue("controller.quorum.bootstrap.servers", "one:1,two:2", "static", False, False)
        return {name: [doors] for name in names}

    cluster.describe_quorum, cluster.describe_configs = describe_quorum, describe_configs  # type: ignore[method-assign]
    seen = await examine(cluster, 60.0)  # type: ignore[arg-type]
    assert trio.current_time() < 10
    assert seen.controllers == (ControllerDoor("one:1", None), ControllerDoor("two:2", "Connection refused"))
    (finding,) = quorum.check(seen)
    assert (finding.check, "1 of 2 cannot be connected to" in finding.problem) == ("no-quorum-leader", True)


async def test_a_broker_that_alone_gets_no_answer_is_cut_off(cluster: FakeCluster, autojump_clock: MockClock) -> None:
    """Whether it waits for ever, or says itself that it waited too long."""
    answer = await cluster.describe_quorum()

    async def describe_quorum(*, broker: int | None = None) -> QuorumDescription:
        if broker == 2:
            raise BrokerError(ErrorCode.REQUEST_TIMED_OUT, "the quorum")
        if broker == 3:
            await trio.sleep_forever()
        return answer

    cluster.describe_quorum = describe_quorum  # type: ignore[method-assign]
    failures: list[str] = []
    seen = await ask_controllers(cluster, [1, 2, 3], failures)  # type: ignore[arg-type]
    assert (seen.quorum, seen.without, seen.lost, failures) == (answer, {2, 3}, False, [])


async def test_two_looks_tell_what_grows(cluster: FakeCluster, autojump_clock: MockClock) -> None:
    seen = await examine(cluster, 10.0)  # type: ignore[arg-type]
    assert trio.current_time() >= 10.0
    assert seen.earlier is not None
    assert (seen.earlier.lag("g"), seen.snapshot.lag("g")) == (10, 20)
    assert seen.snapshot.taken - seen.earlier.taken == 10.0


def test_what_cannot_be_asked_is_a_finding_of_its_own(run: Run, cluster: FakeCluster) -> None:
    denied = BrokerError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "the quorum")
    cluster.refusals = {"quorum": denied, "t": BrokerError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, "t-0")}
    cluster.groups_error = BrokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE, "groups")
    result = run("doctor", "--between", "0", "--json")
    unseen = [each["problem"] for each in result.json["findings"] if each["check"] == "not-checked"]
    assert [text.partition(":")[0] for text in unseen] == [
        "may not look at everything",
        "the groups",
    ]
    assert unseen[0].endswith(": the end of t-0, the quorum")


def test_a_cluster_that_does_not_answer(run: Run, cluster: FakeCluster) -> None:
    cluster.broken = NoBrokersAvailable([("a:1", "refused")])
    result = run("doctor")
    assert (result.code, result.out, "is --bootstrap right?" in result.err) == (1, "", True)


def test_an_address_that_leads_to_another_node(run: Run, cluster: FakeCluster) -> None:
    cluster.misplaced = (1,)
    assert (
        "error   broker 1: its advertised address one:9092 leads to another node" in run("doctor", "--between", "0").out
    )


def test_a_broker_in_sync_that_is_not_listed_lacks_the_listener(run: Run, cluster: FakeCluster) -> None:
    cluster.add("u", partition(1, 7), partition(1, 8, isr=[1]))
    out = run("doctor", "--between", "0").out
    assert "broker 7: is registered, but does not advertise the listener" in out
    assert "broker 8: is not registered" in out


def test_a_variable_leaves_findings_out(run: Run, cluster: FakeCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("DOCTOR_IGNORE", "under-replicated, fenced-broker,unreachable-address:broker 2")
    result = run("doctor", "--between", "0", "--json")
    assert (result.code, result.json["findings"]) == (0, [])
