"""The backend does what Django's documents say of tasks, and refuses what it cannot do."""

import json
import os
import subprocess
import sys
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest

from barnabas.client import ClientError
from barnabas.client.blocking import Producer
from barnabas.client.dead_letters.headers import read_failure
from barnabas.testing import kafka
from barnabas.testing.ports import claimed
from tests.support.django_shop.running import NEEDS_DJANGO_6, running_shop
from tests.support.waiting import SECONDS, eventually

pytestmark = [pytest.mark.cluster, NEEDS_DJANGO_6]
TASKS = "tests.support.django_shop.tasks"
OUTSIDE = "outside_the_project"


def manage(*words):
    from django.core.management import call_command

    call_command(*words)


def record_of(task, *args):
    """The format is stored, so later releases must still read this."""
    job = {
        "id": uuid.uuid4().hex,
        "task": task,
        "queue": "default",
        "args": args,
        "kwargs": {},
        "of a later release": 1,
    }
    return json.dumps(job | {"enqueued_at": "2027-01-01T00:00:00Z", "run_after": None}).encode()


class TestWithOneWorker:
    @pytest.fixture(scope="class")
    @classmethod
    def broker(cls):
        with kafka() as running:
            yield running

    @pytest.fixture(scope="class")
    @classmethod
    def shop(cls, broker, postgres_server, tmp_path_factory):
        folder = tmp_path_factory.mktemp("modules")
        (folder / f"{OUTSIDE}.py").write_text(f"from {TASKS} import note\nnote('imported')")
        retry = {"attempts": 3, "backoff": 0.01}
        with postgres_server.new_database() as database, running_shop(broker.bootstrap, database, retry=retry) as shop:
            manage("create_task_queues")
            shop.start_worker("--concurrency", "2", "--pythonpath", str(folder))
            shop.finished(shop.tasks.echo.enqueue("the worker runs"))
            yield shop
            assert shop.stop_workers() == [0]

    def test_a_result_has_the_call_its_times_and_its_value(self, shop):
        text = "a\0\ud800é"  # PostgreSQL's JSON types refuse the middle two
        result = shop.tasks.echo.enqueue(text, pair=(1, b"2"))
        assert (result.status, result.attempts, result.started_at) == ("READY", 0, None)
        shop.finished(result)
        assert result == shop.tasks.echo.get_result(result.id)
        assert (result.status, result.return_value) == ("SUCCESSFUL", [text, {"pair": [1, "2"]}])
        assert (result.args, result.kwargs, result.errors, result.attempts) == ([text], {"pair": [1, "2"]}, [], 1)
        assert result.enqueued_at < result.started_at == result.last_attempted_at < result.finished_at

    def test_async_calls_and_tasks_on_another_queue(self, shop, broker):
        from asgiref.sync import async_to_sync

        shop.tasks.note("counted")
        result = shop.finished(async_to_sync(shop.tasks.count_notes.aenqueue)("counted"))
        assert async_to_sync(shop.tasks.count_notes.aget_result)(result.id).return_value == 1
        assert [job["id"] for job in broker.values("tasks.mails", value=json.loads)] == [result.id]

    def test_a_task_enqueues_another(self, shop):
        result_id = shop.finished(shop.tasks.pass_on.enqueue("passed")).return_value
        assert shop.finished(shop.tasks.echo.get_result(result_id)).return_value == ["passed", {}]

    def test_each_attempt_has_its_number_its_error_and_its_signal(self, shop):
        result = shop.finished(shop.tasks.succeed_at.enqueue(3))
        assert (result.return_value, result.attempts) == (result.id, 3)
        assert [error.exception_class for error in result.errors] == [ConnectionError] * 2
        assert result.errors[1].traceback.endswith("ConnectionError: attempt 2\n")
        assert result.started_at < result.last_attempted_at
        eventually(lambda: shop.signals(result) == ["TaskBackend RUNNING"] * 3 + ["TaskBackend SUCCESSFUL"])

    @pytest.mark.parametrize(
        ("name", "args", "errors"),
        [
            ("succeed_at", [4], ["ConnectionError"] * 3),
            ("refuse", [], ["PermissionError"]),
            ("return_a_set", [], ["InvalidReturnValue"]),
            ("leave", [], ["TaskInterrupted"] * 3),
            ("fail_twice", [], ["ConnectionError"] * 2),
            ("give_up", [], ["GiveUp"]),
            ("spin", [], ["TimeLimitExceeded"]),
            ("sleep_async", [], ["TimeLimitExceeded"]),
        ],
    )
    def test_a_bad_task_fails_and_is_a_dead_letter(self, shop, broker, name, args, errors):
        result = shop.finished(getattr(shop.tasks, name).enqueue(*args))
        assert (result.status, result.attempts) == ("FAILED", len(errors))
        assert [error.exception_class.__name__ for error in result.errors] == errors
        assert result.finished_at > result.last_attempted_at
        assert [record.key for record in broker.records("dlq.tasks.default")].count(result.id.encode()) == 1
        eventually(lambda: shop.signals(result)[-1] == "TaskBackend FAILED")

    def test_a_record_runs_nothing_but_a_task(self, shop, broker, tmp_path):
        names = ["os.mkdir", f"{TASKS}.note", f"{TASKS}.echo.func", f"{TASKS}.gone", f"{OUTSIDE}.outside", "..", "x"]
        causes = {record_of(name, str(tmp_path / "made")): "UnknownTask" for name in names}
        causes |= dict.fromkeys([None, b"\xff", b"[]", b'{"id": 1}', b"[" * 100_000], "InvalidRecord")
        with Producer(broker.bootstrap) as producer:
            for value in causes:
                producer.send("tasks.default", value)

        def found():
            letters = (each for each in broker.records("dlq.tasks.default") if each.value in causes)
            return {each.value: read_failure(each.headers).cause.rpartition(".")[2] for each in letters}

        eventually(lambda: len(found()) == len(causes))
        assert found() == causes
        assert not (tmp_path / "made").exists()
        assert not shop.notes("imported")
        assert not shop.notes(str(tmp_path / "made"))
        assert shop.finished(shop.tasks.refuse.enqueue()).status == "FAILED"

    def test_a_task_that_has_succeeded_does_not_run_again(self, shop, broker):
        shop.finished(shop.tasks.echo.enqueue("once"))
        [value] = [value for value in broker.values("tasks.default") if value and b'"once"' in value]
        with Producer(broker.bootstrap) as producer:
            producer.send("tasks.default", value)
        broker.wait_for_group("tasks.default", timeout=SECONDS)
        assert len(shop.notes("'once'")) == 1

    def test_a_failed_task_runs_again_when_its_dead_letter_is_replayed(self, shop, broker):
        result = shop.finished(shop.tasks.succeed_at.enqueue(4))
        [letter] = [each for each in broker.records("dlq.tasks.default") if each.key == result.id.encode()]
        with Producer(broker.bootstrap) as producer:
            producer.send("tasks.default", letter.value, key=letter.key)
        eventually(lambda: result.refresh() or result.status == "SUCCESSFUL")

    @pytest.mark.parametrize("seconds", [-3600, 0.2, 2])
    def test_run_after(self, shop, seconds):
        task = shop.tasks.echo.using(run_after=datetime.now(UTC) + timedelta(seconds=seconds))
        result = shop.finished(task.enqueue("later"))
        assert result.started_at >= task.run_after
        assert task.get_result(result.id).task == task

    def test_run_after_takes_a_timedelta(self, shop):
        result = shop.finished(shop.tasks.echo.using(run_after=timedelta(seconds=1)).enqueue("in a second"))
        assert result.started_at >= result.enqueued_at + timedelta(seconds=1)

    def test_a_task_may_clean_up_when_its_time_is_up(self, shop):
        before = len(shop.notes("told"))
        shop.finished(shop.tasks.spin.enqueue())
        assert len(shop.notes("told")) == before + 1

    def test_a_long_chinese_text_fits(self, shop):
        assert shop.finished(shop.tasks.count_notes.enqueue("中" * 200_000)).status == "SUCCESSFUL"

    def test_a_task_inherits_no_language_and_no_time_zone(self, shop):
        for result in [shop.tasks.speak.enqueue("de", "Europe/Berlin") for _ in range(4)]:
            assert shop.finished(result).return_value == ["de", "Europe/Berlin"]
        for result in [shop.tasks.speak.enqueue() for _ in range(4)]:
            assert shop.finished(result).return_value == ["en-us", "Asia/Tokyo"]

    def test_a_task_may_use_a_pool_of_processes(self, shop):
        assert shop.finished(shop.tasks.use_a_pool.enqueue()).return_value is True

    def test_a_cancelled_task_never_runs(self, shop, broker):
        from django.tasks import default_task_backend as backend

        result = shop.tasks.echo.using(run_after=timedelta(days=30)).enqueue("cancelled")
        assert [backend.cancel(result.id), backend.cancel(result.id)] == [True, True]
        assert not backend.run_again(result.id)
        [(value, days)] = shop.sql(
            f"SELECT job, expires_at - now() FROM barnabas_storedresult WHERE id = '{result.id}'"
        )
        assert days > timedelta(days=1000)  # whatever backlog is before its record
        with Producer(broker.bootstrap) as producer:  # as if its time had come
            producer.send("tasks.default", value.encode())
        broker.wait_for_group("tasks.default", timeout=SECONDS)
        assert shop.sql("SELECT id FROM barnabas_storedresult WHERE is_cancelled AND expires_at < now() + '8 days'")
        result.refresh()
        assert (result.status, result.attempts, shop.notes("'cancelled'")) == ("FAILED", 0, [])
        assert [error.exception_class.__name__ for error in result.errors] == ["TaskCancelled"]

    def test_a_task_that_has_begun_is_not_cancelled(self, shop, tmp_path):
        from django.tasks import default_task_backend as backend

        result = shop.tasks.wait_for.enqueue(str(gate := tmp_path / "gate"))
        eventually(lambda: shop.notes(f"waiting for {gate}"))
        assert not backend.cancel(result.id)
        gate.touch()
        assert (shop.finished(result).status, backend.cancel(result.id)) == ("SUCCESSFUL", False)

    def test_a_task_that_is_given_up_while_it_runs_is_not_run_beside_itself(self, shop, broker, tmp_path):
        from django.tasks import default_task_backend as backend

        result = shop.tasks.wait_for.enqueue(str(gate := tmp_path / "gate"))
        eventually(lambda: shop.notes(f"waiting for {gate}"))
        [(job,)] = shop.sql(f"SELECT job FROM barnabas_storedresult WHERE id = '{result.id}'")
        with Producer(broker.bootstrap) as producer:
            producer.send("dlq.tasks.default", job.encode())
        assert (shop.finished(result).status, backend.run_again(result.id)) == ("FAILED", True)
        assert shop.sql(f"SELECT id FROM barnabas_storedresult WHERE id = '{result.id}' AND locked_until > now()")
        gate.touch()
        broker.wait_for_group("tasks.default", timeout=SECONDS)
        assert (shop.finished(result).status, result.attempts) == ("SUCCESSFUL", 1)

    def test_the_admin_shows_a_traceback_and_runs_a_failed_task_again(self, shop):
        from django.contrib.auth.models import Permission, User
        from django.test import Client

        failed, done = shop.finished(shop.tasks.fail_twice.enqueue()), shop.finished(shop.tasks.echo.enqueue("\ud800"))
        user, browser, url = (
            User.objects.create(username="ada", is_staff=True),
            Client(),
            "/admin/barnabas/storedresult/",
        )
        again = {"action": "run_again", "_selected_action": [failed.id, done.id]}
        browser.force_login(user)
        assert browser.get(url).status_code == 403
        user.user_permissions.add(Permission.objects.get(codename="view_storedresult"))
        assert failed.id in browser.get(url, {"q": "fail_twice", "status": "FAILED"}).text
        assert "ConnectionError: &lt;b&gt;down&lt;/b&gt;" in browser.get(f"{url}{failed.id}/change/").text
        assert browser.get(f"{url}{done.id}/change/").status_code == 200
        browser.post(url, again)
        assert shop.finished(failed).attempts == 2
        user.user_permissions.add(Permission.objects.get(codename="change_storedresult"))
        assert "Tasks that will run again: 1." in browser.post(url, again, follow=True).text
        assert (shop.finished(failed).attempts, shop.finished(done).attempts) == (4, 1)

    def test_only_a_committed_transaction_enqueues(self, shop):
        from django.db import transaction
        from django.tasks.signals import task_enqueued

        def keep(task_result, **_):
            enqueued.append(task_result)

        enqueued = []
        task_enqueued.connect(keep)
        for text in ("rolled back", "committed"):
            with transaction.atomic():
                transaction.on_commit(lambda text=text: shop.tasks.echo.enqueue(text))
                transaction.set_rollback(text == "rolled back")
        assert [shop.finished(result).return_value for result in enqueued] == [["committed", {}]]

    def test_threads_share_one_producer(self, shop):
        from django.db import connection

        def enqueue(number):
            together.wait()
            result = shop.tasks.echo.enqueue(number)
            connection.close()
            together.wait()
            return result, {each for each in threading.enumerate() if "barnabas" in each.name}

        together, before = threading.Barrier(8), set(threading.enumerate())
        with ThreadPoolExecutor(8) as pool:
            results, threads = zip(*pool.map(enqueue, range(8)), strict=True)
        assert set().union(*threads) <= before
        assert [shop.finished(result).return_value[0] for result in results] == list(range(8))

    def test_a_forked_process_enqueues_and_a_killed_one_loses_nothing(self, shop):
        program = f"""if True:
            import django, os
            django.setup()
            from {TASKS} import echo
            print(echo.enqueue("parent").id, flush=True)
            django.db.connections.close_all()
            if os.fork():
                os.wait()
            else:
                print(echo.enqueue("child").id, flush=True)
                os.kill(os.getpid(), 9)
        """
        ids = subprocess.check_output([sys.executable, "-c", program], text=True).split()
        assert [shop.finished(shop.tasks.echo.get_result(each)).return_value[0] for each in ids] == ["parent", "child"]

    @pytest.mark.parametrize("result_id", ["0" * 32, "", "a\0b", None, 7])
    def test_an_unknown_id_has_no_result(self, shop, result_id):
        from django.tasks.exceptions import TaskResultDoesNotExist

        with pytest.raises(TaskResultDoesNotExist):
            shop.tasks.echo.get_result(result_id)

    def test_what_cannot_run_is_refused_and_leaves_no_result(self, shop):
        from django.tasks.exceptions import InvalidTask

        from barnabas.django.models import StoredResult

        count = StoredResult.objects.count()
        with pytest.raises(InvalidTask, match="priority"):
            shop.tasks.echo.using(priority=1)
        with pytest.raises(InvalidTask, match="_renamed is not a task"):
            shop.tasks.renamed.enqueue()
        with pytest.raises(InvalidTask, match="a year"):
            shop.tasks.echo.using(run_after=timedelta(days=730)).enqueue("")
        with pytest.raises(TypeError, match="Unsupported type"):
            shop.tasks.echo.enqueue({1})
        with pytest.raises(ClientError):
            shop.tasks.echo.enqueue(os.urandom(2_000_000).hex())
        assert StoredResult.objects.count() == count

    @pytest.mark.parametrize(
        ("options", "message"),
        [
            ({}, "needs the option 'bootstrap'"),
            ({"bootstrap": "127.0.0.1:1", "sasl_user": "a"}, "did you mean 'sasl_username'"),
            ({"bootstrap": "127.0.0.1:1", "retry": 3}, "retry"),
            ({"bootstrap": "127.0.0.1:1", "result_ttl": "a day"}, "result_ttl"),
            *(
                ({"bootstrap": "127.0.0.1:1", "periodic": {"report": {"task": "a.b"} | entry}}, f"'report'.*{message}")
                for entry, message in [
                    ({}, "either 'every' or 'cron'"),
                    ({"every": 0.5}, "whole seconds"),
                    ({"cron": "0 25 * * *"}, "hour"),
                    ({"cron": "0 3 * * *", "zone": "Berlin"}, "time zone"),
                    ({"crontab": "0 3 * * *"}, "crontab"),
                    ({"every": 5, "args": [{1}]}, "JSON"),
                ]
            ),
        ],
    )
    def test_invalid_options_are_named(self, shop, options, message):
        from django.core.exceptions import ImproperlyConfigured

        from barnabas.django import TaskBackend

        with pytest.raises(ImproperlyConfigured, match=rf"TASKS\['other'\].*{message}"):
            TaskBackend("other", {"OPTIONS": options})

    def test_the_check_misses_the_app(self, shop):
        from django.tasks import default_task_backend
        from django.test import modify_settings

        assert default_task_backend.check() == []
        with modify_settings(INSTALLED_APPS={"remove": "barnabas.django"}):
            assert [error.id for error in default_task_backend.check()] == ["barnabas.E001"]

    def test_the_migration_is_current(self, shop):
        manage("makemigrations", "barnabas", "--check", "--dry-run")

    @pytest.mark.parametrize(
        ("words", "message"),
        [("--queue other", "no queue 'other'"), ("--backend other", "other"), ("--concurrency 0", "concurrency")],
    )
    def test_the_worker_refuses_invalid_arguments(self, shop, words, message):
        from django.core.management import CommandError

        with pytest.raises(CommandError, match=message):
            manage("task_worker", *words.split())


def test_enqueue_fails_while_the_cluster_is_unreachable(postgres):
    with claimed(1, 0) as port, running_shop(f"127.0.0.1:{port}", postgres, delivery_timeout=0.2) as shop:
        with pytest.raises(ClientError):
            shop.tasks.echo.enqueue("lost")
        assert not postgres.sql("SELECT id FROM barnabas_storedresult")


def test_tasks_wait_for_their_queue_to_be_created(barnabas, postgres):
    from django.core.management import CommandError

    with running_shop(barnabas.bootstrap, postgres, topic_prefix="shop-") as shop:
        early = shop.tasks.echo.enqueue("early")
        with pytest.raises(CommandError, match=r"(?s)shop-default.*create_task_queues"):
            manage("task_worker")
        manage("create_task_queues")
        manage("create_task_queues")
        shop.start_worker()
        assert shop.finished(early).status == "SUCCESSFUL"


def test_sigterm_lets_a_task_finish_and_starts_no_other(barnabas, postgres, tmp_path, capfd):
    with running_shop(barnabas.bootstrap, postgres) as shop:
        manage("create_task_queues")
        worker = shop.start_worker("--queue", "default")
        running = shop.tasks.wait_for.enqueue(str(gate := tmp_path / "gate"))
        eventually(lambda: running.refresh() or running.status == "RUNNING")
        waiting = shop.tasks.echo.enqueue("waiting")
        worker.terminate()
        eventually(lambda: "Stopping" in capfd.readouterr().out)
        gate.touch()
        assert worker.wait(SECONDS) == 0
        assert [shop.tasks.wait_for.get_result(running.id).status, barnabas.lag("tasks.default")] == ["SUCCESSFUL", 1]
        assert shop.tasks.echo.get_result(waiting.id).status == "READY"


def test_a_new_task_waits_for_a_new_worker(barnabas, postgres):
    with running_shop(barnabas.bootstrap, postgres) as shop:
        manage("create_task_queues")
        old = shop.start_worker()
        with Producer(barnabas.bootstrap) as producer:
            producer.send("tasks.default", record_of(f"{TASKS}.new"))
        eventually(lambda: postgres.sql("SELECT id FROM barnabas_storedresult WHERE errors LIKE '%UnknownTask%'"))
        assert shop.finished(shop.tasks.echo.enqueue("meanwhile")).status == "SUCCESSFUL"
        shop.start_worker(NEW_RELEASE="1")
        old.terminate()
        eventually(lambda: postgres.sql("""SELECT id FROM barnabas_storedresult WHERE return_value = '"new"'"""))


def test_results_expire_but_not_before_their_task_is_due(barnabas, postgres):
    from django.tasks.exceptions import TaskResultDoesNotExist

    with running_shop(barnabas.bootstrap, postgres, result_ttl=0.001) as shop:
        manage("create_task_queues")
        expired = shop.tasks.count_notes.enqueue("")
        later = shop.tasks.echo.using(run_after=datetime.now(UTC) + timedelta(days=30)).enqueue("later")
        eventually(lambda: postgres.sql("SELECT id FROM barnabas_storedresult WHERE expires_at < now()"))
        with pytest.raises(TaskResultDoesNotExist):
            expired.refresh()
        shop.start_worker("--queue", "default")
        eventually(lambda: postgres.sql("SELECT id FROM barnabas_storedresult") == [(later.id,)])
        later.refresh()


def test_a_project_without_time_zones_has_local_times(barnabas, postgres):
    with running_shop(barnabas.bootstrap, postgres, use_tz=False) as shop:
        manage("create_task_queues")
        shop.start_worker()
        task = shop.tasks.echo.using(run_after=datetime.now() + timedelta(seconds=1))
        result = shop.finished(task.enqueue("local"))
        assert result.enqueued_at < task.run_after <= result.started_at < datetime.now()
        assert task.get_result(result.id).task == task
