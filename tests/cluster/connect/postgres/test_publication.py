"""The publication has what the connector needs, keeps what others need, and never goes missing silently."""

import re

import pytest

from barnabas.connect.api import ConnectError, FatalError, Offsets
from tests.support.connect.debezium.cases import ORDERS
from tests.support.connect.debezium.in_a_driver import Watcher, summary
from tests.support.connect.migrations.watching import REPAIRS, settle
from tests.support.logs import capture_logs

REPORTS = REPAIRS | {"table.repair.mode": "report"}
TWO_TABLES = "CREATE TABLE a (id int PRIMARY KEY, secret text); CREATE TABLE b (id int PRIMARY KEY);"


def filtered(tables):
    return {"publication.autocreate.mode": "filtered", "table.include.list": tables}


def test_a_filtered_publication_follows_the_filters(postgres):
    postgres.sql("CREATE TABLE a (id int); CREATE TABLE b (id int)")
    for name in "ab":
        settings = {"publication.autocreate.mode": "filtered", "table.include.list": f"public.{name}"}
        with Watcher(postgres, settings) as watcher:
            watcher.drain()
        assert postgres.value("SELECT tablename FROM pg_publication_tables") == name


def test_a_filtered_publication_gets_the_partitions_that_come_later(postgres):
    postgres.sql("""CREATE TABLE logs (id int PRIMARY KEY) PARTITION BY LIST (id);
        CREATE TABLE logs_1 PARTITION OF logs FOR VALUES IN (1)""")
    with Watcher(postgres, filtered("public.logs.*")) as watcher:
        watcher.drain()
        postgres.sql("CREATE TABLE logs_2 PARTITION OF logs FOR VALUES IN (2); INSERT INTO logs VALUES (1), (2)")
        assert summary(watcher.drain()) == [("c", 1), ("c", 2)]


def test_a_filtered_publication_keeps_its_columns_and_conditions(postgres):
    postgres.sql(f"{TWO_TABLES} CREATE PUBLICATION dbz_publication FOR TABLE a (id) WHERE (id > 1)")
    with Watcher(postgres, filtered("public.a,public.b")) as watcher:
        watcher.drain()
        postgres.sql("INSERT INTO a VALUES (1, 'x'), (2, 'x'); INSERT INTO b VALUES (3)")
        assert [record.value["after"] for record in watcher.drain()] == [{"id": 2}, {"id": 3}]


def test_a_second_connector_does_not_take_the_tables_of_the_first_out_of_their_publication(postgres):
    postgres.sql(TWO_TABLES)
    with Watcher(postgres, filtered("public.a")) as first:
        first.drain()
        with Watcher(postgres, filtered("public.b") | {"slot.name": "second"}) as second:
            second.drain()
            postgres.sql("INSERT INTO a VALUES (1); INSERT INTO b VALUES (2)")
            assert (summary(first.drain()), summary(second.drain())) == ([("c", 1)], [("c", 2)])


def test_the_log_names_the_tables_whose_updates_a_new_publication_breaks(postgres):
    postgres.sql(f"{TWO_TABLES} CREATE TABLE keyless (id int)")
    with capture_logs(every_thread=True) as logs, Watcher(postgres, {"table.include.list": "public.a"}) as watcher:
        watcher.drain()
    assert [each["tables"] for each in logs if "refuses updates" in each["event"]] == [["public.keyless"]]


def test_a_slot_that_is_older_than_the_new_publication_can_be_used(postgres):
    postgres.sql(ORDERS)
    postgres.sql("SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')")
    postgres.sql("DELETE FROM orders WHERE id = 1")
    with Watcher(postgres) as watcher:
        assert summary(watcher.drain()) == [("r", 2)]


def test_a_publication_that_is_gone_is_a_gap(postgres):
    postgres.sql(ORDERS)
    with Watcher(postgres) as watcher:
        watcher.drain()
    postgres.sql("DROP PUBLICATION dbz_publication; DELETE FROM orders WHERE id = 1")
    with Watcher(postgres, offsets=watcher.offsets) as again, pytest.raises(FatalError, match="publication is gone"):
        again.drain()
    with Watcher(postgres, {"snapshot.mode": "when_needed"}, offsets=watcher.offsets) as anew:
        anew.poll_until(lambda: anew.records)
        anew.drain()
    assert summary(anew.records) == [("r", 2)]


def test_a_change_from_a_time_without_the_publication_stops_the_task(postgres):
    """PostgreSQL 18 leaves such a change out, and only warns."""
    postgres.sql(ORDERS)
    with Watcher(postgres) as watcher:
        watcher.drain()
        postgres.sql("DROP PUBLICATION dbz_publication; DELETE FROM orders")
        postgres.sql("CREATE PUBLICATION dbz_publication FOR ALL TABLES")
        with pytest.raises(FatalError, match="dbz_publication did not exist"):
            watcher.drain()


def test_a_missing_publication_leaves_no_slot_behind(postgres):
    with Watcher(postgres, {"publication.autocreate.mode": "disabled"}) as watcher:
        with pytest.raises(ConnectError, match="dbz_publication does not exist"):
            watcher.poll()
        assert postgres.sql("SELECT FROM pg_replication_slots") == []


def reported(postgres, settings, offsets):
    with Watcher(postgres, REPORTS | settings, offsets=offsets) as watcher:
        return {table: state.reason for table, state in settle(watcher).items()}


@pytest.mark.costly
@pytest.mark.parametrize("mode", ["all_tables", "filtered"])
def test_a_table_that_new_filters_let_in_is_out_of_sync_until_a_snapshot_has_read_it(postgres, mode):
    postgres.sql(f"{TWO_TABLES} INSERT INTO a VALUES (1); INSERT INTO b VALUES (2)")
    offsets, both = Offsets(), {"publication.autocreate.mode": mode}
    assert not reported(postgres, both | {"table.exclude.list": "public.b"}, offsets)
    for _ in range(2):
        assert reported(postgres, both, offsets).keys() == {"b"}
    with Watcher(postgres, both | {"snapshot.mode": "always"}, offsets=offsets) as watcher:
        watcher.poll_until(lambda: watcher.records)
        watcher.drain()
    assert summary(watcher.records) == [("r", 1), ("r", 2)]
    assert not reported(postgres, both, offsets)


ALTER = "ALTER PUBLICATION dbz_publication"
NEW = "CREATE TABLE c (id int PRIMARY KEY)"


@pytest.mark.costly
@pytest.mark.parametrize(
    ("steps", "named"),
    [
        ([f"{ALTER} ADD TABLE b"], "b"),
        ([NEW, "INSERT INTO c VALUES (1)", f"{ALTER} ADD TABLE c"], "c"),
        ([f"{ALTER} DROP TABLE a", f"{ALTER} ADD TABLE a"], "a"),
        (["ALTER TABLE a RENAME TO c"], "c"),
        ([NEW, "INSERT INTO c VALUES (1)", "ALTER TABLE p ATTACH PARTITION c DEFAULT"], "p"),
        (["CREATE TABLE c PARTITION OF p DEFAULT", "INSERT INTO c VALUES (1)"], ""),
        (["CREATE TABLE s.c AS SELECT 1 id"], ""),
        ([NEW, f"{ALTER} ADD TABLE c"], ""),
        (["CLUSTER a USING a_pkey"], ""),
    ],
)
def test_a_table_that_joins_with_rows_is_out_of_sync_while_the_task_runs(postgres, steps, named):
    postgres.sql(f"""{TWO_TABLES} INSERT INTO a VALUES (1); INSERT INTO b VALUES (2); CREATE SCHEMA s;
        CREATE TABLE p (id int PRIMARY KEY) PARTITION BY LIST (id);
        CREATE PUBLICATION dbz_publication FOR TABLE a, p, TABLES IN SCHEMA s WITH (publish_via_partition_root);
        ALTER DATABASE {postgres.name} SET search_path = s, public""")
    with Watcher(postgres, REPORTS) as watcher:
        watcher.drain()
        for step in steps:
            postgres.sql(f"SET search_path = public; {step}")
        assert "".join(settle(watcher)) == named


def test_a_column_that_new_filters_let_in_is_named(postgres):
    postgres.sql(f"{TWO_TABLES} INSERT INTO a VALUES (1, 'x')")
    assert not reported(postgres, {"column.exclude.list": "public.a.secret"}, offsets := Offsets())
    assert reported(postgres, {}, offsets) == {"a": "the settings show the column secret now"}


def test_the_start_says_what_will_not_be_copied(postgres):
    postgres.sql("""CREATE TABLE a (id int PRIMARY KEY DEFERRABLE, at timestamp, coarse time(3), shape box);
        CREATE TABLE b (id int); CREATE UNLOGGED TABLE u (id int);
        CREATE PUBLICATION dbz_publication FOR TABLE a WITH (publish = 'insert')""")
    settings = {"table.include.list": "public.[abu],c", "column.exclude.list": "id", "time.precision.mode": "connect"}
    settings["include.unknown.datatypes"] = "false"
    with capture_logs(every_thread=True) as logs, Watcher(postgres, settings) as watcher:
        watcher.drain()
    for text, named in {
        "deferrable key": ["public.a"],
        "reports no changes": ["public.b"],
        "table.include.list has": ["c"],
        "hide nothing": ["id"],
        "only in the headers": "public.a.shape",
        "to milliseconds": ["public.a.at"],
        "leaves out": ["update", "delete"],
        "unlogged": ["public.u"],
    }.items():
        assert any(text in each["event"] and named in each.values() for each in logs), text


def test_a_new_column_that_the_role_may_not_read_does_not_stop_the_stream(postgres):
    role = f"{postgres.name}_reader"
    postgres.sql(f"""{TWO_TABLES} INSERT INTO b VALUES (1); CREATE PUBLICATION dbz_publication FOR ALL TABLES;
        CREATE ROLE {role} LOGIN REPLICATION PASSWORD '{postgres.password}'; GRANT SELECT (id) ON b TO {role}""")
    settings = {"database.user": role, "table.exclude.list": "public.a", "table.repair.mode": "repair"}
    assert not reported(postgres, settings, offsets := Offsets())
    postgres.sql('ALTER TABLE b ADD "5%" serial; INSERT INTO b VALUES (2)')
    assert re.search("5% was added .* permission denied", reported(postgres, settings, offsets)["b"])


def test_an_older_offset_names_once_the_tables_that_may_lack_a_snapshot(postgres):
    def warned(offsets):
        with capture_logs(every_thread=True) as logs, Watcher(postgres, offsets=offsets) as watcher:
            watcher.drain()
        return [each["tables"] for each in logs if "older rows" in each["event"]]

    postgres.sql(f"{TWO_TABLES} INSERT INTO a VALUES (1)")
    warned(offsets := Offsets())
    (older := Offsets()).set({"server": "shop"}, offsets.get({"server": "shop"}))
    assert warned(older) == [["public.a"]]
    assert not warned(older)
