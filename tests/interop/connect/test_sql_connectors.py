"""The SQL source and sink on real PostgreSQL, MariaDB and SQLite."""

import contextlib
import socket
from datetime import UTC, date, datetime, time
from decimal import Decimal

import pytest

from barnabas.connect.api import ConnectError, Offsets, RetriableError, SettingError
from barnabas.connect.changes.headers import COLUMNS
from barnabas.connect.connectors.sql import address, transactions
from barnabas.connect.connectors.sql.sink import SqlSink
from barnabas.connect.connectors.sql.source import SqlSource
from barnabas.connect.converters.json import JsonConverter
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.connect.driver import SinkDriver, SourceDriver
from tests.support.connect import mariadb_server
from tests.support.connect.sqlite_file import Sqlite

pytestmark = pytest.mark.xdist_group("sql connectors")

KEYED = {"insert.mode": "upsert", "pk.mode": "record_key", "pk.fields": "id", "delete.enabled": True}
GROWING = {"auto.create": True, "auto.evolve": True}
AUTOMATIC = {"postgresql": "SERIAL PRIMARY KEY", "mariadb": "INT AUTO_INCREMENT PRIMARY KEY"}


@pytest.fixture(scope="module")
def mariadb():
    if lacking := mariadb_server.missing():
        pytest.skip(lacking)
    with mariadb_server.running_mariadb() as server:
        yield server


@pytest.fixture(params=["postgresql", "mariadb", "sqlite"])
def db(request, tmp_path):
    if request.param == "postgresql":
        database = request.getfixturevalue("postgres")
    elif request.param == "mariadb":
        database = request.getfixturevalue("mariadb").new_database()
    else:
        database = Sqlite(tmp_path / "shop.db")
    database.kind = request.param
    database.automatic = AUTOMATIC.get(request.param, "INTEGER PRIMARY KEY")
    database.timestamp = "DATETIME(6)" if request.param == "mariadb" else "TIMESTAMP"
    return database


def login(db):
    return {"connection.url": db.jdbc_url, "connection.user": db.user, "connection.password": db.password}


def sink(db, config, **options):
    return SinkDriver(SqlSink, login(db) | config, **options)


def source(db, config, **options):
    return SourceDriver(SqlSource, login(db) | {"poll.interval.ms": 0} | config, **options)


def keyed(*rows, first=0, **fields):
    return [
        SinkRecord("t", value, key, partition=0, offset=at, **fields) for at, (key, value) in enumerate(rows, first)
    ]


def ids(records):
    return [record.value["id"] for record in records]


# The sink


def test_every_type_comes_back_as_it_was_written(db):
    fields = {
        "flag": (Schema("boolean"), True),
        "small": (Schema("int16"), -7),
        "large": (Schema("int64"), 2**62),
        "ratio": (Schema("float64"), 0.1),
        "text": (Schema("string"), "é 🙂 '; --"),
        "raw": (Schema("bytes"), b"\0\xff"),
        "day": (Schema.date(), date(2026, 2, 28)),
        "hour": (Schema.time(), time(1, 2, 3, 4000)),
        "moment": (Schema.timestamp(), datetime(2026, 7, 1, 12, 0, 0, 5000, UTC)),
        "absent": (Schema("string", optional=True), None),
        "price": (Schema.decimal(2), Decimal("12345678901234567890.50")),
    }
    schema, row = Schema.struct({n: s for n, (s, _) in fields.items()}), {n: v for n, (_, v) in fields.items()}
    zone = {"db.timezone": "Asia/Tokyo"}
    with sink(db, GROWING | zone) as driver:
        driver.send("t", [row], value_schema=schema)
    assert str(db.sql("SELECT moment FROM t")[0][0]) == "2026-07-01 21:00:00.005000"
    with source(db, {"mode": "bulk", "topic.prefix": "db-"} | zone) as driver:
        [record] = driver.take(1)
    assert record.topic == "db-t"
    assert record.value | {"price": Decimal(record.value["price"])} == row


def test_upserts_and_deletes_keep_their_order(db):
    with sink(db, KEYED | GROWING) as driver:
        driver.put(keyed(("x", None), ("a", {"n": 1}), ("A", {"n": 2}), ("a", None), ("a", {"n": 3}), ("a", {"n": 4})))
    assert sorted(db.sql("SELECT id, n FROM t")) == [("A", 2), ("a", 4)]


def test_an_upsert_never_overwrites_the_row_of_another_key(db):
    db.sql("CREATE TABLE t (id INT PRIMARY KEY, email VARCHAR(20) UNIQUE, n INT)")
    with sink(db, KEYED) as driver:
        driver.put(keyed(*((1, {"email": "a", "n": n}) for n in (0, 1, 1))))
        with pytest.raises(DataError, match="email"):
            driver.put(keyed((2, {"email": "a", "n": 2}), first=3))
    assert list(db.sql("SELECT * FROM t")) == [(1, "a", 1)]


def test_a_new_field_widens_the_table_and_its_name_stays_text(db):
    name = 'a"b`c%s %(x)s :y; DROP TABLE t'
    with sink(db, KEYED | GROWING) as driver:
        driver.put(keyed((1, {"n": 1, "later": None}), (2, {"n": 2, name: "%s"}), (3, {"later": 5})))
    assert sorted(db.sql("SELECT * FROM t")) == [(1, 1, None, None), (2, 2, "%s", None), (3, None, None, 5)]
    with source(db, {"mode": "bulk"}) as driver:
        assert list(driver.take(1)[0].value) == ["id", "n", name, "later"]


def test_change_events_are_applied_and_unavailable_values_left_alone(db):
    def event(op, after):
        return {"op": op, "source": {}, "before": None, "after": after}

    db.sql("CREATE TABLE t (id INT PRIMARY KEY, n INT, body TEXT NOT NULL)")
    with sink(db, KEYED | {"truncate.enabled": True}) as driver:
        driver.put(
            keyed(
                ({"id": 9}, event("r", {"id": 9, "n": 1, "body": "gone"})),
                (None, event("t", None)),
                ({"id": 1}, event("c", {"id": 1, "n": 1, "body": "long"})),
                ({"id": 2}, event("c", {"id": 2, "n": 1, "body": "short"})),
                ({"id": 1}, event("u", {"id": 1, "n": 2, "body": "__debezium_unavailable_value"})),
                ({"id": 2}, event("d", None)),
                ({"id": 2}, None),
            )
        )
    assert db.sql("SELECT * FROM t") == [(1, 2, "long")]


def test_debeziums_times_become_times(db):
    schema = Schema.struct(
        {
            "at": Schema("int64", name="io.debezium.time.MicroTimestamp"),
            "day": Schema("int32", name="io.debezium.time.Date"),
            "tags": Schema.array(Schema("string")),
        }
    )
    with sink(db, GROWING) as driver:
        driver.send("t", [{"at": 1_000_001, "day": 1, "tags": ["a"]}], value_schema=schema)
    [(at, day, tags)] = db.sql("SELECT * FROM t")
    assert (str(at), str(day)) == ("1970-01-01 00:00:01.000001", "1970-01-02")
    assert tags == (["a"] if db.kind == "postgresql" else '["a"]')


def test_only_the_refused_rows_are_reported(db):
    db.sql("CREATE TABLE t (id INT PRIMARY KEY, n BIGINT NOT NULL CHECK (n > 0))")
    values = [{"n": 1}, {"n": None}, {"n": 2}, {"n": -1}, {"n": 2**70}, "text", {"other": 1}, {"n": "\ud800"}, {"n": 3}]
    with sink(db, KEYED | {"auto.evolve": False}, tolerant=True) as driver:
        driver.put(keyed(*enumerate(values)))
        assert sorted(record.offset for record, _ in driver.reported) == [1, 3, 4, 5, 6, 7]
    assert sorted(db.sql("SELECT * FROM t")) == [(0, 1), (2, 2), (8, 3)]


def test_without_tolerance_a_refused_row_leaves_nothing_of_its_batch(db):
    db.sql("CREATE TABLE t (n INT NOT NULL)")
    with sink(db, {}) as driver, pytest.raises(DataError, match="the table t refuses the row"):
        driver.send("t", [{"n": 1}, {"n": None}, {"n": 2}])
    assert db.sql("SELECT * FROM t") == []


def test_with_an_offsets_table_no_record_is_written_twice_even_by_a_zombie(db):
    config = GROWING | {"offsets.table": "progress"}
    records = keyed(*((None, {"n": n}) for n in range(6)))
    with sink(db, config) as zombie, sink(db, config) as successor:
        zombie.put(records[:2])
        successor.put(records[:5])
        zombie.put(records[2:4])
        successor.put(records[5:])
    assert sorted(db.sql("SELECT n FROM t")) == [(n,) for n in range(6)]


def test_a_database_that_is_down_holds_the_sink_back(postgres, postgres_server):
    with sink(postgres, KEYED | GROWING) as driver:
        driver.put(keyed((1, {"n": 1})))
        postgres_server.kill()
        for _ in range(2):
            with pytest.raises(RetriableError):
                driver.put(keyed((2, {"n": 2}), first=1))
        postgres_server.start()
        driver.put(keyed((2, {"n": 2}), first=1))
    assert sorted(postgres.sql("SELECT * FROM t")) == [(1, 1), (2, 2)]


def test_the_workers_own_password_is_not_borrowed(postgres, monkeypatch):
    monkeypatch.setenv("PGPASSWORD", postgres.password)
    with sink(postgres, {"connection.password": ""}) as driver, pytest.raises(SettingError, match="password"):
        driver.validate()


def test_keys_that_differ_in_a_last_space_are_two_rows(db):
    with sink(db, KEYED | GROWING) as driver:
        driver.put(keyed(("a", {"n": 1}), ("a ", {"n": 2})))
    assert sorted(db.sql("SELECT id, n FROM t")) == [("a", 1), ("a ", 2)]


def test_a_batch_that_is_tried_again_reports_its_bad_records_once(tmp_path):
    db = Sqlite(tmp_path / "shop.db")
    db.sql("CREATE TABLE t (id INT PRIMARY KEY, n TEXT)")
    records = keyed((1, "no object"), (2, {"n": ["\ud800"]}), (3, {"n": "a"}))
    with sink(db, KEYED, tolerant=True) as driver, contextlib.closing(db.connect()) as other:
        other.execute("BEGIN IMMEDIATE")
        with pytest.raises(RetriableError, match="locked"):
            driver.put(records)
        other.rollback()
        driver.put(records)
        assert [record.offset for record, _ in driver.reported] == [0, 1]


@pytest.mark.parametrize(("replaces", "stored"), [(True, 7), (False, None)])
def test_a_null_takes_its_default_on_request(tmp_path, replaces, stored):
    db, schema = Sqlite(tmp_path / "shop.db"), Schema.struct({"n": Schema("int32", optional=True, default=7)})
    with sink(db, GROWING | {"replace.null.with.default": replaces}) as driver:
        driver.send("t", [{"n": None}], value_schema=schema)
    assert db.sql("SELECT n FROM t") == [(stored,)]


def test_a_server_that_never_greets_does_not_hang_the_validation(monkeypatch):
    monkeypatch.setattr(address, "_CONNECT_SECONDS", 0.2)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        config = {"connection.url": f"jdbc:mysql://127.0.0.1:{silent.getsockname()[1]}/shop", "connection.user": "u"}
        with SinkDriver(SqlSink, config) as driver, pytest.raises(SettingError, match="timed out"):
            driver.validate()


@pytest.mark.parametrize(
    ("url", "database"),
    [
        ("jdbc:postgresql://db:5432/", "ada"),
        ("jdbc:postgresql://db/shop?reWriteBatchedInserts=true", "shop"),
        (
            "jdbc:mysql://db/shop?serverTimezone=UTC&autoReconnect=true&useSSL=true&verifyServerCertificate=false",
            "shop",
        ),
    ],
)
def test_urls_as_people_write_them(url, database):
    assert SqlSink.settings_class.parse({"connection.url": url, "connection.user": "ada"}).address.database == database


def test_an_iceberg_catalog_does_not_borrow_the_workers_password(postgres, monkeypatch):
    from barnabas.connect.connectors.iceberg.sink import IcebergSink

    monkeypatch.setenv("PGPASSWORD", postgres.password)
    catalog = {"type": "jdbc", "uri": postgres.jdbc_url, "jdbc.user": postgres.user}
    config = {"name": "lake", "iceberg.tables": "a.b"} | {f"iceberg.catalog.{n}": of for n, of in catalog.items()}
    with pytest.raises(RetriableError, match="password authentication failed"), SinkDriver(IcebergSink, config):
        pass
    with SinkDriver(IcebergSink, config | {"iceberg.catalog.jdbc.password": postgres.password}):
        assert postgres.sql("SELECT count(*) FROM iceberg_tables") == [(0,)]


# The source


def test_the_hour_that_clocks_show_twice_is_read_once(db, monkeypatch):
    def at(hour, minute):
        monkeypatch.setattr(transactions, "now", lambda _: datetime(2025, 10, 26, hour, minute, tzinfo=UTC))
        return ids(driver.poll() + driver.poll())

    db.sql(f"CREATE TABLE t (id {db.automatic}, changed {db.timestamp} NOT NULL)")
    config = {"mode": "timestamp", "timestamp.column.name": "changed", "db.timezone": "Europe/Berlin"}
    with source(db, config | {"wait.for.transactions": False}) as driver:
        db.sql("INSERT INTO t (changed) VALUES ('2025-10-26 02:40:00')")
        read = at(0, 50)
        db.sql("INSERT INTO t (changed) VALUES ('2025-10-26 02:10:00')")
        assert read + at(1, 20) + at(2, 5) == [2, 1]


def test_a_restart_among_rows_of_one_number_misses_none(db):
    db.sql("CREATE TABLE t (id INT NOT NULL)")
    db.sql("INSERT INTO t VALUES (1), (2), (2), (3)")
    with source(db, {"mode": "incrementing", "incrementing.column.name": "id", "batch.max.rows": 2}) as driver:
        assert ids(driver.take(2)) == [1, 2]
        driver.restart()
        assert ids(driver.take(3)) == [2, 2, 3]


def test_a_row_that_makes_no_record_is_an_error_of_that_row(tmp_path):
    db = Sqlite(tmp_path / "shop.db")
    db.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, day DATE)")
    db.sql("INSERT INTO t (day) VALUES ('2026-01-01'), ('0000-00-00'), ('2026-01-03')")
    with source(db, {"mode": "incrementing"}, tolerant=True) as driver:
        assert (ids(driver.take(2)), len(driver.reported)) == ([1, 3], 1)
    with source(db, {"mode": "incrementing"}) as driver, pytest.raises(DataError, match="the column day"):
        driver.take(2)


@pytest.mark.parametrize("mode", ["incrementing", "timestamp", "timestamp+incrementing"])
def test_a_late_commit_is_not_missed(db, mode):
    db.sql(f"CREATE TABLE t (id {db.automatic}, changed {db.timestamp} NOT NULL)")
    with (
        source(db, {"mode": mode, "timestamp.column.name": "changed"}) as driver,
        contextlib.closing(db.connect(autocommit=False)) as slow,
    ):
        slow.cursor().execute("INSERT INTO t (changed) VALUES ('2026-01-01 00:00:01')")
        quick = "INSERT INTO t (changed) VALUES ('2026-01-01 00:00:02')"
        slow.cursor().execute(quick) if db.kind == "sqlite" else db.sql(quick)
        assert driver.poll() == driver.poll() == []
        slow.commit()
        assert ids(driver.take(2)) == [1, 2]


@pytest.mark.parametrize(("mode", "after_restart"), [("timestamp", [2, 3, 4]), ("timestamp+incrementing", [3, 4])])
def test_a_restart_among_equal_timestamps_misses_no_row(db, mode, after_restart):
    db.sql(f"CREATE TABLE t (id {db.automatic}, changed {db.timestamp} NOT NULL)")
    for second in 1, 2, 2, 3:
        db.sql(f"INSERT INTO t (changed) VALUES ('2026-01-01 00:00:0{second}.123456')")
    with source(db, {"mode": mode, "timestamp.column.name": "changed", "batch.max.rows": 2}) as driver:
        assert len(driver.take(2)) == 2
        driver.restart()
        assert sorted(ids(driver.take(len(after_restart)))) == after_restart
        db.sql("UPDATE t SET changed = '2026-01-02 00:00:00' WHERE id = 1")
        assert ids(driver.take(1)) == [1]


def test_the_source_goes_on_from_the_offset_of_confluents_connector(db):
    db.sql(f"CREATE TABLE t (id {db.automatic}, n INT)")
    db.sql("INSERT INTO t (n) VALUES (1), (2), (3)")
    name = {"postgresql": "public.t", "mariadb": f"{getattr(db, 'name', '')}.t", "sqlite": "t"}[db.kind]
    offsets = Offsets()
    offsets.set({"protocol": "1", "table": name}, {"incrementing": 2})
    with source(db, {"mode": "incrementing", "table.whitelist": "t"}, offsets=offsets) as driver:
        assert ids(driver.take(1)) == [3]
    assert offsets.get({"protocol": "1", "table": name}) == {"incrementing": 3}


def test_a_query_may_have_its_own_conditions(db):
    db.sql(f"CREATE TABLE t (id {db.automatic}, word VARCHAR(9), price NUMERIC(5, 2))")
    db.sql("INSERT INTO t (word, price) VALUES ('a:b', 1.5), ('x', 2), ('a:c', 2.5)")
    query = "SELECT t.id, word, price FROM t WHERE word LIKE 'a:%';"
    config = {"mode": "incrementing", "incrementing.column.name": "t.id", "query": query, "topic.prefix": "words"}
    with source(db, config | {"numeric.mapping": "best_fit"}) as driver:
        assert [(record.topic, *record.value.values()) for record in driver.take(2)] == [
            ("words", 1, "a:b", 1.5),
            ("words", 3, "a:c", 2.5),
        ]


def test_tasks_share_the_tables_and_find_new_ones(db):
    config = {"mode": "incrementing", "table.poll.interval.ms": 1}
    with source(db, config, max_tasks=2) as one, source(db, config, task=1, max_tasks=2) as other:
        assert one.poll() == other.poll() == []
        for name in "abde":
            db.sql(f"CREATE TABLE {name} (id {db.automatic}, n INT)")
            db.sql(f"INSERT INTO {name} (n) VALUES (1)")
        assert sorted(record.topic for record in one.take(2) + other.take(2)) == list("abde")


@pytest.mark.parametrize(
    ("config", "problem"),
    [
        ({"mode": "bulk", "table.whitelist": "other"}, "no such table"),
        ({"mode": "incrementing"}, "has no automatic number"),
        ({"mode": "incrementing", "incrementing.column.name": "n"}, "allows null"),
        ({"mode": "timestamp", "timestamp.column.name": "changed"}, "has no column changed"),
    ],
)
def test_a_table_that_does_not_fit_the_mode_is_named(db, config, problem):
    db.sql("CREATE TABLE t (n INT)")
    with source(db, config) as driver, pytest.raises(ConnectError, match=problem):
        driver.take(1)


@pytest.mark.parametrize(
    ("url", "problem"),
    [
        ("jdbc:oracle:thin:@db:1521/x", "use jdbc:postgresql"),
        ("jdbc:postgresql://%2Frun/shop", "use jdbc:postgresql"),
        ("jdbc:postgresql://db/shop?password=secret&socketFactory=x", "the option socketFactory is not supported"),
        ("jdbc:mysql://db/shop?allowLoadLocalInfile=true", "the option allowLoadLocalInfile is not supported"),
        ("jdbc:mysql://db/shop?serverTimezone=Asia/Tokyo", "db.timezone must be the same"),
        ("jdbc:mysql://db/", "name the database"),
        ("jdbc:sqlite:file:/etc/passwd", "give a file"),
    ],
)
def test_a_url_that_cannot_be_obeyed_is_refused_without_showing_it(url, problem):
    with pytest.raises(SettingError, match=problem) as raised:
        SqlSink.settings_class.parse({"connection.url": url, "connection.user": "u"})
    assert "secret" not in str(raised.value)


def copied(db, records, **converting):
    """Through JSON into the table `copy`."""
    converter = JsonConverter(JsonConverter.settings_class.parse(converting))
    with sink(db, {}) as driver:
        for record in records:
            schema, value = converter.decode("t", converter.encode("t", record.value_schema, record.value))
            driver.send("copy", [value], value_schema=schema, headers=record.headers)


def test_far_times_have_the_nearest_value_and_are_copied_exactly(postgres):
    postgres.sql("CREATE TABLE t (d DATE, plain TIMESTAMP, zoned TIMESTAMPTZ); CREATE TABLE copy (LIKE t)")
    for text in ("infinity", "10000-01-01", "0044-03-15 BC", "-infinity"):
        postgres.sql(f"INSERT INTO t VALUES ('{text}', '{text}', '{text}')")
    first, last = datetime(1, 1, 1, tzinfo=UTC), datetime(9999, 12, 31, 23, 59, 59, 999_000, UTC)
    with source(postgres, {"mode": "bulk", "table.whitelist": "t"}) as driver:
        records = driver.take(4)
    assert [tuple(it.value.values()) for it in records[::3]] == [(date.max, last, last), (date.min, first, first)]
    copied(postgres, records)
    assert postgres.sql("SELECT copy::text FROM copy") == postgres.sql("SELECT t::text FROM t")


@pytest.mark.parametrize("db", ["postgresql", "mariadb"], indirect=True)
@pytest.mark.parametrize("has_schemas", ["true", "false"])
@pytest.mark.parametrize(
    ("granularity", "value"),
    [
        ("connect_logical", datetime(1970, 1, 1, 0, 0, 1, 123_000, UTC)),
        ("micros_long", 1_123_456),
        ("nanos_iso_datetime_string", "1970-01-01T00:00:01.123456000"),
    ],
)
def test_microseconds_reach_the_copy(db, granularity, value, has_schemas):
    for table in "t", "copy":
        db.sql(f"CREATE TABLE {table} (at {db.timestamp}, clock TIME(6), ratio FLOAT(24))")
    db.sql("INSERT INTO t VALUES ('1970-01-01 00:00:01.123456', '01:02:03.000004', 1.2345678)")
    with source(db, {"mode": "bulk", "table.whitelist": "t", "timestamp.granularity": granularity}) as driver:
        records = driver.take(1)
    assert records[0].value == {"at": value, "clock": time(1, 2, 3), "ratio": 1.2345678}
    copied(db, records, **{"schemas.enable": has_schemas})
    [(at,)] = db.sql("SELECT copy.at FROM copy JOIN t USING (clock, ratio)")
    assert datetime.fromisoformat(str(at)).microsecond == 123_456


def test_a_dropped_column_is_named_in_the_header(db):
    db.sql("CREATE TABLE t AS SELECT 1 AS id, 2 AS gone")
    with source(db, {"mode": "bulk"}) as driver:
        driver.take(1)
        db.sql("ALTER TABLE t DROP COLUMN gone")
        driver.restart()
        assert COLUMNS.read(driver.take(1)[0])["gone"].role == "dropped"


def test_a_restart_among_rows_at_minus_infinity_misses_none(postgres):
    postgres.sql("CREATE TABLE t (id SERIAL, changed TIMESTAMP NOT NULL DEFAULT '-infinity')")
    postgres.sql("INSERT INTO t (id) VALUES (1), (2)")
    config = {"mode": "timestamp+incrementing", "timestamp.column.name": "changed", "batch.max.rows": 1}
    with source(postgres, config) as driver:
        assert ids(driver.take(1)) == [1]
        driver.restart()
        assert ids(driver.take(1)) == [2]


def test_debeziums_infinities_reach_postgresql(postgres):
    kinds = {"Date": "int32", "MicroTimestamp": "int64", "ZonedTimestamp": "string"}
    schema = Schema.struct({name: Schema(kind, name=f"io.debezium.time.{name}") for name, kind in kinds.items()})
    row = {"Date": -2_147_472_691, "MicroTimestamp": 2**63 - 1, "ZonedTimestamp": "infinity"}
    with sink(postgres, GROWING) as driver:
        driver.send("t", [row], value_schema=schema)
    assert postgres.sql("SELECT t::text FROM t") == [("(-infinity,infinity,infinity)",)]


def test_with_an_offsets_table_a_crash_loses_no_dead_letter(db):
    db.sql("CREATE TABLE t (n INT NOT NULL)")
    records = keyed(*((None, {"n": n}) for n in (0, None, 2, None, 4)))
    with sink(db, {"offsets.table": "progress"}, tolerant=True) as driver:
        driver.put(records[:4])
        driver.restart()
        for batch in (records[:1], records[1:3], records[3:]):
            driver.put(batch)
        assert [record.offset for record, why in driver.reported if "refuses the row" in str(why)] == [1, 3]
        driver.send("t", [{"n": 5}])
    assert sorted(db.sql("SELECT n FROM t")) == [(0,), (2,), (4,), (5,)]
    assert list(db.sql("SELECT next_offset, refused FROM progress")) == [(6, None)]


@pytest.mark.parametrize("db", ["postgresql", "mariadb"], indirect=True)
@pytest.mark.parametrize("row", [{"n": 10.49}, {"price": Decimal("1.2345")}, {"price": 0.301}])
def test_a_number_is_not_rounded_in_silence(db, row):
    db.sql("CREATE TABLE t (n BIGINT, price NUMERIC(9, 2))")
    with sink(db, {}) as driver:
        driver.send("t", [{"n": 10.0, "price": Decimal("1.2300")}, {"n": 11, "price": 0.1 + 0.2}])
        with pytest.raises(DataError, match="would round"):
            driver.send("t", [row])
    assert sorted(db.sql("SELECT * FROM t")) == [(10, Decimal("1.23")), (11, Decimal("0.30"))]


def test_the_key_zero_and_an_untouched_hstore_stay(db):
    db.sql(f"CREATE TABLE t (id {db.automatic}, tags TEXT)")
    untouched = '{"__debezium_unavailable_value":"__debezium_unavailable_value"}'
    with sink(db, KEYED) as driver:
        driver.put(keyed((0, {"tags": "{}"}), (0, {"tags": untouched})))
    assert list(db.sql("SELECT * FROM t")) == [(0, "{}")]


def test_the_end_of_a_day_is_not_its_start(postgres):
    schema = Schema.struct({"closes": Schema("int64", name="io.debezium.time.MicroTime")})
    with sink(postgres, GROWING) as driver:
        driver.send("t", [{"closes": 86_400_000_000}], value_schema=schema)
    assert postgres.sql("SELECT closes::text FROM t") == [("24:00:00",)]


def test_the_rows_of_a_date_wait_until_its_day_is_over(db, monkeypatch):
    db.sql("CREATE TABLE t (id INT, changed DATE NOT NULL)")
    db.sql("INSERT INTO t VALUES (1, '2026-01-01'), (2, '2026-01-02')")
    monkeypatch.setattr(transactions, "now", lambda _: datetime(2026, 1, 2, 12, tzinfo=UTC))
    with source(db, {"mode": "timestamp", "timestamp.column.name": "changed"}) as driver:
        assert ids(driver.take(1)) == [1]
        db.sql("INSERT INTO t VALUES (3, '2026-01-02')")
        monkeypatch.setattr(transactions, "now", lambda _: datetime(2026, 1, 3, 12, tzinfo=UTC))
        assert sorted(ids(driver.take(2))) == [2, 3]


def test_the_databases_style_of_dates_does_not_matter(postgres):
    postgres.sql(f"ALTER DATABASE {postgres.name} SET datestyle = 'SQL, DMY'")
    postgres.sql("CREATE TABLE t AS SELECT timestamptz '2026-01-02 00:00Z' AS changed")
    with source(postgres, {"mode": "bulk"}) as driver:
        assert driver.take(1)[0].value == {"changed": datetime(2026, 1, 2, tzinfo=UTC)}
