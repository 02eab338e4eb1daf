"""A drawn query over NULLs, extreme numbers and odd text gives DuckDB's rows, or it stops and names the cause.

Each result is checked in its topic, through a second query that reads that topic, and for a table by a pull query.
"""

import random
import re
from collections import Counter

import duckdb
import pytest

from barnabas.streams import StreamsError
from tests.simulation.replays.oracle import OFFLINE
from tests.support.sql.session import Session

TRIALS = 20
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(1, 20))]
STREAMS, TABLES = ("S1", "S2"), ("T1", "T2", "T3")
COLUMNS = "a INT, b INT, big BIGINT, d DOUBLE, s VARCHAR"
INTEGERS = (None, None, 0, 0, 1, 2, 3, 4, -1)
TEXTS = (None, None, "", "", "null", "NULL", " ", "a", "A", "é", "😀", 'a,"b"', "it's", "a\nb", "0")
DOUBLES = (None, 0.0, -0.0, 0.5, -2.5, 1e15, 1024.25)
CAUSES = re.compile(r"does not fit|overflow|out of range|by zero|FULL join", re.IGNORECASE)


class Trial:
    def __init__(self, seed, database):
        self.random = random.Random(seed)
        self.session = Session()
        self._database = database
        self._rows = {name: {} for name in (*STREAMS, *TABLES)}
        self._is_extreme = self.random.random() < 0.3
        self.grouped = set()
        for name in self._rows:
            kind, role = ("TABLE", "PRIMARY KEY") if name in TABLES else ("STREAM", "KEY")
            key, value = self.pick("KAFKA", "KAFKA", "JSON", "DELIMITED"), self.pick("JSON", "JSON", "DELIMITED")
            self.session.run(
                f"CREATE {kind} {name} (k INT {role}, {COLUMNS}) "
                f"WITH (kafka_topic='{name}', key_format='{key}', value_format='{value}');"
            )

    def pick(self, *choices):
        return self.random.choice(choices)

    def column(self, *sources):
        return f"{self.pick(*sources)}.{self.pick('k', 'a', 'b')}"

    def number(self, *sources, depth=2):
        if depth == 0 or self.random.random() < 0.4:
            return self.column(*sources)
        one, other = (self.number(*sources, depth=depth - 1) for _ in range(2))
        return self.pick(
            f"COALESCE({one}, {self.random.randint(0, 3)})",
            f"({one} {self.pick('+', '-', '*')} {other})",
            f"CASE WHEN {self.condition(*sources, depth=0)} THEN {one} ELSE {other} END",
        )

    def value(self, *sources):
        source = self.pick(*sources)
        return self.pick(self.number(*sources, depth=1), f"{source}.s", f"{source}.big", f"{source}.d")

    def condition(self, *sources, depth=1):
        if depth and self.random.random() < 0.5:
            one, other = (self.condition(*sources, depth=0) for _ in range(2))
            return f"{self.pick('', 'NOT ')}({one} {self.pick('AND', 'OR')} {other})"
        tests = "IS NULL", "IS NOT NULL", "IN (1, 2, 4)", "NOT IN (1, 2)", "NOT BETWEEN 1 AND 2"
        of_number = f"{self.column(*sources)} {self.pick(*tests, f'<= {self.column(*sources)}')}"
        return self.pick(of_number, of_number, f"{self.pick(*sources)}.s {self.pick('=', '<>', '>')} ''")

    def where(self, *sources):
        return self.pick("1 = 1", self.condition(*sources))

    def call(self, source):
        number = self.pick(self.number(source), f"{source}.big", f"{source}.d")
        calls = ["COUNT(*)", f"COUNT({self.value(source)})", f"COUNT(DISTINCT {self.value(source)})", f"SUM({number})"]
        calls += [f"SUM({number})", f"AVG({self.column(source)})"]
        calls += [f"{self.pick('MIN', 'MAX')}({self.value(source)})"] * (source in STREAMS)
        return self.pick(*calls) + self.pick("", "", f" FILTER (WHERE {self.condition(source)})")

    def table(self, name):
        """Sometimes a result of GROUP BY, which has a row for NULL. Its reader is told the same name."""
        if self.random.random() < 0.5:
            return name
        calls = "SUM(b)::INT AS a, COUNT(*)::INT AS b"
        self.grouped.add(
            f"CREATE OR REPLACE VIEW G{name} AS SELECT a AS k, {calls}, MIN(s) AS s FROM {name} GROUP BY 1"
        )
        self.session.run(f"CREATE TABLE G{name} AS SELECT a AS k, {calls} FROM {name} GROUP BY {name}.a;")
        return f"G{name}"

    def feed(self, *sources, count=40, in_order=False):
        times = [self.random.randint(0, 99) for _ in range(count)]
        extremes = (2**31 - 1, -(2**31)) * self._is_extreme
        for number, time in enumerate(sorted(times) if in_order else times):
            name = self.pick(*sources)
            key = self.pick(*range(5), *[None] * (name in STREAMS))
            big = self.pick(None, 0, 2**53 + 1, -(2**40), *(2**63 - 1, -(2**63)) * self._is_extreme)
            row = self.pick(*INTEGERS, *extremes), self.pick(*INTEGERS), big, self.pick(*DOUBLES), self.pick(*TEXTS)
            row = None if self.random.random() < 0.15 else row
            if name in STREAMS:
                self._rows[name][number] = (key, *(row or [None] * 5), time)
            else:
                self._rows[name][key] = row and (key, *row, time)
            self.session.send(name, key, row, time)

    def start(self, kind, select, options=""):
        self.session.run(f"CREATE {kind} result {options and f'WITH ({options})'} AS {select};")
        if not self.session.catalog.sources["RESULT"].window:
            self.session.run(f"CREATE {kind} again WITH (format='JSON') AS SELECT * FROM result;")

    def check(self, select):
        for name, rows in self._rows.items():
            self._database.execute(f"CREATE OR REPLACE TABLE {name} (k INT, {COLUMNS}, time INT)")
            if values := ", ".join(f"({', '.join(map(_literal, row))})" for row in rows.values() if row):
                self._database.execute(f"INSERT INTO {name} VALUES {values}")
        for view in self.grouped:
            self._database.execute(view)
        wanted = _counted(self._database.execute(select).fetchall())
        for name in self.session.catalog.sources.keys() & {"RESULT", "AGAIN"}:
            source = self.session.catalog.sources[name]
            if source.kind == "TABLE":
                assert None not in [key for key, _, _ in self.session.records(name)], select
                assert _counted(self.session.table(name)) == wanted, select
                assert _counted(self.session.pull(f"SELECT * FROM {name};")) == wanted, select
            else:
                nulls, records = [None] * len(source.value_columns), self.session.records(name)
                assert _counted((*(key or [None]), *(value or nulls)) for key, value, _ in records) == wanted, select
        assert not [warning for driver in self.session.drivers.values() for warning in driver.warnings]


def _literal(value):
    if isinstance(value, str):
        return "'" + value.replace("'", "''") + "'"
    return "NULL" if value is None else f"'{value}'"


def _counted(rows):
    return Counter(tuple(float(f"{it:.12g}") if isinstance(it, float) else it for it in row) for row in rows)


def filters_and_projections(trial):
    source = trial.pick("S1", "T1")
    key = f"{source}.k" if source == "T1" else trial.number(source, depth=1) + " + 0"
    columns = f"{trial.number(source)} + 1 AS x, {trial.condition(source)} AS y, s"
    select = f"SELECT {key} AS id, {columns} FROM {source} WHERE {trial.where(source)}"
    trial.start(*(("TABLE", select) if source == "T1" else ("STREAM", f"{select} PARTITION BY {key}")))
    trial.feed(source)
    trial.check(select)


def groups(trial):
    source = trial.pick("S1", "T1")
    keys = list(dict.fromkeys(trial.value(source) for _ in range(trial.pick(1, 1, 2))))
    calls = [trial.call(source) for _ in range(trial.pick(1, 3))]
    select = f"SELECT {', '.join([*keys, *calls])} FROM {source} WHERE {trial.where(source)} GROUP BY {', '.join(keys)}"
    select += trial.pick("", "", " HAVING COUNT(*) > 1", " HAVING SUM(b) IS NULL")
    formats = [f"key_format='{it}'" for it in ("JSON", "DELIMITED")]
    trial.start("TABLE", select, trial.pick(*formats, *[""] * 4 * (len(keys) == 1)))
    trial.feed(source)
    trial.check(select)


def windows(trial):
    size, advance = trial.pick((10, 10), (30, 10), (25, 7))
    key, call, where = trial.value("S1"), trial.call("S1"), trial.where("S1")
    window = f"HOPPING (SIZE {size} MILLISECONDS, ADVANCE BY {advance} MILLISECONDS)"
    trial.start("TABLE", f"SELECT {key}, {call} FROM S1 WINDOW {window} WHERE {where} GROUP BY {key}")
    trial.feed("S1")
    trial.check(
        f"SELECT {key}, start, start + {size}, {call} FROM S1 JOIN range(0, 100, {advance}) AS windows(start) "
        f"ON time >= start AND time < start + {size} WHERE {where} GROUP BY 1, start"
    )


def joins_of_tables(trial):
    kind, on = trial.pick(("INNER", "k"), ("LEFT", "k"), ("RIGHT", "k"), ("FULL", "k"), ("INNER", "a"), ("LEFT", "a"))
    joins = f"{trial.table('T1')} X {kind} JOIN {trial.table('T2')} Y ON X.{on} = Y.k"
    key = {"RIGHT": "Y.k", "FULL": "COALESCE(X.k, Y.k)"}.get(kind, "X.k")
    if kind != "FULL" and trial.pick(True, False):
        joins += f" {trial.pick('INNER', 'LEFT')} JOIN {trial.table('T3')} Z ON Z.k = {key}"
    where = trial.pick("1 = 1", "Y.k IS NULL", "NOT (X.a = Y.b)")
    rest = f"X.a + Y.b AS v, X.k + 0 AS x, Y.k + 0 AS y, X.b AS xb, Y.b AS yb FROM {joins} WHERE {where}"
    trial.start("TABLE", f"SELECT {'ROWKEY' if kind == 'FULL' else key} AS id, {rest}")
    trial.feed(*TABLES, count=60)
    trial.check(f"SELECT {key}, {rest}")


def joins_of_a_stream_with_tables(trial):
    last = trial.pick(trial.column("S1"), "X.a", "X.k")
    select = (
        f"SELECT {last} AS id, S1.b + X.a AS v, X.b AS xb, Y.b AS yb FROM S1 "
        f"{trial.pick('INNER', 'LEFT')} JOIN {trial.table('T1')} X ON {trial.number('S1', depth=1)} = X.k "
        f"{trial.pick('INNER', 'LEFT')} JOIN {trial.table('T2')} Y ON {last} = Y.k WHERE {trial.where('S1')}"
    )
    trial.start("STREAM", select)
    trial.feed("T1", "T2", count=20)
    trial.feed("S1")
    trial.check(select)


def joins_of_streams(trial):
    kind, before, after = trial.pick("INNER", "LEFT", "RIGHT", "FULL"), trial.pick(0, 5, 30), trial.pick(0, 5, 30)
    left, right = trial.pick((trial.column("S1"), trial.column("S2")), ("S1.s", "S2.s"), ("S1.d", "S2.d"))
    columns, where = f"{trial.number(*STREAMS)} + 0 AS x, S1.big AS y", trial.where(*STREAMS)
    within = f"WITHIN ({before} MILLISECONDS, {after} MILLISECONDS){trial.pick('', ' GRACE PERIOD 1 SECOND')}"
    key = {"FULL": "ROWKEY", "RIGHT": right}.get(kind, left)
    rest = f"ON {left} = {right} WHERE ({where}) AND COALESCE(S1.k, S2.k, 0) < 900"
    trial.start("STREAM", f"SELECT {key}, {columns} FROM S1 {kind} JOIN S2 {within} {rest}")
    trial.feed(*STREAMS)
    for name in STREAMS:  # closes all windows
        trial.session.send(name, 999, (999, 999, 0, 9.0, "last"), 100_000)
    if kind == "RIGHT":
        before, after = after, before
    trial.check(
        f"SELECT COALESCE({left}, {right}), {columns} FROM S1 {kind} JOIN S2 "
        f"ON {left} = {right} AND S2.time BETWEEN S1.time - {before} AND S1.time + {after} WHERE {where}"
    )


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    "draw",
    [filters_and_projections, groups, windows, joins_of_tables, joins_of_a_stream_with_tables, joins_of_streams],
)
def test_most_queries_give_the_right_rows_and_the_others_name_their_cause(draw, seed):
    stops = []
    with duckdb.connect(config=OFFLINE) as database:
        for number in range(TRIALS):
            try:
                draw(Trial(seed * TRIALS + number, database))
            except StreamsError as error:
                stops.append(str(error))
    assert [it for it in stops if not CAUSES.search(it)] == []
    assert len(stops) < TRIALS / 2, stops
