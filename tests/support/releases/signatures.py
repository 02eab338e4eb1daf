"""Signatures as lines of text, and whether a new one accepts every call that an old one did."""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Iterable, Mapping, Set
from enum import Enum
from importlib import import_module
from inspect import Parameter
from pathlib import PurePath
from typing import Any, NamedTuple

_UNKNOWN = "..."
"""The default of a key of a TypedDict."""


def value_text(value: Any) -> str:
    """The same on every Python, and without the `, ` that separates parameters."""
    match value:
        case Enum():
            return value_text(value.value)
        case PurePath():
            return value_text(str(value))
        case float() if value.is_integer():
            return str(int(value))
        case Set():
            return value_text(sorted(value))
        case Mapping():
            text = repr(dict(value))
        case _:
            text = getattr(value, "__name__", repr(value))
    return f"<{type(value).__name__}>" if " at 0x" in text else text.replace(", ", ",")


def signature_text(function: Any, *, has_self: bool = False) -> str:
    """As Python writes it, without types. The keys of `**settings: Unpack[...]` count as parameters."""
    parameters = list(inspect.signature(function).parameters.values())
    if has_self and parameters[0].kind is not Parameter.VAR_POSITIONAL:
        del parameters[0]

    def of_kind(kind: object) -> list[str]:
        return [
            each.name if each.default is each.empty else f"{each.name}={value_text(each.default)}"
            for each in parameters
            if each.kind is kind
        ]

    named = of_kind(Parameter.KEYWORD_ONLY)
    if of_kind(Parameter.VAR_KEYWORD):
        named += [*_unpacked(function, parameters[-1]), "**"]
    either, takes_more = of_kind(Parameter.POSITIONAL_OR_KEYWORD), bool(of_kind(Parameter.VAR_POSITIONAL))
    return joined(of_kind(Parameter.POSITIONAL_ONLY), either, named, takes_more=takes_more)


def joined(by_position: list[str], either: list[str], named: list[str], *, takes_more: bool = False) -> str:
    star = ["*args"] if takes_more else ["*"] if named else []
    return f"({', '.join([*by_position, *(['/'] if by_position else []), *either, *star, *named])})"


def _unpacked(function: Any, parameter: Parameter) -> list[str]:
    found = re.match(r"Unpack\[(\w+)", str(parameter.annotation))
    if not found:
        return []
    module = inspect.getmodule(inspect.unwrap(function.__init__ if inspect.isclass(function) else function))
    if not hasattr(module, found[1]):  # it is imported only for type checkers
        imports = (node for node in ast.walk(ast.parse(inspect.getsource(module))) if isinstance(node, ast.ImportFrom))
        module = import_module(next(node.module for node in imports if found[1] in (each.name for each in node.names)))
    keys = getattr(module, found[1])
    return [key if key in keys.__required_keys__ else f"{key}={_UNKNOWN}" for key in keys.__annotations__]


class _Parameter(NamedTuple):
    name: str
    default: str
    position: int | None
    has_keyword: bool


def _parsed(signature: str) -> list[_Parameter]:
    words = signature[1:-1].split(", ")
    found, has_keyword, has_position = [], "/" not in words, True
    for word in filter(None, words):
        name, _, default = word.partition("=")
        if word == "/":
            has_keyword = True
        elif word != "*":
            default = _UNKNOWN if word.startswith("*") else default
            found.append(_Parameter(name, default, len(found) if has_position else None, has_keyword))
        has_position = has_position and not word.startswith("*")
    return found


def incompatibilities(old: str, new: str) -> Iterable[str]:
    unmatched = _parsed(new)
    by_name = {each.name: each for each in unmatched if each.has_keyword}
    by_position = {each.position: each for each in unmatched}
    for was in _parsed(old):
        now = by_name.get(was.name) if was.has_keyword else by_position.get(was.position)
        if now not in unmatched:
            yield f"{was.name} is gone"
            continue
        unmatched.remove(now)
        if was.position not in (None, now.position):
            yield f"{was.name} has moved"
        if was.default and not now.default:
            yield f"{was.name} is now required"
        elif was.default not in ("", _UNKNOWN, now.default):
            yield f"the default of {was.name} was {was.default}, and is {now.default}"
    yield from (f"{each.name} is new and required" for each in unmatched if not each.default)
