"""Each transform makes the record that Kafka's or Debezium's would, and refuses settings that make no sense."""

import copy
import sys
from dataclasses import replace

import pytest

from barnabas.connect import DataError, Header, SettingError, SourceRecord
from barnabas.connect.data import Schema
from barnabas.connect.data.checks import checker
from barnabas.connect.runtime.builtin import TRANSFORMS
from barnabas.connect.transforms import patterns
from tests.support.connect.captured import DAY, MICROS, PRICE, ZONED, captured
from tests.support.connect.samples import plugin
from tests.support.connect.transform_cases import ADA, CASES, DROPPED, REFUSED, delete, plain, record, tombstone
from tests.support.logs import capture_logs


@pytest.mark.parametrize("case", CASES, ids=str)
def test_a_transform_makes_its_record_and_leaves_the_given_one_alone(case):
    transform, given = plugin(case.transform, case.config), copy.deepcopy(case.given)
    if case.expected == REFUSED:
        with pytest.raises(DataError):
            transform.apply(given)
    elif case.expected == DROPPED:
        assert transform.apply(given) is None
    else:
        made = transform.apply(given)
        assert {name: getattr(made, name) for name in case.expected} == case.expected
        for schema, value in ((made.key_schema, made.key), (made.value_schema, made.value)):
            if schema is not None:
                checker(schema)(value)
    assert given == case.given


@pytest.mark.parametrize("case", [case for case in CASES if case.transform.endswith("$Value")][::3], ids=str)
def test_the_key_kind_does_to_a_key_what_the_value_kind_does_to_a_value(case):
    def outcome(name, given, part):
        try:
            made = plugin(name, case.config).apply(given)
        except DataError:
            return REFUSED
        return getattr(made, part), getattr(made, f"{part}_schema")

    as_key = replace(case.given, key=case.given.value, key_schema=case.given.value_schema, value=1, value_schema=None)
    on_key = outcome(case.transform.replace("$Value", "$Key"), as_key, "key")
    assert on_key == outcome(case.transform, case.given, "value")


def test_every_transform_of_kafka_and_debezium_has_a_case():
    built_in = {entry.name.rpartition(".")[2].partition("$")[0] for entry in TRANSFORMS if entry.kind != "predicate"}
    assert built_in - {case.transform.partition("$")[0] for case in CASES} == {
        "PythonFunction",
        "ExtractNewDocumentState",
        "TombstoneHandler",
        "GzipDecompress",
        "MessageTimestampRouter",
        "UnwrapFromEnvelope",
    }


@pytest.mark.parametrize(
    ("name", "config", "setting"),
    [
        ("Cast$Value", {"spec": "a:decimal"}, "spec"),
        ("Cast$Value", {"spec": "a:int8,string"}, "spec"),
        ("InsertField$Value", {}, "static.field"),
        ("InsertField$Value", {"static.field": "a"}, "static.value"),
        ("ReplaceField$Value", {"renames": "a"}, "renames"),
        ("ReplaceField$Value", {"rename": "a:b"}, "rename"),
        ("ExtractField$Key", {"field": "`a.b", "field.syntax.version": "V2"}, "field"),
        ("HeaderFrom$Value", {"fields": "a,b", "headers": "a", "operation": "copy"}, "headers"),
        ("SetSchemaMetadata$Key", {}, "schema.name"),
        ("TimestampConverter$Value", {"target.type": "string"}, "format"),
        ("TimestampConverter$Value", {"target.type": "string", "format": "yyyy-MM-ddTHH"}, "format"),
        ("TimestampRouter", {"timestamp.format": "yyyy'"}, "timestamp.format"),
        ("RegexRouter", {"regex": "(", "replacement": "a"}, "regex"),
        ("RegexRouter", {"regex": "a", "replacement": "$1"}, "regex"),
        ("TopicNameMatches", {"pattern": "*"}, "pattern"),
        (
            "ExtractNewRecordState",
            {"delete.tombstone.handling.mode": "drop", "drop.tombstones": False},
            "delete.tombstone.handling.mode",
        ),
    ],
)
def test_a_wrong_setting_is_refused_by_name(name, config, setting):
    with pytest.raises(SettingError) as caught:
        plugin(name, config)
    assert caught.value.name == setting


def test_predicates_choose_records():
    records = [plain, tombstone, record(1, topic="users2", headers=[Header("trace", None)])]

    def chosen(name, config=None):
        return [plugin(name, config).test(each) for each in records]

    assert chosen("TopicNameMatches", {"pattern": "us.*s"}) == [True, True, False]
    assert chosen("RecordIsTombstone") == [False, True, False]
    assert chosen("HasHeaderKey", {"name": "trace"}) == [False, False, True]


def test_the_settings_of_debezium_2_still_choose_what_becomes_of_deletes():
    unwrap = plugin("ExtractNewRecordState", {"drop.tombstones": False})
    assert (unwrap.apply(delete), unwrap.apply(tombstone)) == (None, tombstone)
    unwrap = plugin("ExtractNewRecordState", {"delete.handling.mode": "rewrite", "replace.null.with.default": False})
    assert (unwrap.apply(delete).value, unwrap.apply(tombstone)) == (ADA | {"__deleted": "true"}, None)


def test_a_source_record_keeps_its_position_and_has_no_offset_to_insert():
    given = SourceRecord("a", {}, source_partition={"file": "f"}, source_offset={"position": 3})
    assert plugin("RegexRouter", {"regex": "a", "replacement": "b"}).apply(given) == replace(given, topic="b")
    with pytest.raises(DataError, match="only in a sink"):
        plugin("InsertField$Value", {"offset.field": "o"}).apply(given)


def test_microseconds_in_a_text_are_a_fraction_and_an_impossible_date_is_refused():
    convert = plugin("TimestampConverter$Value", {"target.type": "unix", "format": "yyyy-MM-dd ss.SSSSSS"})
    assert convert.apply(record("1970-01-01 01.234567")).value == 1234
    with pytest.raises(DataError):
        convert.apply(record("1970-13-01 01.234567"))


def test_an_expression_that_would_take_years_fails_the_record(monkeypatch):
    monkeypatch.setitem(patterns._LIMITS, "timeout", 0.01)
    with pytest.raises(DataError, match="takes too long"):
        plugin("RegexRouter", {"regex": r"(a|aa)+\1b", "replacement": "x"}).apply(record(1, topic="a" * 200 + "cb"))


@pytest.fixture
def installed(tmp_path, monkeypatch):
    """A package with two functions for transforms."""
    (tmp_path / "shop_rules.py").write_text(
        "def move(record, city):\n"
        "    record.value['home']['city'] = city\n"
        "    return record if record.value['id'] else None\n"
        "def careless(record):\n"
        "    return record.value\n"
    )
    package = tmp_path / "shop_rules-1.dist-info"
    package.mkdir()
    (package / "METADATA").write_text("Name: shop-rules\nVersion: 1\n")
    (package / "entry_points.txt").write_text(
        "[barnabas.connect.functions]\nmove = shop_rules:move\ncareless = shop_rules:careless\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    yield
    sys.modules.pop("shop_rules", None)


def test_an_installed_function_changes_a_copy_or_drops_the_record(installed):
    move = plugin("PythonFunction", {"function": "move", "arguments.city": "Rome"})
    assert move.apply(plain).value["home"]["city"] == "Rome"
    assert plain.value["home"]["city"] == "Oslo"
    assert move.apply(record({"id": 0, "home": {}})) is None
    with pytest.raises(TypeError, match="must return its record"):
        plugin("PythonFunction", {"function": "careless"}).apply(plain)


def test_only_an_entry_point_with_fitting_arguments_is_accepted(installed):
    with pytest.raises(SettingError, match="installed: careless, move"):
        plugin("PythonFunction", {"function": "shop_rules:move"})
    assert "shop_rules" not in sys.modules
    with pytest.raises(SettingError, match="city"):
        plugin("PythonFunction", {"function": "move"})


def test_a_mask_that_finds_no_field_is_reported_once():
    mask = plugin("MaskField$Value", {"fields": "pin,card.number", "missing.fields": "ignore"})
    with capture_logs() as logged:
        for _ in range(2):
            mask.apply(SourceRecord("orders", {"pin": 1, "card": {"number": 2}}))
    assert [each["fields"] for each in logged] == [["card.number"]]


@pytest.mark.parametrize("is_plain", [False, True])
@pytest.mark.parametrize(
    ("given", "config", "wanted"),
    [
        ((DAY, 19753), {"target.type": "string", "format": "yyyy-MM-dd"}, "2024-01-31"),
        ((MICROS, 1_250_001), {"target.type": "string", "format": "ss.SSSSSS'SSSS'"}, "01.250001SSSS"),
        ((ZONED, "1970-01-01T00:00:00.000001Z"), {"target.type": "unix", "unix.precision": "nanoseconds"}, 1000),
        ((Schema("string"), "01.234567"), {"target.type": "string", "format": "ss.SSSSSS"}, "01.234567"),
    ],
)
def test_a_time_is_read_in_its_own_unit(given, config, wanted, is_plain):
    convert = plugin("TimestampConverter$Value", {"field": "at"} | config)
    assert convert.apply(captured(0, plain=is_plain, at=given)).value == {"at": wanted}


@pytest.mark.parametrize(
    ("value", "target"), [(300, "int8"), (float("nan"), "int64"), (1e300, "float32"), ("yes", "boolean")]
)
def test_cast_refuses_where_java_gives_another_value(value, target):
    with pytest.raises(DataError, match="the field v"):
        plugin("Cast$Value", {"spec": f"v:{target}"}).apply(record({"v": value}))


def test_cast_knows_a_decimal_by_its_header():
    assert plugin("Cast$Value", {"spec": "v:string"}).apply(captured(0, plain=True, v=(PRICE, "Alg="))).value == {
        "v": "6.00"
    }


def test_flatten_overwrites_no_field():
    with pytest.raises(DataError, match="would exist twice"):
        plugin("Flatten$Value", {}).apply(record({"a": {"b": 1}, "a.b": 2}))


def test_the_first_time_that_is_cut_to_milliseconds_is_warned_of():
    transform = plugin("TimestampConverter$Value", {"field": "at", "target.type": "Timestamp"})
    for micros, warned in (844_000, []), (844_195, ["at"]), (844_196, []):
        with capture_logs() as logs:
            transform.apply(captured(0, at=(MICROS, micros)))
        assert [each["field"] for each in logs] == warned
