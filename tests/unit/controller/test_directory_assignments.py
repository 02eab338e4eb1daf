"""AssignReplicasToDirs, and what becomes of partitions when log directories fail, come back, or are replaced."""

from __future__ import annotations

import pytest

from barnabas.metadata.records import (
    DIRECTORY_LOST,
    DIRECTORY_MIGRATING,
    DIRECTORY_UNASSIGNED,
    NO_LEADER,
    FeatureLevelRecord,
    PartitionChangeRecord,
)
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.assign_replicas_to_dirs import AssignReplicasToDirsRequest
from barnabas.protocol.messages.elect_leaders import ElectLeadersRequest
from barnabas.protocol.messages.unregister_broker import UnregisterBrokerRequest
from tests.support.nodes.controller_harness import ControllerHarness, directory

NEW, OTHER, THIRD = b"n" * 16, b"o" * 16, b"t" * 16


@pytest.fixture
def cluster() -> ControllerHarness:
    harness = ControllerHarness()
    harness.start(1, 2, 3)
    return harness


def start_with(cluster: ControllerHarness, broker_id: int, *directories: bytes, clean: bool = False) -> None:
    """The broker registers with these directories; it does not ask to be unfenced yet."""
    cluster.register(
        broker_id,
        log_dirs=[*directories],
        previous_broker_epoch=cluster.epoch(broker_id) if clean else -1,
    )


def write(cluster: ControllerHarness, *records: object) -> None:
    """These records come into the log, as an earlier release wrote them."""
    first = len(cluster.log.records)
    cluster.log.prepare(records, atomic=True).append()  # type: ignore[arg-type]
    cluster.runtime.replay_committed(list(records), first + len(records) - 1, 1)  # type: ignore[arg-type]


# -- the request ------------------------------------------------------------------------------------------------------


def test_a_replica_is_assigned_to_a_directory(cluster: ControllerHarness) -> None:
    cluster.kill(1)
    cluster.start(1, log_dirs=[NEW, OTHER])
    cluster.create("t", [1, 2], [2, 1])
    assert cluster.partition().directories == (DIRECTORY_MIGRATING, directory(2))
    assert cluster.assign(1, OTHER, ("t", 0), ("t", 1)) == [0, 0]
    assert cluster.partition().directories == (OTHER, directory(2))
    assert cluster.partition("t", 1).directories == (directory(2), OTHER)
    assert (cluster.partition().leader_epoch, cluster.partition().partition_epoch) == (0, 1)
    cluster.check()


def test_what_is_known_is_not_written_again(cluster: ControllerHarness) -> None:
    cluster.create("t", [1, 2])
    before = len(cluster.log.records)
    assert cluster.assign(1, directory(1), ("t", 0)) == [0]
    assert len(cluster.log.records) == before


def test_each_partition_has_its_own_error(cluster: ControllerHarness) -> None:
    cluster.create("t", [1, 2], [2, 3])
    topic = AssignReplicasToDirsRequest.TopicData
    partition = AssignReplicasToDirsRequest.PartitionData
    asked = AssignReplicasToDirsRequest.DirectoryData(
        id=directory(1),
        topics=[
            topic(topic_id=cluster.topic().id, partitions=[partition(partition_index=index) for index in (0, 1, 7)]),
            topic(topic_id=b"?" * 16, partitions=[partition(partition_index=0)]),
        ],
    )
    request = AssignReplicasToDirsRequest(broker_id=1, broker_epoch=cluster.epoch(1), directories=[asked])
    answered = cluster.request(request).directories[0]
    assert answered.id == directory(1)
    assert [each.topic_id for each in answered.topics] == [cluster.topic().id, b"?" * 16]
    assert [(each.partition_index, each.error_code) for each in answered.topics[0].partitions] == [
        (0, ErrorCode.NONE),
        (1, ErrorCode.NOT_LEADER_OR_FOLLOWER),
        (7, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    ]
    assert [each.error_code for each in answered.topics[1].partitions] == [ErrorCode.UNKNOWN_TOPIC_ID]


@pytest.mark.parametrize(("broker_id", "epoch"), [(1, 99), (9, 1)])
def test_another_incarnation_is_refused(cluster: ControllerHarness, broker_id: int, epoch: int) -> None:
    with pytest.raises(WireError) as raised:
        cluster.request(AssignReplicasToDirsRequest(broker_id=broker_id, broker_epoch=epoch))
    assert raised.value.code == ErrorCode.STALE_BROKER_EPOCH


@pytest.mark.parametrize("unknown", [OTHER, DIRECTORY_LOST])
def test_a_replica_in_a_directory_that_does_not_work_is_led_by_others(
    cluster: ControllerHarness, unknown: bytes
) -> None:
    cluster.create("t", [1, 2])
    assert cluster.assign(1, unknown, ("t", 0)) == [0]
    assert (cluster.partition().leader, cluster.partition().isr) == (2, (2,))
    assert cluster.partition().directory(1) == DIRECTORY_LOST
    cluster.check()


@pytest.mark.parametrize("unnamed", [DIRECTORY_UNASSIGNED, DIRECTORY_MIGRATING])
def test_a_replica_without_a_directory_goes_on(cluster: ControllerHarness, unnamed: bytes) -> None:
    cluster.create("t", [1, 2])
    cluster.assign(1, unnamed, ("t", 0))
    assert (cluster.partition().leader, cluster.partition().directory(1)) == (1, unnamed)


def test_a_partition_that_is_named_twice_goes_where_it_is_named_last(cluster: ControllerHarness) -> None:
    cluster.kill(1)
    cluster.start(1, log_dirs=[NEW, OTHER])
    cluster.create("t", [1, 2])
    topics = [
        AssignReplicasToDirsRequest.TopicData(
            topic_id=cluster.topic().id, partitions=[AssignReplicasToDirsRequest.PartitionData(partition_index=0)]
        )
    ]
    directories = [AssignReplicasToDirsRequest.DirectoryData(id=id_, topics=topics) for id_ in (THIRD, OTHER)]
    cluster.request(AssignReplicasToDirsRequest(broker_id=1, broker_epoch=cluster.epoch(1), directories=directories))
    assert (cluster.partition().directory(1), cluster.partition().isr) == (OTHER, (2,))
    cluster.check()


# -- replaced disks ---------------------------------------------------------------------------------------------------


def test_replicas_on_new_disks_lead_before_and_after_their_directories_are_assigned(
    cluster: ControllerHarness,
) -> None:
    """The disks of two of three brokers are replaced, each in sync before the next; then the third stops."""
    cluster.create("t", [1, 2, 3], min_insync_replicas="2")
    for broker_id in (2, 3):
        cluster.kill(broker_id)
        cluster.start(broker_id, log_dirs=[bytes([broker_id]) * 16])
        cluster.alter_isr("t", 0, 1, 2, 3)
    assert cluster.partition().directories == (directory(1), b"\2" * 16, b"\3" * 16)
    cluster.stop(1)
    assert cluster.partition().leader == 2
    cluster.kill(2)
    assert cluster.partition().leader == 3
    cluster.check()


def test_a_broker_with_several_disks_names_them_later(cluster: ControllerHarness) -> None:
    cluster.create("t", [1, 2])
    cluster.kill(2)
    cluster.start(2, log_dirs=[NEW, OTHER])
    cluster.alter_isr("t", 0, 1, 2)
    assert cluster.partition().directory(2) == DIRECTORY_MIGRATING
    cluster.kill(1)
    assert cluster.partition().leader == 2
    cluster.assign(2, OTHER, ("t", 0))
    assert (cluster.partition().leader, cluster.partition().directory(2)) == (2, OTHER)


@pytest.mark.parametrize("elr", [True, False])
@pytest.mark.parametrize("clean", [True, False])
def test_an_empty_replica_is_never_elected_for_what_the_replaced_disk_held(
    cluster: ControllerHarness, elr: bool, clean: bool
) -> None:
    if not elr:
        write(cluster, FeatureLevelRecord(name="eligible.leader.replicas.version", feature_level=0))
    cluster.create("t", [1])
    cluster.produce("t")
    cluster.kill(1)
    start_with(cluster, 1, NEW, clean=clean)
    assert cluster.partition().directory(1) == DIRECTORY_LOST
    cluster.assign(1, DIRECTORY_LOST, ("t", 0))
    partition = cluster.partition()
    assert (partition.isr, partition.elr, partition.last_known_elr) == ((), (), ())
    cluster.heartbeat(1)
    assert cluster.partition().leader == NO_LEADER
    cluster.assign(1, NEW, ("t", 0))
    cluster.fail_over()
    cluster.heartbeat(1)
    assert cluster.partition().leader == NO_LEADER
    cluster.request(ElectLeadersRequest(election_type=1, topic_partitions=None))
    assert (cluster.partition().leader, cluster.partition().leader_recovery_state) == (1, 1)


@pytest.mark.parametrize(("emptied", "leader"), [(1, 2), (2, 1), (3, 1)])
def test_a_running_broker_that_empties_its_replica_begins_a_leader_epoch(cluster, emptied, leader):
    cluster.create("t", [1, 2, 3])
    cluster.alter_isr("t", 0, 1, 2)
    epoch = cluster.partition().leader_epoch
    cluster.assign(emptied, DIRECTORY_LOST, ("t", 0))
    found = cluster.partition()
    assert (found.leader, found.leader_epoch, set(found.isr)) == (leader, epoch + 1, {1, 2} - {emptied})
    cluster.check()


@pytest.mark.parametrize(
    ("emptied", "back", "asker", "fields", "error"),
    [
        ((1, 2), (1, 2), 1, {}, ErrorCode.NONE),
        ((1, 2), (1, 2), 2, {}, ErrorCode.NONE),
        ((1, 2), (1, 2), 3, {}, ErrorCode.INELIGIBLE_REPLICA),
        ((1, 2), (1,), 2, {}, ErrorCode.INELIGIBLE_REPLICA),
        ((1, 2), (1, 2), 2, {"leader_epoch": 0}, ErrorCode.FENCED_LEADER_EPOCH),
        ((1, 2), (1, 2), 2, {"partition_epoch": 0}, ErrorCode.INVALID_UPDATE_VERSION),
        ((1,), (1,), 1, {}, ErrorCode.NONE),
    ],
)
def test_a_replica_may_ask_to_lead_a_partition_without_an_isr(cluster, emptied, back, asker, fields, error):
    cluster.create("t", [1, 2], min_insync_replicas="2")
    for broker_id in 1, 2:
        cluster.kill(broker_id)
    for broker_id in emptied:
        start_with(cluster, broker_id, disk := bytes([broker_id]) * 16)
        cluster.assign(broker_id, DIRECTORY_LOST, ("t", 0))
        cluster.assign(broker_id, disk, ("t", 0))
    for broker_id in back:
        cluster.heartbeat(broker_id)
    before = cluster.partition()
    assert (before.leader, before.isr) == (NO_LEADER, ())
    assert cluster.alter_isr("t", 0, asker, broker_id=asker, leader_recovery_state=1, **fields).error_code == error
    found = cluster.partition()
    if error:
        assert found == before
    else:
        assert (found.leader, found.isr, found.leader_epoch) == (asker, (asker,), before.leader_epoch + 1)
    cluster.check()


def test_an_unclean_election_takes_an_empty_replica_only_if_there_is_no_other(cluster: ControllerHarness) -> None:
    """All brokers crash, and the disk of the last leader, which is preferred too, is replaced."""
    cluster.create("t", [1, 2, 3], min_insync_replicas="2")
    for broker_id in (2, 3, 1):
        cluster.kill(broker_id)
    start_with(cluster, 1, NEW)
    cluster.assign(1, DIRECTORY_LOST, ("t", 0))
    cluster.assign(1, NEW, ("t", 0))
    assert cluster.partition().emptied == (1,)
    cluster.heartbeat(1)
    cluster.start(2, 3)
    assert cluster.partition().leader == NO_LEADER
    cluster.request(ElectLeadersRequest(election_type=1, topic_partitions=None))
    assert (cluster.partition().leader, cluster.partition().emptied) == (2, (1,))
    cluster.alter_isr("t", 0, 2, leader_recovery_state=0)
    cluster.alter_isr("t", 0, 2, 1)
    assert cluster.partition().emptied == ()
    cluster.check()


@pytest.mark.parametrize("assigned_first", [True, False])
def test_the_last_copy_leads_again_when_its_directory_comes_back(
    cluster: ControllerHarness, assigned_first: bool
) -> None:
    cluster.kill(1)
    cluster.start(1, log_dirs=[NEW, OTHER])
    cluster.create("t", [1])
    cluster.assign(1, NEW, ("t", 0))
    cluster.heartbeat(1, offline_log_dirs=[NEW])
    assert cluster.partition().leader == NO_LEADER
    cluster.kill(1)
    cluster.start(1, log_dirs=[OTHER])
    assert cluster.partition().leader == NO_LEADER
    cluster.kill(1)
    start_with(cluster, 1, NEW, OTHER)
    assert cluster.partition().leader == NO_LEADER
    for step in (0, 1) if assigned_first else (1, 0):
        if step:
            cluster.heartbeat(1)
        else:
            cluster.assign(1, NEW, ("t", 0))
    assert (cluster.partition().leader, cluster.partition().isr) == (1, (1,))
    cluster.check()


def test_one_of_several_disks_is_replaced(cluster: ControllerHarness) -> None:
    """What was on the other one is led again; what was on this one is gone. One replica's directory is not known."""
    cluster.kill(1)
    cluster.start(1, log_dirs=[NEW, OTHER])
    cluster.create("t", [1], [1], [1], [1])
    cluster.produce("t")
    cluster.assign(1, NEW, ("t", 0))
    cluster.assign(1, OTHER, ("t", 1))
    cluster.kill(1)
    start_with(cluster, 1, NEW, THIRD)
    lost = [partition.directory(1) == DIRECTORY_LOST for partition in cluster.topic()]
    assert lost == [False, True, True, True]
    cluster.assign(1, DIRECTORY_LOST, ("t", 1), ("t", 3))  # no directory has these
    cluster.assign(1, THIRD, ("t", 1), ("t", 3))
    cluster.assign(1, NEW, ("t", 2))
    cluster.heartbeat(1)
    assert [partition.leader for partition in cluster.topic()] == [1, NO_LEADER, 1, NO_LEADER]
    cluster.check()


def test_a_directory_that_is_configured_no_more_counts_as_replaced_after_a_clean_stop(
    cluster: ControllerHarness,
) -> None:
    cluster.kill(1)
    cluster.start(1, log_dirs=[NEW, OTHER])
    cluster.create("t", [1, 2, 3], min_insync_replicas="3")
    cluster.assign(1, OTHER, ("t", 0))
    cluster.stop(1)
    start_with(cluster, 1, NEW, clean=True)
    cluster.kill(2, 3)
    cluster.heartbeat(1)
    assert (cluster.partition().leader, cluster.partition().directory(1)) == (NO_LEADER, DIRECTORY_LOST)
    cluster.assign(1, DIRECTORY_LOST, ("t", 0))
    cluster.assign(1, NEW, ("t", 0))
    assert cluster.partition().leader == NO_LEADER
    assert cluster.partition().elr == (2, 3)
    cluster.start(3, previous_broker_epoch=cluster.epoch(3))
    assert cluster.partition().leader == 3
    cluster.check()


def test_a_replica_whose_directory_failed_does_not_come_back_into_the_isr(cluster: ControllerHarness) -> None:
    """Its leader may think for a while that it is in sync."""
    cluster.kill(2)
    cluster.start(2, log_dirs=[NEW, OTHER])
    cluster.create("t", [1, 2])
    cluster.assign(2, NEW, ("t", 0))
    cluster.heartbeat(2, offline_log_dirs=[NEW])
    assert cluster.partition().isr == (1,)
    assert cluster.alter_isr("t", 0, 1, 2).error_code == ErrorCode.INELIGIBLE_REPLICA
    cluster.kill(2)
    cluster.start(2, log_dirs=[NEW, OTHER])
    assert cluster.alter_isr("t", 0, 1, 2).error_code == ErrorCode.INELIGIBLE_REPLICA
    cluster.assign(2, NEW, ("t", 0))
    assert cluster.alter_isr("t", 0, 1, 2).isr == [1, 2]


def test_what_may_have_been_in_a_failed_directory_is_led_by_others_until_the_broker_names_it(
    cluster: ControllerHarness,
) -> None:
    cluster.kill(1)
    cluster.start(1, log_dirs=[NEW, OTHER])
    cluster.create("t", [1, 2])
    cluster.create("u", [1])
    cluster.heartbeat(1, offline_log_dirs=[NEW])
    assert (cluster.partition("t").leader, cluster.partition("u").leader) == (2, NO_LEADER)
    cluster.assign(1, OTHER, ("t", 0), ("u", 0))
    assert (cluster.partition("t").leader, cluster.partition("u").leader) == (2, 1)
    cluster.check()


def test_a_running_broker_that_registers_again_without_a_directory_has_lost_it(cluster: ControllerHarness) -> None:
    cluster.kill(1)
    cluster.start(1, log_dirs=[NEW, OTHER], incarnation_id=bytes(16))
    cluster.create("t", [1, 2], [1, 2])
    cluster.assign(1, NEW, ("t", 0))
    cluster.assign(1, OTHER, ("t", 1))
    cluster.register(1, log_dirs=[OTHER], incarnation_id=bytes(16))
    assert [partition.leader for partition in cluster.topic()] == [2, 1]


def test_replicas_in_a_directory_that_works_again_may_lack_their_latest_records(cluster: ControllerHarness) -> None:
    """The last leader leads again, and nobody counts on the others, as after a crash."""
    cluster.kill(1)
    cluster.start(1, log_dirs=[NEW, OTHER], incarnation_id=bytes(16))
    cluster.create("alone", [1])
    cluster.create("t", [2, 1, 3], [1, 2, 3], min_insync_replicas="3")
    cluster.assign(1, NEW, ("alone", 0), ("t", 0))
    cluster.assign(1, OTHER, ("t", 1))
    cluster.heartbeat(1, offline_log_dirs=[NEW])
    cluster.heartbeat(1, offline_log_dirs=[NEW], cordoned_log_dirs=[OTHER])
    assert [partition.elr for partition in (cluster.partition("alone"), *cluster.topic())] == [(1,), (1,), ()]
    epoch = cluster.epoch(1)
    assert cluster.register(1, log_dirs=[NEW, OTHER], incarnation_id=bytes(16)) == epoch
    broker = cluster.image.cluster.broker(1)
    assert broker is not None
    assert (broker.fenced, broker.cordoned) == (False, (OTHER,))
    partitions = [cluster.partition("alone"), *cluster.topic()]
    assert [(partition.elr, partition.leader) for partition in partitions] == [((), NO_LEADER), ((), 2), ((), 1)]
    assert [partition.leader_epoch for partition in cluster.topic()] == [1, 0], "its leader forgets how far it was"
    cluster.assign(1, NEW, ("alone", 0), ("t", 0))
    assert cluster.partition("alone").leader == 1
    assert cluster.alter_isr("t", 0, 2, 3, 1).isr == [2, 3, 1]
    cluster.check()


def test_a_broker_that_was_unregistered_leads_what_it_still_holds(cluster: ControllerHarness) -> None:
    cluster.create("t", [1])
    cluster.request(UnregisterBrokerRequest(broker_id=1))
    cluster.register(1)
    cluster.heartbeat(1)
    assert (cluster.partition().leader, cluster.partition().directory(1)) == (1, directory(1))


# -- metadata of the first release, which never learned where replicas went -------------------------------------------


def test_old_metadata_with_wrong_directories_are_put_right(cluster: ControllerHarness) -> None:
    """Two disks were replaced under the first release, and the third broker was stopped: nobody could lead."""
    cluster.create("t", [1, 2, 3], min_insync_replicas="2")
    topic_id = cluster.topic().id
    for broker_id in (2, 3):
        cluster.kill(broker_id)
        cluster.start(broker_id, log_dirs=[bytes([broker_id]) * 16])
        cluster.alter_isr("t", 0, 1, 2, 3)
    old = tuple(map(directory, (1, 2, 3)))
    write(
        cluster,
        PartitionChangeRecord(partition_id=0, topic_id=topic_id, isr=(2, 3), leader=NO_LEADER, directories=old),
    )
    cluster.fail_over()
    for broker_id in (1, 2, 3):
        cluster.heartbeat(broker_id)
    cluster.stop(2)
    cluster.register(2, log_dirs=[b"\2" * 16], previous_broker_epoch=cluster.epoch(2))
    cluster.assign(2, b"\2" * 16, ("t", 0))
    cluster.heartbeat(2)
    assert cluster.partition().leader in (2, 3)
    assert cluster.partition().directory(2) == b"\2" * 16
    cluster.check()


def test_an_old_cluster_survives_its_first_restart(cluster: ControllerHarness) -> None:
    """The controllers are new, the brokers with replaced disks have not started anew yet, and the third one stops."""
    cluster.create("t", [1, 2, 3], min_insync_replicas="1")
    old = cluster.partition().directories
    cluster.kill(2, 3)
    for broker_id in (2, 3):
        cluster.start(broker_id, log_dirs=[bytes([broker_id]) * 16])
    cluster.alter_isr("t", 0, 1, 2, 3)
    write(cluster, PartitionChangeRecord(partition_id=0, topic_id=cluster.topic().id, directories=old))
    cluster.stop(1)
    assert cluster.partition().leader == 2


def test_partitions_without_any_directories_get_them(cluster: ControllerHarness) -> None:
    cluster.create("t", [1, 2])
    write(cluster, PartitionChangeRecord(partition_id=0, topic_id=cluster.topic().id, directories=()))
    assert cluster.partition().directory(1) is None
    cluster.assign(2, directory(2), ("t", 0))
    assert cluster.partition().directories == (DIRECTORY_MIGRATING, directory(2))
    cluster.check()
