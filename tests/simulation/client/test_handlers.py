"""`Consumer.run` against unkind brokers, and deliberate bugs that must each break their own check."""

import pytest

from barnabas.client.consumer.schedule import Job, Schedule
from tests.simulation.client.handlers import run_handlers_seed
from tests.support.deliberate_bugs import assert_found


@pytest.mark.parametrize("seed", [1, *(pytest.param(each, marks=pytest.mark.proof) for each in range(2, 30))])
def test_concurrent_handlers_keep_their_promises(seed):
    run_handlers_seed(seed)


def _only_running(schedule):
    return {job.place: job.offset for job in sorted(schedule.running, key=lambda job: -job.offset)}


def _one_more(schedule, concurrency, original=Schedule.__init__):
    original(schedule, concurrency + 1)


BUGS = {
    "waiting records hold no commit back": (Schedule, "starts", _only_running, "is committed up to"),
    "records of one key run together": (Job, "lane", property(lambda job: job.number), "key order"),
    "one handler too many runs": (Schedule, "__init__", _one_more, "concurrency"),
}


@pytest.mark.mutant
@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_breaks_its_check(bug, monkeypatch):
    *patch, check = BUGS[bug]
    monkeypatch.setattr(*patch)
    assert_found(check, run_handlers_seed, first=1)
