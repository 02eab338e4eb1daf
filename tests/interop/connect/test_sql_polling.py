"""The SQL source misses nothing in silence, whatever the server's zone and defaults are."""

from contextlib import nullcontext
from datetime import UTC, date, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from barnabas.connect.api import ConnectError, FatalError, Offsets, SettingError
from barnabas.connect.changes.headers import ROW
from barnabas.connect.connectors.sql import missed_rows_check, transactions
from barnabas.connect.connectors.sql.source import SqlSource
from barnabas.connect.data import DataError
from barnabas.connect.driver import SourceDriver
from tests.support.connect import mariadb_server
from tests.support.connect.sqlite_file import Sqlite
from tests.support.logs import capture_logs

pytestmark = pytest.mark.xdist_group("sql polling")

BERLIN, LIMA = "Europe/Berlin", "America/Lima"
SPRING, AUTUMN = datetime(2025, 3, 30, 1, tzinfo=UTC), datetime(2025, 10, 26, 1, tzinfo=UTC)
STEP = timedelta(minutes=25)


@pytest.fixture(scope="module")
def mariadb():
    if lacking := mariadb_server.missing():
        pytest.skip(lacking)
    with mariadb_server.running_mariadb() as server:
        for table, rows in {
            "": "(1, 'N')",
            "_name": f"('{BERLIN}', 1)",
            "_transition_type": "(1, 0, 3600, 0, 'CET'), (1, 1, 7200, 1, 'CEST')",
            "_transition": f"(1, {SPRING.timestamp()}, 1), (1, {AUTUMN.timestamp()}, 0)",
        }.items():
            server.new_database().sql(f"INSERT INTO mysql.time_zone{table} VALUES {rows}")
        yield server


@pytest.fixture(autouse=True)
def counting_at_each_pass(monkeypatch):
    monkeypatch.setattr(missed_rows_check, "_COUNT_EVERY_SECONDS", 0)
    monkeypatch.setattr(missed_rows_check, "_REST_AFTER_COUNT", 0)


def database(request, kind, zone):
    if kind == "postgres":
        db = request.getfixturevalue("postgres")
        db.sql(f"ALTER DATABASE {db.name} SET timezone = '{zone}'")
    else:
        db, name = request.getfixturevalue("mariadb").new_database(), {LIMA: "-05:00", "UTC": "+00:00"}.get(zone, zone)
        db.sql(f"SET GLOBAL time_zone = '{name}'")
    db.sql(f"CREATE TABLE t (id INT NOT NULL, at {'TIMESTAMP' if kind == 'postgres' else kind} NOT NULL)")
    return db


def insert(db, kind, id, moment):
    prefix = "SET STATEMENT time_zone = '+00:00' FOR " * (kind == "TIMESTAMP")
    db.sql(f"{prefix}INSERT INTO t VALUES ({id}, '{moment.astimezone(UTC) if prefix else moment:%F %T}')")


def source(db, config, **options):
    login = {"connection.url": db.jdbc_url, "connection.user": db.user, "connection.password": db.password}
    mode = {"mode": "timestamp", "timestamp.column.name": "at", "wait.for.transactions": False, "poll.interval.ms": 0}
    return SourceDriver(SqlSource, login | mode | config, **options)


@pytest.mark.costly
@pytest.mark.parametrize("kind", ["postgres", "DATETIME", "TIMESTAMP"])
@pytest.mark.parametrize(
    ("server", "said", "stamped", "around"),
    [
        (BERLIN, "UTC", "UTC", AUTUMN),
        (BERLIN, "UTC", BERLIN, AUTUMN),
        (BERLIN, "UTC", BERLIN, SPRING),
        (BERLIN, BERLIN, BERLIN, AUTUMN),
        (LIMA, "UTC", "UTC", AUTUMN),
        (LIMA, "UTC", LIMA, AUTUMN),
        ("UTC", BERLIN, "UTC", SPRING),
        ("UTC", BERLIN, BERLIN, AUTUMN),
    ],
)
def test_each_row_comes_once_and_soon(request, monkeypatch, kind, server, said, stamped, around):
    db, read = database(request, kind, server), []
    moments = [(around + n * STEP).astimezone(ZoneInfo(stamped)) for n in range(-3, 8)]
    monkeypatch.setattr(transactions, "now", lambda _: now.astimezone(UTC))
    with source(db, {"db.timezone": said}) as driver:
        for n, now in enumerate(moments):
            insert(db, kind, 2 * n, now)
            read += driver.poll()
            insert(db, kind, 2 * n + 1, now)
        now += timedelta(seconds=1)
        read += driver.poll()
    assert sorted(each.value["id"] for each in read) == list(range(2 * len(moments)))
    if kind == "TIMESTAMP":
        assert all(each.value["at"] == moments[each.value["id"] // 2].astimezone(UTC) for each in read)


def test_an_offset_of_a_timestamp_is_by_the_servers_clock(request):
    db, offsets, moment = database(request, "TIMESTAMP", BERLIN), Offsets(), datetime(2025, 7, 1, tzinfo=UTC)
    for id in range(2):
        insert(db, "TIMESTAMP", id, moment + id * STEP)
    offsets.set({"table": "t"}, {"timestamp": int(moment.timestamp() + 7200) * 1000})
    with source(db, {}, offsets=offsets) as driver:
        assert [each.value["id"] for each in driver.poll()] == [1]


@pytest.mark.parametrize("kind", ["postgres", "DATETIME", "TIMESTAMP"])
def test_the_first_start_skips_no_later_row_west_of_utc(request, monkeypatch, kind):
    db, now = database(request, kind, LIMA), AUTUMN
    monkeypatch.setattr(transactions, "now", lambda _: now)
    insert(db, kind, 0, (now - STEP).astimezone(ZoneInfo(LIMA)))
    with source(db, {"timestamp.initial": -1}) as driver:
        assert driver.poll() == []
        insert(db, kind, 1, (now + STEP).astimezone(ZoneInfo(LIMA)))
        now += 2 * STEP
        assert [each.value["id"] for each in driver.poll()] == [1]


@pytest.mark.parametrize("kind", ["postgres", "DATETIME"])
@pytest.mark.parametrize("config", [{}, {"mode": "incrementing", "incrementing.column.name": "id"}])
def test_a_row_behind_the_offset_is_not_missed_in_silence(request, monkeypatch, kind, config):
    db, offsets = database(request, kind, LIMA), Offsets()
    monkeypatch.setattr(transactions, "now", lambda _: AUTUMN + STEP)
    insert(db, kind, 2, AUTUMN)
    with source(db, config, offsets=offsets) as driver:
        assert len(driver.poll() + driver.poll()) == 1
        insert(db, kind, 1, (AUTUMN + STEP).astimezone(ZoneInfo(LIMA)))
        for _ in range(2):
            with pytest.raises(FatalError, match="behind the offset"):
                driver.poll()
            driver.restart()
    offsets.set({"protocol": "1", "table": f"{'public' if kind == 'postgres' else db.name}.t"}, None)
    with source(db, config, offsets=offsets) as driver:
        assert [each.value["id"] for each in driver.poll() + driver.poll()] == [1, 2]


BY_NUMBER = {"mode": "incrementing", "incrementing.column.name": "id"}
BULK = {"mode": "bulk"}


@pytest.fixture
def sqlite(tmp_path):
    return Sqlite(tmp_path / "shop.db")


@pytest.fixture(params=["postgres", "DATETIME", "sqlite"])
def db(request, sqlite):
    sqlite.sql("CREATE TABLE t (id INT NOT NULL, at DATETIME NOT NULL)")
    return sqlite if request.param == "sqlite" else database(request, request.param, "UTC")


def warnings_of(db, config, text, **options):
    with capture_logs(every_thread=True) as logs, source(db, config, **options) as driver:
        driver.poll()
        driver.poll()
    return [each for each in logs if text in each["event"]]


@pytest.mark.costly
@pytest.mark.parametrize("config", [{}, BY_NUMBER, BY_NUMBER | {"mode": "timestamp+incrementing"}])
@pytest.mark.parametrize("late", ["-5, '2001-01-01 00:00:07'", "900002, '2025-01-01 00:00:02'"])
@pytest.mark.parametrize("restarts", [False, True])
def test_neither_its_age_nor_a_delete_hides_a_late_row(db, config, late, restarts):
    db.sql("INSERT INTO t VALUES (900001, '2025-01-01 00:00:01'), (900003, '2025-01-01 00:00:03')")
    with source(db, config) as driver:
        driver.take(2)
        db.sql("DELETE FROM t WHERE id = 900001")
        db.sql(f"INSERT INTO t VALUES ({late})")
        if restarts:
            driver.restart()
        with pytest.raises(FatalError, match="behind the offset"):
            driver.poll()


def test_a_purge_does_not_hide_a_recent_late_row(db):
    db.sql("INSERT INTO t VALUES " + ", ".join(f"({n}, '2025-01-01')" for n in range(200) if n != 198))
    with source(db, BY_NUMBER) as driver:
        driver.take(199)
        db.sql("DELETE FROM t")
        db.sql("INSERT INTO t VALUES (198, '2025-01-01')")
        with pytest.raises(FatalError, match="behind the offset"):
            driver.poll()


@pytest.mark.parametrize("config", [{}, BY_NUMBER])
def test_ordinary_changes_of_a_large_table_are_not_late(db, config, monkeypatch):
    monkeypatch.setattr(missed_rows_check, "MAX_ROWS", 2)
    with source(db, config) as driver:
        for n in range(1, 9):
            db.sql(f"INSERT INTO t VALUES ({n}, '2025-01-0{n} 00:00:0{n}')")
            db.sql(f"UPDATE t SET at = '2025-01-0{n} 00:00:30' WHERE id = {n - 2}")
            assert n in [each.value["id"] for each in driver.poll()]
            if n % 3 == 0:
                db.sql(f"DELETE FROM t WHERE id = {n - 1}")
                driver.restart()


def test_a_row_before_the_initial_time_is_not_late(db):
    with source(db, {"timestamp.initial": 10**12}) as driver:
        driver.poll()
        db.sql("INSERT INTO t VALUES (1, '1999-01-01')")
        assert driver.poll() == []


def test_a_late_row_and_numbers_that_begin_anew_are_warned_of_once(db):
    offsets, config = Offsets(), BY_NUMBER | {"behavior.on.late.rows": "warn"}
    db.sql("INSERT INTO t VALUES (5, '2025-01-01')")
    assert not warnings_of(db, config, "have appeared", offsets=offsets)
    db.sql("UPDATE t SET id = 1")
    for text in "have appeared", "begun anew":
        assert len(warnings_of(db, config, text, offsets=offsets)) == 1


@pytest.mark.parametrize(
    ("config", "said", "unsaid"),
    [
        (BULK, "deletes", "updates"),
        (BY_NUMBER, "deletes; updates;", "null"),
        ({}, "updates that do not advance at", "null"),
        ({"validate.non.null": False, "behavior.on.late.rows": "ignore"}, "null", "count"),
    ],
)
def test_the_start_says_what_the_mode_cannot_see(sqlite, config, said, unsaid):
    [warning] = warnings_of(sqlite, config, "cannot see")
    assert (said in warning["event"], unsaid in warning["event"]) == (True, False)


@pytest.mark.parametrize("config", [{}, BULK, BULK | {"query": "SELECT * FROM t", "topic.prefix": "q"}])
def test_the_first_start_names_the_columns_that_an_older_copy_has_wrong(request, monkeypatch, config):
    db, offsets = database(request, "TIMESTAMP", BERLIN), Offsets()
    db.sql("ALTER TABLE t ADD x FLOAT")
    monkeypatch.setattr(transactions, "now", lambda _: AUTUMN + timedelta(days=30))
    for columns in ["at", "x"], []:  # the two zones differ only in summer
        found = warnings_of(db, config | {"db.timezone": "Africa/Lagos"}, "anew", offsets=offsets)
        assert [each["column"] for each in found] == columns


def test_the_log_names_a_column_in_another_zone_and_one_with_microseconds(request, monkeypatch):
    db = database(request, "postgres", BERLIN)
    monkeypatch.setattr(transactions, "now", lambda _: datetime(2025, 1, 1, tzinfo=UTC))
    db.sql("INSERT INTO t VALUES (1, '2025-01-01 00:59:00.000001')")
    for text in "set db.timezone", "only in a header":
        assert [each["column"] for each in warnings_of(db, {}, text)] == ["at"]


def test_the_log_names_hidden_rows_and_idle_patterns(postgres):
    role = f"{postgres.name}_reader"
    postgres.sql(f"""CREATE TABLE "T" (id int); ALTER TABLE "T" ENABLE ROW LEVEL SECURITY;
        CREATE ROLE {role} LOGIN PASSWORD '{postgres.password}'; GRANT SELECT ON "T" TO {role}""")
    assert not warnings_of(postgres, BULK, "BYPASSRLS")
    assert len(warnings_of(postgres, BULK | {"connection.user": role}, "BYPASSRLS")) == 1
    [warning] = warnings_of(postgres, BULK | {"table.include.list": "T,public.T"}, "matches no")
    assert warning["field"] == "T"


def test_two_tables_do_not_share_a_topic(sqlite):
    for name in "äö":
        sqlite.sql(f"CREATE TABLE {name} (id INT)")
    with source(sqlite, BULK) as driver, pytest.raises(ConnectError, match="share a topic"):
        driver.poll()


def test_mariadbs_defaults_neither_hide_rows_nor_show_uncommitted_ones(request):
    db = database(request, "DATETIME", "UTC")
    db.sql("INSERT INTO t VALUES (1, NOW()), (2, NOW())")
    db.sql("SET GLOBAL sql_select_limit = 1, GLOBAL tx_isolation = 'READ-UNCOMMITTED'")
    try:
        with db.connect(autocommit=False) as other, source(db, BULK) as driver:
            other.cursor().execute("INSERT INTO t VALUES (3, NOW())")
            assert [each.value["id"] for each in driver.poll()] == [1, 2]
    finally:
        db.sql("SET GLOBAL sql_select_limit = DEFAULT, GLOBAL tx_isolation = DEFAULT")


@pytest.mark.parametrize("kind", ["DATE", "DATETIME", "TIMESTAMP"])
def test_the_url_can_make_a_zero_date_null(request, kind):
    db = database(request, kind, "UTC")
    db.sql("SET STATEMENT sql_mode = '' FOR INSERT INTO t VALUES (0, 0)")
    with source(db, BULK | {"connection.url": f"{db.jdbc_url}?zeroDateTimeBehavior=CONVERT_TO_NULL"}) as driver:
        [record] = driver.poll()
    assert (record.value, record.value_schema.fields["at"].optional) == ({"id": 0, "at": None}, True)


@pytest.mark.parametrize(
    ("kind", "stored", "value", "text"),
    [
        ("BOOLEAN", "'false'", False, None),
        ("NUMERIC", 2**53 + 1, 2.0**53, str(2**53 + 1)),
        ("DATE", "'2020-01-01 12:00'", date(2020, 1, 1), "2020-01-01T12:00:00"),
        ("DATE", 1_577_833_200_000, date(2020, 1, 1), None),
        ("DATE", 1_577_836_800_000, date(2020, 1, 1), None),
    ],
)
def test_sqlites_values_are_not_cut_to_their_declared_types(sqlite, kind, stored, value, text):
    sqlite.sql(f"CREATE TABLE t (x {kind})")
    sqlite.sql(f"INSERT INTO t VALUES ({stored})")
    with source(sqlite, BULK | {"db.timezone": BERLIN}) as driver:
        [record] = driver.poll()
    assert (record.value["x"], (notes := ROW.read(record)) and notes.texts["x"]) == (value, text)


def test_times_that_sqlite_misreads_are_named(sqlite):
    sqlite.sql("CREATE TABLE t (at DATETIME NOT NULL)")
    sqlite.sql("INSERT INTO t VALUES (1700000000)")
    assert [each["column"] for each in warnings_of(sqlite, {}, "count seconds")] == ["at"]
    sqlite.sql("INSERT INTO t VALUES ('2020-01-01 00:00:00+0200')")
    with source(sqlite, {}) as driver, pytest.raises(FatalError, match="SQLite cannot read"):
        driver.poll()


def test_confluents_other_settings_are_harmless_or_refused(sqlite):
    source(sqlite, {"poll.linger.ms": 1, "query.suffix": "", "transaction.isolation.mode": "READ_COMMITTED"})
    with pytest.raises(SettingError, match="put conditions into query"):
        source(sqlite, {"query.suffix": "LIMIT 5"})


def test_best_fit_rounds_no_number(postgres):
    postgres.sql("CREATE TABLE t (n numeric(18,2)); INSERT INTO t VALUES (0.1), (1e15)")
    with source(postgres, {"mode": "bulk", "numeric.mapping": "best_fit"}) as driver:
        assert [each.value["n"] for each in driver.poll()] == [0.1, 1e15]
        postgres.sql("UPDATE t SET n = 1234567890123456.78")
        driver.restart()
        with pytest.raises(DataError, match=r"column n .*precision_only"):
            driver.poll()
    with source(postgres, {"mode": "bulk", "numeric.mapping": "best_fit_eager_double"}) as driver:
        assert driver.poll()[0].value["n"] == 1234567890123456.8


@pytest.mark.parametrize("behavior", ["fail", "warn"])
def test_a_column_that_returns_stops_polling(postgres, behavior):
    postgres.sql("CREATE TABLE t (id serial PRIMARY KEY, v int)")
    with source(postgres, {"mode": "incrementing", "behavior.on.late.rows": behavior}) as driver:
        for change in ("DROP v", "ADD v int"):
            postgres.sql("INSERT INTO t DEFAULT VALUES")
            assert driver.poll()
            driver.restart()
            postgres.sql(f"ALTER TABLE t {change}")
        with pytest.raises(FatalError, match=r"column v .*added again") if behavior == "fail" else nullcontext():
            driver.poll()
