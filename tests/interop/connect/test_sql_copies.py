"""PostgreSQL's change source feeds the SQL sink, and the copy equals the table."""

import zlib
from datetime import UTC, datetime

import pytest

from barnabas.connect.api import ConnectError, FatalError, RetriableError
from barnabas.connect.connectors.sql.sink import SqlSink
from barnabas.connect.connectors.sql.source import SqlSource
from barnabas.connect.converters.json import JsonConverter
from barnabas.connect.converters.plain import SimpleHeaderConverter
from barnabas.connect.data import DataError, Header, Schema, SinkRecord
from barnabas.connect.driver import SinkDriver, SourceDriver
from tests.support.connect import mariadb_server
from tests.support.connect.captured import MICROS, MILLIS
from tests.support.connect.debezium.cases import LARGE
from tests.support.connect.debezium.in_a_driver import Watcher
from tests.support.logs import capture_logs

HEADERS = SimpleHeaderConverter(SimpleHeaderConverter.settings_class.parse({}))
COPY = {"table.name.format": "copy", "insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": True}
TRUNCATES = {"truncate.enabled": True}


@pytest.fixture(scope="module")
def running_mariadb():
    if lacking := mariadb_server.missing():
        pytest.skip(lacking)
    with mariadb_server.running_mariadb() as server:
        yield server


@pytest.fixture
def mariadb(running_mariadb):
    return running_mariadb.new_database()


@pytest.fixture(params=["postgres", "mariadb"])
def target(request):
    return request.getfixturevalue(request.param)


def sink(db, config=None, **options):
    login = {"connection.url": db.jdbc_url, "connection.user": db.user, "connection.password": db.password}
    return SinkDriver(SqlSink, login | COPY | {"auto.create": True, "auto.evolve": True} | (config or {}), **options)


def watching(db, settings=None):
    only = {"table.include.list": "public.t", "publication.autocreate.mode": "filtered", "skipped.operations": "none"}
    return Watcher(db, only | (settings or {}))


def captured(db, *steps, settings=None):
    with watching(db, settings) as watcher:
        watcher.drain()
        for step in steps:
            db.sql(step)
            watcher.drain()
    return watcher.records


def delivered(records, *, partitions=1, schemas=True):
    json = JsonConverter(JsonConverter.settings_class.parse({"schemas.enable": str(schemas).lower()}))

    def convert(offset, record):
        key_schema, key = json.decode("t", json.encode("t", record.key_schema, record.key))
        schema, value = json.decode("t", json.encode("t", record.value_schema, record.value))
        headers = [Header(n, HEADERS.decode("t", HEADERS.encode("t", of, v))[1]) for n, v, of in record.headers]
        partition = zlib.crc32(repr(key).encode()) % partitions
        return SinkRecord("t", value, key, schema, key_schema, headers, partition, offset=offset)

    return [convert(*each) for each in enumerate(records)]


def apply(db, records, **options):
    with sink(db) as driver:
        driver.put(delivered(records, **options))


def texts(db, table, columns):
    return {name: db.sql(f"SELECT id, format('%L', {name}) FROM {table} ORDER BY id") for name in columns}


def plain(*rows):
    return [SinkRecord("t", row, {"id": key}, partition=0, offset=at) for at, (key, row) in enumerate(rows)]


VALUES = {
    "interval": ["90 minutes", "1 year -2 days 0.000001 s", "-178000000 years"],
    "interval[]": ["{1 mon,NULL,-0.5 s}"],
    "timetz": ["01:02:03.4+05:30", "24:00+00"],
    "time(3)": ["24:00", "01:02:03.004"],
    "date": ["infinity", "0044-03-15 BC", "10000-01-01"],
    "timestamp(3)": ["-infinity", "0001-01-01 00:00:00.001 BC", "2025-01-13 01:02:03"],
    "timestamp": ["294276-12-31 23:59:59"],
    "timestamptz": ["2025-10-26 00:30:00.000001Z", "0044-03-15 12:00Z BC", "infinity"],
    "timestamptz[]": ['{{"0044-03-15 12:00Z BC"},{infinity}}'],
    "numeric": ["1.500", "NaN", "1e-40"],
    "numeric(5,2)": ["NaN", "-999.99", "0"],
    "numeric(5,2)[]": ["{NaN,1}", "{}", "{1.5,NULL}"],
    "real": ["0.1", "3.4028235e38", "NaN"],
    "float8": ["-0", "5e-324", "-Infinity"],
    "bit(16)": ["0000000100000010"],
    "bit": ["1"],
    "varbit": ["", "0010"],
    "int[]": ["{{1,2},{3,NULL}}", "[0:1]={1,2}"],
    "int DEFAULT 7": [],
    "text": ["__debezium_unavailable_value", " é "],
    "text[]": ['{"NULL","a,\\"b\\\\",""}'],
    "char(3)": ["a"],
    "json": ['{"a": 1,  "a": 2}', "null"],
    "jsonb[]": ['{"[1]","\\"a\\""}'],
    "bytea[]": ['{"\\\\x00ff"}'],
    "inet": ["10.0.0.1/8"],
    "point": ["(0.1,-2)"],
    "box[]": ["{(1,1),(0,0);(2,2),(0,0)}"],
    "int4multirange": ["{[1,3),[5,7)}"],
    "pair": ['(1,"a b")'],
    "mood[]": ["{ok}"],
}
OTHER_FORMS = {
    "time.precision.mode": "isostring",
    "interval.handling.mode": "string",
    "decimal.handling.mode": "string",
    "binary.handling.mode": "hex",
    "hstore.handling.mode": "map",
    "include.unknown.datatypes": "true",
}


@pytest.mark.costly
@pytest.mark.parametrize(
    ("is_declared", "schemas", "settings"),
    [(False, True, {}), (True, False, {}), (True, True, OTHER_FORMS), (True, True, {"time.precision.mode": "connect"})],
)
def test_awkward_values_reach_postgresql(postgres, is_declared, schemas, settings):
    values = VALUES | (
        {"hstore": ['a=>NULL, "b\\""=>1'], "money": ["-1.05"], "money[]": ["{1}", "{{-1000.5},{NULL}}"]}
        if is_declared
        else {}
    )
    names = [f'"{kind}"' for kind in values]
    postgres.sql(f"""CREATE TYPE pair AS (n int, s text); CREATE TYPE mood AS ENUM ('ok'); CREATE EXTENSION hstore;
        CREATE TABLE t (id int PRIMARY KEY, {", ".join(f'"{kind}" {kind}' for kind in values)})""")
    for at in range(4):
        row = [each[at] if at < len(each) else None for each in values.values()]
        postgres.sql(f"INSERT INTO t VALUES ({at}{', %s' * len(row)})", row)
    if is_declared:
        postgres.sql("CREATE TABLE copy (LIKE t INCLUDING ALL)")
    apply(postgres, captured(postgres, "UPDATE t SET id = id + 10 WHERE id < 2", settings=settings), schemas=schemas)
    assert texts(postgres, "copy", names) == texts(postgres, "t", names)


def test_plain_json_keeps_its_meaning_in_mariadb(postgres, mariadb):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY, day date, flags bit(16), raw bytea, price numeric(5,2))")
    mariadb.sql("CREATE TABLE copy (id int PRIMARY KEY, day date, flags bit(16), raw blob, price decimal(5,2))")
    apply(mariadb, captured(postgres, "INSERT INTO t VALUES (1, '2025-01-13', 258::bit(16), 'a', 6)"), schemas=False)
    assert mariadb.sql("SELECT CONCAT(day), flags + 0, raw, price FROM copy") == [("2025-01-13", 258, b"a", 6)]


def test_columns_of_base_types_go_on_taking_the_records_own_forms(postgres):
    postgres.sql("""CREATE TABLE t (id int PRIMARY KEY, a interval, b bit(16), c date, d point);
        CREATE TABLE copy (id int PRIMARY KEY, a bigint, b bytea, c bigint, d jsonb)""")
    apply(postgres, captured(postgres, "INSERT INTO t VALUES (1, '1 day', 258::bit(16), '1970-01-03', '(1,2)')"))
    assert postgres.sql("SELECT a, b, c, d -> 'y' FROM copy") == [(86_400_000_000, b"\2\1", 2, 2)]


def test_a_key_stays_the_same_when_plain_json_gets_headers(postgres):
    postgres.sql("CREATE TABLE t (id numeric(5) PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)")
    read, update = captured(postgres, "UPDATE t SET n = 2")
    read.headers = ()
    apply(postgres, [read, update], schemas=False)
    assert postgres.sql("SELECT n FROM copy") == [(2,)]


def test_added_dropped_and_widened_columns_reach_the_copy(postgres, target):
    columns = "id int PRIMARY KEY, n smallint, due date, word varchar(2) DEFAULT '%', p numeric(3,1), old int NOT NULL"
    postgres.sql(f"CREATE TABLE t ({columns}); INSERT INTO t SELECT generate_series(1, 2), 1, '2024-01-01', 'a', 1, 5")
    target.sql(f"CREATE TABLE copy ({columns}, own int DEFAULT 3)")
    with watching(postgres) as watcher:
        watcher.drain()
        watcher.restart()
        postgres.sql("""ALTER TABLE t ALTER n TYPE bigint, ALTER due TYPE timestamp, ALTER word TYPE varchar(9),
                ALTER p TYPE numeric(9,3), DROP old;
            ALTER TABLE t ADD since date DEFAULT '2020-02-02', ADD note text DEFAULT 'it''s 5%';
            UPDATE t SET n = 1e12, due = '2024-01-01 13:45', word = 'ab  ', p = 0.125 WHERE id = 2""")
        watcher.drain()
    apply(target, watcher.records)
    query = "SELECT id, n, due, word, p, since, note FROM {} ORDER BY id"
    assert target.sql(query.format("copy")) == postgres.sql(query.format("t"))
    assert target.sql("SELECT old, own FROM copy ORDER BY id") == [(5, 3), (None, 3)]


def test_untouched_large_values_survive_updates_and_new_keys(postgres):
    postgres.sql(f"""CREATE TABLE t (id int PRIMARY KEY, n int, body text NOT NULL, prices numeric(9,2)[]);
        ALTER TABLE t ALTER body SET STORAGE EXTERNAL, ALTER prices SET STORAGE EXTERNAL;
        CREATE TABLE copy (LIKE t INCLUDING ALL);
        INSERT INTO t SELECT n, 0, {LARGE} || n, array_fill(n, ARRAY[900]) FROM generate_series(1, 3) n""")
    moves = "UPDATE t SET id = id + 10 WHERE id > 1; UPDATE t SET n = 2; UPDATE t SET id = 2 WHERE id = 13"
    apply(postgres, captured(postgres, "UPDATE t SET n = 1", moves), partitions=3)
    assert postgres.sql("TABLE copy ORDER BY id") == postgres.sql("TABLE t ORDER BY id")


def test_rows_that_pass_through_each_others_keys_all_stay(postgres):
    postgres.sql("""CREATE TABLE t (id int PRIMARY KEY DEFERRABLE, name text); ALTER TABLE t REPLICA IDENTITY FULL;
        CREATE TABLE copy (LIKE t INCLUDING ALL); INSERT INTO t VALUES (1, 'a'), (2, 'a'), (3, 'c')""")
    apply(postgres, captured(postgres, "UPDATE t SET id = id + 1", "UPDATE t SET id = 6 - id"), partitions=3)
    assert postgres.sql("TABLE copy ORDER BY id") == [(2, "c"), (3, "a"), (4, "a")]


@pytest.mark.parametrize("is_declared", [True, False])
def test_a_generated_column_follows_an_update(postgres, is_declared):
    postgres.sql("""CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n int,
        total int GENERATED ALWAYS AS (n * 10) STORED); INSERT INTO t (n) VALUES (1)""")
    if is_declared:
        postgres.sql("CREATE TABLE copy (LIKE t INCLUDING ALL)")
    apply(postgres, captured(postgres, "UPDATE t SET n = 5"))
    assert postgres.sql("TABLE copy") == [(1, 5, 50)]


def test_a_truncation_holds_across_partitions_tasks_and_crashes(postgres, target):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY)")
    with watching(postgres) as watcher:
        watcher.drain()
        postgres.sql("INSERT INTO t SELECT generate_series(1, 20); TRUNCATE t; INSERT INTO t VALUES (5)")
        while not any(record.value["op"] == "t" for record in watcher.records):
            watcher.records += watcher.poll(commit=False)
        watcher.restart()
        watcher.drain()
        watcher.restart()
        postgres.sql("INSERT INTO t SELECT generate_series(15, 30)")
        watcher.drain()
    records = delivered(watcher.records, partitions=4)
    with sink(target, TRUNCATES) as one, sink(target, TRUNCATES) as other:
        for number, task in enumerate([one, other] * 3):
            task.put(record for record in records if record.partition == number % 4)
            one.restart()
    assert target.sql("SELECT id FROM copy ORDER BY id") == postgres.sql("TABLE t ORDER BY id")


def test_a_truncation_that_was_skipped_is_not_made_up_for(postgres):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    first, *between, last = delivered(captured(postgres, "TRUNCATE t; INSERT INTO t VALUES (2), (3)"))
    for config, records in ((TRUNCATES, [first]), ({"truncate.enabled": False}, between), (TRUNCATES, [last])):
        with sink(postgres, config) as driver:
            driver.put(records)
    assert postgres.sql("TABLE copy ORDER BY id") == [(1,), (2,), (3,)]


def test_a_truncation_without_an_order_is_refused_among_several_partitions(postgres):
    with sink(postgres, TRUNCATES) as driver, pytest.raises(DataError, match="one partition"):
        driver.send("t", [{"op": "t", "source": {"table": "t"}, "before": None, "after": None}], partition=1)


def test_a_snapshot_needs_no_right_to_the_columns_that_it_leaves_out(postgres):
    role = f"{postgres.name}_reader"
    postgres.sql(f"""CREATE TABLE t AS SELECT 1 AS id, 'x' AS secret; CREATE PUBLICATION dbz_publication FOR TABLE t;
        CREATE ROLE {role} LOGIN REPLICATION PASSWORD '{postgres.password}'; GRANT SELECT (id) ON t TO {role}""")
    [read] = captured(postgres, settings={"database.user": role, "column.exclude.list": "public.t.secret"})
    assert read.value["after"] == {"id": 1}


def test_headers_do_not_give_away_what_a_setting_hides(postgres):
    postgres.sql("CREATE TABLE t AS SELECT timetz '01:23+05' a, circle '(0,0),777' b, '{{777}}'::int[] c")
    [read] = captured(postgres, settings={"column.mask.with.3.chars": "public.t.[ab]", "column.exclude.list": ".*c"})
    assert [each.value for each in read.headers if each.key in ("__barnabas.row", "__barnabas.columns")] == [
        'v1 {"a":["text",["string"]],"b":["text",["string"]]}'
    ]


def test_a_mask_hides_the_default_too(postgres):
    postgres.sql("CREATE TABLE t (a text DEFAULT 'secret')")
    postgres.sql("INSERT INTO t DEFAULT VALUES")
    [read] = captured(postgres, settings={"column.mask.with.3.chars": "public.t.a"})
    assert read.value_schema.fields["after"].fields["a"].default == "***"


def test_a_deferred_constraint_refuses_only_its_row(postgres):
    postgres.sql("CREATE TABLE copy (id int PRIMARY KEY, parent int REFERENCES copy DEFERRABLE INITIALLY DEFERRED)")
    with sink(postgres, tolerant=True) as driver:
        driver.put(plain((1, {"parent": 2}), (2, {"parent": 1})))
        driver.put(plain((3, {"parent": 7}), (4, {"parent": 1})))
        assert [record.key for record, _ in driver.reported] == [{"id": 3}]
    assert postgres.sql("SELECT id FROM copy ORDER BY id") == [(1,), (2,), (4,)]


def test_a_text_that_postgresql_cannot_read_is_refused_by_column(postgres):
    postgres.sql("CREATE TABLE copy (id int PRIMARY KEY, host inet)")
    with sink(postgres) as driver, pytest.raises(DataError, match="column host"):
        driver.put(plain((1, {"host": "here"})))


def test_a_key_does_not_touch_the_row_of_one_that_only_sorts_alike(postgres, target):
    postgres.sql("CREATE EXTENSION citext")
    target.sql(f"CREATE TABLE copy (id {'citext' if target is postgres else 'varchar(9)'} PRIMARY KEY, n int)")
    with sink(target, tolerant=True) as driver:
        driver.put(plain(("a", {"n": 1}), ("A", {"n": 2}), ("b", {"n": 3}), ("B", None)))
        [(record, error)] = driver.reported
    assert (record.offset, "collation" in str(error)) == (1, True)
    assert target.sql("SELECT id, n FROM copy ORDER BY id") == [("a", 1), ("b", 3)]


def test_mariadbs_own_zone_and_mode_change_no_value(mariadb):
    mariadb.sql("CREATE TABLE copy (id int PRIMARY KEY, at timestamp NULL, word text)")
    mariadb.sql("SET GLOBAL time_zone = '-03:30', GLOBAL sql_mode = 'EMPTY_STRING_IS_NULL,NO_BACKSLASH_ESCAPES'")
    try:
        with sink(mariadb) as driver:
            driver.put(plain((1, {"at": datetime.fromtimestamp(10**9, UTC), "word": ""}), (2, {"word": "\\'"})))
    finally:
        mariadb.sql("SET GLOBAL time_zone = DEFAULT, GLOBAL sql_mode = DEFAULT")
    assert mariadb.sql("SELECT UNIX_TIMESTAMP(at), word FROM copy ORDER BY id") == [(10**9, ""), (None, "\\'")]


BY_VALUE = {"pk.mode": "record_value", "pk.fields": "id", "delete.enabled": False}


def polling(db, config=None):
    login = {"connection.url": db.jdbc_url, "connection.user": db.user, "connection.password": db.password}
    return SourceDriver(SqlSource, login | {"mode": "bulk", "table.whitelist": "t"} | (config or {}))


def test_a_polled_nan_needs_no_null(postgres):
    postgres.sql("""CREATE TABLE t (id int PRIMARY KEY, n numeric(5,2) NOT NULL);
        CREATE TABLE copy (LIKE t INCLUDING ALL); INSERT INTO t VALUES (1, 1), (2, 'NaN'), (3, 3)""")
    with polling(postgres) as source, sink(postgres, BY_VALUE) as driver:
        driver.put(delivered(records := source.poll()))
        source.restart()
        assert [each.value_schema.fields["n"].optional for each in records + source.poll()] == [False] + [True] * 5
    assert texts(postgres, "copy", "n") == texts(postgres, "t", "n")


@pytest.mark.parametrize(
    ("cure", "rows"), [({"round.fields": "id"}, [(2,)]), ({"pk.check.forms": False}, [(1,), (2,)])]
)
def test_a_row_whose_key_was_cut_is_not_doubled(postgres, target, cure, rows):
    postgres.sql("CREATE TABLE t AS SELECT timestamp '2025-01-01 00:00:00.123456' id, 2 n")
    target.sql(f"CREATE TABLE copy (id {'timestamp' if target is postgres else 'datetime(6)'} PRIMARY KEY, n int)")
    target.sql("INSERT INTO copy VALUES ('2025-01-01 00:00:00.123', 1)")
    with polling(postgres) as source:
        records = delivered(source.poll())
    with sink(target, BY_VALUE) as driver, pytest.raises(DataError, match=f"spelled id.*{min(cure)}"):
        driver.put(records)
    with sink(target, BY_VALUE | cure) as driver:
        driver.put(records)
    assert target.sql("SELECT n FROM copy ORDER BY n") == rows


def test_keys_may_share_a_millisecond(postgres, target):
    postgres.sql(
        "CREATE TABLE t AS SELECT date '2025-01-01' + n * interval '1 us' id FROM generate_series(999, 1002) n"
    )
    with polling(postgres) as source, sink(target, BY_VALUE) as driver:
        for record in delivered(source.poll()):
            driver.put([record])
    assert target.sql("SELECT id FROM copy ORDER BY id") == postgres.sql("TABLE t")


@pytest.mark.parametrize(
    ("kind", "value", "declared", "older"),
    [
        ("bit(3)", "101", "text", "\\x05"),
        ("date", "1970-01-03", "text", "2"),
        ("timetz", "10:00+02", "timetz", "08:00:00Z"),
        ("timetz", "10:00+02", "text", "08:00:00Z"),
    ],
)
def test_a_key_in_an_older_form_is_refused(postgres, kind, value, declared, older):
    postgres.sql(f"""CREATE TABLE t (id {kind} PRIMARY KEY); INSERT INTO t VALUES ('{value}');
        CREATE TABLE copy (id {declared} PRIMARY KEY); INSERT INTO copy VALUES ('{older}')""")
    with sink(postgres, tolerant=True) as driver:
        driver.put(delivered(captured(postgres, "DELETE FROM t")))
        assert ["round.fields" in str(error) for _, error in driver.reported] == [True] * 3


def test_a_column_of_counts_gets_no_second_unit(target):
    target.sql("CREATE TABLE copy (id int PRIMARY KEY, at bigint)")
    target.sql(f"INSERT INTO copy VALUES (0, {10**12})")
    records = plain((1, {"at": 10**15}), (2, {"at": 10**12}))
    for record, schema in zip(records, (MICROS, MILLIS), strict=True):
        record.value_schema = Schema.struct({"at": schema})
    with sink(target, tolerant=True) as driver:
        driver.put(records)
        assert ["counts milliseconds" in str(error) for _, error in driver.reported] == [True]
    assert target.sql("SELECT id FROM copy ORDER BY id") == [(0,), (2,)]


def test_a_real_is_widened_as_in_the_source(postgres, target):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY, x real); INSERT INTO t VALUES (1, 0.1)")
    with sink(target) as driver:
        for record in delivered(captured(postgres, "ALTER TABLE t ALTER x TYPE float8; INSERT INTO t VALUES (2, 0.1)")):
            driver.put([record])
            driver.restart()
    assert target.sql("SELECT * FROM copy ORDER BY id") == postgres.sql("TABLE t ORDER BY id")


def test_older_rows_get_no_digits_that_the_source_never_had(postgres, target):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY, x float8); INSERT INTO t VALUES (2, 0.1)")
    target.sql("CREATE TABLE copy (id int PRIMARY KEY, x float4)")
    target.sql("INSERT INTO copy VALUES (1, 19.99)")
    with pytest.raises(DataError, match=r"column x.*by way of text"):
        apply(target, captured(postgres))


def test_an_index_that_is_added_later_lets_no_upsert_hit_another_row(mariadb):
    first, second = plain((1, {"mail": 7, "n": 1}), (2, {"mail": 7, "n": 2}))
    with sink(mariadb) as driver:
        driver.put([first])
        mariadb.sql("ALTER TABLE copy ADD UNIQUE (mail)")
        for error in RetriableError, DataError:
            with pytest.raises(error):
                driver.put([second])
    assert mariadb.sql("SELECT id, n FROM copy") == [(1, 1)]


def test_records_that_the_offsets_table_skips_are_named(postgres):
    with capture_logs(every_thread=True) as logs, sink(postgres, {"offsets.table": "done"}) as driver:
        for id in range(2):
            driver.put(plain((id, {"n": 1})))
            assert sum("are skipped" in each["event"] for each in logs) == id


def test_a_polled_real_is_widened_after_a_restart(target):
    target.sql("CREATE TABLE t (id int PRIMARY KEY, x float4)")
    with polling(target) as source:
        for id in range(2):
            target.sql(f"INSERT INTO t VALUES ({id}, 0.1)")
            with sink(target, BY_VALUE) as driver:
                driver.put(delivered(source.poll()))
            source.restart()
            target.sql(f"ALTER TABLE t {'ALTER x TYPE' if 'postgres' in target.jdbc_url else 'MODIFY x'} float8")
    assert target.sql("SELECT * FROM copy ORDER BY id") == target.sql("SELECT * FROM t ORDER BY id")


def poll_into(db, target):
    """Returns the warnings of the sink."""
    with polling(db) as source:
        records = delivered(source.poll())
    with capture_logs(every_thread=True) as logs, sink(target, BY_VALUE) as driver:
        for record in records:
            driver.put([record])
    return " ".join(each["event"] for each in logs)


@pytest.mark.parametrize("declared", ["float4", "float8"])
def test_a_row_whose_float_key_was_rounded_is_not_doubled(mariadb, target, declared):
    mariadb.sql("CREATE TABLE t (id float PRIMARY KEY) SELECT 1.2345678 id")
    target.sql(f"CREATE TABLE copy (id {declared} PRIMARY KEY)")
    target.sql("INSERT INTO copy VALUES (1.23457)")
    with pytest.raises(DataError, match="spelled id"):
        poll_into(mariadb, target)


def test_keys_of_the_source_are_not_taken_for_rounded_ones(mariadb):
    mariadb.sql("CREATE TABLE t (id float PRIMARY KEY) SELECT seq id FROM seq_999998_to_1000002")
    assert "twice" not in poll_into(mariadb, mariadb)
    assert len(mariadb.sql("SELECT * FROM copy")) == 5


def test_a_cut_key_among_finer_ones_is_named(postgres):
    postgres.sql("""CREATE TABLE t AS SELECT time '01:00:00.123456' id; CREATE TABLE copy (id time PRIMARY KEY);
        INSERT INTO copy VALUES ('00:30:00.000001'), ('01:00:00.123')""")
    assert "twice" in poll_into(postgres, postgres)


def test_a_cut_key_among_finer_ones_is_refused_if_later_ones_are_cut_too(postgres):
    postgres.sql("""CREATE TABLE t AS SELECT time '01:00:00.123456' id; CREATE TABLE copy (id time PRIMARY KEY);
        INSERT INTO copy VALUES ('00:30:00.000001'), ('01:00:00.123'), ('01:00:01.001'), ('01:00:02.002')""")
    with pytest.raises(DataError, match="spelled id"):
        poll_into(postgres, postgres)


@pytest.mark.parametrize(
    ("older", "name", "count", "said"),
    [
        (36_000_000, "MicroTime", 36 * 10**9, "counts milliseconds"),
        (36 * 10**9, "Time", 36_000_000, "counts microseconds"),
        (36 * 10**9, "NanoTime", 36 * 10**12, "counts microseconds"),
        (36_000_000, "MicroTime", 37_000_000, "do not show the unit"),
        (36 * 10**9, "MicroTime", 1, None),
        (0, "MicroTime", 36 * 10**9, None),
    ],
)
def test_times_of_day_get_no_second_unit_after_a_restart(target, older, name, count, said):
    target.sql("CREATE TABLE copy (id int PRIMARY KEY, at bigint)")
    target.sql(f"INSERT INTO copy VALUES (-1, 0), (0, {older})")
    [record], kind = plain((1, {"at": count})), "int32" if name == "Time" else "int64"
    record.value_schema = Schema.struct({"at": Schema(kind, name=f"io.debezium.time.{name}")})
    with capture_logs(every_thread=True) as logs, sink(target, tolerant=True) as driver:
        driver.put([record])
        texts = [str(error) for _, error in driver.reported] + [it["event"] for it in logs if "unit" in it["event"]]
    assert [said in each for each in texts] == [True] if said else not texts


def test_polled_values_do_not_depend_on_postgresqls_defaults(postgres):
    postgres.sql("""CREATE DOMAIN raw AS bytea; CREATE TABLE t AS SELECT 1 id, 1.2345678::real a,
            -interval '1 day 2 hours' b, 'a'::raw c, timestamp '2025-03-30 02:30' d;
        CREATE TABLE copy (LIKE t, PRIMARY KEY (id))""")
    for each in "extra_float_digits = 0", "intervalstyle = sql_standard", "bytea_output = escape":
        postgres.sql(f"ALTER DATABASE {postgres.name} SET {each}")
    with polling(postgres, zone := {"db.timezone": "Europe/Berlin"}) as source:
        records = delivered(source.poll())
    postgres.sql(f"ALTER DATABASE {postgres.name} RESET ALL")
    with sink(postgres, BY_VALUE | zone) as driver:
        driver.put(records)
    assert texts(postgres, "copy", "abcd") == texts(postgres, "t", "abcd")


def test_a_table_without_transactions_gets_no_row_twice_beside_a_refused_one(mariadb):
    mariadb.sql("CREATE TABLE copy (id int, n int CHECK (n > 0)) ENGINE = MyISAM")
    config = {"insert.mode": "insert", "offsets.table": "done"}
    with capture_logs(every_thread=True) as logs, sink(mariadb, config, tolerant=True) as driver:
        driver.put(plain(*enumerate({"n": n} for n in (1, 2, -1, 3))))
    assert sum("use InnoDB" in each["event"] for each in logs) == 1
    assert mariadb.sql("SELECT n FROM copy ORDER BY n") == [(1,), (2,), (3,)]


def test_the_log_names_the_writes_that_find_no_row(postgres):
    role = f"{postgres.name}_writer"
    postgres.sql(f"""CREATE TABLE copy AS SELECT 1 id, 1 n; ALTER TABLE copy ENABLE ROW LEVEL SECURITY;
        CREATE ROLE {role} LOGIN PASSWORD '{postgres.password}'; GRANT ALL ON copy TO {role}""")
    for count, user in enumerate([postgres.user, role]):
        config = {"insert.mode": "update", "connection.user": user}
        with capture_logs(every_thread=True) as logs, sink(postgres, config) as driver:
            driver.put(plain((1, {"n": 2}), (1, {"n": 2})))
        assert [sum(text in each["event"] for each in logs) for text in ("BYPASSRLS", "finds no row")] == [count] * 2


def test_two_dimensions_survive_a_converter_that_has_no_null_array(postgres):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY, a int[]); INSERT INTO t VALUES (1, '{{1,2},{3,4}}')")
    [record] = captured(postgres)
    record.value["after"]["a"] = []
    apply(postgres, [record])
    assert postgres.sql("TABLE copy") == postgres.sql("TABLE t")


@pytest.mark.parametrize(
    "steps",
    [
        "ADD w int DEFAULT 3, ALTER v TYPE bigint",
        "ADD w int, ALTER w SET DEFAULT 3",
        "ADD w int DEFAULT 3, ALTER v TYPE bigint; ALTER TABLE t ALTER w DROP DEFAULT",
    ],
)
def test_older_rows_get_what_they_have_in_the_source_even_after_a_rewrite(postgres, steps):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)")
    apply(postgres, captured(postgres, f"ALTER TABLE t {steps}", "INSERT INTO t VALUES (3, 3, 4)"))
    assert postgres.sql("TABLE copy ORDER BY id") == postgres.sql("TABLE t ORDER BY id")


def test_a_longer_key_is_refused_with_its_columns(target):
    target.sql("CREATE TABLE copy (id int PRIMARY KEY, v int)")
    with (
        sink(target, BY_VALUE | {"pk.fields": "id,v"}) as driver,
        pytest.raises((ConnectError, DataError), match=r"primary key \(id, v\)"),
    ):
        driver.send("t", [{"id": 1, "v": 1}, {"id": 1, "v": 2}])


@pytest.mark.parametrize(("older", "count"), [("BOI=", 1), ("12.50", 0)])
def test_the_log_names_a_column_whose_older_decimals_are_base64(postgres, older, count):
    postgres.sql(f"""CREATE TABLE t (id int PRIMARY KEY, n numeric(8,2)); INSERT INTO t VALUES (2, 1), (3, 1);
        CREATE TABLE copy (id int PRIMARY KEY, n text); INSERT INTO copy VALUES (1, '{older}')""")
    with capture_logs(every_thread=True) as logs:
        apply(postgres, captured(postgres), schemas=False)
    assert [each["field"] for each in logs if "base64" in each["event"]] == ["n"] * count


def test_a_default_that_is_no_text_stops_neither_polling_nor_widening(mariadb):
    for table, kind in ("t", "bigint"), ("copy", "tinyint"):
        mariadb.sql(
            f"CREATE TABLE {table} (id int PRIMARY KEY, é {kind}, b blob DEFAULT x'ff', c binary DEFAULT x'ff')"
        )
    mariadb.sql("INSERT INTO t (id, é) VALUES (1, 1000)")
    poll_into(mariadb, mariadb)
    assert mariadb.sql("SELECT * FROM copy") == [(1, 1000, b"\xff", b"\xff")]


@pytest.mark.filterwarnings("ignore:Did not recognize type 'bpchar'")
@pytest.mark.parametrize("config", [{}, {"table.whitelist": "", "query": "SELECT * FROM t", "topic.prefix": "t"}])
def test_polled_padding_reaches_the_copy(postgres, target, config):
    postgres.sql("""CREATE DOMAIN code AS char(3); CREATE TABLE t (id char(4), d code, b bpchar);
        INSERT INTO t VALUES ('a', '', 'b ')""")
    with polling(postgres, config) as source:
        records = delivered(source.poll())
    for _ in range(2):
        with sink(target, BY_VALUE) as driver:
            driver.put(records)
    assert target.sql("SELECT * FROM copy") == [("a   ", "   ", "b ")]
    assert records[0].value["id"] == "a"


def test_a_table_with_unpadded_keys_gets_no_padded_one(postgres, target):
    postgres.sql("CREATE TABLE t (id char(4), n char(4)); INSERT INTO t VALUES ('b', '2'), ('a', '2')")
    target.sql("CREATE TABLE copy (id varchar(9) PRIMARY KEY, n int)")
    target.sql("INSERT INTO copy VALUES ('a', 1)")
    with polling(postgres) as source:
        records = delivered(source.poll())
    with sink(target, BY_VALUE) as driver, pytest.raises(DataError, match=r"char\(4\), or add id to round.fields"):
        driver.put(records[:1])
    with sink(target, BY_VALUE | {"round.fields": "id"}) as driver:
        driver.put(records)
    target.sql(f"ALTER TABLE copy {'ALTER id TYPE' if target is postgres else 'MODIFY id'} char(4)")
    poll_into(postgres, target)
    assert target.sql("SELECT rtrim(id), n FROM copy ORDER BY id") == [("a", 2), ("b", 2)]


@pytest.mark.parametrize("key", ["'a'::char(4)", "timestamptz '2025-01-01 00:00:00.000001Z'"])
def test_a_key_that_is_a_single_value_is_whole(postgres, key):
    postgres.sql(f"CREATE TABLE t AS SELECT {key} id")
    with polling(postgres) as source:
        [record] = delivered(source.poll())
    record.key, record.key_schema = record.value["id"], record.value_schema.fields["id"]
    for name in "id", "other":
        with sink(postgres, {"pk.fields": name}) as driver, pytest.raises(DataError, match="lacks a part of id"):
            driver.put([record])
    with sink(postgres, {"pk.fields": "id", "delete.enabled": False}) as driver:
        driver.put([record])
    assert postgres.sql("SELECT * FROM copy") == postgres.sql("SELECT * FROM t")


MOMENTS = "CREATE TABLE t AS SELECT 1 id, timestamptz '2025-01-01 00:00:00.000001Z' z, timestamp '2025-01-01' w"


@pytest.mark.parametrize("granularity", ["connect_logical", "micros_long"])
@pytest.mark.parametrize("zone", ["UTC", "Asia/Tokyo"])
def test_a_created_column_has_a_zone_if_the_polled_one_has(postgres, zone, granularity):
    postgres.sql(MOMENTS)
    config = {"db.timezone": zone, "timestamp.granularity": granularity}
    with polling(postgres, config) as source, sink(postgres, BY_VALUE | {"db.timezone": zone}) as driver:
        driver.put(delivered(source.poll()))
    assert texts(postgres, "copy", "zw") == texts(postgres, "t", "zw")


def test_an_older_column_without_a_zone_is_still_widened(postgres):
    postgres.sql(f"{MOMENTS}; CREATE TABLE copy (id int PRIMARY KEY, z timestamp(3))")
    poll_into(postgres, postgres)
    assert postgres.sql("SELECT z::text FROM copy") == [("2025-01-01 00:00:00.000001",)]


def test_the_offsets_table_tells_a_new_topic_from_a_copy_that_goes_on(postgres):
    def put(topic_id, offset):
        with sink(postgres, {"offsets.table": "done"}) as driver:
            driver.task.context.topic_id = lambda _: topic_id
            driver.put([SinkRecord("t", {"n": 1}, {"id": f"{topic_id.decode()}{offset}"}, partition=0, offset=offset)])

    for each in (b"", 0), (b"first", 1), (b"copy", 2), (b"copy", 2), (b"", 3):
        put(*each)
    with pytest.raises(FatalError, match=r"created anew.*rows in done"):
        put(b"new", 0)
    postgres.sql("DELETE FROM done")
    put(b"new", 0)
    assert {id for (id,) in postgres.sql("SELECT id FROM copy")} == {"0", "first1", "copy2", "3", "new0"}
