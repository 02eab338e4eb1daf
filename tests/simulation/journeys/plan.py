"""What a seed draws: the clusters' shape, their features, the faults, and the operator's steps."""

from __future__ import annotations

import random
from dataclasses import dataclass, replace

from tests.simulation.faults import files, restarts
from tests.simulation.faults.schedule import first_kinds, more_kinds

_FEATURES = {"tiers": 0.7, "queue": 0.6, "transactions": 0.6, "compaction": 0.4, "trims": 0.3, "synced": 0.3}
_SHAPES = {(1, 1, 1): 5, (1, 2, 1): 3, (1, 2, 2): 4, (1, 3, 2): 1, (3, 3, 3): 1}
LEVELS = {
    "0.6": {},
    "0.5": {"barnabas.version": 1},
    "0.3": {"barnabas.version": 0},
    "0.2": {"barnabas.version": 0, "share.version": 0, "streams.version": 0},
    "0.1": {"barnabas.version": 0, "share.version": 0, "streams.version": 0, "metadata.version": 30},
}
"""What a cluster lacks that began on this release, and never ran `features upgrade`."""
_RELEASES = ("0.6", "0.6", "0.3", "0.5", "0.2", "0.1")
"""Tests name seeds. With another length, each seed would draw another plan."""
_OF_ANY_SHAPE = (
    "process crash",
    "crash within a change",
    "everything restarts",
    "orderly stop",
    "pause",
    "power loss",
    "slow disks",
    "partition",
    "lost connections",
    "slow network",
)


@dataclass(frozen=True, slots=True)
class Plan:
    steps: tuple[str, ...] = ()
    """Keys of `story.STEPS`."""
    features: tuple[str, ...] = ()
    controllers: int = 1
    brokers: int = 1
    replicas: int = 1
    """Of the applications' topics. The coordinators' topics are on all brokers, so they may survive the records."""
    partitions: int = 1
    release: str = ""
    """If the first cluster begins with the code of the previous release, the key of its `LEVELS`."""
    protocols: tuple[str, ...] = ("classic",)
    faults: tuple[str, ...] = ("lost connections",)
    seconds: float = 2.0
    """Of each stretch with faults."""
    has_invariants: bool = False
    """Whether `invariants/` checks each step of the nodes. It knows only one cluster, and no mishaps."""

    @property
    def min_isr(self):
        return 2 if self.replicas == 3 else 1

    def has(self, feature):
        return feature in self.features


def drawn(seed, preset="journeys"):
    """The preset `mirror` always has a link. `upgrades` has a large cluster of the previous release, and no mishaps."""
    rng = random.Random(f"{seed}/plan")
    features = tuple(name for name, chance in _FEATURES.items() if rng.random() < chance)
    shape = (3, 3, 3) if preset == "upgrades" else rng.choices(list(_SHAPES), list(_SHAPES.values()))[0]
    release = rng.choice(_RELEASES) if preset == "upgrades" or rng.random() < 0.3 else ""
    protocols = rng.choice([("classic",), ("consumer",), ("classic", "consumer")])
    plan = Plan((), features, *shape, rng.choice([1, 1, 2]), release, protocols, seconds=rng.uniform(1, 4))
    plan = replace(plan, faults=_faults(rng, plan))
    if preset == "upgrades":
        steps = ("upgrade", *["rollback"] * rng.randint(0, 1), "finalise", "faults")
        plain = tuple(each for each in features if each in ("transactions", "synced"))
        return replace(plan, steps=steps, features=plain, has_invariants=True)
    return replace(plan, steps=_steps(rng, plan, is_linked=preset == "mirror" or rng.random() < 0.25))


def _faults(rng, plan):
    later = [*files.KINDS, *restarts.KINDS] if plan.release else more_kinds()
    every = [*first_kinds(), *later] if plan.replicas == 3 else _OF_ANY_SHAPE
    harmless = [kind for kind in every if kind != "power loss" or plan.has("synced")]
    return tuple(rng.sample(harmless, rng.randint(1, 6)))


def _steps(rng, plan, *, is_linked):
    steps = ["link"] * is_linked + ["upgrade"] * bool(plan.release)
    may_roll_back, may_reverse = bool(plan.release), False
    for _ in range(rng.randint(2, 4)):
        weights = {
            "faults": 2,
            "retention": 0.5,
            "empty disk": 1,
            "old disk": 1,
            "stale replica": 2 * (plan.replicas == 2),
            "wrong URL": 1.5 * plan.has("tiers"),
            "restore": 2 * (plan.has("tiers") and not is_linked),
            "refused letters": plan.has("queue"),
            "rollback": 4 * may_roll_back,
            "finalise": 2 * may_roll_back,
            "link": 4 * (not is_linked and not may_reverse),
            "promote": 3 * is_linked,
            "failover": 5 * is_linked,
            "reverse": 15 * may_reverse,
        }
        (step,) = rng.choices(list(weights), list(weights.values()))
        steps.append(step)
        may_roll_back &= step not in ("finalise", "restore")
        if step in ("link", "reverse", "promote", "failover", "restore"):
            is_linked, may_reverse = step in ("link", "reverse"), step in ("promote", "failover")
    return (*steps, *[rng.choice(["promote", "failover"])] * is_linked)
