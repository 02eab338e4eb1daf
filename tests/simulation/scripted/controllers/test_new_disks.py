"""Controllers with new disks: formatted by a person, or by themselves as under Compose and Helm."""

from __future__ import annotations

import pytest
import trio

from tests.simulation.fixed_seeds import seeds
from tests.simulation.scripted.controllers import new_disks
from tests.simulation.scripted.controllers.new_disks import TIMEOUT, has_vote
from tests.simulation.scripted.script import play, until
from tests.simulation.world.anatomy import quorum_of
from tests.simulation.world.cluster import CLUSTER_ID


@pytest.mark.parametrize("seed", seeds(1, proof=[2, 3, 4]))
def test_only_a_voter_rejoins(seed):
    new_disks.run(seed)


async def all_vote(cluster):
    await until(lambda: all(has_vote(cluster, each) for each in cluster.controllers), TIMEOUT, "a vote is missing")
    await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")


async def start_blank(node):
    await node.kill()
    node.replace_disks(*node.platters, formatted=False)
    await node.format_itself()
    node.start()


def with_auto_format(story, seed=1):
    async def script(cluster):
        voters = ",".join(f"{each.id}@{each.host}:9093" for each in cluster.controllers)
        given = {"controller.quorum.voters": voters, "barnabas.auto.format": "true", "barnabas.cluster.id": CLUSTER_ID}
        for node in cluster.nodes:
            node.configure(given)
            cluster.nursery.start_soon(start_blank, node)
        await all_vote(cluster)
        await story(cluster)

    play(seed, script, controllers=3, brokers=1, settings=new_disks.SETTINGS)


@pytest.mark.parametrize("others_are_down", [False, True])
@pytest.mark.parametrize("place", [0, 1])
def test_a_blank_disk_rejoins_with_a_new_identity(place, others_are_down):
    async def story(cluster):
        node = cluster.controllers[place]
        before = quorum_of(node).identity.key
        down = [each for each in cluster.controllers if each is not node and others_are_down]
        for each in down:
            await each.kill()
        cluster.nursery.start_soon(start_blank, node)
        await trio.sleep(15)
        for each in down:
            each.start()
        await all_vote(cluster)
        assert quorum_of(node).identity.key != before

    with_auto_format(story)


def test_a_removed_controller_with_a_blank_disk_is_no_newcomer():
    async def story(cluster):
        node = cluster.controllers[2]
        await until(lambda: node.id in cluster.newest_image.cluster.controllers, TIMEOUT, "it is not registered")
        await new_disks.remove(cluster, node)
        await start_blank(node)
        await until(cluster.is_ready, TIMEOUT, "the cluster is not ready")
        await new_disks.stays_out(cluster, node)

    with_auto_format(story)
