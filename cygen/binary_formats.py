"""Writes C functions for the methods of a `struct.Struct` of big-endian integers.

Where the buffer is too short or a value does not fit, they call the method itself, which raises its usual error.
"""

from __future__ import annotations

import ast
import re
import struct

from cygen.sources import Definition

METHODS = ("pack_into", "unpack_from")


def format_of(found: object) -> str | None:
    match found:
        case (
            Definition(node=ast.Assign(value=ast.Call(maker, [ast.Constant(str(text))])))
            | Definition(node=ast.AnnAssign(value=ast.Call(maker, [ast.Constant(str(text))])))
        ) if ast.unparse(maker) in ("Struct", "struct.Struct") and re.fullmatch(">[bBhHiIq]+", text):
            return text
    return None


def function(name: str, method: str, text: str, original: str) -> str:
    """`original` is an expression for the struct."""
    fields = [
        (struct.calcsize(text[:at]), struct.calcsize(f">{code}"), int(code.islower()))
        for at, code in enumerate(text)
        if at
    ]
    size = struct.calcsize(text)
    if method == "unpack_from":
        values = "".join(f"read_number(at + {start}, {width}, {signed}), " for start, width, signed in fields)
        return f"""\
cdef inline ({"int64_t, " * len(fields)}) {name}(object buffer, int64_t offset=0) except *:
    cdef unsigned char *at = bytes_at(buffer, offset, {size}, False)
    if at == NULL:
        return {original}.unpack_from(buffer, offset)
    return {values}
"""
    values = "".join(f", v{start}" for start, _, _ in fields)
    fit = " and ".join(f"fits(v{start}, {width}, {signed})" for start, width, signed in fields)
    writes = "; ".join(f"write_number(at + {start}, {width}, v{start})" for start, width, _ in fields)
    return f"""\
cdef inline {name}(object buffer, int64_t offset{values.replace(" v", " int64_t v")}):
    cdef unsigned char *at = bytes_at(buffer, offset, {size}, True)
    if at == NULL or not ({fit}):
        return {original}.pack_into(buffer, offset{values})
    {writes}
"""
