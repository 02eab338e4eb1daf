"""Bugs in which log wins a comparison, and in whether the replicas wait and warn."""

from functools import partial

from msgspec.structs import replace

from barnabas.broker.repair import rules
from barnabas.broker.repair.latecomers import Latecomers
from barnabas.controller import configs
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped
from tests.simulation.scripted.hosts import comparisons


def _bug(name, patch, promise, story, **more):
    return Mutant(name, (patch,), promise=promise, seed=1, in_ci=True, alone=partial(story, **more))


def _as_uncommitted(original, self, partition, diverged, position, _):
    return original(self, partition, diverged, position, False)


def _keeps_the_crashed(original, *given):
    return (replace(change, crashed=None) for change in original(*given))


MUTANTS = (
    _bug(
        "the log with the highest epoch wins a comparison",
        Patch(rules, "_have_diverged", lambda *_: False),
        "the committed records",
        comparisons.a_stale_log_has_the_highest_epoch,
    ),
    _bug(
        "a latecomer takes committed records of another lineage for uncommitted ones",
        wrapped(Latecomers, "_prepare", _as_uncommitted),
        "the losses of the latecomers",
        comparisons.an_operator_lets_the_stale_log_lead,
    ),
    _bug(
        "a crashed replica counts as complete after the leader has committed without it",
        wrapped(configs, "changes_after_min_isr", _keeps_the_crashed),
        "the leader without the complete replica",
        comparisons.the_leader_commits_alone_for_a_while,
    ),
    _bug(
        "a complete replica waits for the absent ones",
        Patch(rules, "is_lossless", lambda *_: False),
        "whether the killed replica leads",
        comparisons.the_only_replica_in_sync_is_killed,
    ),
)
