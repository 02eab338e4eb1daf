"""Each record becomes one row or one dead letter, whatever happens to an insert."""

import gc
import tracemalloc

import pytest

from barnabas.connect import ConnectError, DataError, FatalError, RetriableError, SettingError, SinkRecord
from barnabas.connect.connectors.clickhouse.sink import ClickHouseSink
from barnabas.connect.driver import SinkDriver
from tests.support.connect.clickhouse.servers import PASSWORD, relay
from tests.support.connect.http_server import http_server
from tests.support.logs import capture_logs

CREATE = {"auto.create": True, "auto.evolve": True}
TABLE = "CREATE TABLE $.t (n Int32{}) ENGINE = MergeTree ORDER BY n"
WINDOW = " SETTINGS non_replicated_deduplication_window = 100"
NO_GRANT = 500, b"Code: 497. DB::Exception: kafka: Not enough privileges. (ACCESS_DENIED)"


def records(numbers, partition=0, shift=0):
    return [SinkRecord("t", {"n": n + shift}, partition=partition, offset=n) for n in numbers]


def numbers(db):
    return [n for (n,) in db.rows("SELECT toInt32(n) FROM $.t ORDER BY n")]


def is_insert(statement):
    return statement.startswith("INSERT") and ".`t` " in statement


def flush_all(driver):
    driver.flush()
    while driver.commit_requested:
        driver.flush()


def test_many_partitions_share_one_insert(either):
    either.sql(TABLE.format(""))
    with relay(either) as between, either.driver(between.config) as driver:
        for partition in range(12):
            driver.put(records(range(2), partition, 2 * partition))
        assert not driver.commit_requested
        driver.tick()
        assert driver.commit_requested
        assert driver.flush() == {("t", partition): 2 for partition in range(12)}
        assert sum(map(is_insert, between.statements)) == 1
    assert numbers(either) == list(range(24))


def test_a_lost_response_adds_no_row_twice(db):
    with relay(db) as between, db.driver(between.config | CREATE) as driver:
        driver.put(records(range(5)))
        between.fault = lambda statement: "lost" if is_insert(statement) else None
        for _ in range(2):
            with pytest.raises(RetriableError):
                driver.flush()
        between.fault = lambda _: None
        assert driver.flush() == {("t", 0): 5}
    assert numbers(db) == list(range(5))


@pytest.mark.parametrize("fault", ["lost", 503])
def test_two_new_owners_share_a_batch_in_doubt(db, fault):
    with relay(db) as between, db.driver(between.config | CREATE) as driver:
        driver.put(records(range(3)) + records(range(3), 1, 10))
        between.fault = lambda statement: fault if is_insert(statement) else None
        with pytest.raises(RetriableError):
            driver.flush()
    for partition in 0, 1:
        with db.driver() as driver:
            driver.put(records(range(5), partition, 10 * partition))
            driver.flush()
    assert numbers(db) == [*range(5), *range(10, 15)]


def test_a_crash_before_the_commit_repeats_nothing_even_without_tokens(either):
    either.sql(TABLE.format(""))
    with capture_logs(every_thread=True) as logs:
        for end in 3, 5:
            with either.driver() as driver:
                driver.put(records(range(end)))
                driver.flush()
    assert numbers(either) == list(range(5))
    assert sum("ignores deduplication tokens" in each["event"] for each in logs) == 2


def test_a_table_that_honours_tokens_gets_no_warning(db):
    with capture_logs(every_thread=True) as logs, db.driver(CREATE) as driver:
        driver.put(records([1]))
    assert not [each for each in logs if "tokens" in each["event"]]


def test_a_reset_of_the_offsets_writes_the_records_again(db):
    for shift in 0, 10:
        with db.driver(CREATE) as driver:
            driver.put(records(range(2), shift=shift))
            driver.flush()
            driver.close(("t", 0))
    assert numbers(db) == [0, 1, 10, 11]


def test_a_recreated_topic_is_not_taken_for_the_old_one(db):
    for shift in 0, 10:
        with db.driver(CREATE) as driver:
            driver.task.context.topic_id = lambda _, shift=shift: bytes([1 + shift])
            driver.put(records(range(2), shift=shift))
            driver.flush()
    assert numbers(db) == [0, 1, 10, 11]


def test_a_task_that_has_lost_its_partition_unawares_writes_nothing(db):
    with db.driver(CREATE) as frozen, db.driver() as successor:
        frozen.put(records(range(3)))
        successor.put(records(range(3)))
        successor.flush()
        with pytest.raises(ConnectError, match="another task"):
            frozen.flush()
    assert numbers(db) == [0, 1, 2]


def test_without_exactly_once_the_sink_needs_no_table_of_its_own(either):
    either.sql(TABLE.format(""))
    with either.driver({"exactlyOnce": False}) as driver:
        driver.put(records(range(2)))
        driver.flush()
    assert (numbers(either), either.rows(f"SHOW TABLES FROM {either.name}")) == ([0, 1], [("t",)])


def test_a_row_that_the_server_refuses_is_one_dead_letter(db):
    db.sql(TABLE.format(", CONSTRAINT lucky CHECK n NOT IN (13, 14)") + WINDOW)
    with db.driver(tolerant=True) as driver:
        driver.put(records(range(20)))
        assert driver.flush() == {("t", 0): 14}
        flush_all(driver)
        assert [record.offset for record, _ in driver.reported] == [13, 14]
        assert driver.committed == {("t", 0): 20}
    assert numbers(db) == [*range(13), *range(15, 20)]


def test_an_insert_for_too_many_of_the_tables_partitions_is_split(db):
    db.sql(TABLE.format("") + " PARTITION BY n")
    with db.driver({"clickhouseSettings": "max_partitions_per_insert_block=3"}) as driver:
        driver.put(records(range(8)))
        driver.flush()
    assert numbers(db) == list(range(8))


@pytest.mark.parametrize(
    ("columns", "bad"),
    [
        ("s String DEFAULT '1', m MATERIALIZED toInt32(s)", {"s": ""}),
        ("s String DEFAULT 'true', m MATERIALIZED toBool(s)", {"s": "maybe"}),
        ("s String DEFAULT '[]', m MATERIALIZED CAST(s, 'Array(Int8)')", {"s": "1"}),
        ("e Nested(a Int8, b Int8)", {"e.a": [1], "e.b": [1, 2]}),
    ],
)
def test_a_value_that_a_column_cannot_work_with_is_one_dead_letter(db, columns, bad):
    db.sql(TABLE.format(f", {columns}") + WINDOW)
    batch = records(range(3))
    batch[1].value |= bad
    with db.driver(tolerant=True) as driver:
        driver.put(batch)
        flush_all(driver)
        assert [record.offset for record, _ in driver.reported] == [1]
    assert numbers(db) == [0, 2]


def test_a_setting_that_the_server_cannot_parse_is_no_rows_fault(db):
    with db.driver(CREATE | {"clickhouseSettings": "insert_quorum=majority"}, tolerant=True) as driver:
        driver.put(records(range(2)))
        with pytest.raises(RetriableError, match="majority"):
            driver.flush()
        assert not driver.reported


def test_a_server_takes_an_insert_without_rows(old):
    """The sink sends one before it blames a row."""
    old.sql("CREATE TABLE $.t (n Int32, s String, m Int32 MATERIALIZED toInt32(s)) ENGINE = MergeTree ORDER BY n")
    with old.driver(tolerant=True) as driver:
        driver.send("t", [{"n": 0, "s": "x"}, {"n": 1, "s": "1"}])
        flush_all(driver)
        assert [record.offset for record, _ in driver.reported] == [0]
    assert numbers(old) == [1]


def test_a_view_that_refuses_a_value_stops_the_task_until_it_is_mended(db):
    """Each retry would store the rows again in any table or view that ignores tokens."""
    db.sql(TABLE.format("") + WINDOW)
    db.sql("CREATE TABLE $.u (x UInt8) ENGINE = Memory")
    db.sql("CREATE MATERIALIZED VIEW $.v TO $.u AS SELECT throwIf(n = 1) AS x FROM $.t")
    with db.driver(tolerant=True) as driver:
        driver.put(records(range(3)))
        with pytest.raises(FatalError, match="mend the view"):
            driver.flush()
        assert not driver.reported
    db.sql("ALTER TABLE $.v MODIFY QUERY SELECT n = 1 AS x FROM $.t")
    with db.driver(tolerant=True) as driver:
        driver.put(records(range(3)))
        assert driver.flush() == {("t", 0): 3}
    assert numbers(db) == [0, 1, 2]
    assert db.rows("SELECT x FROM $.v") == [(0,), (1,), (0,)]


def test_a_user_needs_no_grant_for_the_servers_table_settings(db):
    db.sql(TABLE.format(""))
    with capture_logs(every_thread=True) as logs, relay(db) as between, db.driver(between.config) as driver:
        between.fault = lambda statement: NO_GRANT if "merge_tree_settings" in statement else None
        driver.put(records([1]))
    assert [each for each in logs if "ignores deduplication tokens" in each["event"]]


def test_the_rows_before_a_bad_one_are_committed_before_the_task_fails(either):
    either.sql(TABLE.format(""))
    batch = records(range(4))
    batch[2].value = {"n": 2**31}
    with either.driver() as driver:
        driver.put(batch)
        assert driver.flush() == {("t", 0): 2}
        with pytest.raises(DataError, match="column n Int32: the value is out of range"):
            driver.put(batch[2:])
    assert numbers(either) == [0, 1]


def test_a_tombstone_is_no_bad_record(db):
    with capture_logs(every_thread=True) as logs, db.driver(CREATE) as driver:
        driver.task.context.drop = lambda _: pytest.fail("this raises an alert")
        driver.send("t", [{"n": 0}, None, None])
        assert driver.flush() == {("t", 0): 3}
    assert sum("tombstones" in str(each) for each in logs) == 1


def test_a_missing_table_is_waited_for(either):
    with either.driver(tolerant=True) as driver:
        batch = records(range(2))
        with pytest.raises(RetriableError, match="does not exist"):
            driver.put(batch)
        either.sql(TABLE.format(""))
        driver.put(batch)
        driver.flush()
        assert not driver.reported
    assert numbers(either) == [0, 1]


def test_rows_are_made_anew_after_a_column_has_changed(either):
    either.sql("CREATE TABLE $.t (n Int32, k UInt8) ENGINE = MergeTree ORDER BY k")
    with either.driver() as driver:
        driver.put(records(range(4)))
        either.sql("ALTER TABLE $.t MODIFY COLUMN n Int64")
        assert (driver.flush(), driver.positions) == ({("t", 0): 0}, {("t", 0): 0})
        driver.put(records(range(4)))
        driver.flush()
    assert numbers(either) == list(range(4))


@pytest.mark.parametrize("status", [404, 500])
def test_an_outage_blames_no_record_and_takes_no_memory(db, status):
    with relay(db) as between, db.driver(between.config | CREATE, tolerant=True) as driver:
        driver.put(records(range(5000)))
        between.fault = lambda statement: status if is_insert(statement) else None
        sizes = []
        tracemalloc.start()
        try:
            for _ in range(8):
                with pytest.raises(RetriableError, match=str(status)):
                    driver.flush()
                gc.collect()
                sizes.append(tracemalloc.get_traced_memory()[0])
        finally:
            tracemalloc.stop()
        assert sizes[-1] - sizes[2] < 100_000
        between.fault = lambda _: None
        driver.flush()
        assert not driver.reported
    assert numbers(db) == list(range(5000))


def test_a_wrong_password_is_named_but_not_shown(old):
    with old.driver() as driver:
        driver.validate()
        driver._settings = driver.task.settings_class.parse(
            {"hostname": "127.0.0.1", "port": str(old.port), "password": f"not-{PASSWORD}"}
        )
        with pytest.raises(SettingError) as raised:
            driver.validate()
    assert raised.value.name == "username"
    assert PASSWORD not in str(raised.value)


def test_a_certificate_is_verified():
    with http_server(mutual_tls=True) as server:
        config = {"hostname": "127.0.0.1", "port": server.server_port, "ssl": True}
        with pytest.raises(RetriableError, match="CERTIFICATE_VERIFY_FAILED"), SinkDriver(ClickHouseSink, config):
            pass
