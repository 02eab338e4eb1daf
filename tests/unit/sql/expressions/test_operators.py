"""Types, casts and operators, beyond what the random expressions reach."""

import re
from decimal import Decimal

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.java.numbers import double_text
from barnabas.sql.dialect import STANDARD
from barnabas.sql.errors import Position, SqlError
from barnabas.sql.expressions import Source, Variable, compile_row, compile_value, constant_value, resolve_type
from barnabas.sql.language import expressions as tree
from barnabas.sql.language.parser import parse_expression, parse_type
from barnabas.sql.types import INTEGER, STRING, Field, SqlType, StructType, text
from tests.unit.sql.expressions.evaluating import columns_of, failure, outcome, rows, typed, value

VALUES = r"""
CAST(1E7 AS STRING) -> '1.0E7'
CAST(-1.25E-4 AS STRING) -> '-1.25E-4'
CAST(123.5E0 AS STRING) -> '123.5'
CAST(0.000000010 AS STRING) -> '0.000000010'
CAST(ARRAY[1, NULL] AS STRING) -> '[1, null]'
CAST(MAP('a' := TRUE) AS STRING) -> '{a=true}'
CAST(STRUCT(a := 1, b := CAST(NULL AS INT), c := 'x') AS STRING) -> 'Struct{A=1,C=x}'
CAST(FROM_UNIXTIME(-1) AS STRING) -> '1969-12-31T23:59:59.999'
CAST(CAST(FROM_UNIXTIME(-1) AS DATE) AS STRING) -> '1969-12-31'
ksqldb: CAST(CAST(FROM_UNIXTIME(60000) AS TIME) AS STRING) -> '00:01'
CAST(FROM_DAYS(2) AS TIMESTAMP) -> 172800000
CAST('1970-01-01T02:00:00.1234+01:00' AS TIMESTAMP) -> 3600123
CAST('1971' AS TIMESTAMP) -> 31536000000
CAST('TRUE' AS BOOLEAN) -> True
CAST('No' AS BOOLEAN) -> False
CAST('+007' AS INT) -> 7
CAST(' 1e3 ' AS DOUBLE) -> 1000.0
CAST('-0.004' AS DECIMAL(3, 2)) -> Decimal('0.00')
CAST('-1.005' AS DECIMAL(3, 2)) -> Decimal('-1.01')
CAST(ARRAY['1', NULL] AS ARRAY<INT>) -> [1, None]
CAST(ARRAY[] AS ARRAY<INT>) -> []
CAST(MAP('1' := 2) AS MAP<INT, STRING>) -> {1: '2'}
CAST(STRUCT(a := 1, b := 2) AS STRUCT<c INT, a STRING>) -> {'C': None, 'A': '1'}
ARRAY[NULL, 1, '30', 3000000000] -> [None, 1, 30, 3000000000]
ARRAY[1, '2.50'] -> [Decimal('1.00'), Decimal('2.50')]
ARRAY['a', 1.50, TRUE] -> ['a', '1.50', 'true']
ARRAY[TRUE, 'N', 'ye'] -> [True, False, True]
ARRAY[FROM_DAYS(1), '1970-01-03'] -> [1, 2]
ARRAY[ARRAY[1], ARRAY['2'], ARRAY[NULL]] -> [[1], [2], [None]]
ARRAY[STRUCT(a := 1), STRUCT(b := 'x', a := '2')] -> [{'A': 1, 'B': None}, {'A': 2, 'B': 'x'}]
MAP('a' := 1, 2 := 2E0) -> {'a': 1.0, '2': 2.0}
MAP('a' := ARRAY[1]) IN (MAP('a' := ARRAY['1'])) -> True
'7' IN (6, 7) -> True
STRUCT(a := 1) = STRUCT(a := 1.0) -> True
FROM_UNIXTIME(86400000) = FROM_DAYS(1) -> True
FROM_UNIXTIME(5) BETWEEN '1970' AND CONCAT('1970-01-02') -> True
ksqldb: TO_BYTES('7f', 'hex') > TO_BYTES('80', 'hex') -> True
1 IS DISTINCT FROM CAST(NULL AS INT) -> True
CASE 2 WHEN 1 THEN 'one' WHEN 2.0 THEN 'two' END -> 'two'
CASE WHEN FALSE THEN 1 END -> None
'5%' LIKE '_!%' ESCAPE '!' -> True
'50' LIKE '_!%' ESCAPE '!' -> False
ksqldb: CAST(NULL AS STRING) + '!' -> 'null!'
CAST(NULL AS STRING) NOT LIKE 'a%' -> None
ksqldb: NOT CAST(NULL AS INT) > 5 -> True
NOT CAST(NULL AS INT) * 2 > 5 -> None
CAST(' Ye' AS BOOLEAN) -> True
ksqldb: CAST('2.5f' AS DOUBLE) -> 2.5
CAST('dGVh' AS BYTES) -> b'tea'
ksqldb: CAST(0.1E0 AS DECIMAL(21, 20)) -> Decimal('0.10000000000000000555')
ksqldb: CAST(CAST('09:30:05.250' AS TIME) AS VARCHAR(3)) -> '09:30:05'
CAST(ARRAY['4'] AS INT ARRAY) -> [4]
ARRAY[1, '3e1'] -> [Decimal('1'), Decimal('30')]
DECIMAL '2e1' -> Decimal('20')
ksqldb: 1.0000 / 0.5 -> Decimal('2.0000000')
ksqldb: 1.0 / 3 -> Decimal('0.333333333333')
FALSE AND 1 / 0 = 1 -> False
CASE WHEN TRUE THEN 1 ELSE 1 / 0 END -> 1
standard: CAST(CAST(FROM_UNIXTIME(60000) AS TIME) AS STRING) -> '00:01:00'
standard: TO_BYTES('7f', 'hex') > TO_BYTES('80', 'hex') -> False
standard: CAST(NULL AS STRING) + '!' -> None
standard: NOT CAST(NULL AS INT) > 5 -> None
standard: CAST(0.1E0 AS DECIMAL(21, 20)) -> Decimal('0.10000000000000000000')
standard: CAST(CAST('09:30:05.250' AS TIME) AS VARCHAR(3)) -> '09:30:05.250'
standard: 1.0000 / 0.5 -> Decimal('2.0000000000000000')
standard: 1.0 / 3 -> Decimal('0.3333333333333333')
standard: CAST('-inf' AS DOUBLE) -> -inf
standard: CAST('NaN' AS DOUBLE) -> nan
standard: NULL + 1 -> None
standard: 1 = NULL -> None
"""


@pytest.mark.parametrize(("sql", "expected", "dialect"), rows(VALUES))
def test_values(sql, expected, dialect):
    assert repr(value(sql, dialect=dialect)) == expected


FAILURES = """
ksqldb: CAST('NaN' AS DOUBLE) -> is not a finite number
CAST('?' AS BYTES) -> is not Base64
ksqldb: CAST(1E0 / 0 AS DECIMAL(3, 1)) -> does not fit
1 % 0 -> division by zero
1.0 / 0.0 -> division by zero
CAST('2147483648' AS INT) -> is not an INTEGER
CAST('1_000' AS BIGINT) -> is not a BIGINT
ksqldb: CAST('inf' AS DOUBLE) -> is not a number
CAST(99.95 AS DECIMAL(3, 1)) -> does not fit into DECIMAL(3, 1)
CAST('1e999999' AS DECIMAL(3, 1)) -> does not fit
CAST('2023-02-29' AS DATE) -> has no day 29
CAST('24:00:00' AS TIME) -> is not a time of day
CAST(ARRAY['1', 'x'] AS ARRAY<INT>) -> is not an INTEGER
standard: CAST('2.5f' AS DOUBLE) -> '2.5f' is not a number
standard: CAST(1E0 / 0 AS DECIMAL(3, 1)) -> division by zero
"""


@pytest.mark.parametrize(("sql", "cause", "dialect"), rows(FAILURES))
def test_an_operation_that_fails_gives_null_and_one_report(sql, cause, dialect):
    assert cause in failure(sql, dialect=dialect)


REFUSALS = """
1 + 'a' -> + does not work on INTEGER and STRING
'a' * 'b' -> * does not work
-'a' -> sign - does not work
1 = '1' -> cannot compare INTEGER with STRING
TRUE < FALSE -> cannot compare
ARRAY[1] < ARRAY[2] -> cannot compare
FROM_DAYS(1) = CAST('10:00' AS TIME) -> cannot compare DATE with TIME
ksqldb: NULL + 1 -> bare NULL
DECIMAL 'ten' -> Expected a number
'a' LIKE 'a!' ESCAPE '!' -> nothing follows
ksqldb: 1 = NULL -> Use IS NULL
1 AND TRUE -> AND needs a BOOLEAN
1 LIKE 'a' -> LIKE works on strings
'a' LIKE 'a' ESCAPE 'ab' -> one character
1 IN ('one') -> 'one' is not a number
TRUE IN (1) -> INTEGER follows BOOLEAN
TRUE IN ('maybe') -> is not a BOOLEAN
'a' IN (LEN('a')) -> INTEGER follows STRING
ARRAY[] -> is not known
MAP('a' := NULL) -> is not known
STRUCT(a := NULL) -> is not known
STRUCT(a := 1, a := 2) -> two fields named A
MAP(ARRAY[1] := 1) -> keys of a map cannot be
STRUCT(price := 1)->prize -> no field PRIZE. Did you mean PRICE?
ARRAY[1]['a'] -> cannot be STRING
'abc'[1] -> Only an array or a map
CASE WHEN TRUE THEN 1 ELSE 'a' END -> STRING follows INTEGER
CASE WHEN TRUE THEN NULL END -> has no type
CAST(TRUE AS INT) -> no cast from BOOLEAN to INTEGER
CAST(TO_BYTES('a', 'utf8') AS STRING) -> no cast from BYTES
CAST(1 AS DECIMAL(2, 3)) -> scale of DECIMAL(2, 3)
CAST(1 AS DECIMAL) -> needs a precision
CAST(1 AS BIGNIT) -> Did you mean BIGINT?
"""


@pytest.mark.parametrize(("sql", "message", "dialect"), rows(REFUSALS))
def test_refusals(sql, message, dialect):
    with pytest.raises(SqlError, match=re.escape(message)):
        typed(sql, dialect=dialect)


def test_a_refusal_points_at_the_part_that_is_wrong():
    with pytest.raises(SqlError) as refusal:
        typed("1 +\n  LEN(nmae)", "name STRING")
    assert refusal.value.position == Position(2, 7)
    assert str(refusal.value).endswith("Did you mean NAME?")


def test_only_the_operation_that_fails_becomes_null():
    assert outcome("ARRAY[1, 6 / n, IFNULL(6 / n, 2)]", "n INT", 0)[0] == [1, None, 2]
    reports = []
    expressions = [parse_expression("6 / n"), parse_expression("n + 1")]
    select = compile_row(expressions, columns_of("n INT"), lambda *report: reports.append(report), STANDARD)
    assert select((0,)) == [None, 1]
    ((error, sql, row),) = reports
    assert (str(error), sql.strip("()"), row) == ("division by zero", "6 / N", (0,))


@pytest.mark.parametrize(
    ("sql", "type", "expected"),
    [
        ("1", "DECIMAL(3, 1)", Decimal("1.0")),
        ("2.0", "INT", 2),
        ("STRUCT(c := 1)", "STRUCT<a INT>", {"A": None}),
        ("'12'", "BIGINT", 12),
        ("1 + 1", "DOUBLE", 2.0),
        ("'1970-01-02'", "DATE", 1),
        ("NULL", "ARRAY<INT>", None),
        ("ARRAY[]", "ARRAY<INT>", []),
        ("STRUCT(b := MAP('k' := NULL))", "STRUCT<a INT, b MAP<STRING, INT>>", {"A": None, "B": {"k": None}}),
    ],
)
def test_a_constant_takes_the_type_of_its_column(sql, type, expected):
    assert repr(constant_value(parse_expression(sql), resolve_type(parse_type(type)), STANDARD)) == repr(expected)


@pytest.mark.parametrize(
    ("sql", "type"),
    [
        ("1.5", "INT"),
        ("3000000000", "INT"),
        ("1.25", "DECIMAL(3, 1)"),
        ("1 / 0", "INT"),
        ("TRUE", "INT"),
        ("'a'", "BYTES"),
        ("n", "INT"),
    ],
)
def test_a_constant_that_would_lose_something_is_refused(sql, type):
    with pytest.raises(SqlError):
        constant_value(parse_expression(sql), resolve_type(parse_type(type)), STANDARD)


def test_text_from_a_statement_never_reaches_the_source():
    marked = "MARK'\"\n"
    literal, column = tree.StringLiteral(marked), tree.ColumnReference(marked)
    struct = tree.FieldAccess(tree.StructConstructor(((marked, literal),)), marked)
    each = tree.Lambda((marked,), tree.Like(tree.LambdaVariable(marked), literal, "'"))
    items = tree.ArrayConstructor((struct, tree.FieldAccess(column, marked), tree.DecimalLiteral("4711.5")))
    variables = {marked: Variable("c", StructType((Field(marked, STRING),)))}
    source = "\n".join(Source(print, STANDARD).assign("x", tree.Call("FILTER", (items, each)), variables))
    assert "def " in source
    assert not re.search("MARK|4711|['\"]", source)


def test_long_and_deep_expressions_compile():
    assert value(" + ".join(["n"] * 90), "n INT", 1) == 90
    assert value(f"CASE {' '.join(f'WHEN 6 / n = {k} THEN {k}' for k in range(300))} END", "n INT", 2) == 3
    chain = tree.ColumnReference("P")
    for _ in range(3000):
        chain = tree.Logical("OR", chain, tree.ColumnReference("P"))
    assert compile_value(chain, columns_of("p BOOLEAN"), print, STANDARD)((None,)) is None


def test_branches_deeper_than_python_allows_are_refused():
    nested = tree.IntegerLiteral(1)
    for _ in range(90):
        nested = tree.Case((tree.When(tree.BooleanLiteral(True), nested),))
    with pytest.raises(SqlError, match="too many conditions"):
        compile_value(nested, [Field("N", INTEGER)], print, STANDARD)


def test_a_type_survives_a_stored_plan():
    type = resolve_type(parse_type("STRUCT<a ARRAY<DECIMAL(4, 2)>, `b` MAP<VARCHAR, INT>>"))
    assert str(type) == "STRUCT<`A` ARRAY<DECIMAL(4, 2)>, `b` MAP<STRING, INTEGER>>"
    assert msgspec.json.decode(msgspec.json.encode(type), type=SqlType) == type


@given(st.integers(-(2**63), 2**63 - 1), st.floats(allow_nan=False))
def test_every_timestamp_and_double_survives_as_text(millis, number):
    assert text.parse_timestamp(text.format_timestamp(millis)) == millis
    assert text.parse_time(text.format_time(millis)) == millis % 86_400_000
    assert text.parse_double(double_text(number)) == number


@pytest.mark.parametrize("shown", ["1970-01-01 01:00:00.005 +01:00", "1970-01-01 00:00:00.005 UTC"])
def test_a_time_from_a_page_of_the_console_is_read(shown):
    assert text.parse_timestamp(shown) == 5
