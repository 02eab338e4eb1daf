"""Bugs of a consumer without settings."""

from __future__ import annotations

from functools import partial
from typing import Final

from barnabas.client import Consumer
from barnabas.client.consumer import fetcher
from barnabas.client.consumer.fetch_task import FetchTask
from barnabas.client.consumer.group_membership import Membership
from tests.simulation.client import defaults as stories
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped


def _reset_to_the_end(original, task, positions):
    for position in positions:
        position.reset_to = "latest"
    return original(task, positions)


def _commit_on(original, consumer):
    original(consumer)
    consumer._membership.commits_by_itself = True


async def _only_end(membership):
    membership.commits_by_itself = False


def _forget_the_start(original, membership):
    original(membership)
    membership._keeps_start = False


def _bug(name, patch, story):
    return Mutant(name, (patch,), seed=1, alone=partial(stories.run, story), promise="the consumer got", in_ci=True)


MUTANTS: Final = (
    _bug(
        "a new group begins at the end",
        Patch(Membership, "_first_point", lambda *_: "latest"),
        stories.new_group,
    ),
    _bug(
        "a group whose next record is deleted jumps to the end",
        wrapped(FetchTask, "_reset", _reset_to_the_end),
        stories.group_whose_next_record_is_deleted,
    ),
    _bug(
        "a consumer without settings returns aborted records",
        Patch(fetcher, "without_aborted", lambda batches, _: [(batch, False) for batch in batches]),
        stories.log_that_ends_with_an_aborted_and_an_open_transaction,
    ),
    _bug(
        "automatic commits go on after send_offsets",
        wrapped(Consumer, "settle", _commit_on),
        stories.aborted_offsets_and_a_close,
    ),
    _bug(
        "a refused send_offsets leaves the group behind its records",
        Patch(Membership, "end_automatic_commits", _only_end),
        stories.automatic_commit_before_the_first_offsets,
    ),
    _bug(
        "closing commits after an exception",
        Patch(Membership, "program_failed", nothing),
        stories.failure_with_records_in_a_list,
    ),
    _bug(
        "a group that began at the end forgets its start after an exception",
        wrapped(Membership, "program_failed", _forget_the_start),
        stories.failure_of_a_group_that_began_at_the_end,
    ),
)
