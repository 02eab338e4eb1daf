"""Which records a scan has, and what it says about those that it cannot give."""

import json
import subprocess
import sys
import threading
from datetime import UTC, datetime, timedelta

import duckdb
import pandas
import polars
import pytest

from barnabas.client import BrokerError, ConfigurationError
from barnabas.client.blocking import Admin, Producer
from barnabas.frames import BadRecord, ColumnMismatch, RecordsGone, fetching, scan
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster
NOON = datetime(2026, 1, 31, 12, tzinfo=UTC)


def send(kafka, topic, values, partition=0, **columns):
    data = [each if isinstance(each, bytes | None) else json.dumps(each).encode() for each in values]
    with Producer(kafka.bootstrap) as producer:
        producer.send_columns(topic, data, partition=partition, **columns)


def rows(kafka, topic, *columns, **options):
    table = scan(topic, kafka.bootstrap, columns=columns, **options).to_arrow()
    return sorted(zip(*(column.to_pylist() for column in table.columns), strict=True), key=repr)


def test_each_part_of_a_record_is_a_column(kafka, topic):
    values = [{"n": 1, "tags": ["a"], "_key": 7}, None]
    headers = [[("h", b"1"), ("h", None)], []]
    send(kafka, topic, values, 1, keys=[b"anna", None], timestamps=[NOON, NOON], headers=headers)
    same = {"_timestamp": NOON, "_partition": 1}
    assert scan(topic, kafka.bootstrap).to_arrow().to_pylist() == [
        {"n": 1, "tags": ["a"], "value_key": 7, "_key": "anna", **same, "_offset": 0, "_tombstone": False}
        | {"_headers": [{"key": "h", "value": b"1"}, {"key": "h", "value": None}]},
        {"n": None, "tags": None, "value_key": None, "_key": None, **same, "_offset": 1, "_tombstone": True}
        | {"_headers": []},
    ]
    assert rows(kafka, topic, "value_key") == [(7,), (None,)]


def test_each_library_gets_the_same_records_each_time(kafka, topic):
    numbers = [2**53 + 1, None, 3]
    send(kafka, topic, [{"n": n} for n in numbers])
    orders = scan(topic, kafka.bootstrap)
    send(kafka, topic, [{"n": 4, "later": True}], 1)
    assert polars.DataFrame(orders)["n"].to_list() == numbers
    assert orders.to_pandas()["n"].tolist() == [2**53 + 1, pandas.NA, 3]
    assert duckdb.sql("SELECT n FROM orders WHERE n > (SELECT min(n) FROM orders)").fetchall() == [(2**53 + 1,)]
    with Admin(kafka.bootstrap) as admin:
        assert admin.list_groups() == []


def test_duckdbs_threads_get_each_record_once(kafka, topic, monkeypatch):
    monkeypatch.setattr(fetching, "MAX_RECORDS", 200)
    for partition in range(2):
        send(kafka, topic, [b'{"n":1}'] * 3000, partition)
    with duckdb.connect(config={"threads": 4}) as database:
        database.register("t", scan(topic, kafka.bootstrap))
        assert database.sql("SELECT count(*), count(DISTINCT (_partition, _offset)) FROM t").fetchall() == [
            (6000, 6000)
        ]


def test_only_committed_records_are_read(kafka, topic):
    with Producer(kafka.bootstrap, transactional_id="scans") as producer:
        with producer.transaction():
            producer.send(topic, b'{"n": 1}', partition=0)
        with pytest.raises(ZeroDivisionError), producer.transaction():
            producer.send(topic, b'{"n": %d}' % (producer.send(topic, b'{"n": 2}', partition=0).offset // 0))
        with producer.transaction():
            producer.send(topic, b'{"n": 3}', partition=0)
            assert rows(kafka, topic, "n") == [(1,)]


def test_times_choose_records_in_whatever_order_they_were_written(kafka, topic):
    minutes = [0, 10, 3, 30, 15, 20]
    send(kafka, topic, [{"m": m} for m in minutes], timestamps=[NOON + timedelta(minutes=m) for m in minutes])
    send(kafka, topic, [{"m": -1}], 1)
    assert rows(kafka, topic, "m", since="2026-01-31T12:10", until=NOON + timedelta(minutes=20)) == [(10,), (15,)]
    assert rows(kafka, topic, "m", since="2h") == rows(kafka, topic, "m", since=timedelta(hours=2)) == [(-1,)]
    assert rows(kafka, topic, "m", partitions=[1]) == [(-1,)]
    assert rows(kafka, topic, "m", since="2h", partitions=[0]) == []


def test_the_latest_record_of_each_key(kafka, topic):
    send(kafka, topic, [{"v": 1}, {"v": 2}, {"v": 3}, None, {"v": 5}], keys=[b"a", b"b", b"a", b"b", b"c"])
    send(kafka, topic, [{"v": 6}], 1, keys=[b"c"], timestamps=[datetime.now(UTC) + timedelta(minutes=1)])
    assert rows(kafka, topic, "_key", "v", latest_per_key=True) == [("a", 3), ("c", 6)]
    send(kafka, topic, [{"v": 7}])
    with pytest.raises(BadRecord, match="offset 5: the record has no key"):
        rows(kafka, topic, "v", latest_per_key=True)
    assert rows(kafka, topic, "v", latest_per_key=True, skip_bad_records=True) == [(3,), (6,)]


def test_json_null_deletes_a_key(kafka, topic):
    values = [{"v": 1}, {"v": 2}, {"v": 3}, b"null", b'{"schema":null,"payload":null}']
    send(kafka, topic, values, keys=[b"a", b"b", b"c", b"a", b"b"])
    assert rows(kafka, topic, "_key", "v", latest_per_key=True) == [("c", 3)]


def test_a_key_that_compaction_replaces_after_the_scan_is_not_left_out(kafka):
    kafka.create_topic("compacted", cleanup_policy="compact")
    send(kafka, "compacted", [{"v": 1}, {"v": 2}], keys=[b"a", b"b"])
    table = scan("compacted", kafka.bootstrap, latest_per_key=True)
    send(kafka, "compacted", [{"v": 3}], keys=[b"a"])
    kafka.compact("compacted")
    with pytest.raises(RecordsGone, match="replaced 1 of"):
        table.to_arrow()


def test_deleted_records_are_not_left_out(kafka, topic):
    send(kafka, topic, [{"n": n} for n in range(5)])
    found = scan(topic, kafka.bootstrap)
    with Admin(kafka.bootstrap) as admin:
        admin.delete_records({(topic, 0): 2})
        with pytest.raises(RecordsGone, match="scan the topic again"):
            found.to_arrow()
        admin.delete_topics([topic])
    kafka.create_topic(topic, 2)
    send(kafka, topic, [{"n": n} for n in range(5)])
    with pytest.raises(RecordsGone, match="created again"):
        found.to_arrow()


@pytest.mark.parametrize(
    ("odd", "problem", "column", "value"),
    [
        ({"n": 1, "error": "full"}, "the field 'error' of the value has no column", "error", "full"),
        ({"n": 1.5}, "the field 'n' of the value is a fraction, but its column is int64", "n", 1.5),
        ({"n": "many"}, "is a string, but its column is int64", "n", "many"),
        ({"n": 2**64}, "is an integer, but its column is int64", "n", 2**64),
        ({"at": {"x": 1, "y": 2}}, "the field 'at.y' of the value has no column", "at", {"x": 1, "y": 2}),
        ({"note": 5}, "is an integer, but its column is only null", "note", 5),
    ],
)
def test_a_record_beyond_the_sample_names_its_offset_and_the_option(kafka, topic, odd, problem, column, value):
    usual = [{"n": n, "at": {"x": n}, "note": None} for n in range(50)]
    send(kafka, topic, [*usual, odd, *usual])
    with pytest.raises(ColumnMismatch, match=f"{topic}-0, offset 50: .*{problem}; sample=None"):
        scan(topic, kafka.bootstrap, sample=8, skip_bad_records=True).to_arrow()
    assert scan(topic, kafka.bootstrap, sample=None).to_arrow()[column][50].as_py() == value
    assert len(rows(kafka, topic, "at" if column != "at" else "n", sample=8)) == 101


def test_the_sample_has_the_newest_records(kafka, topic):
    send(kafka, topic, [{"old": 1}] * 50 + [{"new": 2}] * 50)
    assert scan(topic, kafka.bootstrap, sample=8).to_arrow().column_names[:2] == ["old", "new"]


@pytest.mark.parametrize("bad", [b"{", b'{"n": 1}{"n": 2}', b'"ping"', b'{"n": "\xff"}', b"\0\0\0\0\7abc"])
def test_a_bad_record_is_named_or_counted(kafka, topic, bad, caplog):
    send(kafka, topic, [{"n": 0}, bad, {"n": 2}, {"n": 3}])
    with pytest.raises(BadRecord, match=f"{topic}-0, offset 1: the value cannot be read: .*skip_bad_records=True"):
        rows(kafka, topic, "n")
    assert rows(kafka, topic, "n", "_offset", skip_bad_records=True) == [(0, 0), (2, 2), (3, 3)]
    assert f"bad records left out: 1. The first is in {topic}-0, offset 1" in caplog.text
    assert (bad,) in rows(kafka, topic, "value", value_format="bytes")


@pytest.mark.parametrize("blank", [b"", b"\r"])
def test_a_blank_line_among_json_is_left_out_with_a_warning(kafka, topic, blank, caplog):
    send(kafka, topic, [{"n": 0}, blank, blank])
    assert rows(kafka, topic, "n") == [(0,)]
    assert f"blank records left out: 2. The first is in {topic}-0, offset 1" in caplog.text
    assert (blank,) in rows(kafka, topic, "value", value_format="bytes")


def test_keys_and_values_that_are_not_structured(kafka, topic):
    send(kafka, topic, [b"21", b"007"], keys=[(5).to_bytes(8), (2**40).to_bytes(8)])
    assert rows(kafka, topic, "value", "_key") == [("007", (2**40).to_bytes(8)), ("21", (5).to_bytes(8))]
    assert rows(kafka, topic, "value", value_format="json", skip_bad_records=True) == [(21,)]


@pytest.mark.parametrize(
    ("options", "error", "words"),
    [
        ({"columns": ["amont"]}, ConfigurationError, "no field 'amont'; did you mean 'amount'"),
        ({"since": "yesterday"}, ConfigurationError, "since='yesterday'; it is a time such as"),
        ({"since": "1h", "until": "2h"}, ConfigurationError, "is later than"),
        ({"group": "g"}, ConfigurationError, "joins no group"),
        ({"value_format": "avro"}, ConfigurationError, "one of auto, json"),
        ({"securty_protocol": "SSL"}, (TypeError, ConfigurationError), "securty_protocol"),
        ({"partitions": [2]}, BrokerError, "has 2 partitions"),
    ],
)
def test_wrong_arguments(kafka, topic, options, error, words):
    send(kafka, topic, [{"amount": 1}])
    with pytest.raises(error, match=words):
        scan(topic, kafka.bootstrap, **options)


def test_an_unfinished_reading_leaves_no_thread(kafka, topic):
    def readers():
        return {each for each in threading.enumerate() if each.name == "barnabas-client"}

    send(kafka, topic, [{"n": 1}], 0)
    send(kafka, topic, [{"n": 2}], 1)
    before, batches = readers(), scan(topic, kafka.bootstrap).batches()
    next(batches)
    del batches
    eventually(lambda: readers() <= before)


@pytest.mark.costly
def test_python_exits_with_an_unfinished_reading(kafka, topic):
    send(kafka, topic, [{"n": 1}], 0)
    send(kafka, topic, [{"n": 2}], 1)
    program = f"""
from barnabas.frames import scan
import duckdb
orders = scan({topic!r}, {kafka.bootstrap!r})
next(batches := orders.batches())
print(len(next(result := duckdb.sql("SELECT n FROM orders").to_arrow_reader(1))))
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=300)
    assert (done.returncode, done.stdout, done.stderr) == (0, "1\n", "")
