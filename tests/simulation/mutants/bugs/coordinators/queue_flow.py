"""Bugs that let jobs wait although a worker is free, or that forget the jobs behind a stuck one."""

from __future__ import annotations

from typing import Final

from barnabas.broker.shares.ledger import Ledger
from barnabas.broker.shares.retention import QueueRetention
from barnabas.broker.shares.spans import State
from barnabas.replicated.groups.share import assignor
from tests.simulation.mutants.mutant import Mutant, Patch, wrapped
from tests.simulation.scripted.coordinators import queue_flow


def _far_records_are_available(original, ledger, span, start):
    state, deliveries = original(ledger, span, start)
    return (state, deliveries) if deliveries == span.deliveries else (State.AVAILABLE, span.deliveries)


MUTANTS: Final = (
    Mutant(
        "in a queue, finished records count against the limit on locks",
        (Patch(Ledger, "_room", lambda ledger: ledger.rules.max_locks - (ledger.end - ledger.start)),),
        promise="jobs wait behind a stuck one",
        seed=1,
        alone=queue_flow.stuck_job,
    ),
    Mutant(
        "in a queue, records far behind a stuck one are not stored as finished",
        (wrapped(Ledger, "_as_stored", _far_records_are_available),),
        promise="delivered again:",
        seed=1,
        alone=queue_flow.stuck_job,
    ),
    Mutant(
        "in a queue, a partition has only two readers",
        (Patch(assignor, "_MAX_SEATS", 0),),
        promise="jobs wait while workers are idle",
        seed=1,
        alone=queue_flow.burst,
    ),
    Mutant(
        "in a queue, the default retention deletes unfinished jobs",
        (Patch(QueueRetention, "_groups_of", lambda *_: []),),
        promise="retention has deleted unfinished work",
        seed=1,
        alone=queue_flow.forgotten_jobs,
    ),
)
