"""The generator of sample data."""

import json
import re
from decimal import Decimal
from uuid import UUID

import pytest

from barnabas.connect.api import Offsets, SettingError
from barnabas.connect.connectors.datagen.quickstarts import QUICKSTARTS
from barnabas.connect.connectors.datagen.source import Datagen
from barnabas.connect.data.checks import checker
from barnabas.connect.driver import SourceDriver
from barnabas.connect.runtime.plugins import CONNECTORS, PluginError, Plugins
from tests.support.kafka.apache_kafka import ROOT

BASE = {"kafka.topic": "t", "max.interval": "0", "random.seed": "1", "iterations": "60"}
USERS = {"quickstart": "users"}
MONEY = {"logicalType": "decimal", "precision": 4, "scale": 2}
PAIR = {"name": "P", "fields": [{"name": "a", "type": ["null", "int"]}]}


def of(kind, more=None, **rules):
    return {"type": kind, **(more or {}), "arg.properties": rules}


def schema(type, **more):
    field = {"name": "f", "type": type, **more}
    return {"schema.string": json.dumps({"type": "record", "name": "R", "fields": [field]})}


def records(config, count=60, **options):
    with SourceDriver(Datagen, BASE | config, **options) as driver:
        found = driver.take(count)
        assert driver.poll() == []
    return found


def values(type):
    return [record.value["f"] for record in records(schema(type))]


@pytest.mark.parametrize("name", QUICKSTARTS)
def test_a_quickstart_has_the_fields_and_the_key_that_the_manual_names(name):
    record = records({"quickstart": name.upper()})[0]
    checker(record.value_schema)(record.value)
    [row] = re.findall(rf"^\| `{name}` (.*)", (ROOT / "docs/connect/datagen.md").read_text(), re.MULTILINE)
    key, *others = re.findall(r"`(\w+)`", row.partition("(")[0])
    assert {key, *others} == set(record.value)
    assert (record.key, record.key_schema) == (record.value[key], record.value_schema.fields[key])


@pytest.mark.parametrize(
    ("type", "expected"),
    [
        (of("int", range={"min": -1, "max": 2}), [-1, 0, 1]),
        (of("int", range={"min": 2**31 - 1}), [2**31 - 1]),
        (of("string", options=["a", "b"], prefix="<", suffix=">"), ["<a>", "<b>"]),
        (of("string", regex="a*", length={"min": 30, "max": 32}), ["a" * 30, "a" * 31]),
        (of("boolean", odds=0), [False]),
        (["null", of("long", options=[7])], [None, 7]),
        (
            [of("long", options=[7]), of("string", length=0)],
            [{"long": 7, "string": None}, {"long": None, "string": ""}],
        ),
        (of("enum", {"name": "E", "symbols": ["A", "B"]}), ["A", "B"]),
        (of("bytes", MONEY, range={"min": 0.07, "max": 0.09}), [Decimal("0.07"), Decimal("0.08")]),
        (of("array", {"items": "null"}, length={"max": 2}), [[], [None]]),
        (of("map", {"values": of("int", options=[1])}, length=1, keys={"options": ["k"]}), [{"k": 1}]),
        (of("record", PAIR, options=[{"a": 1}, {"a": None}]), [{"a": 1}, {"a": None}]),
    ],
)
def test_rules_give_just_these_values(type, expected):
    assert set(map(repr, values(type))) == set(map(repr, expected))


@pytest.mark.parametrize(
    ("kind", "iteration", "expected"),
    [
        ("long", {"start": 2**60, "step": 3}, [2**60, 2**60 + 3]),
        ("int", {"start": 1, "restart": 4, "initial": 2}, [2, 3, 1, 2]),
        ("int", {"start": 2, "restart": 0}, [2, 1, 2]),
        ("int", {"start": 0, "restart": 5, "step": 3}, [0, 3, 1]),
        ("double", {"start": 1, "step": -0.5}, [1.0, 0.5, 0.0, -0.5]),
        ("string", {"start": 9}, ["9", "10"]),
        ("boolean", {"start": True}, [True, False, True]),
    ],
)
def test_iterations(kind, iteration, expected):
    assert values(of(kind, iteration=iteration))[: len(expected)] == expected


@pytest.mark.parametrize("pattern", [r"^User_[1-9]{0,2}$", r"(ab|cd)+\.\d\w?", r"[^a-z\d]{3}.[^x][ä-ö]"])
def test_texts_match_their_regex(pattern):
    assert all(re.fullmatch(pattern, text) for text in values(of("string", regex=pattern)))


def test_logical_types_get_values_that_they_can_hold():
    for kind, name in (("int", "date"), ("long", "timestamp-millis")):
        assert all(2020 <= each.year < 2030 for each in values(of(kind, {"logicalType": name})))
    assert len(set(values(of("int", {"logicalType": "time-millis"})))) == 60
    assert all(abs(each) < 100 for each in values(of("fixed", MONEY | {"name": "F", "size": 3})))
    assert all(UUID(each).version == 4 for each in values(of("string", {"logicalType": "uuid"})))


def test_a_restart_changes_no_record():
    config, offsets = schema(of("array", {"items": of("int", iteration={"start": 0})})), Offsets()
    parts = records(config | {"iterations": 25}, 25, offsets=offsets) + records(config, 35, offsets=offsets)
    assert [each.value for each in parts] == [each.value for each in records(config)]
    items = [item for each in parts for item in each.value["f"]]
    assert items == list(range(len(items)))
    assert [header[:2] for header in parts[25].headers] == [
        ("task.generation", 1),
        ("task.id", 0),
        ("current.iteration", 25),
    ]
    assert records(config, 0, offsets=offsets) == []


def test_tasks_and_seeds_differ():
    runs = records(USERS), records(USERS, task=1, max_tasks=2), records(USERS | {"random.seed": 2})
    assert len({repr([each.value for each in run]) for run in runs}) == 3


def test_a_long_interval_does_not_block_the_task():
    assert len(records(USERS | {"max.interval": 2**60}, 1)) == 1


@pytest.mark.parametrize(
    ("config", "words"),
    [
        ({}, "just one of"),
        (USERS | schema("int"), "just one of"),
        ({"quickstart": "shoes"}, "shoes.*users"),
        (USERS | {"schema.keyfield": "nothing"}, "nothing"),
        ({"schema.string": "{"}, "schema.string"),
        ({"schema.string": '"int"'}, "record"),
        ({"schema.filename": "no-such-file"}, "no-such-file"),
        (schema(["null", "R"]), "itself"),
        (schema("int", **{"arg.properties": {"options": [1]}}), "inside"),
        (schema(of("int", regex="a")), "R.f: .*regex"),
        (schema(of("int", options=[1], range={"min": 1})), "range"),
        (schema(of("int", options={"file": "a", "encoding": "json"})), "options"),
        (schema(of("int", options=["a"])), "options"),
        (schema(of("enum", {"name": "E", "symbols": ["A"]}, options=["A"] * 99 + ["B"])), "R.f"),
        (schema(of("int", range={"min": 1, "max": 1})), "range"),
        (schema(of("int", range={"max": 2**31 + 1})), "range"),
        (schema(of("int", range={"least": 1})), "least"),
        (schema(of("int", iteration={"start": 0, "step": 0.5})), "whole"),
        (schema(of("int", iteration={"start": 0, "step": -1, "restart": 3})), "iteration"),
        (schema(of("string", regex=r"(a)\1")), "regex"),
        (schema(of("string", regex="(")), "regex"),
        (schema(of("string", regex="a", length=3)), "length"),
        (schema(of("string", regex="((a{999}){999}){999}")), "too large"),
        (schema(of("array", {"items": of("string", length=9999)}, length=9999)), "too large"),
    ],
)
def test_refusals(config, words):
    with pytest.raises(SettingError, match=words):
        Datagen(Datagen.settings_class.parse(BASE | config)).validate()


def test_an_unknown_connector_points_to_javas_workers():
    with pytest.raises(PluginError, match="Java's workers") as caught:
        Plugins().find("io.debezium.connector.sqlserver.SqlServerConnector", *CONNECTORS)
    assert "did you mean" not in str(caught.value)
    assert (ROOT / str(caught.value).split()[-1]).exists()
