"""The JSON of documents, their filters, and what the transform and the sinks make of them."""

import contextlib
import sqlite3
from datetime import UTC, datetime

import bson
import pytest
from bson import Binary, Code, DatetimeMS, Decimal128, Int64, MaxKey, ObjectId, Regex, Timestamp, json_util

from barnabas.connect import DataError
from barnabas.connect.connectors.mongodb.events import Collection, MongodbEvents
from barnabas.connect.connectors.mongodb.extended_json import writer
from barnabas.connect.connectors.mongodb.fields import filtered, rules_of
from barnabas.connect.connectors.mongodb.position import Position
from barnabas.connect.connectors.mongodb.settings import MongodbSettings
from barnabas.connect.converters.json.converter import JsonConverter
from barnabas.connect.data import SinkRecord
from barnabas.connect.driver import SinkDriver
from barnabas.connect.runtime.plugins import Plugins
from barnabas.connect.transforms.mongodb import ExtractNewDocumentState
from tests.support.connect.captured import warned_of

OID = ObjectId("65a1b2c3d4e5f60718293a4b")
SAMPLE = {"o": OID, "i": 1, "l": Int64(2), "d": 1e7, "t": DatetimeMS(1500), "b": b"ab", "r": Regex("a", "im")}
SAMPLE |= {"a": [None, True], "m": Decimal128("1.10"), "s": Timestamp(1, 2)}


def settings(**more):
    own = {name.replace("_", "."): value for name, value in more.items()}
    return MongodbSettings.parse({"mongodb.connection.string": "mongodb://127.0.0.1", "topic.prefix": "db"} | own)


def records(kind, id=OID, mode="change_streams_update_full", **parts):
    events = MongodbEvents(own := settings(capture_mode=mode), "run")
    event = {"operationType": kind, "clusterTime": Timestamp(5, 1), "wallTime": 5001, "documentKey": {"_id": id}}
    return events.change(Collection.of("shop.users", events.topic_of("shop", "users"), own, ()), event | parts)


def unwrapped(record, config=None):
    return ExtractNewDocumentState(ExtractNewDocumentState.settings_class.parse(config or {})).apply(record)


def test_the_strict_form_is_that_of_debeziums_documents():
    assert writer("strict")(SAMPLE) == (
        '{"o": {"$oid": "65a1b2c3d4e5f60718293a4b"},"i": 1,"l": {"$numberLong": "2"},"d": 1.0E7,"t": {"$date": 1500},'
        '"b": {"$binary": "YWI=","$type": "00"},"r": {"$regex": "a","$options": "im"},"a": [null,true],'
        '"m": {"$numberDecimal": "1.10"},"s": {"$timestamp": {"t": 1,"i": 2}}}'
    )


@pytest.mark.parametrize(
    ("form", "options"), [("relaxed", json_util.RELAXED_JSON_OPTIONS), ("extended", json_util.CANONICAL_JSON_OPTIONS)]
)
def test_the_other_forms_mean_what_pymongos_mean(form, options):
    more = [DatetimeMS(0), DatetimeMS(-1), DatetimeMS(10**15), float("-inf"), Binary(b"a", 0x80), Code("f", {"a": 1})]
    more += [datetime(1, 1, 1), datetime(2020, 1, 1, 0, 0, 10, 120_000), datetime(1969, 12, 31, 23, 59, 59, 999_000)]
    more += map(Decimal128, ("-0", "NaN", "-Infinity", "1E+6111", "-1E-6176", "9" * 34, "0.000001", "1.0E+3"))
    ours, theirs = writer(form)(value := SAMPLE | {"more": more}), json_util.dumps(value, json_options=options)
    reading = json_util.JSONOptions(datetime_conversion=bson.DatetimeConversion.DATETIME_MS)
    assert len({bson.encode(json_util.loads(text, json_options=reading)) for text in (ours, theirs)}) == 1


@pytest.mark.parametrize(
    ("document", "wanted"),
    [
        ({"a": [{"b": 1, "c": 2}, [{"b": 3}], 4], "ab": 5}, {"a": [{"c": 2}, [{}], 4], "ab": 5}),
        ({"a.b": 1, "a.b.c": 2, "a.10.b": 3, "a.0.1.b.x": 4, "a.bb": 5, "a.c.b": 6}, {"a.bb": 5, "a.c.b": 6}),
        ({"a.2": {"b": 1, "c": 2}}, {"a.2": {"c": 2}}),
        ({"x.3.old.z": 1, "x": {"old": 2}}, {"x.3.new.z": 1, "x": {"new": 2}}),
        ({"x": {"old": 1, "new": 2}}, {"x": {"old": 1, "new": 2}}),
    ],
)
@pytest.mark.parametrize("name", ["shop.users", "shop.fs.files"])
def test_fields_are_dropped_and_renamed(name, document, wanted):
    own = settings(field_exclude_list=f"{name}.a.b,shop.other.x", field_renames="SH*.*.x.old:new")
    assert filtered(document, rules_of(own, name)) == wanted


def test_debeziums_offsets_are_read():
    token = {"_data": "8265A1B2C3000000012B0429296E1404"}
    ours = Position(Timestamp(7, 1), token)
    assert Position.from_offset(ours.to_offset()) == ours
    assert Position.from_offset({"sec": 7, "ord": 1, "resume_token": token["_data"], "transaction_id": None}) == ours
    with pytest.raises(ValueError, match="sec and ord"):
        Position.from_offset({"sec": 7, "ord": 1, "resume_token": "no token"})


def test_the_transform_gives_each_value_its_type():
    items = [{"n": 1}, {"n": 2.5, "tags": []}, None]
    [record] = records("insert", fullDocument=SAMPLE | {"items": items, "null": None, "max": MaxKey()})
    row = unwrapped(record, {"add.fields": "op,collection", "add.headers": "db"})
    assert (row.key, row.header("__db").value, row.value_schema.name) == ({"id": str(OID)}, "shop", "db.shop.users")
    assert row.value == {
        "o": str(OID),
        "i": 1,
        "l": 2,
        "d": 1e7,
        "t": datetime.fromtimestamp(1.5, UTC),
        "b": b"ab",
        "r": {"regex": "a", "options": "im"},
        "a": [None, True],
        "m": "1.10",
        "s": datetime.fromtimestamp(1, UTC),
        "items": [{"n": 1.0, "tags": None}, {"n": 2.5, "tags": []}, None],
        "null": None,
        "max": "MaxKey",
        "__op": "c",
        "__collection": "users",
    }
    assert [row.value_schema.fields[name].type for name in "ildm"] == ["int32", "int64", "float64", "string"]
    converter = JsonConverter(JsonConverter.settings_class.parse({}))
    assert converter.decode("t", converter.encode("t", row.value_schema, row.value)) == (row.value_schema, row.value)


def test_an_array_of_several_types_needs_another_encoding():
    [record] = records("insert", fullDocument={"a": {"b-c": [1, "x"]}})
    with pytest.raises(DataError, match=r"a\.b-c has items of several types"):
        unwrapped(record)
    config = {"array.encoding": "document", "flatten.struct": "true", "field.name.adjustment.mode": "avro"}
    assert unwrapped(record, config).value == {"a_b_c__0": 1, "a_b_c__1": "x"}


def test_the_transform_and_deletes():
    delete, tombstone = records("delete", 7)
    assert (unwrapped(delete).key, unwrapped(delete).value, unwrapped(tombstone)) == ({"id": 7}, None, None)
    config = {"delete.tombstone.handling.mode": "rewrite-with-tombstone"}
    config["delete.tombstone.handling.mode.rewrite-with-id"] = "true"
    assert unwrapped(delete, config).value == {"_id": 7, "__deleted": True}
    assert (unwrapped(tombstone, config).key, unwrapped(tombstone, config).value) == ({"id": 7}, None)
    assert unwrapped(delete, {"delete.tombstone.handling.mode": "drop"}) is None


def test_the_transform_and_updates_without_a_document():
    update = {"updateDescription": {"updatedFields": {"a": 1}, "removedFields": ["b"]}}
    assert unwrapped(*records("update", 7, "change_streams", **update)).value == {"a": 1, "_id": 7, "b": None}
    assert unwrapped(*records("update", 7, **update)) is None


def test_a_copy_refuses_a_partial_update_and_warns_of_unwrapped_documents(tmp_path):
    def put(record):
        parts = record.topic, record.value, record.key, record.value_schema, record.key_schema, record.headers
        sink.put([SinkRecord(*parts)])

    config = {"connection.url": f"jdbc:sqlite:{tmp_path}/copy.db", "insert.mode": "upsert", "pk.mode": "record_key"}
    update = {"updateDescription": {"updatedFields": {"a": 2}, "removedFields": []}}
    with SinkDriver(Plugins().load("JdbcSink"), config | {"auto.create": True}) as sink:
        put(*records("insert", 7, fullDocument={"_id": 7, "a": 1}))
        put(*records("update", 7, **update))
        with pytest.raises(DataError, match="change_streams_update_full"):
            put(*records("update", 7, "change_streams", **update))
        with warned_of("loses the field") as tables:
            put(unwrapped(*records("insert", "other", fullDocument={"document": "x"})))
        assert tables == ["db_shop_users"]
    with contextlib.closing(sqlite3.connect(tmp_path / "copy.db")) as copy:
        assert copy.execute("SELECT id, document FROM db_shop_users").fetchone() == ("7", '{"_id": 7,"a": 1}')
