"""Drawn expressions and aggregates give PostgreSQL's result, or fail where it fails and name the cause."""

import math
import re
from decimal import Decimal
from random import Random

import psycopg
import pytest

from barnabas.sql.dialect import STANDARD
from barnabas.sql.errors import EvaluationError
from barnabas.sql.expressions import compile_aggregates, compile_filter, compile_value
from barnabas.sql.language.parser import parse_expression
from tests.unit.sql.expressions.evaluating import columns_of, stop

SEEDS = [*range(2), *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(2, 30))]
COLUMNS = {
    "i": ("INT", "int", [0, 1, -1, 2, 3, -7, 10], [2**31 - 1, -(2**31)]),
    "l": ("BIGINT", "bigint", [0, 5, -3, 2**31], [2**63 - 1, -(2**63), 2**53 + 1]),
    "m": ("DECIMAL(9, 2)", "numeric(9, 2)", ["0.00", "19.99", "-2.50", "2.50", "0.05"], ["9999999.99"]),
    "x": ("DOUBLE", "float8", [0.0, 0.1, -2.5, 3.5, 19.99], [1e20, -1e308, 1e308, math.nan, math.inf, -math.inf]),
    "s": ("STRING", "text", ["", "12", " a b-c\t", "Tea", "a,b,,c", "null"], ["100%", "🍵'", "on", "2.5f", "NaN"]),
    "b": ("BYTES", "bytea", [b"", b"\x01", b"\x7f", b"\x80", b"\xff\x00"], [b"a"]),
    "p": ("BOOLEAN", "bool", [True, False], [True]),
}
COLUMNS |= {name * 2: column for name, column in COLUMNS.items()}
DECLARED = columns_of(", ".join(f"{name} {column[0]}" for name, column in COLUMNS.items()))
LITERALS = {"i": ["0", "2", "(-3)"], "m": ["(-2.5)", "0.5"], "s": ["''", "'a'", "','"], "p": ["TRUE", "FALSE"]}

# A letter in braces is a term of that column's type. After ` ~ ` stands PostgreSQL's spelling, where it differs.
ARITHMETIC = ["{T} + {T}", "{T} - {T}", "{T} * {T}", "{T} / NULLIF({T}, 0)", "-{T}", "ABS({T})", "{T} + NULL"]
ANY = [
    *("COALESCE({T}, {T})", "NULLIF({T}, {T})", "CASE WHEN {p} THEN {T} ELSE {T} END"),
    "CASE {i} WHEN {i} THEN {T} WHEN NULL THEN {T} END",
]
ORDERED = [*ANY, "GREATEST({T}, {T})", "LEAST({T}, {T}, NULL)"]
TESTS = [
    *(f"{{T}} {it} {{T}}" for it in ("=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM", "IS NOT DISTINCT FROM")),
    *(f"{{T}} {no}{it}" for no in ("", "NOT ") for it in ("BETWEEN {T} AND {T}", "IN ({T}, {T})", "IN ({T}, NULL)")),
    *("{T} IS NULL", "{T} = NULL", "{T} IS DISTINCT FROM NULL"),
]
FORMS = {
    "i": [
        *(*ARITHMETIC, *ORDERED, "{i} / {i}", "{i} % {i}", "MOD({i}, {i})", "LENGTH({s})"),
        *(f"CAST({{{it}}} AS INT)" for it in "lmxs"),
        "INSTR({s}, {s}) ~ STRPOS({s}, {s})",
        "ARRAY_LENGTH(GENERATE_SERIES(1, {i} % 9)) ~ (SELECT (SELECT COUNT(*)::int FROM GENERATE_SERIES(1, n))"
        " FROM (SELECT {i} % 9 n) t WHERE n IS NOT NULL)",
        "ARRAY_LENGTH(FILTER(ARRAY[{i}, {i}], vN => vN > 1))"
        " ~ (SELECT COUNT(*)::int FROM UNNEST(ARRAY[{i}, {i}]) v WHERE v > 1)",
        "TRANSFORM(ARRAY[{i}, NULL], vN => vN + 1)[1] ~ {i} + 1",
    ],
    "l": [*ARITHMETIC, *ORDERED, "{l} + {i}", "{l} % {i}", *(f"CAST({{{it}}} AS BIGINT)" for it in "imx")],
    "m": [
        *(it for it in (*ARITHMETIC, *ORDERED) if "/" not in it),
        *("{m} * {i}", "{m} % {m}", "ROUND({m})", "ROUND({m}, 1)", "TRUNC({m})", "CEIL({m})", "FLOOR({m})"),
        *("ROUND({l}, -1)", "ROUND({m} / {m}, 9)", "GREATEST({m}, {i})"),
        *(f"CAST({{{it}}} AS DECIMAL(12, 1))" for it in "imx"),
    ],
    "x": [
        *(*ARITHMETIC, *ORDERED, "{x} / {x}", "{x} * {i}", "{x} + {m}", "POWER({x}, {i})"),
        *(f"{it}({{x}})" for it in ("SQRT", "LN", "LOG", "EXP", "ACOS", "CEIL", "FLOOR", "TRUNC")),
        *(f"CAST({{{it}}} AS FLOAT8)" for it in "lms"),
    ],
    "s": [
        *(*ORDERED, "{s} || {s}", "{s} + {s} ~ {s} || {s}", "{s} || NULL", "CONCAT({s}, {s})"),
        *(f"{it}({{s}})" for it in ("UPPER", "LOWER", "TRIM", "LTRIM", "RTRIM", "INITCAP", "MD5")),
        *("SUBSTRING({s}, {i})", "SUBSTR({s}, {i}, {i})", "REPLACE({s}, {s}, {s})", "SPLIT_PART({s}, {s}, {i})"),
        *("LPAD({s}, {i} % 9, {s})", "RPAD({s}, {i} % 9, {s})", "CONCAT_WS({s}, {s}, {s})", "CAST({l} AS TEXT)"),
        "ARRAY_JOIN(ARRAY[{s}, {s}], {s}) ~ ARRAY_TO_STRING(ARRAY[{s}, {s}], {s})",
        "ARRAY_JOIN(SLICE(ARRAY[5, 6, 7], COALESCE({i}, 1), 9), '/')"
        " ~ ARRAY_TO_STRING((ARRAY[5, 6, 7])[COALESCE({i}, 1):9], '/')",
        r"ARRAY_JOIN(REGEXP_SPLIT_TO_ARRAY({s}, '[ ,]*'), '/')"
        r" ~ ARRAY_TO_STRING(REGEXP_SPLIT_TO_ARRAY({s}, '[ ,]*'), '/')",
    ],
    "b": [*ORDERED, "{b} || {b}"],
    "p": [
        *(it.replace("{T}", f"{{{kind}}}") for kind in "ilmxsb" for it in TESTS),
        *(*ANY, "{p} AND {p}", "{p} OR {p}", "NOT {p}") * 6,
        *("{i} < {m}", "{l} = {x}", "{i} NOT IN (1, 2)", "{s} LIKE {s}", "{s} NOT LIKE '%a_'", "CAST({s} AS BOOL)"),
    ],
}
CAUSES = re.compile(r"division by zero|does not fit|is not an? |has no result|must not be")
SPARED = re.compile(r"[+|=] NULL|WHEN NULL| IN \(|BETWEEN")
"""Here PostgreSQL may leave out an operand that fails. The standard allows both."""
ONLY_HERE = re.compile(r"NaN does not fit|NaN is not a DECIMAL|Infinity is not a DECIMAL|does not fit into 64 bits")
"""PostgreSQL's decimals hold NaN and sums beyond 64 bits."""


def term(random, kind, depth):
    """Its text here, and in PostgreSQL."""
    if depth == 0 or random.random() < 0.15:
        text = random.choice([kind, kind, kind * 2, kind * 2, random.choice(LITERALS.get(kind, [kind]))])
        return text, text
    ours, _, theirs = random.choice(FORMS[kind]).replace("{T}", f"{{{kind}}}").partition(" ~ ")
    parts = [term(random, it, depth - 1) for it in re.findall(r"\{(\w)\}", ours)]
    forms = ours.replace("vN", f"v{depth}"), theirs or ours
    return tuple(f"({re.sub(r'{.}', '{}', it).format(*(part[at] for part in parts))})" for at, it in enumerate(forms))


def drawn_row(random):
    row = [random.choice(random.choices([[None], *it[2:]], [2, 7, 1])[0]) for it in COLUMNS.values()]
    return [Decimal(it) if it and name[0] == "m" else it for name, it in zip(COLUMNS, row, strict=True)]


@pytest.fixture(scope="module")
def connection(postgres_server):
    with postgres_server.new_database() as database, database.connect(prepare_threshold=None) as connection:
        connection.execute(f"CREATE TABLE r (id int, {', '.join(f'{name} {it[1]}' for name, it in COLUMNS.items())})")
        yield connection


def load(connection, rows):
    connection.execute("DELETE FROM r")
    insert = f"INSERT INTO r VALUES (%s{', %s' * len(COLUMNS)})"
    connection.cursor().executemany(insert, [[at, *row] for at, row in enumerate(rows)])


def their_result(connection, sql, where):
    try:
        return connection.execute(f"SELECT {sql} FROM r WHERE {where}").fetchone()[0]
    except psycopg.DataError as error:
        return error


def our_result(function, *arguments):
    try:
        return function(*arguments)
    except EvaluationError as error:
        return error


def agrees(ours, theirs):
    if isinstance(ours, Exception):
        return bool((CAUSES if isinstance(theirs, Exception) else ONLY_HERE).search(str(ours)))
    if isinstance(theirs, Exception):  # an operand that cannot matter is not computed here, and tiny doubles become 0
        return ours is None or "underflow" in str(theirs)
    if isinstance(ours, float) and theirs is not None:
        return ours == pytest.approx(float(theirs), rel=1e-12, abs=0, nan_ok=True)
    return ours == theirs


def check(connection, ours, theirs, rows, *, is_nested):
    """Returns the number of values."""
    evaluate, values = compile_value(parse_expression(ours), DECLARED, stop, STANDARD), 0
    for at, row in enumerate(rows):
        got, wanted = our_result(evaluate, row), their_result(connection, theirs, f"id = {at}")
        if is_nested and isinstance(wanted, Exception):
            continue  # which operands are computed is each engine's choice
        if is_nested and SPARED.search(ours) and isinstance(got, Exception) and CAUSES.search(str(got)):
            continue
        assert agrees(got, wanted), (ours, got, wanted, dict(zip(COLUMNS, row, strict=True)))
        values += got is not None and not isinstance(got, Exception)
        if isinstance(got, bool):
            assert compile_filter(parse_expression(ours), DECLARED, stop, STANDARD)(row) is got, (ours, row)
    return values


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", FORMS)
def test_each_operation_gives_the_result_of_postgres(connection, kind, seed):
    random, values = Random(seed), 0
    load(connection, rows := [drawn_row(random) for _ in range(40)])
    for form in (forms := dict.fromkeys(FORMS[kind])):
        ours, _, theirs = form.replace("{T}", f"{{{kind}}}").partition(" ~ ")
        names = [it * (1 + at % 2) for at, it in enumerate(re.findall(r"\{(\w)\}", ours))]
        ours, theirs = (re.sub(r"\{.\}", "{}", it).format(*names) for it in (ours, theirs or ours))
        values += check(connection, ours, theirs, rows, is_nested=False)
    assert values > 0.5 * len(forms) * len(rows)


@pytest.mark.parametrize("seed", SEEDS)
def test_nested_expressions_give_the_result_of_postgres(connection, seed):
    random = Random(seed)
    load(connection, rows := [drawn_row(random) for _ in range(12)])
    terms = [term(random, random.choice("ilmxsppp"), random.randint(2, 3)) for _ in range(150)]
    assert sum(check(connection, *it, rows, is_nested=True) for it in terms) > 0.35 * len(terms) * len(rows)


AGGREGATES = {
    **{f"{name}({it})": "" for name in ("SUM", "AVG", "STDDEV_SAMP", "MIN", "MAX", "COUNT") for it in "ilm"},
    **dict.fromkeys(("MIN(x)", "MAX(x)", "MIN(s)", "MAX(s)", "SUM(i) FILTER (WHERE p)"), ""),
    **dict.fromkeys(("AVG(m) FILTER (WHERE i NOT IN (1, 2))", "SUM(10 / i) FILTER (WHERE i <> 0)"), ""),
    **{f"COUNT_DISTINCT({it})": f"COUNT(DISTINCT {it})" for it in ("l", "s", "x", "-x * i")},
    # With doubles PostgreSQL's last digits depend on the order of the rows.
    **{
        f"{it}(x) FILTER (WHERE ABS(x) <> 1E308)": f"{it}(x::numeric) FILTER (WHERE ABS(x) <> 1E308)"
        for it in ("SUM", "AVG")
    },
    "STDDEV_SAMPLE(x) FILTER (WHERE ABS(x) < 1E99)": "STDDEV_SAMP(x::numeric) FILTER (WHERE ABS(x) < 1E99)",
    "CORRELATION(i % 9, ii % 2)": "CORR(i % 9, ii % 2)",
    "SUM_LIST(ARRAY[i, NULL])": "SUM(i)",
    "MAX(b)": "DECODE(MAX(ENCODE(b, 'hex')), 'hex')",
}


@pytest.mark.parametrize("seed", SEEDS)
def test_aggregates_give_the_result_of_postgres_also_after_merging_and_subtracting(connection, seed):
    random, outcomes = Random(seed), []

    def folded(step, state, rows):
        for row in rows:
            state = functions.decode(functions.encode(step(state, row)))
        return state

    def result(way, kept, others):
        if way == "merge":
            state = functions.merge(*(folded(functions.add, functions.initial(), it) for it in (kept[:2], kept[2:])))
        else:
            state = folded(functions.add, functions.initial(), others + kept)
            state = folded(functions.undo, state, others)
        return functions.results(state)[0]

    for size in (0, 1, 2, 3, 5, 9):
        load(connection, rows := [drawn_row(random) for _ in range(size)])
        others = [drawn_row(random) for _ in range(4)]
        for ours, theirs in AGGREGATES.items():
            functions = compile_aggregates([parse_expression(ours)], DECLARED, stop, STANDARD)
            wanted = their_result(connection, theirs or ours, "TRUE")
            for way, leaving in (("merge", []), ("undo", [] if functions.cannot_undo else others)):
                got = our_result(result, way, rows, leaving)
                if isinstance(got, float) and got != wanted and ours.startswith(("STDDEV", "CORR")):
                    assert got == pytest.approx(float(wanted), rel=1e-9, abs=1e-9), (ours, rows)
                elif not ("-x" in ours and isinstance(got, Exception)):
                    assert agrees(got, wanted), (ours, way, got, wanted, rows)
                outcomes.append(isinstance(got, Exception))
    assert sum(outcomes) < 0.05 * len(outcomes)
