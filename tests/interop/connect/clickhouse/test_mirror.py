"""A ReplacingMergeTree equals its captured table, or the sink says that it does not."""

import random

import pytest

from barnabas.connect import DataError, RetriableError, Schema, SinkRecord
from barnabas.connect.changes.headers import COLUMNS, EPOCH, Epoch, Form, SourceColumn
from barnabas.connect.connectors.clickhouse.sink import ClickHouseSink
from tests.support.connect import copied_again
from tests.support.connect.captured import MICROS
from tests.support.connect.clickhouse.servers import relay
from tests.support.connect.copied_again import Target, filled, rows
from tests.support.connect.copied_tables import SOURCE, CapturedTable
from tests.support.connect.drawn_copies import draw_history, draw_reads

pytestmark = pytest.mark.costly

MIRROR = {"debeziumCDCEnabled": True, "auto.create": True}


class Mirrored(Target):
    evolution, appending = "auto.evolve", (("debeziumCDCEnabled", False),)

    def __init__(self, db):
        self.db, self.table = db, f"{db.name}.t"

    def driver(self, config=None, **options):
        target = self

        class Sink(ClickHouseSink):
            def now(self):
                return target.now

        return self.db.driver(MIRROR | (config or {}), sink=Sink, **options)

    def rows(self, *columns):
        if not self.db.rows("EXISTS $.t")[0][0]:
            return []
        return sorted(self.db.rows(f"SELECT {', '.join(columns)} FROM $.t FINAL"))

    def intrude(self, *ids):
        self.db.sql(f"INSERT INTO $.t (id) VALUES {', '.join(f'({it})' for it in ids)}")

    def empty(self):
        self.db.sql("TRUNCATE TABLE $.t")

    def drop(self):
        self.db.sql("DROP TABLE $.t")

    def back_up(self):
        names = "t", "barnabas_connect_state"
        for name in names:
            self.db.sql(f"CREATE TABLE $.saved_{name} ENGINE = Memory AS SELECT * FROM $.{name}")

        def restore():
            for name in names:
                self.db.sql(f"TRUNCATE TABLE $.{name}")
                self.db.sql(f"INSERT INTO $.{name} SELECT * FROM $.saved_{name}")

        return restore

    def leftovers(self):
        """The noted keys expire."""
        return self.db.rows("SELECT name FROM $.barnabas_connect_state WHERE name LIKE 'key/%' AND NOT expires")


@pytest.fixture
def copy(db):
    return Mirrored(db)


class TestCopiedAgain(copied_again.Cases):
    """Without the cases that need several tasks or another key. The sink folds no names."""

    test_a_task_that_lags_brings_no_stale_row_back = None
    test_the_copy_follows_a_new_key = None
    test_a_table_waits_whose_name_differs_only_in_case = None
    test_a_new_sink_reads_both_keys_in_any_order = None
    test_a_key_may_be_widened_in_the_middle_of_a_snapshot = None

    @pytest.mark.parametrize("seed", [0, *(pytest.param(it, marks=pytest.mark.proof) for it in range(1, 25))])
    def test_a_drawn_history_leaves_an_equal_copy(self, copy, seed):
        draw = random.Random(seed)
        history = draw_history(draw)
        with copy.driver() as driver:
            for batch in draw_reads(draw, history):
                if batch is None:
                    driver.restart()
                else:
                    copy.send(driver, *batch)
            driver.open(("t", 0))
            driver.tick()
            copy.wait(driver)
        assert copy.rows("id", "name") == sorted(history.rows.items())


def in_epoch(number, *records):
    for record in records:
        record.headers = [*record.headers, EPOCH.header(Epoch(SOURCE, 1, (number, number)))]
    return records


def test_updates_deletes_and_a_changed_key(copy):
    table = CapturedTable(partitions=1)
    events = [*filled(table, 1, 2, 3), table.write(rows(1)[0]), table.delete({"id": 2}), table.delete({"id": 3})]
    events[-1].value = events[-1].value_schema = None
    with copy.driver() as driver:
        copy.send(driver, *events, table.write(rows(4)[0]))
        assert copy.rows("id", "name") == [(1, "new"), (4, "new")]
        driver.restart()
        copy.send(driver, *filled(table, 2, 4))
    assert copy.rows("id", "name") == [(1, "new"), (2, "old"), (4, "old")]


def test_an_update_without_its_row_deletes_nothing(copy):
    table = CapturedTable()
    with copy.driver(tolerant=True) as driver:
        first, bad = filled(table, 1, 1)
        bad.value["after"] = None
        copy.send(driver, first, bad)
        assert (copy.ids(), len(driver.reported)) == ([1], 1)


def test_the_placeholder_has_a_setting(copy):
    with copy.driver({"unavailable.value.placeholder": "?"}) as driver:
        for offset, name in enumerate(("large", "?")):
            copy.send(driver, SinkRecord("t", {"id": 1, "name": name, "n": offset}, {"id": 1}, offset=offset))
    assert copy.rows("name", "n") == [("large", 1)]


def test_a_truncation_is_in_order_with_every_partition(copy):
    table = CapturedTable()
    first, second, late = in_epoch(0, *filled(table, 1, 2, 4))
    truncate, after = in_epoch(5, table._event("t", {}), *filled(table, 3))
    with copy.driver() as driver:
        copy.send(driver, first)
        copy.send(driver, second, after)
        driver.restart()
        copy.send(driver, late, truncate)
    assert copy.ids() == [3]


def test_debeziums_own_truncation_needs_one_partition(copy):
    table = CapturedTable(partitions=1)
    events = [*filled(table, 1), table._event("t", {}), *filled(table, 2)]
    for event in events:
        event.headers = ()
    for _ in range(2):
        with copy.driver() as driver:
            driver.put(events)
            driver.flush()
        assert copy.ids() == [2]
    with copy.driver() as driver, pytest.raises(DataError, match="several partitions"):  # noqa: PT012
        driver.task.context.partition_count = lambda _: 2
        driver.put([table._event("t", {})])


@pytest.mark.parametrize("is_written", [False, True])
def test_an_untouched_large_value_stays(copy, is_written):
    table = CapturedTable()
    with copy.driver() as driver:
        driver.put([table.write({"id": 1, "name": "large", "n": 1})])
        if is_written:
            driver.flush()
        copy.send(driver, table.write({"id": 1, "name": "__debezium_unavailable_value", "n": 2}, missing=("name",)))
    assert copy.rows("name", "n") == [("large", 2)]


@pytest.mark.parametrize(
    ("schema", "value", "shown"),
    [
        (Schema("string"), "it's", "it's"),
        (Schema("boolean"), True, "true"),
        (MICROS, 1_000_001, "1970-01-01 00:00:01.000001"),
    ],
)
def test_older_rows_get_the_default_of_a_new_column(copy, schema, value, shown):
    header = COLUMNS.header({"v": SourceColumn("", Form.of(schema), earlier=(value, None))})
    with copy.driver() as driver:
        copy.send(driver, SinkRecord("t", {"id": 1}, {"id": 1}))
        copy.send(driver, SinkRecord("t", {"id": 2, "v": None}, {"id": 2}, headers=[header], offset=1))
    assert copy.rows("id", "toString(v)") == [(1, shown), (2, None)]


def test_a_table_for_javas_connector_takes_changes_and_shows_stale_rows(copy):
    columns = "id Int32, name String, _version UInt64, is_deleted UInt8"
    copy.db.sql(f"CREATE TABLE $.t ({columns}) ENGINE = ReplacingMergeTree(_version, is_deleted) ORDER BY id")
    copy.db.sql("INSERT INTO $.t VALUES (1, 'java', 999999, 0), (2, 'java', 999999, 0)")
    table = CapturedTable()
    with copy.driver() as driver:
        copy.send(driver, *filled(table, 1))
        assert copy.rows("id", "name") == [(1, "old"), (2, "java")]
        copy.send(driver, *table.snapshot(*rows(1)))
        assert copy.state(driver).state == "out of sync"
    with copy.driver() as driver:
        driver.open(("t", 0))
        driver.tick()
        assert copy.state(driver).state == "out of sync"


@pytest.mark.parametrize(
    ("engine", "text"),
    [
        ("ReplacingMergeTree(_version) ORDER BY id", "must be a Replacing"),
        ("ReplacingMergeTree(_version, is_deleted) ORDER BY (id, name)", "ordered"),
    ],
)
def test_a_table_that_would_keep_old_versions_is_refused(copy, engine, text):
    copy.db.sql(f"CREATE TABLE $.t (id Int32, name String, _version UInt64, is_deleted UInt8) ENGINE = {engine}")
    with copy.driver(tolerant=True) as driver, pytest.raises(DataError, match=text):
        driver.put(filled(CapturedTable(), 1))


def test_a_dropped_table_comes_back_with_the_new_key(copy):
    table = CapturedTable()
    first, late = filled(table, 1, 2)
    table.key = ("name", "id")
    table.migrate()
    changed = table.write({"id": 3, "name": "a`b"}, partition=1)
    with copy.driver() as driver:
        copy.send(driver, first)
        with pytest.raises(DataError, match="drop the table"):
            driver.put([changed])
        copy.db.sql("DROP TABLE $.t")
        driver.restart()
        copy.send(driver, changed, late)
        copy.send(driver, *table.snapshot(*rows(1, 2)))
        assert (copy.rows("id", "name"), copy.state(driver).state) == ([(1, "new"), (2, "new")], "in sync")


def dated(copy):
    copy.db.sql(
        "CREATE TABLE $.t (id Int32, name String, at DateTime, _version UInt128, is_deleted UInt8) "
        "ENGINE = ReplacingMergeTree(_version, is_deleted) ORDER BY id TTL at + INTERVAL 1 YEAR"
    )
    return [{"id": id, "name": "secret", "at": "2100-01-01T00:00:00Z"} for id in (1, 2, 3)]


@pytest.mark.parametrize("how", ["queued", "written", "twice", "stale"])
def test_a_ttl_keeps_a_deletion_as_long_as_its_row(copy, how):
    table, written = CapturedTable(partitions=1), dated(copy)
    copy.db.sql("SYSTEM STOP MERGES $.t")
    with copy.driver() as driver:
        driver.put([table.write(row) for row in written])
        if how != "queued":
            driver.flush()
        if how == "stale":
            copy.send(driver, *table.snapshot(*written[1:]))
        for _ in range({"stale": 0, "twice": 2}.get(how, 1)):
            copy.send(driver, table.delete({"id": 1}))
    assert copy.db.rows("SELECT DISTINCT id, name, toYear(at) FROM $.t WHERE is_deleted") == [(1, "", 2100)]
    assert copy.ids() == [2, 3]


def test_the_large_values_of_a_batch_take_one_query(copy):
    table = CapturedTable(partitions=1)
    with relay(copy.db) as between, copy.driver(between.config) as driver:
        copy.send(driver, *(table.write({"id": id, "name": f"large\n{id}\n", "n": 0}) for id in range(20)))
        copy.send(driver, table.delete({"id": 19}))
        between.statements.clear()
        updates = [{"id": id % 20, "name": "?", "n": id} for id in range(25)]
        copy.send(driver, *(table.write(row, missing=("name",)) for row in updates))
        assert sum("format(RowBinary" in each for each in between.statements) == 1
    assert copy.rows("id", "name", "n") == [
        (id, f"large\n{id}\n" if id < 19 else None, id + 20 * (id < 5)) for id in range(20)
    ]


def with_new_column(schema, value):
    header = COLUMNS.header({"v": SourceColumn("", Form.of(schema), earlier=(value, None))})
    row = Schema.struct({"id": Schema("int64"), "v": schema})
    return SinkRecord("t", {"id": 2, "v": type(value)()}, {"id": 2}, row, headers=[header], offset=1)


@pytest.mark.parametrize(
    ("schema", "value", "shown"),
    [
        (Schema.array(Schema("string", optional=True)), ["it's", None], r"['it\'s',NULL]"),
        (Schema.array(Schema("string", optional=True)), [], "[]"),
        (Schema.array(MICROS), [1_000_001], "['1970-01-01 00:00:01.000001']"),
        (Schema.map(Schema("string"), Schema("string", optional=True)), {"a": "b"}, "{'a':'b'}"),
        (Schema.array(Schema("int32"), optional=True), [1, 2], "[1,2]"),
    ],
)
def test_older_rows_get_the_default_of_a_new_collection(copy, schema, value, shown):
    with copy.driver() as driver:
        copy.send(driver, SinkRecord("t", {"id": 1}, {"id": 1}))
        copy.send(driver, with_new_column(schema, value))
    assert copy.rows("id", "toString(v)")[0] == (1, shown)


@pytest.mark.parametrize("statement", ["CREATE TABLE IF NOT EXISTS `{}`.`t`", "ALTER"])
@pytest.mark.parametrize(
    ("fault", "error"), [((500, b"Code: 497. Not enough privileges"), DataError), (503, RetriableError)]
)
def test_a_refused_change_of_a_table_is_that_tables_fault(copy, statement, fault, error):
    table = CapturedTable(partitions=1)
    with relay(copy.db) as between, copy.driver(between.config, tolerant=True) as driver:
        if statement == "ALTER":
            copy.send(driver, *filled(table, 1))
        between.fault = lambda sent: fault if sent.startswith(statement.format(copy.db.name)) else None
        with pytest.raises(error):
            driver.put([table.write({"id": 2, "name": "", "new": 1})])
        assert not driver.reported


def test_the_source_may_have_the_names_of_the_sinks_columns(copy):
    table = CapturedTable(partitions=1)
    written = [{"id": id, "is_deleted": 1, "_version": 9 - id} for id in (1, 2, 3)]
    with copy.driver() as driver:
        copy.send(driver, *map(table.write, written), table.delete({"id": 2}))
        assert copy.rows("id", "is_deleted", "_version") == [(1, 1, 8), (3, 1, 6)]
        driver.restart()
        copy.send(driver, *table.snapshot(written[0]))
    assert copy.rows("id", "is_deleted", "_version") == [(1, 1, 8)]


def test_the_engine_names_the_sinks_columns(copy):
    copy.db.sql(
        "CREATE TABLE $.t (id Int32, name String, `a, b` UInt128, gone UInt8) "
        "ENGINE = ReplacingMergeTree(`a, b`, gone) ORDER BY id"
    )
    table = CapturedTable(partitions=1)
    with copy.driver() as driver:
        copy.send(driver, *filled(table, 1, 2), table.delete({"id": 1}))
        assert copy.ids() == [2]
        with pytest.raises(DataError, match="needs the column gone"):
            driver.put([table.write({"id": 2, "gone": 1})])
