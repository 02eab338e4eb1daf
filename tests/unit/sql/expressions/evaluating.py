"""Evaluates SQL text over a row."""

import pytest

from barnabas.sql.dialect import DIALECTS, STANDARD
from barnabas.sql.expressions import compile_aggregates, compile_value, resolve_type, type_of
from barnabas.sql.language.parser import parse_expression, parse_type


def columns_of(declared):
    return resolve_type(parse_type(f"STRUCT<{declared}>")).fields if declared else ()


def rows(table):
    """Each line holds in both dialects, unless it starts with the name of one."""
    cases = []
    for line in table.strip().splitlines():
        only, _, rest = line.partition(": ")
        for name in [only] if only in DIALECTS else DIALECTS:
            sql, expected = (rest if only in DIALECTS else line).rsplit(" -> ", 1)
            cases.append(pytest.param(sql, expected, DIALECTS[name], id=f"{name}: {sql}"))
    return cases


def typed(sql, declared="", dialect=STANDARD):
    return str(type_of(parse_expression(sql), columns_of(declared), dialect))


def outcome(sql, declared="", *row, dialect=STANDARD):
    """The value, and what was reported."""
    reports = []
    expression, columns = parse_expression(sql), columns_of(declared)
    type_of(expression, columns, dialect)
    evaluate = compile_value(expression, columns, lambda error, text, _: reports.append(f"{text}: {error}"), dialect)
    return evaluate(row), reports


def value(sql, declared="", *row, dialect=STANDARD):
    result, reports = outcome(sql, declared, *row, dialect=dialect)
    assert reports == []
    return result


def failure(sql, declared="", *row, dialect=STANDARD):
    result, reports = outcome(sql, declared, *row, dialect=dialect)
    assert result is None
    (report,) = reports
    return report


def stop(error, text, row):
    raise error


def aggregates(sql, declared, report=None, dialect=STANDARD):
    return compile_aggregates([parse_expression(sql)], columns_of(declared), report or stop, dialect)
