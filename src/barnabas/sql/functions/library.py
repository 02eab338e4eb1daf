"""Finds a function by its name, among the built-in ones and then among those that users installed."""

from __future__ import annotations

from msgspec.structs import replace

from barnabas.sql.dialect import STANDARD, Dialect
from barnabas.sql.errors import SqlError, did_you_mean
from barnabas.sql.functions import installed, table
from barnabas.sql.functions.aggregate import collecting, numeric
from barnabas.sql.functions.ksqldb import aggregates, scalars
from barnabas.sql.functions.model import Category, Function, Kind
from barnabas.sql.functions.scalar import (
    binary,
    collections,
    json_text,
    lambdas,
    nulls,
    numbers,
    regexes,
    standard,
    strings,
    times,
    urls,
)

_MODULES = (numbers, strings, regexes, binary, json_text, urls, times, collections, lambdas, nulls, standard)
CATEGORIES: tuple[Category, ...] = tuple(module.define for module in (*_MODULES, numeric, collecting, table))


def built_in(name: str) -> Function | None:
    """The built-in function that a call with this name means. It loads no installed one."""
    for category in (*CATEGORIES, standard.operators):
        if name in category and not (category is standard.define and name in installed.entry_points()):
            return category.function(name)
    return None


def _find(name: str) -> Function | None:
    name = name.upper()
    if function := built_in(name):
        return function
    return installed.load(name) if name in installed.entry_points() else None


def find_function(name: str, dialect: Dialect = STANDARD) -> Function:
    """Finds a function, whatever the case of its name.

    Raises:
        SqlError: There is none, or it is a user's and cannot be loaded.
    """
    function = _find(name)
    if function is None:
        raise SqlError(f"There is no function {name.upper()}.{did_you_mean(name, _names())}")
    if function.origin == "builtin" and not dialect.has_standard_functions:
        for variants in (scalars.define, aggregates.define):
            if function.name in variants:
                return replace(variants.function(function.name), category=function.category)
    return function


def function_kind(name: str) -> Kind | None:
    function = _find(name)
    return None if function is None else function.kind


def all_functions() -> list[Function]:
    """All functions by name. One that cannot be loaded has no signatures, and the cause as its description."""
    functions = []
    for name in _names():
        try:
            functions.append(find_function(name))
        except SqlError as error:
            origin = installed.entry_points()[name][0].value
            functions.append(Function(name, "scalar", installed.CATEGORY, error.message, (), origin=origin))
    return functions


def _names() -> list[str]:
    return sorted({*(name for category in CATEGORIES for name in category.names()), *installed.entry_points()})
