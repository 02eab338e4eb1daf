"""Bugs that lose records only where two features meet, or after an operator's mishap."""

from __future__ import annotations

from functools import partial
from typing import Final

from msgspec.structs import replace

from barnabas.broker.shares.dead_letters import DeadLetters
from barnabas.controller.partitions import partition_change
from barnabas.operations.tier import closing
from barnabas.storage.remote import decisions
from tests.simulation.journeys.plan import Plan
from tests.simulation.journeys.story import run_journey
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped


async def _drops_after_an_obstacle(original, letters, share, spans, offset):
    return spans[-1].end if share in letters.obstacles else await original(letters, share, spans, offset)


def _knows_no_aborts(original, producers, index, timestamp):
    return original(producers, replace(index, aborted=()), timestamp)


def _bug(name, patch, plan, seed=1, **more):
    return Mutant(name, (patch,), seed, alone=partial(run_journey, plan=plan), **more)


MUTANTS: Final = (
    _bug(
        "an old disk overrules the bucket",
        Patch(decisions, "is_behind", nothing),
        Plan(("old disk",), ("tiers", "transactions")),
        promise="has lost .* records|has used an offset again",
        in_ci=True,
    ),
    _bug(
        "a restore commits the transactions that were aborted",
        wrapped(closing, "lost_markers", _knows_no_aborts),
        Plan(("restore", "link"), ("tiers", "transactions")),
        seed=2,
        promise="shows an aborted record",
    ),
    _bug(
        "a queue stays beyond the end of a log that has lost records",
        Patch(partition_change, "with_cut", lambda cuts, _: cuts),
        Plan(("empty disk",), ("queue",), brokers=2, protocols=()),
        promise="group workers never gets",
        in_ci=True,
    ),
    _bug(
        "a dead letter that is refused is dropped",
        wrapped(DeadLetters, "_write_some", _drops_after_an_obstacle),
        Plan(("refused letters",), ("queue",), protocols=(), seconds=10),
        promise="rejected jobs have no dead letter",
        in_ci=True,
    ),
)
