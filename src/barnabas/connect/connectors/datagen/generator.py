"""Draws the records of an Avro schema.

A record depends only on the random numbers and on `counts`, so a task that stores both resumes exactly. Each record is
written as Avro and read by the converter's codec, which gives it the types that it would have in any other connector.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from string import ascii_lowercase
from typing import Any, Final
from uuid import UUID

from barnabas.connect.connectors.datagen.rules import (
    PROPERTY,
    Rules,
    decimals,
    kind_of,
    lengths,
    numbers,
    rules_of,
    sequence,
)
from barnabas.connect.converters.registry.avro import AvroCodec
from barnabas.connect.data import Schema
from barnabas.schemas.avro.defaults import Defaults
from barnabas.schemas.avro.parser import parse_avro
from barnabas.schemas.avro.resolving import default_as_read
from barnabas.schemas.avro.types import AvroType, simple_name
from barnabas.schemas.avro.writing import writer
from barnabas.schemas.matching_texts import matching

Draw = Callable[[Random], Any]
MAX_COST: Final = 1_000_000
_ATTEMPTS: Final = 10_000


class _FieldError(ValueError):
    """Its text already names the field."""


class Generator:
    def __init__(self, text: str) -> None:
        """Raises ValueError."""
        type = parse_avro(text).type
        if type.kind != "record":
            raise ValueError("the schema must be a record")
        self.counts: Final[dict[str, int]] = {}
        """How many values each iteration has given, by the path of its field."""
        self.cost = 0
        """The most values and characters that a record can have."""
        self._codec: Final = AvroCodec(text)
        self._write: Final = writer(type)
        self._draw: Final = self._compile(type, simple_name(type.name), 1)

    def draw(self, random: Random) -> tuple[Schema, dict[str, Any]]:
        return self._codec.decode(self._write(self._draw(random)))

    def _compile(self, type: AvroType, path: str, times: int) -> Draw:
        """One record has this type at most so many `times`."""
        try:
            rules = rules_of(type)
            self._spend(times * (1 + type.size + len(rules.prefix + rules.suffix)))
            if rules.options:
                draw = self._options(type, rules.options, times)
            elif rules.iteration:
                draw = self._counting(sequence(type.kind, rules.iteration), path)
            elif type.kind in ("record", "union", "array", "map"):
                draw = self._nested(type, rules, path, times)
            else:
                draw = self._simple(type, rules, times)
                draw(Random(0))
        except _FieldError:
            raise
        except (ValueError, OverflowError, RecursionError) as error:
            raise _FieldError(f"{path}: {error}") from None
        return (lambda random: f"{rules.prefix}{draw(random)}{rules.suffix}") if type.kind == "string" else draw

    def _spend(self, cost: int) -> None:
        self.cost += cost
        if self.cost > MAX_COST:
            raise ValueError(f"a record could be too large, with more than {MAX_COST:,} values and characters")

    def _options(self, type: AvroType, given: list[Any], times: int) -> Draw:
        options, write = [], writer(type)
        for each in given:
            if not Defaults().fits(each, type):
                raise ValueError(f"{each!r} among the options does not fit the type {type.label}")
            options.append(default_as_read(each, type))
        self._spend(times * max(len(write(each)) for each in options))
        return lambda random: random.choice(options)

    def _counting(self, value_at: Callable[[int], Any], path: str) -> Draw:
        def draw(_: Random) -> Any:
            self.counts[path] += 1
            return value_at(self.counts[path] - 1)

        self.counts[path] = 0
        return draw

    def _nested(self, type: AvroType, rules: Rules, path: str, times: int) -> Draw:
        if type.kind == "union":
            if not (branches := [self._branch(each, type, path, times) for each in type.branches]):
                raise ValueError("the union is empty")
            return lambda random: random.choice(branches)(random)
        if type.inner is None:
            if misplaced := [each.name for each in type.fields if PROPERTY in each.properties]:
                raise ValueError(f"move the {PROPERTY} of {misplaced[0]} inside its type")
            fields = {each.name: self._compile(each.type, f"{path}.{each.name}", times) for each in type.fields}
            return lambda random: {name: draw(random) for name, draw in fields.items()}
        sizes = lengths(rules.length)
        times *= sizes[-1] or 1
        item = self._compile(type.inner, f"{path}.{type.inner_key}", times)
        if type.kind == "array":
            return lambda random: [item(random) for _ in range(random.choice(sizes))]
        key = self._compile(AvroType("string", properties={PROPERTY: rules.keys or {}}), f"{path}.keys", times)
        return lambda random: {key(random): item(random) for _ in range(random.choice(sizes))}

    def _branch(self, type: AvroType, union: AvroType, path: str, times: int) -> Draw:
        if type.kind == "null" or len(union.present) == 1:
            return self._compile(type, path, times)
        draw = self._compile(type, f"{path}.{type.label}", times)
        return lambda random: {type.label: draw(random)}

    def _simple(self, type: AvroType, rules: Rules, times: int) -> Draw:
        sizes = lengths(rules.length)
        match kind_of(type):
            case "null":
                return lambda _: None
            case "boolean":
                return lambda random: random.random() < rules.odds
            case "enum":
                return lambda random: type.symbols[random.randrange(len(type.symbols))]
            case "decimal":
                return decimals(type, rules.range)
            case "fixed":
                return lambda random: random.randbytes(type.size)
            case "bytes":
                self._spend(times * sizes[-1])
                return lambda random: random.randbytes(random.choice(sizes))
            case "string" if rules.regex is not None:
                draw, cost = matching(rules.regex, sizes[-1])
                self._spend(times * cost)
                return draw if rules.length is None else _of_length(draw, sizes, min(_ATTEMPTS, MAX_COST // cost))
            case "string" if type.properties.get("logicalType") == "uuid" and rules.length is None:
                return lambda random: str(UUID(bytes=random.randbytes(16), version=4))
            case "string":
                self._spend(times * sizes[-1])
                return lambda random: "".join(random.choices(ascii_lowercase, k=random.choice(sizes)))
        return numbers(type, rules.range)


def _of_length(draw: Draw, sizes: range, attempts: int) -> Draw:
    def fitting(random: Random) -> Any:
        for _ in range(attempts):
            if len(text := draw(random)) in sizes:
                return text
        raise ValueError("the regex rarely or never gives this length; put the length into the regex, as in a{5,9}")

    return fitting
