""" "In sync" means that the worker has compared the table: its turns, its doubts and its repairs."""

import json
import shutil
import time
import uuid
from contextlib import contextmanager

import pytest
from confluent_kafka.admin import NewPartitions

from barnabas import testing
from tests.support.cli.command_harness import run_here
from tests.support.connect.captured_copy import Site
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import worker_in_thread
from tests.support.console.browser import Browser
from tests.support.console.running import running_console
from tests.support.waiting import SECONDS, eventually

OFTEN = {"barnabas.connect.compare.interval.ms": "300"}
ONE_TASK = {"tasks.max": "1"}


@pytest.fixture(scope="module")
def kafka():
    with testing.kafka() as running:
        yield running


@pytest.fixture
def start(kafka, tmp_path):
    """Offsets are stored only when a comparison asks for that."""
    settings = distributed_settings(kafka.bootstrap, uuid.uuid4().hex)
    settings |= {"barnabas.connect.allowed.paths": str(tmp_path), "offset.flush.interval.ms": "3600000"}
    return lambda more=(): worker_in_thread(settings | dict(more))


@pytest.fixture
def site(kafka, postgres, tmp_path, start, request):
    with start(getattr(request, "param", {})) as worker:
        yield (site := Site(kafka, worker, postgres, tmp_path))
        del site.admin


def task(site):
    return next(iter(site.worker.get(f"/connectors/{site.sink}/status").json().get("tasks", [])), {})


def equal_at(site):
    return task(site).get("last_equal", {}).get("t", 0)


def wait_until_equal(site, since=0):
    eventually(lambda: equal_at(site) > since, "the table is found equal", pause=0.1)
    site.wait_for("in sync")
    query = "SELECT id, is_odd FROM t ORDER BY id"
    assert site.copy.sql(query) == site.postgres.sql(query)


def copied(site, rows=10, source=(), sink=ONE_TASK):
    site.capture(rows, source)
    site.add_sink(sink)
    wait_until_equal(site)


def command(site, *arguments):
    return run_here("connector", *arguments, site.sink, "--url", site.worker.url)


@contextmanager
def stopped(site, name):
    site.stop(name)
    yield
    site.resume(name)


def test_a_copy_is_whole_after_its_database_is_restored(site, tmp_path):
    copied(site, 20)
    with stopped(site, site.sink):
        site.copy.sql(f"VACUUM INTO '{tmp_path}/backup.db'")
    site.postgres.sql("UPDATE t SET is_odd = 7 WHERE id <= 5; INSERT INTO t SELECT generate_series(21, 30), 0")
    site.wait_for_rows(range(1, 31))
    with stopped(site, site.sink):
        since = equal_at(site) or time.time() * 1000
        shutil.copy(tmp_path / "backup.db", tmp_path / "copy.db")
    site.postgres.sql("INSERT INTO t VALUES (31, 1)")
    wait_until_equal(site, since)


@pytest.mark.parametrize("change", ["SELECT 1", "UPDATE t SET is_odd = 7 WHERE id = 1"])
def test_a_restore_to_before_a_repair_gets_another_and_loses_no_row(site, tmp_path, change):
    copied(site, 101)
    site.copy.sql("CREATE TABLE deleted (id int)")
    site.copy.sql("CREATE TRIGGER note AFTER DELETE ON t BEGIN INSERT INTO deleted VALUES (old.id); END")
    with stopped(site, site.sink):
        site.copy.sql(f"VACUUM INTO '{tmp_path}/backup.db'")
    site.postgres.sql("ALTER TABLE t ALTER is_odd TYPE bigint USING is_odd + 100")
    eventually(lambda: site.copy.sql("SELECT min(is_odd) FROM t") == [(100,)], "the rewrite is repaired", pause=0.1)
    wait_until_equal(site)
    with stopped(site, site.sink):
        since = time.time() * 1000
        shutil.copy(tmp_path / "backup.db", tmp_path / "copy.db")
    site.postgres.sql(change)
    wait_until_equal(site, since)
    assert site.copy.sql("SELECT id FROM deleted") == []


@pytest.mark.parametrize("site", [OFTEN], indirect=True)
def test_the_rows_that_a_sink_keeps_at_a_truncation_are_no_difference(site):
    copied(site, 3, {"skipped.operations": "none"}, ONE_TASK | {"truncate.enabled": "false"})
    site.postgres.sql("TRUNCATE t; INSERT INTO t VALUES (4, 0)")
    site.wait_for_rows(range(1, 5))
    since = time.time() * 1000
    eventually(lambda: equal_at(site) > since + 2000, "the table is found equal in later turns", pause=0.1)
    site.wait_for("in sync")
    assert site.copy.sql("SELECT id FROM t ORDER BY id") == [(1,), (2,), (3,), (4,)]


def test_added_partitions_bring_no_old_value_back(site):
    copied(site, 300)
    since = equal_at(site)
    with stopped(site, site.sink):
        for _ in range(10):
            site.postgres.sql("UPDATE t SET is_odd = is_odd + 1")
        site.wait_for_events(3300)
        with stopped(site, site.source):
            site.admin.create_partitions([NewPartitions(site.topic, 5)])[site.topic].result(SECONDS)
        site.postgres.sql("UPDATE t SET is_odd = 999")
        site.wait_for_events(3600)
    wait_until_equal(site, since)


@pytest.mark.parametrize("site", [OFTEN], indirect=True)
def test_few_rows_are_repaired_by_their_keys_and_many_by_a_snapshot(site):
    copied(site, 200)
    for harm, reads in ("id IN (3, 4)", 202), ("id > 50", 402):
        site.copy.sql(f"DELETE FROM t WHERE {harm}")
        site.wait_for_rows(range(1, 201))
        wait_until_equal(site, time.time() * 1000)
        assert site.reads() == reads


@pytest.mark.parametrize("site", [OFTEN], indirect=True)
def test_a_difference_that_returns_waits_for_a_person(site):
    copied(site)
    spoil = "UPDATE t SET is_odd = 7 WHERE id = 2"
    site.copy.sql(f"CREATE TRIGGER spoil AFTER UPDATE ON t WHEN new.is_odd != 7 BEGIN {spoil}; END")
    site.copy.sql(spoil)
    site.wait_for("waiting")
    assert site.tables()[0]["reason"] == "1 row is different, also after a repair. Mend the cause first"
    assert site.reads() == 11
    site.copy.sql("DROP TRIGGER spoil")
    site.obey()
    wait_until_equal(site, time.time() * 1000)


@pytest.mark.parametrize("site", [OFTEN], indirect=True)
@pytest.mark.parametrize(
    ("limit", "state"), [({"table.repair.mode": "report"}, "out of sync"), ({"table.repair.max.rows": 2}, "waiting")]
)
def test_a_repair_keeps_to_the_limits_of_the_source(site, limit, state):
    copied(site, source=limit)
    site.copy.sql("DELETE FROM t WHERE id < 4")
    site.wait_for(state)
    assert site.reads() == 10
    site.obey()
    site.wait_for_rows(range(1, 11))


@pytest.mark.parametrize("site", [OFTEN], indirect=True)
def test_busy_rows_and_rows_that_are_kept_raise_no_alarm(site):
    copied(site, sink=ONE_TASK | {"stale.rows": "keep"})
    site.copy.sql("INSERT INTO t VALUES (99, 1)")
    times = set()

    def has_had_turns():
        site.postgres.sql("UPDATE t SET is_odd = is_odd + 1 WHERE id < 9")
        now = task(site)
        assert now["tables"] == []
        times.add(now["last_equal"]["t"])
        return len(times) > 2

    eventually(has_had_turns, "it was compared twice more", pause=0.02)
    assert site.reads() == 10


def test_a_result_outlives_its_worker_and_is_the_same_on_another(kafka, postgres, tmp_path, start):
    with start() as worker:
        copied(site := Site(kafka, worker, postgres, tmp_path), sink=ONE_TASK | {"auto.evolve": "true"})
        first = equal_at(site)
    with start() as site.worker, start() as other:
        site.postgres.sql("INSERT INTO t VALUES (11, 1)")
        site.wait_for_rows(range(1, 12))
        assert equal_at(site) == first
        assert "LAST FOUND EQUAL" in command(site, "status").stdout
        site.worker = other
        site.wait_for("in sync")
        assert equal_at(site) == first
        site.postgres.sql("ALTER TABLE t ADD note text; UPDATE t SET is_odd = 5 WHERE id = 1")
        wait_until_equal(site, first)
    del site.admin


def test_each_view_shows_when_a_table_was_found_equal(site, kafka):
    copied(site)
    lines = [line for line in site.worker.get("/metrics").text.splitlines() if f'connector="{site.sink}"' in line]
    assert [float(it.split()[-1]) for it in lines if "last_equal" in it] == [
        pytest.approx(equal_at(site) / 1000, abs=1)
    ]
    assert ['state="in_sync"' in it for it in lines if "table_state" in it] == [True]
    with running_console(kafka.bootstrap, connect=site.worker.url) as url, Browser(url) as browser:
        assert "1 in sync" in browser.until(f"/connectors/{site.sink}", "Last found equal").text


def test_a_sink_shows_that_its_source_has_lost_its_slot(site):
    copied(site)
    with stopped(site, site.source):
        eventually(lambda: not site.postgres.sql("SELECT 1 FROM pg_replication_slots WHERE active"), "the slot is free")
        site.postgres.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
    eventually(lambda: any("slot" in it["reason"] for it in site.tables()), "the sink shows the cause")
    site.wait_for("out of sync")


@pytest.mark.parametrize("site", [{"barnabas.connect.compare.enable": "false"}], indirect=True)
def test_without_turns_only_the_command_says_that_a_table_is_in_sync(site):
    site.capture(10)
    site.add_sink(ONE_TASK)
    site.wait_for_rows(range(1, 11), "not compared")
    site.wait_for_commits()
    eventually(lambda: command(site, "verify").returncode == 0 and equal_at(site), "the command finds it equal")
    site.wait_for("in sync")
    site.copy.sql("DELETE FROM t WHERE id = 1")
    assert command(site, "verify").returncode == 1
    site.wait_for("out of sync")
    assert site.tables()[0]["reason"] == "1 row is missing"


def test_a_table_that_its_source_has_dropped_is_no_longer_in_sync(site):
    site.postgres.sql("CREATE TABLE u (id int PRIMARY KEY)")
    copied(site)
    site.postgres.sql("DROP TABLE t")
    site.wait_for("not compared")
    assert site.tables() == []


def test_a_source_that_takes_no_snapshot_raises_no_alarm(site):
    site.capture(10, {"snapshot.mode": "no_data", "table.repair.mode": "repair"})
    site.postgres.sql("INSERT INTO t VALUES (11, 1)")
    site.add_sink(ONE_TASK)
    site.wait_for_rows([11], "not compared")
    assert task(site)["tables"][0]["reason"] == "its source has snapshot.mode=no_data"
    doctor = run_here(
        "doctor", "--bootstrap", site.kafka.bootstrap, "--between", "0", "--json", "--connect", site.worker.url
    )
    assert "table-out-of-sync" not in [each["check"] for each in json.loads(doctor.stdout)["findings"]]
