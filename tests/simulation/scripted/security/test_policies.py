"""Policies in simulated clusters: races, outages, mirror links, and nodes whose settings differ."""

import pytest

from barnabas.client.admin import BROKER, TOPIC, Admin, NewTopic
from barnabas.protocol.messages.create_topics import CreateTopicsRequest
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsRequest as Alter
from barnabas.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsResponse
from barnabas.protocol.messages.metadata import MetadataRequest, MetadataResponse
from barnabas.server.listeners.node_connections import connect_node
from tests.simulation.mirror import sites
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.security import policies
from tests.simulation.scripted.security.policies import TIMEOUT, URL, FakeOpa
from tests.simulation.world.cluster import CONTROLLER_PORT
from tests.simulation.world.doctor import alarms

SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(1, 8))]


@pytest.mark.parametrize("seed", SEEDS)
def test_changes_that_race_never_add_up_to_a_violation(seed):
    policies.races(seed)


@pytest.mark.costly
@pytest.mark.parametrize("seed", SEEDS)
def test_only_changes_depend_on_opa(seed):
    policies.outage(seed)


def test_no_other_route_avoids_the_policy():
    opa = FakeOpa()

    async def script(cluster):
        await opa.start(cluster)
        cluster.start()
        await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
        async with cluster.client("client-0") as client:
            await Admin(client).create_topics([NewTopic("t", 1, 1, {"retention.bytes": "1"})])
            # Each resource is harmless by itself: t does not inherit the new default until its own value goes.
            changes = [(BROKER, "", "log.retention.bytes", 0, "9000"), (TOPIC, "t", "retention.bytes", 1, None)]
            request = Alter(
                resources=[
                    Alter.AlterConfigsResource(
                        resource_type=kind,
                        resource_name=owner,
                        configs=[Alter.AlterableConfig(name=name, config_operation=operation, value=value)],
                    )
                    for kind, owner, name, operation, value in changes
                ]
            )
            response = await client.ask(request, IncrementalAlterConfigsResponse)
            assert [each.error_message for each in response.responses] == [policies.TOO_BIG] * 2

            opa.rule = lambda question: ["no"]
            asked = MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name="automatic")])
            await client.ask(asked, MetadataResponse)
            assert opa.asked[-1]["topic"]["name"] == "automatic"

        network, host = cluster.network.at("client-0"), cluster.controllers[0].host
        connection = await connect_node(
            network, host, CONTROLLER_PORT, "direct", nursery=cluster.nursery, request_timeout=60, connect_timeout=60
        )
        direct = CreateTopicsRequest.CreatableTopic(name="direct", num_partitions=1, replication_factor=1)
        assert (await connection.request(CreateTopicsRequest(topics=[direct]))).topics[0].error_message == "no"
        assert [topic.name for topic in cluster.newest_image.topics] == ["t"]
        assert cluster.newest_image.configs.of_topic("t")["retention.bytes"] == "1"

    play(1, script, controllers=1, brokers=1, settings={**URL, "auto.create.topics.enable": True})


def test_a_mirror_link_copies_only_what_the_policy_allows():
    async def script(source, target):
        await FakeOpa().start(target.cluster)
        node = target.cluster.brokers[0]
        await node.stop()
        node.configure(URL)
        node.start()
        await source.create("big", 2, retention_bytes=5000)
        await source.create("small", 1, retention_bytes=1000)
        await source.create("grows", 1, retention_bytes=1000)
        await target.link_to(source)
        await until(lambda: target.topic("small") and target.topic("grows"), TIMEOUT, "nothing is copied")
        changes = {"grows": {"retention.bytes": "9000"}, "small": {"retention.bytes": "2000"}}
        await source.admin(lambda admin: admin.alter_configs(TOPIC, changes))
        await until(lambda: size(target, "small") == "2000", TIMEOUT, "the allowed change is not copied")
        assert (target.topic("big"), size(target, "grows")) == (None, "1000")

    def size(site, name):
        return site.image.configs.of_topic(name)["retention.bytes"]

    sites.play(1, script)


@pytest.mark.parametrize(
    ("of_controller", "of_broker", "expected"),
    [
        ({}, URL, ["policy-not-enforced"]),
        (URL, {"log.retention.hours": "2160"}, ["policy-differing-defaults"]),
        ({**URL, "log.retention.hours": "1"}, {"log.retention.minutes": "60"}, []),
    ],
)
def test_the_doctor_finds_a_policy_that_protects_less_than_it_seems_to(of_controller, of_broker, expected):
    async def script(cluster):
        await FakeOpa().start(cluster)
        cluster.controllers[0].configure(of_controller)
        cluster.brokers[0].configure(of_broker)
        cluster.start()
        await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
        assert [each.check for each in await alarms(cluster) if each.check.startswith("policy")] == expected

    play(1, script, controllers=1, brokers=1, settings={})
