"""Bugs of a consumer with dead letters."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import trio

from barnabas.client.consumer import handling
from barnabas.client.consumer.group_membership import Membership
from barnabas.client.dead_letters.policy import Attempts
from tests.simulation.client.dead_letters import run_dead_letter_seed
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped


async def _wait_briefly(original, *arguments):
    with suppress(trio.TooSlowError), trio.fail_after(1):
        await original(*arguments)


def _keep_the_record(self, *error):
    self._reading.is_handling = False
    self._reading.hands.by_caller.clear()


def _close_as_finished(original, membership, **named):
    membership._reader.hands.by_caller.clear()
    return original(membership, **named)


def _count_for_the_partition(attempts, place, offset):
    return attempts._failures.get(place, (offset, 0))[1]


def _bug(name, patch, seed=1):
    return Mutant(name, (patch,), seed=seed, alone=run_dead_letter_seed, is_slow=True)


MUTANTS: Final = (
    _bug("a dead letter is not waited for", wrapped(handling, "write_dead_letter", _wait_briefly)),
    _bug("a record without a dead letter stays in hand", Patch(handling.Handling, "__exit__", _keep_the_record)),
    _bug("closing commits a record that may need a dead letter", wrapped(Membership, "close", _close_as_finished)),
    _bug("other records' failures lead to a dead letter", Patch(Attempts, "count", _count_for_the_partition)),
)
