"""Compiled random expressions give what a plain interpreter of ksqlDB's dialect gives."""

import math
import os
from decimal import Decimal
from fractions import Fraction
from random import Random

import pytest

from barnabas.sql.dialect import KSQLDB
from barnabas.sql.errors import EvaluationError
from barnabas.sql.expressions import compile_filter, compile_value, type_of
from barnabas.sql.language.parser import parse_expression
from barnabas.sql.types import DecimalType
from barnabas.sql.types.inexact import inexact_results
from tests.support.tiers import sample
from tests.unit.sql.expressions.evaluating import columns_of
from tests.unit.sql.expressions.interpreter import COLUMNS, DECLARED, Terms, random_row

EXPRESSIONS = 2 * int(os.environ.get("EXAMPLES", "100"))


def expect_only_bad_values(error, text, row):
    assert isinstance(error, EvaluationError), text


@pytest.mark.parametrize("seed", sample(range(6), every=6, rest=pytest.mark.proof))
@inexact_results("ksqldb")
def test_the_compiler_agrees_with_the_interpreter(seed):
    random, columns = Random(seed), columns_of(DECLARED)
    rows = [random_row(random) for _ in range(20)]
    results = nulls = 0
    for _ in range(EXPRESSIONS):
        kind = random.choice(list(COLUMNS))
        term = Terms(random).term(kind, random.randint(1, 3))
        expression = parse_expression(term.sql)
        declared = type_of(expression, columns, KSQLDB)
        if kind == "DECIMAL":
            assert declared == DecimalType(sum(term.digits), term.digits[1]), term.sql
        else:
            assert declared.kind.startswith(kind), term.sql
        evaluate = compile_value(expression, columns, expect_only_bad_values, KSQLDB)
        passes = compile_filter(expression, columns, expect_only_bad_values, KSQLDB) if kind == "BOOLEAN" else None
        for row in rows:
            got, wanted = evaluate(tuple(row.values())), term.run(row)
            results, nulls = results + 1, nulls + (got is None)
            if isinstance(got, Decimal):
                assert got.as_tuple().exponent == -declared.scale, (term.sql, row)
                assert got or not got.is_signed(), (term.sql, row)
                assert Fraction(got) == wanted, (term.sql, row)
            else:
                assert type(got) is type(wanted), (term.sql, row)
                assert got == wanted or (math.isnan(got) and math.isnan(wanted)), (term.sql, row)
            if passes:
                assert passes(tuple(row.values())) is bool(wanted), (term.sql, row)
    assert 0.05 < nulls / results < 0.5


def test_by_default_each_other_result_is_reported():
    random, columns, reports = Random(0), columns_of(DECLARED), []
    rows = [tuple(random_row(random).values()) for _ in range(20)]
    for _ in range(EXPRESSIONS):
        sql = Terms(random).term(random.choice(list(COLUMNS)), 2).sql
        evaluate = compile_value(parse_expression(sql), columns, lambda *report: reports.append(report), KSQLDB)
        for row in rows:
            with inexact_results("ksqldb"):
                wrapped = evaluate(row)
            reports.clear()
            assert repr(evaluate(row)) == repr(wrapped) or reports, (sql, row)
