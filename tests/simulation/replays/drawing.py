"""The case of a seed. It has only steps for which a batch query has one answer."""

import random
from dataclasses import replace

from tests.simulation.replays import steps
from tests.simulation.replays.case import Case
from tests.simulation.replays.summaries import BY_ARRIVAL, IN_PYTHON, IN_SQL, Regroup, Summarise, Window

_FAULTS = ("kill", "lose_disk", "stop", "pause", "cut_off")


def drawn(seed, *, plain=False):
    """A plain case has one partition, one process, a backlog in order, and nothing that goes wrong."""
    rng = random.Random(f"{seed}/case")
    chain = Chain(rng, plain)
    chain.draw()
    case = in_circumstances(chain, seed, plain=plain)
    return case if plain else _varied(case, chain, rng)


def in_circumstances(chain, seed, *, plain=False):
    rng = chain.rng
    common = ("python" if chain.in_python else "sql", tuple(chain.steps), seed, chain.tick, rng.choice([60, 150]))
    if plain:
        return Case(*common)
    return Case(
        *common,
        disorder=chain.disorder,
        backlog=rng.choice([0.0, 0.6, 1.0]),
        future=chain.steps[0].gives == "stream" and rng.random() < 0.1,
        quiet=rng.random() < 0.3,
        delays=tuple(rng.choice([0.0, 0.0, 0.05, 0.4]) for _ in range(rng.choice([1, 2, 2, 3]))),
        faults=tuple(rng.choices(_FAULTS, k=rng.choice([0, 0, 1, 2, 4]))),
        brokers=rng.choice([1, 1, 1, 1, 2]),
        fetch_bytes=rng.choice([1024, 1 << 20]),
        commit_interval=rng.choice([0.02, 0.1, 0.1, 0.5]),
    )


def _varied(case, chain, rng):
    """Some cases get a circumstance or an ending that only a few chains allow."""
    read, first, *_ = case.steps
    if chain.foreign and chain.has(steps.Merge) and chain.has(steps.Deduplicate):
        return replace(case, input_keys="repartition")  # the keys of a processor are not checked
    if read.gives != "stream" or case.future or chain.foreign or rng.random() < 0.4:
        return case
    if isinstance(first, steps.Pair) and len(case.inputs) == 2:
        return replace(
            case, ahead=rng.choice(list(case.inputs)), backlog=min(case.backlog, 0.6), head_start=rng.choice([0, 1])
        )
    is_moved = isinstance(first, steps.Rekey | steps.HandOver | Summarise) and first.by != "k"
    if is_moved and read.other.partitions > 1 and not getattr(first, "other", None) and rng.random() < 0.6:
        return replace(case, added=2, backlog=0.0)
    if not chain.has(steps.Pair, steps.Explode, steps.RollUp, steps.Fold) and not case.disorder and rng.random() < 0.4:
        kind = rng.choice([steps.Latest, steps.HandOverLatest]) if chain.in_python else steps.Latest
        last = kind(rng.choice("ab"), chain.partitions, rng.choice([None, chain.topic("stream")]))
        return replace(case, steps=(*case.steps[:-1], last))
    return case


class Chain:
    def __init__(self, rng, plain):
        self.rng = rng
        self.in_python = rng.random() < 0.55
        self.tick = rng.choice([10, 1000, 60_000])
        self.disorder = 0 if plain else self.ticks(0, 0, 0, 5, 20)
        self.counts = [1] if plain else [1, 2, 3, 4, 4]
        self.foreign = 0 if plain or rng.random() < 0.85 else rng.choice([0.5, 1])
        self.partitions = rng.choice(self.counts)
        self.steps = []

    def draw(self):
        rng = self.rng
        self.steps.append(steps.Read(self.topic("table" if rng.random() < 0.12 else "stream")))
        if self.steps[0].gives == "stream":
            for _ in range(rng.choice([0, 1, 1, 2, 2, 3])):
                self.steps.append(rng.choice(self.for_streams())())
            ending = rng.choice(["summary"] * 5 + ["table"] + ["rows"] * 3)
            if ending != "table":
                if ending == "summary" or not self.has(
                    steps.LookUp, steps.LookUpTotal, steps.Pair, steps.Deduplicate, steps.RollUp
                ):
                    self.steps.append(self.summary())
                return
            self.steps.append(steps.Fold(self.column()))
        for _ in range(rng.choice([1, 1, 2])):
            self.steps.append(steps.Filter("table") if rng.random() < 0.2 else self.join_tables())
        if rng.random() < 0.5:
            self.steps.append(Regroup(rng.choice("ab")))

    def for_streams(self):
        choices = [steps.Filter, steps.Explode, self.rekey, self.rekey, lambda: steps.Merge(self.topic("stream"))]
        choices += [self.pair] * 3
        if self.in_python or not self.disorder:  # a join has a grace only with a table that has a history
            choices += [self.look_up] * 4
        if self.in_python:
            choices += [self.hand_over] * 2
            choices.append(lambda: steps.RollUp(self.column(), self.ticks(10, 30), self.grace()))
            choices.append(lambda: steps.LookUpGlobally(self.topic("fixed", any_count=True), self.how()))
            if not self.disorder and not self.has(steps.Pair, steps.Explode):  # these give rows with equal times
                choices += [self.deduplicate] * 3
        return choices

    def rekey(self):
        self.partitions = self.rng.choice(self.counts)
        return steps.Rekey(self.rng.choice("ab"), self.partitions)

    def hand_over(self):
        self.partitions = self.rng.choice(self.counts)
        return steps.HandOver(self.column(), self.partitions)

    def look_up(self):
        common = self.topic("table"), self.how(), self.column()
        if self.in_python and (self.disorder or self.rng.random() < 0.3):
            grace = self.grace()
            return steps.LookUp(*common, history=grace + self.ticks(10, 100), grace=grace)
        share = self.rng.random()
        if share > 0.6:
            return steps.LookUpTotal(replace(common[0], kind="table" if share > 0.8 else "stream"), common[2])
        return steps.LookUp(*common, filtered=share < 0.25)

    def pair(self):
        window = self.ticks(0, 10, 30), self.ticks(10, 30), self.grace()
        return steps.Pair(self.topic("stream"), self.how(outer=True), self.column(), self.column(), *window)

    def deduplicate(self):
        return steps.Deduplicate(self.rng.choice(["id", "id", "k", "b"]), self.ticks(30, 60) + self.tick // 2)

    def join_tables(self):
        by = self.rng.choice("kkab")
        return steps.JoinTables(self.topic("table", any_count=by != "k"), self.how(outer=by == "k"), by)

    def summary(self):
        rng, by, window = self.rng, self.column(), None
        if rng.random() < 0.85:
            kind = rng.choice(["tumbling", "hopping", "session", *["sliding"] * self.in_python])
            window = Window(kind, self.ticks(20, 50), self.grace(), self.ticks(10, 15) if kind == "hopping" else 0)
        emit = "final" if window and rng.random() < 0.5 else rng.choice(["to_stream", "per_commit"])
        if not self.in_python:
            in_order = by == "k" and len(self.steps) == 1 and not self.disorder
            functions = (*rng.sample(list(IN_SQL), 3), *(BY_ARRIVAL if in_order else ()))
            return Summarise(by, functions, window, emit)
        if rng.random() < 0.2:
            return Summarise(by, ("sum",), window, emit, self.topic("stream"))
        return Summarise(by, (rng.choice(list(IN_PYTHON)),), window, emit)

    def has(self, *kinds):
        return any(isinstance(step, kinds) for step in self.steps)

    def topic(self, kind, *, any_count=False):
        partitioner = "consistent_random" if self.rng.random() < self.foreign else "murmur2_random"
        return steps.Topic(kind, self.rng.choice(self.counts) if any_count else self.partitions, partitioner)

    def how(self, *, outer=False):
        return self.rng.choice(["INNER", "LEFT", *["FULL OUTER"] * outer, *["RIGHT"] * (outer and not self.in_python)])

    def column(self):
        return self.rng.choice("kab")

    def ticks(self, *choices):
        return self.tick * self.rng.choice(choices)

    def grace(self):
        return self.disorder + self.ticks(0, 0, 3, 20)
