"""The first cluster gets this release node by node, under load and faults. It may go back until that is finalised."""

from __future__ import annotations

from contextlib import nullcontext, suppress

import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.metadata.features import NEW_CLUSTER_LEVELS, PREVIOUS_LEVELS
from barnabas.operations.features import upgrade_features
from tests.simulation.faults import restarts
from tests.simulation.journeys.journey import until
from tests.simulation.world.cluster import Violation

_TIMEOUT = 10.0
"""Seconds for which the operator waits for a node, and for its replicas."""


async def upgrade(journey):
    site = journey.sites[0]
    await _roll(journey, site.cluster.nodes, site.cluster.releases[1], is_hasty=True)
    await journey.settle(site)
    await until(lambda: _has_levels(site, PREVIOUS_LEVELS), "the features stay below the previous release's levels")
    await journey.use_features()


async def roll_back(journey):
    """Some nodes or all, and then forward again."""
    site = journey.sites[0]
    if _has_levels(site, NEW_CLUSTER_LEVELS) and _has_new_levels(site):
        return
    nodes, (before, now) = site.cluster.nodes, site.cluster.releases
    nodes = journey.rng.choice([nodes, nodes, journey.rng.sample(nodes, 1)])
    await _roll(journey, nodes, before)
    await journey.audit()
    await _roll(journey, nodes, now)


async def finalise(journey):
    site = journey.sites[0]
    await journey.command(site, "features upgrade", upgrade_features)
    await until(lambda: _has_levels(site, NEW_CLUSTER_LEVELS), "the upgrade is not finalised")
    await trio.sleep(1)
    await journey.use_features()


def _has_new_levels(site):
    """Otherwise the way back stays open."""
    return site.cluster.releases[0].module("metadata.features").NEW_CLUSTER_LEVELS != NEW_CLUSTER_LEVELS


def _has_levels(site, levels):
    return all(site.image.features.level(name) >= level for name, level in levels.items())


async def _roll(journey, nodes, release, *, is_hasty=False):
    site, rng = journey.sites[0], journey.rng
    load = journey.apps.running(journey.home) if journey.plan.brokers > 1 else nullcontext()
    async with journey.troubled(site) as nemesis, load:
        for node in rng.sample(nodes, len(nodes)):
            if is_hasty and rng.random() < 0.5:
                await _check_refused(site)
            await until(lambda node=node: node.id not in nemesis.busy and node.wants_to_run, f"{node} is not free")
            nemesis.busy.add(node.id)
            journey.note(f"{node} gets {release}")
            await node.stop()
            node.release = release
            await nemesis.start(node)
            await restarts.until(lambda node=node: restarts.is_ready(node), _TIMEOUT)
            nemesis.busy.discard(node.id)
            await restarts.until(nemesis.all_in_sync, _TIMEOUT * (journey.plan.replicas == 3))
            await trio.sleep(rng.uniform(0, journey.plan.seconds / 3))


async def _check_refused(site):
    """Some node has never had this release."""
    if _has_new_levels(site):
        with suppress(ClientError):
            async with site.client() as client:
                await Admin(client).update_features(NEW_CLUSTER_LEVELS)
            raise Violation("the features were upgraded, while nodes have the release before")
