"""Random queries over finite input give SQLite's rows.

The dialects differ where a comparison meets NULL: it is false here and unknown there. So conditions have no NOT, and
never appear as values. Groups of NULL are left out here, so SQLite's queries leave them out too.
"""

import random
import sqlite3
from collections import Counter

import pytest

from tests.support.sql.session import Session

SEEDS = [*range(12), *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(12, 150))]
STREAMS, TABLES = ("S1", "S2", "S3"), ("T1", "T2", "T3")


class Trial:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.session = Session()
        self.sqlite = sqlite3.connect(":memory:")
        for name in (*STREAMS, *TABLES):
            kind, role = ("TABLE", "PRIMARY KEY") if name in TABLES else ("STREAM", "KEY")
            key, value = self.pick("KAFKA", "JSON", "DELIMITED"), self.pick("JSON", "DELIMITED")
            self.session.run(
                f"CREATE {kind} {name} (k INT {role}, a INT, b INT) "
                f"WITH (kafka_topic='{name}', key_format='{key}', value_format='{value}');"
            )
            unique = " UNIQUE" if name in TABLES else ""
            self.sqlite.execute(f"CREATE TABLE {name} (k INT{unique}, a INT, b INT, time INT)")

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

    def condition(self, *sources, depth=1):
        if depth and self.random.random() < 0.5:
            return f"({self.condition(*sources, depth=0)} {self.pick('AND', 'OR')} {self.condition(*sources, depth=0)})"
        test = self.pick("IS NULL", "IS NOT NULL", "IN (1, 2, 4)", "BETWEEN 1 AND 3", f"<= {self.column(*sources)}")
        return f"{self.column(*sources)} {test}"

    def where(self, *sources):
        return self.pick("1 = 1", self.condition(*sources), self.condition(*sources))

    def feed(self, *sources, count=40, in_order=False):
        times = [self.random.randint(0, 99) for _ in range(count)]
        for time in sorted(times) if in_order else times:
            name, key = self.pick(*sources), self.random.randint(0, 4)
            row = self.pick(None, *range(5)), self.pick(None, *range(5))
            if name in TABLES:
                self.sqlite.execute(f"DELETE FROM {name} WHERE k = ?", [key])
            if self.random.random() < 0.15:
                row = None
            else:
                self.sqlite.execute(f"INSERT INTO {name} VALUES (?, ?, ?, ?)", [key, *row, time])
            self.session.send(name, key, row, time)

    def start(self, kind, select):
        self.session.run(f"CREATE {kind} result WITH (format='JSON') AS {select};")

    def check(self, rows, select):
        assert Counter(rows) == Counter(self.sqlite.execute(select)), select
        assert not [warning for driver in self.session.drivers.values() for warning in driver.warnings
                    if type(warning).__name__ != "NullRecord"]  # fmt: skip

    def stream(self):
        """The rows of the result, without the empty records that pass through."""
        return [(*(key or [None]), *value) for key, value, _ in self.session.records("RESULT") if value]


@pytest.fixture(params=SEEDS)
def trial(request):
    made = Trial(request.param)
    yield made
    made.sqlite.close()


def test_filters_and_projections(trial):
    source = trial.pick("S1", "T1")
    key = f"{source}.k" if source == "T1" else trial.number(source, depth=1) + " + 0"
    select = f"SELECT {key} AS id, {trial.number(source)} + 1 AS x, a FROM {source} WHERE {trial.where(source)}"
    trial.start(*(("TABLE", select) if source == "T1" else ("STREAM", f"{select} PARTITION BY {key}")))
    trial.feed(source)
    trial.check(trial.session.table("RESULT") if source == "T1" else trial.stream(), select)


def test_groups(trial):
    source = trial.pick("S1", "T1")
    keys = list(dict.fromkeys(trial.number(source, depth=1) for _ in range(trial.pick(1, 2))))
    functions = ["COUNT", "SUM", *(["MIN", "MAX"] if source == "S1" else [])]
    calls = [f"COALESCE({trial.pick(*functions)}({trial.number(source)}), 0)" for _ in range(trial.pick(1, 3))]
    calls = [call.replace("COALESCE(COUNT", "COALESCE(0 + COUNT") for call in calls]
    start = f"SELECT {', '.join([*keys, *calls])} FROM {source} WHERE {trial.where(source)}"
    end = f"GROUP BY {', '.join(keys)}"
    if source == "T1" or trial.pick(True, False):  # a table's empty groups stay
        end += f" HAVING COUNT(*) {trial.pick('> 0', '> 1', 'BETWEEN 1 AND 3')}"
    trial.start("TABLE", f"{start} {end}")
    trial.feed(source)
    in_sqlite = f"{start} {''.join(f'AND ({key}) IS NOT NULL ' for key in keys)} {end}"
    trial.check(trial.session.table("RESULT"), in_sqlite)
    trial.check(trial.session.pull("SELECT * FROM result;"), in_sqlite)


def test_windows(trial):
    size, advance = trial.pick((10, 10), (30, 10), (25, 7))
    call, where = f"{trial.pick('COUNT', 'MAX')}({trial.number('S1')})", trial.where("S1")
    window = f"HOPPING (SIZE {size} MILLISECONDS, ADVANCE BY {advance} MILLISECONDS)"
    trial.start("TABLE", f"SELECT a, {call} FROM S1 WINDOW {window} WHERE {where} GROUP BY a")
    trial.feed("S1")
    trial.sqlite.execute("CREATE TABLE windows (start INT)")
    trial.sqlite.executemany("INSERT INTO windows VALUES (?)", [[start] for start in range(0, 100, advance)])
    trial.check(
        trial.session.table("RESULT"),
        f"SELECT a, start, start + {size}, {call} FROM S1 JOIN windows ON time >= start AND time < start + {size} "
        f"WHERE a IS NOT NULL AND {where} GROUP BY a, start",
    )


def test_joins_of_tables(trial):
    kind, on = trial.pick(("INNER", "k"), ("LEFT", "k"), ("RIGHT", "k"), ("FULL", "k"), ("INNER", "a"), ("LEFT", "a"))
    sources, joins = ["T1", "T2"], f"{kind} JOIN T2 ON T1.{on} = T2.k"
    key = {"RIGHT": "T2.k", "FULL": "COALESCE(T1.k, T2.k)"}.get(kind, "T1.k")
    if kind != "FULL" and trial.pick(True, False):
        sources, joins = [*sources, "T3"], f"{joins} {trial.pick('INNER', 'LEFT')} JOIN T3 ON T3.k = {key}"
    rest = f"{trial.number(*sources)} + 0 AS x, T2.b AS y FROM T1 {joins} WHERE {trial.where(*sources)}"
    trial.start("TABLE", f"SELECT {'ROWKEY' if kind == 'FULL' else key} AS id, {rest}")
    trial.feed(*sources, count=60)
    trial.check(trial.session.table("RESULT"), f"SELECT {key}, {rest}")
    trial.check(trial.session.pull("SELECT * FROM result;"), f"SELECT {key}, {rest}")


def test_joins_of_a_stream_with_tables(trial):
    last = trial.column("S1", "T1").replace("T1.k", "T1.a")
    select = (
        f"SELECT {last} AS id, {trial.number('S1', 'T1', 'T2')} + 0 AS x FROM S1 "
        f"{trial.pick('INNER', 'LEFT')} JOIN T1 ON {trial.number('S1', depth=1)} = T1.k "
        f"{trial.pick('INNER', 'LEFT')} JOIN T2 ON {last} = T2.k WHERE {trial.where('S1', 'T1', 'T2')}"
    )
    trial.start("STREAM", select)
    trial.feed("T1", "T2", count=20)
    trial.feed("S1")
    trial.check(trial.stream(), select)


def test_joins_of_streams(trial):
    kind, before, after = trial.pick("INNER", "LEFT", "RIGHT", "FULL"), trial.pick(0, 5, 30), trial.pick(0, 5, 30)
    left, right = trial.column("S1"), trial.column("S2")
    columns, where = f"{trial.number('S1', 'S2')} + 0 AS x, S1.b + 0 AS y", trial.where("S1", "S2")
    within = f"WITHIN ({before} MILLISECONDS, {after} MILLISECONDS) GRACE PERIOD 1 SECOND"
    key = "ROWKEY" if kind == "FULL" else left
    trial.start("STREAM", f"SELECT {key}, {columns} FROM S1 {kind} JOIN S2 {within} ON {left} = {right} WHERE {where}")
    trial.feed("S1", "S2", in_order=kind != "INNER")  # a row whose window has ended does not wait for a partner
    trial.session.send("S1", 999, (999, 999), 10_000)  # closes all windows
    if kind == "RIGHT":
        before, after = after, before
    trial.check(
        trial.stream(),
        f"SELECT COALESCE({left}, {right}), {columns} FROM S1 {kind} JOIN S2 "
        f"ON {left} = {right} AND S2.time BETWEEN S1.time - {before} AND S1.time + {after} WHERE {where}",
    )
