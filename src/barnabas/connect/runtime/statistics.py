"""What each task counts, and the metrics that show it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from operator import attrgetter
from typing import Final, Protocol

import trio
from msgspec import Struct

from barnabas.connect.api.tables import TableState
from barnabas.runtime.monitoring.metrics import Metrics

_LABELS: Final = ("connector", "task")
_COUNTERS: Final = {
    "records_read": "Records that a source has polled, or that a sink has read from its topics.",
    "records_written": "Records that Kafka has acknowledged to a source, or that a sink has taken.",
    "record_errors": "Records that could not be converted, transformed or written.",
    "dead_letters": "Records that were written to the dead-letter topic.",
    "retries": "Calls that were put off because another system was down or busy.",
    "commits": "Commits of offsets.",
    "commit_failures": "Commits of offsets that failed.",
    "failures": "How often the task has failed.",
}


class Statistics(Struct):
    """They go on across restarts of the task."""

    records_read: int = 0
    records_written: int = 0
    record_errors: int = 0
    dead_letters: int = 0
    retries: int = 0
    commits: int = 0
    commit_failures: int = 0
    failures: int = 0
    called_at: float | None = None
    """When the current call of the connector began."""
    held_since: float | None = None
    """When the RetriableErrors began that still hold the task back."""
    held_by: str = ""
    """The last of them, without secrets."""
    flush_error: str | None = None
    """Why a sink's flush has failed, until one works. A sink that gathers records seems well in between."""
    note: str = ""
    """What the status says of a task that runs."""
    tables: Mapping[str, TableState] = {}


class Counted(Protocol):
    @property
    def connector(self) -> str: ...
    @property
    def number(self) -> int: ...
    @property
    def state(self) -> str: ...
    @property
    def statistics(self) -> Statistics: ...
    @property
    def table_states(self) -> Mapping[str, TableState]: ...
    @property
    def last_equal(self) -> Mapping[str, int]: ...


def add_metrics(metrics: Metrics, tasks: Collection[Counted]) -> None:
    def of_each(read: Callable[[Statistics], float]) -> Callable[[], dict[tuple[str, ...], float]]:
        return lambda: {(task.connector, str(task.number)): read(task.statistics) for task in tasks}

    for name, text in _COUNTERS.items():
        metrics.counter(f"barnabas_connect_task_{name}", text, of_each(attrgetter(name)), _LABELS)
    metrics.gauge(
        "barnabas_connect_task_state",
        "1 for the state that a task of this worker is in.",
        lambda: {(task.connector, str(task.number), task.state.lower()): 1 for task in tasks},
        (*_LABELS, "state"),
    )
    metrics.gauge(
        "barnabas_connect_table_state",
        "1 for the state of each table that a task captures or copies: "
        "in_sync, comparing, not_compared, copying, out_of_sync or waiting.",
        lambda: {
            (task.connector, str(task.number), table, each.state.replace(" ", "_")): 1
            for task in tasks
            for table, each in task.table_states.items()
        },
        (*_LABELS, "table", "state"),
    )
    metrics.gauge(
        "barnabas_connect_table_last_equal_timestamp_seconds",
        "When a comparison last found a sink's table equal to its source.",
        lambda: {
            (task.connector, str(task.number), table): at / 1000
            for task in tasks
            for table, at in task.last_equal.items()
        },
        (*_LABELS, "table"),
    )
    metrics.gauge(
        "barnabas_connect_task_call_seconds",
        "How long the current call of the connector has taken. It grows while a task hangs.",
        of_each(lambda statistics: _since(statistics.called_at)),
        _LABELS,
    )
    metrics.gauge(
        "barnabas_connect_task_held_back_seconds",
        "How long another system has been down or busy for the task.",
        of_each(lambda statistics: _since(statistics.held_since)),
        _LABELS,
    )


def _since(moment: float | None) -> float:
    return 0.0 if moment is None else trio.current_time() - moment
