"""The source copies a table again when its rows may have changed without events, and only then."""

import shlex

import pytest

from barnabas.connect.api import FatalError, Offsets
from barnabas.connect.changes.headers import COPY
from barnabas.connect.connectors.postgres import chunks
from tests.support.connect.debezium.in_a_driver import PARTITION, Watcher, reset
from tests.support.connect.debezium.signals import ask, finish
from tests.support.connect.migrations.examples import HARMLESS_IN_POSTGRES, POSTGRES, TABLE
from tests.support.connect.migrations.watching import (
    REPAIRS,
    follows,
    is_equal,
    look,
    read_again,
    run,
    settle,
)
from tests.support.logs import capture_logs

RENAME = POSTGRES["a renamed column"]
PARTITIONED = (
    "CREATE TABLE t (id int PRIMARY KEY, v int) PARTITION BY RANGE (id)",
    "CREATE TABLE early PARTITION OF t FOR VALUES FROM (0) TO (3)",
    "CREATE TABLE late PARTITION OF t FOR VALUES FROM (3) TO (9)",
    "INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)",
)
BY_ROOT = REPAIRS | {"publish.via.partition.root": "true"}
FILTERED = REPAIRS | {"publication.autocreate.mode": "filtered"}


@pytest.fixture
def shop(postgres):
    run(postgres, TABLE)
    return postgres


@pytest.mark.parametrize("name", POSTGRES)
def test_the_copy_follows(shop, name):
    with Watcher(shop, REPAIRS) as watcher:
        follows(watcher, POSTGRES[name])


@pytest.mark.costly
@pytest.mark.parametrize("name", POSTGRES)
def test_the_copy_follows_what_happens_while_the_worker_is_down(shop, name):
    with Watcher(shop, REPAIRS) as before:
        look(before)
    run(shop, ["UPDATE t SET stock = 0 WHERE id = 2", *POSTGRES[name]])
    with Watcher(shop, REPAIRS, offsets=before.offsets) as watcher:
        watcher.records = before.records
        follows(watcher, [])


def test_harmless_changes_cause_no_snapshot_and_no_warning(shop):
    with Watcher(shop, REPAIRS) as watcher:
        look(watcher)
        with capture_logs(every_thread=True) as logs:
            for statement in HARMLESS_IN_POSTGRES:
                follows(watcher, [statement])
    assert read_again(watcher) == []
    assert [each for each in logs if each["log_level"] == "warning"] == []


def test_a_constant_default_costs_one_row(shop):
    with Watcher(shop, REPAIRS | {"table.repair.max.rows": "0"}) as watcher:
        follows(watcher, POSTGRES["a constant default"])
    assert read_again(watcher) == ["t"]


def test_a_renamed_label_reaches_the_copy(shop):
    shop.sql("CREATE TYPE stage AS ENUM ('open'); ALTER TABLE t ADD stage stage DEFAULT 'open'")
    with Watcher(shop, REPAIRS) as watcher:
        follows(watcher, ["ALTER TYPE stage RENAME VALUE 'open' TO 'begun'"])


@pytest.mark.parametrize(
    "migration",
    [
        "TRUNCATE early",
        "DROP TABLE early",
        "CREATE TABLE more (LIKE t INCLUDING ALL); INSERT INTO more VALUES (10, 0);"
        "ALTER TABLE t ATTACH PARTITION more FOR VALUES FROM (9) TO (20)",
    ],
)
def test_the_copy_follows_partitions(postgres, migration):
    run(postgres, PARTITIONED)
    with Watcher(postgres, BY_ROOT) as watcher:
        follows(watcher, [migration])


def test_a_new_partition_and_a_wider_type_cause_no_snapshot(postgres):
    run(postgres, PARTITIONED)
    with Watcher(postgres, BY_ROOT) as watcher:
        follows(
            watcher, ["CREATE TABLE more PARTITION OF t FOR VALUES FROM (9) TO (20)", "INSERT INTO t VALUES (9, 0)"]
        )
        follows(watcher, ["ALTER TABLE t ALTER v TYPE bigint"])
    assert read_again(watcher) == []


def test_a_new_table_joins_a_filtered_publication_once_it_has_a_key(shop):
    with Watcher(shop, FILTERED) as watcher:
        follows(watcher, ["CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)"])
        shop.sql("CREATE TABLE v (id int); INSERT INTO v VALUES (1)")
        assert "REPLICA IDENTITY FULL" in settle(watcher)["v"].command
        watcher.restart()
        assert settle(watcher).keys() == {"v"}
        shop.sql("UPDATE v SET id = 2")
        follows(watcher, ["ALTER TABLE v ADD PRIMARY KEY (id)"])


def test_a_table_that_has_left_the_users_publication_waits(shop):
    shop.sql(
        "CREATE PUBLICATION own FOR TABLES IN SCHEMA public; CREATE SCHEMA s; CREATE TABLE s.u (id int PRIMARY KEY)"
    )
    shop.sql("INSERT INTO s.u VALUES (1); ALTER PUBLICATION own ADD TABLE s.u; CREATE TABLE s.private (id int)")
    with Watcher(shop, REPAIRS | {"publication.name": "own"}) as watcher:
        look(watcher)
        shop.sql("DROP TABLE s.u; CREATE TABLE s.u (id int PRIMARY KEY)")
        [(table, state)] = settle(watcher).items()
    assert (table, state.state) == ("u", "waiting")
    assert """'ALTER PUBLICATION "own" ADD TABLE ONLY "s"."u"'""" in state.command


def test_a_truncation_without_its_event_is_repaired_at_the_next_row(shop):
    with Watcher(shop, REPAIRS | {"skipped.operations": "t"}) as watcher:
        look(watcher)
        shop.sql("TRUNCATE t")
        assert "skipped.operations=none" in settle(watcher)["t"].command
        follows(watcher, ["INSERT INTO t VALUES (7, 'oil', 1)"])
    assert "t" not in [each.value["op"] for each in watcher.records]


def test_copies_keep_rows_if_deletes_are_left_out(shop):
    with Watcher(shop, REPAIRS | {"skipped.operations": "d"}) as watcher:
        look(watcher)
        finish(watcher, ask(watcher))
    assert {COPY.read(each).removal for each in watcher.records} == {0}


def without_our_notes(offsets):
    """As Debezium leaves them."""
    kept = Offsets()
    kept.set(PARTITION, offsets.get(PARTITION))
    return kept


@pytest.mark.parametrize(
    ("settings", "state"),
    [
        ({"table.repair.max.rows": "2"}, "waiting"),
        ({"table.repair.mode": "report"}, "out of sync"),
        ({}, "out of sync"),
    ],
    ids=["too large", "asked to report", "an existing connector"],
)
def test_the_state_names_the_command_and_outlives_a_restart(shop, settings, state):
    shop.sql("ANALYZE t")
    with Watcher(shop, REPAIRS | settings) as first:
        look(first)
    offsets = first.offsets if settings else without_our_notes(first.offsets)
    for migration in RENAME, []:
        with Watcher(shop, REPAIRS | settings, offsets=offsets) as watcher:
            look(watcher)
            run(shop, migration)
            found = settle(watcher)["t"]
        assert (found.state, found.command) == (state, "barnabas connector snapshot test public.t")
        assert "renamed to title" in found.reason
        assert not watcher.records
    with Watcher(shop, REPAIRS | settings, offsets=offsets) as watcher:
        finish(watcher, ask(watcher, where="id = 1"))
        assert settle(watcher).keys() == {"t"}
        finish(watcher, ask(watcher))
        follows(watcher, [])


def test_a_snapshot_that_fails_is_not_repeated(postgres):
    postgres.sql("CREATE TABLE t (id int, name text); INSERT INTO t VALUES (1, 'tea')")
    with Watcher(postgres, REPAIRS) as watcher, capture_logs(every_thread=True) as logs:
        look(watcher)
        run(postgres, RENAME)
        assert "no primary key" in settle(watcher)["t"].reason
        settle(watcher)
        assert sum("has failed" in each["event"] for each in logs) == 1
        postgres.sql("ALTER TABLE t ADD PRIMARY KEY (id)")
        follows(watcher, [])


def test_a_migration_during_a_repair_leads_to_one_more(shop):
    with Watcher(shop, REPAIRS | {"incremental.snapshot.chunk.size": "1"}) as watcher:
        look(watcher)
        run(shop, RENAME)
        watcher.poll_until(lambda: read_again(watcher))
        shop.sql("ALTER TABLE t ALTER stock TYPE int USING stock + 1")
        follows(watcher, [])
    assert len(read_again(watcher)) == 6


def test_a_row_that_comes_just_as_a_snapshot_begins_is_not_taken_for_stale(shop, monkeypatch):
    def and_then_a_row(ranges, last_key=chunks._Ranges.last_key):
        found = last_key(ranges)
        shop.sql("INSERT INTO t VALUES (9, 'oil', 1)")
        return found

    monkeypatch.setattr(chunks._Ranges, "last_key", and_then_a_row)
    with Watcher(shop, REPAIRS) as watcher:
        look(watcher)
        finish(watcher, ask(watcher))
        follows(watcher, [])


def test_a_new_partitioned_table_without_a_key_is_not_published(shop):
    with Watcher(shop, FILTERED | BY_ROOT) as watcher:
        look(watcher)
        shop.sql("CREATE TABLE p (v int) PARTITION BY LIST (v); CREATE TABLE p1 PARTITION OF p DEFAULT")
        assert "each partition" in settle(watcher)["p"].reason
        shop.sql("INSERT INTO p VALUES (1); UPDATE p SET v = 2")


def test_a_table_that_is_loaded_unlogged_is_copied(shop):
    with Watcher(shop, REPAIRS) as watcher:
        load = "CREATE UNLOGGED TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1); ALTER TABLE u SET LOGGED"
        follows(watcher, [load])


def test_a_table_that_looks_like_a_masked_one_waits_alone_until_it_is_approved(shop):
    masked = REPAIRS | {"column.mask.with.3.chars": "public.t.name", "table.repair.mode": "report"}
    with Watcher(shop, masked) as first:
        look(first)
        shop.sql("CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (1, 'kettle', 1)")
        shop.sql("CREATE TABLE v (id int PRIMARY KEY); INSERT INTO v VALUES (1)")
        [state] = settle(first).values()
        assert is_equal(first, "v")
    assert state.command == "barnabas connector alter test --set column.reviewed.list=public.u.name"
    assert "kettle" not in repr(first.records)
    with Watcher(shop, masked | {"column.reviewed.list": "public.u.name"}, offsets=first.offsets) as watcher:
        assert settle(watcher) == {}
        assert is_equal(watcher, "u")


def test_a_suspect_stays_one_under_a_new_name(shop):
    masked = REPAIRS | {"column.mask.with.3.chars": "public.t.name"}
    with Watcher(shop, masked) as watcher:
        look(watcher)
        shop.sql("CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u SELECT * FROM t")
        look(watcher)
        shop.sql("ALTER TABLE u RENAME name TO other; ALTER TABLE u RENAME TO v; UPDATE v SET id = id")
        assert settle(watcher)["v"].state == "waiting"
    assert "rice" not in repr(watcher.records)


def test_a_second_gap_before_the_stream_has_caught_up_stops_the_task(shop):
    def lose_the_slot():
        for action in "pg_terminate_backend(active_pid, 9000)", "pg_drop_replication_slot(slot_name)":
            shop.sql(f"SELECT {action} FROM pg_replication_slots WHERE database = current_database()")

    with Watcher(shop, REPAIRS | {"snapshot.mode": "when_needed"}) as watcher:
        look(watcher)
        lose_the_slot()
        follows(watcher, ["DELETE FROM t WHERE id = 1"])
        lose_the_slot()
        count = len(watcher.records)
        watcher.poll_until(lambda: len(watcher.records) > count)
        lose_the_slot()
        with pytest.raises(FatalError, match="max_slot_wal_keep_size"):
            watcher.poll_until(lambda: False)


def test_values_without_a_schema_of_their_own_come_as_text(postgres):
    postgres.sql("CREATE EXTENSION cube; CREATE TYPE pair AS (a int, b text)")
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY, spot cube NOT NULL, two pair, many pair[], grid int[][])")
    row = {"id": 1, "spot": "(1, 2)", "two": "(1,a)", "many": '{"(2,b)"}', "grid": "{{1,2},{3,4}}"}
    postgres.sql("INSERT INTO t VALUES " + repr(tuple(row.values())))
    with Watcher(postgres, REPAIRS) as watcher:
        watcher.drain()
        postgres.sql("UPDATE t SET id = id")
        watcher.drain()
    assert [each.value["after"] for each in watcher.records] == [row, row]


def test_tables_whose_names_give_one_topic_get_one_each_for_good(postgres):
    def topics(watcher):
        return {(each.value["source"]["table"], each.topic) for each in watcher.records}

    postgres.sql('CREATE TABLE "订单" (id int PRIMARY KEY); INSERT INTO "订单" VALUES (1)')
    with Watcher(postgres, REPAIRS) as first:
        first.drain()
    postgres.sql(
        'CREATE TABLE "用户" (id int PRIMARY KEY); INSERT INTO "用户" VALUES (1); INSERT INTO "订单" VALUES (2)'
    )
    with Watcher(postgres, REPAIRS, offsets=first.offsets) as second:
        second.drain()
    assert topics(first) == {("订单", "shop.public.__")}
    assert topics(first) < topics(second)
    assert len({topic for _, topic in topics(second)}) == 2
    with Watcher(postgres, REPAIRS, offsets=reset(second.offsets)) as anew:
        anew.drain()
    assert topics(anew) == topics(second)


def test_a_rewrite_raises_one_doubt_that_outlives_a_restart(shop):
    with Watcher(shop, REPAIRS) as watcher:
        look(watcher)
        assert watcher.task.doubts == {}
        shop.sql("ALTER TABLE t ALTER stock TYPE bigint USING stock * 100")
        look(watcher)
        doubts = watcher.task.doubts
        watcher.restart()
        look(watcher)
        assert (list(doubts), watcher.task.doubts) == (["public.t"], doubts)


@pytest.mark.parametrize(
    "harm",
    [
        "ALTER TABLE t SET UNLOGGED",
        "ALTER TABLE t ALTER name SET NOT NULL; CREATE UNIQUE INDEX n ON t (name);"
        "ALTER TABLE t REPLICA IDENTITY USING INDEX n",
    ],
)
def test_a_table_whose_changes_the_log_lacks_is_out_of_sync_until_its_command_has_run(shop, harm):
    with Watcher(shop, REPAIRS) as watcher:
        look(watcher)
        run(shop, [harm, "UPDATE t SET id = id + 100"])
        state = settle(watcher)["t"]
        assert state.state == "out of sync"
        follows(watcher, [shlex.split(state.command)[-1]])
