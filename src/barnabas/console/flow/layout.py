"""Places topics on the left, groups on the right, and a line for each reading between them. A core."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from statistics import fmean
from typing import Final

from msgspec import Struct

from barnabas.console.sweep.rows import Reading

WIDTH: Final = 960
BOX_WIDTH: Final = 280
BOX_HEIGHT: Final = 44
_ROW: Final = 54
_LABEL_LENGTH: Final = 34
_THICKEST: Final = 7.0


class Box(Struct, frozen=True):
    """A topic or a group. `label` is its name, shortened to fit."""

    name: str
    label: str
    x: int
    y: int


class Line(Struct, frozen=True):
    """A reading. The more lag it has, the thicker it is."""

    reading: Reading
    path: str
    thickness: float


class Drawing(Struct, frozen=True):
    """The whole picture."""

    topics: Sequence[Box]
    groups: Sequence[Box]
    lines: Sequence[Line]
    height: int
    width: int = WIDTH
    box_width: int = BOX_WIDTH
    box_height: int = BOX_HEIGHT


def lay_out(readings: Sequence[Reading]) -> Drawing:
    """The first reading is near the top. Boxes move towards those they are joined to, so that few lines cross."""
    topics_of: dict[str, list[str]] = {}
    groups_of: dict[str, list[str]] = {}
    for reading in readings:
        topics_of.setdefault(reading.group, []).append(reading.topic)
        groups_of.setdefault(reading.topic, []).append(reading.group)
    topics = _by_component(groups_of, topics_of)
    groups = _near(topics_of, topics)
    for _ in range(3):
        topics = _near(groups_of, groups)
        groups = _near(topics_of, topics)
    rows = max(len(topics), len(groups))
    left, right = _column(topics, 1, rows), _column(groups, WIDTH - BOX_WIDTH - 1, rows)
    most = max((reading.lag or 0 for reading in readings), default=0)
    lines = []
    for reading in reversed(readings):  # the first one is drawn last, on top of the others
        start, end = left[reading.topic].y + BOX_HEIGHT // 2, right[reading.group].y + BOX_HEIGHT // 2
        path = f"M{BOX_WIDTH + 1} {start}C{WIDTH // 2} {start} {WIDTH // 2} {end} {WIDTH - BOX_WIDTH - 1} {end}"
        share = math.sqrt((reading.lag or 0) / most) if most else 0.0
        lines.append(Line(reading, path, round(1.5 + share * (_THICKEST - 1.5), 1)))
    return Drawing(list(left.values()), list(right.values()), lines, rows * _ROW)


def _by_component(groups_of: Mapping[str, Sequence[str]], topics_of: Mapping[str, Sequence[str]]) -> list[str]:
    """The topics, each followed by those that share a group with it."""
    order: dict[str, None] = {}
    waiting = list(reversed(list(groups_of)))
    while waiting:
        if (topic := waiting.pop()) not in order:
            order[topic] = None
            waiting += reversed([other for group in groups_of[topic] for other in topics_of[group]])
    return list(order)


def _near(joined: Mapping[str, Sequence[str]], others: Sequence[str]) -> list[str]:
    place = {name: index for index, name in enumerate(others)}
    return sorted(joined, key=lambda name: fmean(place[other] for other in joined[name]))


def _column(names: Sequence[str], x: int, rows: int) -> dict[str, Box]:
    """A short column is spread out beside a long one, but a single box stays within the first screen."""
    step = rows * _ROW / max(len(names), 1)
    first = min(step - BOX_HEIGHT, 6 * _ROW) / 2
    return {name: Box(name, _label(name), x, round(first + index * step)) for index, name in enumerate(names)}


def _label(name: str) -> str:
    """Names often differ only at their ends, so the middle goes."""
    text = "".join(each if each.isprintable() else "\N{REPLACEMENT CHARACTER}" for each in name) or "(no name)"
    return text if len(text) <= _LABEL_LENGTH else f"{text[: _LABEL_LENGTH - 13]}…{text[-12:]}"
