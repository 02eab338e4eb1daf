"""The controller's rules for mirror links."""

import pytest

from barnabas.metadata.features import supported_features
from barnabas.metadata.mirror_records import MirrorState, StopReason
from barnabas.metadata.mirrors import KNOWS_LINKS
from barnabas.operations.metadata_backup.archive import losses
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_mirror_link import AlterMirrorLinkRequest as Link
from barnabas.protocol.messages.alter_mirror_partitions import AlterMirrorPartitionsRequest as Report
from barnabas.protocol.messages.alter_mirror_topics import AlterMirrorTopicsRequest as Order
from barnabas.protocol.messages.broker_registration import BrokerRegistrationRequest
from barnabas.protocol.messages.update_mirror_link import UpdateMirrorLinkRequest as Update
from barnabas.protocol.mirror_actions import LinkAction, TopicAction
from tests.support.nodes.controller_harness import ControllerHarness

FEATURES = [
    BrokerRegistrationRequest.Feature(name=name, min_supported_version=low, max_supported_version=high)
    for name, (low, high) in {**supported_features(), KNOWS_LINKS: (0, 1)}.items()
]
SECRET = [Link.Setting(name="sasl_password", secret=b'"hush"')]
ORIGINAL = b"the original's id"[:16]


@pytest.fixture
def cluster():
    harness = ControllerHarness()
    harness.start(1, 2, features=FEATURES)
    harness.request(Link(link="old", bootstrap_servers="kafka:9092", settings=SECRET))
    assert follow(harness) == ErrorCode.NONE
    return harness


def follow(cluster, name="t", partitions=2, source=ORIGINAL):
    topic = Update.Topic(name=name, source_topic_id=source, partitions=partitions)
    link_id = cluster.image.mirrors.links["old"].link_id
    return cluster.request(Update(link="old", link_id=link_id, topics=[topic])).topics[0].error_code


def order(cluster, action, offsets=(), name="t", **fields):
    partitions = [Order.Partition(partition_index=index, offset=offset) for index, offset in offsets]
    topic = Order.Topic(name=name, topic_id=cluster.topic(name).id, partitions=partitions)
    cluster.request(Order(action=action, link="old", topics=[topic], **fields))


def report(cluster, index, **fields):
    partition, topic_id = cluster.partition("t", index), cluster.topic().id
    known = {
        "leader_epoch": partition.leader_epoch,
        "version": cluster.image.mirrors.partition(topic_id, index).version,
    }
    reported = Report.Partition(topic_id=topic_id, partition_index=index, **known | fields)
    return cluster.request(Report(broker_id=partition.leader, partitions=[reported])).partitions[0].error_code


def state(cluster, name="t"):
    return cluster.image.mirrors.topics[cluster.topic(name).id].state


def test_credentials_never_go_to_another_address(cluster):
    cluster.request(Link(action=LinkAction.ALTER, link="old", throttle=5))
    assert cluster.image.mirrors.links["old"].source == (("sasl_password", '"hush"'),)
    assert "hush" not in repr(cluster.image.mirrors) + repr(Link(settings=SECRET))
    cluster.request(Link(action=LinkAction.ALTER, link="old", bootstrap_servers="elsewhere:9092"))
    assert cluster.image.mirrors.links["old"].source == ()


def test_a_late_follower_changes_only_what_is_still_copied(cluster):
    cluster.create("own", [1])
    assert follow(cluster, "own") == ErrorCode.TOPIC_ALREADY_EXISTS
    assert follow(cluster, "__consumer_offsets") == ErrorCode.INVALID_TOPIC_EXCEPTION
    assert follow(cluster, partitions=3, source=bytes(range(16))) == ErrorCode.INCONSISTENT_TOPIC_ID
    order(cluster, TopicAction.FAIL_OVER)
    assert follow(cluster, partitions=3) == ErrorCode.NONE
    assert (len(cluster.topic()), len(cluster.topic("own"))) == (2, 1)


def test_a_topic_is_writable_with_its_last_seal(cluster):
    before = cluster.image
    assert report(cluster, 0, end_offset=5, sealed=True) == ErrorCode.INVALID_REQUEST
    order(cluster, TopicAction.PROMOTE)
    assert report(cluster, 0, end_offset=5, sealed=True) == ErrorCode.NONE
    assert report(cluster, 1, end_offset=9) == ErrorCode.NONE
    cluster.fail_over()
    assert state(cluster) == MirrorState.PROMOTING
    assert report(cluster, 1, end_offset=9, sealed=True) == ErrorCode.NONE
    assert state(cluster) == MirrorState.WRITABLE
    assert "mirrored topics that become read-only again, until `barnabas mirror failover`: t" in losses(
        before, cluster.image
    )


def test_only_the_current_leader_reports_on_the_current_record(cluster):
    assert report(cluster, 0, leader_epoch=7) == ErrorCode.FENCED_LEADER_EPOCH
    assert report(cluster, 0) == ErrorCode.NONE
    assert report(cluster, 0, version=0) == ErrorCode.INVALID_UPDATE_VERSION


def test_a_topic_that_came_meanwhile_stops_a_promotion_and_joins_a_failover(cluster):
    follow(cluster, "newer")
    with pytest.raises(WireError, match="has just begun to copy newer"):
        order(cluster, TopicAction.PROMOTE, closes_link=True)
    assert not cluster.image.mirrors.links["old"].is_closing
    order(cluster, TopicAction.FAIL_OVER, closes_link=True)
    assert state(cluster) == state(cluster, "newer") == MirrorState.FAILING_OVER
    with pytest.raises(WireError, match="no longer follows"):
        follow(cluster, "newest")


def test_recovery_cuts_in_a_new_epoch_and_only_where_the_operator_has_agreed(cluster):
    report(cluster, 0, stop_reason=StopReason.DIVERGED, stop_offset=7)
    with pytest.raises(WireError, match="t-0 has stopped"):
        order(cluster, TopicAction.PROMOTE)
    with pytest.raises(WireError, match="has not stopped at offset 8"):
        order(cluster, TopicAction.RECOVER, [(0, 8)])
    order(cluster, TopicAction.RECOVER, [(0, 7)])
    record = cluster.image.mirrors.partition(cluster.topic().id, 0)
    assert (record.stop_reason, record.cut_offset, record.cut_epoch) == (StopReason.NONE, 7, 1)
    assert cluster.partition().leader_epoch == 1


def test_an_adopted_topic_needs_an_offset_for_each_partition(cluster):
    cluster.create("own", [1], [2])
    with pytest.raises(WireError, match="Each of the 2 partitions"):
        order(cluster, TopicAction.ADOPT, [(0, 3)], "own")
    order(cluster, TopicAction.ADOPT, [(0, 3), (1, 0)], "own")
    assert cluster.image.mirrors.is_read_only(cluster.topic("own").id)
