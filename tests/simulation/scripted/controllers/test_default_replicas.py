"""How many replicas topics get, and how many must be in sync, with no setting and with each setting."""

import pytest
import trio

from barnabas.client.admin import BROKER, TOPIC, Admin
from barnabas.client.admin_types import NewTopic
from barnabas.client.delays.enabling import create_waiting_topic, waiting_topic
from barnabas.controller.state import young_topics
from barnabas.operations.declared.topic_plans import WantedTopic
from barnabas.operations.declared.topics import plan_topics
from barnabas.service.own_topics import witness_of
from barnabas.service.topics import create_if_missing
from tests.simulation.scripted import test_witness
from tests.simulation.scripted.controllers import default_replicas as scripts
from tests.simulation.scripted.controllers.default_replicas import TIMEOUT, create, is_acknowledged, run, start, stop
from tests.simulation.scripted.script import play, until
from tests.simulation.world.releases import PreviousRelease, Release

MINIMUM = "min.insync.replicas"


async def shapes(cluster):
    """Each topic's replicas and minimum, as clients see them."""
    await trio.sleep(1)  # for the brokers to get the metadata
    async with cluster.client("client-0") as client:
        topics = {each.name: each.replication_factor for each in await Admin(client).list_topics()}
        described = await Admin(client).describe_configs(TOPIC, topics)
    return {
        name: (topics[name], next(int(each.value) for each in values if each.name == MINIMUM))
        for name, values in described.items()
    }


async def alter(cluster, kind, name, value):
    async with cluster.client("client-0") as client:
        return (await Admin(client).alter_configs(kind, {name: {MINIMUM: value}}))[name]


@pytest.mark.parametrize("script", [scripts.lost_disk, scripts.early_topics, scripts.only_copy])
def test_acknowledged_records_have_enough_copies(script):
    script(1)


@pytest.mark.parametrize(("brokers", "shape"), [(1, (1, 1)), (2, (2, 1)), (3, (3, 2)), (4, (3, 2))])
def test_all_topics_follow_the_size_of_the_cluster(brokers, shape):
    async def script(cluster):
        await start(*cluster.nodes)
        await scripts.use_all(cluster)
        assert await shapes(cluster) == dict.fromkeys(["orders", "__consumer_offsets", "__transaction_state"], shape)
        async with cluster.client("client-0") as client:
            shown = {each.name: each.value for each in (await Admin(client).describe_configs(BROKER, ["1"]))["1"]}
        assert (int(shown["default.replication.factor"]), int(shown[MINIMUM])) == shape

    run(1, script, brokers)


@pytest.mark.parametrize(
    ("settings", "orders", "offsets"),
    [
        ({"default_replication_factor": 1}, (1, 1), (3, 2)),
        ({"offsets_topic_replication_factor": 2}, (3, 2), (2, 1)),
        ({"min_insync_replicas": 1}, (3, 1), (3, 1)),
        ({"barnabas_kafka_defaults": True}, (1, 1), (3, 1)),
        ({"barnabas_kafka_defaults": True, "default_replication_factor": 2, "min_insync_replicas": 2}, (2, 2), (3, 2)),
    ],
)
def test_a_setting_wins(settings, orders, offsets):
    async def script(cluster):
        await start(*cluster.nodes)
        await scripts.use_all(cluster)
        await create(cluster, NewTopic("created"))
        found = await shapes(cluster)
        assert (found["orders"], found["created"], found["__consumer_offsets"]) == (orders, orders, offsets)

    run(1, script, **settings)


def test_brokers_that_are_down_lower_nothing():
    async def script(cluster):
        await start(*cluster.nodes)
        for node in cluster.brokers[1:]:
            await stop(cluster, node)
        await create(cluster, NewTopic("orders"))
        assert await shapes(cluster) == {"orders": (3, 2)}

    run(1, script)


def test_a_minimum_can_be_set_and_removed_while_the_topic_is_in_use():
    async def script(cluster):
        await start(*cluster.nodes)
        await create(cluster, NewTopic("orders"))
        for node in cluster.brokers[1:]:
            await stop(cluster, node)
        for kind, name in ((TOPIC, "orders"), (BROKER, "")):
            assert await alter(cluster, kind, name, "1") is None
            assert await is_acknowledged(cluster, "orders")
            assert cluster.newest_image.topics.by_name("orders").partitions[0].elr == ()
            assert await alter(cluster, kind, name, None) is None
            assert await shapes(cluster) == {"orders": (3, 2)}
            assert not await is_acknowledged(cluster, "orders")

    run(1, script)


def test_a_minimum_that_is_added_to_the_controllers_file_takes_effect():
    async def script(cluster):
        await start(*cluster.nodes)
        await create(cluster, NewTopic("orders"))
        for node in cluster.brokers[1:]:
            await stop(cluster, node)
        [controller] = cluster.controllers
        await controller.stop()
        controller.configure({MINIMUM: "1"})
        await start(controller)
        await until(lambda: MINIMUM in cluster.newest_image.configs.of_all_brokers(), TIMEOUT, "it is not shared")
        assert cluster.newest_image.topics.by_name("orders").partitions[0].elr == ()
        assert await is_acknowledged(cluster, "orders")
        assert "the controller's file" in str(await alter(cluster, BROKER, "", None))

    run(1, script)


def test_two_replicas_outlast_a_stopped_broker_and_one_takes_records_while_it_is_copied():
    async def script(cluster):
        await start(*cluster.nodes)
        await create(cluster, NewTopic("two", assignments=[[1, 2]]), NewTopic("one", assignments=[[1]]))
        for node in cluster.brokers[1:]:
            await stop(cluster, node)
        async with cluster.client("client-0") as client:
            await Admin(client).alter_partition_reassignments({("one", 0): [1, 2, 3]})
        assert await is_acknowledged(cluster, "two")
        assert await is_acknowledged(cluster, "one")
        await start(*cluster.brokers[1:])
        await until(lambda: not cluster.newest_image.topics.moving, TIMEOUT, "the reassignment has not ended")
        assert await shapes(cluster) == {"two": (2, 1), "one": (3, 2)}

    run(1, script)


def test_the_topics_of_services_and_of_records_that_wait_grow_too():
    async def script(cluster):
        await start(*cluster.controllers, cluster.brokers[0])
        await create(cluster, NewTopic("orders"))
        async with cluster.client("client-0") as client:
            await test_witness.registry(cluster, client)
            await create_if_missing(client, "connect-configs", 1, None, {})
            await create_if_missing(client, "counted", 1, 1, {})
            await create_waiting_topic(client, "orders")
        await start(*cluster.brokers[1:])
        await until(lambda: not cluster.newest_image.topics.moving, TIMEOUT, "the reassignment has not ended")
        grown = [
            "orders",
            test_witness.TOPIC,
            witness_of(test_witness.TOPIC),
            "connect-configs",
            waiting_topic("orders"),
        ]
        grown.append("__transaction_state")
        assert await shapes(cluster) == dict.fromkeys(grown, (3, 2)) | {"counted": (1, 1)}

    run(1, script, log_message_timestamp_after_max_ms=2**63 - 1)  # the registry has the real clock


def test_a_declared_topic_may_have_fewer_replicas_than_a_minimum_that_nobody_has_set():
    async def script(cluster):
        await start(*cluster.nodes)
        await create(cluster, NewTopic("free"), NewTopic("bound", configs={MINIMUM: "2"}))
        await shapes(cluster)
        async with cluster.client("client-0") as client:
            plans = await plan_topics(Admin(client), [WantedTopic(name, None, 1) for name in ("free", "bound")])
        assert (plans["free"].replicas, plans["bound"].replicas) == (1, None)

    run(1, script)


def test_an_upgrade_changes_no_topic_until_the_stored_minimum_is_removed():
    async def script(cluster):
        await start(*cluster.nodes)
        await create(cluster, NewTopic("one"), NewTopic("three", 1, 3))
        for node in cluster.nodes:
            await node.stop()
            node.release = Release()
            await start(node)
        await create(cluster, NewTopic("new"))
        assert await shapes(cluster) == {"one": (1, 1), "three": (3, 1), "new": (3, 1)}
        assert await alter(cluster, BROKER, "", None) is None
        assert await shapes(cluster) == {"one": (1, 1), "three": (3, 2), "new": (3, 2)}

    play(1, script, controllers=1, brokers=3, settings={}, releases=[PreviousRelease({}), Release()])


def test_only_young_topics_whose_replicas_nobody_has_counted_grow(monkeypatch):
    monkeypatch.setattr(young_topics, "YOUNG_SECONDS", 60.0)

    async def script(cluster):
        await start(*cluster.controllers, cluster.brokers[0])
        await create(cluster, NewTopic("old"))
        await trio.sleep(61)
        await create(cluster, NewTopic("young", 3), NewTopic("counted", 1, 1), NewTopic("cut"))
        for node in cluster.brokers[1:]:
            await start(node)
            await until(lambda: not cluster.newest_image.topics.moving, TIMEOUT, "the reassignment has not ended")
            if node.id == 2:
                async with cluster.client("client-0") as client:
                    await Admin(client).alter_partition_reassignments({("cut", 0): [1]})
        assert await shapes(cluster) == {"old": (1, 1), "young": (3, 2), "counted": (1, 1), "cut": (1, 1)}
        assert {each.preferred_leader for each in cluster.newest_image.topics.by_name("young")} == {1, 2, 3}

    run(1, script)
