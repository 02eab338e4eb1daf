"""The SQL sink follows a table that is copied again, on PostgreSQL, MariaDB and SQLite."""

import tracemalloc
import uuid
from contextlib import closing
from itertools import islice

import pytest

from barnabas.connect.api.comparison import UNFIT
from barnabas.connect.changes.headers import COLUMNS, ROW, Form, RowHeader, SourceColumn
from barnabas.connect.connectors.sql import stored_rows, written_keys
from barnabas.connect.connectors.sql.sink import SqlSink
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.connect.driver import SinkDriver
from tests.support.connect import mariadb_server
from tests.support.connect.copied_again import Cases, Target, filled, rows
from tests.support.connect.copied_tables import CapturedTable
from tests.support.connect.sqlite_file import Sqlite
from tests.support.tiers import one_in_turn

pytestmark = pytest.mark.xdist_group("sql connectors")

COPY = {"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": True}
TABLES = {
    "postgresql": "SELECT tablename FROM pg_tables",
    "mariadb": "SHOW TABLES",
    "sqlite": "SELECT name FROM sqlite_master",
}


class SqlTarget(Target):
    table, evolution = "t", "auto.evolve"
    appending = ("insert.mode", "insert"), ("delete.enabled", False)

    def __init__(self, db, kind):
        self.db, self.kind = db, kind

    def driver(self, config=None, **options):
        target, db = self, self.db

        class Sink(SqlSink):
            def now(self):
                return target.now

        login = {"connection.url": db.jdbc_url, "connection.user": db.user, "connection.password": db.password}
        return SinkDriver(Sink, login | COPY | {"auto.create": True} | (config or {}), **options)

    def rows(self, *columns):
        return sorted(map(tuple, self.db.sql(f"SELECT {', '.join(columns)} FROM t")))

    def intrude(self, *ids):
        self.db.sql(f"INSERT INTO t (id) VALUES {', '.join(f'({it})' for it in ids)}")

    def empty(self):
        self.db.sql("DELETE FROM t")

    def drop(self):
        self.db.sql("DROP TABLE t")

    def back_up(self):
        names = "t", "barnabas_copies", "barnabas_copies_positions"
        for name in names:
            self.db.sql(f"CREATE TABLE saved_{name} AS SELECT * FROM {name}")

        def restore():
            for name in names:
                self.db.sql(f"DELETE FROM {name}")
                self.db.sql(f"INSERT INTO {name} SELECT * FROM saved_{name}")

        return restore

    def leftovers(self):
        return [name for (name,) in self.db.sql(TABLES[self.kind]) if name.startswith("barnabas_keys")]


@pytest.fixture(scope="module")
def mariadb():
    if lacking := mariadb_server.missing():
        pytest.skip(lacking)
    with mariadb_server.running_mariadb() as server:
        yield server


@pytest.fixture(params=one_in_turn(["postgresql", "mariadb", "sqlite"]))
def copy(request, tmp_path, monkeypatch):
    monkeypatch.setattr(written_keys, "ROWS_AT_ONCE", 2)
    if request.param == "sqlite":
        return SqlTarget(Sqlite(tmp_path / "shop.db"), "sqlite")
    if request.param == "mariadb":
        return SqlTarget(request.getfixturevalue("mariadb").new_database(), "mariadb")
    return SqlTarget(request.getfixturevalue("postgres"), "postgresql")


class TestCopiedAgain(Cases):
    pass


def test_a_removal_goes_on_after_a_crash_without_any_event(copy):
    table = CapturedTable()
    with copy.driver() as driver:
        copy.send(driver, *filled(table, *range(9)))
        driver.put(table.snapshot(*rows(0, 8)))
        for _ in "count", "remove":
            driver._call(driver.task._state_store.tend, 0)
        assert copy.ids() == [0, *range(2, 9)]
        driver.restart()
        driver.open(("t", 0))
        driver.tick()
        assert (copy.ids(), copy.state(driver).state) == ([0, 8], "in sync")


def test_the_new_key_becomes_the_primary_key_and_can_be_replaced_too(copy):
    table = CapturedTable()
    with copy.driver() as driver:
        copy.send(driver, *filled(table, 1))
        for table.key in ("name",), ("id",):
            copy.send(driver, *table.snapshot(*rows(2)))
            assert copy.ids() == [2]
            if copy.kind != "sqlite":
                schema = "DATABASE()" if copy.kind == "mariadb" else "'public'"
                query = f"""
                    SELECT column_name FROM information_schema.table_constraints
                    NATURAL JOIN information_schema.key_column_usage
                    WHERE constraint_type = 'PRIMARY KEY' AND table_name = 't' AND table_schema = {schema}
                """
                assert list(copy.db.sql(query)) == [table.key]


@pytest.mark.parametrize("copy", ["postgresql", "mariadb"], indirect=True)
def test_a_key_may_become_a_uuid(copy):
    table, id = CapturedTable(), str(uuid.UUID(int=1 << 127))
    with copy.driver() as driver:
        copy.send(driver, *filled(table, 1, 2))
        [event] = table.snapshot(*rows(id))
        event.headers.append(COLUMNS.header({"id": SourceColumn("uuid", Form("string"))}))
        copy.send(driver, event)
    assert copy.ids() == [id]


def test_a_table_that_has_got_the_new_key_by_hand_stays_as_it_is(copy):
    table = CapturedTable()
    copy.db.sql("CREATE TABLE t (id int UNIQUE, name varchar(9) PRIMARY KEY)")
    with copy.driver({"auto.evolve": False}) as driver:
        copy.send(driver, *filled(table, 1))
        table.key = ("name",)
        copy.send(driver, *table.snapshot(*rows(2)))
    assert copy.ids() == [2]


@pytest.mark.parametrize("is_quiet", [False, True])
def test_a_restore_under_a_running_sink_raises_a_doubt(copy, is_quiet):
    table = CapturedTable(partitions=1)
    with copy.driver() as driver:
        copy.send(driver, *filled(table, 1))
        restore = copy.back_up()
        copy.send(driver, *filled(table, 2))
        restore()
        copy.wait(driver) if is_quiet else driver.put(filled(table, 3))
        assert "t" in driver.task.doubts


@pytest.mark.parametrize("copy", ["postgresql", "sqlite"], indirect=True)
def test_another_table_of_the_same_name_raises_a_doubt(copy):
    with copy.driver() as driver:
        copy.send(driver, *filled(CapturedTable(), 1, 2))
        copy.db.sql("ALTER TABLE t RENAME TO former")
        copy.db.sql("CREATE TABLE t AS SELECT * FROM former WHERE id = 1")
        assert "not the table" in copy.reopen(driver).reason


@pytest.mark.parametrize("config", [{"truncate.enabled": False}, {"stale.rows": "keep"}])
def test_a_copy_can_keep_its_rows_at_a_truncation(copy, config):
    table = CapturedTable(partitions=1)
    with copy.driver(config) as driver:
        copy.send(driver, *filled(table, 1), table.truncate(), *filled(table, 2))
    assert copy.ids() == [1, 2]


def test_rows_that_were_kept_at_a_truncation_are_no_difference_and_outlive_a_snapshot(copy):
    table = CapturedTable(partitions=1)
    with copy.driver({"truncate.enabled": False}) as driver:
        copy.send(driver, *table.snapshot(), *filled(table, 1))
        assert not driver.task.keeps_rows("t")
        copy.send(driver, table.truncate(), *filled(table, 2))
        copy.reopen(driver)
        assert (driver.task.keeps_rows("t"), copy.state(driver).state) == (True, "in sync")
        copy.send(driver, *table.snapshot(*rows(2)))
    assert copy.ids() == [1, 2]


def test_a_truncation_waits_if_nothing_shows_whose_the_rows_are(copy):
    table = CapturedTable(partitions=1)
    row, truncation = *filled(table, 1), table.truncate()
    row.headers = truncation.headers = ()
    with copy.driver() as driver:
        copy.send(driver, row)
        with pytest.raises(DataError, match="cannot tell"):
            copy.send(driver, truncation)
    assert copy.ids() == [1]


def test_a_comparison_reads_in_pages_and_holds_no_transaction(copy, monkeypatch):
    monkeypatch.setattr(stored_rows, "PAGE_ROWS", 2)
    table = CapturedTable(partitions=1)
    table.key = ("name", "id")
    events = filled(table, *range(8, 13))
    with copy.driver() as driver:
        copy.send(driver, *events)
        tables = stored_rows.SqlTargetTables(driver.task.settings, None)
    with closing(tables._database):
        pages = []
        for page in tables.target_table("t", events[0]).stored():
            assert not tables._database.connection.in_transaction()
            pages.append([int(row["id"]) for row in page])
    assert pages == [[8, 9], [10, 11], [12]]


@pytest.mark.parametrize("copy", ["postgresql"], indirect=True)
@pytest.mark.parametrize(
    ("kind", "rounded", "is_equal"), [("bytea", "", False), ("bytea", "bits", True), ("varbit", "", True)]
)
def test_a_comparison_sees_a_column_that_keeps_only_a_part_of_a_value(copy, kind, rounded, is_equal):
    copy.db.sql(f"CREATE TABLE t (id int PRIMARY KEY, bits {kind})")
    key, bits = {"id": Schema("int32")}, Schema("bytes", name="io.debezium.data.Bits")
    headers = [COLUMNS.header({"bits": SourceColumn("varbit", Form("bytes", bits.name))})]
    headers += [ROW.header(RowHeader(texts={"bits": "0010"}))]
    schemas = Schema.struct(key | {"bits": bits}), Schema.struct(key)
    event = SinkRecord("t", {"id": 1, "bits": b"\2"}, {"id": 1}, *schemas, headers)
    with copy.driver({"round.fields": rounded}) as driver:
        copy.send(driver, event)
        tables = stored_rows.SqlTargetTables(driver.task.settings, None)
    with closing(tables._database):
        table = tables.target_table("t", event)
        [[stored]], [written] = table.stored(), table.written([event])
    assert written == (stored if is_equal else stored | {"bits": UNFIT})


@pytest.fixture(params=["enum", "set"])
def labelled(request, copy):
    """A table and its rows, with a key whose labels are not in the order of their texts."""
    copy.db.sql(f"CREATE TABLE t (a {request.param}('small', 'medium', 'large', '1'), id int, PRIMARY KEY (a, id))")
    table = CapturedTable(partitions=1)
    table.key = ("a", "id")
    return table, [{"a": label, "id": id} for id, label in enumerate(["small", "medium", "large", "1"] * 3)]


@pytest.mark.parametrize("copy", ["mariadb"], indirect=True)
def test_a_comparison_reads_each_row_of_a_key_with_labels(copy, labelled, monkeypatch):
    monkeypatch.setattr(stored_rows, "PAGE_ROWS", 2)
    table, every = labelled
    events = [table.write(it) for it in every]
    with copy.driver() as driver:
        copy.send(driver, *events)
        tables = stored_rows.SqlTargetTables(driver.task.settings, None)
    with closing(tables._database):
        pages = islice(tables.target_table("t", events[0]).stored(), len(every))
        assert sorted((row for page in pages for row in page), key=lambda it: it["id"]) == every


@pytest.mark.parametrize("copy", ["mariadb"], indirect=True)
def test_a_removal_reaches_each_row_of_a_key_with_labels(copy, labelled):
    table, every = labelled
    with copy.driver() as driver:
        copy.send(driver, *map(table.write, every))
        copy.send(driver, *table.snapshot(*every[1:]))
        assert (copy.ids(), copy.state(driver).state) == (list(range(1, 12)), "in sync")
        copy.send(driver, *table.snapshot(*every[4:8]))
        assert (copy.ids(), copy.state(driver).state) == ([4, 5, 6, 7], "in sync")


@pytest.mark.parametrize("copy", ["mariadb"], indirect=True)
@pytest.mark.parametrize("step", ["a restart", "a truncation", "a snapshot"])
def test_the_sinks_own_keys_follow_a_new_collation(copy, step):
    copy.db.sql("CREATE TABLE t (name varchar(9) PRIMARY KEY, id int) CHARSET utf8mb4 COLLATE utf8mb4_general_ci")
    table, new = CapturedTable(partitions=1), {"name": "c", "id": 3}
    table.key = ("name",)
    with copy.driver() as driver:
        copy.send(driver, table.write({"name": "a", "id": 1}))
        copy.db.sql("ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci")
        if step == "a restart":
            driver.restart()
        copy.send(driver, *(table.snapshot(new) if step == "a snapshot" else (table.truncate(), table.write(new))))
        copy.wait(driver)
        assert (copy.ids(), copy.state(driver).state) == ([3], "in sync")


def test_consent_to_a_large_removal_spares_the_rows_of_another_program(copy):
    table = CapturedTable()
    with copy.driver() as driver:
        copy.send(driver, *filled(table, *range(150)))
        copy.intrude(999)
        copy.send(driver, *table.snapshot(*rows(1)))
        command = copy.state(driver).command
    with copy.driver(dict([command.split()[-1].split("=")])) as driver:
        copy.send(driver, *filled(table, 1))
        copy.wait(driver)
        assert (copy.ids(), copy.state(driver).state) == ([1, 999], "out of sync")


def test_rows_whose_keys_were_never_kept_are_only_reported(copy):
    table = CapturedTable()
    copy.db.sql("CREATE TABLE t (id int PRIMARY KEY, name text)")
    copy.db.sql("INSERT INTO t VALUES (9, 'old')")
    copy.db.sql("CREATE TABLE barnabas_truncations (target varchar(255) PRIMARY KEY, epochs text)")
    copy.db.sql("""INSERT INTO barnabas_truncations VALUES ('t', '{"source":"shop.public.t","newest":[1,0,0]}')""")
    with copy.driver({"truncate.enabled": True}) as driver:
        copy.send(driver, *filled(table, 2))
        copy.send(driver, *table.snapshot(*rows(1)))
        assert (copy.ids(), copy.state(driver).state) == ([1, 9], "out of sync")


@pytest.mark.parametrize("copy", ["postgresql"], indirect=True)
def test_a_sink_that_cannot_keep_notes_goes_on_and_reports(copy):
    table = CapturedTable()
    with copy.driver({"copies.table": "no_such_schema.copies"}) as driver:
        copy.send(driver, *filled(table, 9))
        assert copy.state(driver).state == "in sync"
        copy.send(driver, *table.snapshot(*rows(1)))
        assert (copy.ids(), copy.state(driver).state) == ([1, 9], "out of sync")


@pytest.mark.parametrize("copy", ["postgresql"], indirect=True)
def test_a_removal_that_a_foreign_key_refuses_is_tried_again(copy):
    table = CapturedTable()
    with copy.driver() as driver:
        copy.send(driver, *filled(table, 9))
        copy.db.sql("CREATE TABLE child (id int REFERENCES t); INSERT INTO child VALUES (9)")
        copy.send(driver, *table.snapshot(*rows(1)))
        assert (copy.ids(), copy.state(driver).state) == ([1, 9], "out of sync")
        copy.db.sql("DELETE FROM child")
        copy.wait(driver)
        assert (copy.ids(), copy.state(driver).state) == ([1], "in sync")


@pytest.mark.parametrize("copy", ["sqlite"], indirect=True)
def test_a_sink_without_deletes_keeps_no_table_of_its_own(copy):
    table = CapturedTable()
    with copy.driver({"delete.enabled": False}) as driver:
        copy.send(driver, *filled(table, 9), *table.snapshot(*rows(1)), *table.snapshot())
        assert (copy.ids(), copy.state(driver).state) == ([1, 9], "in sync")
    assert copy.db.sql("SELECT name FROM sqlite_master WHERE type = 'table'") == [("t",)]


@pytest.mark.parametrize("copy", ["sqlite"], indirect=True)
def test_memory_does_not_grow_with_the_table(copy, monkeypatch):
    monkeypatch.setattr(written_keys, "ROWS_AT_ONCE", 500)
    table = CapturedTable(partitions=1)

    def peak(driver, count):
        table.migrate(phase="ended")
        table.copy["rows"] = count
        tracemalloc.reset_peak()
        for first in range(0, count, 100):
            driver.put([table.write(row, is_read=True) for row in rows(*range(first, first + 100))])
        driver.tick()
        return tracemalloc.get_traced_memory()[1]

    with copy.driver() as driver:
        copy.send(driver, *filled(table, -1))
        tracemalloc.start()
        try:
            _, small, large = (peak(driver, count) for count in (300, 300, 3000))
        finally:
            tracemalloc.stop()
    assert len(copy.ids()) == 3000
    assert large - small < 100_000


@pytest.mark.parametrize("copy", ["mariadb"], indirect=True)
def test_the_checks_for_a_copy_ask_for_the_permission_to_drop_tables_of_keys(copy):
    db, others = copy.db, "CREATE, SELECT, INSERT, UPDATE, DELETE, ALTER, CREATE TEMPORARY TABLES"
    db.sql(f"CREATE USER writer@'127.0.0.1' IDENTIFIED BY '{db.password}'")
    db.sql(f"GRANT {others} ON {db.name}.* TO writer@'127.0.0.1'")
    with copy.driver({"connection.user": "writer"}) as driver:
        remedies = [it.rpartition(": ")[2] for it in driver.task.lacks_for_copy()]
        assert remedies == [f"GRANT DROP ON `{db.name}`.* TO `writer`@`127.0.0.1`"]
        db.sql(*remedies)
        assert driver.task.lacks_for_copy() == []
