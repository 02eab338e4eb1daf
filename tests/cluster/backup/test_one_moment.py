"""A point has each transaction whole or not at all, and a restore repeats no finished job."""

import pytest

from barnabas.backup.saving import between_commits
from barnabas.backup.saving.logs import Logs
from barnabas.client.admin import Admin
from barnabas.client.blocking import Admin as BlockingAdmin
from barnabas.client.blocking import ShareConsumer
from barnabas.testing import kafka
from tests.support.saved_backups import Saved, in_transaction, save_beside_tellers, write
from tests.support.waiting import SECONDS

pytestmark = pytest.mark.cluster


@pytest.fixture
def saved(barnabas, tmp_path):
    return Saved(tmp_path / "backup", "--bootstrap", barnabas.bootstrap)


@pytest.mark.barnabas(brokers=3)
@pytest.mark.parametrize("count", [5, pytest.param(100, marks=pytest.mark.proof)])
def test_points_under_a_load_of_transactions_are_exact(barnabas, saved, count):
    points = save_beside_tellers(barnabas.bootstrap, saved, "ledger", tellers=4, points=count)
    assert [each.inexact for each in points] == [""] * count


def test_a_point_is_inexact_if_no_hold_is_granted(barnabas, saved, monkeypatch):
    barnabas.create_topic("orders")
    in_transaction(barnabas.bootstrap, "orders", b"a").commit_transaction(SECONDS)
    barnabas.wait_for_records("orders", 1)
    monkeypatch.setattr(between_commits, "PAUSES", (0.0,))
    barnabas.fail("HoldCommits", error="REQUEST_TIMED_OUT", times=None)
    [warning] = saved.run()["warnings"]
    assert "no moment between two commits" in saved.point().inexact
    assert saved.point().inexact in warning
    assert saved.values("orders") == [b"a"]
    assert saved.command("list").stdout.split()[-1] == "inexact"


def test_a_cluster_without_transactions_needs_no_hold(tmp_path):
    with kafka() as unused:
        unused.fail("HoldCommits", error="REQUEST_TIMED_OUT", times=None)
        saved = Saved(tmp_path / "backup", "--bootstrap", unused.bootstrap)
        assert (saved.run()["warnings"], saved.point().inexact) == ([], "")


def test_a_topic_that_is_created_during_a_run_has_its_part_of_a_transaction(barnabas, saved, monkeypatch):
    barnabas.create_topic("orders")
    producer, once = in_transaction(barnabas.bootstrap, "orders", b"order"), between_commits._Reader.once

    async def after_a_commit(reader):
        monkeypatch.undo()
        barnabas.create_topic("invoices")
        producer.produce("invoices", b"invoice", partition=0)
        producer.commit_transaction(SECONDS)
        return await once(reader)

    monkeypatch.setattr(between_commits._Reader, "once", after_a_commit)
    saved.run()
    assert (saved.values("orders"), saved.values("invoices"), saved.point().inexact) == ([b"order"], [b"invoice"], "")


def test_records_that_are_purged_during_a_run_are_not_ahead_of_their_group(barnabas, saved, monkeypatch):
    topic, copy = "sales-totals-repartition", Logs.copy
    barnabas.create_topic(topic, retention_ms=-1)
    write(barnabas.bootstrap, topic, [b"a", b"b", b"c"])
    with BlockingAdmin(barnabas.bootstrap) as admin:
        admin.alter_group_offsets("sales", {(topic, 0): 1})

    async def after_a_purge(logs, cluster, bounds):
        monkeypatch.undo()
        await Admin(cluster).alter_group_offsets("sales", {(topic, 0): 2})
        await Admin(cluster).delete_records({(topic, 0): 2})
        await copy(logs, cluster, bounds)

    monkeypatch.setattr(Logs, "copy", after_a_purge)
    saved.run()
    assert (saved.group("sales").offsets[0].offset, saved.values(topic), saved.point().inexact) == (2, [b"c"], "")


def jobs_until(worker, last):
    done = []
    for job in worker:
        done.append(job.offset)
        if job.offset == last:
            worker.stop()
    return done


@pytest.mark.barnabas(brokers=3)
def test_finished_jobs_stay_finished(barnabas, saved):
    barnabas.create_queues({"mails": 1})
    write(barnabas.bootstrap, "mails", [b"slow"])
    with ShareConsumer(barnabas.bootstrap, group="mails", topics="mails", prefetch=False) as slow:
        jobs = iter(slow)
        assert next(jobs).offset == 0
        write(barnabas.bootstrap, "mails", [b"quick"] * 30)
        with ShareConsumer(barnabas.bootstrap, group="mails", topics="mails") as worker:
            assert jobs_until(worker, 30) == list(range(1, 31))
        saved.run()
    assert [(each.offset, each.finished) for each in saved.group("mails").offsets] == [(0, ((1, 31),))]
    with kafka() as new:
        restored = saved.command("restore", "--yes", "--bootstrap", new.bootstrap)
        assert restored.returncode == 0, restored.stderr
        write(new.bootstrap, "mails", [b"new"])
        last = new.records("mails")[-1].offset
        with ShareConsumer(new.bootstrap, group="mails", topics="mails") as worker:
            assert jobs_until(worker, last) == [0, last]
