"""What the sinks that apply changes share: their settings for stale rows, and the states of their target tables."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from functools import cached_property
from hashlib import sha256
from shlex import quote
from typing import Any, Final

from msgspec.structs import replace

from barnabas.connect.api import TopicPartition, setting
from barnabas.connect.api.tables import STATES, Doubt, TableState
from barnabas.connect.changes.headers import LatestSnapshot, snapshot_command
from barnabas.connect.changes.target_table_state import TIMEOUT, Policy, TargetTableState

IN_SYNC: Final = TableState("in sync")
UNREGISTERED: Final = "the sink cannot register as a writer, so the repair of another sink's copy may remove its rows"
BEHIND: Final = "the target lacks events that the sink has written"
REPLACED: Final = "the target is not the table that the sink has written to"
EMPTY: Final = "the target is missing or empty"
SPARED: Final = "a truncation has left rows that the sink is not known to have written"
_SET: Final = "barnabas connector alter SINK --set stale.rows={}"
_STALE: Final = "it may have rows that the source has lost"


def stale_rows_setting(group: str) -> Any:
    return setting(
        "What becomes of the rows that a new snapshot of the source lacks. "
        "With auto, those are removed that the sink has written.",
        default="auto",
        group=group,
    )


def confirmed_setting(group: str) -> Any:
    return setting(
        "By a source's table, the number of a snapshot whose stale rows may go. The table's state shows the command.",
        default={},
        group=group,
    )


def digest(value: object) -> str:
    return sha256(repr(value).encode()).hexdigest()[:16]


def state_of(state: TargetTableState) -> TableState | None:
    """None while stale rows wait for a snapshot to begin. Only the source knows whether one will."""
    again = snapshot_command(state.connector, state.source or "TABLE")
    is_due = state.removal > state.settled
    if state.source is None and is_due:
        why = f"{_STALE}, and several tables share it: delete those rows yourself, and set stale.rows=keep"
        return TableState("out of sync", why, _SET.format("keep"))
    if state.obstacle == "refused":
        why = f"{_STALE}, and the database does not let the sink remove them: the worker's log says why"
        return TableState("out of sync", why, again)
    if state.obstacle and state.is_complete:
        return _state_with_stale_rows(state)
    if state.obstacle or (is_due and not state.is_noting and state.snapshot >= state.removal):
        return TableState("out of sync", f"{_STALE}, and the sink has not got all of the last snapshot", again)
    if state.is_noting or (state.rows is None and state.snapshot == state.newest > 0):
        return TableState("copying", "the sink is applying a snapshot")
    if state.holes:
        return TableState("out of sync", "an update lacked a large value, and the table lacked its row", again)
    return None if is_due else IN_SYNC


def _state_with_stale_rows(state: TargetTableState) -> TableState:
    confirmation = quote(f"stale.rows.confirmed.{state.source}={state.snapshot}")
    found, otherwise = "it has rows that the source lacks", f"To remove them this once, set {confirmation} instead"
    if len(state.writers) > 1:
        why = f"{found}, and the sinks {' and '.join(state.writers)} have written to it. {otherwise}"
    elif state.is_archive:
        why = f"{found}, and a transform or a setting has left out deletes or a truncation. {otherwise}"
    elif state.excess:
        why = "the repair would remove {:,} of its {:,} rows. Check that the source should lack them".format(
            *state.excess
        )
        return TableState("waiting", why, f"barnabas connector alter SINK --set {confirmation}")
    elif state.has_spared and state.confirmed != state.snapshot:
        why = (
            f"{found}, and the sink is not known to have written them. "
            "The command removes them. If they are to stay, set stale.rows=keep"
        )
        return TableState("out of sync", why, f"barnabas connector alter SINK --set {confirmation}")
    else:
        why = (
            f"{found}, and others may have written them: "
            "set stale.rows=remove if it is only this source's copy, or else stale.rows=keep"
        )
        return TableState("out of sync", why, _SET.format("remove"))
    return TableState("out of sync", why, _SET.format("keep"))


class StallTimer:
    """Tells when a snapshot has made no progress for long."""

    def __init__(self, commit_interval: float = 0.0) -> None:
        self._seconds: Final = TIMEOUT + commit_interval
        self._progress: object = None
        self._since = 0.0

    def is_over(self, state: TargetTableState, now: float) -> bool:
        if state.progress != self._progress:
            self._progress, self._since = state.progress, now
        return now - self._since >= self._seconds

    def renew(self) -> None:
        self._progress = None


class TargetTableStates:
    def __init__(self, connector: str, policy: Policy = "auto") -> None:
        self._connector: Final = connector
        self._policy: Final = policy
        self._archives: AbstractSet[str] = frozenset()
        self.expected: Final[dict[TopicPartition, int]] = {}
        """The group's offsets when the partitions were opened."""
        self.doubts: Mapping[str, Doubt] = {}
        self._tables: Final[dict[str, set[str]]] = {}
        """By topic."""
        self._reopened: Final[dict[str, set[str]]] = {}
        """Those of them that only an earlier task has written to."""
        self._states: Final[dict[str, TableState | None]] = {}
        self._held: Final[dict[str, TableState]] = {}
        self._checked: Final[dict[str, TableState]] = {}
        """By topic, what the worker has established, unless that is "in sync"."""
        self._whole: Final[dict[str, Sequence[LatestSnapshot]]] = {}
        """By topic."""
        self._lossy: Final[dict[str, TableState]] = {}
        self._away: AbstractSet[str] = frozenset()
        self.shown: Mapping[str, TableState] = {}

    def tables_of(self, topic: str) -> Collection[str]:
        return self._tables.get(topic, set()) - self._reopened.get(topic, set())

    def all_tables_of(self, topic: str) -> Collection[str]:
        return tuple(self._tables.get(topic, ()))

    def route(self, topic: str, table: str, *, is_written: bool = True) -> None:
        if is_written:
            self._reopened.get(topic, set()).discard(table)
        elif table not in self._tables.get(topic, ()):
            self._reopened.setdefault(topic, set()).add(table)
        if table not in self._tables.setdefault(topic, set()) or topic in self._away:
            self._away -= {topic}
            self._tables[topic].add(table)
            self._show()

    def expect(self, offsets: Mapping[TopicPartition, int]) -> None:
        self.expected.update(offsets)

    def doubt(self, table: str, doubt: Doubt) -> None:
        if self.doubts.get(table) != doubt:
            self.doubts = {**self.doubts, table: doubt}
            for topic in (it for it, tables in self._tables.items() if table in tables and doubt.reason == BEHIND):
                self._whole.pop(topic, None)
        if table not in self._states:  # it may be gone, together with its state
            self._states[table] = IN_SYNC
            self._show()

    def restore_of(self, topic: str) -> str:
        doubts = (self.doubts.get(table) for table in sorted(self.all_tables_of(topic)))
        marks = [it.mark for it in doubts if it and it.reason == BEHIND]
        return digest(marks) if marks else ""

    def lose(self, table: str, field: str) -> None:
        """A column has taken only a part of a value. After a restart, only a comparison shows that."""
        if table not in self._lossy:
            why = f"the column {field} keeps only a part of its values: give it the source's type, or allow the loss"
            command = f"barnabas connector alter {quote(self._connector)} --set {quote(f'round.fields={field}')}"
            self._lossy[table] = TableState("out of sync", why, command)
            self._show()

    def keeps_rows(self, table: str) -> bool:
        return self._policy == "keep" or (self._policy == "auto" and table in self._archives)

    def set(self, table: str, table_state: TargetTableState) -> None:
        if table_state.is_archive != (table in self._archives):
            self._archives ^= {table}
        if state := state_of(table_state):
            state = replace(state, command=state.command.replace(" SINK", f" {quote(self._connector)}"))
        if table not in self._states or self._states[table] != state:
            self._states[table] = state
            self._show()

    def hold(self, topic: str, state: TableState | None) -> None:
        if state is None:
            self._held.pop(topic, None)
        else:
            self._held[topic] = state
            self._away -= {topic}
        self._show()

    def learn(self, topic: str, state: TableState | None, whole: Sequence[LatestSnapshot]) -> None:
        if whole:
            self._whole[topic] = whole
        if state is None:
            self._checked.pop(topic, None)
        else:
            self._checked[topic] = state
            self._away -= {topic}
        self._show()

    def whole(self, table: str, state: TargetTableState | None) -> LatestSnapshot | None:
        """For `TargetTableState.having_all`. Any source's snapshot concerns a table that several share."""
        every = (it for topic, own in self._whole.items() if table in self._tables.get(topic, ()) for it in own)
        own = (it for it in every if state and (state.source is None or state.is_from(it)))
        return max(own, key=lambda it: it.removal, default=None)

    def keep_only(self, topics: Iterable[str]) -> None:
        """Other tasks have the rest now. A rebalance may give them back."""
        if (away := {*self._tables, *self._held, *self._checked}.difference(topics)) != self._away:
            self._away = away
            for topic in away:
                self._held.pop(topic, None)
                self._checked.pop(topic, None)
            self._show()

    def _show(self) -> None:
        own = (name for topic, names in self._tables.items() if topic not in self._away for name in names)
        shown = {name: state for name in own if (state := self._states.get(name))}
        shown |= {name: it for name, it in self._lossy.items() if shown.get(name) == IN_SYNC}
        for topic, state in self._checked.items():
            for name in self._tables.get(topic, [topic]):
                shown[name] = max(state, shown.get(name, IN_SYNC), key=lambda it: STATES.index(it.state))
        self.shown = shown | {name: it for topic, it in self._held.items() for name in self._tables.get(topic, [topic])}


class TargetTableSink:
    """Passes the worker's calls to a sink's `TargetTableStates`, which are empty until the sink sets its own."""

    @cached_property
    def _states(self) -> TargetTableStates:
        return TargetTableStates("")

    @property
    def table_states(self) -> Mapping[str, TableState]:
        return self._states.shown

    @property
    def doubts(self) -> Mapping[str, Doubt]:
        return self._states.doubts

    def keeps_rows(self, table: str) -> bool:
        return self._states.keeps_rows(table)

    def expect(self, offsets: Mapping[TopicPartition, int]) -> None:
        self._states.expect(offsets)

    def tables_of(self, topic: str) -> Collection[str]:
        return self._states.tables_of(topic)

    def all_tables_of(self, topic: str) -> Collection[str]:
        return self._states.all_tables_of(topic)

    def restore_of(self, topic: str) -> str:
        return self._states.restore_of(topic)

    def learn(self, topic: str, state: TableState | None, whole: Sequence[LatestSnapshot]) -> None:
        self._states.learn(topic, state, whole)

    def hold(self, topic: str, state: TableState | None) -> None:
        self._states.hold(topic, state)

    def now(self) -> float:
        return time.monotonic()
