"""Bugs that let a change past the policy, or make other work wait for it."""

from __future__ import annotations

from barnabas.broker.channels import forwarding
from barnabas.controller.policy.verdicts import Verdicts
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped
from tests.simulation.scripted.security import policies


def _first_document(original, verdicts, question):
    known = vars(verdicts).setdefault("first_documents", {})
    return known.setdefault(question.topic.name, original(verdicts, question))


MUTANTS = (
    Mutant(
        "a verdict holds although the topic has changed since",
        (wrapped(Verdicts, "_document", _first_document),),
        0,
        promise="breaks the policy",
        in_ci=True,
        alone=policies.races,
    ),
    Mutant(
        "a broker's own requests queue behind those that wait for OPA",
        (Patch(forwarding, "_may_wait_for_policy", nothing),),
        0,
        promise="the first transaction waits for OPA",
        alone=policies.outage,
    ),
)
