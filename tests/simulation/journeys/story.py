"""One run. The applications work before each of the operator's steps, and an audit follows it.

At the end every group must have read every promised record, and every rejected job must have its dead letter.
"""

from __future__ import annotations

from contextlib import nullcontext
from functools import partial
from itertools import zip_longest

import trio

from tests.simulation.invariants.checker import Invariants
from tests.simulation.journeys import links, mishaps, upgrades
from tests.simulation.journeys.applications import QUEUE, now_ms
from tests.simulation.journeys.journey import Journey
from tests.simulation.journeys.ledger import JOBS, LETTERS
from tests.simulation.mirror.sites import TIMEOUT
from tests.simulation.trace import Trace
from tests.simulation.world import scheduler
from tests.simulation.world.bucket import small_scale
from tests.simulation.world.cluster import Violation
from tests.support.small_snapshots import small_snapshots


async def _suffer(journey):
    home, copy, rng = journey.home, journey.copy, journey.rng
    if copy:
        await links.alter(journey, paused=rng.random() < 0.2, throttle=rng.choice([0, 0, 500]))
    async with journey.troubled(home), journey.troubled(copy) if copy else nullcontext(), journey.apps.running(home):
        with links.line_cut(home, copy) if copy and rng.random() < 0.3 else nullcontext():
            await trio.sleep(journey.plan.seconds)
            await journey.trim()
        await trio.sleep(1)
    if copy:
        await links.alter(journey, paused=False, throttle=0)


async def _expire(journey):
    await journey.audit()
    age = journey.rng.randint(2000, 5000)
    await journey.configure(journey.home, JOBS, {"retention.ms": str(age)})
    await trio.sleep(1.5)
    await journey.configure(journey.home, JOBS, {"retention.ms": "-1"})
    await trio.sleep(0.2)
    journey.true_stops.add("outrun")
    for place in journey.apps.jobs:
        journey.ledger.expire(place, now_ms() - age)


STEPS = {
    "faults": _suffer,
    "retention": _expire,
    "upgrade": upgrades.upgrade,
    "rollback": upgrades.roll_back,
    "finalise": upgrades.finalise,
    "link": links.link,
    "promote": links.promote,
    "failover": links.fail_over,
    "reverse": links.reverse,
    "empty disk": mishaps.lose_disk,
    "old disk": partial(mishaps.lose_disk, is_old=True),
    "stale replica": partial(mishaps.lose_disk, is_alone=True),
    "wrong URL": mishaps.wrong_url,
    "restore": mishaps.restore,
    "refused letters": mishaps.refuse_letters,
}


def run_journey(seed, plan, trace=None):
    """Raises a Violation if the promise is broken. Returns what happened how often."""
    trace, done = trace or Trace(), []

    async def main():
        async with trio.open_nursery() as nursery:
            journey = Journey(seed, plan, nursery, trace)
            await _travel(journey, done)
            nursery.cancel_scope.cancel()
        return journey.counts

    with trace.takes_logs(), small_scale(), small_snapshots():
        return scheduler.run(seed, main, title=(done, plan))


async def _travel(journey, done):
    plan = journey.plan
    journey.move_to(journey.new_site(plan.release))
    if plan.has_invariants:
        journey.home.cluster.nursery.start_soon(Invariants(journey.home.cluster).watch, lambda: None)
    await journey.settle(journey.home)
    await journey.create_topics(journey.topics)
    await journey.use_features()
    for step, following in zip_longest(plan.steps, plan.steps[1:]):
        await journey.apps.work(journey.home)
        if journey.rng.random() < 0.4:
            await journey.trim()
        journey.note(f"step: {step}")
        done.append(step)
        await STEPS[step](journey)
        await journey.audit()
        if journey.copy and not (following == "promote" and journey.rng.random() < 0.5):
            await links.tend(journey)
    journey.counts.update(done)
    done.append("the end")
    await journey.apps.work(journey.home)
    await journey.audit()
    await journey.apps.drain_all(journey.home)
    if journey.has_queue:
        await _check_letters(journey)
    journey.counts["promised records"] += sum(len(journey.ledger.promised(place)) for place in journey.places)


async def _check_letters(journey):
    """A worker stays, because a job comes again if its rejection was lost."""
    ledger, limit = journey.ledger, trio.current_time() + TIMEOUT
    due = ledger.rejected & {each.value for place in journey.apps.jobs for each in ledger.promised(place)}
    async with trio.open_nursery() as nursery:
        nursery.start_soon(journey.apps.read, journey.home, QUEUE, lambda: False)
        while missing := due - {each.value for each in await journey.entries(journey.home, (LETTERS, 0))}:
            if trio.current_time() > limit:
                raise Violation(f"{len(missing)} of {len(due)} rejected jobs have no dead letter: {min(missing)}")
            await trio.sleep(1)
        nursery.cancel_scope.cancel()
    journey.counts["dead letters"] += len(due)
