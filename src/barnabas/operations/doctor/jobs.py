"""The findings about connectors and queries, and how to read them from a service's metrics. Pure.

A service lists its jobs only to users who may read their records. Its metrics name them to a user who may only monitor.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from typing import Final

from barnabas.operations.doctor.finding import Finding, Severity

_IN_STATE: Final = re.compile(
    r"^barnabas_(connect_connector|connect_task|connect_table|sql_query)_state\{(.*)\} 1(?:\.0)?$", re.MULTILINE
)
_LABEL: Final = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


def failed_connector(name: str, problem: str) -> Finding:
    word = shlex.quote(name)
    return Finding(
        Severity.ERROR,
        "connector-failed",
        f"connector {name}",
        problem,
        "what has failed moves no records",
        f"mend the cause that `barnabas connector status {word}` shows; "
        f"then run `barnabas connector restart {word} --only-failed`",
    )


def table_out_of_sync(connector: str, problem: str, command: str = "") -> Finding:
    status = shlex.join(("barnabas", "connector", "status", connector))
    return Finding(
        Severity.WARNING,
        "table-out-of-sync",
        f"connector {connector}",
        problem,
        "its copies differ from it, while the other tables go on",
        f"run `{command}`" if command else f"see `{status}`",
    )


def failed_query(name: str, problem: str, statement: str = "") -> Finding:
    """The `statement` gets it past a record."""
    explain = f"mend the cause that `barnabas sql -e {shlex.quote(f'EXPLAIN {name};')}` shows"
    return Finding(
        Severity.ERROR,
        "query-failed",
        f"query {name}",
        problem,
        "its results fall behind",
        f"to go on without it, run this in `barnabas sql`: {statement}" if statement else explain,
    )


def findings_in(metrics: str) -> Iterator[Finding]:
    """`metrics` is the text of /metrics."""
    for kind, text in _IN_STATE.findall(metrics):
        labels = {name: re.sub(r"\\(.)", r"\1", value) for name, value in _LABEL.findall(text)}
        state = labels.get("state")
        if kind == "sql_query" and state == "ERROR":
            yield failed_query(labels["query"], "has failed")
        elif kind == "connect_table" and state in ("out_of_sync", "waiting"):
            yield table_out_of_sync(labels["connector"], f"the table {labels['table']} is {state}")
        elif state == "failed":
            yield failed_connector(labels["connector"], "the connector or a task has failed")
