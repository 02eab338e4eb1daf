"""Compiles the reader of an Avro type. Each piece of code reads `value` from `data`, and moves `at` past it."""

from __future__ import annotations

import struct
from collections.abc import Callable, Generator
from math import inf
from typing import Any, Final

from barnabas.schemas.avro.bounds import check_bounds, is_unbounded
from barnabas.schemas.avro.program import MAX_INLINED, Conversions, Program, block
from barnabas.schemas.avro.types import AvroType

_SIZE: Final = """\
size = data[at]
if size & 0x81:
    size, at = natural(data, at)
else:
    size >>= 1; at += 1
"""
_PLAIN: Final = {
    "null": "value = None",
    "boolean": "value = data[at] != 0; at += 1",
    "int": "value, at = number(data, at)",
    "long": "value, at = number(data, at)",
    "float": "value, = float32(data, at); at += 4",
    "double": "value, = float64(data, at); at += 8",
    "bytes": _SIZE + "value = data[at:(at := at + size)]",
    "string": _SIZE + "value = data[at:(at := at + size)].decode()",
}
_BLOCK: Final = """\
count, at = number(data, at)
if not count:
    break
if count < 0:
    at = number(data, at)[1]"""


def reader(
    type: AvroType, conversions: Conversions | None = None, *, names_branches: bool = True, names_nullable: bool = False
) -> Callable[[bytes], Any]:
    """The function raises ValueError for bad data. It ignores bytes after the value.

    `names_nullable`: a union of null and one type names its branch too, as in Avro's JSON encoding.
    """
    unbounded = is_unbounded(type)
    compiler = _Compiler(conversions, (1 if names_nullable else 2) if names_branches else inf, unbounded)
    run = compiler.compile(type, compiler.body)

    def read(data: bytes) -> Any:
        try:
            if unbounded:
                check_bounds(type, data)
            value, end = _on_a_stack(run(data, 0)) if unbounded else run(data, 0)
            if end > len(data):
                raise IndexError
        except (IndexError, struct.error):
            raise ValueError("the data does not fit the Avro schema that it names") from None
        except (OverflowError, RecursionError) as error:
            raise ValueError(str(error)) from None
        return value

    return read


def _on_a_stack(first: Generator[Any, Any, Any]) -> Any:
    """A type that contains itself may nest deeper than Python's calls, so its functions yield theirs."""
    stack, result = [first], None
    while stack:
        try:
            stack.append(stack[-1].send(result))
            result = None
        except StopIteration as done:
            stack.pop()
            result = done.value
    return result


def _number(data: bytes, at: int) -> tuple[int, int]:
    found = shift = 0
    while (byte := data[at]) > 0x7F:
        found += (byte - 0x80) << shift
        at += 1
        if (shift := shift + 7) > 63:
            raise IndexError
    found += byte << shift
    if shift == 63 and byte > 1:
        raise IndexError
    return ~(found >> 1) if found & 1 else found >> 1, at + 1


def _natural(data: bytes, at: int) -> tuple[int, int]:
    found = _number(data, at)
    if found[0] < 0:
        raise IndexError
    return found


class _Compiler(Program):
    def __init__(self, conversions: Conversions | None, names_from: float, yields: bool) -> None:
        """`names_from`: a union names its branch if it has so many types beside null."""
        floats = {"float32": struct.Struct("<f").unpack_from, "float64": struct.Struct("<d").unpack_from}
        super().__init__("data, at", {"number": _number, "natural": _natural, **floats})
        self._conversions: Final = conversions
        self._names_from: Final = names_from
        self._yields: Final = yields

    def body(self, type: AvroType) -> str:
        return ("yield from ()\n" if self._yields else "") + self._code(type) + "\nreturn value, at"

    def _part(self, type: AvroType) -> str:
        if self.inlines(type):
            return self._code(type)
        return f"value, at = {self._call(self.function(type))}"

    def _call(self, function: str) -> str:
        return f"{'yield ' if self._yields else ''}{function}(data, at)"

    def _code(self, type: AvroType) -> str:
        match type.kind, type.inner:
            case "record", _ if len(type.fields) > MAX_INLINED:
                return "value = {}\n" + self.each_field(type, f"value[name], at = {self._call('function')}")
            case "record", _:
                fields = [f"{self._part(each.type)}\nfield{at} = value\n" for at, each in enumerate(type.fields)]
                entries = ", ".join(f"{each.name!r}: field{at}" for at, each in enumerate(type.fields))
                return f"{''.join(fields)}value = {{{entries}}}"
            case "array", AvroType() as inner:
                return _collection("[]", self._part(inner), "items.append(value)")
            case "map", AvroType() as inner:
                return _collection("{}", _PLAIN["string"], "key = value", self._part(inner), "items[key] = value")
            case "union", _:
                return self._union(type)
            case "enum", _:
                code = f"{_SIZE}value = {self.constant(type.symbols)}[size]"
            case "fixed", _:
                code = f"value = data[at:(at := at + {type.size:d})]\nif at > len(data): raise IndexError"
            case kind, _:
                code = _PLAIN[kind]
        convert = self._conversions and self._conversions(type)
        return f"{code}\nvalue = {self.constant(convert)}(value)" if convert else code

    def _union(self, type: AvroType) -> str:
        is_named, cases = len(type.present) >= self._names_from, []
        for index, branch in enumerate(type.branches):
            naming = f"value = {{{branch.label!r}: value}}" if is_named and branch.kind != "null" else ""
            cases.append(block(f"case {index}", self._part(branch), naming))
        return _SIZE + block("match size", *cases, "case _: raise IndexError")


def _collection(empty: str, *item: str) -> str:
    blocks = block("while True", _BLOCK, block("for _ in range(abs(count))", *item))
    return f"items = {empty}\n{blocks}\nvalue = items"
