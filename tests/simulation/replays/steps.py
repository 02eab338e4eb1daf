"""Each step says the same three times: in Python, in our SQL, and as a batch query for DuckDB.

All streams and tables have the key `k`, the texts `id`, `a` and `b`, and the number `n`, so steps fit in any order.
In DuckDB, a stream also has its time `t`. Durations are in ms. In the texts, `$rows` is what the step before has made,
`$out` is this step's result, and `$other` is the step's own input topic. `summaries.py` has the steps that end a chain.
"""

from dataclasses import dataclass

from barnabas.streams import Processor, WindowStore

_METHODS = {"INNER": "join", "LEFT": "left_join", "FULL OUTER": "outer_join"}
_MIXED = "(COALESCE(l.n, 7) * 31 + COALESCE(r.n, 5)) % 1000003 AS n"
_JOINED = f"COALESCE(l.id, r.id) AS id, COALESCE(l.a, r.a) AS a, COALESCE(r.b, l.b) AS b, {_MIXED}"
FOLDED = "MIN(id) AS id, MAX(a) AS a, MIN(b) AS b, SUM(n) AS n"


def joined(left, right):
    n = ((left["n"] if left else 7) * 31 + (right["n"] if right else 5)) % 1000003
    return {**(left or right), "b": (right or left)["b"], "n": n}


def folded(x, y):
    return {"id": min(x["id"], y["id"]), "a": max(x["a"], y["a"]), "b": min(x["b"], y["b"]), "n": x["n"] + y["n"]}


class Deduplicator(Processor):
    """That of docs/streams/processors.md, with a name and a span."""

    def __init__(self, name, span):
        self.seen = WindowStore(name, retention=span / 1000, key=str, value=bool)
        self.span = span

    def process(self, record):
        if not any(self.seen.fetch(record.key, record.timestamp - self.span)):
            self.seen.put(record.key, record.timestamp, True)
            self.forward(record.key, record.value)


def keyed(by, rows="$rows"):
    return rows if by == "k" else f"{rows}.rekey(lambda row: row['{by}'])"


def grouped(by, rows="$rows"):
    return f"{rows}.group_by_key()" if by == "k" else f"{rows}.group_by(lambda row: row['{by}'])"


@dataclass(frozen=True)
class Topic:
    """An input. A "fixed" one is a table that is complete before anything runs."""

    kind: str
    partitions: int
    partitioner: str = "murmur2_random"


class Step:
    gives = "stream"
    """Or "table", of which each key's last value counts, or "finals", which has each window once."""
    columns = ("id", "a", "b", "n")


@dataclass(frozen=True)
class Read(Step):
    other: Topic

    @property
    def gives(self):
        return self.other.kind

    def python(self):
        return "app.stream('$other'$time)" if self.gives == "stream" else "app.table('$other')"

    def batch(self):
        return "FROM $other"


@dataclass(frozen=True)
class Filter(Step):
    gives: str = "stream"

    def python(self):
        return "$rows.filter(lambda row: row['n'] % 3 != 1)"

    def sql(self):
        return f"CREATE {self.gives.upper()} $out AS SELECT k, id, a, b, n FROM $rows WHERE n % 3 <> 1;"

    def batch(self):
        return "FROM $rows WHERE n % 3 <> 1"


@dataclass(frozen=True)
class Explode(Step):
    def python(self):
        return "$rows.flat_map(lambda row: [row, {**row, 'n': 2 * row['n']}])"

    def sql(self):
        return "CREATE STREAM $out AS SELECT k, id, a, b, EXPLODE(ARRAY[n, 2 * n]) AS n FROM $rows;"

    def batch(self):
        return "SELECT k, id, a, b, unnest([n, 2 * n]) AS n, t FROM $rows"


@dataclass(frozen=True)
class Rekey(Step):
    by: str
    partitions: int

    def python(self):
        return f"{keyed(self.by)}.repartition(partitions={self.partitions}, name='$out')"

    def sql(self):
        values = ", ".join(f"AS_VALUE({name}) AS {name}" if name == self.by else name for name in self.columns)
        return (
            f"CREATE STREAM $out WITH (partitions={self.partitions}) AS"
            f" SELECT {self.by} AS k, {values} FROM $rows PARTITION BY {self.by};"
        )

    def batch(self):
        return f"SELECT * REPLACE ({self.by} AS k) FROM $rows"


@dataclass(frozen=True)
class HandOver(Step):
    """The application `$app` ends, and the next one reads its topic."""

    by: str
    partitions: int

    def ending(self):
        return f"{keyed(self.by)}.to('$out')"

    def python(self):
        return "app.stream('$out', written_by='$app')"

    batch = Rekey.batch


@dataclass(frozen=True)
class Merge(Step):
    other: Topic

    def python(self):
        return "$rows.merge(app.stream('$other'))"

    def sql(self):
        select = "SELECT k, id, a, b, n FROM"
        return f"CREATE STREAM $out AS {select} $rows; INSERT INTO $out {select} $other;"

    def batch(self):
        return "FROM $rows UNION ALL BY NAME FROM $other"


@dataclass(frozen=True)
class LookUp(Step):
    """With `filtered`, the table is the result of a step or query. Only Python has `history` and `grace`."""

    other: Topic
    how: str
    by: str
    filtered: bool = False
    history: int = 0
    grace: int = 0

    def python(self):
        table = f"app.table('$other', history={self.history / 1000})" if self.history else "app.table('$other'$first)"
        if self.filtered:
            table = Filter().python().replace("$rows", table)
        grace = f", grace={self.grace / 1000}" if self.grace else ""
        return f"{keyed(self.by)}.{_METHODS[self.how]}({table}, joined{grace}, name='$out')"

    def sql(self):
        table = "${other}_kept" if self.filtered else "$other"
        before = f"CREATE TABLE {table} AS SELECT * FROM $other WHERE n % 3 <> 1; " if self.filtered else ""
        return (
            f"{before}CREATE STREAM $out AS SELECT l.{self.by} AS k, {_JOINED}"
            f" FROM $rows l {self.how} JOIN {table} r ON l.{self.by} = r.k;"
        )

    def batch(self):
        exists = "r.n % 3 <> 1" if self.filtered else "r.n IS NOT NULL"
        return (
            f"SELECT l.{self.by} AS k, {_JOINED}, l.t FROM $rows l"
            f" ASOF LEFT JOIN ${{other}}_log v ON l.{self.by} = v.k AND l.t >= v.t"
            f" {self.how} JOIN ${{other}}_log r ON r.k = v.k AND r.t = v.t AND {exists}"
        )


@dataclass(frozen=True)
class LookUpTotal(Step):
    """The table sums `other` by its column `a`. That is a stream, or a table that is regrouped."""

    other: Topic
    by: str

    def python(self):
        rows = grouped("a", f"app.{self.other.kind}('$other')")
        totals = f"{rows}.sum(lambda row: row['n'], name='$out-totals')"
        add = "lambda row, total: {**row, 'n': row['n'] + (total or 0)}"
        return f"{keyed(self.by)}.left_join({totals}, {add}, name='$out')"

    def sql(self):
        return (
            "SET 'barnabas.sql.aggregate.updates'='all';"
            " CREATE TABLE ${other}_totals AS SELECT a, SUM(n) AS n FROM $other GROUP BY a;"
            " UNSET 'barnabas.sql.aggregate.updates';"
            f" CREATE STREAM $out AS SELECT l.{self.by} AS k, l.id AS id, AS_VALUE(l.a) AS a, AS_VALUE(l.b) AS b,"
            f" l.n + COALESCE(r.n, 0) AS n FROM $rows l LEFT JOIN ${{other}}_totals r ON l.{self.by} = r.a;"
        )

    def batch(self):
        until = "lead(t) OVER (PARTITION BY k ORDER BY t)" if self.other.kind == "table" else "NULL"
        total = (
            f"SELECT COALESCE(sum(r.n), 0) FROM (SELECT *, {until} AS until FROM ${{other}}_log) r"
            f" WHERE r.a = l.{self.by} AND r.t <= l.t AND COALESCE(l.t < r.until, true)"
        )
        return f"SELECT * REPLACE ({self.by} AS k, n + ({total}) AS n) FROM $rows l"


@dataclass(frozen=True)
class LookUpGlobally(Step):
    other: Topic
    how: str

    def python(self):
        return f"$rows.{_METHODS[self.how]}(app.global_table('$other'), joined, on=lambda row: row['b'])"

    def batch(self):
        return f"SELECT l.k, {_JOINED}, l.t FROM $rows l {self.how} JOIN $other r ON l.b = r.k"


@dataclass(frozen=True)
class Pair(Step):
    other: Topic
    how: str
    by: str
    other_by: str
    before: int
    after: int
    grace: int

    def python(self):
        other = keyed(self.other_by, "app.stream('$other')")
        window = f"within=({self.before / 1000}, {self.after / 1000}), grace={self.grace / 1000}"
        return f"{keyed(self.by)}.{_METHODS[self.how]}({other}, joined, {window}$silence, name='$out')"

    def sql(self):
        first, second = (self.after, self.before) if self.how == "RIGHT" else (self.before, self.after)
        key = {"FULL OUTER": "ROWKEY", "RIGHT": f"r.{self.other_by}"}.get(self.how, f"l.{self.by}")
        return (
            f"CREATE STREAM $out AS SELECT {key} AS k, {_JOINED} FROM $rows l {self.how} JOIN $other r"
            f" WITHIN ({first} MILLISECONDS, {second} MILLISECONDS) GRACE PERIOD {self.grace} MILLISECONDS"
            f" ON l.{self.by} = r.{self.other_by};"
        )

    def batch(self):
        return (
            f"SELECT COALESCE(l.{self.by}, r.{self.other_by}) AS k, {_JOINED}, greatest(l.t, r.t) AS t"
            f" FROM $rows l {self.how} JOIN $other r"
            f" ON l.{self.by} = r.{self.other_by} AND r.t BETWEEN l.t - {self.before} AND l.t + {self.after}"
        )


@dataclass(frozen=True)
class Deduplicate(Step):
    by: str
    span: int

    def python(self):
        return f"{keyed(self.by)}.process(lambda: Deduplicator('$out', {self.span}), keeps_keys=True, name='$out')"

    def batch(self):
        return (
            f"WITH RECURSIVE keyed AS (SELECT * REPLACE ({self.by} AS k) FROM $rows),"
            " passed AS (SELECT k, min(t) AS t FROM keyed GROUP BY k UNION ALL SELECT p.k, min(r.t)"
            f" FROM passed p JOIN keyed r ON r.k = p.k AND r.t > p.t + {self.span} GROUP BY p.k)"
            " FROM keyed SEMI JOIN passed USING (k, t)"
        )


@dataclass(frozen=True)
class RollUp(Step):
    """The final results of windows go on as a stream."""

    by: str
    size: int
    grace: int

    def python(self):
        return (
            f"{grouped(self.by)}.window(tumbling({self.size / 1000}, grace={self.grace / 1000}))"
            ".reduce(folded, name='$out').final().with_key.map_items(lambda window, row: (window.key, row))"
        )

    def batch(self):
        key = f"l.{self.by}"
        return f"SELECT {key} AS k, {FOLDED}, max(t) AS t FROM $rows l GROUP BY {key}, l.t // {self.size}"


@dataclass(frozen=True)
class Fold(Step):
    by: str
    gives = "table"

    def python(self):
        return f"{grouped(self.by)}.reduce(folded, name='$out')"

    def sql(self):
        return f"CREATE TABLE $out AS {self.batch()};"

    def batch(self):
        return f"SELECT l.{self.by} AS k, {FOLDED} FROM $rows l GROUP BY l.{self.by}"


@dataclass(frozen=True)
class Latest(Step):
    """A table over a stream with new keys. With `other`, that stream looks up in it."""

    by: str
    partitions: int
    other: Topic | None = None

    @property
    def gives(self):
        return "stream" if self.other else "table"

    def table(self):
        return f"{keyed(self.by)}.to_table(name='$out')"

    def python(self):
        return f"app.stream('$other').left_join({self.table()}, joined)" if self.other else self.table()

    def sql(self):
        join = f"CREATE STREAM $out AS SELECT l.k AS k, {_JOINED} FROM $other l LEFT JOIN ${{out}}_T r ON l.k = r.k;"
        return (
            Rekey.sql(self).replace("$out", "${out}_BY")
            + " CREATE TABLE ${out}_T (k STRING PRIMARY KEY, id STRING, a STRING, b STRING, n BIGINT)"
            + " WITH (kafka_topic='${out}_BY', value_format='JSON'); "
            + (join if self.other else "CREATE TABLE $out AS SELECT * FROM ${out}_T;")
        )

    def batch(self):
        rows = f"({Rekey.batch(self)})"
        if self.other:
            return f"SELECT l.k, {_JOINED}, l.t FROM $other l ASOF LEFT JOIN {rows} r ON l.k = r.k AND l.t >= r.t"
        return f"FROM {rows} QUALIFY t = max(t) OVER (PARTITION BY k)"


@dataclass(frozen=True)
class HandOverLatest(Latest, HandOver):
    def table(self):
        return "app.table('$out', written_by='$app')"


@dataclass(frozen=True)
class JoinTables(Step):
    """By a foreign key, unless `by` is the key."""

    other: Topic
    how: str
    by: str
    gives = "table"

    def python(self):
        on = "" if self.by == "k" else f", on=lambda row: row['{self.by}']"
        return f"$rows.{_METHODS[self.how]}(app.table('$other'), joined{on}, name='$out')"

    def sql(self):
        key = {"FULL OUTER": "ROWKEY", "RIGHT": "r.k"}.get(self.how, "l.k")
        return f"CREATE TABLE $out AS {self._select(key)};"

    def batch(self):
        return self._select("COALESCE(l.k, r.k)")

    def _select(self, key):
        return f"SELECT {key} AS k, {_JOINED} FROM $rows l {self.how} JOIN $other r ON l.{self.by} = r.k"
