"""The clients work with the brokers of every release since Kafka 2.1, by the versions that these serve."""

from __future__ import annotations

import pytest
import trio
from trio.testing import MockClock

from barnabas.client import Consumer, Producer
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError
from barnabas.client.network.connection_core import ConnectionCore
from barnabas.protocol import codec
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import WireError
from barnabas.protocol.message import RequestMessage
from barnabas.protocol.messages.alter_partition_reassignments import AlterPartitionReassignmentsRequest
from barnabas.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from barnabas.protocol.messages.create_delegation_token import CreateDelegationTokenRequest
from barnabas.protocol.messages.find_coordinator import FindCoordinatorRequest
from barnabas.protocol.messages.join_group import JoinGroupRequest
from barnabas.protocol.messages.list_config_resources import ListConfigResourcesRequest
from barnabas.protocol.messages.list_groups import ListGroupsRequest
from barnabas.protocol.messages.list_offsets import ListOffsetsRequest
from barnabas.protocol.messages.list_transactions import ListTransactionsRequest
from barnabas.protocol.messages.offset_commit import OffsetCommitRequest
from barnabas.protocol.messages.update_features import UpdateFeaturesRequest
from tests.support.client.fake_brokers import FakeCluster
from tests.support.client.fake_group import FakeGroup
from tests.support.kafka.api_versions import EVERY


@pytest.mark.parametrize("release", EVERY)
async def test_a_group_reads_what_a_producer_wrote_and_goes_on_there(
    nursery: trio.Nursery, release: str, autojump_clock: MockClock
) -> None:
    brokers = FakeCluster(nursery, release=release)
    brokers.create("t", (1, 1))
    group = FakeGroup(brokers)
    await brokers.start()
    async with Cluster(brokers.bootstrap, network=brokers.network, request_timeout=5.0) as cluster:
        async with Producer(cluster) as producer:
            for value in (b"a", b"b"):
                await producer.send("t", value, partition=0)
        async with Consumer(cluster, group="g", topics="t", auto_offset_reset="earliest") as consumer:
            assert [(await anext(consumer)).value for _ in range(2)] == [b"a", b"b"]
        assert group.committed == {("t", 0): 2, ("t", 1): 0}
        async with Producer(cluster) as producer:
            await producer.send("t", b"c", partition=1)
        async with Consumer(cluster, group="g", topics="t") as consumer:
            assert (await anext(consumer)).value == b"c"
    served = EVERY[release]
    assert all(version <= served[message.API_KEY] for _, message, version in brokers.requests)


def core_for(release: str) -> ConnectionCore:
    core = ConnectionCore("me")
    core.set_versions((key, 0, highest) for key, highest in EVERY[release].items())
    return core


def test_a_version_that_is_asked_for_is_no_more_than_a_limit() -> None:
    assert core_for("3.6").send(OffsetCommitRequest(group_id="g"), 9, 0.0)[0].version == 8
    assert core_for("4.2").send(OffsetCommitRequest(group_id="g"), 9, 0.0)[0].version == 9
    assert core_for("2.8").send(FindCoordinatorRequest(coordinator_keys=["g"]), None, 0.0)[0].version == 3


@pytest.mark.parametrize(
    ("release", "message"),
    [
        ("3.2", CreateDelegationTokenRequest(owner_principal_type=None, owner_principal_name=None)),
        ("3.2", UpdateFeaturesRequest(feature_updates=[UpdateFeaturesRequest.FeatureUpdateKey(upgrade_type=2)])),
        ("3.7", ListTransactionsRequest()),
        ("4.0", AlterPartitionReassignmentsRequest()),
        ("4.0", ListConfigResourcesRequest(resource_types=[16])),
        ("3.9", ConsumerGroupHeartbeatRequest()),
    ],
)
def test_what_an_old_broker_understands_is_sent(release: str, message: RequestMessage) -> None:
    assert core_for(release).send(message, None, 0.0)


def test_a_request_is_the_same_after_it_was_sent_to_an_old_broker() -> None:
    message = FindCoordinatorRequest(coordinator_keys=["g"])
    core_for("2.1").send(message, None, 0.0)
    assert message == FindCoordinatorRequest(coordinator_keys=["g"])
    assert codec.encode(message, 4)


@pytest.mark.parametrize(
    ("release", "message", "since"),
    [
        ("2.2", JoinGroupRequest(group_instance_id="i"), "2.3"),
        ("2.5", ListGroupsRequest(states_filter=["Stable"]), "2.6"),
        ("3.2", CreateDelegationTokenRequest(owner_principal_type="User", owner_principal_name="x"), "3.3"),
        ("3.2", UpdateFeaturesRequest(validate_only=True), "3.3"),
        ("3.7", ListTransactionsRequest(duration_filter=1), "3.8"),
        ("4.0", ListTransactionsRequest(transactional_id_pattern="x"), "4.1"),
        ("4.0", AlterPartitionReassignmentsRequest(allow_replication_factor_change=False), "4.1"),
        ("4.0", ListConfigResourcesRequest(resource_types=[2]), "4.1"),
        ("3.9", ConsumerGroupHeartbeatRequest(subscribed_topic_regex="x"), "4.0"),
        (
            "2.8",
            ListOffsetsRequest(
                topics=[
                    ListOffsetsRequest.ListOffsetsTopic(
                        partitions=[ListOffsetsRequest.ListOffsetsPartition(timestamp=-3)]
                    )
                ]
            ),
            "3.0",
        ),
    ],
)
def test_what_an_old_broker_would_misunderstand_is_refused(release: str, message: object, since: str) -> None:
    core = core_for(release)
    with pytest.raises(WireError, match=f"needs brokers of Kafka {since} or later"):
        core.send(message, None, 0.0)  # type: ignore[arg-type]
    assert core.in_flight == 0


async def test_the_new_protocol_needs_new_brokers(nursery: trio.Nursery, autojump_clock: MockClock) -> None:
    brokers = FakeCluster(nursery, release="3.6")
    brokers.create("t")
    FakeGroup(brokers)
    await brokers.start()
    async with (
        Cluster(brokers.bootstrap, network=brokers.network) as cluster,
        Consumer(cluster, group="g", topics="t", group_protocol="consumer") as consumer,
    ):
        with pytest.raises(BrokerError, match="serves no version of CONSUMER_GROUP_HEARTBEAT"):
            await anext(consumer)
    assert brokers.count(ApiKey.FETCH) == 0
