"""Bugs of replicas that copy a log from which compaction has removed tombstones or markers."""

from functools import partial
from math import inf

from barnabas.broker.cleanup import compaction
from barnabas.broker.repair import replica_repair
from barnabas.broker.replication import replica_fetcher_task
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing
from tests.simulation.year import absence
from tests.simulation.year.applications import COMPACTED
from tests.simulation.year.stage import STOPPED
from tests.simulation.year.story import Step, run_steps

MUTANTS = (
    Mutant(
        "a follower that was away appends across removed tombstones and markers",
        (Patch(replica_fetcher_task, "has_missed", nothing),),
        promise="shows aborted records",
        seed=1,
        alone=partial(run_steps, nodes=3, steps=[Step("away_for_a_week", COMPACTED, STOPPED, on_leader=False)]),
    ),
    Mutant(
        "a repair patches a compacted log that has missed a tombstone",
        (Patch(replica_repair, "may_patch", always),),
        promise="patched from a log without its tombstone",
        seed=1,
        alone=absence.tombstone_is_lost_without_room,
    ),
    Mutant(
        "a leader removes tombstones that a slow copy has yet to reach",
        (Patch(compaction, "_copied", lambda _: inf),),
        promise="a slow copy begins again",
        seed=1,
        alone=absence.slow_copy,
    ),
)
