"""The stream goes on where it stopped, the slot follows the stored offset, and a gap never passes silently."""

import pytest

from barnabas.connect.api import ConnectError, FatalError
from barnabas.connect.changes.headers import EPOCH
from barnabas.connect.connectors.postgres import source
from tests.support.connect.debezium.cases import ORDERS
from tests.support.connect.debezium.in_a_driver import Watcher, summary
from tests.support.connect.migrations.watching import REPAIRS, follows, look, settle
from tests.support.logs import capture_logs
from tests.support.waiting import eventually

NO_DATA = {"snapshot.mode": "no_data"}


def confirmed(postgres):
    return postgres.value(
        "SELECT confirmed_flush_lsn - '0/0' FROM pg_replication_slots WHERE slot_name = current_database()"
    )


def when_free(postgres, statement):
    eventually(lambda: not postgres.sql("SELECT FROM pg_replication_slots WHERE active"), "the slot is free")
    postgres.sql(statement)


def drop(postgres):
    when_free(postgres, "SELECT pg_drop_replication_slot(current_database())")


def overtake(postgres):
    when_free(postgres, "SELECT pg_replication_slot_advance(current_database(), pg_current_wal_lsn())")


def lose(postgres):
    when_free(postgres, "ALTER SYSTEM SET max_slot_wal_keep_size = 0")
    try:
        postgres.sql("SELECT pg_reload_conf()")

        def is_lost():
            postgres.sql("SELECT pg_switch_wal(); CHECKPOINT")
            return postgres.value("SELECT wal_status = 'lost' FROM pg_replication_slots")

        eventually(is_lost, "the slot is lost")
    finally:
        postgres.sql("ALTER SYSTEM RESET max_slot_wal_keep_size")
        postgres.sql("SELECT pg_reload_conf()")


def stopped_before_a_change(postgres):
    """The offsets of a connector that has not seen the last change."""
    postgres.sql(ORDERS)
    with Watcher(postgres) as watcher:
        watcher.drain()
    postgres.sql("UPDATE orders SET amount = 9 WHERE id = 1")
    return watcher.offsets


def test_a_restart_within_a_transaction_repeats_nothing_and_misses_nothing(postgres):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY)")
    small = {"max.batch.size": "4"}  # so that no poll has both the first delete and the commit
    with Watcher(postgres, NO_DATA | small) as watcher, postgres.connect(autocommit=False) as session:
        watcher.drain()
        with session.cursor().copy("COPY t FROM STDIN") as copy:  # these rows share an LSN
            copy.write("".join(f"{n}\n" for n in range(20)))
        postgres.sql("INSERT INTO t VALUES (-1)")  # begins later and commits first
        session.execute("DELETE FROM t WHERE id BETWEEN 0 AND 4")
        session.commit()
        for least in (3, 12, 22):
            watcher.poll_until(lambda least=least: len(watcher.records) >= least)
            assert "txId" in watcher.offset
            watcher.poll(commit=False)
            watcher.restart()
        watcher.drain()
    assert summary(watcher.records) == [("c", n) for n in range(-1, 20)] + [("d", n) for n in range(5)]


def test_the_slot_moves_only_as_far_as_the_stored_offset(postgres):
    postgres.sql(ORDERS)
    with Watcher(postgres) as watcher:
        watcher.drain()
        stored = watcher.offset["lsn_commit"]
        postgres.sql("DELETE FROM orders")
        watcher.take(4, commit=False)
        watcher.poll(commit=False)
        assert confirmed(postgres) <= stored
        watcher.restart()
        assert summary(watcher.drain()) == [("d", 1), ("d", 2)]


def test_a_quiet_slot_follows_the_wal_of_other_databases(postgres, postgres_server):
    with Watcher(postgres) as watcher:
        watcher.drain()
        end = postgres_server.admin.value("SELECT pg_logical_emit_message(true, 'other', '') - '0/0'")
        watcher.poll_until(lambda: confirmed(postgres) > end)
        watcher.restart()
        assert watcher.drain() == []


@pytest.mark.costly
@pytest.mark.parametrize(("mishap", "said"), [(drop, "is gone"), (overtake, "ahead of the offset"), (lose, "is lost")])
def test_a_gap_stops_the_task_unless_a_new_snapshot_is_allowed(postgres, mishap, said):
    offsets = stopped_before_a_change(postgres)
    mishap(postgres)
    strict = {"offset.mismatch.strategy": "trust_offset"} if mishap is overtake else {}
    with Watcher(postgres, strict, offsets=offsets) as watcher, pytest.raises(FatalError, match=said):
        watcher.poll()
    with Watcher(postgres, {"snapshot.mode": "when_needed"}, offsets=offsets) as watcher:
        watcher.poll_until(lambda: len(watcher.records) == 2)
        watcher.drain()
    assert [record.value["after"]["amount"] for record in watcher.records] == [9, 1]


def restored_behind_its_slot(postgres):
    """A connector as it was at a backup. The slot has since passed changes to a filled table and to an empty one."""
    postgres.sql(ORDERS)
    postgres.sql("CREATE TABLE later (id int PRIMARY KEY)")
    with Watcher(postgres, REPAIRS) as before:
        look(before)
    postgres.sql("UPDATE orders SET amount = 9 WHERE id = 1; DELETE FROM orders WHERE id = 2")
    postgres.sql("INSERT INTO later VALUES (1)")
    overtake(postgres)
    return before


def test_a_connector_whose_slot_is_ahead_copies_its_tables_again(postgres):
    before = restored_behind_its_slot(postgres)
    with Watcher(postgres, REPAIRS, offsets=before.offsets) as watcher:
        watcher.records = list(before.records)
        watcher.poll(commit=False)
        watcher.restart()
        follows(watcher, ["INSERT INTO later VALUES (2)"])
    old, new = (EPOCH.read(each.records[-1]) for each in (before, watcher))
    assert new.era > old.era, "a sink that has seen a truncation since the backup skips the events of the old era"


def test_a_table_that_is_too_large_for_that_repair_waits(postgres):
    before = restored_behind_its_slot(postgres)
    postgres.sql("INSERT INTO orders SELECT n, 'tea', 1 FROM generate_series(10, 30) n; ANALYZE")
    with Watcher(postgres, REPAIRS | {"table.repair.max.rows": "10"}, offsets=before.offsets) as watcher:
        assert {table: each.state for table, each in settle(watcher).items()} == {"orders": "waiting"}


@pytest.mark.parametrize("settings", [{"table.repair.mode": "report"}, {"snapshot.include.collection.list": "a.b"}])
def test_a_slot_that_is_ahead_stops_a_connector_that_may_not_repair_all_tables(postgres, settings):
    offsets = stopped_before_a_change(postgres)
    overtake(postgres)
    with Watcher(postgres, REPAIRS | settings, offsets=offsets) as watcher, pytest.raises(FatalError, match="ahead"):
        watcher.poll()


def test_a_slot_that_another_connector_has_taken_further_is_left_to_it(postgres):
    before = restored_behind_its_slot(postgres)
    with Watcher(postgres) as other:
        other.drain()
        with Watcher(postgres, REPAIRS, offsets=before.offsets) as watcher, pytest.raises(FatalError, match="ahead"):
            watcher.poll()


def test_an_operator_may_accept_a_slot_that_is_ahead(postgres):
    offsets = stopped_before_a_change(postgres)
    overtake(postgres)
    postgres.sql("UPDATE orders SET amount = 9 WHERE id = 2")
    with Watcher(postgres, {"offset.mismatch.strategy": "trust_greater_lsn"}, offsets=offsets) as watcher:
        assert summary(watcher.drain()) == [("u", 2)]


def test_an_offset_from_the_future_stops_the_task(postgres):
    offsets = stopped_before_a_change(postgres)
    offsets.set({"server": "shop"}, {"lsn": 2**50})
    with Watcher(postgres, offsets=offsets) as watcher, pytest.raises(FatalError, match="beyond this server's WAL"):
        watcher.poll()


def test_a_failover_stops_the_task_only_if_the_new_primary_lacks_what_was_read(postgres, postgres_server):
    offsets = stopped_before_a_change(postgres)
    before = offsets.get({"server": "shop"})
    postgres_server.kill()
    postgres_server.write("data/standby.signal", b"")
    postgres_server.start()
    assert postgres.value("SELECT pg_promote()")
    with Watcher(postgres, offsets=offsets) as watcher:
        watcher.poll_until(lambda: watcher.records)
        watcher.drain()
    assert summary(watcher.records) == [("u", 1)]
    assert watcher.offset["timeline"] == before["timeline"] + 1
    offsets.set({"server": "shop"}, {**watcher.offset, "timeline": before["timeline"]})  # the old primary went further
    with Watcher(postgres, offsets=offsets) as watcher, pytest.raises(FatalError, match="took the server back"):
        watcher.poll()


def test_slot_failover_takes_effect_or_is_refused(postgres):
    with Watcher(postgres, {"slot.failover": "true"}) as watcher:
        if int(postgres.value("SHOW server_version_num")) < 170000:
            with pytest.raises(FatalError, match="needs PostgreSQL 17"):
                watcher.poll()
        else:
            watcher.drain()
            assert postgres.value("SELECT failover FROM pg_replication_slots")


def test_the_slot_of_another_database_is_left_alone(postgres, postgres_server):
    with postgres_server.new_database() as other:
        other.sql("SELECT pg_create_logical_replication_slot('taken', 'pgoutput')")
        with Watcher(postgres, {"slot.name": "taken"}) as watcher, pytest.raises(FatalError, match="another database"):
            watcher.poll()


def test_the_stream_survives_a_crash_of_the_server(postgres, postgres_server):
    postgres.sql("CREATE TABLE t (id int PRIMARY KEY)")
    with Watcher(postgres, {"max.batch.size": "10"}) as watcher:
        watcher.drain()
        postgres.sql("INSERT INTO t SELECT generate_series(1, 50)")
        watcher.poll_until(lambda: watcher.records)
        postgres_server.kill()
        watcher.poll_until(lambda: watcher.retries > 1)
        postgres_server.start()
        postgres.sql("INSERT INTO t VALUES (51)")
        watcher.drain()
    assert summary(watcher.records) == [("c", n) for n in range(1, 52)]


def test_the_connector_does_not_hold_up_a_server_that_shuts_down(postgres, postgres_server):
    postgres.sql(ORDERS)
    with Watcher(postgres) as watcher:
        watcher.drain()
        postgres.sql("DELETE FROM orders")
        with postgres_server.shutting_down():
            eventually(lambda: (watcher.poll(commit=False), watcher.retries)[1], "the server has ended the stream")


def test_a_second_task_waits_until_the_first_has_left_the_slot(postgres):
    postgres.sql(ORDERS)
    with Watcher(postgres) as first:
        first.drain()
        with Watcher(postgres, offsets=first.offsets) as second:
            second.poll_until(lambda: second.retries)
            first.restart()
            postgres.sql("UPDATE orders SET amount = 9 WHERE id = 1")
            assert summary(second.drain()) == [("u", 1)]


def test_slot_drop_on_stop_drops_the_slot(postgres):
    with Watcher(postgres, {"slot.drop.on.stop": "true"}) as watcher:
        watcher.drain()
    assert postgres.sql("SELECT FROM pg_replication_slots") == []


def test_slot_drop_on_stop_spares_a_slot_that_the_connector_has_refused(postgres):
    postgres.sql("SELECT pg_create_logical_replication_slot(current_database(), 'test_decoding')")
    with Watcher(postgres, {"slot.drop.on.stop": "true"}) as watcher, pytest.raises(FatalError, match="or plugin"):
        watcher.poll()
    assert postgres.value("SELECT plugin FROM pg_replication_slots") == "test_decoding"


def test_a_new_connector_does_not_start_on_a_slot_that_is_in_use(postgres, monkeypatch):
    monkeypatch.setattr(source, "_LEAVING_SECONDS", 0.2)
    postgres.sql(ORDERS)
    with Watcher(postgres) as first:
        first.drain()
        with Watcher(postgres) as second, pytest.raises(ConnectError, match=r"its own slot\.name"):
            second.poll()
        postgres.sql("UPDATE orders SET amount = 9 WHERE id = 1")
        assert summary(first.drain()) == [("u", 1)]


def test_a_pattern_without_its_schema_is_named_in_the_log(postgres):
    postgres.sql(ORDERS)
    with (
        capture_logs(every_thread=True) as logs,
        Watcher(postgres, {"table.include.list": "orders,public.orders"}) as watcher,
    ):
        watcher.drain()
    assert [entry["patterns"] for entry in logs if "patterns" in entry] == [["orders"]]
