"""Bugs of a share consumer that retries its jobs."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import Final

from barnabas.client.errors import ClientError
from barnabas.client.queues import running
from barnabas.client.queues.handover import Handover
from barnabas.client.queues.holdings import Holdings
from barnabas.client.queues.jobs import Job, Jobs
from tests.simulation.client import jobs as stories
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing, wrapped

_WITH_THE_KILLER: Final = "is not done|jobs are dead letters"


def _release_instead(jobs, job, _pause, now):
    jobs._held.settle(job.record, running.RELEASE, now)


async def _hide_the_failure(original, handover, *arguments):
    with suppress(ClientError):
        await original(handover, *arguments)


def _forget_last_deliveries(original, jobs, *arguments):
    original(jobs, *arguments)
    jobs._on_last_delivery.clear()


def _begin_with_the_oldest(original, jobs, now):
    everyone = sorted(jobs._suspects, key=lambda job: job.record.offset)
    jobs._suspects = everyone[:1]
    job = original(jobs, now)
    jobs._suspects = [each for each in everyone if each is not job]
    return job


async def _copy_nothing(_running, _job, _otherwise):
    pass


def _adopt_nothing(original, jobs, now):
    jobs._by_id.clear()
    return original(jobs, now)


def _bug(name, patch, story, promise=r"the sound job \S+ is not done", brokers=1, seed=1, like_kafka=False, **more):
    return Mutant(
        name,
        (patch,),
        seed=seed,
        alone=partial(stories.run, story, brokers=brokers, like_kafka=like_kafka),
        promise=promise,
        **more,
    )


MUTANTS: Final = (
    _bug(
        "a failed job is released instead of waiting",
        Patch(Jobs, "postpone", _release_instead),
        stories.outage_with_deaths,
        brokers=3,
    ),
    _bug(
        "a job's pauses count as processing time",
        Patch(Holdings, "park", nothing),
        stories.ten_minutes_without_the_database,
        promise="has used up a delivery|is not done",
    ),
    _bug(
        "a job whose lock is lost goes on beside its next delivery",
        Patch(Job, "is_locked", always),
        stories.lost_locks_during_a_pause,
        promise="the job has twins",
        in_ci=True,
    ),
    _bug(
        "a record that has come back after a crash runs among others",
        Patch(Jobs, "_alone_from", 99),
        stories.job_that_kills_its_workers,
        promise=_WITH_THE_KILLER,
        seed=16,
    ),
    _bug(
        "suspects always run in the same order",
        wrapped(Jobs, "_next_suspect", _begin_with_the_oldest),
        stories.job_that_kills_its_workers,
        promise=_WITH_THE_KILLER,
        seed=59,
    ),
    _bug(
        "a suspect runs beside a job that waits on its last delivery",
        wrapped(Jobs, "postpone", _forget_last_deliveries),
        stories.killer_among_waiting_jobs,
    ),
    _bug(
        "a job is acknowledged without its dead letter",
        wrapped(Handover, "write_dead_letter", _hide_the_failure),
        stories.dead_letter_topic_that_refuses,
        promise="is no dead letter",
        in_ci=True,
    ),
    _bug(
        "a job is acknowledged without its delayed copy",
        wrapped(Handover, "resend", _hide_the_failure),
        stories.waiting_topic_that_refuses,
    ),
    _bug(
        "a group gets no dead-letter topic before crashes use up a job's deliveries",
        Patch(Jobs, "has_few_deliveries_left", nothing),
        stories.plain_group_with_a_killer,
        promise="is no dead letter",
    ),
    _bug(
        "a worker without a dead-letter topic stops until a job's deliveries are used up",
        Patch(Jobs, "can_afford_a_stop", True),
        stories.group_that_cannot_get_a_dead_letter_topic,
    ),
    _bug(
        "a long pause keeps the job locked",
        Patch(running, "delay_for", nothing),
        stories.retries_for_hours,
        promise="a long pause stalls the partition",
    ),
    _bug(
        "a worker that stops releases its waiting jobs",
        Patch(running.Running, "_copy", _copy_nothing),
        stories.deployments_and_new_leaders,
        promise="is given up",
        brokers=3,
    ),
    _bug(
        "a job's copy has no history",
        Patch(running, "read_resent", nothing),
        stories.deployments_during_pauses,
        promise="has lost its history",
    ),
    _bug(
        "a waiting job loses its last deliveries with its connections",
        Patch(Jobs, "_needs_copy", nothing),
        stories.restarts_during_a_pause,
        promise="is given up",
    ),
    _bug(
        "a running job does not adopt its new delivery",
        wrapped(Jobs, "_next_arrival", _adopt_nothing),
        stories.restart_during_long_jobs,
        promise="beside itself",
    ),
    _bug(
        "a job that ends without its lock is forgotten",
        Patch(Jobs, "done", nothing),
        partial(stories.restart_during_long_jobs, concurrency=2),
        promise="has run again",
    ),
    _bug(
        "a waiting job fills Apache Kafka's window",
        Patch(Jobs, "_needs_copy", Jobs.has_few_deliveries_left),
        stories.one_job_that_never_ends,
        promise="one job holds up",
        like_kafka=True,
    ),
)
