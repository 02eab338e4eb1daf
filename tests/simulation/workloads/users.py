"""An operator who gives a user passwords, and takes them away. What was answered counts for all that is asked later."""

from __future__ import annotations

import random
from itertools import count
from typing import TYPE_CHECKING, Final

from barnabas.client.errors import ClientError
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
)
from tests.simulation.world.cluster import Violation

if TYPE_CHECKING:
    from barnabas.client.cluster import Cluster
    from tests.simulation.workloads.clients import Workload

_SHA_256: Final = 1


async def change_passwords(world: Workload, number: int, name: str, rng: random.Random) -> None:
    """After a request without an answer nobody knows what there is, so it is another user's turn."""
    async with world.client(number, name) as client:
        for user in map(str, count()):
            if world.stopping:
                return
            await _set_and_remove(world, client, name, rng, user)


async def _set_and_remove(world: Workload, client: Cluster, name: str, rng: random.Random, user: str) -> None:
    """A password that is gone cannot be removed."""
    exists = False
    while not world.stopping:
        await world.pause(rng, world.load.topic_pause)
        sets = rng.random() < 0.5
        try:
            answer = await client.ask(_request(user, sets=sets), AlterUserScramCredentialsResponse)
        except ClientError as error:
            world.note(name, f"no answer: {error}")
            return
        code = ErrorCode.of(answer.results[0].error_code)
        if code.retriable:
            world.note(name, f"no controller has answered: {code.name}")
            return
        # A client may send a request twice, and then its own first one has removed the password.
        right = {ErrorCode.NONE} if sets else {ErrorCode.RESOURCE_NOT_FOUND, *([ErrorCode.NONE] if exists else [])}
        if code not in right:
            raise Violation(f"{name}: the password of {user} was {'set' if sets else 'removed'}: {code.name}")
        exists = sets
        world.done(name)


def _request(user: str, *, sets: bool) -> AlterUserScramCredentialsRequest:
    new = AlterUserScramCredentialsRequest
    if sets:
        return new(upsertions=[new.ScramCredentialUpsertion(name=user, mechanism=_SHA_256, iterations=4096)])
    return new(deletions=[new.ScramCredentialDeletion(name=user, mechanism=_SHA_256)])
