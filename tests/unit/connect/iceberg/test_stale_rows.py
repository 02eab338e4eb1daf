"""A mirror follows a table that is copied again."""

import pyarrow
import pytest
from pyiceberg.table import update
from pyiceberg.table.snapshots import Operation, Summary

from barnabas.connect.changes.headers import COLUMNS
from barnabas.connect.connectors.iceberg.mirror import store
from barnabas.connect.connectors.iceberg.mirror.audit import AUDIT
from barnabas.connect.data import DataError
from tests.support.connect.copied_again import Cases, Target, filled, rows
from tests.support.connect.copied_tables import CapturedTable
from tests.support.connect.iceberg_mirrors import MIRROR
from tests.support.connect.iceberg_sinks import TABLE

pytestmark = pytest.mark.long


class LakeTarget(Target):
    table, evolution = TABLE, "iceberg.tables.evolve-schema-enabled"
    appending = (("iceberg.tables.upsert-mode-enabled", False),)
    knows_each_writer = False

    def __init__(self, lake):
        self.lake = lake

    now = property(lambda self: self.lake.now, lambda self, now: setattr(self.lake, "now", now))

    def driver(self, config=None, name="test", **options):
        return self.lake.driver(MIRROR | {"name": name} | (config or {}), name=name, **options)

    def rows(self, *columns):
        return sorted(tuple(row[name] for name in columns) for row in self.lake.rows())

    def intrude(self, *ids):
        table = self.lake.catalog.load_table(TABLE)
        table.append(pyarrow.Table.from_pylist([{"id": it} for it in ids], table.schema().as_arrow()))

    def empty(self):
        self.lake.catalog.load_table(TABLE).delete()

    def drop(self):
        self.lake.catalog.drop_table(TABLE)

    def back_up(self):
        location = self.lake.catalog.load_table(TABLE).metadata_location
        return lambda: (self.drop(), self.lake.catalog.register_table(TABLE, location))

    def leftovers(self):
        return list(self.lake.folder.rglob("*-keys.parquet"))


@pytest.fixture
def copy(lake, monkeypatch):
    monkeypatch.setattr(store, "STALE_AT_ONCE", 2)
    return LakeTarget(lake)


class TestCopiedAgain(Cases):
    pass


def test_a_rollback_raises_a_doubt(copy):
    table = CapturedTable()
    with copy.driver() as driver:
        copy.send(driver, *filled(table, 1))
        first = copy.lake.catalog.load_table(TABLE).current_snapshot().snapshot_id
        copy.send(driver, *filled(table, 2))
        copy.lake.catalog.load_table(TABLE).manage_snapshots().rollback_to_snapshot(first).commit()
        copy.send(driver, *filled(table, 3))
        assert (copy.ids(), TABLE in driver.task.doubts) == ([1, 3], True)


def maintain(catalog, *, drops_deleted):
    """The counts of two rewrites, and then the expiry of all snapshots but the last."""
    for _ in range(2):
        table = catalog.load_table(TABLE)
        old, id = table.current_snapshot(), table.metadata.new_snapshot_id()
        totals = {name: it for name, it in old.summary.additional_properties.items() if name.startswith("total")}
        if drops_deleted:
            live = int(totals["total-records"]) - int(totals["total-position-deletes"])
            totals |= {"total-records": str(live), "total-position-deletes": "0"}
        changes = {"snapshot_id": id, "parent_snapshot_id": old.snapshot_id, "sequence_number": old.sequence_number + 1}
        new = old.model_copy(update=changes | {"summary": Summary(Operation.REPLACE, **totals)})
        head = update.SetSnapshotRefUpdate.model_validate({"ref-name": "main", "type": "branch", "snapshot-id": id})
        catalog.commit_table(table, (), (update.AddSnapshotUpdate(snapshot=new), head))
    table = catalog.load_table(TABLE)
    older = [it.snapshot_id for it in table.snapshots() if it.snapshot_id != id]
    table.maintenance.expire_snapshots().by_ids(older).commit()


@pytest.mark.parametrize("before", ["nothing", "an append", "an append and a compaction", "an audit without counts"])
def test_expired_snapshots_count_as_another_programs_rows_unless_the_counts_show_none(copy, before):
    table, catalog = CapturedTable(partitions=1), copy.lake.catalog
    with copy.driver() as driver:
        copy.send(driver, *filled(table, *range(10, 30)))
        copy.send(driver, *filled(table, 10))
        if before.startswith("an append"):
            copy.intrude(9)
        elif before != "nothing":
            with (own := catalog.load_table(TABLE)).transaction() as change:
                change.set_properties({AUDIT: f'{{"sequence": {own.current_snapshot().sequence_number}}}'})
        maintain(catalog, drops_deleted="compaction" in before)
        if before == "nothing":
            copy.send(driver, table.truncate(), *filled(table, 2))
            assert copy.ids() == [2]
        else:
            with pytest.raises(DataError, match="another program"):
                copy.send(driver, table.truncate())


def test_a_key_may_become_text_in_the_middle_of_a_snapshot(copy):
    table = CapturedTable(partitions=1)
    with copy.driver() as driver:
        copy.send(driver, *filled(table, 1, 2))
        for event in table.snapshot(*rows("1", "a")):
            event.headers.append(COLUMNS.header({}))
            copy.send(driver, event)
    assert copy.ids() == ["1", "a"]


def test_nothing_is_removed_if_another_program_has_deleted_the_notes(copy):
    table = CapturedTable()
    with copy.driver() as driver:
        first, second = table.snapshot(*rows(1, 2))
        copy.send(driver, first)
        for path in copy.leftovers():
            path.unlink()
        driver.restart()
        copy.send(driver, second)
        assert (copy.ids(), copy.state(driver).state) == ([1, 2], "out of sync")


def test_nothing_is_removed_if_the_id_columns_change_in_the_middle_of_a_snapshot(copy):
    table = CapturedTable()
    for event, name in zip(table.snapshot({"id": 1, "n": 8}, {"id": 2, "n": 9}), ["id", "n"], strict=True):
        event.key = event.key_schema = None
        with copy.driver({"iceberg.tables.default-id-columns": name}) as driver:
            copy.send(driver, event)
    assert copy.ids() == [1, 2]


def test_a_refused_record_leaves_no_later_one_for_the_next_commit(copy):
    table = CapturedTable(partitions=1)
    with copy.driver() as driver:
        copy.send(driver, *filled(table, 1))
        events = [table.write({"id": None, "name": "no key"}), *filled(table, 2)]
        with pytest.raises(DataError):
            driver.put(events)
        driver.flush()
    assert copy.ids() == [1]


def test_a_table_that_only_appends_takes_no_row_for_a_snapshot_without_rows(copy):
    table = CapturedTable()
    with copy.lake.driver() as driver:
        copy.send(driver, *filled(table, 1), *table.snapshot())
        assert (copy.rows("op"), copy.state(driver).state) == ([("u",)], "in sync")
