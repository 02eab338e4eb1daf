"""Takes the rules' figures from pages of metrics, and compares readings to find what the rules describe. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final, TypeAlias

import msgspec

from barnabas.operations.doctor.finding import Finding
from barnabas.operations.doctor.metric_rules import RULES, Kind, Rule

_RECENT_SECONDS: Final = 150.0
"""Two runs of the notifier's timer. That is well below its delay, so a single burst is never posted."""
_LEAST_SLOW: Final = 3
"""Among a few requests, a single slow one would decide the percentile."""
_METRICS: Final = tuple(name for rule in RULES for name in rule.metrics)

Figures: TypeAlias = dict[str, dict[str, tuple[float, float]]]
"""By check and entity: the figure, and for a histogram how many of that count were quick. Zeros are left out."""


class Reading(msgspec.Struct, frozen=True):
    """The figures of each process, by its name. `at` is in seconds."""

    at: float
    processes: dict[str, Figures]


def figures_in(page: str, process: str) -> Figures:
    """`page` is the text of /metrics. Raises ValueError if it is malformed."""
    from prometheus_client.parser import text_string_to_metric_families  # noqa: PLC0415 - saves 40 ms at start

    wanted = "\n".join(line for line in page.split("\n") if line.startswith(_METRICS))  # a page may have megabytes
    samples = [each for family in text_string_to_metric_families(wanted) for each in family.samples if each.value]
    found: Figures = {}
    for rule in RULES:
        for name, labels, value, *_ in samples:
            if (added := _part(rule, name, labels, value)) is not None:
                entity = rule.entity.format_map(defaultdict(str, labels, process=process))
                figure, quick = found.setdefault(rule.check, {}).get(entity, (0.0, 0.0))
                figure = max(figure, added[0]) if rule.kind is Kind.LEVEL else figure + added[0]
                found[rule.check][entity] = (figure, quick + added[1])
    return found


def _part(rule: Rule, name: str, labels: Mapping[str, str], value: float) -> tuple[float, float] | None:
    """What one sample adds to a rule's figures. None if it is not about that rule."""
    if not all(labels.get(label, "").startswith(starts) for label, starts in rule.only.items()):
        return None
    if rule.kind is not Kind.SLOW:
        return (value, 0.0) if name in rule.metrics else None
    if name == f"{rule.metrics[0]}_count":
        return value, 0.0
    return (0.0, value) if name == f"{rule.metrics[0]}_bucket" and labels.get("le") == str(rule.limit) else None


def check(earlier: Sequence[Reading], now: Reading) -> Iterator[Finding]:
    """`earlier` has the oldest reading first. Counters say nothing about a process that is not in one of them."""
    for process, figures in now.processes.items():
        known = [each for each in earlier if process in each.processes]
        recent = [each for each in known if now.at - each.at <= _RECENT_SECONDS] or known[-1:]
        for rule in RULES:
            since = recent if rule.kind in (Kind.BURST, Kind.SLOW) else known
            for entity, values in figures.get(rule.check, {}).items():
                past = [each.processes[process].get(rule.check, {}).get(entity, (0.0, 0.0)) for each in since]
                if figure := _excess(rule, past, values):
                    problem = rule.problem.format(figure=f"{figure:.0f}")
                    yield Finding(rule.severity, rule.check, entity, problem, rule.why, rule.advice)


def _excess(rule: Rule, past: Sequence[tuple[float, float]], now: tuple[float, float]) -> float | None:
    """The figure for the finding, if it is beyond the rule's limit."""
    if rule.kind is Kind.LEVEL:
        return now[0] if now[0] > rule.limit else None
    if rule.kind is Kind.CHANGES:
        changes = sum(first != second for first, second in pairwise([*past, now]))
        return changes if changes > rule.limit else None
    before = past[0] if past else now
    count, quick = now if now[0] < before[0] else (now[0] - before[0], now[1] - before[1])  # a restart resets them
    if rule.kind is Kind.SLOW:
        return 100 * (count - quick) / count if count - quick >= _LEAST_SLOW and quick < 0.99 * count else None
    return count if count > rule.limit else None
