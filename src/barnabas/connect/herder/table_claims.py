"""Joins what a sink and its sources say of each table with the table's `Standing`. No I/O.

All of it comes from the config topic and the status topic, so each worker shows the same.
"""

from __future__ import annotations

import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from shlex import quote
from typing import Final

from msgspec import Struct

from barnabas.connect.api.tables import ALARMS, Doubt, Facts, TableState, TableSummary, badness, worst_first
from barnabas.connect.herder.config_records import Config
from barnabas.connect.herder.config_state import ConfigState
from barnabas.connect.herder.jobs import Job
from barnabas.connect.herder.statuses import Status, Statuses
from barnabas.connect.runtime.plan import owner_of
from barnabas.connect.runtime.verify.standing import Claim, Standing

_LONGEST_CAUSE: Final = 500
_NO_SOURCE: Final = TableState("not compared", "no connector on this Connect cluster is known to write to its topic")
_OUTDATED: Final = TableState("not compared", "it was last found equal more than two intervals ago")


class SinkTable(Struct, frozen=True):
    """One table of a sink, as all its tasks together show it."""

    claim: Claim
    topics: frozenset[str]
    sources: tuple[str, ...]
    """The connectors on this Connect cluster."""
    originals: frozenset[tuple[str, str]]
    """Each source's connector and table, as far as the events' headers have shown them."""
    keeps_rows: bool
    failure: TableState | None
    """Of the sink itself. It is no alarm, because the sink's own state is one."""


class ShownTables(Struct, frozen=True):
    counts: Mapping[str, int]
    tables: Mapping[str, TableState]
    """Those that are not in sync, the worst first."""
    last_equal: Mapping[str, int]


def may_signal(configs: ConfigState, sink: str, source: str) -> bool:
    """As over the REST API, only a source's owner or an administrator may."""
    if source not in configs.connectors or sink not in configs.connectors:
        return False
    own, other = (owner_of(configs.connectors[each].config) for each in (sink, source))
    return own is None or (other is not None and own.name == other.name)


class TableClaims:
    def __init__(
        self,
        configs: ConfigState,
        statuses: Statuses,
        kind: Callable[[Config], str],
        *,
        compares: bool,
        interval: int,
        now: Callable[[], int] = lambda: time.time_ns() // 1_000_000,
    ) -> None:
        self._configs, self._statuses, self._kind, self._compares = configs, statuses, kind, compares
        self._interval, self._now = interval, now
        self._as_of = -1, -1
        self._copies: dict[str, dict[str, SinkTable]] = {}

    def copies(self, sink: str) -> Mapping[str, SinkTable]:
        """Empty for a connector that keeps none."""
        if (as_of := (self._configs.next_offset, self._statuses.version)) != self._as_of:
            self._as_of, self._copies = as_of, {}
        if sink not in self._copies:
            self._copies[sink] = dict(self._find_copies(sink)) if self._is(sink, "sink") else {}
        return self._copies[sink]

    def has_copies(self, name: str) -> bool:
        return any(it.facts for it in self._summaries(name)) and self._is(name, "sink")

    def standing(self, sink: str, table: str) -> Standing:
        return self._statuses.standings.get(sink, {}).get(table) or Standing()

    def state(self, connector: str, table: str, own: TableState) -> TableState:
        """`own` is what one of the connector's tasks says."""
        if own.state not in ALARMS and (copy := self.copies(connector).get(table)):
            standing = self.standing(connector, table)
            shown = standing.shown(copy.claim)
            if copy.failure and shown.state in ("in sync", "comparing"):
                shown = copy.failure
            elif shown.state == "in sync" and standing.is_outdated(self._now(), self._interval):
                shown = _OUTDATED
            return shown if own.state == "in sync" or shown.state in ALARMS else own
        return _NO_SOURCE if own.state == "in sync" and self._is(connector, "sink") else own

    def shown(self, connector: str, summary: TableSummary) -> ShownTables:
        """Of one task."""
        if not self._is(connector, "sink"):
            return ShownTables(summary.counts, summary.tables, {})
        counts, states = Counter(summary.counts), dict(summary.tables)
        for table, facts in summary.facts.items():
            states[table] = self.state(connector, table, summary.state_of(table))
            counts.update({facts.state: -1})
        counts["not compared"], counts["in sync"] = counts["in sync"], 0  # the status had no room for their facts
        counts.update(states[table].state for table in summary.facts)
        times = {table: at for table in summary.facts if (at := self.standing(connector, table).equal_at)}
        return ShownTables({it: n for it, n in counts.items() if n or it in summary.counts}, worst_first(states), times)

    def is_running(self, name: str) -> bool:
        """A task that is moving to another worker counts."""
        if name not in self._configs.connectors or self._configs.target_of(name) != "STARTED":
            return False
        return all(status.state != "FAILED" for status in self._statuses_of(name))

    def _is(self, name: str, kind: str) -> bool:
        return name in self._configs.connectors and self._kind(self._configs.connectors[name].config) == kind

    def _statuses_of(self, name: str) -> list[Status]:
        jobs: list[Job] = self._configs.jobs_of(name)
        return [status for job in jobs if (status := self._statuses.jobs.get(job))]

    def _summaries(self, name: str) -> list[TableSummary]:
        return [it.tables for it in self._statuses_of(name) if isinstance(it.tables, TableSummary)]

    def _find_copies(self, sink: str) -> Iterator[tuple[str, SinkTable]]:
        said = defaultdict[str, list[tuple[Facts, TableState]]](list)
        for summary in self._summaries(sink):
            for table, facts in summary.facts.items():
                said[table].append((facts, summary.state_of(table)))
        every = sorted(name for name in self._configs.connectors if said and self._is(name, "source"))
        failure = self._own_failure(sink)
        for table, own in said.items():
            topics = frozenset(topic for facts, _ in own for topic in facts.topics)
            originals = frozenset(it for facts, _ in own for it in facts.originals)
            named = {connector for connector, _ in originals}
            sources = tuple(it for it in every if it in named or topics & self._statuses.topics.get(it, set()))
            doubts = {it for facts, _ in own for it in facts.doubts}
            claim = self._claim(sink, sources, originals, doubts, [state for _, state in own])
            keeps_rows = any(facts.keeps_rows for facts, _ in own)
            yield table, SinkTable(claim, topics, sources, originals, keeps_rows, failure)

    def _claim(
        self,
        sink: str,
        sources: tuple[str, ...],
        originals: Iterable[tuple[str, str]],
        doubts: set[Doubt],
        states: list[TableState],
    ) -> Claim:
        for name in (sink, *sources):
            doubts.add(Doubt("a connector's settings have changed", str(self._configs.connectors[name].version)))
        troubles = [*states, *filter(None, (self._failure(sink, name) for name in sources))]
        for source, table in sorted(it for it in originals if it[0] in sources):
            for summary in self._summaries(source):
                if name := next((it for it in without_prefix(table) if it in summary.facts), ""):
                    doubts.update(summary.facts[name].doubts)
                    troubles.append(self._inherited(sink, source, name, summary.state_of(name)))
                elif summary.facts:
                    doubts.add(Doubt("its source no longer lists its table", table))
        own_alarms = [it for it in states if it.state in ALARMS]
        worst = max(own_alarms or troubles, key=badness)
        trouble = worst if worst.state != "in sync" else None if sources else _NO_SOURCE
        obstacle = "" if self._compares else "barnabas.connect.compare.enable is false"
        if not all(may_signal(self._configs, sink, name) for name in sources):
            obstacle = "its source has another owner"
        return Claim(frozenset(doubts), trouble, obstacle)

    def _cause_of_failure(self, name: str) -> str | None:
        failed = next((it for it in self._statuses_of(name) if it.state == "FAILED"), None)
        return None if failed is None else (failed.trace or "").strip().rpartition("\n")[2][:_LONGEST_CAUSE]

    def _own_failure(self, sink: str) -> TableState | None:
        if (cause := self._cause_of_failure(sink)) is None:
            return None
        return TableState("not compared", f"the sink has failed: {cause}", f"barnabas connector status {quote(sink)}")

    def _failure(self, sink: str, source: str) -> TableState | None:
        if (cause := self._cause_of_failure(source)) is None:
            return None
        if not may_signal(self._configs, sink, source):
            return TableState("out of sync", "its source has failed. Ask the source's owner")
        command = f"barnabas connector status {quote(source)}"
        return TableState("out of sync", f"its source {source} has failed: {cause}", command)

    def _inherited(self, sink: str, source: str, table: str, state: TableState) -> TableState:
        if not may_signal(self._configs, sink, source):
            return TableState(state.state, f"its source's table is {state.state}. Ask the source's owner")
        return TableState(
            state.state, f"at its source {source}, {table} is {state.state}: {state.reason}", state.command
        )


def without_prefix(table: str) -> Iterator[str]:
    """The names that a table in a header may have at its source. A `topic.prefix` may have dots too."""
    return (table[at + 1 :] for at, each in enumerate(table) if each == ".")
