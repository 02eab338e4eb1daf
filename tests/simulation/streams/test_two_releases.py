"""Instances of the previous release and of this one share an application."""

from operator import add

import pytest

from barnabas.streams import App
from tests.simulation.scripted.script import until
from tests.simulation.streams.script import running, story
from tests.simulation.streams.stage import CLOCK
from tests.simulation.streams.test_losses import stop
from tests.support.releases.previous_release import PREVIOUS_COMMIT, NoHistory, before


@pytest.fixture(autouse=True)
def simulated_clock(monkeypatch):
    try:
        monkeypatch.setattr(before(PREVIOUS_COMMIT, "client.producer.producer"), "time", CLOCK)
    except NoHistory as error:
        pytest.skip(f"the previous release cannot be had from its commit: {error}")


def this(bootstrap, kind=App):
    """The reduction follows a new key, so its tasks sort their input."""
    app = kind("shop", bootstrap)
    app.stream("in", value=str).rekey(str).map(lambda _: 1).group_by_key().reduce(add, name="seen").to("out")
    return app


def previous(bootstrap):
    return this(bootstrap, before(PREVIOUS_COMMIT, "streams").App)


@story
async def test_both_share_the_tasks_in_an_upgrade_and_in_a_rollback(shop):
    """The oldest member leads the group, so each release assigns tasks to the other.

    The previous release also leaves its mark in the status topic, and puts `SEAL` before its JSON.
    """
    leader = shop.start(previous)
    await until(lambda: running(leader) == 4, 30, "it does not run")
    assert leader.process.instance.session.context.group.user_data(frozenset()).startswith(b"!")
    for rounds, release in enumerate((this, previous), 1):
        joiner = shop.start(release)
        await until(lambda both=(leader, joiner): [*map(running, both)] == [2, 2], 60, "they do not share the tasks")
        await shop.send()
        await shop.counted(rounds)
        await stop(leader)
        leader = joiner
        await until(lambda alone=leader: running(alone) == 4, 30, "it does not take over")
    await shop.send()
    await shop.counted(3)
