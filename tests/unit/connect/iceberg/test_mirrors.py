"""In upsert mode, a table has the last row of each key."""

import random
from datetime import UTC, datetime
from decimal import Decimal
from uuid import UUID

import pytest

from barnabas.connect import ConnectError, DataError, FatalError
from barnabas.connect.changes.headers import COLUMNS, EPOCH, ROW, Epoch, Form, RowHeader, SourceColumn
from barnabas.connect.data import Header
from tests.support.connect.iceberg_mirrors import MIRROR, UNTOUCHED, Topic, commit, rows_of
from tests.support.logs import capture_logs

TABLE = "shop.orders"
BY_ID = MIRROR | {"iceberg.tables.default-id-columns": "id"}
ID = {"id": SourceColumn("int4", Form("int32"))}
TEXT = SourceColumn("text", Form("string"))


@pytest.fixture
def topic():
    return Topic()


def epoch(number, table="orders"):
    return EPOCH.header(Epoch(table, 1, (number, number)))


def test_rows_change_move_and_go_across_restarts(lake, topic):
    config = MIRROR | {"iceberg.tables.default-partition-by": "city"}
    first = [topic.delete(9), *(topic.write(id, city="Oslo") for id in range(7)), topic.delete(6)]
    with lake.driver(config) as driver:
        commit(driver, *first)
    with lake.driver(config) as driver:
        commit(driver, *first, topic.write(0, city="Rome"), topic.record({"id": 1}, None))
    assert rows_of(lake) == [(0, "Rome"), *((id, "Oslo") for id in (2, 3, 4, 5))]


@pytest.mark.parametrize(("write", "delete"), [("I", "D"), ("r", "d"), ("false", "true")])
def test_a_field_names_the_operation(lake, topic, write, delete):
    with lake.driver({"iceberg.tables.cdc-field": "_cdc.op", f"iceberg.table.{TABLE}.id-columns": "id"}) as driver:
        steps = (1, write), (2, write), (1, delete)
        commit(driver, *(topic.record(None, {"id": id, "_cdc": {"op": op}}) for id, op in steps))
        with pytest.raises(DataError, match=r"_cdc\.op"):
            commit(driver, topic.record(None, {"id": 2, "_cdc": {"op": "x"}}))
    assert rows_of(lake) == [(2, {"op": write})]


def test_without_a_key_of_fields_the_id_columns_count(lake, topic):
    with lake.driver(BY_ID) as driver:
        rows = [topic.record(str(id), {"id": id}) for id in (1, 2)]
        commit(driver, *rows, topic.record("1", None), topic.event("u", None, {"id": 2}, {"id": 3}))
    assert rows_of(lake) == [(3,)]


def test_untouched_large_values_stay(lake, topic):
    said = COLUMNS.header(ID | {"a": TEXT, "b": TEXT})
    with lake.driver(MIRROR) as driver:
        commit(driver, *(topic.write(id, a=f"a{id}", b=f"b{id}") for id in range(4)))
        commit(
            driver,
            topic.write(2, a=UNTOUCHED, b="new"),
            topic.write(2, a=UNTOUCHED, b=UNTOUCHED),
            topic.write(0, said, ROW.header(RowHeader(("b",))), a=UNTOUCHED, b=None),
            topic.delete(3),
            topic.write(3, a="again", b=UNTOUCHED),
        )
    assert rows_of(lake) == [(0, UNTOUCHED, "b0"), (1, "a1", "b1"), (2, "a2", "new"), (3, "again", None)]


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda it: it.write(2, Header("__debezium.oldkey", "1", None), a=UNTOUCHED), "REPLICA IDENTITY"),
        (lambda it: it.write(None, a=""), "no value for the id column id"),
        (lambda it: it.record({"id": 2}, {"id": 0}), "key and its row differ in id"),
        (lambda it: it.record({"id": 1, "a": ""}, {"id": 1, "a": ""}), "key has the fields id, a"),
    ],
)
def test_a_record_that_would_spoil_a_row_is_refused(lake, topic, make, message):
    with lake.driver(MIRROR) as driver:
        commit(driver, topic.write(1, a="x"))
    with lake.driver(MIRROR) as driver, pytest.raises(DataError, match=message):
        commit(driver, make(topic))


def test_records_without_any_key_create_no_table(lake, topic):
    with lake.driver(MIRROR) as driver, pytest.raises(DataError, match="default-id-columns"):
        commit(driver, topic.record(None, {"id": 1}))
    assert not lake.catalog.table_exists(TABLE)


def test_a_routed_tombstone_is_refused_if_nothing_else_deletes_its_row(lake, topic):
    routed = {"iceberg.tables.route-field": "source.table", f"iceberg.table.{TABLE}.route-regex": ".*"}
    with lake.driver(MIRROR | routed) as driver:
        commit(driver, topic.write(1), topic.delete(1), topic.record({"id": 1}, None))
        with pytest.raises(DataError, match="tombstone"):
            commit(driver, topic.record({"id": 1}, {"id": 1, "source": {"table": ""}}), topic.record({"id": 1}, None))


def test_a_truncation_is_in_order_with_the_rows_of_other_tasks(lake, topic):
    with lake.driver(MIRROR) as one, lake.driver(MIRROR) as other:
        commit(one, topic.write(1, epoch(0)))
        commit(other, topic.write(2, epoch(0), partition=1), topic.write(4, epoch(1), partition=1))
        commit(one, topic.write(3, epoch(0)), topic.truncate(epoch(1)), topic.write(5, epoch(1)))
        assert rows_of(lake) == [(4,), (5,)]
        with pytest.raises(FatalError, match="several"):
            commit(one, topic.truncate(epoch(2, "other")))


def test_a_truncation_may_come_before_the_table_exists(lake, topic):
    with lake.driver(MIRROR) as driver:
        commit(driver, topic.truncate(epoch(1), COLUMNS.header(ID)))
        commit(driver, topic.write(1, epoch(0), partition=1))
    assert rows_of(lake) == []


def test_a_truncation_without_headers_needs_a_single_partition(lake, topic):
    with lake.driver(MIRROR) as driver:
        commit(driver, topic.write(1))
        commit(driver, topic.write(2), topic.truncate(), topic.write(3))
        assert rows_of(lake) == [(3,)]
        with pytest.raises(FatalError, match="one partition"):
            commit(driver, topic.write(4, partition=1))


@pytest.mark.parametrize("is_first", [False, True])
def test_older_rows_get_the_default_of_an_added_column(lake, topic, is_first):
    old = COLUMNS.header(ID)
    wide = {"id": SourceColumn("int8", Form("int64"))}
    new = COLUMNS.header(wide | {"a": SourceColumn("text", Form("string"), earlier=("usual", None))})
    with lake.driver(MIRROR) as one, lake.driver(MIRROR) as late:
        if is_first:
            commit(one, topic.write(0, new, a="x"))
        commit(late, topic.write(1, old, partition=1), topic.write(2, old, partition=1))
        late.put([topic.write(3, old, partition=1)])
        commit(one, topic.write(0, new, a=None))
        commit(late, topic.write(2, new, a="own", partition=1))
    assert rows_of(lake) == [(0, None), (1, "usual"), (2, "own"), (3, "usual")]


def test_other_programs_may_rewrite_rename_and_roll_back(lake, topic):
    with lake.driver(MIRROR) as driver:
        commit(driver, *(topic.write(id, n=0) for id in range(9)))
        table = lake.catalog.load_table(TABLE)
        first = table.current_snapshot().snapshot_id
        commit(driver, topic.delete(1))
        table.refresh().manage_snapshots().rollback_to_snapshot(first).commit()
        commit(driver, topic.write(1, n=1))
        driver.put([topic.write(2, n=2)])
        table.refresh().overwrite(table.scan().to_arrow().sort_by([("id", "descending")]))
        table.update_schema().rename_column("n", "number").commit()
        driver.flush()
    assert rows_of(lake) == [(id, id if id < 3 else 0) for id in range(9)]


def test_a_compaction_that_wins_the_race_for_a_commit_loses_no_change(lake, topic, monkeypatch):
    """As in S3 Tables, it applies the deletes, moves all rows, and leaves the delete files behind."""
    from barnabas.connect.connectors.iceberg.mirror.snapshots import Snapshots

    def commit_after_a_compaction(*arguments, **options):
        monkeypatch.undo()
        table = lake.catalog.load_table(TABLE)
        table.overwrite(table.scan().to_arrow().sort_by([("id", "descending")]))
        Snapshots.commit(*arguments, **options)

    with lake.driver(MIRROR) as driver:
        commit(driver, *(topic.write(id, n=0, text="a") for id in range(9)))
        commit(driver, topic.delete(0))
        monkeypatch.setattr(Snapshots, "commit", commit_after_a_compaction)
        commit(driver, topic.write(1, n=1, text=UNTOUCHED), topic.delete(2))
    assert rows_of(lake) == [(1, 1, "a"), *((id, 0, "a") for id in range(3, 9))]


def test_a_table_of_ones_own_keeps_its_identifier_and_its_types(lake, topic):
    from pyiceberg import types as t
    from pyiceberg.schema import Schema

    items = t.ListType(4, t.StructType(t.NestedField(5, "a-b", t.UUIDType())), False)
    fields = t.NestedField(1, "the-id", t.UUIDType(), True), t.NestedField(2, "items", items)
    tags = t.NestedField(3, "tags", t.MapType(6, t.StringType(), 7, t.StringType(), False), True)
    lake.catalog.create_namespace("shop")
    lake.catalog.create_table(TABLE, Schema(*fields, tags, identifier_field_ids=[1]))
    ids = [UUID(int=n) for n in range(3)]
    rows = [{"the-id": str(id), "items": [{"a-b": str(id)}] * id.int or None, "tags": {"k": "v"}} for id in ids]
    with lake.driver(MIRROR) as driver:
        commit(driver, *(topic.record(None, row) for row in rows))
        commit(driver, *(topic.record(None, row | {"items": UNTOUCHED, "tags": UNTOUCHED}) for row in rows[:2]))
    assert rows_of(lake) == [(id, [{"a-b": id}] * id.int or None, {"k": "v"}) for id in ids]


def test_a_table_of_the_first_format_is_refused(lake, topic):
    with lake.driver({"iceberg.tables.auto-create-props.format-version": "1"}) as driver:
        commit(driver, topic.record(None, {"id": 0}))
    with lake.driver(MIRROR) as driver, pytest.raises(FatalError, match="format-version"):
        commit(driver, topic.write(1))


def test_a_zombie_cannot_bring_an_older_row_back(lake, topic):
    older = topic.write(1, n=1)
    with lake.driver(MIRROR) as zombie, lake.driver(MIRROR) as successor:
        zombie.put([older])
        commit(successor, older, topic.write(1, n=2))
        with pytest.raises(ConnectError, match="another task"):
            zombie.flush()
    assert rows_of(lake) == [(1, 2)]


@pytest.mark.costly
@pytest.mark.long
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(1, 6))])
def test_many_commits_of_two_tasks_leave_the_right_rows_in_few_files(lake, topic, seed):
    chance, source = random.Random(seed), {id: (id, 0, "first") for id in range(400)}
    config = MIRROR | {"iceberg.tables.default-partition-by": "n" * (seed % 2)}
    config["iceberg.tables.auto-create-props.write.parquet.row-group-limit"] = "7"

    def change(id):
        if chance.random() < 0.2:
            source.pop(id, None)
            return topic.delete(id, partition=id % 2)
        n, text = chance.randrange(2), UNTOUCHED if id in source and chance.random() < 0.5 else str(chance.random())
        source[id] = id, n, source[id][2] if text == UNTOUCHED else text
        return topic.write(id, n=n, text=text, partition=id % 2)

    with lake.driver(config) as one, lake.driver(config) as other:
        commit(one, *(topic.write(id, n=0, text="first") for id in source))
        for turn in range(80 if seed else 24):
            commit((one, other)[turn % 2], *(change(chance.randrange(turn % 2, 400, 2)) for _ in range(9)))
    assert rows_of(lake) == sorted(source.values())
    table = lake.catalog.load_table(TABLE)
    manifests = table.current_snapshot().manifests(table.io)
    assert len(manifests) <= 16
    assert sum(len(each.fetch_manifest_entry(table.io)) for each in manifests) <= 24 * (1 + seed % 2)


@pytest.mark.long
@pytest.mark.parametrize("is_tagged", [False, True])
def test_old_snapshots_go_with_exactly_their_own_files(lake, topic, is_tagged):
    expiry = {"max-snapshot-age-ms": "0", "min-snapshots-to-keep": "2"}
    config = MIRROR | {f"iceberg.tables.auto-create-props.history.expire.{name}": it for name, it in expiry.items()}
    with lake.driver(config) as driver:
        commit(driver, topic.write(0, n=0))
        table = lake.catalog.load_table(TABLE)
        if is_tagged:
            table.manage_snapshots().create_tag(table.current_snapshot().snapshot_id, "audit").commit()
        for n in range(10):
            commit(driver, topic.write(1, n=n))
    assert rows_of(lake) == [(0, 0), (1, 9)]
    snapshots = table.refresh().snapshots()
    assert len(snapshots) == (12 if is_tagged else 2)
    manifests = {each for it in snapshots for each in it.manifests(table.io)}
    needed = {it.manifest_list for it in snapshots} | {it.manifest_path for it in manifests}
    needed |= {each.data_file.file_path for it in manifests for each in it.fetch_manifest_entry(table.io)}
    assert {f"file://{it}" for it in lake.folder.rglob("*") if it.suffix in (".avro", ".parquet")} == needed


def test_older_rows_get_a_default_before_another_program_rewrites_them(lake, topic):
    new = COLUMNS.header(ID | {"a": SourceColumn("text", Form("string"), earlier=("usual", None))})
    with lake.driver(MIRROR) as driver:
        commit(driver, topic.write(1))
        driver.put([topic.write(2, new, a="own")])
        assert rows_of(lake) == [(1, "usual")]


def test_a_table_of_appended_events_cannot_become_a_mirror(lake, topic):
    with lake.driver() as driver:
        commit(driver, topic.write(1))
    with lake.driver(MIRROR) as driver, pytest.raises(FatalError, match="no value for an id column"):
        commit(driver, topic.write(1))


@pytest.mark.long
def test_deletes_reach_the_partitions_of_an_older_spec(lake, topic):
    row = {"price": Decimal("1.5"), "at": datetime(1969, 1, 1, tzinfo=UTC), "data": b"\xff", "ratio": 0.1}
    with lake.driver(MIRROR | {"iceberg.tables.default-partition-by": "price,at,data,ratio,bucket(id,1)"}) as driver:
        commit(driver, *(topic.write(id, **row) for id in range(10)), topic.write(10))
        lake.catalog.load_table(TABLE).update_spec().remove_field("price").commit()
        for id in range(9):
            commit(driver, topic.write(id, **row), topic.delete(10))
    assert rows_of(lake) == [(id, *row.values()) for id in range(10)]


def test_changes_that_may_be_out_of_order_or_in_two_tables_are_told(lake, topic):
    def told(partitions, record, more=()):
        with capture_logs(every_thread=True) as logs, lake.driver(BY_ID | dict(more)) as driver:
            driver.task.context.partition_count = lambda _: partitions
            commit(driver, record)
        return " ".join(each["event"] for each in logs)

    assert "order" not in told(2, topic.write(1))
    assert "more partitions" in told(3, topic.write(1))
    assert "order" not in told(3, topic.write(1))
    assert "without a key" in told(3, topic.record(None, {"id": 1}))
    routed = {"iceberg.tables.route-field": "city", f"iceberg.table.{TABLE}.route-regex": ".*"}
    assert "its old table" in told(3, topic.record({"id": 1}, {"id": 1, "city": "Oslo"}), routed)


def test_deletes_reach_the_partitions_of_a_dropped_column(lake, topic):
    with lake.driver(MIRROR | {"iceberg.tables.default-partition-by": "p"}) as driver:
        commit(driver, *(topic.write(id, p=1, n=0) for id in range(5)))
    lake.catalog.load_table(TABLE).update_spec().remove_field("p").commit()
    lake.catalog.load_table(TABLE).update_schema().delete_column("p").commit()
    with lake.driver(MIRROR) as driver:
        commit(driver, topic.write(0, n=1))
        assert rows_of(lake) == [(id, id == 0) for id in range(5)]
        commit(driver, *(topic.delete(id) for id in (1, 2, 3)))
    assert rows_of(lake) == [(0, 1), (4, 0)]


def test_a_decimal_with_a_larger_scale_is_refused_until_it_has_a_new_column(lake, topic):
    from pyiceberg.types import StringType

    first, finer = topic.write(1, n=Decimal("1.5")), topic.write(2, n=Decimal("1.0123456789"))
    with lake.driver(MIRROR) as driver:
        commit(driver, first)
        with pytest.raises(DataError, match=r"table shop\.orders: column n .*rename"):
            commit(driver, finer)
    lake.catalog.load_table(TABLE).update_schema().rename_column("n", "old").commit()
    lake.catalog.load_table(TABLE).update_schema().add_column("n", StringType()).commit()
    with lake.driver(MIRROR) as driver:
        commit(driver, finer)
    assert rows_of(lake) == [(1, Decimal("1.5"), None), (2, None, "1.0123456789")]
