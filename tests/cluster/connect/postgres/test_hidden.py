"""Neither a filter nor a rename reveals a hidden column."""

import re

import pytest

from barnabas.connect.api import FatalError, Offsets
from barnabas.connect.connectors.capture.incremental.state import Job, State
from tests.support.connect.debezium.in_a_driver import PARTITION, Watcher, reset, summary
from tests.support.connect.debezium.signals import LATER, ask, finish
from tests.support.connect.migrations.watching import REPAIRS, look, settle

TABLE = "CREATE TABLE t (id int PRIMARY KEY, v text, secret text); INSERT INTO t VALUES (1, 'a', 'clear');"
STARS = "column.mask.with.3.chars"
MASK = {STARS: "public.t.secret"}
RENAME = "ALTER TABLE t RENAME secret TO other;"
SWAP = "ALTER TABLE t RENAME v TO x; ALTER TABLE t RENAME secret TO v; ALTER TABLE t RENAME x TO secret;"
WRITE = "UPDATE t SET id = id;"


def offsets_after_a_run(postgres, settings):
    with Watcher(postgres, settings, offsets=(offsets := Offsets())) as watcher:
        watcher.drain()
    return offsets


def assert_stops(watcher):
    """The table waits. Where no snapshot could make up for its events, the task fails."""

    def why():
        assert "clear" not in repr([each.value for each in watcher.records[before:]])
        return [each.reason for each in watcher.task.table_states.values() if each.state == "waiting"]

    expected, before = r"hidden column public\.t\.secret\b.*(; hide it|replace its old name)", len(watcher.records)
    if watcher.task.settings.snapshot_mode in ("no_data", "initial_only"):
        with pytest.raises(FatalError, match=expected):
            watcher.poll_until(why)
    else:
        watcher.poll_until(why)
        watcher.drain()
        assert re.search(expected, why()[0])


@pytest.mark.costly
def test_a_filter_tests_only_visible_columns(postgres):
    postgres.sql(f"{TABLE} CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)")
    with Watcher(postgres, LATER | MASK) as watcher:
        for table, where in ("t", "secret > 'b'"), ("u", "EXISTS (SELECT FROM t WHERE secret > 'b')"):
            assert "signal.filters.trusted" in str(finish(watcher, ask(watcher, table, where=where)).problems)
        assert not watcher.records
        assert finish(watcher, ask(watcher, where="ID in (1, 2) and not (v like 'b%')")).rows == 1


def test_a_filter_from_the_offsets_is_checked_too(postgres):
    postgres.sql(TABLE)
    offsets = offsets_after_a_run(postgres, LATER | MASK)
    state = State((Job("a", "public.t", "secret > 'b'"),)).with_report("a", "execute-snapshot")
    offsets.set(PARTITION, offsets.get(PARTITION) | state.to_offset())
    with Watcher(postgres, LATER | MASK, offsets=offsets) as watcher:
        assert finish(watcher, "a").problems
    assert not watcher.records


def test_a_hidden_primary_key_does_not_become_the_cursor(postgres):
    postgres.sql("CREATE TABLE t (id int NOT NULL, secret text PRIMARY KEY); INSERT INTO t VALUES (1, 'clear')")
    with Watcher(postgres, LATER | MASK | {"message.key.columns": "public.t:id"}) as watcher:
        assert finish(watcher, ask(watcher)).problems
        assert finish(watcher, ask(watcher, surrogate="id")).rows == 1


def test_a_hidden_primary_key_stays_out_of_the_first_snapshots_offsets(postgres):
    postgres.sql("CREATE TABLE t (id int NOT NULL, secret text PRIMARY KEY)")
    postgres.sql("INSERT INTO t SELECT n, 'clear' || n FROM generate_series(1, 9) n")
    with Watcher(postgres, MASK | {"message.key.columns": "public.t:id", "snapshot.fetch.size": "2"}) as watcher:
        watcher.poll_until(lambda: watcher.records)
        assert "clear" not in repr(watcher.offset)
        watcher.poll_until(lambda: len(watcher.records) == 9)


@pytest.mark.costly
@pytest.mark.parametrize(
    "settings",
    [
        MASK,
        {"column.mask.hash.v2.SHA-256.with.salt.s": "public.t.secret"},
        {"column.truncate.to.1.chars": "public.t.secret"},
        {"column.exclude.list": "public.t.secret"},
        MASK | {"column.truncate.to.99.chars": ".*(secret|other)"},
        {"column.include.list": "public.t.(id|other)"},
    ],
)
def test_a_rename_stops_the_table(postgres, settings):
    postgres.sql(TABLE)
    with Watcher(postgres, settings) as watcher:
        watcher.drain()
        postgres.sql(RENAME + WRITE)
        assert_stops(watcher)


@pytest.mark.costly
@pytest.mark.parametrize(
    ("mode", "change"),
    [
        ("always", RENAME),
        ("no_data", f"{RENAME} ALTER TABLE t ADD secret text; {WRITE}"),
        ("no_data", f"{RENAME} {WRITE} ALTER TABLE t DROP other"),
        ("no_data", SWAP + WRITE + SWAP),
        ("no_data", "ALTER TABLE t RENAME TO u; UPDATE u SET id = id; DROP TABLE u"),
        ("no_data", "CREATE SCHEMA s; ALTER TABLE t SET SCHEMA s; UPDATE s.t SET id = id"),
        ("no_data", f"DROP TABLE t; {TABLE} {RENAME} {WRITE}"),
    ],
)
def test_a_rename_while_the_worker_is_down_stops_the_table(postgres, mode, change):
    postgres.sql(TABLE)
    offsets = offsets_after_a_run(postgres, settings := MASK | {"snapshot.mode": mode})
    postgres.sql(change)
    with Watcher(postgres, settings, offsets=offsets) as watcher:
        assert_stops(watcher)


@pytest.mark.parametrize(("columns", "value"), [("public.t.(secret|other)", "***"), ("public.t.v", "clear")])
def test_the_task_goes_on_once_both_names_are_treated_alike(postgres, columns, value):
    postgres.sql(TABLE)
    with Watcher(postgres, LATER | MASK, offsets=(offsets := Offsets())) as watcher:
        watcher.drain()
        postgres.sql(RENAME)
        assert "hidden column" in str(finish(watcher, ask(watcher, where="other > 'x'")).problems)
        postgres.sql(WRITE)
        assert_stops(watcher)
    with Watcher(postgres, LATER | {STARS: columns}, offsets=offsets) as watcher:
        assert [each.value["after"]["other"] for each in watcher.drain()] == [value]


def test_other_changes_of_columns_pass(postgres):
    postgres.sql(TABLE)
    offsets = offsets_after_a_run(postgres, LATER | MASK)
    for change in "RENAME v TO w", "DROP w, ADD v text", "DROP secret, ADD more text", "ADD x int", "DROP x":
        postgres.sql(f"{WRITE} ALTER TABLE t {change}")
    with Watcher(postgres, LATER | MASK, offsets=offsets) as watcher:
        assert summary(watcher.drain()) == [("u", 1)] * 5


@pytest.mark.costly
@pytest.mark.parametrize(
    ("mode", "change"),
    [
        ("initial", RENAME),
        ("no_data", SWAP + WRITE),
        ("initial_only", RENAME),
    ],
)
def test_a_reset_does_not_forget_the_old_name(postgres, mode, change):
    postgres.sql(TABLE)
    offsets = offsets_after_a_run(postgres, LATER | MASK)
    postgres.sql(change)
    for _ in range(2):
        with Watcher(postgres, MASK | {"snapshot.mode": mode}, offsets=reset(offsets)) as watcher:
            assert_stops(watcher)


def test_a_new_connector_is_no_way_around_a_stop(postgres):
    postgres.sql(TABLE + RENAME)
    with Watcher(postgres, MASK) as watcher:
        assert_stops(watcher)


def test_a_reset_is_no_way_around_a_stop(postgres):
    with Watcher(postgres, MASK, offsets=(offsets := Offsets())) as watcher:
        watcher.drain()
        postgres.sql(TABLE)
        watcher.drain()
    postgres.sql(RENAME + WRITE)
    for _ in range(2):
        with Watcher(postgres, MASK, offsets=offsets) as watcher:
            assert_stops(watcher)
        reset(offsets)
    with Watcher(postgres, {STARS: "public.t.(secret|other)"}, offsets=offsets) as watcher:
        assert watcher.drain()[-1].value["after"]["other"] == "***"


@pytest.mark.costly
@pytest.mark.parametrize(
    "change",
    [
        "DROP TABLE t;" + TABLE.replace("secret", "other"),
        "DROP TABLE t;" + TABLE.replace("v text, secret", "secret text, v"),
        "CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u SELECT * FROM t",
    ],
)
def test_a_restore_or_a_copy_stops_the_table(postgres, change):
    postgres.sql(TABLE)
    with Watcher(postgres, REPAIRS | MASK) as watcher:
        watcher.drain()
        postgres.sql("DROP TABLE t;" + TABLE)
        watcher.drain()
        postgres.sql(change)
        assert_stops(watcher)
    with Watcher(postgres, MASK, offsets=watcher.offsets) as again:
        assert_stops(again)


def test_a_table_that_has_left_the_filter_is_known_when_it_returns(postgres):
    postgres.sql(TABLE)
    offsets = offsets_after_a_run(postgres, only_t := MASK | {"table.include.list": "public.t"})
    postgres.sql("ALTER TABLE t RENAME TO u")
    with Watcher(postgres, only_t, offsets=reset(offsets)) as watcher:
        watcher.drain()
    postgres.sql("UPDATE u SET id = id")
    with Watcher(postgres, MASK, offsets=offsets) as watcher:
        assert_stops(watcher)


@pytest.mark.parametrize(("parent", "part", "by_root"), [("t", "u", "false"), ("u", "t", "true")])
def test_a_partition_and_its_parent_do_not_reveal_each_other(postgres, parent, part, by_root):
    postgres.sql(f"CREATE TABLE {parent} (id int PRIMARY KEY, secret text) PARTITION BY RANGE (id)")
    postgres.sql(f"CREATE TABLE {part} PARTITION OF {parent} DEFAULT; INSERT INTO t VALUES (1, 'clear')")
    settings = {"publish.via.partition.root": by_root}
    with Watcher(postgres, settings | MASK) as watcher:
        assert_stops(watcher)
    with Watcher(postgres, settings | {STARS: ".*secret"}) as watcher:
        assert [each.value["after"]["secret"] for each in watcher.drain()] == ["***"]


def test_a_reset_with_the_settings_from_before_a_rename_stops_the_table(postgres):
    postgres.sql(TABLE)
    with Watcher(postgres, {STARS: ".*(secret|other)"}) as watcher:
        watcher.drain()
        postgres.sql(RENAME + WRITE)
        watcher.drain()
    with Watcher(postgres, {STARS: ".*secret"}, offsets=reset(watcher.offsets)) as anew:
        assert_stops(anew)


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("CREATE TABLE u (LIKE t INCLUDING ALL)", "ALTER TABLE u DROP secret; INSERT INTO u VALUES (1)"),
        (RENAME, "ALTER TABLE t RENAME other TO secret"),
    ],
)
def test_a_look_in_the_middle_of_a_migration_leaves_no_suspicion(postgres, first, second):
    postgres.sql(TABLE)
    with Watcher(postgres, REPAIRS | MASK) as watcher:
        watcher.drain()
        postgres.sql(first)
        assert list(settle(watcher)) == (["t"] if first == RENAME else [])
        postgres.sql(second)
        assert settle(watcher) == {}


def test_a_row_between_a_swap_and_a_rename_stays_hidden(postgres):
    postgres.sql(TABLE)
    with Watcher(postgres, MASK) as watcher:
        watcher.drain()
        postgres.sql(f"{SWAP} {WRITE} ALTER TABLE t RENAME v TO other; {WRITE}")
        assert_stops(watcher)


def test_a_look_does_not_clear_a_copy_that_is_built_in_steps(postgres):
    postgres.sql(TABLE)
    with Watcher(postgres, REPAIRS | MASK) as watcher:
        watcher.drain()
        postgres.sql("CREATE TABLE u (id int PRIMARY KEY, v text)")
        look(watcher)
        postgres.sql("ALTER TABLE u ADD secret text; INSERT INTO u SELECT * FROM t")
        assert_stops(watcher)


def test_hiding_a_suspect_under_its_first_name_is_not_enough(postgres):
    postgres.sql(TABLE)
    with Watcher(postgres, MASK) as first:
        first.drain()
        postgres.sql("CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u SELECT * FROM t")
        first.drain()
        postgres.sql("ALTER TABLE u RENAME secret TO other; UPDATE u SET id = id")
        first.drain()
    with Watcher(postgres, REPAIRS | {STARS: "public.(t|u).secret"}, offsets=first.offsets) as watcher:
        assert "public.u.other may have" in settle(watcher)["u"].reason
    assert "clear" not in repr(first.records + watcher.records)


@pytest.mark.parametrize("is_there_at_first", [True, False])
@pytest.mark.parametrize(
    "columns",
    [
        "secret text PRIMARY KEY",
        "secret text, id serial PRIMARY KEY, v text GENERATED ALWAYS AS (lower(secret)) STORED",
    ],
)
def test_a_table_that_would_show_a_hidden_column_waits_for_approval(postgres, columns, is_there_at_first):
    create = f"CREATE TABLE t ({columns}); INSERT INTO t VALUES ('clear')"
    postgres.sql(create if is_there_at_first else "SELECT")
    with Watcher(postgres, REPAIRS | MASK) as watcher:
        look(watcher)
        postgres.sql("INSERT INTO t VALUES ('clearer')" if is_there_at_first else create)
        state = settle(watcher)["t"]
    assert (state.state, watcher.records) == ("waiting", [])
    approval = dict([state.command.split()[-1].split("=")])
    with Watcher(postgres, REPAIRS | MASK | approval, offsets=watcher.offsets) as approved:
        assert settle(approved) == {}
    assert "'clear'" in repr([(each.key, each.value) for each in approved.records])
