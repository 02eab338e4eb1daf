"""A queue keeps its workers busy."""

from tests.simulation.scripted.coordinators import queue_flow


def test_any_number_of_jobs_pass_a_stuck_one_and_stay_finished_after_a_restart():
    queue_flow.stuck_job(1)


def test_each_idle_worker_takes_one_job_of_a_burst():
    queue_flow.burst(1)


def test_the_default_retention_deletes_only_finished_jobs():
    queue_flow.forgotten_jobs(1)
