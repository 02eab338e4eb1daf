"""Pairs of Avro schemas, and whether the new one may follow the old one: by the rules of schema resolution in Avro's
specification, which Confluent documents as its own. `schema_pairs` explains the verdicts.
"""

from __future__ import annotations

from itertools import product
from typing import Any

import pytest

from barnabas.registry.formats.avro import parse
from tests.support.registry.schema_pairs import verdict, word

PRIMITIVES = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
# Old type from left to right, new type from top to bottom: x if the new one reads what the old one wrote.
READS = """
         null boolean int long float double bytes string
null     x    .       .   .    .     .      .     .
boolean  .    x       .   .    .     .      .     .
int      .    .       x   .    .     .      .     .
long     .    .       x   x    .     .      .     .
float    .    .       x   x    x     .      .     .
double   .    .       x   x    x     x      .     .
bytes    .    .       .   .    .     .      x     x
string   .    .       .   .    .     .      x     x
"""


def record(*fields: Any, name: str = "R", **others: Any) -> dict[str, Any]:
    """`record("a", ("b", "long"), ("c", "int", 0))`: an int, a long, and an int with a default."""
    found = []
    for field in fields:
        if isinstance(field, dict):
            found.append(field)
            continue
        name_, *rest = (field,) if isinstance(field, str) else field
        found.append({"name": name_, "type": rest[0] if rest else "int", **({"default": rest[1]} if rest[1:] else {})})
    return {"type": "record", "name": name, "fields": found, **others}


def enum(symbols: str, name: str = "E", **others: Any) -> dict[str, Any]:
    return {"type": "enum", "name": name, "symbols": symbols.split(), **others}


def fixed(size: int, name: str = "F", **others: Any) -> dict[str, Any]:
    return {"type": "fixed", "name": name, "size": size, **others}


def array(items: Any) -> dict[str, Any]:
    return {"type": "array", "items": items}


def map_of(values: Any) -> dict[str, Any]:
    return {"type": "map", "values": values}


def tree(*fields: Any) -> dict[str, Any]:
    return record(*fields, ("next", ["null", "R"], None))


PAIRS: list[tuple[str, Any, Any, str]] = [
    # Fields
    ("nothing changes", record("a"), record("a"), "both"),
    ("a field with a default comes", record("a"), record("a", ("b", "int", 0)), "both"),
    ("a field without a default comes", record("a"), record("a", "b"), "forward"),
    ("a field with a default goes", record("a", ("b", "int", 0)), record("a"), "both"),
    ("a field without a default goes", record("a", "b"), record("a"), "backward"),
    ("fields change places", record("a", "b"), record("b", "a"), "both"),
    ("a field gets another name", record("a"), record("b"), "none"),
    ("and an alias", record("a"), record({"name": "b", "type": "int", "aliases": ["a"]}), "backward"),
    (
        "and an alias, and has a default",
        record(("a", "int", 0)),
        record({"name": "b", "type": "int", "aliases": ["a"], "default": 0}),
        "both",
    ),
    ("a field gets a default", record("a"), record(("a", "int", 0)), "both"),
    ("a field loses its default", record(("a", "int", 0)), record("a"), "both"),
    ("a default changes", record(("a", "int", 0)), record(("a", "int", 1)), "both"),
    ("null is a default", record("a"), record("a", ("b", ["null", "int"], None)), "both"),
    ("one comes with, one without a default", record("a"), record("a", "b", ("c", "int", 0)), "forward"),
    ("one comes with a default, another goes", record("a"), record(("b", "int", 0)), "backward"),
    ("the last field goes", record("a"), record(), "backward"),
    ("a field gets a wider type", record("a"), record(("a", "long")), "backward"),
    ("a field gets a narrower type", record(("a", "double")), record(("a", "float")), "forward"),
    ("a field gets another type", record("a"), record(("a", "string")), "none"),
    ("a field becomes optional", record("a"), record(("a", ["null", "int"])), "backward"),
    ("a field becomes mandatory", record(("a", ["null", "int"])), record("a"), "forward"),
    ("a field becomes a list", record("a"), record(("a", array("int"))), "none"),
    ("a description comes", record("a"), record("a", doc="What it is"), "both"),
    ("an order comes", record("a"), record({"name": "a", "type": "int", "order": "ignore"}), "both"),
    ("other attributes come", record("a"), record("a", owner="anna"), "both"),
    # Names
    ("a record gets another name", record("a"), record("a", name="S"), "none"),
    ("and an alias", record("a"), record("a", name="S", aliases=["R"]), "backward"),
    ("a record moves to another namespace", record("a"), record("a", namespace="x"), "both"),
    ("an alias in the same namespace", record("a", namespace="x"), record("a", name="x.S", aliases=["R"]), "backward"),
    ("an alias in another one", record("a", namespace="x"), record("a", name="y.S", aliases=["x.R"]), "backward"),
    ("an alias that leads elsewhere", record("a", namespace="x"), record("a", name="y.S", aliases=["R"]), "none"),
    ("an enum gets another name", enum("A B"), enum("A B", name="D"), "none"),
    ("a fixed gets another name", fixed(4), fixed(4, name="G"), "none"),
    ("a fixed gets an alias for that", fixed(4), fixed(4, name="G", aliases=["F"]), "backward"),
    # Symbols and sizes
    ("a symbol comes", enum("A"), enum("A B"), "backward"),
    ("a symbol goes", enum("A B"), enum("A"), "forward"),
    ("a symbol goes, and there is a default", enum("A B"), enum("A", default="A"), "both"),
    ("a symbol comes, and there always was a default", enum("A", default="A"), enum("A B", default="A"), "both"),
    ("symbols change places", enum("A B"), enum("B A"), "both"),
    ("a symbol takes the place of another", enum("A B"), enum("A C"), "none"),
    ("and there is a default", enum("A B"), enum("A C", default="A"), "backward"),
    ("a fixed grows", fixed(4), fixed(8), "none"),
    ("a fixed becomes bytes", fixed(4), "bytes", "none"),
    ("an enum becomes a string", enum("A"), "string", "none"),
    ("a string becomes an enum", "string", enum("A"), "none"),
    # Lists and maps
    ("items get a wider type", array("int"), array("long"), "backward"),
    ("items get a narrower type", array("long"), array("int"), "forward"),
    ("items get another type", array("int"), array("string"), "none"),
    ("values get a wider type", map_of("float"), map_of("double"), "backward"),
    ("values get another type", map_of("int"), map_of("boolean"), "none"),
    ("a list becomes a map", array("int"), map_of("int"), "none"),
    ("a list becomes its items", array("int"), "int", "none"),
    ("items get a field with a default", array(record("a")), array(record("a", ("b", "int", 0))), "both"),
    ("items get a field without one", array(record("a")), array(record("a", "b")), "forward"),
    ("lists in lists", array(array("int")), array(array("long")), "backward"),
    ("lists in maps", map_of(array("int")), map_of(array("string")), "none"),
    # Unions
    ("a branch comes", ["null", "int"], ["null", "int", "string"], "backward"),
    ("a branch goes", ["null", "int", "string"], ["null", "int"], "forward"),
    ("branches change places", ["null", "int"], ["int", "null"], "both"),
    ("a branch gets a wider type", ["null", "int"], ["null", "long"], "backward"),
    ("a branch gets another type", ["null", "int"], ["null", "boolean"], "none"),
    ("a type becomes a union with it", "int", ["null", "int"], "backward"),
    ("a type becomes a union without it", "int", ["null", "string"], "none"),
    ("a type becomes a union with a wider one", "int", ["null", "long"], "backward"),
    ("a union becomes one of its types", ["int", "string"], "string", "forward"),
    ("a union becomes a type that reads all", ["int", "long"], "long", "both"),
    ("a union of one becomes that", ["int"], "int", "both"),
    ("a union becomes another", ["null", "int"], ["boolean", "string"], "none"),
    ("a record in a union gets a default field", ["null", record("a")], ["null", record("a", ("b", "int", 0))], "both"),
    ("a record in a union gets a field", ["null", record("a")], ["null", record("a", "b")], "forward"),
    ("a record in a union gets another name", ["null", record("a")], ["null", record("a", name="S")], "none"),
    ("an enum in a union gets a symbol", ["null", enum("A")], ["null", enum("A B")], "backward"),
    ("bytes and string read each other in unions", ["null", "bytes"], ["null", "string"], "both"),
    # Records in records
    (
        "an inner field with a default",
        record(("r", record("a", name="I"))),
        record(("r", record("a", ("b", "int", 0), name="I"))),
        "both",
    ),
    (
        "an inner field without one",
        record(("r", record("a", name="I"))),
        record(("r", record("a", "b", name="I"))),
        "forward",
    ),
    (
        "an inner type gets another name",
        record(("r", record("a", name="I"))),
        record(("r", record("a", name="J"))),
        "none",
    ),
    (
        "an inner type by its name",
        record(("r", record("a", name="I")), ("s", "I")),
        record(("r", record("a", name="I")), ("s", "I")),
        "both",
    ),
    ("a type that contains itself", tree("a"), tree("a"), "both"),
    ("and gets a field with a default", tree("a"), tree("a", ("b", "int", 0)), "both"),
    ("and gets a field without one", tree("a"), tree("a", "b"), "forward"),
    ("and its field gets a wider type", tree("a"), tree(("a", "long")), "backward"),
    ("and its field gets another type", tree("a"), tree(("a", "string")), "none"),
    # Logical types
    ("a number becomes a date", "int", {"type": "int", "logicalType": "date"}, "both"),
    (
        "a date becomes a time",
        {"type": "int", "logicalType": "date"},
        {"type": "int", "logicalType": "time-millis"},
        "both",
    ),
    ("a text becomes a uuid", "string", {"type": "string", "logicalType": "uuid"}, "both"),
    (
        "milliseconds become microseconds",
        {"type": "long", "logicalType": "timestamp-millis"},
        {"type": "long", "logicalType": "timestamp-micros"},
        "both",
    ),
]


@pytest.mark.parametrize(("old", "new", "expected"), [pair[1:] for pair in PAIRS], ids=[pair[0] for pair in PAIRS])
def test_pair(old: Any, new: Any, expected: str) -> None:
    assert verdict(parse, "AVRO", old, new) == expected


def test_each_primitive_type_reads_some_others() -> None:
    rows = [line.split() for line in READS.strip().splitlines()[1:]]
    reads = {(new, old): mark == "x" for new, *marks in rows for old, mark in zip(PRIMITIVES, marks, strict=True)}
    for new, old in product(PRIMITIVES, PRIMITIVES):
        expected = word(reads[new, old], reads[old, new])
        for wrapped in (lambda each: each, array, map_of, lambda each: record(("a", each))):
            assert verdict(parse, "AVRO", wrapped(old), wrapped(new)) == expected, (old, new)
