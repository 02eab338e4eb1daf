"""The routes and actions of records."""

from __future__ import annotations

from typing import Final

from barnabas.console.frame import AS_USER, Area, Page
from barnabas.console.records.browse import browse
from barnabas.console.records.dead_letters import REPLAY, count_dead_letters, dead_letters
from barnabas.console.records.download import download, download_part
from barnabas.console.records.produce import PRODUCE
from barnabas.console.records.record import record_page
from barnabas.console.records.tail import tail_events, tail_page

_TOPIC: Final = "/topics/{topic:name}"

AREA: Final = Area(
    "records",
    "Records",
    pages=[
        Page(f"{_TOPIC}/records", browse, AS_USER),
        Page(f"{_TOPIC}/records/download", download, AS_USER),
        Page(f"{_TOPIC}/records/tail", tail_page, AS_USER),
        Page(f"{_TOPIC}/records/tail/events", tail_events, AS_USER),
        Page(f"{_TOPIC}/records/{{partition:number}}/{{offset:number}}", record_page, AS_USER),
        Page(f"{_TOPIC}/records/{{partition:number}}/{{offset:number}}/{{part:name}}", download_part, AS_USER),
        Page(f"{_TOPIC}/dead-letters", dead_letters, AS_USER),
        Page(f"{_TOPIC}/dead-letters/count", count_dead_letters, AS_USER, post=True),
    ],
    actions=[PRODUCE, REPLAY],
    listed=False,
    under="topics",
)
