"""Generates Avro schemas, valid and damaged, and values for the valid ones."""

from __future__ import annotations

import copy
import json
import random
from typing import Any

from barnabas.schemas.avro.types import PRIMITIVES, AvroType

_NAMES = ["A", "B", "C", "D", "E", "F", "x.A", "x.y.G", "H", "I", "J", "K"]
_LOGICAL = [
    {"type": "int", "logicalType": "date"},
    {"type": "long", "logicalType": "timestamp-millis"},
    {"type": "long", "logicalType": "timestamp-nanos"},
    {"type": "string", "logicalType": "date"},
    {"type": "string", "avro.java.string": "String", "__note": {"b": 1, "a": [1.5]}},
    {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 9},
    {"type": "bytes", "logicalType": "decimal", "precision": "4"},
]
_DEFAULTS = [None, True, 0, 7, 2**31, 2**63, 1.5, 1.0, "", "S", "1.5", "NaN", [], [1], ["S"], {}, {"a": 1}, {"a": None}]
_ODD = [*_DEFAULTS, *_NAMES, *sorted(PRIMITIVES), -1, "a-b", "1a", "é", "a.", ".A", "a..b", "x.int", "record", "IGNORE"]
_KEYS = ["name", "namespace", "type", "doc", "default", "aliases", "order", "size", "symbols", "fields", "items"]


def schema(rng: random.Random, depth: int = 3, names: list[str] | None = None) -> Any:
    """Most of these are valid."""
    names = [] if names is None else names
    kinds = ["primitive"] * 3 + ["logical", "enum", "fixed", *(["name"] * 2 if names else [])]
    kind = rng.choice(kinds + (["record"] * depth * 2 + ["array", "map", "union", "union"]) * bool(depth))
    match kind:
        case "primitive":
            return rng.choice(sorted(PRIMITIVES))
        case "logical":
            return copy.deepcopy(rng.choice(_LOGICAL))
        case "name":
            name = rng.choice(names if rng.random() < 0.8 else _NAMES)
            return name if rng.random() < 0.8 else {"type": name}
        case "array" | "map":
            return {"type": kind, "items" if kind == "array" else "values": schema(rng, depth - 1, names)}
        case "union":
            return [schema(rng, depth - 1, names) for _ in range(rng.randint(1, 3))]
    names.append(rng.choice([name for name in _NAMES if name not in names] or _NAMES))
    found = {"name": names[-1], "type": kind}
    found |= _some(rng, namespace=["x", "", "x.y"], doc=["", "é // */"], aliases=[["B"], ["z.Z", "A"]], owner=[1])
    if kind == "enum":
        return {**found, "symbols": rng.sample(["S", "M", "L"], rng.randint(1, 3)), **_some(rng, default=["S"])}
    if kind == "fixed":
        return {**found, "size": rng.randint(0, 2)}
    more = {"default": _DEFAULTS, "aliases": [["old"], ["z", "y"]], "order": ["descending"], "doc": ["d"]}
    fields = rng.sample("abcyz", rng.randint(0, 3))
    found["fields"] = [{"type": schema(rng, depth - 1, names), "name": name, **_some(rng, **more)} for name in fields]
    for field in found["fields"]:  # Java finds a field that is its own alias incompatible with itself
        if field["name"] in field.get("aliases", ()):
            del field["aliases"]
    return found


def changed(rng: random.Random, raw: Any) -> Any:
    """The schema with one attribute or item removed, repeated or replaced."""
    raw = copy.deepcopy(raw)
    parts, waiting = [], [raw]
    while waiting:
        if isinstance(part := waiting.pop(), dict | list) and part:
            parts.append(part)
            waiting += part.values() if isinstance(part, dict) else part
    if not parts:
        return rng.choice(_ODD)
    part, choice = rng.choice(parts), rng.random()
    key = rng.choice(list(part) if isinstance(part, dict) else range(len(part)))
    if choice < 0.25:
        del part[key]
    elif choice < 0.55 and isinstance(part, list):
        part.append(copy.deepcopy(part[key]))
    else:
        part[rng.choice(_KEYS) if choice < 0.55 else key] = rng.choice(_ODD) if choice < 0.9 else schema(rng, 1)
    return raw


def text(rng: random.Random, raw: Any) -> str:
    """Some have comments."""
    plain = json.dumps(raw)
    return rng.choice([plain, plain, f'/* "a */ {plain}', plain.replace("{", "{ // b\n", 1)])


def value(rng: random.Random, type: AvroType, depth: int = 8) -> Any:
    """A value as JSON. RecursionError if it found none that ends."""
    if depth < 0 or (type.kind in ("union", "enum") and not type.branches + type.symbols):
        raise RecursionError
    match type.kind:
        case "record":
            return {field.name: value(rng, field.type, depth - 1) for field in type.fields}
        case "union":
            return value(rng, rng.choice(type.branches), depth - 1)
        case "array":
            return [value(rng, type.inner, depth - 1)]
        case "map":
            return {"key": value(rng, type.inner, depth - 1)}
        case "enum":
            return rng.choice(type.symbols)
        case "fixed":
            return "f" * min(type.size, 100)
    moments = {("int", "date"): "2030-01-02", ("long", "timestamp-millis"): "2030-01-02T03:04:05+00:00"}
    plain = {"null": None, "boolean": True, "int": 7, "long": 2**40, "float": 0.5, "double": 0.25}
    return moments.get((type.kind, str(type.properties.get("logicalType"))), plain.get(type.kind, "soon"))


def _some(rng: random.Random, **choices: list[Any]) -> dict[str, Any]:
    return {name: copy.deepcopy(rng.choice(each)) for name, each in choices.items() if rng.random() < 0.2}
