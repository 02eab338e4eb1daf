"""Bugs of a consumer with dead letters."""

from __future__ import annotations

from typing import Final

from barnabas.client.consumer.group_membership import Membership
from barnabas.client.dead_letters.policy import Attempts
from tests.simulation.client.dead_letters import run_dead_letter_seed
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped


def _close_as_finished(original, membership, **named):
    membership._reader.in_flight.by_caller.clear()
    return original(membership, **named)


def _count_for_the_partition(attempts, place, offset):
    return attempts._failures.get(place, (offset, 0))[1]


def _bug(name, *patches, seed=1, **more):
    return Mutant(name, patches, seed=seed, alone=run_dead_letter_seed, **more)


MUTANTS: Final = (
    _bug(
        "closing commits a record that may need a dead letter",
        wrapped(Membership, "close", _close_as_finished),
        promise="is committed up to .* is not finished",
    ),
    _bug(
        "other records' failures lead to a dead letter",
        Patch(Attempts, "count", _count_for_the_partition),
        Patch(Attempts, "forget", nothing),
        promise="was given up early",
    ),
)
