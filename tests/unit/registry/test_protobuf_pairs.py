"""Pairs of Protobuf schemas, and whether the new one may follow the old one, by the rules that Confluent documents.

`schema_pairs` explains the verdicts. The texts are the inside of one message, unless they begin with a keyword.
"""

from __future__ import annotations

from itertools import product

import pytest

from barnabas.registry.formats.protobuf import parse
from tests.support.registry.schema_pairs import verdict

GROUPS = (
    ("int32", "int64", "uint32", "uint64", "bool", "E"),
    ("sint32", "sint64"),
    ("string", "bytes"),
    ("fixed32", "sfixed32"),
    ("fixed64", "sfixed64"),
    ("float",),
    ("double",),
)
"""Types that are written alike: within a group, each can be read as the other."""
CHOICE = "oneof c { int32 a = 1; string b = 2; }"

PAIRS: list[tuple[str, str, str, str]] = [
    # Fields
    ("nothing changes", "int32 a = 1;", "int32 a = 1;", "both"),
    ("a field comes", "int32 a = 1;", "int32 a = 1; int32 b = 2;", "both"),
    ("a field goes", "int32 a = 1; int32 b = 2;", "int32 a = 1;", "both"),
    ("a field gets another name", "int32 a = 1;", "int32 b = 1;", "both"),
    ("a field gets another number", "int32 a = 1;", "int32 a = 2;", "both"),
    ("a number gets another type", "int32 a = 1;", "string b = 1;", "none"),
    ("fields change places", "int32 a = 1; int32 b = 2;", "int32 b = 2; int32 a = 1;", "both"),
    ("a number becomes a list", "int32 a = 1;", "repeated int32 a = 1;", "none"),
    ("a text becomes a list", "string a = 1;", "repeated string a = 1;", "both"),
    ("a field becomes optional", "int32 a = 1;", "optional int32 a = 1;", "both"),
    ("a field is deprecated", "int32 a = 1;", "int32 a = 1 [deprecated = true];", "both"),
    ("a number is reserved", "int32 a = 1; int32 b = 2;", "int32 a = 1; reserved 2;", "both"),
    # Maps
    ("a map stays", "map<string, int32> a = 1;", "map<string, int32> a = 1;", "both"),
    ("values of a map get a type of the group", "map<string, int32> a = 1;", "map<string, int64> a = 1;", "both"),
    ("values of a map get another type", "map<string, int32> a = 1;", "map<string, string> a = 1;", "none"),
    ("keys of a map get another type", "map<string, int32> a = 1;", "map<int32, int32> a = 1;", "none"),
    ("a map becomes a number", "map<string, int32> a = 1;", "int32 a = 1;", "none"),
    # Messages
    ("a field gets another message", "I a = 1;", "J a = 1;", "none"),
    ("a message becomes bytes", "I a = 1;", "bytes a = 1;", "none"),
    ("a message becomes a list of it", "I a = 1;", "repeated I a = 1;", "both"),
    ("an inner message comes", "int32 a = 1;", "int32 a = 1; message N {}", "backward"),
    ("an inner message gets a field", "message N {}", "message N { int32 a = 1; }", "both"),
    ("a field of an inner message changes", "message N { int32 a = 1; }", "message N { string a = 1; }", "none"),
    ("an inner enum gets a value", "enum N { A = 0; }", "enum N { A = 0; B = 1; }", "both"),
    ("an inner enum goes", "enum N { A = 0; }", "", "both"),
    ("a message that contains itself", "M a = 1;", "M a = 1; int32 b = 2;", "both"),
    ("a moment", "google.protobuf.Timestamp a = 1;", "google.protobuf.Timestamp a = 1;", "both"),
    ("a moment becomes a duration", "google.protobuf.Timestamp a = 1;", "google.protobuf.Duration a = 1;", "none"),
    # Choices
    ("a choice stays", CHOICE, CHOICE, "both"),
    ("a choice comes with new fields", "int32 z = 9;", f"int32 z = 9; {CHOICE}", "both"),
    ("a choice gets another name", CHOICE, CHOICE.replace("oneof c", "oneof d"), "both"),
    ("a choice gets a field", CHOICE, CHOICE.replace("}", "bool d = 3; }"), "backward"),
    ("a field of a choice changes its type", CHOICE, CHOICE.replace("int32", "string"), "none"),
    ("a field moves into a new choice", "int32 a = 1;", "oneof c { int32 a = 1; }", "both"),
    ("two fields move into a new choice", "int32 a = 1; string b = 2;", CHOICE, "forward"),
    ("a field moves into a choice", "int32 a = 1; oneof c { string b = 2; }", CHOICE, "forward"),
    # Files
    ("a package changes", "package x; message M {}", "package y; message M {}", "none"),
    ("a message comes", "message M {}", "message M {} message N {}", "backward"),
    ("a service comes", "message M {}", "message M {} service S { rpc Get (M) returns (M); }", "both"),
    ("options of other languages", "message M {}", 'option java_package = "x"; message M {}', "both"),
]


def proto(text: str) -> str:
    imports = 'import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";'
    if text.startswith(("message M", "package", "option ")):
        return f'syntax = "proto3"; {text}'
    return f'syntax = "proto3"; {imports} message M {{ {text} }} message I {{}} message J {{}} enum E {{ ZERO = 0; }}'


@pytest.mark.parametrize(("old", "new", "expected"), [pair[1:] for pair in PAIRS], ids=[pair[0] for pair in PAIRS])
def test_pair(old: str, new: str, expected: str) -> None:
    assert verdict(parse, "PROTOBUF", proto(old), proto(new)) == expected


def test_types_may_change_within_their_group() -> None:
    types = [(type, group) for group in GROUPS for type in group]
    for (old, was), (new, group) in product(types, types):
        expected = "both" if was == group else "none"
        assert verdict(parse, "PROTOBUF", proto(f"{old} a = 1;"), proto(f"{new} a = 1;")) == expected, (old, new)


def test_required_fields_neither_come_nor_go() -> None:
    old, new = (
        f'syntax = "proto2"; message M {{ optional int32 a = 1; {more} }}' for more in ("", "required int32 b = 2;")
    )
    assert verdict(parse, "PROTOBUF", old, new) == "none"
