"""One run: the applications work before, during and after each event, and then an audit follows."""

import random
from collections import Counter
from contextlib import nullcontext
from typing import NamedTuple

import trio

from tests.simulation.world.cluster import WRITE_CACHING
from tests.simulation.year.applications import INTERNAL, TOPICS, TRANSACTIONS
from tests.simulation.year.audit import audit, read
from tests.simulation.year.events import EVENTS
from tests.simulation.year.stage import AGE, STATES, play


class Step(NamedTuple):
    event: str
    topic: str
    state: str
    on_leader: bool = True
    has_reader: bool = True


def drawn(rng):
    choices = (list(EVENTS), TOPICS + INTERNAL, STATES, (True, False), (True, False))
    return Step(*map(rng.choice, choices))


def run_year(seed, trace=None):
    rng, nodes = random.Random(f"{seed}/year"), 1 if seed % 2 else 3
    steps = [drawn(rng) for _ in range(6 if nodes == 1 else 3)]
    return run_steps(seed, nodes, steps, settings={WRITE_CACHING: seed % 4 < 2}, trace=trace)


def run_steps(seed, nodes, steps, **more):
    done = []

    async def script(year):
        for step in steps:
            done.append(step)
            # A transaction that is open when its only state is lost hangs, until a user aborts it.
            async with nullcontext() if year.may_lose and step.topic == TRANSACTIONS else year.apps.running():
                await year.work(AGE)
                node = year.by_role(step.topic)[0 if step.on_leader else -1]
                year.cluster.trace.note("nemesis", f"{step} on {node}")
                await EVENTS[step.event](year, node, step.topic, step.state)
                await trio.sleep(AGE)
                if step.has_reader and step.topic in TOPICS:
                    await read(year, step.topic)
            await audit(year)
        return Counter(step.event for step in steps)

    return play(seed, nodes, script, title=done, **more)
