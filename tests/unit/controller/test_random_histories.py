"""Whatever happens in whatever order: the metadata never contradicts itself."""

from __future__ import annotations

import pytest

from barnabas.metadata.records import DIRECTORY_LOST, NO_LEADER, ResourceType
from barnabas.protocol.messages.delete_topics import DeleteTopicsRequest
from barnabas.protocol.messages.elect_leaders import ElectLeadersRequest
from barnabas.protocol.types import TopicIdPartition
from tests.support.nodes.controller_harness import ControllerHarness


class History:
    """Random deeds of brokers and administrators."""

    def __init__(self, seed: int, *, loses_disks: bool = False) -> None:
        self.loses_disks = loses_disks
        self.cluster = ControllerHarness(seed)
        self.random = self.cluster.random
        self.epochs: dict[TopicIdPartition, tuple[int, int]] = {}
        self.cluster.start(1, 2, 3, 4)

    def step(self) -> None:
        deeds = [self.create, self.kill, self.restart, self.shut_down, self.silence, self.fail_over]
        deeds += [self.alter_isr] * 6 + [self.come_back] * 4
        deeds += [self.configure, self.delete, self.elect, self.fence]
        deeds += [self.reassign] * 3
        if self.loses_disks:
            deeds += [self.replace_disk, self.fail_disk] + [self.name_directories] * 4
        self.random.choice(deeds)()
        self.cluster.check()
        self.check_epochs()

    def check_epochs(self) -> None:
        for topic in self.cluster.image.topics:
            for partition in topic:
                epochs = (partition.leader_epoch, partition.partition_epoch)
                before = self.epochs.get(partition.key, (0, 0))
                assert epochs[0] >= before[0]
                assert epochs[1] >= before[1]
                self.epochs[partition.key] = epochs

    def broker(self) -> int:
        return self.random.choice(sorted(self.cluster.image.cluster.brokers))

    def create(self) -> None:
        if len(self.cluster.image.topics) < 5 and all(map(self.cluster.image.cluster.is_active, range(1, 5))):
            name = f"t{len(self.epochs)}"
            replicas = [self.random.sample([1, 2, 3, 4], self.random.choice([1, 3])) for _ in range(3)]
            self.cluster.create(
                name,
                *(ids for ids in replicas if len(ids) == len(replicas[0])),
                min_insync_replicas=self.random.choice("123"),
                unclean_leader_election_enable=self.random.choice(["true", "false", "false"]),
            )

    def delete(self) -> None:
        names = sorted(topic.name for topic in self.cluster.image.topics)
        if names and self.random.random() < 0.3:
            self.cluster.request(DeleteTopicsRequest(topic_names=[self.random.choice(names)]), 5)

    def kill(self) -> None:
        self.cluster.kill(self.broker())

    def fence(self) -> None:
        self.cluster.heartbeat(self.broker(), want_fence=True)

    def come_back(self) -> None:
        self.cluster.heartbeat(self.broker())

    def restart(self) -> None:
        broker_id = self.broker()
        epoch = self.cluster.epoch(broker_id)
        self.cluster.controller.heartbeat_connection_closed(broker_id, epoch, self.cluster.now)
        self.cluster.register(broker_id, previous_broker_epoch=self.random.choice([-1, epoch]))

    def replace_disk(self) -> None:
        """One of two, and sometimes it comes back later with all that was on it."""
        broker_id = self.broker()
        epoch = self.cluster.epoch(broker_id)
        self.cluster.controller.heartbeat_connection_closed(broker_id, epoch, self.cluster.now)
        directories = self.random.sample([bytes([broker_id, number] * 8) for number in (1, 2, 3)], 2)
        self.cluster.register(broker_id, log_dirs=directories, previous_broker_epoch=self.random.choice([-1, epoch]))

    def fail_disk(self) -> None:
        broker = self.cluster.image.cluster.brokers[self.broker()]
        self.cluster.heartbeat(broker.id, offline_log_dirs=broker.directories[:1])

    def name_directories(self) -> None:
        broker = self.cluster.image.cluster.brokers[self.broker()]
        for topic in self.cluster.image.topics:
            for partition in topic:
                if broker.id in partition.replicas:
                    directory_id = self.random.choice([*broker.directories, DIRECTORY_LOST])
                    self.cluster.assign(broker.id, directory_id, (topic.name, partition.index))

    def shut_down(self) -> None:
        self.cluster.heartbeat(self.broker(), want_shut_down=True)

    def silence(self) -> None:
        self.cluster.advance(self.random.choice([0.1, 1.0, 5.0, 10.0, 400.0]))

    def fail_over(self) -> None:
        self.cluster.fail_over()

    def elect(self) -> None:
        self.cluster.request(ElectLeadersRequest(election_type=self.random.choice([0, 1]), topic_partitions=None))

    def configure(self) -> None:
        names = sorted(topic.name for topic in self.cluster.image.topics)
        if self.random.random() < 0.3:
            self.cluster.configure(ResourceType.BROKER, "", "min.insync.replicas", self.random.choice("123"))
        elif names:
            value = self.random.choice(["1", "2", "3", None])
            self.cluster.configure(ResourceType.TOPIC, self.random.choice(names), "min.insync.replicas", value)

    def reassign(self) -> None:
        partitions = [(topic.name, index) for topic in self.cluster.image.topics for index in range(len(topic))]
        if partitions:
            name, index = self.random.choice(sorted(partitions))
            before = self.cluster.partition(name, index)
            target = self.random.choice([None, self.random.sample([1, 2, 3, 4], self.random.randint(1, 4))])
            error = self.cluster.reassign(name, index, target).error_code
            after = self.cluster.partition(name, index)
            if target is None and not error:
                assert set(after.replicas) == set(before.replicas).difference(before.adding_replicas)
            elif not error:
                assert set(after.replicas).difference(after.removing_replicas) == set(target or ())

    def alter_isr(self) -> None:
        led = [partition for topic in self.cluster.image.topics for partition in topic if partition.leader != NO_LEADER]
        if led:
            partition = self.random.choice(sorted(led, key=lambda partition: partition.key))
            others = [broker_id for broker_id in partition.replicas if broker_id != partition.leader]
            isr = [partition.leader, *self.random.sample(others, self.random.randint(0, len(others)))]
            name = self.cluster.image.topics.by_id[partition.topic_id].name
            self.cluster.alter_isr(name, partition.index, *isr)


@pytest.mark.costly
@pytest.mark.long
@pytest.mark.parametrize("loses_disks", [False, True])
@pytest.mark.parametrize("seed", range(25))
def test_the_metadata_never_contradicts_itself(seed: int, loses_disks: bool) -> None:
    history = History(seed, loses_disks=loses_disks)
    for _ in range(100):
        history.step()


@pytest.mark.parametrize("seed", range(25))
def test_once_everybody_is_back_every_partition_is_led(seed: int) -> None:
    history = History(seed)
    for _ in range(60):
        history.step()
    cluster = history.cluster
    for broker_id in sorted(cluster.image.cluster.brokers):
        cluster.kill(broker_id)
        cluster.register(broker_id, previous_broker_epoch=cluster.epoch(broker_id))
    for broker_id in sorted(cluster.image.cluster.brokers):
        cluster.heartbeat(broker_id)
    cluster.check()
    assert list(cluster.image.topics.without_leader()) == []
