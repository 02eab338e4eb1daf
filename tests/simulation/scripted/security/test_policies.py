"""Policies in simulated clusters: races, outages, mirror links, and nodes whose settings differ."""

import pytest

from barnabas.client.admin import TOPIC
from tests.simulation.mirror import sites
from tests.simulation.scripted.script import play, until
from tests.simulation.scripted.security import policies
from tests.simulation.scripted.security.policies import PATIENCE, URL, FakeOpa
from tests.simulation.world.doctor import alarms

SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(1, 8))]


@pytest.mark.parametrize("seed", SEEDS)
def test_changes_that_race_never_add_up_to_a_violation(seed):
    policies.races(seed)


@pytest.mark.costly
@pytest.mark.parametrize("seed", SEEDS)
def test_only_changes_depend_on_opa(seed):
    policies.outage(seed)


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
        await until(lambda: target.topic("small") and target.topic("grows"), PATIENCE, "nothing is copied")
        changes = {"grows": {"retention.bytes": "9000"}, "small": {"retention.bytes": "2000"}}
        await source.admin(lambda admin: admin.alter_configs(TOPIC, changes))
        await until(lambda: size(target, "small") == "2000", PATIENCE, "the allowed change is not copied")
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
        await until(cluster.is_ready, PATIENCE, "the cluster is not ready")
        assert [each.check for each in await alarms(cluster) if each.check.startswith("policy")] == expected

    play(1, script, controllers=1, brokers=1, settings={})
