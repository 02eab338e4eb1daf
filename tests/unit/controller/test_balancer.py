"""The balancer: the active controller moves partitions by itself, a few at a time, and knows when to wait."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

import pytest

from barnabas.controller.config import BalancerConfig
from barnabas.controller.partitions.balancer import BALANCED, BalancerDecision
from barnabas.metadata.records import ResourceType
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest
from barnabas.protocol.types import NOTHING_WANTED
from tests.support.nodes.controller_harness import ControllerHarness, directory
from tests.unit.controller.test_tiered_topics import WITH_BUCKET

INTERVAL = 10.0
ABSENT = 600.0
PAUSE = 1000.0
RATE = 5_000_000
SESSION = 100.0
SIZE = 50_000_000


class BalancedCluster(ControllerHarness):
    """A cluster whose balancer is on. Brokers report `sizes`, by topic and index, and `written` bytes a second."""

    def __init__(self, *broker_ids: int, at_once: int = 2, session_timeout: float = SESSION) -> None:
        balancer = BalancerConfig(
            interval=INTERVAL, broker_absent=ABSENT, cancelled_pause=PAUSE, rate=RATE, moves_at_once=at_once
        )
        super().__init__(balancer=balancer, session_timeout=session_timeout, leader_rebalance_enable=False)
        self.sizes: dict[tuple[str, int], int] = {}
        self.written = 0
        self.decisions: list[BalancerDecision] = []
        self.start(*broker_ids)

    def look(self, times: int = 1) -> None:
        """All brokers that run send their heartbeats, and the balancer looks at the cluster."""
        for _ in range(times):
            for broker in self.image.cluster.unfenced():
                self.report(broker.id)
            self.advance(INTERVAL)

    def report(self, broker_id: int) -> None:
        answer = self.heartbeat(broker_id)
        if answer.load_from == NOTHING_WANTED:
            return
        led = [*self.image.topics.led_by(broker_id)]
        topics = [
            BrokerHeartbeatRequest.TopicLoad(
                topic_id=each.topic_id,
                partitions=[
                    BrokerHeartbeatRequest.PartitionLoad(
                        partition_index=each.index,
                        size=self.sizes.get((self.image.topics.by_id[each.topic_id].name, each.index), SIZE),
                        rate=self.written,
                    )
                ],
            )
            for each in led
        ]
        load = BrokerHeartbeatRequest.LoadPart(start=answer.load_from, total=len(led), capacity=10**12, topics=topics)
        self.request(
            BrokerHeartbeatRequest(
                broker_id=broker_id,
                broker_epoch=self.epoch(broker_id),
                current_metadata_offset=len(self.log.records),
                load=load,
                cordoned_log_dirs=self.image.cluster.brokers[broker_id].cordoned,
            )
        )

    def drain(self, broker_id: int) -> None:
        self.heartbeat(broker_id, cordoned_log_dirs=[directory(broker_id)])

    def moving(self) -> list[int]:
        """The partitions of `t` that move."""
        return [partition.index for partition in self.image.topics.reassigning()]

    def copy(self) -> None:
        """All new replicas catch up."""
        for partition in [*self.image.topics.reassigning()]:
            there = [each for each in partition.replicas if self.image.cluster.is_active(each)]
            self.alter_isr(self.image.topics.by_id[partition.topic_id].name, partition.index, *there)

    def come_to_rest(self) -> int:
        """Copy until nothing moves any more. Returns how many moves that took."""
        moves = 0
        self.look()
        for _ in range(100):
            if not self.moving():
                return moves
            moves += len(self.moving())
            self.copy()
            self.advance(0)
        raise AssertionError(f"still moving: {self.moving()}")

    def replicas(self) -> Mapping[int, int]:
        """How many replicas each broker has."""
        return Counter(each for topic in self.image.topics for partition in topic for each in partition.replicas)

    @property
    def why(self) -> str:
        """Why the balancer waits."""
        return self.controller.balancer.waits_for


@pytest.fixture
def cluster() -> BalancedCluster:
    harness = BalancedCluster(1, 2, 3)
    harness.create("t", *([1, 2], [2, 3], [3, 1]) * 4)
    return harness


def test_a_balanced_cluster_stays_as_it_is(cluster: BalancedCluster) -> None:
    before = cluster.image.topics
    cluster.look(20)
    assert cluster.why == BALANCED
    assert cluster.image.topics == before


def test_a_new_broker_gets_its_share_and_then_nothing_moves(cluster: BalancedCluster) -> None:
    cluster.start(4)
    assert cluster.come_to_rest() >= 5
    assert all(5 <= count <= 7 for count in cluster.replicas().values()), cluster.replicas()
    assert len(cluster.replicas()) == 4
    before = cluster.image.topics
    cluster.look(20)
    assert cluster.image.topics == before
    cluster.check()


def test_a_drained_broker_becomes_empty_a_few_partitions_at_a_time(cluster: BalancedCluster) -> None:
    cluster.sizes = {("t", index): (20 - index) * SIZE for index in range(12)}
    cluster.look(2)
    cluster.drain(3)
    cluster.look()
    first = cluster.moving()
    assert len(first) == 2
    cluster.look(3)
    assert cluster.moving() == first  # the next ones wait for these
    held = [partition.index for partition in cluster.image.topics.hosted_by(3)]
    assert first == sorted(held)[-2:]  # the smallest
    cluster.come_to_rest()
    assert 3 not in cluster.replicas()
    cluster.check()


def test_a_broker_that_is_gone_is_replaced_but_not_for_a_restart(cluster: BalancedCluster) -> None:
    cluster.start(4)
    cluster.come_to_rest()
    cluster.kill(1)
    before = {partition.key: partition.replicas for topic in cluster.image.topics for partition in topic}
    cluster.look(int(ABSENT / INTERVAL) - 2)
    assert {partition.key: partition.replicas for topic in cluster.image.topics for partition in topic} == before
    assert "not in sync" in cluster.why
    cluster.look(2)
    cluster.come_to_rest()
    assert 1 not in cluster.replicas()
    assert all(len(partition.isr) == 2 for partition in cluster.topic())
    cluster.start(1)
    cluster.come_to_rest()
    assert cluster.replicas()[1] >= 5


def test_a_broker_that_recovers_its_logs_is_not_gone(cluster: BalancedCluster) -> None:
    cluster.start(4)
    cluster.come_to_rest()
    cluster.kill(1)
    cluster.register(1)
    for _ in range(2 * int(ABSENT / INTERVAL)):
        cluster.heartbeat(1, want_fence=True)
        cluster.look()
    assert not cluster.moving()
    assert cluster.replicas()[1] >= 5


def test_it_waits_for_an_operators_moves(cluster: BalancedCluster) -> None:
    cluster.look(2)
    cluster.reassign("t", 0, [1, 3])
    cluster.drain(2)
    cluster.look(3)
    assert cluster.moving() == [0]
    assert cluster.why == "an operator moves partitions"
    assert cluster.partition().balancer_rate == 0
    cluster.copy()
    cluster.advance(0)
    assert len(cluster.moving()) == 2


def test_it_waits_for_the_reports_of_all_brokers(cluster: BalancedCluster) -> None:
    cluster.drain(3)
    cluster.report(1)
    cluster.advance(INTERVAL)
    assert (cluster.moving(), cluster.why) == ([], "the load of brokers 2, 3 is not known yet")


def test_a_cancelled_move_is_not_begun_again_at_once_not_even_by_another_controller(cluster: BalancedCluster) -> None:
    cluster.look(2)
    cluster.drain(3)
    cluster.look()
    cancelled = cluster.moving()[0]
    assert cluster.reassign("t", cancelled, None).error_code == ErrorCode.NONE
    cluster.come_to_rest()
    assert [partition.index for partition in cluster.image.topics.hosted_by(3)] == [cancelled]
    cluster.fail_over()
    cluster.look(int(PAUSE / INTERVAL) - 2)
    assert [partition.index for partition in cluster.image.topics.hosted_by(3)] == [cancelled]
    cluster.look(4)
    assert cluster.moving() == [cancelled]
    assert not cluster.partition("t", cancelled).cancelled
    cluster.reassign("t", cancelled, None)
    cluster.look(int(PAUSE / INTERVAL) - 2)
    assert not cluster.moving()
    cluster.look(4)
    cluster.come_to_rest()
    assert 3 not in cluster.replicas()


def test_a_new_controller_goes_on_with_the_moves_under_way(cluster: BalancedCluster) -> None:
    cluster.look(2)
    cluster.drain(3)
    cluster.look()
    moving = cluster.moving()
    cluster.fail_over()
    cluster.look(5)
    assert cluster.moving() == moving
    cluster.come_to_rest()
    assert 3 not in cluster.replicas()


def test_a_move_to_a_broker_that_is_gone_is_taken_back(cluster: BalancedCluster) -> None:
    cluster.start(4, 5)
    cluster.look(2)
    target = cluster.partition("t", cluster.moving()[0]).adding_replicas[0]
    stuck = [each.index for each in cluster.image.topics.reassigning() if target in each.adding_replicas]
    cluster.kill(target)
    cluster.look(int(ABSENT / INTERVAL) + 2)
    assert cluster.controller.balancer.taken_back == len(stuck)
    cluster.come_to_rest()
    assert target not in cluster.replicas()
    assert len(cluster.replicas()) == 4
    cluster.check()


def test_the_limit_is_there_as_long_as_the_move(cluster: BalancedCluster) -> None:
    cluster.look(2)
    cluster.drain(3)
    cluster.look()
    first, second = cluster.moving()
    assert cluster.partition("t", first).balancer_rate == RATE
    assert cluster.reassign("t", second, cluster.partition("t", second).replicas[:2]).error_code == ErrorCode.NONE
    assert cluster.partition("t", second).balancer_rate == 0  # it is the operator's move now
    cluster.copy()
    assert cluster.partition("t", first).balancer_rate == 0


def test_a_request_changes_the_limit_and_the_number_of_moves(cluster: BalancedCluster) -> None:
    cluster.configure(ResourceType.BROKER, "", "barnabas.balancer.throttled.rate", "123")
    cluster.configure(ResourceType.BROKER, "", "barnabas.balancer.concurrent.moves", "1")
    cluster.look(2)
    cluster.drain(3)
    cluster.look()
    [only] = cluster.moving()
    assert cluster.partition("t", only).balancer_rate == 123


def test_a_partition_is_copied_faster_than_it_is_written() -> None:
    cluster = BalancedCluster(1, 2, 3, at_once=1)
    cluster.create("t", *([1, 2], [2, 3], [3, 1]) * 4)
    cluster.written = RATE
    cluster.look(2)
    cluster.drain(3)
    cluster.look()
    assert cluster.partition("t", cluster.moving()[0]).balancer_rate == 2 * RATE


def test_without_a_leader_a_partition_stays_and_holds_up_nothing(cluster: BalancedCluster) -> None:
    cluster.create("single", [1])
    cluster.start(4)
    cluster.come_to_rest()
    cluster.kill(*cluster.partition("single").replicas)
    cluster.look(int(ABSENT / INTERVAL) + 2)
    cluster.come_to_rest()
    cluster.look()
    (gone,) = cluster.partition("single").replicas
    assert cluster.replicas()[gone] == 1
    assert cluster.why == BALANCED


def test_it_is_off_by_default() -> None:
    cluster = ControllerHarness(session_timeout=SESSION)
    cluster.start(1, 2)
    cluster.create("t", *[[1]] * 10)
    answer = cluster.heartbeat(1)
    assert answer.load_from == NOTHING_WANTED
    assert cluster.controller.balancer.next_deadline() == float("inf")


def test_a_topic_that_is_being_restored_neither_moves_nor_holds_up_the_others() -> None:
    cluster = BalancedCluster()
    cluster.start(1, 2, 3, features=WITH_BUCKET)
    cluster.create("t", [1, 2], [2, 3], [3, 1])
    cluster.create("r", [1, 2], remote_storage_enable="true", barnabas_restore_source="c/t")
    cluster.alter_isr("r", 0, 1)
    cluster.drain(1)
    cluster.come_to_rest()
    assert (cluster.replicas()[1], cluster.partition("r", 0).replicas) == (1, (1, 2))
    assert cluster.reassign("r", 0, [2, 3]).error_message == (
        "Topic r is being restored. Finish the restore, or delete the topic."
    )
