"""Places the steps of a topology in rows, so that records flow downwards. A core.

A step goes below all that feed it. A line that spans several rows gets a narrow place of its own in each, so that it
passes between the boxes. The two ends of a repartition topic are one box.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from statistics import fmean
from typing import Final, NamedTuple

from msgspec import Struct

from barnabas.streams.operations.overview import Overview, Progress, StepRow

BOX_WIDTH: Final = 250
BOX_HEIGHT: Final = 48
_ROW: Final = 76
_GAP: Final = 24
_MARGIN: Final = 2
_LABEL_LENGTH: Final = 30
_MOST_STEPS: Final = 200
_MOST_LINES: Final = 400


class Box(Struct, frozen=True):
    """A topic or a step. `label` is its name, shortened to fit. `restore` is that of its stores."""

    step: StepRow
    label: str
    x: int
    y: int
    restore: Progress | None


class Line(Struct, frozen=True):
    """The way of records, or with `is_look_up` a step's use of a store that another one fills."""

    path: str
    is_look_up: bool


class Drawing(Struct, frozen=True):
    """The whole picture."""

    boxes: Sequence[Box]
    lines: Sequence[Line]
    width: int
    height: int
    box_width: int = BOX_WIDTH
    box_height: int = BOX_HEIGHT


class _Edge(NamedTuple):
    above: str
    below: str
    is_look_up: bool = False


_Place = str | tuple[_Edge, int]
"""A step by its name, or where an edge crosses a row."""


def lay_out(application: Overview) -> Drawing | None:
    """None if the topology is too large to draw, or is not one that an application could have."""
    steps = {step.name: step for step in application.steps}
    if not 0 < len(steps) <= _MOST_STEPS:
        return None
    edges = [edge for edge in dict.fromkeys(_edges(application, steps)) if edge.above in steps]
    if len(edges) > _MOST_LINES:
        return None
    steps = {name: step for name, step in steps.items() if not _is_repartition_sink(step, application)}
    edges = [edge for edge in edges if edge.above in steps and edge.below in steps]
    try:
        row_of = _rows(steps, edges)
    except CycleError:
        return None
    routes = {edge: _route(edge, row_of) for edge in edges}
    middles = _middles(row_of, routes.values())
    boxes = [
        Box(step, _label(step), middles[name] - BOX_WIDTH // 2, _top(row_of[name]), _restore(step, application))
        for name, step in steps.items()
    ]
    lines = [Line(_path(route, row_of[edge.above], middles), edge.is_look_up) for edge, route in routes.items()]
    width = max((middle + _width(place) // 2 for place, middle in middles.items()), default=0)
    return Drawing(boxes, lines, width + _MARGIN, _top(max(row_of.values(), default=0)) + BOX_HEIGHT + _MARGIN)


def _is_repartition_sink(step: StepRow, application: Overview) -> bool:
    return step.kind == "sink" and step.topic in application.repartitions


def _edges(application: Overview, steps: Mapping[str, StepRow]) -> Iterator[_Edge]:
    readers = {step.topic: name for name, step in steps.items() if step.kind == "source"}
    users: defaultdict[str, list[str]] = defaultdict(list)
    for name, step in steps.items():
        below = readers.get(step.topic, name) if _is_repartition_sink(step, application) else name
        yield from (_Edge(parent, below) for parent in step.parents)
        for store in step.stores:
            users[store].append(name)
    for store_row in application.stores:
        names = users[store_row.name]
        if store_row.changelog is None:
            names.reverse()  # a global table's own step is listed last
        yield from (_Edge(names[0], name, True) for name in names[1:] if names[0] not in steps[name].parents)


def _rows(steps: Iterable[str], edges: Sequence[_Edge]) -> dict[str, int]:
    """Each step is as low as those below it allow, so that a table stands beside the stream that joins it."""
    above = {name: [edge.above for edge in edges if edge.below == name] for name in steps}
    order, rows = list(TopologicalSorter(above).static_order()), dict.fromkeys(above, 0)
    for name in order:
        rows[name] = max((rows[other] + 1 for other in above[name]), default=0)
    for name in reversed(order):
        rows[name] = min((rows[edge.below] - 1 for edge in edges if edge.above == name), default=rows[name])
    return rows


def _route(edge: _Edge, row_of: Mapping[str, int]) -> list[_Place]:
    return [edge.above, *((edge, row) for row in range(row_of[edge.above] + 1, row_of[edge.below])), edge.below]


def _middles(row_of: Mapping[str, int], routes: Iterable[list[_Place]]) -> dict[_Place, int]:
    """Row by row, each place goes below the middle of those that feed it, or as near to there as it fits."""
    feeders: dict[_Place, list[_Place]] = {name: [] for name in row_of}
    for route in routes:
        for upper, lower in pairwise(route):
            feeders.setdefault(lower, []).append(upper)
    rows: defaultdict[int, list[_Place]] = defaultdict(list)
    for place in feeders:
        rows[row_of[place] if isinstance(place, str) else place[1]].append(place)
    middles: dict[_Place, int] = {}
    for _, row in sorted(rows.items()):
        wishes = {place: fmean(middles[each] for each in feeders[place]) for place in row if feeders[place]}
        taken = -_GAP + _MARGIN
        for place in [*sorted(wishes, key=wishes.__getitem__), *(place for place in row if place not in wishes)]:
            half = _width(place) // 2
            middles[place] = max(round(wishes.get(place, 0)), taken + _GAP + half)
            taken = middles[place] + half
    return middles


def _width(place: _Place) -> int:
    return BOX_WIDTH if isinstance(place, str) else 0


def _top(row: int) -> int:
    return _MARGIN + row * _ROW


def _path(route: Sequence[_Place], first_row: int, middles: Mapping[_Place, int]) -> str:
    parts: list[str] = []
    for row, (upper, lower) in enumerate(pairwise(route), first_row):
        (start, end), (leaves, arrives) = (middles[upper], middles[lower]), (_top(row) + BOX_HEIGHT, _top(row + 1))
        bend = (leaves + arrives) // 2
        parts.append(f"{'L' if parts else 'M'}{start} {leaves}C{start} {bend} {end} {bend - 6} {end} {arrives - 6}v6")
    return "".join(parts)


def _label(step: StepRow) -> str:
    """Names often differ only at their ends, so the middle goes."""
    name = step.topic or step.name
    if len(name) > _LABEL_LENGTH:
        name = f"{name[: _LABEL_LENGTH - 13]}…{name[-12:]}"
    return "".join(each if each.isprintable() else "\N{REPLACEMENT CHARACTER}" for each in name)


def _restore(step: StepRow, application: Overview) -> Progress | None:
    used = set(step.stores)
    found = [store.restore for store in application.stores if store.restore and store.name in used]
    return Progress(sum(it.done for it in found), sum(it.remaining for it in found)) if found else None
