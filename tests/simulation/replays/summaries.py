"""The aggregates that end a chain, with or without windows. `steps.py` explains the texts."""

from dataclasses import dataclass

from tests.simulation.replays.steps import Step, Topic, grouped

IN_PYTHON = {
    "count": ("count(", "count(*)"),
    "sum": ("sum(lambda row: row['n'], ", "sum(n)"),
    "collect": ("aggregate(list, lambda all, row: [*all, row['n']], ", "list(n)"),
}
IN_SQL = {
    "COUNT(*)": "count(*)",
    "SUM(n)": "sum(n)",
    "MIN(n)": "min(n)",
    "MAX(n)": "max(n)",
    "AVG(n)": "avg(n)",
    "SUM_LIST(ARRAY[n, n])": "2 * sum(n)",
    "COUNT_DISTINCT(n % 50)": "count(DISTINCT n % 50)",
    "STDDEV_SAMPLE(n % 50)": "coalesce(stddev_samp(n % 50), 0)",
    "COLLECT_LIST(n)": "list(n)",
    "COLLECT_SET(n % 50)": "list(DISTINCT n % 50)",
    "TOPK(n, 3)": "max(n, 3)",
    "TOPKDISTINCT(n % 50, 3)": "list_reverse_sort(list(DISTINCT n % 50))[:3]",
    "HISTOGRAM(b)": "histogram(b)",
    "ATTR(b)": "CASE WHEN min(b) = max(b) THEN min(b) END",
}
BY_ARRIVAL = {"EARLIEST_BY_OFFSET(n)": "arg_min(n, t)", "LATEST_BY_OFFSET(n)": "arg_max(n, t)"}
"""A batch query has their answer only while each key's rows stay in one partition, in the order of their times."""
STANDARD = {
    "COUNT(DISTINCT n % 7)": "count(DISTINCT n % 7)",
    "COUNT(DISTINCT b) FILTER (WHERE n > 500)": "count(DISTINCT b) FILTER (WHERE n > 500)",
    "SUM(DISTINCT n % 7)": "sum(DISTINCT n % 7)",
    "COUNT(*) FILTER (WHERE a ILIKE 'K1')": "count(*) FILTER (WHERE a ILIKE 'K1')",
    "MAX(n) FILTER (WHERE n < 300)": "max(n) FILTER (WHERE n < 300)",
    "COLLECT_LIST(n) FILTER (WHERE n < 300)": "coalesce(list(n) FILTER (WHERE n < 300), [])",
}
_IN_BATCH = IN_SQL | STANDARD | BY_ARRIVAL | {name: batch for name, (_, batch) in IN_PYTHON.items()}


@dataclass(frozen=True)
class Window:
    kind: str
    size: int
    grace: int
    every: int = 0

    def python(self):
        every = f", every={self.every / 1000}" if self.every else ""
        return f"{self.kind}({self.size / 1000}{every}, grace={self.grace / 1000})"

    def sql(self):
        size = f"{'' if self.kind == 'session' else 'SIZE '}{self.size} MILLISECONDS"
        every = f", ADVANCE BY {self.every} MILLISECONDS" if self.every else ""
        return f" WINDOW {self.kind.upper()} ({size}{every}, GRACE PERIOD {self.grace} MILLISECONDS)"

    def batch(self):
        """Each row of `keyed`, once for each of its windows."""
        size, every = self.size, self.every or self.size
        if self.kind == "session":
            in_order = "OVER (PARTITION BY k ORDER BY t)"
            return (
                "SELECT *, min(t) OVER w AS since, max(t) OVER w AS until"
                f" FROM (SELECT *, count(CASE WHEN gap > {size} THEN 1 END) {in_order} AS run"
                f" FROM (SELECT *, t - lag(t) {in_order} AS gap FROM keyed)) WINDOW w AS (PARTITION BY k, run)"
            )
        if self.kind == "sliding":
            return (
                f"SELECT *, since + {size} AS until FROM keyed JOIN (SELECT k, t - {size} AS since FROM keyed"
                " UNION SELECT k, t + 1 FROM keyed) USING (k) WHERE t BETWEEN since AND until"
            )
        starts = f"unnest(range(t - t % {every}, t - {size}, -{every}))"
        return f"SELECT *, since + {size} AS until FROM (SELECT *, {starts} AS since FROM keyed)"


@dataclass(frozen=True)
class Summarise(Step):
    """Python takes one function. With `other`, that is a sum over a cogroup."""

    by: str
    functions: tuple[str, ...]
    window: Window | None = None
    emit: str = "to_stream"
    other: Topic | None = None

    @property
    def gives(self):
        return "finals" if self.emit == "final" else "table"

    @property
    def columns(self):
        return (*(("since", "until") if self.window else ()), *(f"v{at}" for at in range(len(self.functions))))

    def python(self):
        (function,) = self.functions
        merge = "merge=lambda x, y: x + y, " if self.window and self.window.kind == "session" else ""
        if self.other:
            add, other = "lambda total, row: total + row['n']", grouped(self.by, "app.stream('$other')")
            call = f"cogroup(int, {add}).cogroup({other}, {add})."
            call += f"aggregate_in({self.window.python()}, {merge}" if self.window else "aggregate("
        else:
            call = f"window({self.window.python()}$silence)." if self.window else ""
            call += IN_PYTHON[function][0] + (merge if function == "collect" else "")
        return f"{grouped(self.by)}.{call}name='$out').{self.emit}()"

    def sql(self):
        items = [*(("WINDOWSTART", "WINDOWEND") if self.window else ()), *self.functions]
        named = ", ".join(f"{item} AS {name}" for item, name in zip(items, self.columns, strict=True))
        return (
            f"CREATE TABLE $out AS SELECT {self.by} AS k, {named} FROM $rows{self.window.sql() if self.window else ''}"
            f" GROUP BY {self.by}{' EMIT FINAL' if self.emit == 'final' else ''};"
        )

    def batch(self):
        rows = "(FROM $rows UNION ALL BY NAME FROM $other)" if self.other else "$rows"
        keys, source = ("k, since, until", f"({self.window.batch()})") if self.window else ("k", "keyed")
        values = ", ".join(f"{_IN_BATCH[function]} AS v{at}" for at, function in enumerate(self.functions))
        return (
            f"WITH keyed AS (SELECT * REPLACE ({self.by} AS k) FROM {rows})"
            f" SELECT {keys}, {values} FROM {source} GROUP BY {keys}"
        )


@dataclass(frozen=True)
class Regroup(Step):
    """An aggregate of a table. It filters, because a group that has lost its last row keeps a result of 0."""

    by: str
    gives = "table"
    columns = ("v0",)

    def python(self):
        return f"{grouped(self.by)}.sum(lambda row: row['n'], name='$out').filter(lambda total: total != 0)"

    def sql(self):
        return f"CREATE TABLE $out AS {self.batch()};"

    def batch(self):
        return f"SELECT {self.by} AS k, SUM(n) AS v0 FROM $rows GROUP BY {self.by} HAVING SUM(n) <> 0"
