"""The core that rolls and scales a cluster passes the simulation, and fails it with each deliberate bug."""

import inspect
import textwrap
from collections import Counter

import pytest

from barnabas.kube.cluster import core, safety
from barnabas.kube.cluster.steps import Action
from tests.simulation.kube.run import Run
from tests.simulation.kube.world import Violation
from tests.support.deliberate_bugs import assert_found

BUGS = {
    "counts its own replica": (safety.partition_objects, "serving) - {node}", "serving)", "below its minimum", 0),
    "counts its own vote": (safety.quorum_objects, " - {node}", "", "a restart costs the majority", 0),
    "believes the leader": (safety.healthy_voters, " & state.serving(CONTROLLER)", "", "voters costs the majority", 3),
    "rolls past a broken node": (core._roll, "next(_unready(state), None)", "None", "a bad image spreads", 0),
    "leaves evicted pods": (core._start, '"failed"', '""', "never comes to rest", 0),
    "does not wait for the format": (core._found, '== "succeeded"', '!= ""', "no first voter", 3),
    "misses a late replica": (core._retire, "_held(view, each.id)", "False", "with replicas", 4),
    "keeps the registration": (core._retire, "each.id in view.registered", "False", "too early", 0),
}
"""The function, its right and wrong text, the promise, and a seed. The first test plays these seeds without a bug."""


def play(seeds):
    seen = Counter()
    for seed in seeds:
        try:
            seen += Run(seed).play()
        except Violation as violation:
            raise Violation(f"seed {seed}: {violation}") from violation
    return seen


def test_a_few_runs_take_every_action_and_meet_every_fault():
    assert play(range(6)).keys() == {*Action, "death", "crash", "eviction", "disk"}


def test_a_drain_and_a_roll_do_not_wait_for_each_other_with_two_voters():
    play([136])


@pytest.mark.proof
def test_many_runs():
    play(range(1000))


@pytest.mark.mutant
@pytest.mark.parametrize("bug", BUGS)
def test_the_simulation_finds_a_core_that(bug, monkeypatch):
    function, right, wrong, promise, first = BUGS[bug]
    source, scope = textwrap.dedent(inspect.getsource(function)), dict(function.__globals__)
    assert source.count(right) == 1
    exec(source.replace(right, wrong), scope)
    monkeypatch.setattr(function, "__code__", scope[function.__name__].__code__)
    assert_found(promise, lambda seed: Run(seed).play(), first)
