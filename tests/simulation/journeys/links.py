"""The operator's steps with a mirror link, as docs/operate/mirror.md has them."""

from __future__ import annotations

from contextlib import contextmanager, nullcontext

import trio

from barnabas.metadata.mirror_records import MirrorState
from barnabas.operations.mirror import cuts, ending
from barnabas.operations.mirror.links import LinkSettings, Source, change_link, create_link
from barnabas.operations.mirror.requests import sync
from barnabas.operations.mirror.status import link_status
from barnabas.protocol.mirror_actions import TopicAction
from barnabas.storage.producers.seal import SEAL_PRODUCER_ID
from tests.simulation.journeys.applications import POISON, QUEUE
from tests.simulation.journeys.journey import NotFinalised, is_stable, until
from tests.simulation.journeys.ledger import JOBS
from tests.simulation.journeys.upgrades import finalise
from tests.simulation.mirror.sites import LINK, until_copied
from tests.simulation.world.cluster import Violation


async def link(journey):
    copy = journey.copy = journey.new_site()
    await journey.settle(copy)
    source, settings = (
        Source(journey.home.cluster.bootstrap),
        LinkSettings(topics=[".*"], groups=[".*"], sync_interval=2),
    )
    await journey.command(copy, "mirror create", lambda admin: create_link(admin.cluster, LINK, source, settings))
    if journey.plan.has("tiers") and journey.rng.random() < 0.7:
        await journey.tier(copy)
    if journey.has_queue:
        await journey.configure_queue(copy)


async def alter(journey, **changes):
    settings = LinkSettings(**changes)
    await journey.command(
        journey.copy, f"mirror alter {changes}", lambda admin: change_link(admin.cluster, LINK, settings)
    )


@contextmanager
def line_cut(one, other):
    routes = one.cluster.routes(*([node.host for node in site.cluster.nodes] for site in (one, other)))
    for route in routes:
        route.cut()
    yield
    for route in routes:
        route.heal()


async def tend(journey):
    """Let the copy catch up. It must then show what its source shows."""
    home, copy = journey.home, journey.copy
    await journey.settle(copy)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(_recover, journey)
        await until_copied(home, copy, journey.topics)
        nursery.cancel_scope.cancel()
    await journey.command(copy, "sync", lambda admin: sync(admin.cluster, LINK))
    for place in journey.places:
        journey.ledger.check("the copy", place, await journey.entries(copy, place))


async def _recover(journey):
    copy = journey.copy

    async def recover(admin):
        status = await link_status(admin.cluster, LINK)
        stops = [stop for topic in status.topics for _, stop in topic.stopped]
        for stop in stops:
            is_corrupt = stop.name == "unreadable" and "bit rot in a segment" in journey.plan.faults
            if stop.name not in journey.true_stops and not is_corrupt:
                raise Violation(f"the copy has stopped for no reason: {stop!r}")
            journey.counts[f"stop: {stop.name}"] += 1
        if stops:
            await cuts.recover(admin, LINK, cuts.plan_recovery(status), journey.note)

    while True:
        if any(copy.mirror(*place).stop_reason for place in copy.places(journey.topics)):
            await journey.command(copy, "mirror recover", recover)
        await trio.sleep(0.5)


async def promote(journey):
    """It names no loss, so the promise stays whole. The queue may move before its dead-letter topic."""
    home, copy = journey.home, journey.copy

    # A group is rightly further at the copy if it has read there, or if the source has lost its offsets.
    may_be_further = copy in journey.homes or "diverged" in journey.true_stops
    options = {"quiet": 0.5, "wait": 10, "moved": journey.apps.groups if may_be_further else ()}

    async def run(*topics):
        await journey.command(
            copy, "mirror promote", lambda admin: ending.promote(admin.cluster, LINK, topics, **options)
        )

    await alter(journey, paused=True)
    await journey.apps.write(home)
    await alter(journey, paused=False)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(_recover, journey)
        if journey.has_queue and journey.rng.random() < 0.3:
            await run(*{topic: None for topic, _ in journey.apps.places})
            await journey.apps.write(copy, [POISON])
            await journey.apps.drain(copy, QUEUE)
            await run()
        else:
            if journey.rng.random() < 0.3:
                await _promote_while_behind(journey)
            async with journey.perhaps_shaken(journey.rng.choice([home, copy])):
                await run()
            await _check_sealed(journey)
        nursery.cancel_scope.cancel()
    journey.move_to(copy)


async def _promote_while_behind(journey):
    """A producer writes between the command's last look and its order. The brokers must still wait for the records."""
    home, copy = journey.home, journey.copy
    await tend(journey)
    with line_cut(home, copy):
        await journey.apps.write(home)
        await copy.order(TopicAction.PROMOTE, {name: {} for name in journey.topics})
        await trio.sleep(0.5)


async def fail_over(journey):
    """It names as lost what the copy lacks, and its open transactions. Clients may go on at the source for a while."""
    home, copy, rng = journey.home, journey.copy, journey.rng
    async with journey.apps.running(home):
        await trio.sleep(rng.uniform(0, 1.5))
        with line_cut(home, copy) if rng.random() < 0.6 else nullcontext():
            await trio.sleep(rng.uniform(0, 1))
            await journey.settle(copy)
            ends = {place: copy.leader(*place).last_stable_offset for place in journey.places}
            async with journey.perhaps_shaken(copy):
                await journey.command(copy, "mirror failover", lambda admin: ending.fail_over(admin.cluster, LINK))
    for place, end in ends.items():
        journey.ledger.lose(place, end)
    await _check_sealed(journey)
    if rng.random() < 0.5:
        await journey.apps.with_ledger(journey.ledger.for_strays()).work(home)
    journey.move_to(copy)


async def _check_sealed(journey):
    copy = journey.copy
    await copy.until_writable(journey.topics)
    await journey.settle(copy)
    for place in journey.apps.places:
        await until(lambda place=place: is_stable(copy, place), f"{place} has an open transaction since the takeover")
        for replica in copy.replicas(*place):
            if strangers := [each for each in replica.log.producers if each.producer_id != SEAL_PRODUCER_ID]:
                raise Violation(f"{replica} still knows the source's producers {strangers}")


async def reverse(journey):
    """The line fails as the old site becomes a copy, so that it cannot fetch again what it should have kept."""
    home, old, kept = journey.home, journey.homes[-2], {}
    await journey.settle(old)
    for place in old.places(journey.topics):
        await until(lambda place=place: is_stable(old, place), f"{place} has an open transaction at {old}")
    had = {place: await journey.entries(old, place) for place in journey.apps.jobs}

    async def run(admin):
        async with home.client() as other:
            plan = await cuts.plan_reversal(admin, other, LINK)
        journey.note(cuts.losses(plan))
        kept.update(plan.cuts)
        await cuts.reverse(admin, Source(home.cluster.bootstrap), plan, journey.note)

    async def check_kept():
        while old.state(JOBS) != MirrorState.COPYING:  # noqa: ASYNC110 - nodes have no event for this
            await trio.sleep(0.002)
        with line_cut(home, old):
            await trio.sleep(1)
            await journey.settle(old)
            for place, entries in had.items():
                found = await journey.entries(old, place)
                end = min(kept[place], _first_open(old, place))
                due = {each for each in entries if each.offset < end} & set(journey.ledger.promised(place))
                if lost := sorted(due.difference(found)):
                    raise Violation(f"the reversal has deleted {len(lost)} records that it did not name: {lost[0]}")

    is_cut = journey.rng.random() < 0.5
    async with trio.open_nursery() as nursery, nullcontext() if is_cut else journey.perhaps_shaken(old):
        if is_cut:
            nursery.start_soon(check_kept)
        try:
            await journey.command(old, "mirror reverse", run)
        except NotFinalised:
            await finalise(journey)
            await journey.command(old, "mirror reverse", run)
    journey.copy = old
    if journey.has_queue:
        await journey.configure_queue(old)


def _first_open(site, place):
    """A transaction whose marker was cut off hides the records after it, until the link brings another marker."""
    return float("inf") if is_stable(site, place) else site.leader(*place).last_stable_offset
