"""Writes the table's series as Prometheus' text.

A broker may have tens of thousands of them. An object for each, as prometheus-client makes, costs far more than a line.
"""

from __future__ import annotations

from typing import TypeVar

from barnabas.runtime.monitoring.metrics import Lines
from barnabas.server.dashboards.names import Subject

T = TypeVar("T")


def write(lines: Lines, subject: Subject[T], item: T, *label_values: object) -> None:
    """Add the series of one item. Without label values, they have no labels."""
    labels = ",".join(
        [f'{name}="{_escaped(value)}"' for name, value in zip(subject.labels, label_values, strict=False)]
    )
    labels = labels and f"{{{labels}}}"
    for name in subject.names:
        if name.name not in lines:
            lines[name.name] = [f"# HELP {name.name} {name.meaning}\n# TYPE {name.name} {name.kind}\n"]
        lines[name.name].append(f"{name.name}{labels} {float(name.read(item))}\n")


def _escaped(value: object) -> str:
    return str(value).replace("\\", r"\\").replace("\n", r"\n").replace('"', r"\"")
