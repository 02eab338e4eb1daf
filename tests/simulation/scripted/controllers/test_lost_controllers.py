"""Brokers that lose their controllers, but not their clients; and clients that are there before their cluster."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import pytest
import trio

from tests.simulation.scripted.controllers import early_clients, lost_controllers
from tests.simulation.scripted.controllers.lost_controllers import (
    SENT_ON_BY_NOBODY_SECONDS,
    SENT_ON_SECONDS,
    SESSION_SECONDS,
    SETTINGS,
)
from tests.simulation.scripted.script import Sends, play, until
from tests.simulation.world.anatomy import image_of, replicas_of
from tests.simulation.world.cluster import Cluster, Node

SEEDS = range(1, 5)
SECONDS = 30.0
LONG = 15.0


def missing(node: Node) -> str:
    """Why a broker is not ready."""
    return "; ".join(node.handle.status.__self__.missing())


def while_sending(script: Callable[[Cluster, Sends], Awaitable[None]]) -> None:
    async def play_it(cluster: Cluster) -> None:
        cluster.start()
        await until(cluster.is_ready, SECONDS, "not ready")
        sends = Sends("t", 2, 2)
        cluster.nursery.start_soon(sends.run, cluster)
        await until(lambda: sends.all_arrived, SECONDS, "nothing was acknowledged")
        await script(cluster, sends)

    play(1, play_it, controllers=1, brokers=2, settings=SETTINGS)


@pytest.mark.parametrize("alone", [False, True])
def test_a_broker_says_why_it_sends_its_clients_on(alone: bool) -> None:
    async def script(cluster: Cluster, sends: Sends) -> None:
        lost, other = cluster.brokers
        routes = cluster.routes(
            [lost.host], [each.host for each in (*cluster.controllers, *([other] if alone else []))]
        )
        for route in routes:
            route.cut()
        await trio.sleep(SESSION_SECONDS + (SENT_ON_BY_NOBODY_SECONDS if alone else SENT_ON_SECONDS))
        if alone:
            assert "the controllers and brokers 2: they do not answer" in missing(lost)
        else:
            assert "they do not answer this broker, and have fenced it" in missing(lost)
            assert not image_of(lost).cluster.is_active(lost.id)
        assert not missing(other)
        assert min(sends.last.values()) > trio.current_time() - 1
        for route in routes:
            route.heal()
        await until(cluster.is_ready, SECONDS, "not ready again")
        assert not any(partition.is_doubtful for partition in replicas_of(lost))

    while_sending(script)


def test_brokers_go_on_without_a_quorum() -> None:
    """Nobody else leads, so nobody is sent on."""

    async def script(cluster: Cluster, sends: Sends) -> None:
        await cluster.controllers[0].kill()
        end = trio.current_time() + LONG
        while trio.current_time() < end:
            await trio.sleep(0.1)
            assert min(sends.last.values()) > trio.current_time() - 1
            assert [missing(node) for node in cluster.brokers] == ["", ""]

    while_sending(script)


@pytest.mark.costly
@pytest.mark.parametrize("seed", SEEDS)
def test_clients_of_a_broker_without_controllers_find_the_new_leaders(seed: int) -> None:
    lost_controllers.run_seed(seed)


@pytest.mark.parametrize("seed", SEEDS)
def test_clients_that_were_there_first_are_served(seed: int) -> None:
    early_clients.run_seed(seed)
