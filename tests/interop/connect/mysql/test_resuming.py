"""After any stop, each change comes once, or the task says that some are missing."""

import random
import signal
import threading

import pytest

from barnabas.connect.api import FatalError
from tests.support.connect.debezium.in_a_driver import PARTITION, summary
from tests.support.connect.mariadb_server import HOST, PASSWORD, USER, Database
from tests.support.connect.mysql.cases import ORDERS
from tests.support.connect.mysql.events import run
from tests.support.connect.mysql.in_a_driver import Watcher, drained
from tests.support.waiting import eventually

SMALL = {"snapshot.fetch.size": "7", "max.batch.size": "5"}
KEYS = {
    "int": (-1, 2, 10),
    "varchar(5) CHARSET latin1": ("'a'", "'B'", "'é'"),
    "enum('z','a','m')": (1, 2, 3),
    "varbinary(3)": ("''", "x'00'", "x'ff'"),
    "decimal(30,20)": ("-1", "1", "1.00000000000000000001"),
    "timestamp(3)": ("0", "'2025-01-13'", "'2025-01-13 00:00:00.001'"),
    "date": ("'2025-01-00'", "'2025-01-13'", "'2025-02-01'"),
    "time": ("'-01:00'", "'20:00'", "'100:00'"),
    "bit(9)": (0, 2, 256),
    "year": (0, 1999, 2000),
    "uuid": tuple(f"'{9 - n}23e4567-e89b-12d3-a456-{n}26614174000'" for n in range(3)),
}


def one_poll(db, offsets, settings=SMALL):
    with Watcher(db, settings, offsets=offsets) as watcher:
        watcher.poll_until(lambda: watcher.records)
    return watcher


def replayed(records):
    """The rows of a copy. No row may come twice, and each update must find its old row."""
    rows = {}
    for event in (each.value for each in records if each.value):
        table, before, after = event["source"]["table"], event["before"], event["after"]
        if before:
            assert rows.pop((table, before["id"]), None) == before["n"] or event["op"] == "d"
        if after:
            assert (table, after["id"]) not in rows
            rows[table, after["id"]] = after["n"]
    return rows


def purge(db):
    db.sql("FLUSH BINARY LOGS")
    newest = db.sql("SHOW BINARY LOGS")[-1][0]
    eventually(lambda: len(db.sql(f"PURGE BINARY LOGS TO '{newest}'", "SHOW BINARY LOGS")) == 1, "the files are purged")


@pytest.mark.turns("kind")
@pytest.mark.parametrize("kind", KEYS)
def test_a_snapshot_resumes_under_writes(db, only, kind):
    only("mariadb" if kind == "uuid" else None)
    chance, keys, records, offsets = random.Random(kind), KEYS[kind], [], None
    for table in "ab":
        rows = ", ".join(f"({keys[n % 3]}, {n}, 0)" for n in range(24))
        run(db, f"CREATE TABLE {table} (k {kind} NOT NULL, id int, n int, PRIMARY KEY (k, id))")
        run(db, f"INSERT INTO {table} VALUES {rows}")
    for turn in range(6):
        with Watcher(db, SMALL, offsets=offsets) as watcher:
            watcher.poll_until(
                lambda: "r" in dict(summary(watcher.records)) or "snapshot" not in (watcher.offset or ["snapshot"])
            )
        records, offsets = records + watcher.records, watcher.offsets
        for table in "ab":
            script = f"""UPDATE {table} SET n = n + 1; DELETE FROM {table} WHERE id = {chance.randrange(24)};
                UPDATE {table} SET k = {chance.choice(keys)} WHERE id % 9 = {turn};
                INSERT INTO {table} VALUES ({chance.choice(keys)}, {100 + turn}, 0)"""
            run(db, script)
    expected = {(table, id): n for table in "ab" for id, n in db.sql(f"SELECT id, n FROM {table}")}
    assert replayed(records + drained(db, SMALL, offsets).records) == expected


@pytest.mark.parametrize("right", ["RELOAD", "LOCK TABLES"])
def test_a_snapshot_meets_the_stream_exactly_with_the_rights_of_the_manual(db, right):
    def write():
        with db.connect() as session:
            while not done.wait(0.001):
                session.query("UPDATE t SET n = n + 1")

    run(db, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
    db.sql(f"CREATE USER {db.name} IDENTIFIED BY '{PASSWORD}'", f"GRANT SELECT ON {db.name}.* TO {db.name}")
    db.sql(f"GRANT {right}, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO {db.name}")
    done, writer = threading.Event(), threading.Thread(target=write)
    with Watcher(db, {"database.user": db.name}) as watcher:
        writer.start()
        try:
            watcher.poll_until(lambda: len(watcher.records) > 1)
        finally:
            done.set()
            writer.join()
        watcher.drain()
    assert replayed(watcher.records) == {("t", 1): db.sql("SELECT n FROM t")[0][0]}


def test_a_transaction_resumes_in_its_middle(db):
    run(db, ORDERS)
    settings = SMALL | {"provide.transaction.metadata": "true", "snapshot.mode": "no_data"}
    offsets = drained(db, settings).offsets
    run(db, f"INSERT INTO orders (id) VALUES {', '.join(f'({n})' for n in range(3, 23))}")
    first = one_poll(db, offsets, settings)
    assert "unfinished" in first.offset
    second = one_poll(db, first.offsets, settings)
    begin, *rows, end = first.records + second.records + drained(db, settings, second.offsets).records
    assert [(each.key["id"], each.value["transaction"]["total_order"]) for each in rows] == [
        (n + 2, n) for n in range(1, 21)
    ]
    assert (begin.value["status"], end.value["event_count"]) == ("BEGIN", 20)


def test_a_purged_change_stops_the_task(db):
    run(db, ORDERS)
    offsets = drained(db).offsets
    purge(db)
    watcher = drained(db, offsets=offsets)
    assert watcher.records == []
    run(db, "DELETE FROM orders WHERE id = 1")
    purge(db)
    with pytest.raises(FatalError, match=r"has purged.*when_needed"):
        drained(db, offsets=watcher.offsets)
    assert summary(drained(db, {"snapshot.mode": "when_needed"}, watcher.offsets).records) == [("r", 2)]


@pytest.mark.parametrize(
    "change",
    [
        {"file_time": 1},
        {"pos": 2**31},
        {"origin": "7", "gtids": ""},
        {"origin": "7", "gtids": "0-7-1"},
        {"origin": "7", "gtids": "5-7-1"},
        {"origin": "7", "gtids": "123e4567-e89b-12d3-a456-426614174000:1-2"},
    ],
)
def test_the_offset_of_an_unrelated_server_stops_the_task(db, change):
    run(db, ORDERS)
    watcher = drained(db)
    watcher.offsets.set(PARTITION, watcher.offset | change)
    with pytest.raises(FatalError, match="Changes may be missing"):
        one_poll(db, watcher.offsets)


@pytest.mark.proof
def test_the_task_outlives_a_killed_server(running):
    with running("--sync-binlog=1") as server:
        run(db := server.new_database(), f"SET GLOBAL innodb_flush_log_at_trx_commit = 1; {ORDERS}")
        with Watcher(db) as watcher:
            watcher.drain()
            run(db, "DELETE FROM orders WHERE id = 1")
            server.kill()
            watcher.poll_until(lambda: watcher.retries > 1)
            server.start()
            run(db, "DELETE FROM orders")
            watcher.drain()
    assert summary(watcher.records) == [("r", 1), ("r", 2), ("d", 1), ("d", 2)]


@pytest.mark.proof
def test_gtids_lead_to_the_same_change_on_a_replica(running, flavor):
    with running() as first, running("--server-id=2", "--log-bin=other", "--log-slave-updates") as second:
        run(db := first.new_database(), ORDERS)
        offsets = drained(db).offsets
        other = "SET gtid_domain_id = 3" if flavor == "mariadb" else "SET gtid_next = 'AUTOMATIC:tag'"
        run(db, f"{other}; INSERT INTO orders (id) VALUES (3)")
        before = drained(db, offsets=offsets)
        run(db, f"INSERT INTO orders (id) VALUES {', '.join(f'({n})' for n in range(4, 20))}")
        within = one_poll(db, before.offsets)
        login = f"MASTER_HOST='{HOST}', MASTER_PORT={db.port}, MASTER_USER='{USER}', MASTER_PASSWORD='{PASSWORD}'"
        if flavor == "mariadb":
            second.admin.sql(f"CHANGE MASTER TO {login}, MASTER_USE_GTID=slave_pos", "START SLAVE")
        else:
            login = login.replace("MASTER", "SOURCE")
            second.admin.sql(
                f"CHANGE REPLICATION SOURCE TO {login}, SOURCE_AUTO_POSITION=1, SOURCE_SSL=1", "START REPLICA"
            )
        db.sql("CREATE DATABASE done")
        eventually(lambda: second.admin.sql("SHOW DATABASES LIKE 'done'"), "the replica has all")
        run(replica := Database(second.admin.port, db.name), "STOP REPLICA; INSERT INTO orders (id) VALUES (20)")
        moved = one_poll(replica, within.offsets)
        records = before.records + within.records + moved.records + drained(replica, offsets=moved.offsets).records
    assert summary(records) == [("c", n) for n in range(3, 21)]


@pytest.mark.proof
def test_a_silent_server_is_given_up(server, db):
    run(db, ORDERS)
    with Watcher(db, {"connect.timeout.ms": "5000"}) as watcher:
        watcher.drain()
        run(db, "DELETE FROM orders WHERE id = 1")
        watcher.drain()
        server.send_signal(signal.SIGSTOP)
        try:
            watcher.poll_until(lambda: watcher.retries)
        finally:
            server.send_signal(signal.SIGCONT)
        run(db, "DELETE FROM orders")
        assert summary(watcher.drain()) == [("d", 2)]


def test_two_connectors_with_one_server_id_are_told(db):
    run(db, ORDERS)
    with Watcher(db) as first, Watcher(db) as second:
        for watcher in (first, second):
            watcher.drain()
            run(db, "UPDATE orders SET id = id + 2")
            watcher.drain()
        with pytest.raises(FatalError, match=r"database\.server\.id"):
            first.poll_until(lambda: False)


def test_initial_only_resumes_and_ends(db):
    run(db, ORDERS)
    settings = {"snapshot.mode": "initial_only", "snapshot.fetch.size": "1"}
    last = one_poll(db, one_poll(db, None, settings).offsets, settings)
    assert summary(last.records) == [("r", 2)]
    assert "snapshot" not in last.offset


def test_a_hidden_primary_key_stays_out_of_the_offsets(db):
    run(db, "CREATE TABLE t (id int NOT NULL, secret varchar(9) PRIMARY KEY)")
    run(db, "INSERT INTO t VALUES " + ", ".join(f"({n}, 'clear{n}')" for n in range(20)))
    hiding = {"column.mask.with.3.chars": f"{db.name}.t.secret", "message.key.columns": f"{db.name}.t:id"}
    first = one_poll(db, None, SMALL | hiding)
    assert "clear" not in repr(first.offset)
    with Watcher(db, SMALL | hiding, offsets=first.offsets) as again:
        assert {each.value["after"]["id"] for each in again.drain()} == set(range(20))
