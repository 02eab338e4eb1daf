"""The same text gives DuckDB's rows: standard spellings, DISTINCT, FILTER and subqueries, over rows with NULLs."""

import random
from collections import Counter

import duckdb
import pytest

from tests.simulation.replays.oracle import OFFLINE
from tests.support.sql.session import Session

SEEDS = [*range(15), *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(15, 400))]
COLUMNS = "a INT, b INT, s VARCHAR, moment TIMESTAMP"
UNITS = ("year", "quarter", "month", "week", "day", "hour", "minute", "second")
INTERVALS = ("'1' MONTH", "'-13 months'", "2 YEARS", "'90' MINUTE", "'1 day 2 hours'", "'3 weeks'", "250 MILLISECONDS")
TEXTS = ("Tea", "tEA/pot", "  Crème/ ", "a/b/c", "", "100%", None)
SPELLINGS = [
    *(f"{name}(s)" for name in ("LOWER", "UPPER", "LENGTH", "CHAR_LENGTH", "LTRIM", "RTRIM")),
    *("SUBSTR(s, 2, 3)", "COALESCE(SPLIT_PART(s, '/', 2), '')", "COALESCE(SPLIT_PART(s, '/', -1), '')"),
    *("s ILIKE 'te%'", "s NOT ILIKE '%È_E%'", "s ILIKE '100!%' ESCAPE '!'", "'TEA' ILIKE s"),
    *("MOD(a - 3, 2)", "MOD(a * 1.5, 2)", "MOD(7, b + 1)", "POW(a, 2)", "CEILING(a * 0.25E0)"),
    *("a::TEXT", "-a::DOUBLE / 2", "'12'::INT + a", "a::NUMERIC(4, 1)", "a::FLOAT8", "moment::DATE::VARCHAR"),
    *(f"EXTRACT({it} FROM moment)" for it in (*UNITS, "millisecond", "dow", "isodow", "doy")),
    *(f"{it}(moment)" for it in ("YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND")),
    *("EXTRACT(DAY FROM moment::DATE)", "EXTRACT(HOUR FROM moment::TIME)", "DATE_PART('month', moment)"),
    "EXTRACT(EPOCH FROM DATE_TRUNC('second', moment))",
    *(f"UNIX_TIMESTAMP(DATE_TRUNC('{it}', moment))" for it in UNITS),
    *(f"UNIX_TIMESTAMP(moment {sign} INTERVAL {it})" for it in INTERVALS for sign in "+-"),
    "UNIX_TIMESTAMP(moment::DATE + INTERVAL '36' HOUR)",
    "moment > TIMESTAMP '2001-02-03 04:05:06' OR moment::DATE < DATE '1969-01-01'",
]


class Trial:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.session = Session(
            f"""CREATE STREAM s1 (k INT KEY, {COLUMNS}) WITH (kafka_topic='s1', value_format='JSON');
            CREATE TABLE t1 (k INT PRIMARY KEY, {COLUMNS}) WITH (kafka_topic='t1', value_format='JSON');
            CREATE TABLE t2 (k INT PRIMARY KEY, {COLUMNS}) WITH (kafka_topic='t2', value_format='JSON');"""
        )
        self._rows = {"S1": {}, "T1": {}, "T2": {}}

    def pick(self, *choices):
        return self.random.choice(choices)

    def feed(self, *sources, count=50):
        for number in range(count):
            name, key = self.pick(*sources), self.random.randint(0, 7)
            moment = self.pick(None, 1706659200000, 1709164800000, *[self.random.randint(-(10**12), 4 * 10**12)] * 6)
            row = self.pick(None, *range(5)), self.pick(None, *range(3)), self.pick(*TEXTS), moment
            row = None if self.random.random() < 0.15 else row
            if name == "S1":
                self._rows[name][number] = (key, *(row or [None] * 4))
            else:
                self._rows[name][key] = row and (key, *row)
            self.session.send(name, key, row, number)

    def expected(self, select):
        with duckdb.connect(config=OFFLINE) as database:
            database.execute("CREATE MACRO unix_timestamp(x) AS epoch_ms(x)")
            for name, rows in self._rows.items():
                values = ", ".join(map(_literal, filter(None, rows.values())))
                database.execute(f"CREATE TABLE {name} (k INT, {COLUMNS})")
                database.execute(f"INSERT INTO {name} VALUES {values}" if values else "")
            return Counter(database.execute(select).fetchall())

    def compare(self, kind, select, *sources):
        """As a persistent query, a pull query on its table, and a push query."""
        self.session.run(f"CREATE {kind} result AS {select};")
        pushed = self.session.push(f"{select} EMIT CHANGES;")
        query = self.session.plan(f"{select} EMIT CHANGES;")
        if "S1" in sources and len(sources) > 1:
            self.feed(*(it for it in sources if it != "S1"))
            sources = ["S1"]
        self.feed(*sources)
        wanted, names = self.expected(select), [it.name for it in query.columns]
        own = [it.name for it in self.session.catalog.sources["RESULT"].columns]
        if kind == "TABLE":
            stored = self.session.table("RESULT")
            latest = {tuple(row[at] for at in query.identity): None if is_gone else row for row, is_gone in pushed}
            assert Counter(filter(None, latest.values())) == wanted, select
            assert Counter(self.session.pull(f"SELECT {', '.join(names)} FROM result;")) == wanted, select
        else:
            nulls = [None] * len(self.session.catalog.sources["RESULT"].value_columns)
            records = self.session.records("RESULT")
            stored = [(*(key or [None]), *(value or nulls))[-len(own) :] for key, value, _ in records]
            assert Counter(row for row, _ in pushed) == wanted, select
        assert Counter(tuple(row[own.index(it)] for it in names) for row in stored) == wanted, select
        assert not [it for driver in self.session.drivers.values() for it in driver.warnings]

    def condition(self):
        return self.pick(
            "a > 1", "b IS NOT NULL", "a <> b", "NOT (a < b)", "a NOT IN (1, 2)", "MOD(a, 2) = 0 OR b IS NULL"
        )

    def call(self):
        value = self.pick("a", "b", "a + b")
        call = self.pick("COUNT(*)", f"COUNT({value})", *[f"COUNT(DISTINCT {value})"] * 3, f"SUM(DISTINCT {value})")
        return f"({call}{self.pick('', f' FILTER (WHERE {self.condition()})')})::INT"

    def level(self, kind, rows, unused):
        """A query that reads the columns k, a and b, and gives them. Returns its kind too."""
        key = self.pick("k", "a", "b")
        choices = [
            (kind, f"SELECT k, b AS a, a + 1 AS b FROM {rows} x WHERE {self.condition()}"),
            (kind, f"SELECT x.k, x.a, x.b FROM {rows} AS x"),
            (
                "TABLE",
                (
                    f"SELECT x.{key} AS k, {self.call()} AS a, {self.call()} AS b FROM {rows} x"
                    f" GROUP BY x.{key}{self.pick('', '', ' HAVING COUNT(*) > 1')}"
                ),
            ),
        ]
        if kind == "STREAM":
            choices.append((kind, f"SELECT DISTINCT k, b AS a, MOD(a, 2) AS b FROM {rows} x"))
        if unused and self.random.random() < 0.4:
            right = self.level("TABLE", unused.pop(), [])[1]
            how, first = self.pick("INNER", "LEFT"), f"x.{key}" if kind == "STREAM" else "x.k"
            return kind, (
                f"SELECT {first} AS k, x.a + 0 AS a, y.b + 0 AS b FROM {rows} x {how} JOIN ({right}) y ON x.{key} = y.k"
            )
        return self.pick(*choices)


def _literal(row):
    *plain, moment = ("NULL" if it is None else repr(it) for it in row)
    return f"({', '.join(plain)}, epoch_ms({moment}::BIGINT))"


@pytest.fixture(params=SEEDS)
def trial(request):
    return Trial(request.param)


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(1, 30))])
def test_spellings(seed):
    trial = Trial(seed)
    select = f"SELECT {', '.join(f'{it} AS c{at}' for at, it in enumerate(SPELLINGS))} FROM s1"
    pushed = trial.session.push(f"{select} EMIT CHANGES;")
    trial.feed("S1", count=100)
    wanted = list(trial.expected(select).elements())
    for at, spelling in enumerate(SPELLINGS):
        assert Counter(row[at] for row, _ in pushed) == Counter(row[at] for row in wanted), spelling


def test_aggregates_with_and_without_groups(trial):
    source, calls = trial.pick("S1", "T1"), f"{trial.call()} AS x, {trial.call()} AS y"
    grouped = f"SELECT b AS g, {calls} FROM {source} GROUP BY g{trial.pick('', ' HAVING x >= 0')}"
    trial.compare("TABLE", trial.pick(grouped, f"SELECT {calls} FROM {source}"), source)


def test_distinct_rows(trial):
    source, columns = trial.pick("S1", "T1"), trial.pick("a", "k", "a, b", "k, b", "LOWER(s) AS s, MOD(a, 2) AS x")
    select = f"SELECT DISTINCT {columns}{', 1 AS one' * (columns == 'k')} FROM {source}"
    select += trial.pick("", f" WHERE {trial.condition()}")
    trial.compare("STREAM" if source == "S1" else "TABLE", select, source)


def test_subqueries(trial):
    source, unused, named = trial.pick("S1", "T1"), ["T2"], []
    kind, select = trial.level("STREAM" if source == "S1" else "TABLE", source, unused)
    for number in range(trial.pick(1, 2, 3)):
        rows = f"({select})"
        if trial.pick(True, False):
            named.append(f"step{number} AS {rows}")
            rows = f"step{number}"
        kind, select = trial.level(kind, rows, unused)
    trial.compare(kind, f"WITH {', '.join(named)} {select}" if named else select, source, *["T2"] * (not unused))
