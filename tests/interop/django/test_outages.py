"""A worker is killed, and the database and the broker restart, while a Django project enqueues tasks."""

import json
import signal
from contextlib import closing
from datetime import UTC, datetime, timedelta

import pytest

from barnabas.client.blocking import Producer
from barnabas.testing import cluster, kafka
from barnabas.testing.running import Kafka
from tests.interop.django.test_backend import TASKS, record_of
from tests.support.django_shop.running import NEEDS_DJANGO_6, running_shop
from tests.support.waiting import SECONDS, eventually

pytestmark = [pytest.mark.cluster, pytest.mark.costly, NEEDS_DJANGO_6]


def dead_letters(bootstrap):
    with closing(Kafka(bootstrap, [])) as reader:
        return {job["id"] for job in reader.values("dlq.tasks.default", value=json.loads)}


def test_sound_tasks_are_done_bad_ones_fail_and_none_is_early(postgres_server, postgres, tmp_path):
    from django.core.management import call_command
    from django.db import connection

    with (
        cluster(brokers=1) as nodes,
        running_shop(nodes.bootstrap, postgres, retry={"max_backoff": 2}, worker_timeout=20) as shop,
    ):
        call_command("create_task_queues")
        tasks, sound, bad, later = shop.tasks, [], [], []

        def enqueue(stage):
            sound.extend(tasks.echo.enqueue(f"{stage} {number}") for number in range(10))
            sound.extend([tasks.succeed_at.enqueue(3), tasks.count_notes.enqueue(stage)])
            bad.extend([tasks.refuse.enqueue(), tasks.return_a_set.enqueue()])
            for seconds in (2, 8):
                run_after = datetime.now(UTC) + timedelta(seconds=seconds)
                later.append(tasks.echo.using(run_after=run_after).enqueue(f"{stage} in {seconds} s"))

        def begin_a_task(name):
            """Returns the process that runs it, and a function that lets it go on."""
            sound.append(tasks.wait_for.enqueue(str(gate := tmp_path / name)))
            eventually(lambda: shop.notes(f"waiting for {gate}"), f"a worker waits for {name}")
            return shop.notes(f"waiting for {gate}")[0][1], gate.touch

        for _ in range(2):
            shop.start_worker("--concurrency", "3")

        pid, go_on = begin_a_task("worker")
        enqueue("worker")
        [killed] = [worker for worker in shop.workers if worker.pid == pid]
        killed.kill()
        go_on()
        shop.start_worker("--concurrency", "3")

        _, go_on = begin_a_task("database")
        interrupted = sound[-1]
        enqueue("database")
        postgres_server.kill()
        go_on()
        outage_ends = datetime.now(UTC) + timedelta(seconds=5)  # longer than five deliveries would last
        eventually(lambda: datetime.now(UTC) > outage_ends)
        postgres_server.start()
        connection.close()

        _, go_on = begin_a_task("broker")
        enqueue("broker")
        nodes.brokers[0].kill()
        go_on()
        nodes.brokers[0].start()
        enqueue("afterwards")

        assert {shop.finished(result).status for result in sound + later} == {"SUCCESSFUL"}
        assert {shop.finished(result).status for result in bad} == {"FAILED"}
        assert dead_letters(nodes.bootstrap) == {result.id for result in bad}
        assert interrupted.attempts > 1
        for result in later:
            assert shop.notes(ascii(result.args[0]))[0][0] >= result.task.run_after.timestamp()
            assert result.started_at >= result.task.run_after
        assert sorted(shop.stop_workers()) == [-signal.SIGKILL, 0, 0]


def test_a_task_that_kills_each_worker_fails_alone(postgres):
    from django.core.management import call_command

    with kafka() as barnabas, running_shop(barnabas.bootstrap, postgres, worker_timeout=2) as shop:
        call_command("create_task_queues")
        echo = shop.tasks.echo
        before, crash, after = echo.enqueue("before"), shop.tasks.crash.enqueue(), echo.enqueue("after")

        def has_failed():
            if all(worker.poll() is not None for worker in shop.workers):
                shop.start_worker("--queue", "default", "--concurrency", "3")
            crash.refresh()
            return crash.is_finished

        eventually(has_failed, pause=0.05)
        assert [shop.finished(each).status for each in (before, crash, after)] == ["SUCCESSFUL", "FAILED", "SUCCESSFUL"]
        assert [error.exception_class.__name__ for error in crash.errors] == ["TaskInterrupted"] * 3
        assert dead_letters(barnabas.bootstrap) == {crash.id}


def test_a_task_that_kills_workers_spares_a_task_of_another_queue(barnabas, postgres, tmp_path):
    from django.core.management import call_command

    with running_shop(barnabas.bootstrap, postgres, worker_timeout=2) as shop:
        call_command("create_task_queues")
        sound = shop.tasks.outlast_crashes.enqueue(str(gate := tmp_path / "gate"))
        crash = shop.tasks.crash_beside_another.enqueue()
        shop.start_worker("--processes", "1")
        eventually(lambda: len(shop.notes("outlasting")) == 3)
        gate.touch()
        assert [shop.finished(each).status for each in (sound, crash)] == ["SUCCESSFUL", "FAILED"]
        assert (sound.attempts, crash.attempts, shop.stop_workers()) == (3, 3, [0])


def test_a_brokers_restart_starts_no_running_task_again(postgres, tmp_path):
    from django.core.management import call_command

    with cluster(brokers=1) as nodes, running_shop(nodes.bootstrap, postgres) as shop:
        call_command("create_task_queues")
        for _ in range(2):
            shop.start_worker("--queue", "default", "--concurrency", "4")
        running = [shop.tasks.wait_for.enqueue(str(gate := tmp_path / "gate")) for _ in range(3)]
        eventually(lambda: len(shop.notes(f"waiting for {gate}")) == 3)
        nodes.brokers[0].kill()
        nodes.brokers[0].start()
        for result in [shop.tasks.echo.enqueue("behind the new deliveries") for _ in range(20)]:
            shop.finished(result)
        gate.touch()
        assert [(shop.finished(result).status, result.attempts) for result in running] == [("SUCCESSFUL", 1)] * 3
        with closing(Kafka(nodes.bootstrap, [])) as reader:
            reader.wait_for_group("tasks.default", timeout=SECONDS)
        assert len(shop.notes(f"waiting for {gate}")) == 3


def test_an_outage_of_the_database_is_no_attempt_of_a_task(barnabas, postgres_server, postgres, tmp_path, capfd):
    from django.core.management import call_command
    from django.db import connection

    with running_shop(barnabas.bootstrap, postgres, retry={"attempts": 1}) as shop:
        call_command("create_task_queues")
        shop.start_worker()
        ending = shop.tasks.outlast_crashes.enqueue(str(gate := tmp_path / "gate"))
        eventually(lambda: shop.notes("outlasting"))
        beginning = shop.tasks.process_id.using(run_after=timedelta(days=1)).enqueue()
        postgres_server.kill()
        gate.touch()
        barnabas.move_clock(86_400)
        shop.start_worker()
        logged = []
        eventually(lambda: logged.append(capfd.readouterr().err) or "".join(logged).count("waits for the database") > 6)
        postgres_server.start()
        connection.close()
        assert [(shop.finished(each).status, each.attempts) for each in (ending, beginning)] == [("SUCCESSFUL", 1)] * 2
        assert [worker.poll() for worker in shop.workers] == [None, None]


def test_five_deployments_give_up_no_task_of_the_next_release(barnabas, postgres):
    from django.core.management import call_command

    with running_shop(barnabas.bootstrap, postgres, retry={"backoff": 3, "max_backoff": 3}) as shop:
        call_command("create_task_queues")
        with Producer(barnabas.bootstrap) as producer:
            producer.send("tasks.default", record_of(f"{TASKS}.new"))
        query = "SELECT status, json_array_length(errors::json) FROM barnabas_storedresult"
        for count in range(1, 7):
            worker = shop.start_worker("--queue", "default")
            eventually(lambda count=count: any(status == "READY" and n >= count for status, n in shop.sql(query)))
            worker.terminate()
            assert worker.wait(SECONDS) == 0
        shop.start_worker("--queue", "default", NEW_RELEASE="1")
        eventually(lambda: shop.sql(query)[0][0] == "SUCCESSFUL")
        assert not dead_letters(barnabas.bootstrap)
