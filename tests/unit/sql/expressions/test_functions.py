"""Scalar and table functions. The examples in the manual run as tests, and the tables here add the edges."""

import re
from decimal import Decimal

import pytest

from barnabas.sql.dialect import STANDARD
from barnabas.sql.errors import SqlError
from barnabas.sql.expressions import compile_table_functions
from barnabas.sql.functions import LIMITS, find_function
from barnabas.sql.functions.library import CATEGORIES
from barnabas.sql.language.parser import parse_expression
from tests.unit.sql.expressions.evaluating import columns_of, failure, outcome, rows, typed, value

SCALARS = [category.function(name) for category in CATEGORIES for name in category.names() if category.kind == "scalar"]


@pytest.mark.parametrize("function", SCALARS, ids=lambda function: function.name)
def test_the_examples_in_the_manual_are_true(function):
    assert function.description
    assert function.examples or function.name == "RANDOM"
    for call, result in function.examples:
        assert repr(value(call)) == repr(value(result)), call


EDGES = r"""
ksqldb: SQRT(-1) -> nan
ksqldb: EXP(1000) -> inf
ksqldb: SINH(-1000) -> -inf
ksqldb: ACOS(2) -> nan
COT(-0E0) -> -inf
ksqldb: LN(0) -> -inf
ksqldb: LOG(1, 5) -> nan
ksqldb: LOG(0.5, 0) -> inf
ksqldb: POWER(0, -1) -> inf
ksqldb: POWER(-8, 0.5) -> nan
ksqldb: POWER(-1E300, 3) -> -inf
ABS(-1234567890123456789012345678901234567890.5) -> Decimal('1234567890123456789012345678901234567890.5')
SIGN(0E0) -> 0
CEIL(9.9) -> Decimal('10.0')
CEIL(-0.5) -> Decimal('0.0')
CEIL(7) -> 7
ksqldb: FLOOR(1E0 / 0) -> inf
ksqldb: ROUND(-2.5) -> Decimal('-2')
ROUND(-2.51) -> Decimal('-3')
ROUND(9.9) -> Decimal('10')
ksqldb: ROUND(0.49999999999999994E0) -> 0
ROUND(1.005E0, 2) -> 1.01
ROUND(-0.4E0, 0) -> 0.0
ROUND(55.5, -2) -> Decimal('100.0')
ROUND(55.5, -2000000000) -> Decimal('0.0')
ROUND(1.5E0, 2000000000) -> 1.5
TRUNC(-199.9E0, -2) -> -100.0
GREATEST(1, 2.5, 2E0) -> 2.5
GREATEST(1.5, 1.25) -> Decimal('1.50')
GREATEST(FROM_DAYS(3), '1970-01-06') -> 5
LEAST(CAST(NULL AS INT), NULL) -> None
RANDOM() BETWEEN 0 AND 1 -> True
UNIX_TIMESTAMP() / 86400000 - UNIX_DATE() IN (0, -1) -> True
ksqldb: CHR(55296) -> None
CHR('\ud83c\udf75') -> '🍵'
ksqldb: CHR('75') -> None
CONCAT(NULL, NULL) -> ''
CONCAT(TO_BYTES('a', 'ascii'), NULL) -> b'a'
CONCAT_WS(NULL, 'a') -> None
ELT(0, 'a') -> None
INSTR('banana', 'an', -3) -> 2
INSTR('banana', 'an', -2, 2) -> 2
INSTR('aaa', 'aa', 1, 2) -> 2
INSTR('banana', '', 1, 2000000000) -> 0
ksqldb: LPAD('a', 3, '') -> None
RPAD(TO_BYTES('a', 'utf8'), 3, TO_BYTES('-', 'utf8')) -> b'a--'
MASK_KEEP_RIGHT('ab', 5) -> 'ab'
MASK_RIGHT('ab', 0) -> 'ab'
SPLIT('', '') -> ['']
ksqldb: SUBSTRING('abc', 0, 2) -> 'ab'
ksqldb: SUBSTRING('abc', -9, 1) -> 'a'
ksqldb: SUBSTRING('abc', 2, -1) -> ''
SUBSTRING('abc', 2, NULL) -> None
REGEXP_EXTRACT('\w+', 'été') -> 't'
REGEXP_EXTRACT('\p{L}+', 'été') -> 'été'
REGEXP_EXTRACT('[\w&&[^a-c]]+', 'abcde') -> 'de'
REGEXP_EXTRACT('[^\d\s]+', '1 ab') -> 'ab'
REGEXP_EXTRACT('\Q(?1)\E\056', 'x(?1).') -> '(?1).'
REGEXP_EXTRACT('(?i)TEA', 'tea') -> 'tea'
ksqldb: REGEXP_EXTRACT('a', 'a', 1) -> None
REGEXP_EXTRACT_ALL('a|(b)', 'ab', 1) -> [None, 'b']
REGEXP_EXTRACT_ALL('|a', 'a') -> ['', '']
REGEXP_REPLACE('ab', '(?<first>a)', '${first}$12\$') -> 'aa2$b'
REGEXP_REPLACE('abc', 'b*', '-') -> '-a--c-'
REGEXP_SPLIT_TO_ARRAY(',a', ',') -> ['', 'a']
REGEXP_SPLIT_TO_ARRAY('ab', '') -> ['a', 'b']
ksqldb: TO_BYTES('é', 'ascii') -> b'?'
TO_BYTES('YQ', 'base64') -> b'a'
ENCODE('0xa', 'hex', 'base64') -> 'Cg=='
LEN(UUID()) -> 36
ksqldb: EXTRACTJSONFIELD('{"a": null}', '$.a') -> 'null'
EXTRACTJSONFIELD('{"a\"": {"b": 2}}', '$["a\""][b]') -> '2'
EXTRACTJSONFIELD('[[1e3]]', '$[0][0]') -> '1e3'
EXTRACTJSONFIELD('[5]', '$[-1]') -> None
EXTRACTJSONFIELD('{"a": "é\n"}', '$') -> '{"a":"é\\n"}'
IS_JSON_STRING('NaN') -> False
IS_JSON_STRING('1 2') -> False
IS_JSON_STRING(LPAD('', 100000, '[')) -> False
JSON_ARRAY_CONTAINS('[true]', 1) -> False
JSON_ARRAY_CONTAINS('[1]', '1') -> False
JSON_ARRAY_CONTAINS('[null]', NULL) -> True
JSON_ARRAY_CONTAINS('[2.50]', 2.5) -> True
JSON_KEYS('[]') -> None
JSON_CONCAT('1', NULL) -> None
TO_JSON_STRING(NULL) -> 'null'
TO_JSON_STRING(MAP(1 := FROM_UNIXTIME(5), 2 := NULL)) -> '{"1":"1970-01-01T00:00:00.005","2":null}'
ksqldb: TO_JSON_STRING(ARRAY[1E10, 0E0 / 0]) -> '[1.0E10,"NaN"]'
URL_EXTRACT_HOST('http://jo@[::1]:80/') -> '[::1]'
URL_EXTRACT_HOST('shop.example') -> None
URL_EXTRACT_PATH('http://a b/') -> None
URL_EXTRACT_PATH('http://shop.example') -> ''
URL_EXTRACT_PARAMETER('http://x/?a&b=1', 'a') -> ''
URL_EXTRACT_PATH('mailto:jo@shop.example') -> None
URL_ENCODE_PARAM('é~*') -> '%C3%A9%7E*'
DATESUB(HOURS, 1, FROM_DAYS(0)) -> -1
CONVERT_TZ('2024-03-31T02:30', 'Europe/Oslo', 'UTC') = '2024-03-31T01:30' -> True
ARRAY_CONCAT(NULL, ARRAY[1]) -> [1]
ARRAY_CONCAT(ARRAY[1], ARRAY[2.5]) -> [Decimal('1.0'), Decimal('2.5')]
ksqldb: ARRAY_CONTAINS(NULL, 1) -> False
ARRAY_DISTINCT(ARRAY[MAP('a' := 1, 'b' := 2), MAP('b' := 2, 'a' := 1)]) = ARRAY[MAP('a' := 1, 'b' := 2)] -> True
ARRAY_UNION(ARRAY[1], NULL) -> None
ksqldb: ARRAY_JOIN(ARRAY[TRUE, FALSE], NULL) -> 'truefalse'
ksqldb: ARRAY_SORT(ARRAY[0E0 / 0, 2E0, 1E0]) -> [1.0, 2.0, nan]
ksqldb: SLICE(ARRAY[1, 2], 2, 3) -> None
GENERATE_SERIES(3000000000, 3000000001) -> [3000000000, 3000000001]
MAP_UNION(NULL, MAP('a' := 1)) -> {'a': 1}
IFNULL(CAST(NULL AS DOUBLE), 0) -> 0.0
JSON_CONCAT('7') -> '7'
JSON_ARRAY_CONTAINS('[4.0]', 4) -> False
JSON_ARRAY_CONTAINS(NULL, 4) -> None
TO_JSON_STRING(STRUCT(z := 1, m := MAP('y' := 2, 'x' := 3))) -> '{"M":{"x":3,"y":2},"Z":1}'
MAP_KEYS(MAP('b' := 1, 'a' := 2)) -> ['a', 'b']
MAP_VALUES(MAP('b' := 1, 'a' := 2)) -> [2, 1]
ksqldb: SLICE(ARRAY[1, 2], -1, 2) -> None
SPLIT_TO_MAP('a=b', '=', '=') -> None
ksqldb: REGEXP_SPLIT_TO_ARRAY('a,', ',*') -> ['a']
CHR('\u0074ea') -> 'tea'
ENCODE('-_8!', 'base64', 'hex') -> 'fbff'
ksqldb: GREATEST(TO_BYTES('01', 'hex'), TO_BYTES('ff', 'hex')) -> b'\x01'
FORMAT_DATE(TRIM('2024-03-09'), 'd MMM') -> '9 Mar'
FROM_BYTES(TRIM('dGVh'), 'utf8') -> 'tea'
DATEADD(NULL, 1, FROM_DAYS(0)) -> None
PARSE_DATE('1970-2-3', 'yyyy-MM-dd') -> 33
ksqldb: PARSE_DATE('1969-13-32', 'yyyy-MM-dd') -> 31
PARSE_DATE('3February70', 'ddMMMyy') -> 33
PARSE_DATE('1970-034 00:00', 'yyyy-DDD HH:mm') -> 33
NULLIF(1, NULL) -> 1
TRANSFORM(ARRAY['a', NULL], x => UCASE(x)) -> ['A', None]
TRANSFORM(ARRAY[1, NULL], x => IFNULL(x, 0) + 1) -> [2, 1]
TRANSFORM(ARRAY[1, 2], x => TRANSFORM(ARRAY[10], y => x + y)) -> [[11], [12]]
FILTER(ARRAY[1, NULL], x => x > 0) -> [1]
REDUCE(ARRAY[0.25, 0.5], CAST(0 AS DECIMAL(4, 2)), (s, x) => s + x) -> Decimal('0.75')
REDUCE(CAST(NULL AS ARRAY<INT>), 7, (s, x) => s + x) -> 7
REDUCE(ARRAY[1], CAST(NULL AS INT), (s, x) => x) -> None
standard: TO_JSON_STRING(ARRAY[1E10, 'NaN'::DOUBLE]) -> '[1.0E10,"NaN"]'
standard: ARRAY_SORT(ARRAY['NaN'::DOUBLE, 2E0, 1E0]) -> [1.0, 2.0, nan]
standard: TO_JSON_STRING(TIME '09:30:00.250') -> '"09:30:00.250"'
standard: JSON_RECORDS('{"a": null}') -> {'a': None}
ksqldb: JSON_RECORDS('{"a": null}') -> {'a': 'null'}
standard: ROUND(-2.5E0) -> -3.0
ksqldb: ROUND(-2.5E0) -> -2
standard: LOG(100) -> 2.0
ksqldb: LOG(100) = LN(100) -> True
standard: 'a' || NULL -> None
ksqldb: 'a' || NULL -> 'a'
ksqldb: SUBSTR('teapot', -5, 2) -> 'ea'
standard: NULLIF('NaN'::DOUBLE, 'NaN'::DOUBLE) -> None
ksqldb: NULLIF(0E0 / 0, 0E0 / 0) -> nan
ksqldb: POW(0, -1) -> inf
ksqldb: INITCAP('earl GREY-blend') -> 'Earl Grey-blend'
ksqldb: INSTR(NULL, 'an') -> 0
ksqldb: ARRAY_JOIN(ARRAY[5, NULL, 6]) -> '5,null,6'
ksqldb: GENERATE_SERIES(3, 1) -> [3, 2, 1]
ksqldb: FORMAT_DATE(PARSE_TIMESTAMP('2026-02-30', 'yyyy-MM-dd')::DATE, 'YYYY-MM-DD') -> '2026-02-59'
FORMAT_DATE(FROM_DAYS(40), 'YYYY-ww MMM') -> '1970-07 Feb'
standard: ROUND(-2.5) -> Decimal('-3')
standard: ROUND(0.49999999999999994E0) -> 0.0
standard: LPAD('a', 3, '') -> 'a'
standard: SUBSTRING('abc', 0, 2) -> 'a'
standard: SUBSTRING('abc', -9, 1) -> ''
standard: EXTRACTJSONFIELD('{"a": null}', '$.a') -> None
standard: ARRAY_CONTAINS(NULL, 1) -> None
standard: ARRAY_JOIN(ARRAY[TRUE, FALSE], NULL) -> None
standard: SLICE(ARRAY[1, 2], 2, 3) -> [2]
standard: SLICE(ARRAY[1, 2], -1, 2) -> [1, 2]
standard: REGEXP_SPLIT_TO_ARRAY('a,', ',*') -> ['a', '']
standard: GREATEST(TO_BYTES('01', 'hex'), TO_BYTES('ff', 'hex')) -> b'\xff'
standard: TRANSFORM(ARRAY[1, NULL], x => ABS(x + 1)) -> [2, None]
standard: TRANSFORM(MAP('a' := 'b', 'c' := NULL), (k, v) => k, (k, v) => UCASE(v)) -> {'a': 'B', 'c': None}
standard: FILTER(ARRAY['a', NULL], x => x LIKE 'a') -> ['a']
standard: FILTER(ARRAY[TRUE, NULL], x => x) -> [True]
standard: GENERATE_SERIES(1, 5, -1) -> []
standard: TRANSFORM(ARRAY[1, NULL], x => x + 1) -> [2, None]
standard: GREATEST(1, 3000000000) -> 3000000000
"""


@pytest.mark.parametrize(("sql", "expected", "dialect"), rows(EDGES))
def test_edges(sql, expected, dialect):
    assert repr(value(sql, dialect=dialect)) == expected


FAILURES = r"""
GEO_DISTANCE(91, 0, 0, 0) -> latitude
GEO_DISTANCE(0, 0, 0, 0, 'feet') -> KM or MILES
MASK('a', 'XX', 'x', 'n', '-') -> one character
FORMAT_DATE(TRIM('soon'), 'yyyy') -> 'soon' is not a DATE
FORMAT_DATE(FROM_DAYS(0), 'HH') -> no time of day
FORMAT_TIME('10:00', 'yyyy') -> no date
PARSE_DATE('2024 10', 'yyyy HH') -> no time of day
PARSE_TIME('2024 10', 'yyyy HH') -> no date
STRINGTODATE('2024-03-09!', 'yyyy-MM-dd') -> does not match
ksqldb: TRANSFORM(ARRAY[1, NULL], x => ABS(x + 1)) -> met NULL
TRANSFORM(ARRAY['00', '?'], x => TO_BYTES(x, 'hex')) -> is not hex
ksqldb: TRANSFORM(MAP('a' := 'b', 'c' := NULL), (k, v) => k, (k, v) => UCASE(v)) -> is NULL
ksqldb: FILTER(ARRAY['a', NULL], x => x LIKE 'a') -> met NULL
ksqldb: FILTER(ARRAY[TRUE, NULL], x => x) -> is NULL
MASK_LEFT('a', -1) -> negative
REGEXP_REPLACE('a', 'a', '$1') -> no group for $1
ksqldb: REGEXP_EXTRACT(CONCAT('('), 'a') -> not a regular expression
TO_BYTES('abc', 'hex') -> 'abc' is not hex
FROM_BYTES(TO_BYTES('a', 'utf8'), 'latin1') -> must be hex
INT_FROM_BYTES(TO_BYTES('00', 'hex')) -> must be 4 bytes
UUID(TO_BYTES('00', 'hex')) -> must be 16 bytes
JSON_ITEMS('[') -> is not JSON
EXTRACTJSONFIELD('{}', 'a') -> is not a path
URL_DECODE_PARAM('50%') -> hexadecimal
FORMAT_TIMESTAMP(FROM_UNIXTIME(0), 'HH', '../../etc/passwd') -> is not a time zone
ARRAY_SORT(ARRAY[1], 'up') -> ASC or DESC
ksqldb: GENERATE_SERIES(1, 5, -1) -> do not lead
ksqldb: TRANSFORM(ARRAY[1, NULL], x => x + 1) -> met NULL
TRANSFORM(ARRAY[1, 0], x => 1 / x) -> division by zero
TRANSFORM(MAP('a' := 1, 'A' := 2), (k, v) => UCASE(k), (k, v) => v) -> same key
standard: REGEXP_EXTRACT(CONCAT('('), 'a'::TEXT) -> not a regular expression
standard: PARSE_DATE('2026-25-12', 'yyyy-MM-dd') -> '2026-25-12' is not a date
standard: PARSE_DATE('2026-02-30', 'yyyy-MM-dd') -> '2026-02-30' is not a date
standard: PARSE_DATE('2026-400', 'yyyy-DDD') -> has only 365 days
standard: PARSE_TIMESTAMP('2026-02-30 10', 'yyyy-MM-dd HH') -> '2026-02-30 10' is not a date
standard: STRINGTODATE('2026-04-31', 'yyyy-MM-dd') -> '2026-04-31' is not a date
standard: FROM_BYTES(TO_BYTES('ff', 'hex'), 'utf8') -> is not utf8
standard: SQRT(-1) -> it has no result for -1.0
standard: EXP(1000) -> it has no result for 1000.0
standard: SINH(-1000) -> it has no result for -1000.0
standard: ACOS(2) -> it has no result for 2.0
standard: LN(0) -> it has no result for 0.0
standard: LOG(1, 5) -> it has no result for 1.0 and 5.0
standard: LOG(0.5, 0) -> it has no result for 0.5 and 0.0
standard: POWER(0, -1) -> it has no result for 0.0 and -1.0
standard: POWER(-8, 0.5) -> it has no result for -8.0 and 0.5
standard: POWER(-1E300, 3) -> it has no result for -1.0E300 and 3.0
standard: FLOOR(1E0 / 0) -> division by zero
standard: CHR(55296) -> 55296 is not a character's number
standard: CHR('75') -> '75' is not an escape of a character
standard: SUBSTRING('abc', 2, -1) -> the length must not be negative, but is -1
standard: TO_BYTES('é', 'ascii') -> 'é' is not ascii
standard: PARSE_DATE('1969-13-32', 'yyyy-MM-dd') -> '1969-13-32' is not a date or time in 'yyyy-MM-dd'
"""


@pytest.mark.parametrize(("sql", "cause", "dialect"), rows(FAILURES))
def test_a_call_that_fails_gives_null_and_one_report(sql, cause, dialect):
    assert cause in failure(sql, dialect=dialect)


REFUSALS = r"""
UCAES('a') -> no function UCAES. Did you mean UCASE?
UCASE(1) -> UCASE does not take (INTEGER). It takes:
UCASE(*) -> does not take *
SQRT('4') -> does not take (STRING)
COALESCE() -> does not take ()
COALESCE(1, 'a') -> does not take (INTEGER, STRING)
COALESCE(NULL, NULL) -> bare NULL
ENTRIES(NULL, TRUE) -> bare NULL
ksqldb: GREATEST(1, 3000000000) -> mix BIGINT and INTEGER
ARRAY_MAX(ARRAY[ARRAY[1]]) -> does not take
FORMAT_DATE('soon', 'yyyy') -> 'soon' is not a DATE
REGEXP_EXTRACT('(', 'a') -> not a regular expression
REGEXP_EXTRACT('(a{9999}){9999}', 'a') -> repeats too much
REGEXP_EXTRACT('(a{999})(?i){999}', 'a') -> nothing to repeat
REGEXP_EXTRACT('(a{999})\Q\E{999}', 'a') -> repeats too much
REGEXP_EXTRACT('((((((((((((((((a)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+', 'a') -> repeats too much
REGEXP_EXTRACT('(a|(?R))', 'a') -> may not have (?R
REGEXP_EXTRACT('(?x)(a{9999}) {9999}', 'a') -> repeats too much
FILTER(ARRAY[1], x => x) -> must give BOOLEAN, but gives INTEGER
FILTER(ARRAY[1], (x, y) => TRUE) -> a lambda of 2
REDUCE(ARRAY[0.5], 0, (s, x) => s + x) -> must give INTEGER
TRANSFORM(ARRAY[1], x => TRANSFORM(ARRAY[2], x => x)) -> needs a name that no other has
TRANSFORM(ARRAY[1], x => SUM(x)) -> cannot be here
MAX(TRUE) -> No BOOLEAN is larger
TOPK(1, 0) -> between 1 and
TOPK(1, 1 + 1) -> k CONSTANT INTEGER
standard: REGEXP_EXTRACT('a', 'a', 1) -> the pattern has no group 1.
standard: REGEXP_EXTRACT(CONCAT('('), 'a') -> the pattern comes first, and the text second
standard: REGEXP_EXTRACT_ALL(LCASE('a1'), '\d') -> the pattern comes first
standard: REGEXP_REPLACE('a', '(a)', '\1') -> names a group as $1
standard: FORMAT_DATE(FROM_DAYS(0), 'YYYY-MM-dd') -> write y and d
standard: PARSE_DATE('2024-03-09', 'yyyy-MM-DD') -> write y and d
standard: PARSE_TIMESTAMP('2024-03-09', 'yyyy-mm-dd') -> M is the month
standard: DATE_FORMAT(NOW(), 'HH:MM') -> M is the month
"""


@pytest.mark.parametrize(("sql", "message", "dialect"), rows(REFUSALS))
def test_a_call_that_cannot_work_is_refused(sql, message, dialect):
    with pytest.raises(SqlError, match=re.escape(message)):
        typed(sql, dialect=dialect)


@pytest.mark.parametrize(
    "sql",
    [
        "LPAD('a', 2000000000, 'b')",
        "GENERATE_SERIES(0, 2000000000)",
        f"CONCAT({'text, ' * 20}text)",
        "REPLACE(text, 'a', text)",
        "REGEXP_REPLACE(text, '', text)",
        "REGEXP_EXTRACT_ALL('(?=(.*))', text, 1)",
        "ARRAY_JOIN(GENERATE_SERIES(1, 100), text)",
        "TRANSFORM(GENERATE_SERIES(1, 100), n => text)",
        "REDUCE(GENERATE_SERIES(1, 100), 'a', (s, n) => s + s)",
        "REDUCE(GENERATE_SERIES(1, 100), 'a', (s, n) => ENCODE(s, 'utf8', 'hex'))",
        "REDUCE(GENERATE_SERIES(1, 100), ARRAY[1], (s, n) => ARRAY_CONCAT(s, s))",
        "REDUCE(GENERATE_SERIES(1, 100), ARRAY[''], (s, n) => ARRAY_CONCAT(s, ARRAY[text]))",
        "TO_JSON_STRING(" * 20 + "'\"'" + ")" * 20 + " IS NULL",
    ],
)
def test_no_call_makes_a_value_beyond_the_limit(sql, monkeypatch):
    monkeypatch.setattr(LIMITS, "value_size", 10_000)
    result, reports = outcome(sql, "text STRING", "a" * 1000)
    assert not result
    assert "larger than the limit of 10,000 bytes" in reports[0]


def test_a_cast_that_fails_in_a_lambda_spares_the_other_items():
    assert outcome("TRANSFORM(ARRAY['1', 'x'], x => CAST(x AS INT))")[0] == [1, None]


def test_a_regular_expression_that_would_take_years_fails(monkeypatch):
    monkeypatch.setattr(LIMITS, "regex_seconds", 0.01)
    assert "takes more than 0.01 s" in failure("REGEXP_EXTRACT('(a|aa)+$', text)", "text STRING", "a" * 200 + "!")


def test_lambdas_that_would_take_years_fail_once(monkeypatch):
    monkeypatch.setattr(LIMITS, "lambda_seconds", 0.01)
    sql = "TRUE"
    for name in "abcde":
        sql = f"FILTER(many, {name} => {sql}) IS NULL"
    result, reports = outcome(sql, "many ARRAY<INT>", list(range(1000)))
    assert result is True
    assert [report.rpartition(": ")[2] for report in reports] == ["the lambdas take more than 0.01 s"]


def test_like_takes_no_time_for_a_pattern_with_many_wildcards():
    assert value(f"text LIKE '{'%a' * 100}%b'", "text STRING", "a" * 5000) is False


def exploded(*calls, row):
    reports = []
    columns = columns_of("a ARRAY<INT>, b ARRAY<DECIMAL(2, 1)>")
    functions = compile_table_functions(
        list(map(parse_expression, calls)), columns, lambda *one: reports.append(one), STANDARD
    )
    return list(functions.rows(row)), [str(error) for error, _, _ in reports]


def test_table_functions_stand_side_by_side():
    half = Decimal("0.5")
    assert exploded("EXPLODE(a)", "EXPLODE(b)", row=([1, None], [half])) == ([(1, half), (None, None)], [])
    assert exploded("EXPLODE(a)", row=(None, None)) == ([], [])


def test_cube_explode_leaves_out_each_set_of_items():
    assert exploded("CUBE_EXPLODE(a)", row=([4, None, 9], None))[0] == [
        ([None, None, None],),
        ([None, None, 9],),
        ([4, None, None],),
        ([4, None, 9],),
    ]
    rows, (report,) = exploded("CUBE_EXPLODE(a)", row=(list(range(100)), None))
    assert rows == []
    assert "larger than the limit" in report


def test_a_function_describes_itself():
    function = find_function("substring")
    assert (function.name, function.kind, function.category) == ("SUBSTRING", "scalar", "Strings")
    assert str(function.signatures[1]) == "(text BYTES, start INTEGER, [length INTEGER]) -> BYTES"
