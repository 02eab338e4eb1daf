"""A column follows its source to a type that Iceberg cannot give it in place."""

import itertools
import random
from datetime import UTC, date, datetime
from decimal import Decimal

import pytest

from barnabas.connect import ConnectError, DataError, RetriableError, Schema
from barnabas.connect.changes.headers import COLUMNS, ROW, Form, RowHeader, SourceColumn
from tests.support.connect.iceberg_mirrors import MIRROR, Topic, commit, rows_of

TABLE = "shop.orders"
APPEND = {"iceberg.tables.evolve-schema-enabled": "true"}
BOTH = pytest.mark.parametrize("config", [MIRROR, APPEND], ids=["mirror", "append"])
INT, TEXT = Schema("int32", optional=True), Schema("string", optional=True)


def decimal(precision, scale):
    return Schema.decimal(scale, optional=True, parameters={"connect.decimal.precision": str(precision)})


CENTS, FINE = decimal(6, 2), decimal(12, 4)


class Source(Topic):
    """Its table has the columns id and n."""

    def row(self, id, kind, n, *more, id_kind=INT, partition=0, is_copy=True, earlier=None):
        said = {"id": SourceColumn("", Form.of(id_kind)), "n": SourceColumn("", Form.of(kind), earlier=earlier)}
        schemas = {
            "key_schema": Schema.struct({"id": id_kind}),
            "value_schema": Schema.struct({"id": id_kind, "n": kind}),
        }
        headers = [COLUMNS.header(said), *more] if is_copy else []
        return self.record({"id": id}, {"id": id, "n": n}, *headers, partition=partition, **schemas)

    def gone(self, id, partition=0):
        return self.record({"id": id}, None, partition=partition)


@pytest.fixture
def source():
    return Source()


def type_of(lake, name="n"):
    return str(lake.catalog.load_table(TABLE).schema().find_field(name).field_type)


@pytest.mark.parametrize(
    ("before", "old", "after", "new", "converted", "named"),
    [
        (CENTS, Decimal("1.50"), FINE, Decimal("1.2345"), Decimal("1.5"), "decimal(12, 4)"),
        (FINE, Decimal("1.0000"), decimal(7, 6), Decimal("1.234567"), 1, "decimal(14, 6)"),
        (INT, -(2**31), CENTS, Decimal("0.25"), -(2**31), "decimal(12, 2)"),
        (Schema("int64"), 2**63 - 1, decimal(20, 0), Decimal(2**64 - 1), 2**63 - 1, "decimal(20, 0)"),
        (INT, 7, Schema("float64"), 0.5, 7.0, "double"),
        (INT, 7, TEXT, "seven", "7", "string"),
        (decimal(12, 9), Decimal("1E-9"), TEXT, "none", "0.000000001", "string"),
        (Schema.date(), date(1969, 1, 2), Schema.timestamp(), datetime(2026, 1, 2, 3, tzinfo=UTC),
         datetime(1969, 1, 2, tzinfo=UTC), "timestamptz"),
    ],
)  # fmt: skip
def test_older_rows_keep_their_values_in_the_new_type(lake, source, before, old, after, new, converted, named):
    with lake.driver(MIRROR) as driver:
        commit(driver, *(source.row(id, before, old) for id in range(4)))
        commit(driver, source.gone(0), source.row(1, after, new), source.row(4, before, old))
    assert rows_of(lake) == [(1, new), (2, converted), (3, converted), (4, converted)]
    assert type_of(lake) == named


@BOTH
def test_values_that_fit_or_may_be_rounded_rewrite_nothing(lake, source, config):
    with lake.driver(config) as driver:
        commit(driver, source.row(0, CENTS, Decimal("1.50")), source.row(1, FINE, Decimal("2.5000")))
    with lake.driver(config | {"round.fields": "n"}) as driver:
        commit(driver, source.row(2, FINE, Decimal("1.2345")))
    assert type_of(lake) == "decimal(10, 2)"


def test_only_a_copy_of_a_database_turns_numbers_into_text(lake, source):
    with lake.driver(APPEND) as driver, pytest.raises(DataError, match="column n"):
        commit(driver, source.row(0, INT, 1, is_copy=False), source.row(1, TEXT, "x", is_copy=False))


def test_a_field_inside_appended_events_follows(lake, source):
    def event(kind, *prices):
        schema = Schema.struct({"after": Schema.struct({"prices": Schema.array(kind)}, optional=True), "n": INT})
        return source.record(None, {"after": {"prices": list(prices)} if prices else None, "n": 1}, value_schema=schema)

    with lake.driver(APPEND) as driver:
        commit(driver, event(CENTS, Decimal("1.50"), None), event(CENTS), event(FINE, Decimal("1.2345")))
    found = sorted((it["after"] for it in lake.rows()), key=str)
    assert found == [None, {"prices": [Decimal("1.2345")]}, {"prices": [Decimal("1.5"), None]}]


@pytest.mark.parametrize("is_identifier", [False, True])
def test_a_key_follows_in_every_task(lake, source, is_identifier):
    from pyiceberg import types as t
    from pyiceberg.schema import Schema as Columns

    if is_identifier:
        fields = t.NestedField(1, "id", t.IntegerType(), True), t.NestedField(2, "n", t.IntegerType())
        lake.catalog.create_namespace("shop")
        lake.catalog.create_table(TABLE, Columns(*fields, identifier_field_ids=[1]))
    with lake.driver(MIRROR) as one, lake.driver(MIRROR) as other, lake.driver(MIRROR) as idle:
        commit(idle, source.row(3, INT, 0, partition=3))
        commit(other, *(source.row(id, INT, 0, partition=1) for id in (1, 2)))
        other.put([source.row(1, INT, 1, partition=1), source.gone(2, partition=1)])
        commit(one, *(source.row(id, INT, 0, id_kind=TEXT) for id in "ab"))
        other.flush()
        commit(idle, source.gone("a", partition=2))
    with lake.driver(MIRROR) as driver:
        commit(driver, source.row("3", INT, 3, id_kind=TEXT, partition=1))
    assert rows_of(lake) == [("1", 1), ("3", 3), ("b", 0)]
    assert lake.catalog.load_table(TABLE).schema().identifier_field_names() == ({"id"} if is_identifier else set())


def test_an_untouched_value_and_a_default_follow(lake, source):
    with lake.driver(MIRROR) as one, lake.driver(MIRROR) as late:
        commit(one, source.row(0, INT, 1, earlier=(9, None)))
        late.put([source.row(0, INT, None, ROW.header(RowHeader(("n",))), partition=1)])
        late.put([source.write(1, COLUMNS.header({"id": SourceColumn("", Form("int32"))}), partition=1)])
        commit(one, source.row(2, TEXT, "x"))
        late.flush()
    assert rows_of(lake) == [(0, "1"), (1, "9"), (2, "x")]


def test_a_column_that_chooses_the_partition_is_refused(lake, source):
    with lake.driver(MIRROR | {"iceberg.tables.default-partition-by": "n"}) as driver:
        commit(driver, source.row(0, INT, 1))
        with pytest.raises(DataError, match="column n cannot become string: the table is partitioned"):
            commit(driver, source.row(1, TEXT, "x"))


def test_an_older_value_that_would_overflow_leaves_the_table_alone(lake, source):
    with lake.driver(MIRROR) as driver:
        commit(driver, source.row(0, decimal(38, 0), Decimal(10**37)))
        with pytest.raises(DataError, match="column n cannot become"):
            commit(driver, source.row(1, FINE, Decimal("0.5000")))
    assert rows_of(lake) == [(0, 10**37)]


def before_commit(driver, number, action):
    """Runs `action` before that commit of the task, counted from now. The action gets the commit itself."""
    catalog, counter = driver.task._catalog, itertools.count(1)
    usual = catalog.commit_table

    def commit_table(*arguments):
        if next(counter) == number:
            action(lambda: usual(*arguments))
        return usual(*arguments)

    catalog.commit_table = commit_table


@BOTH
@pytest.mark.parametrize("has_landed", [False, True])
@pytest.mark.parametrize("number", [1, 2])
def test_a_crash_at_any_commit_loses_nothing(lake, source, config, number, has_landed):
    def crash(finish):
        if has_landed:
            finish()
        raise SystemExit

    records = [source.row(0, INT, 1), source.row(1, TEXT, "x")]
    with lake.driver(config) as driver:
        commit(driver, records[0])
        before_commit(driver, number, crash)
        with pytest.raises(ConnectError, match="SystemExit"):
            commit(driver, records[1])
        assert rows_of(lake)[0] in ((0, 1), (0, "1"))
        with lake.driver(config) as successor:
            commit(successor, *records)
    assert rows_of(lake) == [(0, "1"), (1, "x")]


@BOTH
def test_a_commit_that_is_sent_twice_keeps_its_files(lake, source, config):
    with lake.driver(config) as driver:
        commit(driver, source.row(0, INT, 1))
        before_commit(driver, 1, lambda finish: finish())
        commit(driver, source.row(1, TEXT, "x"))
    assert rows_of(lake) == [(0, "1"), (1, "x")]


@BOTH
def test_rows_that_are_being_committed_meanwhile_get_the_new_column(lake, source, config):
    with lake.driver(config) as one, lake.driver(config) as slow:
        commit(slow, source.row(0, INT, 1, partition=1))
        before_commit(slow, 1, lambda _: commit(one, source.row(2, TEXT, "x")))
        with pytest.raises(RetriableError):
            commit(slow, source.row(1, INT, 2, partition=1))
        slow.flush()
    assert rows_of(lake) == [(0, "1"), (1, "2"), (2, "x")]


@BOTH
def test_of_two_tasks_that_change_the_type_one_removes_its_copies(lake, source, config):
    with lake.driver(config) as one, lake.driver(config) as other:
        commit(one, source.row(0, INT, 1))
        before_commit(one, 1, lambda _: commit(other, source.row(2, TEXT, "y", partition=1)))
        commit(one, source.row(1, TEXT, "x"))
    assert rows_of(lake) == [(0, "1"), (1, "x"), (2, "y")]
    assert len(list(lake.folder.rglob("*.parquet"))) == 4


@pytest.mark.long
def test_deletes_find_their_rows_in_split_copies_while_another_task_goes_on(lake, source, monkeypatch):
    chance, rows = random.Random(0), dict.fromkeys(range(300), 0)

    def changes():
        for id in chance.sample(sorted(rows), 20):
            rows[id] += 1
            yield source.row(id, INT, rows[id], partition=1)
        del rows[id := chance.choice(sorted(rows))]
        yield source.gone(id, partition=1)

    config = MIRROR | {"iceberg.tables.default-partition-by": "bucket(id,2)"}
    with lake.driver(config) as one, lake.driver(config) as other:
        commit(other, *(source.row(id, INT, 0, partition=1) for id in rows))
        commit(other, *changes())
        lake.catalog.load_table(TABLE).update_spec().remove_field("id_bucket").commit()
        lake.catalog.load_table(TABLE).transaction().set_properties(
            {"write.target-file-size-bytes": "500"}
        ).commit_transaction()
        before_commit(one, 1, lambda _: commit(other, *changes()))
        commit(one, source.row(-1, TEXT, "x"))
        commit(other, *changes())
    assert rows_of(lake) == [(-1, "x"), *((id, str(n)) for id, n in rows.items())]


@pytest.mark.long
def test_a_rest_catalog_takes_the_change(lake, sinks, source):
    with sinks.rest_catalog(lake.catalog) as rest, lake.driver(MIRROR | rest) as driver:
        commit(driver, source.row(0, INT, 1), source.row(1, TEXT, "x"))
        commit(driver, source.row(2, TEXT, "y"))
    assert rows_of(lake) == [(0, "1"), (1, "x"), (2, "y")]
