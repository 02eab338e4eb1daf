"""A deliberate bug counts as found only if it breaks the promise that it names."""

from contextlib import suppress
from dataclasses import replace

import pytest
import trio

from barnabas.broker.partitions.leader import LeaderRole
from tests.simulation.client.small_cluster import play
from tests.simulation.mutants.mutant import Mutant, Patch, nothing


class Log:
    def read(self):
        return ["record"]


def read_back(seed):
    records = Log().read()
    if not records:
        raise AssertionError("lost: the record")
    if len(records) > 1:
        raise AssertionError("duplicate: the record")


LOSES = Mutant("a log forgets", promise="lost:", patches=(Patch(Log, "read", nothing),), seed=7, alone=read_back)


def test_the_named_promise_counts():
    assert "lost: the record" in str(LOSES.shown_by(1))


def test_another_promise_is_a_failure():
    with pytest.raises(AssertionError, match="duplicate"):
        replace(LOSES, patches=(Patch(Log, "read", lambda _: [1, 1]),)).shown_by(1)


def test_a_broken_patch_in_a_cluster_is_a_failure():
    with pytest.raises(TypeError, match="positional argument"):
        replace(LOSES, promise=".", patches=(Patch(LeaderRole, "advance", lambda: None),), alone=None).shown_by(1)


async def _reads_what_has_moved(log):
    return log.records


@pytest.mark.parametrize(("wrong", "error"), [(lambda: None, TypeError), (_reads_what_has_moved, AttributeError)])
def test_a_broken_patch_is_a_failure_even_if_the_product_survives_it(wrong, error):
    async def serve():
        with suppress(error):
            records = Log().read()
            return records if isinstance(records, list) else await records
        raise AssertionError("lost: the record")

    with pytest.raises(error):
        replace(LOSES, patches=(Patch(Log, "read", wrong),), alone=lambda _: trio.run(serve)).shown_by(1)


def test_the_promise_does_not_hide_a_crash_in_another_task():
    async def story(cluster):
        if not Log().read():
            raise ExceptionGroup("two tasks", [AssertionError("lost: the record"), KeyError()])

    with pytest.RaisesGroup(AssertionError, KeyError, flatten_subgroups=True):
        replace(LOSES, alone=lambda seed: play(seed, "a story", story)).shown_by(1)


def test_the_run_must_pass_without_the_bug():
    with pytest.raises(AssertionError, match="without the bug"):
        replace(LOSES, circumstances=LOSES.patches).shown_by(1)


def test_ci_gives_up_after_three_seeds_and_says_how_to_go_on():
    tried = []
    with pytest.raises(AssertionError, match=r"python -m tests\.simulation\.mutants 'a log forgets'"):
        replace(LOSES, alone=tried.append, in_ci=True).find()
    assert tried == [7, 8, 9]
