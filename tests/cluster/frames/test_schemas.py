"""Records that other programs have written with schemas, and the round trip of a frame."""

import json
from base64 import b64encode
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from io import BytesIO

import duckdb
import fastavro
import pandas
import polars
import pyarrow as pa
import pytest

from barnabas.client import ConfigurationError, NoRegistryAvailable, SerializationError
from barnabas.client.blocking import Producer
from barnabas.client.schemas import Schema, SchemaRegistry
from barnabas.client.schemas.serializers import SchemaSerializer
from barnabas.connect.changes.headers import COLUMNS, Form, SourceColumn
from barnabas.frames import BadRecord, scan, write

pytestmark = pytest.mark.cluster
NOON = datetime(2026, 1, 31, 12, 0, 0, 123456, tzinfo=UTC)
EXACT = pa.table(
    {
        "bool": [True, None, False],
        **{
            f"int{bits}": pa.array([-(2 ** (bits - 1)), None, 2 ** (bits - 1) - 1], f"int{bits}")
            for bits in (8, 16, 32, 64)
        },
        "float32": pa.array([0.1, None, float("inf")], pa.float32()),
        "float64": [0.1, None, -1e300],
        "string": ["", None, "\0ü😀"],
        "binary": [b"", None, b"\0\xff"],
        "decimal": pa.array([Decimal("-0.01"), None, Decimal("9" * 36 + ".99")], pa.decimal128(38, 2)),
        "price": pa.array([Decimal("0"), None, Decimal("12.5")], pa.decimal128(5, 1)),
        "date": [date.min, None, date.max],
        "time_ms": pa.array([0, None, 86_399_999], pa.time32("ms")),
        **{f"time_{unit}": pa.array([0, None, 86_399_999_999], pa.time64(unit)) for unit in ("us", "ns")},
        **{f"at_{unit}": pa.array([-1, None, 2**40 + 1], pa.timestamp(unit, "UTC")) for unit in ("ms", "us", "ns")},
        **{f"local_{unit}": pa.array([-1, None, 2**40 + 1], pa.timestamp(unit)) for unit in ("ms", "us", "ns")},
        **{f"took_{unit}": pa.array([-1, None, 2**40 + 1], pa.duration(unit)) for unit in ("us", "ns")},
        "list": [[], None, [date(2026, 1, 1), None]],
        "struct": [{"a": None, "b": [{"c": NOON}]}, None, {"a": 1, "b": None}],
        "map": pa.array([{}, None, {"a": Decimal("1.5"), "b": None}], pa.map_(pa.string(), pa.decimal128(3, 1))),
    }
)


@pytest.fixture
def registry(kafka):
    return SchemaRegistry(kafka.schema_registry)


def send(kafka, topic, *values, **columns):
    with Producer(kafka.bootstrap) as producer:
        producer.send_columns(topic, values, partition=0, **columns)


def avro(registry, topic, fields, *rows):
    """By fastavro, which shares no code with the reader."""
    schema = {"type": "record", "name": "Row", "fields": [{"name": name, "type": it} for name, it in fields.items()]}
    subject = f"{topic}-{hash(json.dumps(schema))}"
    id = registry.blocking.register(subject, Schema(json.dumps(schema)))
    for row in rows:
        fastavro.schemaless_writer(out := BytesIO(), fastavro.parse_schema(schema), row)
        yield b"\0" + id.to_bytes(4) + out.getvalue()


def values(kafka, topic, **options):
    table = scan(topic, kafka.bootstrap, registry=kafka.schema_registry, **options).to_arrow()
    return table.select([name for name in table.column_names if not name.startswith("_")])


def test_the_round_trip_is_exact(kafka, registry):
    assert write(EXACT, "exact", kafka.bootstrap, registry=registry) == 3
    assert write(EXACT.slice(1), "exact", kafka.bootstrap, registry=registry) == 2
    assert values(kafka, "exact").equals(pa.concat_tables([EXACT, EXACT.slice(1)]))
    assert registry.blocking.versions("exact-value") == [1]


@pytest.mark.parametrize("library", ["pandas", "polars", "duckdb"])
def test_frames_of_each_library_come_back(kafka, registry, library):
    table = EXACT.select(["bool", "int64", "float64", "string", "decimal", "date", "at_us", "list", "struct"])
    frame = {
        "pandas": lambda: table.to_pandas(types_mapper=pandas.ArrowDtype).iloc[[2, 0, 1]].sort_index(),
        "polars": lambda: polars.DataFrame(table).with_columns(polars.col("string").cast(polars.Categorical)),
        "duckdb": lambda: duckdb.from_arrow(table),
    }[library]()
    write(frame, library, kafka.bootstrap, registry=registry)
    assert values(kafka, library).equals(table)


def test_a_scan_is_copied_with_its_keys_times_headers_and_tombstones(kafka, topic):
    headers = [[("h", b"1")], []]
    send(kafka, topic, b'{"n":1,"m":{"a":[1.5]}}', None, keys=[b"\xff", b"a"], timestamps=[5, 6], headers=headers)
    write(scan(topic, kafka.bootstrap), "copy", kafka.bootstrap)
    copied, original = ([(r.key, r.value, r.timestamp, r.headers) for r in kafka.records(it)] for it in ("copy", topic))
    assert copied == original


def test_keys_and_json(kafka):
    frame = pandas.DataFrame({"id": [1, 2], "shop": ["a", "b"], "at": [NOON, None], "price": [Decimal("1.10"), None]})
    write(frame.assign(ratio=[float("inf"), float("nan")]), "plain", kafka.bootstrap, key="id")
    write(frame[frame.id == 2], "plain", kafka.bootstrap, key=["shop", "id"])
    assert [(each.key, each.value) for each in kafka.records("plain")] == [
        (b"1", b'{"id":1,"shop":"a","at":"2026-01-31T12:00:00.123456Z","price":1.10,"ratio":"Infinity"}'),
        (b"2", b'{"id":2,"shop":"b","at":null,"price":null,"ratio":null}'),
        (b'{"shop":"b","id":2}', b'{"id":2,"shop":"b","at":null,"price":null}'),
    ]


@pytest.mark.parametrize(
    ("format", "key"),
    [
        ("auto", b"7"),
        ("json", b"7"),
        ("int32", b"\0\0\0\7"),
        ("int64", (7).to_bytes(8)),
        ("float64", b"@\x1c" + bytes(6)),
    ],
)
def test_numbers_as_keys(kafka, registry, topic, format, key):
    write(
        pandas.DataFrame({"id": [7], "n": [1]}), topic, kafka.bootstrap, key="id", key_format=format, registry=registry
    )
    floats = pandas.DataFrame({"id": [7, None], "n": [2, None]}).dropna()
    write(floats, topic, kafka.bootstrap, key="id", key_format=format, registry=registry)
    assert [each.key for each in kafka.records(topic)] == [key, key]
    table = scan(
        topic, kafka.bootstrap, key_format=format, registry=registry, columns=["_key", "n"], latest_per_key=True
    )
    assert table.to_arrow().to_pylist() == [{"_key": "7" if format == "auto" else 7, "n": 2}]


def test_a_row_may_have_null_but_no_value_where_its_avro_record_has_no_field(kafka, registry, topic):
    def record(name, field, type):
        return {"type": "record", "name": name, "fields": [{"name": field, "type": type}]}

    schema = record("Order", "paid", [record("Card", "number", "long"), record("Cash", "coins", "long")])
    registry.blocking.register(f"{topic}-value", Schema(json.dumps(schema)))
    frame = pa.table({"paid": [{"number": 7}, {"coins": 3}], "empty": pa.nulls(2, pa.int64())})
    write(frame, topic, kafka.bootstrap, registry=registry)
    assert sorted(value[5:] for value in kafka.values(topic)) == [b"\0\x0e", b"\2\6"]
    with pytest.raises(SerializationError, match=r"paid\.cions"):
        write(pa.table({"paid": [{"number": 7, "cions": 3}]}), topic, kafka.bootstrap, registry=registry)


@pytest.mark.parametrize("format", ["avro", "json", "string", "int64"])
@pytest.mark.parametrize("is_session", [False, True])
def test_keys_with_windows(kafka, registry, topic, format, is_session):
    id = registry.blocking.register(f"{topic}-key", Schema('"string"'))
    key = {"avro": b"\0" + id.to_bytes(4) + b"\6tea", "json": b'"tea"', "string": b"tea", "int64": (5).to_bytes(8)}[
        format
    ]
    start = NOON.replace(microsecond=0)
    bounds = (
        {"window_end": start + timedelta(seconds=1), "window_start": start} if is_session else {"window_start": start}
    )
    tail = b"".join(int(each.timestamp() * 1000).to_bytes(8) for each in bounds.values())
    send(kafka, topic, b"{}", b"{}", keys=[key + tail, None])
    found = scan(topic, kafka.bootstrap, registry=registry, key_format="int64" if format == "int64" else "auto")
    assert found.to_arrow()["_key"].to_pylist() == [{"key": 5 if format == "int64" else "tea", **bounds}, None]


def test_a_named_index_is_written(kafka):
    write(pandas.DataFrame({"id": [101, 102], "n": [1, 2]}).set_index("id"), "indexed", kafka.bootstrap, key="id")
    assert kafka.values("indexed") == [b'{"id":101,"n":1}', b'{"id":102,"n":2}']


def test_an_unnamed_index_is_written_unless_it_numbers_the_rows(kafka):
    frame = pandas.DataFrame({"n": [5, 7]}, index=pandas.date_range("2026-03-01", periods=2))
    for each in frame, frame.set_axis(["a", "b"]), frame.set_axis([8, 3]), frame.set_index("n", drop=False):
        write(each.head(1), "unnamed", kafka.bootstrap)
    assert kafka.values("unnamed") == [
        b'{"index":"2026-03-01T00:00:00","n":5}',
        b'{"index":"a","n":5}',
        b'{"n":5}',
        b'{"n":5}',
    ]
    with pytest.raises(ConfigurationError, match="index and a column with the name 'n'"):
        write(frame.groupby("n").agg({"n": "count"}), "unnamed", kafka.bootstrap)


def test_an_extension_type_keeps_its_value_or_is_refused(kafka, registry):
    months = pandas.PeriodIndex(["2026-03", None], freq="M")
    frame = pandas.DataFrame({"month": months, "kind": pandas.Categorical(months)}, index=months.asfreq("Y"))
    write(frame, "months", kafka.bootstrap)
    write(pa.table({"on": pa.array([1], pa.int8()).view(pa.bool8())}), "months", kafka.bootstrap)
    assert kafka.values("months") == [
        b'{"index":"2026","month":"2026-03","kind":"2026-03"}',
        b'{"index":null,"month":null,"kind":null}',
        b'{"on":true}',
    ]
    write(frame, "avro-months", kafka.bootstrap, registry=registry)
    assert scan("avro-months", kafka.bootstrap, registry=registry).to_arrow()["month"].to_pylist() == ["2026-03", None]
    unknown = pa.field("cents", pa.int64(), metadata={"ARROW:extension:name": "shop.money"})
    for other, text in (
        (duckdb.sql("SELECT {'n': [1::BIGNUM]} AS big"), r"'big\.n'.*opaque"),
        (pa.table([[1]], pa.schema([unknown])), r"'cents'.*shop\.money"),
    ):
        with pytest.raises(ConfigurationError, match=text):
            write(other, "months", kafka.bootstrap)


@pytest.mark.parametrize(
    ("value", "format"),
    [
        (b"first line", "auto"),
        (b"\xff\0", "auto"),
        (b"[1,2]", "auto"),
        (b'{"value":"a field"}', "auto"),
        (b'{ "n": 1 }', "bytes"),
        (b"\0\0\0\7", "int32"),
    ],
)
def test_a_copy_of_a_scan_has_the_same_values(kafka, topic, value, format):
    send(kafka, topic, value, None, keys=[b"a", b"a"])
    write(scan(topic, kafka.bootstrap, value_format=format), f"{topic}-copy", kafka.bootstrap)
    assert kafka.values(f"{topic}-copy") == [value, None]


def test_text_that_was_scanned_is_not_wrapped_or_quoted_silently(kafka, topic, caplog):
    send(kafka, topic, b'"quoted"')
    with pytest.raises(ConfigurationError, match='value_format="bytes"'):
        write(scan(topic, kafka.bootstrap), f"{topic}-copy", kafka.bootstrap)
    frame = scan(topic, kafka.bootstrap).to_pandas()
    for format in "string", "json":
        write(frame, f"{topic}-copy", kafka.bootstrap, value_format=format)
    assert "value_format" not in caplog.text
    write(frame, f"{topic}-copy", kafka.bootstrap)
    assert 'value_format="string"' in caplog.text
    assert kafka.values(f"{topic}-copy") == [b"quoted", b'{"value":"quoted"}', b'{"value":"quoted"}']
    with pytest.raises(ConfigurationError, match="one column"):
        write(frame.assign(n=1), f"{topic}-copy", kafka.bootstrap, value_format="string")


def test_write_keeps_to_the_topics_schema(kafka, registry, topic):
    at = {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}}
    schema = {"type": "record", "name": "Order", "fields": [at, {"name": "unit", "type": "string", "default": "kg"}]}
    registry.blocking.register(f"{topic}-value", Schema(json.dumps(schema)))
    assert values(kafka, topic).column_names == ["at", "unit"]
    whole = NOON.replace(microsecond=0)
    for frame, words in (({"at": [NOON]}, "would lose data"), ({"at": [whole], "more": [1]}, "no field 'more'")):
        with pytest.raises(SerializationError, match=f"{words}.*no row is written"):
            write(pa.table(frame), topic, kafka.bootstrap, registry=registry)
    write(pa.table({"at": [whole]}), topic, kafka.bootstrap, registry=registry)
    assert values(kafka, topic).to_pylist() == [{"at": whole, "unit": "kg"}]
    with pytest.raises(ConfigurationError, match="rename the column 'order id'"):
        write(pa.table({"order id": [1]}), "names", kafka.bootstrap, registry=registry)


def test_a_transaction_writes_all_rows_or_none(kafka, registry):
    frame = pa.concat_tables(pa.table({"n": pa.array([n], pa.uint64())}) for n in (1, 2**63))
    with pytest.raises(SerializationError, match="no row is written"):
        write(frame, "atomic", kafka.bootstrap, registry=registry, transactional_id="frames")
    assert len(values(kafka, "atomic")) == 0
    with pytest.raises(SerializationError, match="the first 1 rows are written"):
        write(frame, "atomic", kafka.bootstrap, registry=registry)


def test_versions_of_a_schema_and_plain_json_share_their_columns(kafka, registry, topic):
    money = {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 1}
    first = avro(
        registry, topic, {"n": "int", "old": "string", "cost": money}, {"n": 1, "old": "a", "cost": Decimal("1.5")}
    )
    fields = {"n": "long", "cost": money | {"scale": 3}, "either": ["null", "int", "string"]}
    second = avro(registry, topic, fields, {"n": 2**40, "cost": Decimal("0.125"), "either": "b"})
    send(kafka, topic, *first, b'{"n": 2}', None, *second)
    empty = dict.fromkeys(["n", "old", "cost", "either"])
    assert values(kafka, topic).to_pylist() == [
        empty | {"n": 1, "old": "a", "cost": Decimal("1.5")},
        empty | {"n": 2},
        empty,
        empty | {"n": 2**40, "cost": Decimal("0.125"), "either": {"int": None, "string": "b"}},
    ]


def test_a_type_that_contains_itself_is_json(kafka, registry, topic):
    send(kafka, topic, *avro(registry, topic, {"n": "int", "next": ["null", "Row"]}, {"n": 1, "next": {"n": 2}}))
    assert values(kafka, topic).to_pylist() == [{"n": 1, "next": '{"n":2,"next":null}'}]


def test_the_registry_is_needed_and_its_outage_is_no_records_fault(kafka, registry, topic):
    send(kafka, topic, *avro(registry, topic, {"n": "int"}, {"n": 1}, {"n": 2}), b"\0\0\0\xff\xff")
    with pytest.raises(ConfigurationError, match="pass registry=URL"):
        scan(topic, kafka.bootstrap)
    with pytest.raises(BadRecord, match=r"offset 2: .*the registry has no schema 65535"):
        values(kafka, topic)
    with pytest.raises(NoRegistryAvailable):
        scan(
            topic,
            kafka.bootstrap,
            registry=SchemaRegistry("http://127.0.0.1:1", request_timeout=0.2),
            skip_bad_records=True,
        )


CAPTURED = {
    "day": ("int32", "io.debezium.time.Date", 20484, date(2026, 1, 31)),
    "local": ("int64", "io.debezium.time.MicroTimestamp", 1769860800123456, NOON.replace(tzinfo=None)),
    "at": ("string", "io.debezium.time.ZonedTimestamp", "2026-01-31T13:00:00.123456+01:00", NOON),
    "clock": ("int64", "io.debezium.time.MicroTime", 43_200_000_001, time(12, 0, 0, 1)),
    "took": ("int64", "io.debezium.time.MicroDuration", -5, timedelta(microseconds=-5)),
    "price": ("bytes", "org.apache.kafka.connect.data.Decimal", b"\xd7\x6d\xf8", Decimal("-26588.24")),
    "forever": ("string", "io.debezium.time.ZonedTimestamp", "infinity", "infinity"),
}
SCALE = {"scale": "2"}


@pytest.mark.parametrize("way", ["avro", "json schema", "envelope", "header", "header of an event"])
def test_captured_dates_are_dates(kafka, registry, topic, way):
    row = {name: stored for name, (_, _, stored, _) in CAPTURED.items()}
    plain = row | {"price": b64encode(row["price"]).decode()}
    headers = []
    if way == "avro":
        types = {"int32": "int", "int64": "long"}
        fields = {
            name: {"type": types.get(type, type), "connect.name": logical, "connect.parameters": SCALE}
            for name, (type, logical, _, _) in CAPTURED.items()
        }
        (data,) = avro(registry, topic, fields, row)
    elif way == "json schema":
        properties = {
            name: {"type": "integer" if "int" in type else "string", "connect.type": type, "title": logical}
            | {"connect.parameters": SCALE}
            for name, (type, logical, _, _) in CAPTURED.items()
        }
        id = registry.blocking.register(topic, Schema(json.dumps({"type": "object", "properties": properties}), "JSON"))
        data = b"\0" + id.to_bytes(4) + json.dumps(plain).encode()
    elif way == "envelope":
        fields = [{"field": name, "type": it[0], "name": it[1], "parameters": SCALE} for name, it in CAPTURED.items()]
        data = json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": plain}).encode()
    else:
        columns = {name: SourceColumn("", Form(it[0], it[1], (*SCALE.items(),))) for name, it in CAPTURED.items()}
        headers = [(COLUMNS.key, COLUMNS.header(columns).value.encode())]
        data = json.dumps(plain if way == "header" else {"before": None, "after": plain, "op": "c"}).encode()
    send(kafka, topic, data, headers=[headers])
    (found,) = values(kafka, topic).to_pylist()
    assert found.get("after", found) == {name: meant for name, (_, _, _, meant) in CAPTURED.items()}


def test_json_schema_keeps_what_it_does_not_declare(kafka, registry, topic):
    properties = {"n": {"type": "number"}, "absent": {"type": "string"}, "free": {"type": "object"}}
    registry.blocking.register(
        f"{topic}-value", Schema(json.dumps({"type": "object", "properties": properties}), "JSON")
    )
    frame = pa.table({"n": [1], "absent": [None], "free": [{"a": 1}], "more": [True]})
    write(frame, topic, kafka.bootstrap, registry=registry)
    assert values(kafka, topic).to_pylist() == [{"n": 1.0, "absent": None, "free": [("a", 1)], "more": True}]


def test_protobuf(kafka, registry, topic):
    text = """syntax = "proto3";
        import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
        import "google/protobuf/struct.proto"; import "google/protobuf/duration.proto";
        message Order {
          enum State { NEW = 0; PAID = 1; }
          message Line { string sku = 1; Line part = 2; }
          uint64 id = 1; State state = 2; google.protobuf.Timestamp at = 3; google.protobuf.Int32Value count = 4;
          oneof pay { string card = 5; bool cash = 6; }
          repeated Line lines = 7; map<int32, google.protobuf.Timestamp> seen = 8;
          google.protobuf.Struct free = 9; google.protobuf.Duration took = 10;
        }"""
    at = "2026-01-31T12:00:00.123456Z"
    full = {"id": 2**64 - 1, "state": "PAID", "at": at, "count": 0, "cash": False, "seen": {"1": at}, "took": "1.5s"}
    full |= {"lines": [{"sku": "a", "part": {"sku": "b"}}], "free": {"x": "y"}}
    serializer = SchemaSerializer(registry, schema=Schema(text, "PROTOBUF"), json_values=True)
    with Producer(kafka.bootstrap, value_serializer=serializer) as producer:
        producer.send_columns(topic, [full, {}], partition=0)
    empty = dict.fromkeys(["at", "count", "card", "cash", "free", "took"]) | {"lines": [], "seen": []}
    assert values(kafka, topic).to_pylist() == [
        {"id": 2**64 - 1, "state": "PAID", "at": NOON, "count": 0, "card": None, "cash": False, "seen": [(1, NOON)]}
        | {"lines": [{"sku": "a", "part": '{"sku":"b"}'}], "free": '{"x":"y"}', "took": timedelta(seconds=1.5)},
        {"id": 0, "state": "NEW", **empty},
    ]
    write(pa.table({"id": [7], "at": [NOON]}), topic, kafka.bootstrap, registry=registry)
    assert {"id": 7, "state": "NEW", **empty, "at": NOON} in values(kafka, topic).to_pylist()
