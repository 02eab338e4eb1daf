"""The source copies a table again when its rows may have changed without events, and only then."""

import pytest

from barnabas.connect.api import ConnectError
from tests.support.connect.migrations.examples import HARMLESS_IN_MYSQL, MYSQL, TABLE
from tests.support.connect.migrations.watching import REPAIRS, follows, is_equal, look, read_again, run, settle, states
from tests.support.connect.mysql.in_a_driver import Watcher
from tests.support.logs import capture_logs

FAMILY = (
    "CREATE TABLE people (id int PRIMARY KEY, age int)",
    "CREATE TABLE t (id int PRIMARY KEY, person int, "
    "FOREIGN KEY (person) REFERENCES people (id) ON DELETE CASCADE ON UPDATE CASCADE)",
    "CREATE TABLE lines_of_t (id int PRIMARY KEY, t int, FOREIGN KEY (t) REFERENCES t (id) ON DELETE SET NULL)",
    "INSERT INTO people VALUES (1, 1), (2, 2), (3, 3)",
    "INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)",
    "INSERT INTO lines_of_t VALUES (1, 1), (2, 2)",
)


@pytest.fixture
def shop(db):
    run(db, TABLE)
    return db


@pytest.mark.parametrize("name", MYSQL)
def test_the_copy_follows(shop, name):
    with Watcher(shop, REPAIRS) as watcher:
        follows(watcher, MYSQL[name])


@pytest.mark.costly
@pytest.mark.parametrize("name", MYSQL)
def test_the_copy_follows_what_happens_while_the_worker_is_down(shop, name):
    with Watcher(shop, REPAIRS) as before:
        look(before)
    run(shop, ["UPDATE t SET stock = 0 WHERE id = 2", *MYSQL[name]])
    with Watcher(shop, REPAIRS, offsets=before.offsets) as watcher:
        watcher.records = before.records
        follows(watcher, [])


@pytest.mark.parametrize("at_once", [True, False])
def test_harmless_changes_cause_no_snapshot_and_no_warning(shop, at_once):
    with Watcher(shop, REPAIRS) as watcher:
        look(watcher)
        with capture_logs(every_thread=True) as logs:
            for migration in [HARMLESS_IN_MYSQL] if at_once else ([each] for each in HARMLESS_IN_MYSQL):
                follows(watcher, migration)
    assert read_again(watcher) == []
    assert [each for each in logs if each["log_level"] == "warning"] == []


def test_a_constant_default_costs_one_row(shop):
    with Watcher(shop, REPAIRS | {"table.repair.max.rows": "0"}) as watcher:
        follows(watcher, MYSQL["a constant default"])
    assert read_again(watcher) == ["t"]


@pytest.mark.parametrize("change", ["DELETE FROM people WHERE id = 1", "UPDATE people SET id = 9 WHERE id = 1"])
@pytest.mark.parametrize("excluded", ["", ".*people"])
def test_a_cascade_reaches_the_copy(db, change, excluded):
    run(db, FAMILY)
    with Watcher(db, REPAIRS | {"table.exclude.list": excluded}) as watcher:
        follows(watcher, ["UPDATE people SET age = age + 1"])
        assert read_again(watcher) == []
        follows(watcher, [change])
    assert any(each.topic.endswith("people") for each in watcher.records) != bool(excluded)


@pytest.mark.parametrize("is_down", [False, True])
def test_a_cascade_reaches_the_copy_across_a_rename_of_the_parent(db, is_down):
    run(db, FAMILY)
    rename = "RENAME TABLE people TO users"
    with Watcher(db, REPAIRS) as watcher:
        look(watcher)
        if is_down:
            run(db, ["DELETE FROM people WHERE id = 1", rename])
            watcher.restart()
        follows(watcher, [] if is_down else [rename, "DELETE FROM users WHERE id = 1"])


def test_cascades_are_copied_at_a_limited_rate(db, only):
    only("mariadb")
    run(db, [*FAMILY, "INSERT INTO t SELECT seq, 3 FROM seq_10_to_1000"])
    with Watcher(db, REPAIRS | {"table.repair.cascade.rows.per.second": "1"}) as watcher:
        follows(watcher, ["DELETE FROM people WHERE id = 1"])
        db.sql("DELETE FROM people WHERE id = 2")
        look(watcher)
        assert (read_again(watcher).count("t"), states(watcher)["t"].state) == (993, "copying")


def test_a_sequence_is_no_table(shop, only):
    only("mariadb")
    with Watcher(shop, REPAIRS) as watcher:
        follows(watcher, ["CREATE SEQUENCE ids START WITH 10", "INSERT INTO t VALUES (NEXT VALUE FOR ids, 'oil', 4)"])
    assert not [each for each in watcher.records if each.topic.endswith("ids")]


def test_a_table_that_cannot_be_captured_waits_alone(shop, only):
    only("mariadb")
    shop.sql("CREATE TABLE u (id int PRIMARY KEY) WITH SYSTEM VERSIONING")
    with Watcher(shop, REPAIRS) as watcher:
        run(shop, ["INSERT INTO u VALUES (1)", "DELETE FROM t WHERE id = 1"])
        assert "system-versioned" in settle(watcher)["u"].reason
        assert is_equal(watcher, "t")
        follows(watcher, ["ALTER TABLE u DROP SYSTEM VERSIONING"])


def test_a_renamed_hidden_column_holds_up_only_its_table(shop):
    stars = "column.mask.with.3.chars"
    with Watcher(shop, REPAIRS | {stars: ".*name"}) as first:
        look(first)
        run(shop, [*MYSQL["a renamed column"], "UPDATE t SET stock = 0"])
        setting = settle(first)["t"].command.rpartition(" ")[2].strip("'")
    assert setting == f"{stars}=.*name,{shop.name}.t.title"
    with Watcher(shop, REPAIRS | {stars: setting.partition("=")[2]}, offsets=first.offsets) as watcher:
        assert settle(watcher) == {}
    assert {(each.value["after"]["title"], each.value["after"]["stock"]) for each in watcher.records} == {("***", 0)}
    assert "rice" not in repr(first.records)


def test_no_snapshot_begins_while_rds_keeps_no_binlogs(shop):
    shop.sql("CREATE TABLE mysql.rds_configuration (name varchar(100), value varchar(100))")
    try:
        shop.sql("INSERT INTO mysql.rds_configuration VALUES ('binlog retention hours', NULL)")
        with Watcher(shop) as watcher, pytest.raises(ConnectError, match="rds_set_configuration"):
            watcher.drain()
        shop.sql("UPDATE mysql.rds_configuration SET value = 24")
        with Watcher(shop, REPAIRS) as watcher:
            follows(watcher, [])
    finally:
        shop.sql("DROP TABLE mysql.rds_configuration")


def test_a_generated_column_does_not_reveal_a_hidden_one(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, Secret text, v text AS (lower(secret)) STORED)")
    db.sql("INSERT INTO t (id, secret) VALUES (1, 'clear')")
    with Watcher(db, REPAIRS | {"column.exclude.list": ".*secret"}) as watcher:
        look(watcher)
        db.sql("INSERT INTO t (id, secret) VALUES (2, 'clear')")
        assert settle(watcher)["t"].command.endswith(f"column.reviewed.list={db.name}.t.v")
    assert "clear" not in repr([each.value for each in watcher.records])


def test_a_column_that_is_altered_there_and_back_raises_a_doubt(db):
    db.sql("CREATE TABLE t (id int PRIMARY KEY, v varchar(9) CHARSET latin1)", "INSERT INTO t VALUES (1, 'a')")
    with Watcher(db, REPAIRS) as watcher:
        look(watcher)
        assert watcher.task.doubts == {}
        db.sql("ALTER TABLE t MODIFY v varbinary(9)", "ALTER TABLE t MODIFY v varchar(9) CHARSET utf8mb4")
        look(watcher)
        assert list(watcher.task.doubts) == [f"{db.name}.t"]
