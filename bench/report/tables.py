"""Turns results into Markdown tables. A ratio is bold where Barnabas loses."""

from __future__ import annotations

import math
import statistics
import textwrap
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from bench.report.results import UNSTEADY, Figures, Outcome, Results, is_unsteady
from bench.servers.contenders import BARNABAS, KAFKA, LIMIT, PURE, UNSYNCED_KAFKA
from bench.workloads.catalog import LOADS, Load

NODE_TABLE, CLIENT_TABLE, BLOCKING_TABLE = "nodes", "python-clients", "blocking-client"
OUR_CLIENT, RIVAL_CLIENT, FASTEST_CLIENT = "barnabas.client", "aiokafka", "confluent-kafka"
STREAMS_TABLE, JAVA_STREAMS, QUIX = "streams", "Kafka Streams", "Quix"
MIRROR_TABLE, MIRROR_MAKER = "mirror", "MirrorMaker 2"
SQL_TABLE, SQL_SERVER, BY_HAND = "sql", "SQL", "by hand"
START = "cold start of one node until a record is acknowledged, s"
HEADLINE_LOADS = ("one-at-a-time", "1kb")
FAILOVER = "a producer's pause after `kill -9` of its leader, three cold nodes, s"
SLOW_FAILOVER = "the same if that node was also the active controller, s"
EVENT_TABLE = "events"
FENCED, LONGEST_TURN, LONGEST_PAUSE = "nodes fenced", "longest turn, ms", "producer's longest pause, ms"
SHAPES = {1: "One broker", 3: "Three replicas"}
MAX_GROWTH = 2
"""Of the longest turn, for an event of ten times the size."""
LEAST_TURN_MS = 10.0
"""The meter can miss most of a shorter turn, so a ratio counts it as this long."""


def memory_title(nodes: int) -> str:
    return f"memory of {'one node' if nodes == 1 else 'the largest of three nodes'} after the loads, MB"


@dataclass(frozen=True, slots=True)
class Row:
    title: str
    values: Mapping[str, float]
    """By contender."""
    more_is_better: bool = False
    unsteady: frozenset[str] = frozenset()
    runs: Sequence[Mapping[str, float]] = ()
    """The values of each run."""

    def cell(self, name: str) -> str:
        return number(self.values[name]) + UNSTEADY * (name in self.unsteady) if name in self.values else ""

    def ratio(self, ours: str, theirs: str) -> str:
        """Of several runs: the median of their ratios, and the range."""
        ratios = [run[ours] / run[theirs] for run in self.runs or [self.values] if ours in run and run.get(theirs)]
        if not ratios:
            return ""
        ratio = round(statistics.median(ratios), 2)
        loses = ratio < 1 if self.more_is_better else ratio > 1
        text = (f"**{ratio:.2f}**" if loses else f"{ratio:.2f}") + UNSTEADY * (theirs in self.unsteady)
        return f"{text} ({min(ratios):.2f} to {max(ratios):.2f})" if len(ratios) > 1 else text


def _over_runs(results: Results, rows_of: Callable[[Results], Iterable[Row]]) -> list[Row]:
    """The rows with the median of all runs."""
    by_title: dict[str, list[Row]] = {}
    for row in (row for run in results.runs for row in rows_of(run)):
        by_title.setdefault(row.title, []).append(row)
    merged = []
    for title, rows in by_title.items():
        runs = [row.values for row in rows]
        names = dict.fromkeys(name for run in runs for name in run)
        values = {name: statistics.median(run[name] for run in runs if name in run) for name in names}
        unsteady = frozenset(name for row in rows for name in row.unsteady)
        merged.append(Row(title, values, rows[0].more_is_better, unsteady, runs))
    return merged


def number(value: float) -> str:
    """Three digits that mean something: 0.412, 38.7, 229,000."""
    if value == 0:
        return "0"
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.{max(0, 2 - math.floor(math.log10(abs(rounded))))}f}"


def markdown(head: Sequence[str], lines: Sequence[Sequence[str]]) -> str:
    """A table without its empty columns. Without lines it is the empty string."""
    if not lines:
        return ""
    kept = [index for index in range(len(head)) if any(line[index] for line in lines)]
    first, *rest = ("| " + " | ".join(line[index] for index in kept) + " |" for line in (head, *lines))
    table = "\n".join([first, "|---|" + "---:|" * (len(kept) - 1), *rest])
    return f"{table}\n\n{UNSTEADY} Not yet steady when its time to warm up ran out." if UNSTEADY in table else table


def comparison(corner: str, rows: Sequence[Row], ours: str = BARNABAS, rivals: Sequence[str] = (KAFKA,)) -> str:
    """A column for each contender, then the ratios to the rivals and to other commits."""
    names = list(dict.fromkeys(name for row in rows for name in row.values))
    commits = [name for name in names if name not in (BARNABAS, PURE, LIMIT, *rivals)] if ours == BARNABAS else []
    pairs = [(each, rival) for rival in rivals for each in (ours, PURE)] + [(ours, commit) for commit in commits]
    head = [corner, *names, *(f"{'ours' if a == ours else a} ÷ {b}" for a, b in pairs)]
    lines = [[row.title, *map(row.cell, names), *(row.ratio(a, b) for a, b in pairs)] for row in rows]
    return markdown(head, lines)


def _measured(results: Results, nodes: int) -> list[tuple[Load, dict[str, Outcome]]]:
    found = results.loads.get(nodes, {})
    return [(load, found[name]) for name, load in LOADS.items() if name in found]


def _row(
    title: str,
    outcomes: Mapping[str, Outcome],
    figure: Callable[[Outcome], float | None],
    *,
    more_is_better: bool = False,
) -> Row:
    values = {name: value for name, outcome in outcomes.items() if (value := figure(outcome)) is not None}
    unsteady = frozenset(name for name, outcome in outcomes.items() if not outcome.steady)
    return Row(title, values, more_is_better, unsteady)


def _cpu_row(load: Load, outcomes: Mapping[str, Outcome]) -> Row:
    return _row(f"{load.title}, {load.cost_unit}", outcomes, lambda each: each.cost * load.cost_scale)


def _rate_row(load: Load, outcomes: Mapping[str, Outcome]) -> Row:
    return _row(load.title, {} if load.paced else outcomes, lambda each: each.rate, more_is_better=True)


def _load_rows(
    results: Results, nodes: int, row: Callable[[Load, Mapping[str, Outcome]], Row], names: Collection[str] = LOADS
) -> list[Row]:
    return _over_runs(results, lambda run: (row(*each) for each in _measured(run, nodes) if each[0].name in names))


def cpu(results: Results, nodes: int) -> str:
    return comparison("server CPU", _load_rows(results, nodes, _cpu_row))


def rates(results: Results, nodes: int) -> str:
    return comparison(
        "records or requests a second", [row for row in _load_rows(results, nodes, _rate_row) if row.values]
    )


def latencies(results: Results, nodes: int) -> str:
    def rows(run: Results) -> Iterator[Row]:
        for load, outcomes in _measured(run, nodes):
            yield _row(f"{load.title}, p50", outcomes, lambda each: each.p50_ms)
            yield _row(f"{load.title}, p99", outcomes, lambda each: each.p99_ms)

    return comparison("latency, ms", [row for row in _over_runs(results, rows) if row.values])


def warm_ups(results: Results) -> str:
    """How long each took to be steady, and how much more CPU it needed in its first window than when it was warm."""
    names = (BARNABAS, KAFKA)
    lines = []
    for nodes in sorted(results.loads):
        for load, outcomes in _measured(results, nodes):
            title = load.title + (", three replicas" if nodes == 3 else "")
            seconds = _row(title, outcomes, lambda each: each.warm_seconds)
            cold = {name: f"{each.warm_costs[0] / each.cost:.1f}" for name, each in outcomes.items()}
            lines.append([title, *map(seconds.cell, names), *(cold.get(name, "") for name in names)])
    head = ["warm-up", *(f"{name}, s" for name in names), *(f"{name}: cold CPU ÷ warm" for name in names)]
    return markdown(head, lines)


def _figure_rows(columns: Mapping[str, Figures]) -> list[Row]:
    titles = dict.fromkeys(title for figures in columns.values() for title in figures if UNSTEADY not in title)
    return [
        Row(
            title,
            {name: figures[title] for name, figures in columns.items() if title in figures},
            more_is_better=title.endswith(("/s", "a second")),
            unsteady=frozenset(name for name, figures in columns.items() if is_unsteady(figures, title)),
        )
        for title in titles
    ]


def _table_rows(results: Results, table: str) -> list[Row]:
    return _over_runs(results, lambda run: _figure_rows(run.figures.get(table, {})))


def _events(rows: Sequence[Row]) -> str:
    """A line for each event and size. An event's large size follows its small one."""
    by_title = {row.title: row for row in rows}
    names = list(dict.fromkeys(name for row in rows for name in row.values))
    events = [row.title.removesuffix(f": {FENCED}") for row in rows if row.title.endswith(FENCED)]
    lines, small = [], Row("", {})
    for number, event in enumerate(events):
        fenced, pause = by_title[f"{event}: {FENCED}"], by_title[f"{event}: {LONGEST_PAUSE}"]
        turn = by_title.get(f"{event}: {LONGEST_TURN}", Row("", {}))
        growth = ""
        if number % 2 and BARNABAS in small.values and BARNABAS in turn.values:
            factor = round(max(turn.values[BARNABAS], LEAST_TURN_MS) / max(small.values[BARNABAS], LEAST_TURN_MS), 1)
            growth = f"**{factor}**" if factor > MAX_GROWTH else str(factor)
        counts = [f"{sum(run.get(name, 0) for run in fenced.runs):g}" * (name in fenced.values) for name in names]
        lines.append(
            [event, *counts, *map(turn.cell, names), growth, *map(pause.cell, names), pause.ratio(BARNABAS, KAFKA)]
        )
        small = turn
    head = ["event", *(f"{name}: {what}" for what in (FENCED, LONGEST_TURN) for name in names), "÷ turn at a tenth"]
    return markdown([*head, *(f"{name}: {LONGEST_PAUSE}" for name in names), "pause: ours ÷ Kafka"], lines)


def figures(results: Results, table: str) -> str:
    rows = _table_rows(results, table)
    if table == EVENT_TABLE:
        return _events(rows)
    if table == MIRROR_TABLE:
        return comparison("", rows, rivals=(MIRROR_MAKER,))
    if table == BLOCKING_TABLE:
        return comparison("", rows, OUR_CLIENT, (FASTEST_CLIENT,))
    records_first = sorted(rows, key=lambda row: "CPU a record" not in row.title)
    if table == SQL_TABLE:
        return comparison("", records_first, SQL_SERVER, (BY_HAND, JAVA_STREAMS))
    if table == STREAMS_TABLE:
        return comparison("", records_first, rivals=(JAVA_STREAMS, QUIX))
    return comparison("", rows, OUR_CLIENT, (RIVAL_CLIENT,)) if table == CLIENT_TABLE else comparison("", rows)


def headline(results: Results) -> str:
    """The README's table: one broker's CPU for a small and a large request, then memory, start and failover."""
    rows = _load_rows(results, 1, _cpu_row, HEADLINE_LOADS)
    titles = (START, memory_title(1), FAILOVER, SLOW_FAILOVER)
    rows += [row for row in _table_rows(results, NODE_TABLE) if row.title in titles]
    lines = [[row.title, row.cell(BARNABAS), row.cell(KAFKA), row.ratio(BARNABAS, KAFKA)] for row in rows]
    return markdown(["less is better", BARNABAS, KAFKA, "ours ÷ Kafka"], lines)


def synced_headline(results: Results) -> str:
    """The README's table: Barnabas with its defaults, beside a Kafka that syncs and one that does not."""
    rivals = (KAFKA, UNSYNCED_KAFKA)
    lines = [
        [f"{shape.lower()}: {row.title}", row.cell(BARNABAS), *(row.ratio(BARNABAS, rival) for rival in rivals)]
        for nodes, shape in SHAPES.items()
        for row in _load_rows(results, nodes, _cpu_row, HEADLINE_LOADS)
    ]
    return markdown(["server CPU", BARNABAS, "÷ Kafka that syncs too", "÷ Kafka with its defaults"], lines)


def setting(results: Results) -> str:
    """The machine, and what ran on it."""
    if not results.machine:
        return ""
    programs = [version for name, version in results.versions.items() if name not in (PURE, LIMIT, UNSYNCED_KAFKA)]
    text = f"Measured on {results.machine}. The programs: {'; '.join(programs)}."
    if results.synced:
        text += " Records are on disk before the response."
    if results.repeats:
        text += f" Figures are medians of {len(results.runs)} runs, and each ratio has its range in brackets."
    return textwrap.fill(text, 120, break_on_hyphens=False)


def blocks(results: Results) -> dict[str, str]:
    """Every block that a page can ask for, by the name in its marker. A block without figures is left out."""
    found = {"setting": setting(results), "headline": headline(results), "warm-up": warm_ups(results)}
    for nodes in SHAPES:
        found[f"loads-{nodes}"] = _joined(table(results, nodes) for table in (cpu, rates, latencies))
    if results.synced and not results.secure and UNSYNCED_KAFKA in results.versions:
        found["synced-headline"] = synced_headline(results)
        found |= {f"synced-{nodes}": found[f"loads-{nodes}"] for nodes in SHAPES}
    if results.secure:
        found |= {"secure": cpu(results, 1), "secure-3": cpu(results, 3)}
    found |= {table: figures(results, table) for table in results.figures}
    return {name: text for name, text in found.items() if text}


def document(results: Results) -> str:
    """All tables of a run, under headings."""
    found = blocks(results)
    headings = {f"loads-{nodes}": shape for nodes, shape in SHAPES.items()} | {"warm-up": "Warm-up"}
    headings |= {table: table.capitalize().replace("-", " ") for table in results.figures}
    parts = [f"## {heading}\n\n{found[name]}" for name, heading in headings.items() if name in found]
    failures = [f"{step} failed: {why}" for step, why in results.all_failures.items()]
    return _joined([found.get("setting", ""), *parts, *failures])


def _joined(parts: Iterable[str]) -> str:
    return "\n\n".join(part for part in parts if part)
