"""`task_worker` replaces a process that hangs or has done its share, and shows a probe whether it is stuck."""

import os
import signal
from datetime import timedelta

import pytest

from barnabas.client.dead_letters.headers import read_failure
from tests.support.django_shop.running import NEEDS_DJANGO_6, running_shop
from tests.support.waiting import SECONDS, eventually

pytestmark = [pytest.mark.cluster, NEEDS_DJANGO_6]


def create_queues():
    from django.core.management import call_command

    call_command("create_task_queues")


def test_a_hanging_task_costs_its_process_but_no_other_task(barnabas, postgres, tmp_path, capfd):
    with running_shop(barnabas.bootstrap, postgres) as shop:
        create_queues()
        shop.start_worker("--processes", "1", "--concurrency", "2")
        sound = shop.tasks.wait_for.enqueue(str(gate := tmp_path / "gate"))
        eventually(lambda: shop.notes(f"waiting for {gate}"))
        hanging = shop.tasks.hang.enqueue()
        eventually(lambda: "ends when its other tasks have" in capfd.readouterr().err)
        gate.touch()
        assert [(shop.finished(each).status, each.attempts) for each in (sound, hanging)] == [
            ("SUCCESSFUL", 1),
            ("FAILED", 1),
        ]
        [error] = hanging.errors
        assert (error.exception_class.__name__, "time.sleep(3600)" in error.traceback) == ("TimeLimitExceeded", True)
        [letter] = barnabas.records("dlq.tasks.default")
        assert read_failure(letter.headers).cause.endswith("TimeLimitExceeded")
        assert shop.finished(shop.tasks.process_id.enqueue()).return_value != shop.notes(f"waiting for {gate}")[0][1]
        assert shop.stop_workers() == [0]


def test_a_process_is_replaced_after_max_tasks(barnabas, postgres):
    with running_shop(barnabas.bootstrap, postgres) as shop:
        create_queues()
        results = [shop.tasks.process_id.enqueue() for _ in range(6)]
        shop.start_worker("--max-tasks", "2")
        processes = [shop.finished(result).return_value for result in results]
        assert [processes.count(each) for each in set(processes)] == [2, 2, 2]
        assert ({result.attempts for result in results}, shop.stop_workers()) == ({1}, [0])


def test_a_signal_to_all_processes_lets_their_tasks_finish(barnabas, postgres, tmp_path, capfd):
    """That is how systemd stops a unit."""
    with running_shop(barnabas.bootstrap, postgres) as shop:
        create_queues()
        supervisor = shop.start_worker("--processes", "2")
        running = shop.tasks.wait_for.enqueue(str(gate := tmp_path / "gate"))
        eventually(lambda: shop.notes(f"waiting for {gate}"))
        supervisor.terminate()
        os.kill(shop.notes(f"waiting for {gate}")[0][1], signal.SIGTERM)
        eventually(lambda: "Stopping" in capfd.readouterr().out)
        gate.touch()
        assert (supervisor.wait(SECONDS), shop.finished(running).status) == (0, "SUCCESSFUL")


def test_the_probe_is_not_touched_while_a_task_is_stuck(barnabas, postgres, tmp_path, capfd):
    with running_shop(barnabas.bootstrap, postgres, max_processing_time=1) as shop:
        create_queues()
        (stale := tmp_path / "probe" / "process-3").parent.mkdir()
        stale.touch()
        shop.start_worker("--probe", str(tmp_path / "probe"))
        stuck = shop.tasks.wait_for.enqueue(str(gate := tmp_path / "gate"))
        eventually(lambda: "the worker is not healthy" in capfd.readouterr().err)
        touched = (tmp_path / "probe" / "process-0").stat
        before = touched().st_mtime_ns
        shop.finished(shop.tasks.count_notes.using(run_after=timedelta(seconds=1)).enqueue(""))
        assert (touched().st_mtime_ns, stale.exists()) == (before, False)
        gate.touch()
        eventually(lambda: touched().st_mtime_ns > before)
        assert (shop.finished(stuck).status, stuck.attempts) == ("SUCCESSFUL", 1)


def test_a_failure_is_logged_with_its_task_and_its_traceback(barnabas, postgres, capfd):
    with running_shop(barnabas.bootstrap, postgres) as shop:
        create_queues()
        shop.start_worker()
        result = shop.finished(shop.tasks.give_up.enqueue())
        assert f"tasks.give_up ({result.id}) has failed\nTraceback" in capfd.readouterr().err


def test_a_worker_names_a_missing_migration_which_keeps_the_old_results(barnabas, postgres):
    from django.core.management import CommandError, call_command

    with running_shop(barnabas.bootstrap, postgres) as shop:
        create_queues()
        waiting = shop.tasks.process_id.enqueue()
        call_command("migrate", "barnabas", "0001", verbosity=0)
        with pytest.raises(CommandError, match=r"manage\.py migrate"):
            call_command("task_worker")
        call_command("migrate", verbosity=0)
        shop.start_worker()
        assert shop.finished(waiting).status == "SUCCESSFUL"
