"""A backup's moment has half a transaction, or its hold harms one."""

from __future__ import annotations

from typing import Final

from barnabas.backup.saving.between_commits import _Reader
from barnabas.broker.transactions import commit_hold
from barnabas.broker.transactions.commit_hold import CommitHold
from barnabas.replicated.transactions.machine import TransactionCoordinator
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped
from tests.simulation.scripted.coordinators import backup_moments

MUTANTS: Final = (
    Mutant(
        "a backup's hold lets commits through",
        (Patch(CommitHold, "admit_commit", lambda _hold, _id, decide: decide()),),
        promise="half a transaction",
        seed=1,
        in_ci=True,
        alone=backup_moments.steady,
    ),
    Mutant(
        "a backup's hold does not wait for markers",
        (Patch(TransactionCoordinator, "is_committing", nothing),),
        promise="half a transaction|the moment has",
        seed=1,
        alone=backup_moments.steady,
    ),
    Mutant(
        "a backup trusts a hold that has ended",
        (wrapped(CommitHold, "release", lambda release, *arguments: release(*arguments) or True),),
        promise="half a transaction",
        seed=1,
        alone=backup_moments.slow_run,
    ),
    Mutant(
        "a backup's hold has a long lease",
        (Patch(commit_hold, "LEASE_SECONDS", 5.0),),
        promise="a commit has waited",
        seed=1,
        alone=backup_moments.greedy_run,
    ),
    Mutant(
        "a backup's hold ignores the timeouts of transactions",
        (Patch(commit_hold, "STOOD_STILL", -60.0),),
        promise="a transaction has failed",
        seed=1,
        alone=backup_moments.short_timeouts,
    ),
    Mutant(
        "a backup without a hold does not look for a gap between commits",
        (Patch(_Reader, "_during_a_gap", lambda reader, _: reader._read()),),
        promise="half a transaction",
        seed=1,
        alone=backup_moments.with_the_release_before,
    ),
)
