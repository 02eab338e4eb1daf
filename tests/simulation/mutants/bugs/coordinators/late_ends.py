"""Bugs that let a late EndTxn end the next transaction."""

from __future__ import annotations

from math import inf
from typing import Final

from barnabas.replicated.transactions.machine import TransactionCoordinator
from tests.simulation.mutants.mutant import Mutant, wrapped
from tests.simulation.scripted.coordinators import late_ends


def _as_if_new(original, *args, **kwargs):
    return original(*args, **kwargs | {"connected_at": inf})


MUTANTS: Final = (
    Mutant(
        "a replaced connection may end a transaction",
        (wrapped(TransactionCoordinator, "handle_end_transaction", _as_if_new),),
        promise="but a consumer reads .*debit",
        seed=1,
        in_ci=True,
        alone=late_ends.run,
    ),
)
