"""Whether a task that has not ended can work. One that cannot is shown as FAILED, although it keeps trying.

Kafka has no other state for that, and every tool that watches connectors knows this one.
"""

from __future__ import annotations

from typing import Final

from barnabas.connect.runtime.statistics import Statistics

_FOR_ONE_CALL: Final = 10
"""A large upload is slow and yet well, so one call gets this many times the timeout."""


def source_trouble(statistics: Statistics, now: float, timeout_seconds: float) -> str | None:
    """A poll may wait for news as long as it likes, also the first one after an outage."""
    is_waiting = statistics.called_at is not None and now - statistics.called_at >= timeout_seconds * _FOR_ONE_CALL
    if statistics.held_since is not None and now - statistics.held_since >= timeout_seconds and not is_waiting:
        return f"The task is held back, and keeps trying: {statistics.held_by}"
    return None


def sink_trouble(statistics: Statistics, now: float, timeout_seconds: float) -> str | None:
    """The trace to show. It names no time that has passed, because each new one is a record in the status topic."""
    if statistics.held_since is not None and now - statistics.held_since >= timeout_seconds:
        return f"The task cannot write, and keeps trying: {statistics.held_by}"
    if statistics.called_at is not None and now - statistics.called_at >= timeout_seconds * _FOR_ONE_CALL:
        return (
            f"The task has waited more than {timeout_seconds * _FOR_ONE_CALL:g} seconds for one call of its connector."
        )
    if statistics.flush_error is not None:
        return f"The task has restarted, and has written nothing since this error: {statistics.flush_error}"
    return None
