"""Finds out which findings explain others. For example, a broken broker explains many problems of topics."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from operator import attrgetter

from barnabas.operations.doctor.finding import Finding, Severity
from barnabas.operations.wording import listed


@dataclass(frozen=True, slots=True)
class Cause:
    """A finding, and the findings that it explains."""

    finding: Finding
    consequences: list[Finding] = field(default_factory=list)

    @property
    def severity(self) -> Severity:
        """The highest severity of the finding and its consequences."""
        order = list(Severity)
        return min((each.severity for each in (self.finding, *self.consequences)), key=order.index)

    def summary(self) -> list[str]:
        """The consequences for people, a line for each kind."""
        lines = []
        for check, group in groupby(sorted(self.consequences, key=attrgetter("check")), key=attrgetter("check")):
            found = list(group)
            many = f"{check}: {listed(each.entity for each in found)}"
            lines.append(f"{found[0].entity}: {found[0].problem}" if len(found) == 1 else many)
        return lines


def causes(findings: Sequence[Finding]) -> list[Cause]:
    """All findings, each once, the worst causes first."""
    found: list[Cause] = []
    for finding in findings:
        if finding.ails and (known := _cause_of(finding.ails, found)) is not None:
            known.consequences.append(finding)
        elif finding.ails:
            found.append(Cause(finding))
    ailing = frozenset().union(*(cause.finding.ails for cause in found)) if found else frozenset[int]()
    for finding in findings:
        if not finding.ails:
            known = _cause_of(finding.due_to, found) if finding.due_to <= ailing else None
            if known is None:
                found.append(Cause(finding))
            else:
                known.consequences.append(finding)
    order = list(Severity)
    return sorted(found, key=lambda cause: order.index(cause.severity))


def _cause_of(brokers: frozenset[int], known: Iterable[Cause]) -> Cause | None:
    return next((cause for cause in known if cause.finding.ails & brokers), None)
