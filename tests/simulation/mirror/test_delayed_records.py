"""A waiting topic follows its target through a mirror link."""

from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace

import pytest

from barnabas import delays
from barnabas.client import Admin, Producer
from barnabas.client.background import Background
from barnabas.client.delays.records import Delayed, wrap
from barnabas.delays.progress import Progress, commit_progress
from barnabas.metadata.mirror_records import MirrorState
from barnabas.operations import snapshot
from barnabas.operations.doctor import delayed
from barnabas.operations.doctor.finding import Examination
from barnabas.operations.errors import OperationError
from barnabas.operations.mirror import cuts, ending, links
from barnabas.operations.mirror.status import link_status, list_links
from barnabas.protocol.mirror_actions import TopicAction
from tests.simulation.delays.shop import now
from tests.simulation.mirror.sites import LINK, TIMEOUT, until_copied
from tests.simulation.mirror.test_copies import in_two_clusters, play, values
from tests.simulation.scripted.script import until

WAITING = "barnabas.delayed.t"
BOTH = ["t", WAITING]


@pytest.fixture(autouse=True)
def _producers_have_the_simulated_time(monkeypatch):
    clock = SimpleNamespace(time=now, time_ns=lambda: int(now() * 1e9))
    monkeypatch.setattr("barnabas.client.producer.producer.time", clock)


async def send_later(site):
    """The record is long overdue, so it waits only for a forwarder."""
    key, value, _ = wrap(Delayed(None, b"later", (), None), 1000, 0, 0)
    async with site.client() as client, Producer(client) as producer:
        await delays.enable(Admin(client), "t")
        await producer.send(WAITING, value, key=key)
        await commit_progress(client, {(WAITING, 0): Progress(0)}, now())


async def link(old, new, **settings):
    async with new.client() as client:
        await links.create_link(client, LINK, links.Source(old.cluster.bootstrap), links.LinkSettings(**settings))


async def linked(old, new, **settings):
    await old.create("t")
    await send_later(old)
    await link(old, new, **{"topics": ["t"]} | settings)
    assert new.topic(WAITING)
    await until_copied(old, new, BOTH)


@asynccontextmanager
async def forwarder(site):
    async with site.client("client-1") as client, Background() as nursery:
        yield await nursery.start(delays.Forwarder(client).run)


async def forward(site):
    async with forwarder(site) as running:
        await until(lambda: running.forwarded, TIMEOUT, "nothing is forwarded")


async def arrived(site):
    await until(lambda: (log := site.leader("t", 0)).last_stable_offset == log.log.log_end_offset, TIMEOUT, "open")
    return list((await values(site)).values())


async def alarms(site):
    async with site.client() as client:
        admin, failures = Admin(client), []
        seen = Examination(await snapshot.take(admin), mirrors=tuple(await list_links(client)))
        overdue = await delayed.ask_for_overdue(admin, seen.snapshot, failures)
    return [*failures, *(each.check for each in delayed.check(replace(seen, overdue=tuple(overdue))))]


@pytest.mark.parametrize(("end", "groups"), [(ending.promote, []), (ending.promote, [".*"]), (ending.fail_over, [])])
def test_a_waiting_record_moves_with_its_target_and_arrives_once(end, groups):
    async def script(old, new):
        await linked(old, new, groups=groups)
        async with new.client() as client:
            assert not await Admin(client).group_offsets("barnabas.delayed.progress")
            with pytest.raises(OperationError, match="follows its target: name t instead"):
                await end(client, LINK, [WAITING])
            await end(client, LINK, ["t"])
        assert new.state(WAITING) == MirrorState.WRITABLE
        await forward(old)
        await forward(new)
        assert await arrived(new) == [b"later"]

        async with new.client() as other, old.client() as client:
            plan = await cuts.plan_reversal(Admin(client), other, LINK)
            await cuts.reverse(Admin(client), links.Source(new.cluster.bootstrap), plan)
        await until_copied(new, old, BOTH)
        assert await arrived(old) == [b"later"]

    play(1, script)


@in_two_clusters()
async def test_a_forwarder_leaves_a_copy_alone_and_the_doctor_is_silent_until_the_promotion(old, new):
    await linked(old, new, topics=[".*"])
    async with forwarder(new) as running, new.client() as client:
        await running.forward_due()
        assert "POLICY_VIOLATION" in running.progress()[WAITING, 0].trouble
        await until_copied(old, new, BOTH)
        assert (await alarms(old), await alarms(new)) == (["delayed-overdue"], [])
        await ending.promote(client, LINK, source=None)
        await until(lambda: running.forwarded, TIMEOUT, "nothing is forwarded")
    assert await arrived(new) == [b"later"]


@in_two_clusters()
async def test_a_copy_that_the_patterns_no_longer_select_still_gets_its_waiting_topic(old, new):
    await old.create("t")
    await link(old, new, topics=["t"])
    await new.alter_link(topics=["other"])
    await send_later(old)
    await until_copied(old, new, BOTH)


@in_two_clusters()
async def test_a_waiting_topic_is_not_copied_without_its_target(old, new):
    await old.create("t")
    await send_later(old)
    await link(old, new, topics=[".*"], excluded_topics=["t"])
    assert new.topic(WAITING) is None


@in_two_clusters()
async def test_another_waiting_topic_with_that_name_stops_the_promotion_of_the_target(old, new):
    await old.create("t")
    await link(old, new, topics=["t"])
    await new.create(WAITING)
    await send_later(old)
    async with new.client() as client:
        with pytest.raises(ending.NotReady, match=f"`barnabas topic delete {WAITING}`"):
            await ending.promote(client, LINK, ["t"], wait=0)


@in_two_clusters()
async def test_a_waiting_topic_that_an_earlier_command_has_left_a_copy_is_named(old, new):
    await linked(old, new)
    await new.make_writable(TopicAction.PROMOTE, ["t"])
    async with new.client() as client:
        assert f"`barnabas mirror promote {LINK} t`" in " ".join((await link_status(client, LINK)).troubles())
        await ending.promote(client, LINK, ["t"])
        assert not list((await link_status(client, LINK)).troubles())
