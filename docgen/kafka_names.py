"""The reference of the metrics that nodes serve under Kafka's names."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from barnabas.server.dashboards.names import JMX_EXPORTER, KAFKA_EXPORTER, KAFKA_NAMES, LEFT_OUT, Subject
from docgen import markdown

_INTRODUCTION = f"""\
Nodes serve these with `{KAFKA_NAMES}=true`, for [dashboards that were made for Kafka](../operate/dashboards.md).
Names that end in `_total` are counters, and the others are gauges."""


def page() -> str:
    left_out = markdown.table(["metric", "why"], ([markdown.code(name), why] for name, why in LEFT_OUT.items()))
    return markdown.page(
        "Metrics under Kafka's names",
        "src/barnabas/server/dashboards/names.py",
        _INTRODUCTION,
        *("## The JMX exporter's names", _table(JMX_EXPORTER)),
        *("## kafka_exporter's names", _table(KAFKA_EXPORTER)),
        *("## Left out", left_out),
    )


def _table(subjects: Iterable[Subject[Any]]) -> str:
    rows = (
        [markdown.code(name.name), ", ".join(map(markdown.code, subject.labels)), subject.served_by, name.meaning]
        for subject in subjects
        for name in subject.names
    )
    return markdown.table(["metric", "labels", "served by", "what it says"], rows)
