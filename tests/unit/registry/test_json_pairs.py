"""Pairs of JSON Schemas, and whether the new one may follow the old one, by the rules that Confluent documents.

`schema_pairs` explains the verdicts.
"""

from __future__ import annotations

from typing import Any

import pytest

from barnabas.registry.formats.json_schema import parse
from tests.support.registry.schema_pairs import verdict

INT, TEXT, NUMBER, NULL = ({"type": kind} for kind in ("integer", "string", "number", "null"))


def thing(*required: str, **properties: Any) -> dict[str, Any]:
    """An object that may also have other properties."""
    return {"type": "object", "properties": properties, **({"required": list(required)} if required else {})}


def patterned(base: Any, **patterns: Any) -> Any:
    return base | {"patternProperties": patterns}


def closed(*required: str, **properties: Any) -> dict[str, Any]:
    """An object without other properties."""
    return {**thing(*required, **properties), "additionalProperties": False}


def partly(others: Any, *required: str, **properties: Any) -> dict[str, Any]:
    """An object whose other properties have this schema."""
    return {**thing(*required, **properties), "additionalProperties": others}


def array(items: Any, **limits: Any) -> dict[str, Any]:
    return {"type": "array", "items": items, **limits}


def node(**more: Any) -> dict[str, Any]:
    return closed(next={"$ref": "#"}, **more)


def row(*first: Any, **more: Any) -> dict[str, Any]:
    return {**NEWEST, "type": "array", "prefixItems": list(first), **more}


NEWEST = {"$schema": "https://json-schema.org/draft/2020-12/schema"}
SEALED = {**NEWEST, "unevaluatedProperties": False}
PAIRS: list[tuple[str, Any, Any, str]] = [
    # What no other keyword evaluates
    ("a covered item comes", row(INT, unevaluatedItems=TEXT), row(INT, TEXT, unevaluatedItems=TEXT), "both"),
    ("an uncovered item comes", row(INT, unevaluatedItems=TEXT), row(INT, INT, unevaluatedItems=TEXT), "none"),
    ("a sealed row grows", row(INT, unevaluatedItems=False), row(INT, INT, unevaluatedItems=False), "backward"),
    ("a row is closed in another way", row(INT, items=False), row(INT, unevaluatedItems=False), "both"),
    (
        "a sealed row gets a rest",
        row(INT, unevaluatedItems=False),
        row(INT, items=INT, unevaluatedItems=False),
        "backward",
    ),
    ("an object is closed in another way", closed(a=INT) | NEWEST, thing(a=INT) | SEALED, "both"),
    ("a sealed object gets a rest", thing() | SEALED, partly(INT) | SEALED, "backward"),
    # Types
    ("nothing changes", INT, INT, "both"),
    ("a title comes", INT, {**INT, "title": "Amount"}, "both"),
    ("an integer becomes a number", INT, NUMBER, "backward"),
    ("an integer becomes a text", INT, TEXT, "none"),
    ("a type becomes anything", TEXT, {}, "backward"),
    ("a type becomes true", TEXT, True, "backward"),
    ("nothing was allowed", False, TEXT, "backward"),
    ("an object becomes an array", thing(), array(INT), "none"),
    ("a boolean becomes a text", {"type": "boolean"}, TEXT, "none"),
    ("a type becomes optional", TEXT, {"type": ["string", "null"]}, "backward"),
    ("one of two types goes", {"type": ["string", "null"]}, TEXT, "forward"),
    ("types change places", {"type": ["string", "null"]}, {"type": ["null", "string"]}, "both"),
    ("a type takes the place of another", {"type": ["string", "null"]}, {"type": ["string", "integer"]}, "none"),
    ("a list of one type", {"type": ["string"]}, TEXT, "both"),
    # Texts
    ("a longest text comes", TEXT, {**TEXT, "maxLength": 5}, "forward"),
    ("a longest text grows", {**TEXT, "maxLength": 5}, {**TEXT, "maxLength": 6}, "backward"),
    ("a shortest text comes", TEXT, {**TEXT, "minLength": 5}, "forward"),
    ("a shortest text grows", {**TEXT, "minLength": 5}, {**TEXT, "minLength": 6}, "forward"),
    ("a pattern comes", TEXT, {**TEXT, "pattern": "a+"}, "forward"),
    ("a pattern changes", {**TEXT, "pattern": "a+"}, {**TEXT, "pattern": "a*"}, "none"),
    ("both limits move", {**TEXT, "minLength": 1, "maxLength": 5}, {**TEXT, "minLength": 2, "maxLength": 6}, "none"),
    # Numbers
    ("a maximum comes", NUMBER, {**NUMBER, "maximum": 9}, "forward"),
    ("a maximum grows", {**NUMBER, "maximum": 9}, {**NUMBER, "maximum": 9.5}, "backward"),
    ("a minimum comes", NUMBER, {**NUMBER, "minimum": 9}, "forward"),
    ("a minimum shrinks", {**NUMBER, "minimum": 9}, {**NUMBER, "minimum": 8}, "backward"),
    ("an exclusive maximum comes", NUMBER, {**NUMBER, "exclusiveMaximum": 9}, "forward"),
    ("an exclusive minimum grows", {**NUMBER, "exclusiveMinimum": 1}, {**NUMBER, "exclusiveMinimum": 2}, "forward"),
    ("steps come", INT, {**INT, "multipleOf": 5}, "forward"),
    ("steps grow", {**INT, "multipleOf": 5}, {**INT, "multipleOf": 10}, "forward"),
    ("steps change", {**INT, "multipleOf": 5}, {**INT, "multipleOf": 7}, "none"),
    ("steps are written otherwise", {**NUMBER, "multipleOf": 0.5}, {**NUMBER, "multipleOf": 0.50}, "both"),
    # Values
    ("a value comes", {"enum": ["a"]}, {"enum": ["a", "b"]}, "backward"),
    ("a value goes", {"enum": ["a", "b"]}, {"enum": ["a"]}, "forward"),
    ("a value takes the place of another", {"enum": ["a"]}, {"enum": ["b"]}, "none"),
    ("values change places", {"enum": ["a", "b"]}, {"enum": ["b", "a"]}, "both"),
    ("a value comes, with a type", {**TEXT, "enum": ["a"]}, {**TEXT, "enum": ["a", "b"]}, "backward"),
    ("1 is not true", {"enum": [1]}, {"enum": [True]}, "none"),
    ("a constant changes", {"const": 1}, {"const": 2}, "none"),
    ("a constant becomes one of several", {"const": "a"}, {"enum": ["a", "b"]}, "backward"),
    ("the same with a type", {**TEXT, "const": "a"}, {**TEXT, "enum": ["a", "b"]}, "backward"),
    ("a constant becomes the only value", {"const": "a"}, {"enum": ["a"]}, "both"),
    ("a constant becomes other values", {"const": "a"}, {"enum": ["b", "c"]}, "none"),
    ("the constant 1 is not true", {"const": 1}, {"enum": [True]}, "none"),
    ("a constant that is a list", {"const": ["a"]}, {"enum": ["a"]}, "none"),
    # Open objects
    ("an optional property comes", thing(a=INT), thing(a=INT, b=INT), "forward"),
    ("a mandatory property comes", thing(a=INT), thing("b", a=INT, b=INT), "forward"),
    ("a property that may be anything comes", thing(a=INT), thing(a=INT, b={}), "both"),
    ("and is mandatory", thing(a=INT), thing("b", a=INT, b={}), "forward"),
    ("and was mandatory before", thing("b", a=INT), thing("b", a=INT, b=True), "both"),
    ("an undeclared property becomes mandatory", thing(a=INT), thing("b", a=INT), "forward"),
    ("the same in a partly open object", partly(INT), partly(INT, "b"), "forward"),
    ("a property loses its type, and becomes mandatory", thing(a=INT), thing("a"), "none"),
    ("a property becomes mandatory", thing(a=INT), thing("a", a=INT), "forward"),
    ("and has a default", thing(a=INT), thing("a", a={**INT, "default": 0}), "both"),
    ("a property gets a wider type", thing(a=INT), thing(a=NUMBER), "backward"),
    ("a property gets another type", thing(a=INT), thing(a=TEXT), "none"),
    ("a property gets another name", thing(a=INT), thing(b=INT), "none"),
    ("properties change places", thing(a=INT, b=INT), thing(b=INT, a=INT), "both"),
    # Closed objects
    ("an optional property comes to a closed object", closed(a=INT), closed(a=INT, b=INT), "backward"),
    ("a mandatory one", closed(a=INT), closed("b", a=INT, b=INT), "none"),
    ("a mandatory one with a default", closed(a=INT), closed("b", a=INT, b={**INT, "default": 0}), "backward"),
    ("an impossible property goes", closed(a=INT, b=False), closed(a=INT), "both"),
    ("an object is closed", thing(a=INT), closed(a=INT), "forward"),
    ("an object is closed, and gets a property", thing(a=INT), closed(a=INT, b=INT), "forward"),
    # Partly open objects
    ("others get a schema", thing(a=INT), partly(TEXT, a=INT), "forward"),
    ("others get a wider schema", partly(INT, a=INT), partly(NUMBER, a=INT), "backward"),
    ("others get another schema", partly(INT, a=INT), partly(TEXT, a=INT), "none"),
    ("a property comes that fits the others", partly(TEXT, a=INT), partly(TEXT, a=INT, b=TEXT), "both"),
    ("a property comes that does not", partly(TEXT, a=INT), partly(TEXT, a=INT, b=INT), "none"),
    ("a property comes that is wider", partly(INT, a=INT), partly(INT, a=INT, b=NUMBER), "backward"),
    ("a closed object opens partly", closed(a=INT), partly(TEXT, a=INT), "backward"),
    # Other limits of objects
    ("a most of properties comes", thing(), {**thing(), "maxProperties": 3}, "forward"),
    ("a most of properties grows", {**thing(), "maxProperties": 3}, {**thing(), "maxProperties": 4}, "backward"),
    ("a least of properties grows", {**thing(), "minProperties": 3}, {**thing(), "minProperties": 4}, "forward"),
    ("a dependency comes", thing(a=INT), {**thing(a=INT), "dependencies": {"a": ["b"]}}, "forward"),
    (
        "a dependency grows",
        {**thing(a=INT), "dependencies": {"a": ["b"]}},
        {**thing(a=INT), "dependencies": {"a": ["b", "c"]}},
        "forward",
    ),
    ("a dependency of a schema comes", thing(a=INT), {**thing(a=INT), "dependencies": {"a": thing("b")}}, "forward"),
    # Arrays
    ("items get a wider type", array(INT), array(NUMBER), "backward"),
    ("items get another type", array(INT), array(TEXT), "none"),
    ("items get a type", {"type": "array"}, array(INT), "forward"),
    ("a most of items comes", array(INT), array(INT, maxItems=3), "forward"),
    ("a least of items shrinks", array(INT, minItems=3), array(INT, minItems=2), "backward"),
    ("items must differ", array(INT), array(INT, uniqueItems=True), "forward"),
    ("a third place", array([INT, INT]), array([INT, INT, INT]), "forward"),
    ("a third place for anything", array([INT, INT]), array([INT, INT, {}]), "both"),
    (
        "a third place where there were only two",
        array([INT, INT], additionalItems=False),
        array([INT, INT, INT], additionalItems=False),
        "backward",
    ),
    (
        "a third place that fits the others",
        array([INT], additionalItems=TEXT),
        array([INT, TEXT], additionalItems=TEXT),
        "both",
    ),
    ("a place gets another type", array([INT, INT]), array([INT, TEXT]), "none"),
    ("no more places", array([INT]), array([INT], additionalItems=False), "forward"),
    # Combinations
    ("a branch comes", {"oneOf": [INT, TEXT]}, {"oneOf": [INT, TEXT, NULL]}, "backward"),
    ("a branch goes", {"oneOf": [INT, TEXT, NULL]}, {"oneOf": [INT, TEXT]}, "forward"),
    ("branches change places", {"oneOf": [INT, TEXT]}, {"oneOf": [TEXT, INT]}, "both"),
    ("a branch gets a wider type", {"oneOf": [INT, TEXT]}, {"oneOf": [NUMBER, TEXT]}, "backward"),
    ("a branch gets another type", {"oneOf": [INT, TEXT]}, {"oneOf": [INT, NULL]}, "none"),
    ("one of becomes any of", {"oneOf": [INT, TEXT]}, {"anyOf": [INT, TEXT]}, "backward"),
    ("any of becomes all of", {"anyOf": [INT, TEXT]}, {"allOf": [INT, TEXT]}, "forward"),
    ("a type becomes one of several", INT, {"oneOf": [INT, TEXT]}, "backward"),
    ("a type becomes one of others", INT, {"oneOf": [NULL, TEXT]}, "none"),
    ("a type becomes all of one", INT, {"allOf": [INT]}, "both"),
    ("a demand comes", {"allOf": [thing(a=INT)]}, {"allOf": [thing(a=INT), thing(b=INT)]}, "forward"),
    ("the same branch twice", {"anyOf": [INT, TEXT]}, {"anyOf": [INT, TEXT, TEXT]}, "both"),
    ("less is forbidden", {"not": NUMBER}, {"not": INT}, "backward"),
    ("something else is forbidden", {"not": TEXT}, {"not": INT}, "none"),
    # Patterns
    ("a pattern gets a wider type", patterned(closed(), x=INT), patterned(closed(), x=NUMBER), "backward"),
    ("a pattern gets another type", patterned(thing(), x=INT), patterned(thing(), x=TEXT), "none"),
    ("a closed object gets a pattern", closed(), patterned(closed(), x=INT), "backward"),
    ("an open object gets a pattern", thing(), patterned(thing(), x=INT), "forward"),
    ("a pattern narrows a property", closed(x=NUMBER), patterned(closed(x=NUMBER), x=INT), "none"),
    (
        "a second pattern",
        patterned(closed(), **{"^a": INT}),
        patterned(closed(), **{"^a": INT, "^b": TEXT}),
        "backward",
    ),
    ("one that overlaps", patterned(closed(), a=INT), patterned(closed(), a=INT, b=TEXT), "none"),
    # References
    (
        "a definition gets a wider type",
        {**closed(a={"$ref": "#/definitions/t"}), "definitions": {"t": INT}},
        {**closed(a={"$ref": "#/definitions/t"}), "definitions": {"t": NUMBER}},
        "backward",
    ),
    ("a definition has another name", {"$ref": "#/definitions/a", "definitions": {"a": INT}}, INT, "both"),
    ("a schema that contains itself", node(a=INT), node(a=INT), "both"),
    ("and gets a property", node(a=INT), node(a=INT, b=INT), "backward"),
    ("and a property gets another type", node(a=INT), node(a=TEXT), "none"),
    # Newer drafts
    (
        "places of draft 2020-12",
        {
            "$schema": "https://json-schema.org/draft/2020-12/schema",
            "type": "array",
            "prefixItems": [INT],
            "items": False,
        },
        {
            "$schema": "https://json-schema.org/draft/2020-12/schema",
            "type": "array",
            "prefixItems": [INT, INT],
            "items": False,
        },
        "backward",
    ),
]


@pytest.mark.parametrize(("old", "new", "expected"), [pair[1:] for pair in PAIRS], ids=[pair[0] for pair in PAIRS])
def test_pair(old: Any, new: Any, expected: str) -> None:
    assert verdict(parse, "JSON", old, new) == expected
