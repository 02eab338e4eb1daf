"""Compiles the writer of an Avro type. Each piece of code adds `value` to the bytearray `out`."""

from __future__ import annotations

import struct
from collections.abc import Callable
from typing import Any, Final

from barnabas.protocol.types import encode_varint
from barnabas.schemas.avro.program import MAX_INLINED, Conversions, Program, block
from barnabas.schemas.avro.types import AvroType

_SIZED: Final = """\
size = len(value)
if size < 64:
    out.append(size + size)
else:
    number(out, size, 64)
out += value"""
_PLAIN: Final = {
    "null": "if value is not None: raise ValueError('only null fits the type null')",
    "boolean": "out.append(1 if value else 0)",
    "int": "number(out, value, 32)",
    "long": "number(out, value, 64)",
    "float": "out += float32(value)",
    "double": "out += float64(value)",
    "bytes": _SIZED,
    "string": "value = value.encode()\n" + _SIZED,
}
_CLASSES: Final = {
    "boolean": "bool",
    "int": "int",
    "long": "int",
    "float": "float",
    "double": "float",
    "array": "list",
    "bytes": "bytes",
    "fixed": "bytes",
    "string": "str",
    "enum": "str",
    "map": "dict",
    "record": "dict",
}


def writer(
    type: AvroType, conversions: Conversions | None = None, *, is_strict: bool = False
) -> Callable[[Any], bytes]:
    """The function raises ValueError. A record must have all its fields.

    `is_strict` is for values that nobody has checked: each must have just the class and the fields of its type, and no
    union may leave a choice.
    """
    compiler = _Compiler(conversions, is_strict)
    run = compiler.compile(type, compiler.body)

    def write(value: Any) -> bytes:
        out = bytearray()
        try:
            run(out, value)
        except KeyError as error:
            raise ValueError(f"{error} is a missing field, or an unknown symbol") from None
        except (TypeError, AttributeError, ArithmeticError, RecursionError, struct.error) as error:
            raise ValueError(f"the value does not fit the Avro schema: {error}") from None
        return bytes(out)

    return write


def _number(out: bytearray, number: int, bits: int) -> None:
    rest = number + number if number >= 0 else ~(number + number)
    if rest >> bits:
        raise ValueError(f"a number needs more than {bits} bits")
    while rest > 0x7F:
        out.append(rest & 0x7F | 0x80)
        rest >>= 7
    out.append(rest)


class _Compiler(Program):
    def __init__(self, conversions: Conversions | None, is_strict: bool) -> None:
        floats = {"float32": struct.Struct("<f").pack, "float64": struct.Struct("<d").pack}
        super().__init__("out, value", {"number": _number, **floats})
        self._conversions: Final = conversions
        self._is_strict: Final = is_strict

    def body(self, type: AvroType) -> str:
        code = self._code(type)
        if self._is_strict and type.kind in _CLASSES:
            extra = f" or len(value) != {len(type.fields)}" if type.kind == "record" else ""
            code = f"if type(value) is not {_CLASSES[type.kind]}{extra}: raise ValueError\n{code}"
        convert = self._conversions and self._conversions(type)
        return f"value = {self.constant(convert)}(value)\n{code}" if convert else code

    def _part(self, type: AvroType) -> str:
        return self.body(type) if self.inlines(type) else f"{self.function(type)}(out, value)"

    def _code(self, type: AvroType) -> str:
        match type.kind, type.inner:
            case "record", _ if len(type.fields) > MAX_INLINED:
                return self.each_field(type, "function(out, value[name])")
            case "record", _:
                fields = (f"\nvalue = record[{each.name!r}]\n{self._part(each.type)}" for each in type.fields)
                return "record = value" + "".join(fields)
            case "array", AvroType() as inner:
                return _collection("value in value", self._part(inner))
            case "map", AvroType() as inner:
                key = self._part(AvroType("string"))
                return _collection("value, item in value.items()", key, "value = item", self._part(inner))
            case "union", _:
                return self._union(type)
            case "enum", _:
                indexes = {symbol: encode_varint(index) for index, symbol in enumerate(type.symbols)}
                return f"out += {self.constant(indexes)}[value]"
            case "fixed", _:
                return f"if len(value) != {type.size:d}: raise ValueError('a fixed has another size')\nout += value"
        return _PLAIN[type.kind]

    def _union(self, type: AvroType) -> str:
        heads = {branch: f"out += {encode_varint(index)!r}" for index, branch in enumerate(type.branches)}
        present = type.present
        code = refusal = "raise ValueError('the value fits no type of its union')"
        if len(present) == 1:
            code = f"{heads[present[0]]}\n{self._part(present[0])}"
        elif not self._is_strict:
            cases = (block(f"case {{{each.label!r}: value}}", heads[each], self._part(each)) for each in present)
            code = block("match value", *cases, f"case _: {refusal}")
        null = next((head for branch, head in heads.items() if branch.kind == "null"), refusal)
        return f"{block('if value is None', null)}\n{block('else', code)}"


def _collection(loop: str, *item: str) -> str:
    return block("if value", "number(out, len(value), 64)", block(f"for {loop}", *item)) + "\nout.append(0)"
