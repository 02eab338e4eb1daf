"""Draws a frame: tables one above the other, cut to the height of the terminal."""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from rich import box
from rich.console import Console, Group, RenderableType
from rich.table import Table
from rich.text import Text

from barnabas.cli.terminal.narrow_tables import Narrowing
from barnabas.cli.terminal.wrapping import width_of
from barnabas.cli.top.frame import BrokerRow, Frame, GroupRow, ShareGroupRow, TopicRow
from barnabas.operations.doctor.health import Health
from barnabas.operations.lag import Total

_FRAME_LINES: Final = 9
"""The summary, and each table's head and the line below it."""
_FAILURE_LINES: Final = 2
_MAX_PROBLEMS: Final = 3
_LEAST_ROWS: Final = 3


def draw(frame: Frame, lines: int | None, health: Health | None = None) -> RenderableType:
    """Draw the frame in at most `lines` lines, if possible. None means no limit."""
    verdict = _verdict(frame, health)
    room = (
        None
        if lines is None
        else max(lines - _FRAME_LINES - len(verdict) - len(frame.brokers) - _FAILURE_LINES * len(frame.failures), 0)
    )
    groups: list[GroupRow | ShareGroupRow] = [*frame.groups, *frame.share_groups]
    groups.sort(key=lambda row: -row.lag)
    for_topics = None if room is None else max(room - min(len(groups), room // 2), _LEAST_ROWS)
    for_groups = None if room is None else max(room - min(len(frame.topics), for_topics or 0), _LEAST_ROWS)
    parts: list[RenderableType] = [_summary(frame), *verdict]
    parts += [_brokers(frame.brokers), _topics(frame.topics[:for_topics])]
    if groups:
        parts.append(_groups(groups[:for_groups]))
    return Group(*parts, *(Text(f"not seen: {failure}", style="red") for failure in frame.failures))


def show(picture: RenderableType) -> None:
    """Print it once, without the spaces that rich puts at the ends of lines."""
    console = Console(width=width_of(sys.stdout), highlight=False)
    with console.capture() as captured:
        console.print(picture)
    for line in captured.get().splitlines():
        print(line.rstrip())


def _summary(frame: Frame) -> Text:
    text = Text(f"cluster {frame.cluster_id}  ")
    text.append(f"{frame.partitions} partitions  ")
    text.append(f"{frame.under_replicated} under-replicated  ", style="yellow" if frame.under_replicated else "")
    text.append(f"{frame.offline} offline  ", style="bold red" if frame.offline else "")
    text.append(f"{_rate(frame.rate)} records/s")
    return text


def _verdict(frame: Frame, health: Health | None) -> list[Text]:
    """The frame may have seen trouble that began after the last check."""
    is_troubled = frame.offline or frame.under_replicated or any(row.state == "fenced" for row in frame.brokers)
    if health is None or (not health.problems and (is_troubled or frame.failures)):
        return [Text("health: not checked yet", style="yellow")]
    if not health.problems:
        return [Text(f"health: {health}", style="green")]
    lines = (f"  {cause.finding.entity}: {cause.finding.problem}" for cause in health.problems[:_MAX_PROBLEMS])
    head = Text(f"health: {health}; `barnabas doctor` says what to do", style="bold red" if health.errors else "yellow")
    return [head, *map(_name, lines)]


def _brokers(rows: Sequence[BrokerRow]) -> Narrowing:
    racks = any(row.rack is not None for row in rows)
    rack = ("rack",) if racks else ()
    columns = ("broker", "listener", *rack, "state", "replicas", "leaders", "behind", "records/s")
    table = _table(*columns, left=range(1, 3 + len(rack)))
    for row in rows:
        state = Text(row.state, style="red" if row.state == "fenced" else "green")
        behind = Text(str(row.not_in_sync), style="yellow" if row.not_in_sync else "")
        where = (row.listener, row.rack or "") if racks else (row.listener,)
        table.add_row(str(row.id), *where, state, str(row.replicas), str(row.leaders), behind, _rate(row.rate))
    return Narrowing(table, "rack", "leaders", "replicas")


def _topics(rows: Iterable[TopicRow]) -> Narrowing:
    table = _table("topic", "partitions", "under-replicated", "offline", "records", "records/s", left=(0,))
    for row in rows:
        under = Text(str(row.under_replicated), style="yellow" if row.under_replicated else "")
        offline = Text(str(row.offline), style="bold red" if row.offline else "")
        table.add_row(_name(row.name), str(row.partitions), under, offline, str(row.records), _rate(row.rate))
    return Narrowing(table, "records", "partitions", "under-replicated")


def _groups(rows: Sequence[GroupRow | ShareGroupRow]) -> Table:
    any_shares = any(isinstance(row, ShareGroupRow) for row in rows)
    table = _table("group", "lag", "lag/s", *(["in flight"] if any_shares else []), left=(0,))
    for row in rows:
        growing = row.change is not None and row.change > 0
        change = Text("-" if row.change is None else f"{row.change:+.1f}", style="yellow" if growing else "")
        held = ["-" if row.in_flight is None else str(row.in_flight)] if isinstance(row, ShareGroupRow) else []
        lag = Total(row.lag, row.is_partial, row.in_doubt, row.may_be_less)
        table.add_row(_name(row.name), str(lag), change, *held)
    return table


def _name(text: str) -> Text:
    return Text(text, no_wrap=True, overflow="ellipsis")


def _table(*columns: str, left: Collection[int]) -> Table:
    table = Table(box=box.SIMPLE_HEAD, show_edge=False, padding=(0, 1, 0, 0))
    for index, column in enumerate(columns):
        table.add_column(column, justify="left" if index in left else "right", no_wrap=index not in left)
    return table


def _rate(rate: float | None) -> str:
    return "-" if rate is None else f"{rate:.1f}"
