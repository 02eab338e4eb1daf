"""The SQL source on servers whose zone is not that of `db.timezone`."""

from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from barnabas.connect.api import FatalError, Offsets
from barnabas.connect.connectors.sql import feed, transactions
from barnabas.connect.connectors.sql.source import SqlSource
from barnabas.connect.driver import SourceDriver
from tests.support.connect import mariadb_server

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
    monkeypatch.setattr(feed, "_COUNT_EVERY_SECONDS", 0)
    monkeypatch.setattr(feed, "_REST_AFTER_COUNT", 0)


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
