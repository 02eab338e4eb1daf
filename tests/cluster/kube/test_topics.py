"""KafkaTopic resources against a real cluster."""

import math
from functools import partial
from unittest.mock import AsyncMock

import pytest

from barnabas.client.admin import BROKER, TOPIC, NewTopic
from barnabas.client.errors import TimedOut
from barnabas.kube.api.objects import EVENT
from barnabas.kube.entities import batches
from barnabas.kube.topics.reconciler import Topics
from barnabas.testing import kafka
from tests.support.kube.entities import resource, shop, verdict, world_of

pytestmark = pytest.mark.cluster
topic = partial(resource, "KafkaTopic")


@pytest.fixture(scope="module")
def running():
    with kafka() as started:
        yield started


@pytest.fixture
async def world(running, monkeypatch):
    async with world_of(running, monkeypatch, Topics) as made:
        yield made


async def settings(world, name):
    values = (await world.admin.describe_configs(TOPIC, [name]))[name]
    return {each.name: each.value for each in values if each.source == "topic"}


async def sizes(world):
    return {each.name: len(each.partitions) for each in await world.admin.list_topics()}


async def test_a_topic_grows_but_never_shrinks(world):
    item = await world.put(topic("grows", topicName="Grows_1", partitions=2, config={"preallocate": False}))
    assert await settings(world, "Grows_1") == {"preallocate": "false"}
    await world.change(item, partitions=3)
    await world.change(item, "NotSupported: the topic has 3 partitions", partitions=1, config={"retention.ms": 1e9})
    assert (await settings(world, "Grows_1"))["retention.ms"] == "1000000000"
    assert (await sizes(world))["Grows_1"] == 3
    await world.change(item, "2 replicas need as many brokers", partitions=3, replicas=2)
    await world.change(item, "cannot be renamed", topicName="other")


async def test_one_survey_finds_all_drift_and_batches_undo_it(world, monkeypatch):
    config = {"min.cleanable.dirty.ratio": 1, "cleanup.policy": "compact, delete"}
    names = [f"drift-{number}" for number in range(12)]
    items = [await world.put(topic(name, config=config)) for name in names]
    await world.look(*items)
    before, throttle = await settings(world, names[0]), {"leader.replication.throttled.replicas": "*"}
    drift = {"retention.ms": "5", "cleanup.policy": "delete", **throttle}
    await world.admin.alter_configs(TOPIC, dict.fromkeys(names, drift))
    monkeypatch.setattr(world.admin, "alter_configs", alter := AsyncMock(wraps=world.admin.alter_configs))
    await world.look(items[0])
    assert [await settings(world, name) for name in names] == [before | throttle] * 12
    assert alter.call_count <= 4

    await world.look(*items)
    monkeypatch.setattr(batches, "SURVEY_SECONDS", math.inf)
    monkeypatch.setattr(world.admin, "describe_topics", describe := AsyncMock(wraps=world.admin.describe_topics))
    world.api.requests.clear()
    await world.look(*items)
    assert (world.api.writes, describe.call_count) == ([], 0)


async def test_bad_topics_do_not_fail_their_batch(world):
    cases = [
        ("Reconciled", topic("first")),
        ("KafkaError", topic("huge", partitions=2**31 - 1)),
        ("no.such", topic("unknown", config={"no.such": 1})),
        ("longer than", topic("long", config={"retention.ms": "1" * 40000})),
        ("the cluster itself", topic("offsets", topicName="__consumer_offsets")),
        ("NamespaceNotAllowed", topic("strange", "stranger")),
        ("begin with team-a.", topic("team-b.orders", "team-a")),
        ("for services", topic("schemas", "guest", topicName="_schemas")),
        ("Reconciled", topic("team-a.orders", "team-a")),
    ]
    before = await sizes(world)
    for _, item in cases:
        world.api.put(item)
    for text, item in cases:
        assert text in verdict(await world.shows(item, ":"))
    assert (await sizes(world)).keys() - before.keys() == {"first", "team-a.orders"}


async def test_a_topic_has_one_owner_even_if_the_cache_lags(world):
    world.api.watch_delay = 0.1
    rivals = [world.api.put(topic(f"rival-{n}", topicName="contested", partitions=n)) for n in (1, 2)]
    owner, loser = sorted([await world.shows(each, ":") for each in rivals], key=verdict)
    assert verdict(loser).startswith("ResourceConflict: contested belongs to the KafkaTopic default/rival-")
    await world.change(loser, "ResourceConflict", deletionPolicy="Delete")
    await world.delete(loser)
    assert (await sizes(world))["contested"] == owner["spec"]["partitions"]
    heir = await world.put(topic("contested", "guest"), "ResourceConflict")
    await world.delete(owner)
    assert (await world.shows(heir))["status"]["topicId"] == owner["status"]["topicId"]


async def test_a_namespace_that_is_no_longer_allowed_loses_its_topic(world, running):
    guest = await world.put(topic("lent", "guest", deletionPolicy="Delete"))
    world.api.put(shop(running.bootstrap, allowedNamespaces=[]))
    await world.shows(guest, "NamespaceNotAllowed")
    await world.put(topic("lent"))
    await world.delete(guest)
    assert "lent" in await sizes(world)


async def test_only_a_resource_that_asks_for_it_deletes_its_topic(world):
    await world.admin.create_topics([NewTopic("unmanaged")])
    unmanaged = topic("unmanaged", partitions=2, deletionPolicy="Delete")
    unmanaged["metadata"]["annotations"] = {"strimzi.io/managed": "false"}
    for item in topic("stays"), topic("goes", deletionPolicy="Delete"), unmanaged:
        await world.delete(await world.put(item, ":"))
    assert list(map((await sizes(world)).get, ["stays", "goes", "unmanaged"])) == [1, None, 1]


FOREVER = {"retention.ms": "-1"}


async def test_a_takeover_that_would_delete_records_waits_until_the_resource_keeps_them(world):
    await world.admin.create_topics([NewTopic("ledger", 1, 1, FOREVER)])
    refusal = "NotSupported: taking over the topic would delete records, because retention.ms goes from -1 to "
    item = await world.put(topic("ledger", partitions=2), f"{refusal}604800000")
    await world.look(item)
    await world.change(item, "KafkaError", config=FOREVER | {"no.such": 1}, partitions=1)
    await world.change(item, f"{refusal}1000", config={"retention.ms": 1000, "no.such": None}, partitions=2)
    assert (await settings(world, "ledger"), (await sizes(world))["ledger"]) == (FOREVER, 1)
    await world.change(item, config=FOREVER)
    await world.change(item, config={"retention.ms": 1000})
    assert (await settings(world, "ledger"), (await sizes(world))["ledger"]) == ({"retention.ms": "1000"}, 2)


async def test_a_refused_resource_does_not_delete_the_topic(world):
    await world.admin.create_topics([NewTopic("spared", 1, 1, FOREVER)])
    await world.delete(await world.put(topic("spared", deletionPolicy="Delete"), "would delete records"))
    assert "spared" in await sizes(world)


async def test_a_takeover_compares_an_omitted_setting_with_the_brokers_default(world):
    month = {"retention.ms": str(30 * 86_400_000)}
    await world.admin.create_topics([NewTopic("month", 1, 1, month)])
    item = await world.put(topic("month"), "would delete records")
    await world.admin.alter_configs(BROKER, {"": {"log.retention.ms": "-1"}})
    await world.look(item)
    await world.shows(item)
    assert await settings(world, "month") == {}
    await world.admin.alter_configs(BROKER, {"": {"log.retention.ms": None}})


async def test_a_deleted_topic_comes_back_with_a_warning(world):
    item = await world.put(topic("lost"))
    await world.admin.delete_topics(["lost"])
    await world.look(item)
    assert "lost" in await sizes(world)
    assert "Replaced" in [each["reason"] for each in world.api.list(EVENT)]


async def test_a_silent_cluster_is_not_asked_for_each_topic(world, monkeypatch):
    monkeypatch.setattr(batches, "_REST_SECONDS", math.inf)
    monkeypatch.setattr(world.admin, "describe_topics", describe := AsyncMock(side_effect=TimedOut("silent")))
    for name in "abc":
        await world.put(topic(name), "KafkaUnavailable")
    assert describe.call_count == 1


@pytest.mark.long
async def test_the_number_of_replicas_changes(monkeypatch):
    with kafka(brokers=2) as running:
        async with world_of(running, monkeypatch, Topics) as world:
            item = await world.put(topic("copies", partitions=2, replicas=1))
            await world.change(item, replicas=2, config={"min.insync.replicas": 2})
            assert (await world.admin.describe_topics(["copies"]))["copies"].replication_factor == 2
            await world.change(item, "min.insync.replicas=2", replicas=1)
            await world.change(item, config={"min.insync.replicas": 1})
