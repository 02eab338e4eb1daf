"""An operator who upgrades a cluster from an earlier release to this one, while clients and faults go on.

One node after another gets this release, in any order, so either release leads meanwhile. Some nodes go back for a
while. `features upgrade` comes last. If the earlier release has a lower metadata version, the upgrade must be refused
until then, and so must everything that this release added.
"""

from __future__ import annotations

import random
from dataclasses import replace
from typing import Final

import trio

from barnabas.client.admin import Admin, QuotaEntity
from barnabas.client.errors import ClientError
from barnabas.metadata.features import LATEST_METADATA_VERSION, METADATA_VERSION
from tests.simulation.faults import files as faults_files
from tests.simulation.faults import restarts as faults_restarts
from tests.simulation.faults.restarts import is_ready, until
from tests.simulation.faults.schedule import Nemesis, first_kinds
from tests.simulation.scenario import Scenario
from tests.simulation.workloads.clients import Workload
from tests.simulation.world.cluster import Node, Violation
from tests.simulation.world.releases import Release

_EXTRAS: Final = ("groups", "transactions", "isolation")
"""Not "pipelined": leaders of the first release may reorder batches when they refuse one of several."""
_CHANCE: Final = 0.4
_MOST_SECONDS_AFTER: Final = 5.0
_PATIENCE: Final = 10.0
"""Seconds that the operator waits for a node, and for its replicas, before he goes on."""
_UPGRADE_SECONDS: Final = 60.0
_POLL_SECONDS: Final = 0.1
_MOST_RETURNS: Final = 2
_ENTITY: Final = QuotaEntity(client_id="somebody")
_QUOTA: Final = {"producer_byte_rate": 1e9}


def drawn_upgrade(seed: int, commit: str) -> Scenario:
    """The cluster, its load and its faults: what both releases know."""
    rng = random.Random(f"{seed}/upgrading")
    extras = [extra for extra in _EXTRAS if rng.random() < _CHANCE]
    drawn = Scenario.drawn(seed, seconds=rng.uniform(0, _MOST_SECONDS_AFTER), extras=extras).with_snapshots(seed)
    assert drawn.plan is not None
    every = [*first_kinds(), *faults_files.KINDS, *faults_restarts.KINDS]
    kinds = tuple(kind for kind in every if rng.random() < _CHANCE) or (rng.choice(every),)
    plan = replace(drawn.plan, kinds=kinds, more=(), pause=rng.choice([1.0, 3.0]), length=rng.choice([0.5, 2.0]))
    return replace(drawn, plan=plan, upgrades=commit)


class Upgrade:
    """See the module."""

    def __init__(self, world: Workload, nemesis: Nemesis) -> None:
        self._world = world
        self._nemesis = nemesis
        self._rng = random.Random(f"{world.cluster.seed}/upgrade")

    async def run(self) -> None:
        """All of it."""
        rng, nodes = self._rng, self._world.cluster.nodes
        before, now = self._world.cluster.releases
        is_behind = before.module("metadata.features").LATEST_METADATA_VERSION < LATEST_METADATA_VERSION
        returns, returned = rng.randint(0, _MOST_RETURNS), set[Node]()
        async with self._world.client(0, "operator") as client:
            admin = Admin(client)
            while old := [node for node in nodes if node.release is before]:
                new = [node for node in nodes if node.release is now]
                if new and returns and rng.random() < 0.5:
                    returns -= 1
                    node = rng.choice(new)
                    returned.add(node)
                    await self._install(node, before)
                else:
                    await self._install(rng.choice(old), now)
                # The controllers may not have heard yet that a node went back.
                is_mixed = any(node.release is before and node not in returned for node in nodes)
                if rng.random() < 0.5 and is_mixed and is_behind:
                    await self._check_refused(admin)
            await self._upgrade_features(admin)

    async def _install(self, node: Node, release: Release) -> None:
        """The node comes back as this release."""
        nemesis = self._nemesis
        while node.id in nemesis.busy or not node.wants_to_run:  # noqa: ASYNC110 - faults have no event
            await trio.sleep(_POLL_SECONDS)
        nemesis.busy.add(node.id)
        try:
            nemesis.note(f"{node} gets {release}")
            await node.stop()
            node.release = release
            await nemesis.start(node)
            await until(lambda: is_ready(node), _PATIENCE)
        finally:
            nemesis.busy.discard(node.id)
        nemesis.counts[f"nodes that got {release}"] += 1
        await until(nemesis.all_in_sync, _PATIENCE)
        active = nemesis.cluster.active_controller()
        if active is not None:
            nemesis.counts[f"looks at which {active.release} led the quorum"] += 1

    async def _check_refused(self, admin: Admin) -> None:
        """Some node still has the release before."""
        try:
            if self._rng.random() < 0.5:
                await admin.update_features({METADATA_VERSION: LATEST_METADATA_VERSION})
                done = "the features were upgraded"
            else:
                refusal = (await admin.alter_quotas({_ENTITY: _QUOTA}))[_ENTITY]
                done = "" if refusal else "a quota was set"
        except ClientError as error:
            self._world.note("operator", f"refused: {error}")
            return
        if done:
            raise Violation(f"{done}, while nodes have the release before")

    async def _upgrade_features(self, admin: Admin) -> None:
        limit = trio.current_time() + _UPGRADE_SECONDS
        while not self._world.cluster.newest_image.features.is_upgraded:
            try:
                await admin.update_features({METADATA_VERSION: LATEST_METADATA_VERSION})
            except ClientError as error:
                self._world.note("operator", f"the features are not upgraded: {error}")
                if trio.current_time() > limit:
                    raise Violation(f"the features cannot be upgraded: {error}") from error
            await trio.sleep(_POLL_SECONDS)
        self._nemesis.note("the features are upgraded")
