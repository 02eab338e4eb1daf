"""Values that converters and serializers must keep or refuse, and what earlier releases have stored."""

import json
from datetime import UTC, datetime, time
from decimal import Decimal

import pytest
import trio

from barnabas.client.errors import ConfigurationError, SerializationError
from barnabas.client.schemas.formats import format_of, written_with
from barnabas.client.schemas.framing import prefix
from barnabas.connect import DataError, Schema
from barnabas.connect.api import SettingError
from barnabas.connect.data import DECIMAL, TIMESTAMP, SinkRecord
from barnabas.connect.data.logical import logical_type
from barnabas.operations.records.editing import for_editing
from barnabas.operations.records.samples.sample import sample_of
from barnabas.operations.records.writer_schemas import WriterSchemas
from barnabas.schemas.times import Infinity
from barnabas.sql import types
from barnabas.sql.types import Field
from tests.support.connect.samples import INT32, STRING, plugin
from tests.support.logs import capture_logs
from tests.unit.schemas.parties import CONVERTERS, LATEST, Parties
from tests.unit.sql.formats.topics import record

PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}
TEXT = STRING.replace(optional=True)
DAY = Schema("int32", name="io.debezium.time.Date", version=1, optional=True)
MICROS = Schema("int64", name="io.debezium.time.MicroTimestamp", version=1)
NUMBER = Schema.struct({"scale": INT32, "value": Schema("bytes")}, name="io.debezium.data.VariableScaleDecimal")
DEFAULTS = Schema.struct({"a": TEXT.replace(default="x"), "b": STRING.replace(default="y")})


@pytest.fixture
def logs():
    with capture_logs() as entries:
        yield entries


def copied(all, fields, value, config=None):
    converter = all.converter(config)
    return converter.decode(all.name, converter.encode(all.name, Schema.struct(fields), value))


def test_a_bare_decimal_means_the_same_to_all(url):
    all = Parties(url, "AVRO", PRICE)
    (write, read), (as_java, connect_reads), (write_plain, read_plain) = (
        all.client(),
        all.connect({"bare.bytes": "plain"}),
        all.client(bare_bytes="plain"),
    )
    for price in map(Decimal, ("0.00", "6.00", "-1.29", "19.90", "2627.44")):
        assert connect_reads(write_plain(price)) == read_plain(as_java(price)) == price
        assert write(price) == write_plain(price) == as_java(price) == all.connect()[0](price)
    assert read(as_java(Decimal("19.90"))) == Decimal("19.90")


def test_connect_does_not_guess_at_another_programs_bare_decimal(url):
    all = Parties(url, "AVRO", PRICE)
    stored, (write, read) = prefix(all.id) + b"\x04\x02\x58", all.connect({"bare.bytes": "with_length"})
    assert (read(stored), write(Decimal(6))) == (6, stored)
    write, read = all.connect()
    assert read(write(Decimal(20))) == 20
    with pytest.raises(DataError, match=r"bare\.bytes"):
        read(stored)


def test_connect_reads_its_own_bare_decimals(url, logs):
    all = Parties(url, "AVRO")
    converter = all.converter()
    assert converter.decode(all.name, converter.encode(all.name, Schema.decimal(2), Decimal(6)))[1] == 6
    assert "bare.bytes" in str(logs)


def test_the_console_shows_both_readings_of_a_bare_decimal(url):
    all = Parties(url, "AVRO", PRICE)
    shown = trio.run(WriterSchemas(all.topic.registry).find, (all.id, "")).decode
    assert shown(b"\2\x58") == {"plain": "6.00", "with_length": "0.88"}
    assert shown(b"\7") == "0.07"


def test_the_console_edits_a_bare_decimal_as_plain_so_that_its_bytes_stay(url):
    all = Parties(url, "AVRO", PRICE)
    written = trio.run(written_with, all.topic.registry, all.id)
    text, _ = trio.run(for_editing, all.topic.registry, all.id, "", b"\2\x58")
    assert format_of(written).encode_json(json.loads(text)) == b"\2\x58"
    assert format_of(written).encode_json(sample_of(written, "", datetime.now(UTC)))


def test_a_class_is_written_as_a_plain_decimal_although_its_first_byte_could_be_a_length(url):
    all = Parties(url, "AVRO", PRICE)
    written = trio.run(written_with, all.topic.registry, all.id)
    assert format_of(written, Decimal).encode(Decimal(6)) == b"\2\x58"


@pytest.mark.parametrize("party", [Parties.client, Parties.streams])
def test_a_bare_decimal_with_its_length_is_read_on_request_and_never_misread(url, party):
    all = Parties(url, "AVRO", PRICE)
    stored = prefix(all.id) + b"\x04\x02\x58"
    write, read = party(all, bare_bytes="with_length")
    assert (read(stored), write(Decimal(6))) == (6, stored)
    with pytest.raises(ValueError, match="with_length"):
        party(all)[1](stored)
    with pytest.raises(ConfigurationError, match="bare_bytes"):
        party(all, bare_bytes="length")


def test_a_decimal_is_not_rounded_to_its_precision(url):
    all = Parties(url, "AVRO", record("R", price=PRICE | {"precision": 2}))
    assert all.client()[1](prefix(all.id) + b"\2\x7b") == {"price": Decimal("1.23")}
    with pytest.raises(DataError, match=r"price: .* 2 digits"):
        all.connect()[0]({"price": Decimal("1.00")})


def test_transforms_leave_a_null_alone():
    given = SinkRecord(topic="t", partition=0, offset=0, value={"a": None, "b": None}, value_schema=DEFAULTS)
    for name in "Flatten$Value", "ReplaceField$Value":
        assert plugin(name).apply(given).value == {"a": None, "b": "y"}
    assert plugin("ExtractField$Value", {"field": "a"}).apply(given).value is None


def test_a_mask_hides_the_default_too():
    given = SinkRecord(topic="t", partition=0, offset=0, value={"a": "x", "b": "y"}, value_schema=DEFAULTS)
    masked = plugin("MaskField$Value", {"fields": "a", "replacement": "*"}).apply(given)
    assert [each.default for each in masked.value_schema.fields.values()] == ["*", "y"]
    given.key, given.key_schema = given.value, DEFAULTS
    assert plugin("MaskField$Key", {"fields": "a"}).apply(given).key_schema.fields["a"].default == ""


def test_a_stored_mask_that_kept_its_defaults_stops_and_does_not_change_its_keys():
    with pytest.raises(SettingError, match=r"mask\.defaults"):
        plugin("MaskField$Key", {"fields": "a", "mask.defaults": "false"})


def test_protobuf_has_no_fields_for_nulls_unasked(url, logs):
    all, fields = Parties(url, "PROTOBUF"), {"a": Schema.array(TEXT, optional=True)}
    assert "nulls" not in all.converter().describe(Schema.struct(fields))
    with pytest.raises(DataError, match=r"a\b.*connect\.meta\.data=true"):
        copied(all, fields, {"a": [None]})
    copied(all, fields, {"a": None})
    assert [each["field"] for each in logs if "field" in each] == ["a"]


def test_a_key_gets_no_second_spelling_unasked(url):
    all = Parties(url, "JSON", {"type": "object", "properties": {"a": {"type": "integer"}}})
    written = trio.run(written_with, all.topic.registry, all.id)

    def key(config):
        converter = all.converter(config)
        return type(converter)(converter.settings, is_key=True).codec(written).encode({})

    assert (key({"key.nulls": "keep"}), key({"key.nulls": "omit"})) == (b'{"a":null}', b"{}")
    with pytest.raises(DataError, match=r"a: .*key\.nulls"):
        key({})


@pytest.mark.parametrize("language", ["AVRO", "JSON"])
def test_a_null_takes_the_default_only_if_it_must_or_on_request(url, language):
    all, nulls = Parties(url, language), {"a": None, "b": None}
    assert copied(all, DEFAULTS.fields, nulls)[1] == {"a": None, "b": "y"}
    assert copied(all, DEFAULTS.fields, {})[1] == {"a": "x", "b": "y"}
    assert copied(all, DEFAULTS.fields, nulls, {"ignore.default.for.nullables": False})[1] == {"a": "x", "b": "y"}


@pytest.mark.parametrize("language", CONVERTERS)
def test_debeziums_types_keep_their_names_and_their_units(url, language):
    enum = Schema("string", name="io.debezium.data.Enum", parameters={"allowed": 'é,"\\\n'})
    fields = {"day": DAY, "at": MICROS, "number": NUMBER, "enum": enum}
    value = {"day": 2, "at": 7000, "number": {"scale": 1, "value": b"\1"}, "enum": "é"}
    all = Parties(url, language)
    schema, found = copied(all, fields, value)
    assert found == value
    for name, field in schema.fields.items():
        assert (logical_type(field), field.parameters) == (logical_type(fields[name]), fields[name].parameters)
    read = all.sql([Field("DAY", types.TIMESTAMP), Field("AT", types.TIMESTAMP)])[1]
    assert read(all.converter().encode(all.name, Schema.struct(fields), value)) == (2 * 86_400_000, 7)


@pytest.mark.parametrize("language", CONVERTERS)
def test_arrays_and_maps_keep_their_nulls(url, language):
    all = Parties(url, language)
    fields = {"a": Schema.array(TEXT, optional=True), "m": Schema.map(STRING, DAY, optional=True)}
    converter = all.converter({"connect.meta.data": True} if language == "PROTOBUF" else {})
    for row in (None, None), ([], {}), (["", None], {"z": None, "b": 0}):
        data = converter.encode(all.name, Schema.struct(fields), dict(zip(fields, row, strict=True)))
        assert tuple(all.connect()[1](data).values()) == all.sql()[1](data) == row
    assert all.connect()[1](all.sql()[0]((None, {}))) == {"a": None, "m": {}}


@pytest.mark.parametrize("language", CONVERTERS)
def test_columns_come_and_go_and_widen(url, language):
    all = Parties(url, language)
    columns = {"id": (INT32, 1), "number": (NUMBER, {"scale": 1, "value": b"\1"}), "day": (DAY, 2), "note": (TEXT, "a")}
    columns["ID"] = Schema("int64"), 2**40
    for names in "id number day", "id number day note", "id note", "id note", "ID note", "ID note day":
        fields, row = ({name.lower(): columns[name][part] for name in names.split()} for part in (0, 1))
        after = Schema.struct(fields, name="t.Value", optional=True)
        assert copied(all, {"after": after}, {"after": row})[1] == {"after": row}
    assert len(all.topic.registry.blocking.versions(f"{all.name}-value")) == 5


@pytest.mark.parametrize(
    ("language", "stored"),
    [
        ("PROTOBUF", 'syntax = "proto3";\nmessage ConnectDefault1 {\n  int64 at = 1;\n}\n'),
        (
            "JSON",
            '{"type":"object","properties":{"at":{"type":"integer","connect.type":"int64",'
            '"title":"io.debezium.time.MicroTimestamp","connect.version":1,"connect.index":0}}}',
        ),
    ],
)
def test_a_subject_keeps_the_schema_of_an_earlier_release(url, language, stored):
    all = Parties(url, language, stored)
    assert all.converter().encode(all.name, Schema.struct({"at": MICROS}), {"at": 1})[:5] == prefix(all.id)


def test_a_stream_keeps_the_columns_that_an_earlier_release_gave_it(url):
    hundreds = {"type": "bytes", "connect.name": DECIMAL, "connect.parameters": {"scale": "-2"}}
    all = Parties(url, "AVRO", record("R", at={"type": "long", "connect.name": TIMESTAMP}, n=hundreds))
    write, read = all.sql([Field("AT", types.BIGINT), Field("N", types.BYTES)])
    data = prefix(all.id) + b"\2\2\x0c"
    assert (write((1, b"\x0c")), read(data)) == (data, (1, b"\x0c"))


@pytest.mark.parametrize(
    ("schema", "value"),
    [(Schema.timestamp(), datetime(2025, 1, 1, 0, 0, 0, 1, UTC)), (Schema.time(), time(0, 0, 0, 1))],
)
def test_microseconds_are_not_cut_to_fit_kafkas_types(url, schema, value):
    all = Parties(url, "AVRO")
    for converter in all.converter(), plugin("JsonConverter"):
        with pytest.raises(DataError, match=r"at: .*TimestampConverter"):
            converter.encode(all.name, Schema.struct({"at": schema}), {"at": value})
    assert plugin("StringConverter").encode("t", schema, value).endswith(b".000001Z")
    cure = plugin("TimestampConverter$Value", {"target.type": schema.name.rpartition(".")[2]})
    cut = cure.apply(SinkRecord(topic="t", partition=0, offset=0, value=value, value_schema=schema))
    assert cut.value == value.replace(microsecond=0)


def test_protobufs_nanoseconds_are_cut_only_on_request(url):
    text = (
        'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp at = 1; }'
    )
    all = Parties(url, "PROTOBUF", text)
    data = all.client()[0]({"at": "1970-01-01T00:00:00.123456789Z"})
    with pytest.raises(DataError, match=r"at: .*time\.precision"):
        all.connect()[1](data)
    for precision, kept in ("microseconds", 123_456), ("milliseconds", 123_000):
        assert all.converter({"time.precision": precision}).decode(all.name, data)[1]["at"].microsecond == kept


def test_debeziums_overflowed_dates_keep_their_sign():
    days = (-2147472692, -2147472691, -622191234, -625821272)
    assert list(map(logical_type(DAY).meaning, days)) == [Infinity.POSITIVE, Infinity.NEGATIVE] * 2


def test_an_undeclared_property_is_kept_or_refused(url):
    item = {"type": "object", "properties": {"a": {"type": "integer"}}}
    row = {"type": "object", "properties": {"all": {"type": "array", "items": item}}}
    for schema, kept in ({"allOf": [row]}, {"a": 1, "b": 2}), (row, {"a": 1}):
        all = Parties(url, "JSON", schema)
        read, data = all.connect({"undeclared.properties": "drop"})[1], prefix(all.id) + b'{"all":[{"a":1,"b":2}]}'
        assert read(data) == read(data) == {"all": [kept]}
        assert read(all.connect()[0]({"all": [kept]})) == {"all": [kept]}
    with pytest.raises(DataError, match=r"lacks the property all\.b"):
        all.connect()[1](data)


def test_an_unsigned_number_turns_negative_only_on_request(url):
    all = Parties(url, "PROTOBUF", 'syntax = "proto3"; message R { uint64 low = 1; uint64 high = 2; }')
    data = all.client()[0]({"low": 2**63 - 1, "high": 2**64 - 1})
    for (_, read), refusal in (all.connect(), r"high: .*uint64\.format"), (all.sql(), "HIGH: .*DECIMAL"):
        with pytest.raises((DataError, ValueError), match=refusal):
            read(data)
    for mode, high in ("decimal", 2**64 - 1), ("negative", -1):
        converter = all.converter(LATEST | {"uint64.format": mode})
        row = converter.decode(all.name, data)[1]
        assert (row["high"], converter.encode(all.name, None, row)) == (high, data)


def test_a_time_that_the_client_cuts_is_named(url, caplog):
    millis = {"type": "long", "logicalType": "timestamp-millis"}
    write, read = Parties(url, "AVRO", record("R", whole=millis, fine=["null", millis])).client()
    moment = datetime(2020, 1, 1, tzinfo=UTC)
    for micros in (0, 1, 2):
        assert read(write({"whole": moment, "fine": moment.replace(microsecond=micros)}))["fine"] == moment
    assert ["R.fine" in each for each in caplog.messages if "milliseconds" in each] == [True]


def test_constraints_under_all_of_hold(url):
    fields = {"n": {"type": "integer", "minimum": 1}, "b": {"type": "string", "connect.type": "bytes"}}
    write, _ = Parties(url, "JSON", {"allOf": [{"type": "object", "properties": fields}]}).connect()
    assert write({"b": b"a"})[5:] == b'{"b":"YQ=="}'
    for row in {"n": 0}, {"n": 0, "b": b"a"}:
        with pytest.raises(DataError, match="minimum"):
            write(row)


def test_an_absent_property_is_null_only_if_it_may_be(url):
    item = {"type": "object", "properties": {"a": {"type": "integer"}, "b": {"type": ["integer", "null"]}}}
    write, _ = Parties(url, "JSON", {"type": "array", "items": item}).connect()
    assert write([{}, {"a": 0, "b": 1}])[5:] == b'[{"b":null},{"a":0,"b":1}]'


def test_sql_names_what_it_changes_of_protobuf(url, logs):
    fields = "uint64 low = 1; uint64 high = 2; uint64 wide = 3; google.protobuf.Timestamp at = 4;"
    all = Parties(
        url, "PROTOBUF", f'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message R {{{fields}}}'
    )
    message = all.message_class()(low=2**63 - 1, high=1, wide=2**64 - 1, at={"nanos": 1_000_001})
    columns = {"LOW": types.BIGINT, "HIGH": types.BIGINT, "WIDE": types.DecimalType(20, 0), "AT": types.TIMESTAMP}
    _, read = all.sql([Field(*each) for each in columns.items()])
    assert read(prefix(all.id) + b"\0" + message.SerializeToString()) == (2**63 - 1, 1, 2**64 - 1, 1)
    assert [each["field"] for each in logs if "field" in each] == ["AT"]


def test_sql_names_a_column_whose_microseconds_it_cuts_once(url, logs):
    micros = {"type": "long", "logicalType": "timestamp-micros"}
    all = Parties(url, "AVRO", record("R", whole=micros, fine={"type": "array", "items": micros}))
    _, read = all.sql([Field("WHOLE", types.TIMESTAMP), Field("FINE", types.ArrayType(types.TIMESTAMP))])
    assert read(all.client()[0]({"whole": 1000, "fine": [1001, 2001]})) == (1, [1, 2])
    assert [each["field"] for each in logs if "field" in each] == ["FINE"]


@pytest.mark.parametrize("language", CONVERTERS)
def test_sql_names_a_column_that_cannot_hold_a_fraction(url, language):
    all, schema = Parties(url, language), Schema.struct(dict.fromkeys("ab", Schema("float64")))
    _, read = all.sql([Field(name, types.INTEGER) for name in "AB"])
    assert read(all.converter().encode(all.name, schema, {"a": 7.0, "b": 8.0})) == (7, 8)
    with pytest.raises(ValueError, match=r"7\.9 has a fraction.* declare B "):
        read(all.converter().encode(all.name, schema, {"a": 7.0, "b": 7.9}))


@pytest.mark.parametrize("party", [Parties.client, Parties.streams])
@pytest.mark.parametrize(
    ("language", "schema"),
    [("AVRO", record("R", a="int")), ("PROTOBUF", 'syntax = "proto3"; message R { int32 a = 1; }')],
)
def test_a_key_that_the_schema_lacks_is_refused(url, party, language, schema):
    write, _ = party(Parties(url, language, schema))
    with pytest.raises(SerializationError, match="misspelt"):
        write({"a": 1, "misspelt": 2})


def test_older_class_names_keep_their_meaning():
    assert plugin("UnwrapFromEnvelope", {}).settings.handling() == ("drop", False)
    assert plugin("replicator.util.ByteArrayConverter", {}).decode("t", b"a")[1] == b"a"
