"""From PostgreSQL through a worker into a copy: "in sync" is true, and a repair deletes only its own rows."""

import uuid

import pytest

from barnabas import testing
from tests.support.connect.captured_copy import Site
from tests.support.connect.java_worker import distributed_settings
from tests.support.connect.workers import worker_in_thread
from tests.support.waiting import eventually

UNWRAP = {"transforms": "rows", "transforms.rows.type": "io.debezium.transforms.ExtractNewRecordState"}
ARCHIVE = UNWRAP | {"transforms.rows.delete.tombstone.handling.mode": "drop"}
ONLY_EVEN = {
    "transforms": "rows,even",
    "transforms.rows.type": UNWRAP["transforms.rows.type"],
    "transforms.even.type": "io.confluent.connect.transforms.Filter$Value",
    "transforms.even.filter.condition": "$[?(@.is_odd == 0)]",
    "transforms.even.filter.type": "include",
    "transforms.even.missing.or.null.behavior": "include",
}


@pytest.fixture(scope="module")
def kafka():
    with testing.kafka(settings={"log.cleaner.backoff.ms": 200}) as running:
        yield running


@pytest.fixture
def site(kafka, postgres, tmp_path, request):
    settings = distributed_settings(kafka.bootstrap, uuid.uuid4().hex) | getattr(request, "param", {})
    settings |= {"barnabas.connect.allowed.paths": str(tmp_path), "offset.flush.interval.ms": "500"}
    with worker_in_thread(settings) as worker:
        yield (site := Site(kafka, worker, postgres, tmp_path))
        del site.admin


@pytest.mark.parametrize("is_quiet", [False, True])
def test_a_sink_that_was_stopped_past_retention_gets_one_new_copy(site, is_quiet):
    site.capture(10)
    site.add_sink()
    site.wait_for_rows(range(1, 11))
    site.stop(site.sink)
    site.postgres.sql("DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (11, 1)")
    site.wait_for_events(13)
    site.expire()
    if not is_quiet:
        site.postgres.sql("UPDATE t SET is_odd = 2 WHERE id = 5")
    site.resume(site.sink)
    site.wait_for_rows(range(2, 12))
    site.wait_for_commits()
    assert site.reads() == 10


def test_a_sink_that_is_added_after_the_snapshot_has_expired_gets_one(site):
    site.capture(10)
    site.wait_for_events(10)
    site.expire()
    site.add_sink()
    site.wait_for_rows(range(1, 11))


def test_a_quiet_table_is_found_behind_a_router_in_the_source(site):
    site.topic = f"routed-{site.postgres.name}"
    router = {"transforms": "r", "transforms.r.type": "RegexRouter", "transforms.r.regex": ".*"}
    site.capture(10, router | {"transforms.r.replacement": site.topic})
    site.wait_for_events(10)
    site.expire()
    site.add_sink()
    site.wait_for_rows(range(1, 11))


def test_a_sink_learns_that_a_table_is_empty_without_a_truncate_event(site):
    site.capture(4, {"skipped.operations": "t"})
    site.add_sink()
    site.wait_for_rows(range(1, 5))
    site.stop(site.sink)
    site.postgres.sql("DELETE FROM t")
    site.wait_for_events(12)
    site.expire()
    site.resume(site.sink)
    site.wait_for_rows([])
    site.wait_for("in sync", site.source)


def test_the_topic_of_a_dropped_table_raises_no_alarm(site):
    site.capture(10)
    site.wait_for_events(10)
    site.expire()
    site.postgres.sql("INSERT INTO t VALUES (11, 1); CREATE TABLE u (id int PRIMARY KEY)")
    site.wait_for_events(1)
    site.postgres.sql("DROP TABLE t")
    site.add_sink()
    site.wait_for_rows([11], "not compared")
    assert site.tables() == []


def test_a_later_snapshot_in_the_log_is_enough(site):
    site.capture(10)
    site.wait_for_events(10)
    site.expire()
    site.snapshot()
    site.add_sink()
    site.wait_for_rows(range(1, 11))
    assert site.reads() == 10


@pytest.mark.parametrize("why", ["report", "too large", "stopped"])
def test_a_table_that_may_not_be_copied_waits_for_the_command(site, why):
    site.capture(
        10, {"report": {"table.repair.mode": "report"}, "too large": {"table.repair.max.rows": 1}}.get(why, {})
    )
    site.postgres.sql("ANALYZE t")
    site.wait_for_events(10)
    site.expire()
    site.postgres.sql("INSERT INTO t VALUES (11, 1)")
    site.wait_for_events(1)
    if why == "stopped":
        site.worker.ok("DELETE", f"/connectors/{site.source}")
    site.add_sink()
    if why == "stopped":
        site.wait_for_rows([11], "waiting")
        assert site.tables()[0]["command"] == f"barnabas connector snapshot {site.source} public.t"
        return
    site.wait_for("out of sync" if why == "report" else "waiting", site.source)
    site.wait_for_rows([11], "out of sync")
    site.obey()
    site.wait_for_rows(range(1, 12))
    site.wait_for("in sync", site.source)


@pytest.mark.parametrize("site", [{"exactly.once.source.support": "enabled"}], indirect=True)
def test_transaction_markers_that_expire_are_no_loss(site):
    site.capture(10)
    site.add_sink()
    site.wait_for_rows(range(1, 11))
    site.wait_for_commits()
    site.stop(site.sink)
    site.expire()
    site.postgres.sql("INSERT INTO t VALUES (11, 1)")
    site.resume(site.sink)
    site.wait_for_rows(range(1, 12))
    assert site.reads() == 0


@pytest.mark.parametrize("place", ["source", "sink"])
def test_a_filter_keeps_no_snapshot_from_being_whole(site, place):
    site.capture(10, ONLY_EVEN if place == "source" else {})
    site.add_sink(ONLY_EVEN if place == "sink" else {})
    site.wait_for_rows([2, 4, 6, 8, 10])
    site.swap_in("SELECT * FROM t WHERE id > 2")
    site.wait_for_rows([4, 6, 8, 10])
    assert len(site.kafka.records(site.topic)) == (9 if place == "source" else 18)


@pytest.mark.parametrize("place", ["source", "sink"])
def test_a_repair_spares_an_archive(site, place):
    site.capture(10, ARCHIVE if place == "source" else {})
    site.add_sink(ARCHIVE if place == "sink" else {})
    site.wait_for_rows(range(1, 11))
    site.postgres.sql("DELETE FROM t WHERE id < 3")
    site.snapshot()
    site.wait_for_rows(range(1, 11), "out of sync")
    assert "transform" in site.tables()[0]["reason"]
    site.obey()
    site.wait_for_rows(range(1, 11))


@pytest.mark.parametrize("settings", [{}, UNWRAP])
def test_rows_that_were_deleted_before_a_reset_of_the_offsets_go(site, settings):
    site.capture(10)
    site.add_sink(settings)
    site.wait_for_rows(range(1, 11))
    for last in 5, 0:
        site.stop(site.source)
        eventually(lambda: not site.postgres.sql("SELECT 1 FROM pg_replication_slots WHERE active"), "the slot is free")
        site.postgres.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
        site.postgres.sql(f"DELETE FROM t WHERE id > {last}")
        site.worker.ok("DELETE", f"/connectors/{site.source}/offsets")
        site.resume(site.source)
        site.wait_for_rows(range(1, last + 1))
    assert site.reads() == 15


def test_a_repair_that_would_remove_most_rows_waits_for_one_command(site):
    site.capture(300)
    site.add_sink()
    site.wait_for_rows(range(1, 301))
    site.swap_in("SELECT * FROM t WHERE id <= 100")
    site.wait_for_rows(range(1, 301), "waiting")
    assert "200 of its 300 rows" in site.tables()[0]["reason"]
    site.obey()
    site.wait_for_rows(range(1, 101))


def test_a_skipped_event_shows_until_a_snapshot_has_brought_its_row(site):
    site.copy.sql("CREATE TABLE t (id int PRIMARY KEY, is_odd int CHECK (is_odd < 2))")
    site.capture(4)
    site.add_sink({"errors.tolerance": "all"})
    site.wait_for_rows(range(1, 5))
    site.postgres.sql("INSERT INTO t VALUES (5, 5)")
    site.wait_for("out of sync")
    site.postgres.sql("UPDATE t SET is_odd = 1 WHERE id = 5")
    site.obey()
    site.wait_for_rows(range(1, 6))
    assert site.reads() == 9


def test_an_archive_without_tombstones_keeps_its_rows_after_a_gap(site):
    no_deletes = {name.replace("even", "f"): it for name, it in ONLY_EVEN.items() if "even" in name}
    site.capture(4, {"tombstones.on.delete": "false"})
    site.add_sink(no_deletes | {"transforms": "f", "transforms.f.filter.condition": "$[?(@.op != 'd')]"})
    site.wait_for_rows(range(1, 5))
    site.stop(site.sink)
    site.postgres.sql("DELETE FROM t WHERE id < 3")
    site.wait_for_events(6)
    site.expire()
    site.resume(site.sink)
    eventually(lambda: any("transform" in it["reason"] for it in site.tables()), "the stale rows are reported")
    assert site.ids() == [1, 2, 3, 4]


def test_a_truncation_passes_through_a_compacted_topic(site):
    site.capture(4, **{"cleanup.policy": "compact"})
    site.add_sink({"truncate.enabled": "true"})
    site.wait_for_rows(range(1, 5))
    site.postgres.sql("TRUNCATE t; INSERT INTO t VALUES (5, 1)")
    site.wait_for_rows([5])


def test_a_large_value_that_compaction_has_taken_is_copied_again(site):
    eager = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.001"}
    site.capture(8, **eager)
    site.postgres.sql("ALTER TABLE t ADD text text, ALTER text SET STORAGE EXTERNAL; UPDATE t SET text = 'old'")
    site.add_sink({"auto.evolve": "true"})
    site.wait_for_rows(range(1, 9))
    site.wait_for_commits()
    site.stop(site.sink)
    site.postgres.sql("UPDATE t SET text = repeat('new', 3000)")

    def is_compacted():
        site.postgres.sql("UPDATE t SET is_odd = is_odd + 1")
        records = site.kafka.records(site.topic)
        return not any(b"newnew" in it.value or b'"old"' in it.value for it in records)

    eventually(is_compacted, "no event has the value", pause=0.2)
    site.resume(site.sink)
    eventually(lambda: site.copy.sql("SELECT count(*) FROM t WHERE text LIKE 'new%'") == [(8,)], "the copy has it")
    site.wait_for("in sync")
