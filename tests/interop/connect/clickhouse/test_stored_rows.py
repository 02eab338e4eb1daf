"""A comparison reads from a mirror what it expects of the records that were written there."""

from datetime import date
from decimal import Decimal

import pytest

from barnabas.connect import Schema, SinkRecord
from barnabas.connect.api.comparison import UNFIT
from barnabas.connect.connectors.clickhouse import stored_rows
from barnabas.connect.connectors.clickhouse.stored_rows import ClickHouseTargetTables

pytestmark = pytest.mark.costly

FIELDS = {"n": Schema("int32"), "day": Schema.date(), "name": Schema("string")}
ROW = Schema.struct(FIELDS | {"price": Schema.decimal(2).replace(optional=True), "ok": Schema("boolean")})


def record(n, key):
    row = {"n": n - 3, "day": date(2024, 1, 1 + n), "name": f"é'{n}", "price": Decimal("1.50") if n else None}
    row |= {"ok": n % 2 == 0} | {name: row[name] if name == key[-1] else FIRST[name] for name in key}
    key_schema = Schema.struct({name: FIELDS[name] for name in key})
    return SinkRecord("t", row, {name: row[name] for name in key}, ROW, key_schema, offset=n)


FIRST = {"n": 0, "day": date(2024, 1, 1), "name": "a"}


@pytest.mark.parametrize("key", [("n",), ("day",), ("day", "name")])
def test_the_rows_are_read_in_pages_and_equal_their_records(db, monkeypatch, key):
    monkeypatch.setattr(stored_rows, "PAGE_ROWS", 2)
    records = [record(n, key) for n in range(6)]
    tombstone = records[-1].copy()
    tombstone.value, tombstone.value_schema, tombstone.offset = None, None, 6
    with db.driver({"debeziumCDCEnabled": True, "auto.create": True}) as driver:
        driver.put([*records, tombstone])
        driver.flush()
        tables = ClickHouseTargetTables(driver.task.settings, None)
    table = tables.target_table(*tables.targets(records[0]), records[0])
    stored = [row for page in table.stored() for row in page]
    assert stored == table.written(records[:-1])
    assert table.written([tombstone]) == [{name: str(tombstone.key[name]) for name in key}]

    records[0].value["ok"], records[1].value["price"] = False, Decimal("1.234")
    changed, unfit = table.written(records[:2])
    assert [name for name in changed if changed[name] != stored[0][name]] == ["ok"]
    assert unfit["price"] is UNFIT
    assert not table.has_other_columns()
    db.sql("ALTER TABLE $.t ADD COLUMN more Int8")
    assert table.has_other_columns()
