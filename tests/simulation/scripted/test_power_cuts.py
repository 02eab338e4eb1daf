"""The services' writes are on disk before they count."""

from unittest.mock import AsyncMock, patch

import pytest
import trio

from barnabas.client import Admin, BrokerError, NewTopic, Producer
from barnabas.client.config_kinds import TOPIC
from barnabas.client.producer.producer import SyncedProducer
from barnabas.protocol.errors import ErrorCode
from barnabas.service.topic_log import CompactedTopic
from tests.simulation.scripted.power_cuts import run_seed
from tests.simulation.scripted.registry.one_registry import play_registry
from tests.simulation.world.anatomy import replicas_of

NEVER = str(2**63 - 1)
_CACHES = {"write.caching": "true"}


@pytest.mark.costly
@pytest.mark.parametrize("seed", [0, 3, 4, *(pytest.param(each, marks=pytest.mark.proof) for each in range(5, 24))])
def test_the_services_of_one_node_outlive_power_cuts(seed):
    run_seed(seed)


@pytest.mark.parametrize("acks", [1, "all"])
def test_with_caching_only_a_producer_that_asks_waits_for_the_disk(acks):
    async def script(cluster, client, nursery):
        await Admin(client).create_topics([NewTopic("t", 1, 1, _CACHES)])
        for kind, synced_to in (SyncedProducer, 1), (Producer, 1), (SyncedProducer, 3):
            async with kind(client, acks=acks, enable_idempotence=False) as producer:
                await producer.send("t", b"x")
                assert replicas_of(cluster.brokers[0]).find("t", 0).log.durable_offset == synced_to

    play_registry(script)


def test_an_only_replica_has_the_marker_on_disk_when_a_commit_returns():
    async def script(cluster, client, nursery):
        await Admin(client).create_topics([NewTopic("t", 1, 1, _CACHES)])
        async with Producer(client, transactional_id="id") as producer:
            with patch.object(cluster.weather, "work", return_value=0.05):
                async with producer.transaction():
                    await producer.send("t", b"x")
                    began = trio.current_time()
            assert replicas_of(cluster.brokers[0]).find("t", 0).log.durable_offset == 2
            assert trio.current_time() - began < 0.4

    play_registry(script)


async def prepared(client, topic):
    await CompactedTopic(topic, 1, 1, {}).prepare(client, synced=True)
    settings = (await Admin(client).describe_configs(TOPIC, [topic]))[topic]
    return next(each.value for each in settings if each.name == "flush.messages")


def test_a_topic_gets_flush_messages_once_the_cluster_allows_it_and_keeps_a_chosen_value():
    create, refusal = Admin.create_topics, {"old": BrokerError(ErrorCode.POLICY_VIOLATION, "old")}

    async def managed(admin, topics):
        return refusal if "flush.messages" in topics[0].configs else await create(admin, topics)

    async def script(cluster, client, nursery):
        assert await prepared(client, "new") == "1"
        for obstacle in (
            patch.object(Admin, "create_topics", managed),
            patch.object(Admin, "alter_configs", AsyncMock(return_value=refusal)),
            patch("barnabas.service.topics.granted_to", AsyncMock(return_value=set())),
        ):
            with obstacle:
                assert await prepared(client, "old") == NEVER
        assert await prepared(client, "old") == "1"
        await Admin(client).alter_configs(TOPIC, {"old": {"flush.messages": "7"}})
        assert await prepared(client, "old") == "7"

    play_registry(script)
