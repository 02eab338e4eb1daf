"""A snapshot resumes after a crash, and fits the stream that follows it."""

import random

import pytest

from barnabas.connect.api import ConnectError
from tests.support.connect.debezium.in_a_driver import Watcher, summary
from tests.support.logs import capture_logs

SMALL_BATCHES = {"snapshot.fetch.size": "2", "max.batch.size": "3"}
NUMBERS = "CREATE TABLE {0} (id int PRIMARY KEY, v int); INSERT INTO {0} SELECT n, 0 FROM generate_series(1, 6) n;"


def replayed(records, *, strictly):
    """The rows that the events leave. `strictly`: no row may come twice, and no update may lack its row."""
    rows = {}
    for record in records:
        if record.value is not None:
            place, operation = (record.topic.rpartition(".")[2], record.key["id"]), record.value["op"]
            assert not strictly or operation == "d" or (place in rows) == (operation == "u"), (place, operation)
            if operation == "d":
                rows.pop(place, None)
            else:
                rows[place] = record.value["after"]["v"]
    return rows


def slots(postgres):
    return [name for (name,) in postgres.sql("SELECT slot_name FROM pg_replication_slots")]


def test_a_resumed_snapshot_first_brings_the_rows_that_it_has_read_up_to_date(postgres):
    postgres.sql(NUMBERS.format("a") + NUMBERS.format("b"))
    with Watcher(postgres, SMALL_BATCHES) as watcher:
        watcher.poll_until(lambda: watcher.records)
        assert summary(watcher.records) == [("r", 1), ("r", 2)]
        postgres.sql("UPDATE a SET v = 1 WHERE id IN (2, 3); INSERT INTO a VALUES (0, 0), (7, 0); UPDATE b SET v = 1")
        watcher.restart()
        records = watcher.drain()
    assert summary(records) == [("u", 2), ("c", 0), *(("r", n) for n in (*range(3, 8), *range(1, 7)))]
    assert {record.value["after"]["v"] for record in records[-6:]} == {1}
    assert slots(postgres) == [postgres.name]


def test_the_server_decides_which_keys_come_later(postgres):
    postgres.sql("""CREATE TYPE size AS ENUM ('small', 'large');
        CREATE TABLE t (size size, id text COLLATE "en-x-icu", v int, PRIMARY KEY (size, id));
        INSERT INTO t VALUES ('small', 'a', 0), ('small', 'b''\\', 0), ('small', 'C', 0), ('large', 'A', 0)""")
    with Watcher(postgres, SMALL_BATCHES) as watcher:
        watcher.poll_until(lambda: watcher.records)
        postgres.sql("UPDATE t SET v = 1")
        watcher.restart()
        assert summary(watcher.drain()) == [("u", "a"), ("u", "b'\\"), ("r", "C"), ("r", "A")]


@pytest.mark.costly
@pytest.mark.turns("seed")
@pytest.mark.parametrize("exactly_once", [True, False])
@pytest.mark.parametrize("seed", range(3))
def test_the_topics_end_up_as_the_tables_whatever_happens_between_crashes(postgres, seed, exactly_once):
    draw = random.Random(seed)
    postgres.sql("".join(NUMBERS.format(name) for name in "abc"))
    changes = (
        "INSERT INTO {table} VALUES ({one}, 0) ON CONFLICT DO NOTHING",
        "UPDATE {table} SET v = v + 1 WHERE id >= {one}",
        "UPDATE {table} SET id = {other} WHERE id = {one} AND NOT EXISTS (SELECT FROM {table} WHERE id = {other})",
        "DELETE FROM {table} WHERE id = {one}",
    )
    with Watcher(postgres, SMALL_BATCHES) as watcher:
        for _ in range(10):
            before = len(watcher.records)
            for _ in range(6):
                where = {"table": draw.choice("abc"), "one": draw.randrange(9), "other": draw.randrange(9)}
                postgres.sql(draw.choice(changes).format(**where))
            for _ in range(12):
                if len(watcher.records) < before + 7:
                    watcher.poll()
            unstored = watcher.poll(commit=False)
            if not exactly_once:
                watcher.records += unstored
            watcher.restart()
        watcher.drain()
    tables = {(name, key): v for name in "abc" for key, v in postgres.sql(f"SELECT * FROM {name}")}
    assert replayed(watcher.records, strictly=exactly_once) == tables


def test_a_row_that_was_written_beyond_the_stored_progress_is_deleted_too(postgres):
    postgres.sql(NUMBERS.format("a"))
    with Watcher(postgres, SMALL_BATCHES) as watcher:
        watcher.poll_until(lambda: watcher.records)
        assert summary(watcher.poll(commit=False)) == [("r", 3), ("r", 4)]
        postgres.sql("DELETE FROM a WHERE id = 3")
        watcher.restart()
        assert summary(watcher.drain()) == [("d", 3), ("r", 4), ("r", 5), ("r", 6)]


def test_a_table_whose_last_rows_vanished_is_not_read_again(postgres):
    postgres.sql(NUMBERS.format("a") + NUMBERS.format("b"))
    with Watcher(postgres, SMALL_BATCHES | {"skipped.operations": "d"}) as watcher:
        watcher.poll_until(lambda: watcher.records)
        postgres.sql("DELETE FROM a WHERE id > 2")
        watcher.restart()
        watcher.poll_until(lambda: len(watcher.records) == 4)
        watcher.restart()
        watcher.drain()
    assert summary(watcher.records) == [("r", n) for n in (1, 2, *range(1, 7))]


def test_a_table_without_a_key_is_read_again_with_a_warning(postgres):
    postgres.sql("CREATE TABLE t AS SELECT generate_series(1, 5) AS n")
    with capture_logs(every_thread=True) as logs, Watcher(postgres, SMALL_BATCHES) as watcher:
        watcher.poll_until(lambda: watcher.records)
        watcher.restart()
        assert [record.value["after"]["n"] for record in watcher.drain()] == [1, 2, 3, 4, 5]
    assert any("read again" in each["event"] for each in logs)


def test_a_transaction_that_is_open_when_the_snapshot_begins_comes_once(postgres):
    postgres.sql(NUMBERS.format("a"))
    with Watcher(postgres, SMALL_BATCHES) as watcher, postgres.connect(autocommit=False) as session:
        watcher.poll_until(lambda: watcher.records)
        session.execute("INSERT INTO a VALUES (7, 0)")
        watcher.poll_until(lambda: len(watcher.records) == 6)
        session.commit()
        assert summary(watcher.drain()) == [("c", 7)]


def test_initial_only_resumes_and_leaves_nothing_on_the_server(postgres):
    postgres.sql(NUMBERS.format("a"))
    with Watcher(postgres, SMALL_BATCHES | {"snapshot.mode": "initial_only"}) as watcher:
        watcher.poll_until(lambda: watcher.records)
        watcher.restart()
        watcher.poll_until(lambda: "snapshot" not in watcher.offset)
    assert summary(watcher.records) == [("r", n) for n in range(1, 7)]
    assert slots(postgres) == postgres.sql("SELECT FROM pg_publication") == []


def test_always_reads_the_tables_at_each_start_and_misses_no_delete(postgres):
    postgres.sql(NUMBERS.format("a") + NUMBERS.format("b"))
    settings = {"snapshot.mode": "always", "snapshot.include.collection.list": "public.a"}
    with Watcher(postgres, settings) as watcher:
        assert len(watcher.drain()) == 6
        postgres.sql("DELETE FROM a WHERE id = 1; UPDATE a SET v = 1; UPDATE b SET v = 1 WHERE id = 6")
        watcher.restart()
        watcher.poll_until(lambda: "snapshot" in watcher.offset)
        watcher.drain()
    assert summary(watcher.records[6:]) == [("d", 1), ("u", 6), *(("r", n) for n in range(2, 7))]


def test_rows_that_a_policy_hides_are_not_silently_missing(postgres):
    role = f"reader_{postgres.name}"
    postgres.sql(f"""{NUMBERS.format("a")} ALTER TABLE a ENABLE ROW LEVEL SECURITY;
        CREATE ROLE {role} LOGIN REPLICATION PASSWORD '{postgres.password}'; GRANT SELECT ON a TO {role};
        CREATE PUBLICATION dbz_publication FOR TABLE a""")
    with Watcher(postgres, {"database.user": role}) as watcher, pytest.raises(ConnectError, match="row-level security"):
        watcher.drain()


@pytest.mark.parametrize(
    ("schema", "kind", "keys"),
    [("public", "citext", "abCD"), ("hidden", "hidden.citext", "ababCD"), ("public", "letter", "ababCD")],
)
def test_a_resumed_snapshot_misses_no_row_whose_key_has_an_unusual_type(postgres, schema, kind, keys):
    """Outside the search path, `>` would compare a citext as text, but ORDER BY would not."""
    postgres.sql(f"""CREATE SCHEMA hidden; CREATE EXTENSION citext SCHEMA {schema};
        CREATE TYPE letters AS ENUM ('a', 'b', 'C', 'D'); CREATE DOMAIN letter AS letters;
        CREATE TABLE t (id {kind} PRIMARY KEY); INSERT INTO t VALUES ('a'), ('b'), ('C'), ('D')""")
    with Watcher(postgres, SMALL_BATCHES) as watcher:
        watcher.poll_until(lambda: watcher.records)
        watcher.restart()
        watcher.drain()
    assert sorted(record.key["id"] for record in watcher.records) == sorted(keys)
