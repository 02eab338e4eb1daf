"""Chains in standard SQL: DISTINCT, FILTER, aggregates without GROUP BY, and a whole chain as one statement."""

import random
from dataclasses import dataclass, replace

from tests.simulation.replays import steps
from tests.simulation.replays.drawing import Chain, in_circumstances
from tests.simulation.replays.inputs import CLOSING
from tests.simulation.replays.summaries import IN_SQL, STANDARD, Regroup, Summarise


@dataclass(frozen=True)
class Spelled(steps.Step):
    def sql(self):
        return f"CREATE STREAM $out AS {self._select()};"

    def batch(self):
        return self._select(", t")

    def _select(self, more=""):
        n = "EXTRACT(DOY FROM DATE_TRUNC('week', TIMESTAMP '2024-01-01' + INTERVAL '9 days'))"
        return (
            f"SELECT k, id, LOWER(UPPER(a)) AS a, b, MOD(n, 700)::TEXT::BIGINT + {n} AS n{more}"
            " FROM $rows WHERE b NOT ILIKE 'K3%'"
        )


@dataclass(frozen=True)
class Distinct(steps.Step):
    """The first of equal rows, in all time or in each window."""

    size: int = 0
    grace: int = 0

    def sql(self):
        window = f" WINDOW TUMBLING (SIZE {self.size} MILLISECONDS, GRACE PERIOD {self.grace} MILLISECONDS)"
        select = "SELECT DISTINCT k, a AS id, a AS a, a AS b, n % 2 AS n FROM $rows"
        return f"CREATE STREAM $out AS {select}{window if self.size else ''};"

    def batch(self):
        window = f", t // {self.size}" if self.size else ""
        return f"SELECT k, a AS id, a, a AS b, n % 2 AS n, min(t) AS t FROM $rows GROUP BY k, a, n % 2{window}"


@dataclass(frozen=True)
class RollUp(steps.RollUp):
    """Only a subquery turns final results into a stream."""

    def sql(self):
        window = f"WINDOW TUMBLING (SIZE {self.size} MILLISECONDS, GRACE PERIOD {self.grace} MILLISECONDS)"
        inner = f"SELECT l.{self.by} AS k, {steps.FOLDED} FROM $rows l {window} GROUP BY l.{self.by} EMIT FINAL"
        return f"CREATE STREAM $out AS SELECT * FROM ({inner});"


@dataclass(frozen=True)
class JoinFolded(steps.JoinTables):
    """The right side is a subquery, which groups the stream `other`."""

    other_by: str

    def _select(self, key):
        right = steps.Fold(self.other_by).batch().replace("$rows", "$other")
        return super()._select(key).replace("$other", f"({right})")


@dataclass(frozen=True)
class SummariseAll(Summarise):
    """The key is the INT 1."""

    without_closing: str = "WHERE k"

    def sql(self):
        text = super().sql().replace(f"{self.by} AS k, ", "")
        return text.replace(f"GROUP BY {self.by}", f"{self.without_closing} NOT LIKE '{CLOSING}%'")

    def batch(self):
        return super().batch().replace(f"{self.by} AS k", "repeat(chr(0), 3) || chr(1) AS k")


@dataclass(frozen=True)
class EveryOtherWindow(Summarise):
    def sql(self):
        return super().sql().replace(f"GROUP BY {self.by}", f"GROUP BY {self.by} {self._having('WINDOWSTART')}")

    def batch(self):
        return f"{super().batch()} {self._having('since')}"

    def _having(self, start):
        return f"HAVING MOD({start}, {2 * (self.window.every or self.window.size)}) = 0"


@dataclass(frozen=True)
class RegroupDistinct(Regroup):
    columns = ("v0", "v1")

    def batch(self):
        calls = "COUNT(DISTINCT n % 3) AS v0, COUNT(DISTINCT b) FILTER (WHERE n > 300) AS v1"
        return f"SELECT {self.by} AS k, {calls} FROM $rows GROUP BY {self.by} HAVING COUNT(*) > 0"


@dataclass(frozen=True)
class CountDistinctRows(Regroup):
    def batch(self):
        rows = f"(SELECT DISTINCT {self.by} AS x, n % 3 AS y FROM $rows)"
        return f"SELECT x AS k, COUNT(*) AS v0 FROM {rows} GROUP BY x HAVING COUNT(*) > 0"


def standard(seed):
    rng = random.Random(f"{seed}/standard")
    chain = _Chain(rng, plain=False)
    chain.draw()
    return replace(in_circumstances(chain, seed), is_nested=rng.random() < 0.8)


class _Chain(Chain):
    def __init__(self, rng, plain):
        super().__init__(rng, plain)
        self.in_python, self.counts = False, [self.partitions]  # a subquery cannot choose its partitions

    def draw(self):
        super().draw()
        if self.steps[-1].columns == steps.Step.columns and self.steps[-1].gives == "table":
            self.steps.append(self.rng.choice([RegroupDistinct, CountDistinctRows])(self.rng.choice("ab")))
        elif type(self.steps[-1]) is Regroup:
            self.steps[-1] = RegroupDistinct(self.steps[-1].by)
        elif self.steps[-1].gives == "stream" and self._is_in_order():
            self.steps.append(Distinct())

    def for_streams(self):
        choices = [steps.Filter, steps.Explode, Spelled, self.rekey, self.pair]
        choices.append(lambda: RollUp(self.column(), self.ticks(10, 30), self.grace()))
        if not self.disorder:
            choices += [self.look_up] * 2
        if self._is_in_order():
            choices += [lambda: Distinct(self.ticks(50, 100), self.grace())] * 2
        return choices

    def join_tables(self):
        join = super().join_tables()
        if self.rng.random() < 0.4:
            return join
        return JoinFolded(replace(join.other, kind="stream"), join.how, join.by, self.column())

    def summary(self):
        rng, plain = self.rng, super().summary()
        is_session = plain.window is not None and plain.window.kind == "session"
        functions = [it for it in STANDARD if not (is_session and "DISTINCT" in it)]
        kind = rng.choice([Summarise, SummariseAll, EveryOtherWindow if plain.window and not is_session else Summarise])
        step = kind(plain.by, (*rng.sample(functions, 2), rng.choice(list(IN_SQL))), plain.window, plain.emit)
        if kind is SummariseAll and plain.emit == "final" and self.has(Distinct, RollUp):
            # Behind an aggregate, rows that a filter drops close no window.
            return replace(step, without_closing="HAVING MAX(k)")
        return step

    def _is_in_order(self):
        return not self.disorder and not self.has(steps.Pair, RollUp)
