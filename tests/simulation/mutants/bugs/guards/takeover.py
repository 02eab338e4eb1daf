"""Bugs in the operator's takeover of a topic."""

from __future__ import annotations

from typing import Final

from barnabas.kube.topics import takeover as product
from tests.simulation.mutants.mutant import Mutant, wrapped
from tests.simulation.scripted import takeover


def _forget_omitted(original, before, after, brokers):
    return original(before, {**before, **after}, brokers)


MUTANTS: Final = (
    Mutant(
        "a takeover overlooks the settings that its resource omits",
        (wrapped(product, "reason_refused", _forget_omitted),),
        promise="the takeover has deleted records",
        seed=1,
        alone=takeover.run_seed,
        in_ci=True,
    ),
)
