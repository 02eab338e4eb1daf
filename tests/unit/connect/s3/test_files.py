"""What the S3 sink's files hold, where they lie, and when they are written."""

import gzip
import io
import json
import threading
from datetime import UTC, datetime
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, HTTPServer

import fastavro
import pytest

from barnabas.connect import DataError, Schema, SettingError, SinkRecord
from barnabas.connect.connectors.s3.settings import S3Settings
from barnabas.connect.connectors.s3.sink import S3Sink
from barnabas.connect.data import Header
from barnabas.connect.runtime.allowed_paths import EVERYWHERE
from barnabas.connect.runtime.plan import Reading
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.runtime.settings import WorkerSettings
from tests.support.connect.s3_sinks import CONFIG, NOON_MS, PLACE, World, format_class, numbered, partitioner
from tests.support.connect.samples import ADDRESS, EVERY_TYPE, ORDER

HOUR_MS = 3_600_000


@pytest.fixture
def world():
    return World()


def written(world, config, values, **fields):
    """The files of these values, and the offsets of those that were rejected."""
    with world.driver({"flush.size": 10_000} | config, tolerant=True) as driver:
        driver.send("orders", values, **fields)
        world.now_ms += HOUR_MS
        driver.tick()
        assert driver.flush() == {PLACE: len(values)}
        assert all(isinstance(error, DataError) for _, error in driver.reported)
        return world.files(), sorted(record.offset for record, _ in driver.reported)


def test_a_file_has_flush_size_records_and_the_name_that_confluent_gives_it(world):
    with world.driver() as driver:
        driver.send("orders", [{"n": n} for n in range(7)], partition=2)
        assert driver.commit_requested
        assert driver.flush() == {("orders", 2): 6}
    assert world.files() == {
        "orders/partition=2/orders+2+0000000000.json": b'{"n":0}\n{"n":1}\n{"n":2}\n',
        "orders/partition=2/orders+2+0000000003.json": b'{"n":3}\n{"n":4}\n{"n":5}\n',
    }


def test_json_may_be_compressed_and_have_numeric_decimals(world):
    config = {"s3.compression.type": "gzip", "json.decimal.format": "numeric", "file.delim": "-"}
    config["filename.offset.zero.pad.width"] = 2
    files, _ = written(world, config, [Decimal("1.50")], value_schema=Schema.decimal(2))
    assert gzip.decompress(files["orders/partition=0/orders-0-00.json.gz"]) == b"1.50\n"


def test_bytes_are_written_as_they_are(world):
    files, rejected = written(world, {"format.class": format_class("ByteArray")}, [b"\xff", "text", b"b"])
    assert (files, rejected) == ({"orders/partition=0/orders+0+0000000000.bin": b"\xff\nb\n"}, [1])


@pytest.mark.parametrize("codec", ["null", "deflate", "snappy", "bzip2"])
def test_an_avro_file_holds_every_type(world, codec):
    config = {"format.class": format_class("Avro"), "avro.codec": codec}
    files, rejected = written(world, config, [ORDER, ORDER | {"number": "x"}, ORDER], value_schema=EVERY_TYPE)
    reader = fastavro.reader(io.BytesIO(files["orders/partition=0/orders+0+0000000000.avro"]))
    assert (list(reader), reader.codec, rejected) == ([ORDER | {"ratio": pytest.approx(0.1)}] * 2, codec, [1])


def parquet_rows(data):
    import pyarrow.parquet

    return pyarrow.parquet.read_table(io.BytesIO(data), use_threads=False).to_pylist(maps_as_pydicts="strict")


def test_a_parquet_file_holds_every_type(world):
    values = [ORDER, ORDER | {"number": None}, ORDER | {"price": Decimal("1e9")}, ORDER | {"name": "\ud800"}, ORDER]
    files, rejected = written(world, {"format.class": format_class("Parquet")}, values, value_schema=EVERY_TYPE)
    rows = parquet_rows(files["orders/partition=0/orders+0+0000000000.snappy.parquet"])
    assert (rows, rejected) == ([ORDER | {"ratio": pytest.approx(0.1)}] * 2, [1, 2, 3])


def test_parquet_keeps_the_order_of_records_that_come_one_by_one(world):
    with world.driver({"format.class": format_class("Parquet"), "flush.size": 70, "parquet.codec": "zstd"}) as driver:
        for zip in range(70):
            driver.send("orders", [{"city": "Oslo", "zip": zip}], value_schema=ADDRESS)
        driver.flush()
    assert [[row["zip"] for row in parquet_rows(data)] for data in world.files().values()] == [list(range(70))]


@pytest.mark.parametrize("name", ["Avro", "Parquet"])
def test_each_schema_gets_its_own_file_and_an_impossible_one_is_rejected_at_once(world, name):
    impossible = Schema.struct({"a b": Schema.struct({})})
    typed = [(ADDRESS, ORDER["home"]), (None, {"a": 1}), (impossible, {"a b": {}}), (EVERY_TYPE, ORDER)]
    with world.driver({"format.class": format_class(name)}, tolerant=True) as driver:
        for schema, value in [*typed, typed[0]]:
            driver.send("orders", [value], value_schema=schema)
        driver.flush()
        assert [record.offset for record, _ in driver.reported] == [1, 2]
    assert [path.split("+")[2][:10] for path in world.files()] == ["0000000000", "0000000003"]


def folders(files):
    return [path.removeprefix("orders/").rpartition("/")[0] for path in files]


@pytest.mark.parametrize(
    ("value", "folder"),
    [
        ("Zürich", "Zürich"),
        ("../../x", "%2E.%2F..%2Fx"),
        ("a b%\n\\=?", "a%20b%25%0A%5C%3D%3F"),
        ("", ""),
        (None, "__HIVE_DEFAULT_PARTITION__"),
        (True, "true"),
    ],
)
def test_a_value_stays_one_name_in_a_path(world, value, folder):
    config = partitioner("Field") | {"partition.field.name": "id,home.city"}
    files, _ = written(world, config, [{"id": 1, "home": {"city": value}}])
    assert folders(files) == [f"id=1/home.city={folder}"]


def test_a_record_without_a_usable_folder_is_rejected(world):
    values = [{}, "text", {"a": [1]}, {"a": "x" * 300}, {"a": "good"}]
    files, rejected = written(world, partitioner("Field") | {"partition.field.name": "a"}, values)
    assert (folders(files), rejected) == (["a=good"], [0, 1, 2, 3])


def test_topics_that_a_transform_has_merged_share_a_folder_but_no_file(world):
    with world.driver({"flush.size": 1}) as driver:
        driver.put(SinkRecord("../all", {}, original_topic=topic, original_partition=0) for topic in "ab")
        driver.flush()
    assert list(world.files()) == [f"%2E.%2Fall/partition=0/{topic}+0+0000000000.json" for topic in "ab"]


QUARTERS = partitioner("TimeBased") | {"partition.duration.ms": 900_000, "path.format": "'at'=YYYY-MM-dd/HH-mm"}


@pytest.mark.parametrize(
    ("config", "folder"),
    [
        (partitioner("Hourly"), "year=2026/month=01/day=31/hour=12"),
        (partitioner("Daily") | {"timezone": "Pacific/Auckland"}, "year=2026/month=02/day=01"),
        (QUARTERS | {"timestamp.extractor": "Record"}, "at=2026-12-31/23-45"),
        (QUARTERS | {"timestamp.extractor": "Record", "timezone": "Asia/Kolkata"}, "at=2027-01-01/05-15"),
    ],
)
def test_folders_by_time(world, config, folder):
    files, _ = written(world, config, [{}], timestamp=1_798_761_599_000)
    assert folders(files) == [folder]


def test_the_time_may_come_from_a_field(world):
    times = [NOON_MS, "2026-01-31T14:59:00+02:00", datetime(2026, 1, 31, 12, tzinfo=UTC), "soon", None, 2**62]
    config = partitioner("Hourly") | {"timestamp.extractor": "RecordField", "timestamp.field": "at"}
    files, rejected = written(world, config, [{"at": at} for at in times])
    assert (folders(files), rejected) == (["year=2026/month=01/day=31/hour=12"], [3, 4, 5])


@pytest.mark.parametrize(
    ("config", "wait_ms"),
    [
        ({}, 599_000),
        ({"rotate.schedule.interval.ms": HOUR_MS}, HOUR_MS - 1000),
        ({"rotate.interval.ms": HOUR_MS}, HOUR_MS),
    ],
)
def test_the_clock_writes_a_quiet_topic(world, config, wait_ms):
    world.now_ms += 1000
    with world.driver(config) as driver:
        driver.put(numbered(0, 1))
        for passed_ms, expected in ((wait_ms - 1, {}), (1, {PLACE: 1})):
            world.now_ms += passed_ms
            driver.tick()
            assert (driver.commit_requested, driver.flush()) == (bool(expected), expected)
    assert world.numbers() == [0]


def test_records_that_span_the_interval_end_a_file(world):
    with world.driver({"flush.size": 99, "rotate.interval.ms": 4, "timestamp.extractor": "Record"}) as driver:
        driver.put(numbered(0, 9))
        driver.flush()
    assert [len(lines) for lines in world.lines().values()] == [4, 4]


def test_all_partitions_share_one_budget_and_the_largest_goes_first(world):
    with world.driver({"flush.size": 99, "buffer.memory": 100_000}) as driver:
        for partition, size in enumerate((20_000, 50_000, 20_000, 20_000)):
            driver.send("orders", ["x" * size], partition=partition)
        assert driver.flush() == {("orders", 1): 1}


def test_a_tombstone_fails_the_task_or_is_ignored(world):
    with world.driver() as driver, pytest.raises(DataError, match=r"behavior\.on\.null\.values"):
        driver.send("orders", [None])
    assert written(world, {"behavior.on.null.values": "ignore"}, [None]) == ({}, [])


def test_bytes_may_have_another_extension_and_separator(world):
    config = {"format.bytearray.extension": ".txt", "format.bytearray.separator": "|"}
    files, _ = written(world, config | {"format.class": format_class("ByteArray")}, [b"a", b"b"])
    assert files == {"orders/partition=0/orders+0+0000000000.txt": b"a|b|"}


def test_an_avro_file_keeps_a_union_whose_branches_have_full_names(world):
    branches = {"long": Schema("int64", optional=True), "shop.Address": ADDRESS.replace(optional=True)}
    schema = Schema.struct({"to": Schema.struct(branches, name="io.confluent.connect.avro.Union")})
    values = [{"to": {"long": 5, "shop.Address": None}}, {"to": {"long": None, "shop.Address": ORDER["home"]}}]
    [data] = written(world, {"format.class": format_class("Avro")}, values, value_schema=schema)[0].values()
    assert list(fastavro.reader(io.BytesIO(data))) == [{"to": 5}, {"to": ORDER["home"]}]


@pytest.mark.parametrize("name", ["Json", "Avro", "Parquet"])
def test_keys_and_headers_get_files_whose_rows_match_the_values(world, name):
    import pyarrow.parquet

    config = {"store.kafka.keys": True, "store.kafka.headers": True, "flush.size": 4}
    config |= dict.fromkeys(("keys.format.class", "headers.format.class"), format_class(name))
    rows = [(0, 0), (None, 1), ("no number", 2), (3, "no number"), (4, 4)]
    typed = {"key_schema": Schema("int32"), "value_schema": Schema("int32"), "headers": [Header("h", "x")]}
    with world.driver(config, tolerant=True) as driver:
        driver.put(SinkRecord("orders", value, key, offset=at, **typed) for at, (key, value) in enumerate(rows))
        world.now_ms += HOUR_MS
        driver.tick()
        driver.flush()
        assert sorted(record.offset for record, _ in driver.reported) == [1, 2, 3]
    read = {
        "Json": lambda data: [json.loads(line) for line in data.splitlines()],
        "Avro": lambda data: list(fastavro.reader(io.BytesIO(data))),
        "Parquet": lambda data: pyarrow.parquet.ParquetFile(io.BytesIO(data)).read().column(0).to_pylist(),
    }[name]
    found = {
        part: [row for path, data in world.files().items() if f".{part}." in path for row in read(data)]
        for part in ("keys", "headers")
    }
    assert found == {"keys": [0, 4], "headers": [[{"key": "h", "value": "x"}]] * 2}
    assert b"".join(data for path, data in world.files().items() if path.count(".") == 1) == b"0\n4\n"


def test_uploads_and_copies_ask_for_encryption():
    asked = []

    class Store(BaseHTTPRequestHandler):
        def do_PUT(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if self.command == "PUT":
                asked.append([self.headers[f"x-amz-server-side-encryption{end}"] for end in ("", "-aws-kms-key-id")])
            self.send_response(200)
            for header in ("ETag", "1"), ("Content-Length", "0"), ("Last-Modified", "Sat, 31 Jan 2026 12:00:00 GMT"):
                self.send_header(*header)
            self.end_headers()

        do_HEAD = do_PUT

    with HTTPServer(("127.0.0.1", 0), Store) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        own = {"store.url": f"http://127.0.0.1:{server.server_port}", "flush.size": "1"}
        sink = S3Sink(S3Settings.parse(CONFIG | own | {"s3.ssea.name": "aws:kms", "s3.sse.kms.key.id": "ours"}))
        try:
            sink.open_bucket().put("a", b"x")
            sink.open_bucket().copy("a", "b")
        finally:
            server.shutdown()
            thread.join()
    assert asked == [["aws:kms", "ours"]] * 2


@pytest.mark.parametrize(
    ("lends", "trusted", "refused"), [("false", False, ["aws.access.key.id"]), ("true", False, []), ("false", True, [])]
)
def test_only_the_operator_can_lend_the_workers_role(lends, trusted, refused):
    """Reading a configuration asks no store."""
    config = {name: str(value) for name, value in CONFIG.items() if not name.startswith("aws.")}
    config |= {"connector.class": "S3SinkConnector", "topics": "orders"}
    config |= {"s3.credentials.provider.class": "com.amazonaws.auth.DefaultAWSCredentialsProviderChain"}
    worker = WorkerSettings.parse({"bootstrap.servers": "127.0.0.1:9", "barnabas.connect.lend.cloud.login": lends})
    assert [each.name for each in Reading(config, worker, Plugins(), EVERYWHERE, trusted=trusted).problems] == refused


@pytest.mark.parametrize(
    ("config", "setting"),
    [
        ({"s3.region": "a.example/"}, "s3.region"),
        ({"s3.sse.kms.key.id": "ours"}, "s3.sse.kms.key.id"),
        ({"format.bytearray.extension": "/../a"}, "format.bytearray.extension"),
        ({"store.url": "ftp:///tmp"}, "store.url"),
        ({"s3.bucket.name": "a b"}, "s3.bucket.name"),
        ({"topics.dir": "../x"}, "topics.dir"),
        ({"timezone": "../zone"}, "timezone"),
        ({"s3.acl.canned": "private"}, "s3.acl.canned"),
        ({"schema.compatibility": "FORWARD"}, "schema.compatibility"),
        ({"format.class": format_class("Avro"), "s3.compression.type": "gzip"}, "s3.compression.type"),
        (partitioner("Field"), "partition.field.name"),
        (partitioner("TimeBased"), "partition.duration.ms"),
        (QUARTERS | {"path.format": "year=YYYY"}, "path.format"),
        (QUARTERS | {"path.format": "MMMM", "locale": "de"}, "locale"),
    ],
)
def test_a_wrong_setting_is_refused_by_name(config, setting):
    with pytest.raises(SettingError) as caught:
        S3Settings.parse({name: str(value) for name, value in (CONFIG | config).items()})
    assert caught.value.name == setting


@pytest.mark.parametrize(("compatibility", "counts"), [("NONE", [2, 1, 1]), ("BACKWARD", [1, 2, 1])])
def test_older_records_can_be_written_in_the_newest_schema(compatibility, counts):
    old = Schema.struct({"n": Schema("int32")})
    new = Schema.struct({"n": Schema("int64"), "tag": Schema("string", default="none")})
    other = Schema.struct({"text": Schema("string")})
    world = World()
    config = {"format.class": format_class("Avro"), "flush.size": 4, "schema.compatibility": compatibility}
    with world.driver(config) as driver:
        for schema, value in (old, {"n": 0}), (new, {"n": 1, "tag": "a"}), (old, {"n": 2}), (other, {"text": "b"}):
            driver.send("orders", [value], value_schema=schema)
        driver.flush()
    files = [list(fastavro.reader(io.BytesIO(data))) for data in world.files().values()]
    assert list(map(len, files)) == counts
    assert files[1][1:] == ([] if compatibility == "NONE" else [{"n": 2, "tag": "none"}])


@pytest.mark.parametrize("format", ["Json", "Avro"])
def test_a_null_that_the_converter_has_kept_does_not_become_the_default(world, format):
    schema = Schema.struct({"n": Schema("int64", optional=True, default=5)})
    files, _ = written(world, {"format.class": format_class(format)}, [{"n": None}], value_schema=schema)
    [data] = files.values()
    assert (json.loads(data) if format == "Json" else next(fastavro.reader(io.BytesIO(data)))) == {"n": None}
