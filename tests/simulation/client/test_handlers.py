"""`Consumer.run` against unkind brokers, and deliberate bugs that must each break their own check."""

import pytest

from barnabas.client.consumer.schedule import Schedule
from barnabas.client.dead_letters.policy import Attempts
from tests.simulation.client.handlers import run_handlers_seed, run_outage_seed
from tests.support.deliberate_bugs import assert_found


@pytest.mark.parametrize("seed", [1, *(pytest.param(each, marks=pytest.mark.proof) for each in range(2, 30))])
def test_concurrent_handlers_keep_their_promises(seed):
    run_handlers_seed(seed)


@pytest.mark.parametrize("seed", [1, *(pytest.param(each, marks=pytest.mark.proof) for each in range(2, 30))])
def test_retries_outlast_an_outage(seed):
    run_outage_seed(seed)


def _only_running(schedule):
    return {job.topic_partition: job.offset for job in sorted(schedule.running, key=lambda job: -job.offset)}


def _one_more(schedule, concurrency, original=Schedule.__init__):
    original(schedule, concurrency + 1)


def _none_in_a_drain(schedule, original=Schedule.start):
    return None if schedule.is_draining else original(schedule)


BUGS = {
    "a drain leaves gaps before finished records": (Schedule, "start", _none_in_a_drain, "a drain repeats", 18),
    "waiting records hold no commit back": (Schedule, "starts", _only_running, "is committed up to", 1),
    "records of one key run together": (Schedule, "_lane_of", lambda _, job: job.number, "key order", 1),
    "one handler too many runs": (Schedule, "__init__", _one_more, "concurrency", 1),
}


@pytest.mark.costly
@pytest.mark.mutant
@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_breaks_its_check(bug, monkeypatch):
    *patch, check, seed = BUGS[bug]
    monkeypatch.setattr(*patch)
    assert_found(check, run_handlers_seed, first=seed)


def _frees_the_lane(schedule, job, until, original=Schedule.postpone):
    schedule._free_lane(job)
    job.lane = object()
    schedule._lanes[job.lane] = []
    original(schedule, job, until)


def _without_waiting(schedule):
    waiting = {number for _, number, _ in schedule._waiting}
    return {
        job.topic_partition: job.offset for job in reversed(schedule._unfinished.values()) if job.number not in waiting
    }


RETRY_BUGS = {
    "a waiting record lets its key pass": (Schedule, "postpone", _frees_the_lane, "key order"),
    "a waiting record holds no commit back": (Schedule, "starts", _without_waiting, "is committed up to"),
    "the duration counts from the start": (Attempts, "elapsed", lambda _, place, now: now + 1000, "given up"),
}


@pytest.mark.costly
@pytest.mark.mutant
@pytest.mark.parametrize("bug", RETRY_BUGS)
def test_a_bug_of_retries_breaks_its_check(bug, monkeypatch):
    *patch, check = RETRY_BUGS[bug]
    monkeypatch.setattr(*patch)
    assert_found(check, run_outage_seed, first=1)
