"""Bugs in schema validation."""

from __future__ import annotations

from collections.abc import Callable, Container
from typing import Any, Final

from barnabas.broker.produce.schema_ids import Claim
from barnabas.broker.produce.schema_validation import SchemaChecks
from tests.simulation.mutants.mutant import Mutant, wrapped
from tests.simulation.scripted.registry import schema_validation


def _any_subject(_: Callable[..., bool], claim: Claim, subjects: Container[str], names: object = ()) -> bool:
    return bool(subjects)


async def _remember_refusals(original: Callable[..., Any], checks: SchemaChecks, claim: Claim) -> bool:
    wrong: set[Claim] = checks.__dict__.setdefault("wrong", set())
    if claim not in wrong and not await original(checks, claim):
        wrong.add(claim)
    return claim not in wrong


MUTANTS: Final = (
    Mutant(
        "a broker accepts the schemas of other subjects",
        (wrapped(Claim, "is_right", _any_subject),),
        promise="with the wrong schema .* was written",
        seed=1,
        alone=schema_validation.run_seed,
        in_ci=True,
    ),
    Mutant(
        "a schema that was not registered in time is refused for ever",
        (wrapped(SchemaChecks, "_is_right", _remember_refusals),),
        promise="with the right schema .* is not written",
        seed=1,
        alone=schema_validation.run_seed,
        in_ci=True,
    ),
)
