"""A sink that takes alike events together writes and refuses exactly what it would one by one."""

import contextlib
from decimal import Decimal

import pytest
from pyiceberg.catalog.sql import SqlCatalog

from barnabas.connect import Schema, SinkRecord
from barnabas.connect.api.comparison import Incomparable
from barnabas.connect.changes.decoder import EventDecoder, Pattern
from barnabas.connect.changes.headers import COLUMNS, COPY, Form, LatestSnapshot, SourceColumn
from barnabas.connect.connectors.clickhouse import values as clickhouse_values
from barnabas.connect.connectors.clickhouse.stored_rows import ClickHouseTargetTables
from barnabas.connect.connectors.iceberg import rows as iceberg_rows
from barnabas.connect.connectors.iceberg.sink import IcebergSink
from barnabas.connect.connectors.iceberg.stored_rows import IcebergTargetTables
from barnabas.connect.connectors.sql import statements
from barnabas.connect.connectors.sql.sink import SqlSink
from barnabas.connect.connectors.sql.stored_rows import SqlTargetTables
from barnabas.connect.driver import SinkDriver
from tests.support.connect.captured import MICROS, PRICE, ZONED
from tests.support.connect.clickhouse.servers import Database, running

pytestmark = pytest.mark.costly

UUID = "00112233-4455-6677-8899-aabbccddeeff"
MOMENTS = ["2026-01-31T10:20:30.120Z", "2026-01-31T10:20:00Z", "2026-01-31T10:20:10.000Z", "1969-12-31T23:59:59.9Z"]
ODD_MOMENTS = ["infinity", "2026-02-30T00:00:00Z", "2026-01-31T24:00:00Z", "2026-01-31T00:00:00.0000001Z"]
FIELDS = {
    "n": ("int4", Schema("int32"), [0, -(2**31), 2**31 - 1], [2**70]),
    "f": ("float8", Schema("float64"), [0.1, -0.0, 1e300], [float("inf")]),
    "b": ("bool", Schema("boolean"), [True, False], []),
    "s": ("text", Schema("string"), ["", "it's %s \\ é", "__debezium_unavailable_value"], ["\0", "\ud800"]),
    "u": ("uuid", Schema("string", name="io.debezium.data.Uuid"), [UUID], [UUID.upper(), "x"]),
    "d": ("numeric", PRICE, [Decimal("0.00"), Decimal("-12.50")], [Decimal("1.5"), Decimal("NaN"), Decimal("1.005")]),
    "z": ("timestamptz", ZONED, MOMENTS, [*ODD_MOMENTS, "0001-01-01T00:00:00Z", "2026-01-31T00:00:00+01:00"]),
    "m": ("timestamp", MICROS, [1_000_001, -1], [2**62]),
}
"""The source's type, the schema, usual values and odd ones."""
KEY = Schema.struct({"id": Schema("int32")})
ROW = Schema.struct({**KEY.fields, **{name: it[1].replace(optional=True) for name, it in FIELDS.items()}})
ENVELOPE = Schema.struct({"before": ROW, "after": ROW, "op": Schema("string")}, name="t.Envelope")
TYPES = {"id": "int4", **{name: it[0] for name, it in FIELDS.items()}}
HEADERS = [
    COLUMNS.header({name: SourceColumn(TYPES[name], Form.of(it)) for name, it in ROW.fields.items()}),
    COPY.header(LatestSnapshot("shop.public.t", 1)),
]
SIZE = 30


def batches():
    """The first has only usual values. Each other has one odd event among them."""
    oddities = [{name: value} for name, (*_, odd) in FIELDS.items() for value in odd]
    for number, oddity in enumerate([{}, *oddities, "delete", "twice"]):
        batch = []
        for at in range(SIZE):
            id, is_odd = number * (SIZE - 3) + at, at == SIZE // 2
            id -= is_odd and oddity in ("delete", "twice")
            row = {"id": id, **{name: [*it[2], None][(at + number) % (len(it[2]) + 1)] for name, it in FIELDS.items()}}
            value = {"before": None, "after": row | oddity if is_odd and isinstance(oddity, dict) else row, "op": "u"}
            value |= {"after": None, "op": "d"} if is_odd and oddity == "delete" else {}
            batch.append(SinkRecord("t", value, {"id": id}, ENVELOPE, KEY, HEADERS, 0, offset=number * SIZE + at))
        yield batch


@pytest.fixture
def postgresql(postgres_server):
    @contextlib.contextmanager
    def target():
        with postgres_server.new_database() as database:
            config = {"connection.url": database.jdbc_url, "connection.user": database.user}
            config |= {"connection.password": database.password, "insert.mode": "upsert", "pk.mode": "record_key"}
            with SinkDriver(SqlSink, config | {"delete.enabled": True, "auto.create": True}, tolerant=True) as driver:
                yield driver, lambda: database.sql("SELECT t::text FROM t ORDER BY id")

    return target


@pytest.fixture
def iceberg(tmp_path_factory):
    @contextlib.contextmanager
    def target():
        folder = tmp_path_factory.mktemp("lake")
        own = {"uri": f"sqlite:///{folder}/catalog.db", "warehouse": f"file://{folder}"}
        config = {f"iceberg.catalog.{name}": value for name, value in {"type": "jdbc", **own}.items()}
        config |= {f"iceberg.tables.{it}-enabled": True for it in ("auto-create", "upsert-mode")}
        config |= {"name": "lake", "iceberg.tables": "a.t", "iceberg.control.commit.interval-ms": 0}
        with SqlCatalog("iceberg", **own) as catalog, SinkDriver(IcebergSink, config, tolerant=True) as driver:
            yield driver, lambda: catalog.load_table("a.t").scan().to_arrow().sort_by("id").to_pylist()

    return target


@pytest.fixture
def clickhouse():
    @contextlib.contextmanager
    def target():
        database = Database(port)
        with database.driver({"debeziumCDCEnabled": True, "auto.create": True}, tolerant=True) as driver:
            yield driver, lambda: database.rows("SELECT * EXCEPT _version FROM $.t FINAL ORDER BY id")

    with running("chdb") as port:
        yield target


def copied(target):
    with target() as (driver, read):
        for batch in batches():
            driver.put(batch)
        driver.flush()
        return list(map(repr, read())), sorted((record.offset, str(error)) for record, error in driver.reported)


@pytest.mark.parametrize("sink", ["postgresql", "iceberg", "clickhouse"])
def test_together_is_as_one_by_one(sink, request, monkeypatch):
    target, followed, row_of = request.getfixturevalue(sink), set(), Pattern.row_of

    def noting(pattern, record):
        if row := row_of(pattern, record):
            followed.add(record.offset)
        return row

    monkeypatch.setattr(Pattern, "row_of", noting)
    rows, refused = copied(target)
    assert len(rows) > 10 * SIZE < len(followed)
    assert refused
    monkeypatch.setattr(EventDecoder, "pattern", lambda *_: None)
    monkeypatch.setattr(statements, "_ROWS_AT_ONCE", 1)
    for module in clickhouse_values, iceberg_rows:
        monkeypatch.setattr(module, "usual_instant", lambda _: None)
    assert (rows, refused) == copied(target)


@pytest.mark.parametrize(
    ("sink", "reader"),
    [("postgresql", SqlTargetTables), ("iceberg", IcebergTargetTables), ("clickhouse", ClickHouseTargetTables)],
)
def test_a_comparison_expects_the_same_rows_together_as_one_by_one(sink, reader, request):
    def expected(*lists):
        try:
            return sorted(repr(sorted(row.items())) for records in lists for row in table.written(records))
        except Incomparable as error:
            return str(error)

    usual, *odd = batches()
    with request.getfixturevalue(sink)() as (driver, _):
        driver.put(usual)
        driver.flush()
        tables = reader(driver.task.settings, lambda path: path)
        try:
            table = tables.target_table(*tables.targets(usual[0]), usual[0])
            assert expected(usual) == sorted(repr(sorted(row.items())) for page in table.stored() for row in page)
            for batch in odd:
                assert expected(batch) == expected(*([it] for it in batch))
        finally:
            tables.stop()


def test_keys_that_only_the_server_takes_for_equal_may_share_a_batch(postgres):
    postgres.sql("CREATE TABLE t (id numeric PRIMARY KEY, n int)")
    config = {"connection.url": postgres.jdbc_url, "connection.user": postgres.user, "pk.fields": "id"}
    config |= {"connection.password": postgres.password, "insert.mode": "upsert", "pk.mode": "record_value"}
    with SinkDriver(SqlSink, config) as driver:
        driver.send("t", [{"id": "1." + "0" * n, "n": n} for n in range(1, SIZE + 1)])
    assert postgres.sql("SELECT n FROM t") == [(SIZE,)]
