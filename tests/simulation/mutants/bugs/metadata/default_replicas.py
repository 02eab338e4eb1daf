"""Bugs of the replicas that topics get with no setting."""

from __future__ import annotations

from typing import Final

from barnabas.broker import dynamic_config
from barnabas.controller import controller
from barnabas.controller.partitions import topics
from tests.simulation.mutants.mutant import Mutant, Patch
from tests.simulation.scripted.controllers.default_replicas import early_topics, lost_disk, only_copy

MUTANTS: Final = (
    Mutant(
        "a topic gets one replica by default",
        (Patch(topics, "_chosen_factor", lambda _, wanted: abs(wanted.replication_factor)),),
        promise="one lost disk has taken",
        seed=1,
        alone=lost_disk,
    ),
    Mutant(
        "a topic that is older than the second broker keeps one replica",
        (Patch(controller, "added_replicas", lambda *_: ()),),
        promise="one lost disk has taken",
        seed=1,
        alone=early_topics,
    ),
    Mutant(
        "one of three replicas is enough by default",
        (Patch(dynamic_config, "follows_replicas", lambda *_: False),),
        promise="only one of three copies",
        seed=1,
        alone=only_copy,
    ),
)
