"""Prints the points of a backup."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

import msgspec

from barnabas.backup.format import PointSummary
from barnabas.cli.terminal.output import show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.operations.wording import bytes_text


def time_text(ms: int) -> str:
    """In UTC, and in a form that options with a time accept."""
    return f"{datetime.fromtimestamp(ms // 1000, UTC):%Y-%m-%d %H:%M:%S}"


def point_facts(point: PointSummary) -> dict[str, Any]:
    return msgspec.structs.asdict(point)


def show_points(points: Sequence[PointSummary], *, as_json: bool) -> None:
    if as_json:
        show_json([point_facts(each) for each in points])
    elif not points:
        say("The backup has no point yet: its first run has not finished.")
    else:
        show_table(["POINT", "FINISHED (UTC)", "CLUSTER", "TOPICS", "SIZE", "ADDED", "STATE"], map(_row, points))


def _row(point: PointSummary) -> list[object]:
    sizes = bytes_text(point.size), bytes_text(point.added)
    state = "incomplete" if point.missing else "inexact" if point.is_inexact else "complete"
    return [point.number, time_text(point.finished_ms), point.cluster_id, point.topics, *sizes, state]
