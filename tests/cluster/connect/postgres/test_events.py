"""The events of rows and changes: the same as Debezium's, and right where Debezium's are not."""

from datetime import date
from decimal import Decimal

import pytest

from barnabas.connect.api import FatalError
from tests.support.connect.debezium.cases import CASES, LARGE, ORDERS
from tests.support.connect.debezium.events import MARKS, assert_same, comparable, encoded, play, prepare, recorded
from tests.support.connect.debezium.in_a_driver import Watcher, summary
from tests.support.logs import capture_logs


def rows(records):
    """The new rows, after a check against their schemas."""
    return [record.value["after"] for record in records if encoded(record)[2]]


@pytest.mark.costly
@pytest.mark.parametrize("name", CASES)
def test_the_events_are_those_that_debezium_gave(postgres, name):
    case = CASES[name]
    prepare(case, postgres)
    with Watcher(postgres, {"include.unknown.datatypes": "false"} | case.settings) as watcher:

        def wait_for_mark(number):
            watcher.poll_until(lambda: any(record.key == {"step": number} for record in watcher.records))

        watcher.poll_until(lambda: watcher.offset and "snapshot" not in watcher.offset)
        play(case, postgres, wait_for_mark)
        watcher.poll_until(lambda: "txId" not in watcher.offset)
    records = [encoded(record) for record in watcher.records if not record.topic.endswith(MARKS)]
    assert_same(comparable(records, names={postgres.name: "shop"}), recorded(name))


def test_rows_from_before_a_migration_keep_their_values(postgres):
    postgres.sql("CREATE TYPE old AS ENUM ('a'); CREATE TABLE t (id int PRIMARY KEY, v int, e old)")
    with Watcher(postgres) as watcher:
        watcher.drain()
        postgres.sql("INSERT INTO t VALUES (1, NULL, 'a')")
        postgres.sql("DELETE FROM t; ALTER TABLE t ALTER v SET NOT NULL, DROP e, DROP id; DROP TYPE old")
        insert, delete, _ = watcher.drain()
    assert rows([insert]) == [{"id": 1, "v": None, "e": "a"}]
    assert delete.key == {"id": 1}


def test_the_changes_of_a_table_that_is_gone_have_their_key(postgres):
    postgres.sql(ORDERS)
    with Watcher(postgres) as watcher:
        watcher.drain()
        postgres.sql("DELETE FROM orders WHERE id = 1; DROP TABLE orders")
        assert summary(watcher.drain()) == [("d", 1)]


def test_values_that_debezium_loses_arrive(postgres):
    postgres.sql(
        """CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (id int PRIMARY KEY, n name, m mood[], i interval[])"""
    )
    with Watcher(postgres) as watcher:
        watcher.drain()
        postgres.sql("INSERT INTO t VALUES (1, 'pg', '{ok,NULL}', '{1 second}')")
        assert rows(watcher.drain()) == [{"id": 1, "n": "pg", "m": ["ok", None], "i": [1_000_000]}]


def test_the_text_of_values_does_not_depend_on_the_databases_settings(postgres):
    for setting in ("DateStyle = German", "TimeZone = 'Asia/Kolkata'", "bytea_output = escape"):
        postgres.sql(f"ALTER DATABASE {postgres.name} SET {setting}")
    insert = "INSERT INTO t VALUES ('infinity', '2024-02-01 10:00Z', 'a')"
    postgres.sql(f"CREATE TABLE t (d date, at timestamptz(0), b bytea); {insert}")
    with Watcher(postgres, {"time.precision.mode": "connect"}) as watcher:
        watcher.drain()
        postgres.sql(insert)
        watcher.drain()
    assert rows(watcher.records) == [{"d": date.max, "at": "2024-02-01T10:00:00Z", "b": b"a"}] * 2


MISFITS = "CREATE TABLE t (n numeric(3,1) NOT NULL, a int[]); INSERT INTO t VALUES ('NaN', '{{1}}'), (1, '{1}')"


def test_a_value_that_its_form_cannot_hold_becomes_null_with_a_warning(postgres):
    postgres.sql(MISFITS)
    with capture_logs(every_thread=True) as logs, Watcher(postgres) as watcher:
        assert rows(watcher.drain()) == [{"n": None, "a": None}, {"n": Decimal(1), "a": [1]}]
    assert [each["column"] for each in logs if "become null" in each["event"]] == ["public.t.n", "public.t.a"]


@pytest.mark.parametrize(
    ("settings", "problem"),
    [
        ({"event.converting.failure.handling.mode": "fail"}, r"public\.t\.n cannot be converted"),
        ({"column.mask.with.3.chars": "public.t.n"}, r"public\.t\.n is not text"),
    ],
)
def test_a_column_that_cannot_be_written_as_asked_stops_the_task(postgres, settings, problem):
    postgres.sql(MISFITS)
    settings = settings | {"table.repair.mode": "off"}
    with Watcher(postgres, settings) as watcher, pytest.raises(FatalError, match=problem):
        watcher.drain()


def test_patterns_that_hide_no_column_are_reported(postgres):
    postgres.sql(ORDERS)
    settings = {"column.mask.with.3.chars": "public.orders.item,orders.item", "column.exclude.list": "item"}
    with capture_logs(every_thread=True) as logs, Watcher(postgres, settings) as watcher:
        watcher.drain()
    assert [each["patterns"] for each in logs if "hide nothing" in each["event"]] == [["item", "orders.item"]]


def test_a_delete_whose_key_is_unknown_removes_no_other_row(postgres):
    postgres.sql(ORDERS)
    with Watcher(postgres, {"message.key.columns": "public.orders:item"}) as watcher:
        watcher.drain()
        postgres.sql("DELETE FROM orders WHERE id = 1")
        [delete] = watcher.drain()
    assert (delete.key, delete.value["before"]["id"]) == (None, 1)


def test_a_key_that_is_large_enough_for_toast_is_no_placeholder(postgres):
    postgres.sql(f"""CREATE TABLE t (id text PRIMARY KEY, n int, f float8[]);
        ALTER TABLE t ALTER id SET STORAGE EXTERNAL, ALTER f SET STORAGE EXTERNAL;
        INSERT INTO t VALUES ({LARGE}, 0, array_fill(0.5, ARRAY[400]))""")
    with Watcher(postgres, {"unavailable.value.placeholder": "hex:01ff"}) as watcher:
        [read] = watcher.drain()
        postgres.sql("UPDATE t SET n = 1")
        [update] = watcher.drain()
    assert update.key == read.key
    assert rows([update]) == [{**read.key, "n": 1, "f": [1, -1]}]


def test_a_publications_columns_and_condition_hold_for_the_snapshot_too(postgres):
    postgres.sql(f"{ORDERS}; CREATE TABLE other AS SELECT 1 AS id")
    postgres.sql("""CREATE PUBLICATION "it's ""mine" FOR TABLE orders (id, item) WHERE (id % 2 = 0)""")
    with Watcher(postgres, {"publication.name": "it's \"mine", "publication.autocreate.mode": "disabled"}) as watcher:
        watcher.drain()
        postgres.sql("UPDATE orders SET item = 'rice'")
        watcher.drain()
    assert rows(watcher.records) == [{"id": 2, "item": "milk"}, {"id": 2, "item": "rice"}]


def test_an_inherited_row_comes_once_under_its_own_table(postgres):
    postgres.sql("CREATE TABLE a (id int); CREATE TABLE b () INHERITS (a); INSERT INTO b VALUES (1)")
    with Watcher(postgres) as watcher:
        assert [record.topic for record in watcher.drain()] == ["shop.public.b"]


def test_a_replicated_transaction_names_its_origin(postgres):
    postgres.sql(f"{ORDERS}; SELECT pg_replication_origin_create('{postgres.name}')")
    with Watcher(postgres) as watcher, postgres.connect() as session:
        watcher.drain()
        session.execute(f"SELECT pg_replication_origin_session_setup('{postgres.name}')")
        session.execute("SELECT pg_replication_origin_xact_setup('0/10', now()); DELETE FROM orders WHERE id = 1")
        source = watcher.drain()[0].value["source"]
    assert (source["origin"], source["origin_lsn"]) == (postgres.name, 16)


def test_heartbeats_come_with_their_query(postgres):
    postgres.sql("CREATE TABLE beats (id serial PRIMARY KEY)")
    settings = {"heartbeat.interval.ms": "60000", "heartbeat.action.query": "INSERT INTO beats DEFAULT VALUES"}
    with Watcher(postgres, settings) as watcher:
        watcher.poll_until(lambda: len(watcher.records) == 2)
    heartbeat, beat = watcher.records
    assert (heartbeat.topic, heartbeat.key) == ("__debezium-heartbeat.shop", {"serverName": "shop"})
    assert encoded(heartbeat)
    assert summary([beat]) == [("c", 1)]


def test_a_default_from_before_a_change_of_type_is_left_out(postgres):
    postgres.sql("""CREATE TABLE t (at timestamptz DEFAULT '2024-02-01 10:00Z', n float8 DEFAULT 'NaN');
        ALTER TABLE t ALTER at TYPE timestamp; INSERT INTO t VALUES (NULL, 1)""")
    with Watcher(postgres) as watcher:
        assert rows(watcher.drain()) == [{"at": None, "n": 1}]


def test_the_old_row_of_a_partition_with_full_identity_is_whole(postgres):
    postgres.sql("""CREATE TABLE t (id int PRIMARY KEY, v int NOT NULL) PARTITION BY LIST (id);
        CREATE TABLE part PARTITION OF t DEFAULT; ALTER TABLE part REPLICA IDENTITY FULL""")
    with Watcher(postgres, {"publish.via.partition.root": "true"}) as watcher:
        watcher.drain()
        postgres.sql("INSERT INTO t VALUES (1, 5); UPDATE t SET v = 6")
        assert watcher.drain()[1].value["before"] == {"id": 1, "v": 5}


def test_rows_do_not_share_a_key_when_the_stream_lacks_a_generated_part_of_it(postgres):
    postgres.sql("CREATE TABLE t (id int, v int, w int GENERATED ALWAYS AS (v * 2) STORED, PRIMARY KEY (id, w))")
    with Watcher(postgres) as watcher:
        watcher.drain()
        postgres.sql("INSERT INTO t VALUES (1, 1), (1, 2)")
        assert [record.key for record in watcher.drain()] == [None, None]


@pytest.mark.parametrize(("reviewed", "digits"), [("", []), ("public.t.digits", ["123"])])
def test_a_column_that_is_generated_from_a_hidden_one_needs_approval(postgres, reviewed, digits):
    generated = "digits text GENERATED ALWAYS AS (replace(ssn, '-', '')) STORED"
    postgres.sql(f"CREATE TABLE t (id int PRIMARY KEY, ssn text, {generated})")
    with Watcher(postgres, {"column.exclude.list": "public.t.ssn", "column.reviewed.list": reviewed}) as watcher:
        watcher.drain()
        postgres.sql("INSERT INTO t VALUES (1, '1-23')")
        assert [record.value["after"].get("digits") for record in watcher.drain()] == digits
