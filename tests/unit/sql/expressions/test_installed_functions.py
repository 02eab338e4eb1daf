"""Users' functions, found through the entry points of a package on the path. The examples are those of the manual."""

import re
import sys
from datetime import UTC
from decimal import Decimal
from pathlib import Path

import pytest

from barnabas.sql.dialect import STANDARD
from barnabas.sql.errors import SqlError
from barnabas.sql.expressions import compile_table_functions
from barnabas.sql.functions import LIMITS, all_functions, find_function, function_kind, installed
from barnabas.sql.language.parser import parse_expression
from barnabas.sql.search.condition import RecordCondition
from tests.unit.sql.expressions.evaluating import aggregates, columns_of, failure, typed, value

MANUAL = Path(__file__).parents[4] / "docs" / "sql" / "own-functions.md"
MORE = """
import datetime, itertools, typing

class Visit(typing.TypedDict):
    at: datetime.datetime
    counts: dict[str, Annotated[int, 32]]

def next_day(visit: Visit) -> Visit:
    visit["at"] += datetime.timedelta(days=1)
    visit["counts"]["new"] = 1
    return visit

def split_time(day: datetime.date, time: datetime.time) -> list[str]:
    return [repr(day), repr(time)]

def count_nulls(first: int, *others: str | None) -> int:
    return first + others.count(None)

def twice_int(n: int) -> int: return 2 * n
def twice_text(text: str) -> str: return 2 * text
twice = [twice_int, twice_text]

def liar() -> int: return "seven"
def crash() -> int: raise KeyError("gone")
def untyped(x): return x
def endless() -> Iterator[int]: return itertools.count()
def ucase(text: str) -> str: return "shadowed"
def lower(text: str) -> str: return "own"
mod = extract = interval = date_part = lower
"""
NAMES = "with_tax words next_day split_time count_nulls twice liar crash untyped endless ucase missing"
NAMES += " lower mod extract interval date_part"


@pytest.fixture(autouse=True)
def package(tmp_path, monkeypatch):
    examples = re.findall(r"^```python\n(.*?)^```$", MANUAL.read_text(encoding="utf-8"), re.DOTALL | re.MULTILINE)
    (tmp_path / "shop_functions.py").write_text("\n".join([*examples, MORE]))
    (info := tmp_path / "shop_functions-1.dist-info").mkdir()
    (info / "METADATA").write_text("Name: shop-functions\nVersion: 1\n")
    points = [f"{name} = shop_functions:{name}" for name in NAMES.split()] + ["count_over = shop_functions:CountOver"]
    (info / "entry_points.txt").write_text("\n".join(["[barnabas.sql.functions]", *points]))
    monkeypatch.syspath_prepend(tmp_path)
    installed.entry_points.cache_clear()
    yield
    installed.entry_points.cache_clear()
    installed.load.cache_clear()
    sys.modules.pop("shop_functions", None)


def test_a_scalar_function_takes_its_types_from_its_annotations():
    assert typed("WITH_TAX(10.5)") == "DECIMAL(12, 2)"
    assert value("WITH_TAX(10.5)") == Decimal("12.60")
    assert value("WITH_TAX(10, 7)") == Decimal("10.70")
    assert value("WITH_TAX(NULL)") is None
    assert value("COUNT_NULLS(10, NULL, 'a', NULL)") == 12
    assert (value("TWICE(4)"), value("TWICE('a')")) == (8, "aa")
    assert value("SPLIT_TIME('2024-03-09', '17:45:00')") == ["datetime.date(2024, 3, 9)", "datetime.time(17, 45)"]


def test_a_function_cannot_change_the_row():
    visit = {"AT": 5, "COUNTS": {}}
    declared = "v STRUCT<`AT` TIMESTAMP, counts MAP<STRING, INT>>"
    assert value("NEXT_DAY(v)", declared, visit) == {"AT": 86_400_005, "COUNTS": {"new": 1}}
    assert visit == {"AT": 5, "COUNTS": {}}


def test_a_function_that_fails_gives_null():
    assert "gave a str for BIGINT" in failure("LIAR()")
    assert "gone" in failure("CRASH()")
    assert "does not fit" in failure("TWICE(9223372036854775807)")


def test_a_generator_is_a_table_function(monkeypatch):
    monkeypatch.setattr(LIMITS, "value_size", 1000)
    reports = []
    calls = [parse_expression("WORDS(s)"), parse_expression("ENDLESS()")]
    functions = compile_table_functions(
        calls, columns_of("s STRING"), lambda error, *_: reports.append(str(error)), STANDARD
    )
    assert function_kind("words") == "table"
    assert list(functions.rows(["Green tea"])) == [("green", None), ("tea", None)]
    assert reports == ["the result would be larger than the limit of 1,000 bytes"]


def test_a_class_is_an_aggregate():
    functions = aggregates("COUNT_OVER(x, 2.5)", "x INT")
    state = functions.initial()
    for x in (1, 3, None, 4):
        state = functions.decode(functions.encode(functions.add(state, [x])))
    assert functions.results(state) == [2]
    assert functions.results(functions.merge(state, functions.undo(state, [3]))) == [3]
    with pytest.raises(SqlError, match="limit CONSTANT DOUBLE"):
        typed("COUNT_OVER(x, x)", "x INT")


def test_a_function_that_cannot_be_loaded_harms_no_other():
    with pytest.raises(SqlError, match="UNTYPED from shop_functions:untyped cannot be loaded: the parameter x"):
        typed("UNTYPED(1)")
    listed = {function.name: function for function in all_functions()}
    assert "cannot be loaded" in listed["MISSING"].description
    assert listed["WITH_TAX"].description == "The price with so many percent of tax."
    assert find_function("UCASE").origin == "builtin"


def test_an_own_function_keeps_a_name_of_standard_sql_and_changes_no_operator():
    assert [value(f"{name}('A')") for name in ("lower", "mod", "extract", "interval", "date_part")] == ["own"] * 5
    with pytest.raises(SqlError, match="not a built-in"):  # a search runs no code of a user
        RecordCondition("lower(a) = 'b'", UTC)
    assert value("'A' || 'b' ILIKE 'a' || 'B' AND EXTRACT(DAY FROM DATE '2024-02-28' + INTERVAL '1' DAY) = 29")
