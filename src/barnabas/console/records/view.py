"""What a URL says about a topic's records: which partitions, how to decode them, and what to search for."""

from __future__ import annotations

import re
import time
from collections.abc import Mapping
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any, Final, cast

from barnabas.console.frame import Form, Link, Problem, Visit
from barnabas.console.records.columns import MAX_COLUMNS
from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import is_duration, parse_duration
from barnabas.operations.records.contents import FORMATS, Decoder, Format
from barnabas.operations.records.limits import Limits
from barnabas.operations.records.masking import Masking
from barnabas.operations.records.pages import read_all
from barnabas.operations.records.reader import TopicReader
from barnabas.operations.records.search import Condition, Query, Search, check_header_test
from barnabas.operations.records.slices import Entry
from barnabas.operations.records.writer_schemas import WriterSchemas
from barnabas.operations.wording import counted
from barnabas.sql.search.names import ADVICE

MAX_PARTITIONS: Final = 400
"""A position has an offset for each partition, and must fit into a URL."""
_PARTITIONS: Final = re.compile(r"([0-9]{1,9})(?:-([0-9]{1,9}))?")
_POSITION: Final = re.compile(r"([0-9]{1,9})-([0-9]{1,19})")
_LONGEST_TERM: Final = 1000
_LONGEST_CONDITION: Final = 2000
FROM_START: Final = dict.fromkeys(
    ("before", "after", "began", "found", "undecoded", "tested", "seen", "failed", "shown", "again")
)
"""Takes the position and the state of a search out of a URL."""
_KEPT: Final = ("partition", "isolation", "keys", "values", "text", "key", "header", "field", "where", "zone")
_LATEST_TIME: Final = 2**63 - 1


class _Schemas(WriterSchemas):
    def __init__(self, link: Link) -> None:
        super().__init__(link.registry, link.trust / 2)  # the registry's own response may be five seconds old


@dataclass(frozen=True, slots=True)
class View:
    """`partitions` are the chosen ones of the topic's `partition_count`. `choices` are the URL's, for links."""

    reader: TopicReader
    decoder: Decoder
    search: Search | None
    partitions: list[int]
    partition_count: int
    choices: Mapping[str, Any]
    masking: Masking

    @property
    def columns(self) -> list[str] | None:
        """The fields that the user chose. A URL says "none" with an empty name."""
        return [name for name in self.choices["column"] if name] if "column" in self.choices else None

    @property
    def has_typed_time(self) -> bool:
        return bool(re.search(r"'\s*\d{4}[-']", self.choices.get("where", "")))

    @property
    def missing(self) -> str:
        """A warning about the fields that no searched record had, or nothing."""
        text = self.search.findings.missing(self.search.fields) if self.search else ""
        return f"{text} {ADVICE}" if text and "where" in self.choices else text

    @property
    def portions(self) -> list[str]:
        """Choices of partitions that each fit a view, and together cover the topic."""
        starts = range(0, self.partition_count, MAX_PARTITIONS)
        return [f"{start}-{min(start + MAX_PARTITIONS, self.partition_count) - 1}" for start in starts]

    async def bounds(self) -> dict[int, range]:
        """The offsets of the partitions that can be read. Raises the reason if none can."""
        bounds = await self.reader.bounds(self.partitions)
        if not bounds:
            self.raise_trouble()
        return bounds

    def raise_trouble(self) -> None:
        for error in self.reader.troubles.values():
            raise error.again()

    async def record(self, partition: int, offset: int) -> Entry:
        """The record at an offset. The Problem says why there is none."""
        if partition >= self.partition_count:
            raise Problem(f"The topic has no partition {partition}.", status=404)
        span = (await self.reader.bounds([partition])).get(partition, range(0))
        self.raise_trouble()
        if offset < span.start:
            why = f"It was deleted: the partition now begins at offset {span.start}."
        elif offset >= span.stop:
            why = f"The partition ends before offset {span.stop}."
            if self.choices.get("isolation") != "read_uncommitted":
                why = f"The partition ends before offset {span.stop}, or an open transaction begins there."
        else:
            async with aclosing(read_all(self.reader, {partition: range(offset, offset + 1)}, None)) as found:
                async for entry, *_ in found:
                    if entry.problem is not None:
                        raise Problem(entry.problem, status=403 if entry.is_hidden else 422)
                    return entry
            why = "Compaction removed it, it was aborted, or the offset belongs to the marker that ends a transaction."
        raise Problem(f"There is no record at offset {offset} of partition {partition}.", status=404, advice=why)


async def open_view(visit: Visit, topic: str, query: Form) -> View:
    """Raises Problem if the topic's records are hidden, or the query is wrong."""
    visit.check_records(topic)
    isolation = query.choice("isolation", ("read_uncommitted", "read_committed"), "read_committed")
    limits = Limits(visit.console.settings.max_batch_bytes, visit.console.settings.max_decoded_bytes)
    masking = Masking(visit.masks, topic, visit.shared(_Schemas), limits)
    reader = TopicReader(
        visit.admin.cluster,
        topic,
        limits,
        read_committed=isolation == "read_committed",
        shows=visit.shows_records,
        screen=masking,
    )
    decoder = Decoder(topic, visit.shared(_Schemas), limits, _format(query, "keys"), _format(query, "values"))
    count = len(await reader.partitions())
    wanted = await _query(visit, query)
    choices: dict[str, Any] = {name: text for name in _KEPT if (text := query.raw(name))}
    if columns := list(dict.fromkeys(query.all("column"))):
        if len(names := list(filter(None, columns))) > MAX_COLUMNS:
            raise Problem(f"Choose at most {MAX_COLUMNS} columns.")
        choices["column"] = names or columns
    search = Search(wanted, decoder) if wanted else None
    return View(reader, decoder, search, _partitions(query, count), count, choices, masking)


def other_reading(visit: Visit) -> tuple[str, str] | None:
    """A link, with its title, that moves a text between the inputs for SQL and for a simple test."""
    where, field = visit.query.text("where"), visit.query.text("field")
    if bool(where) == bool(field):
        return None
    try:
        Condition.parse((where or field)[:_LONGEST_TERM])
    except InvalidInput:
        return ("Read it as SQL", visit.here(where=field, field=None, **FROM_START)) if field else None
    return ("Read it as a simple field test", visit.here(field=where, where=None, **FROM_START)) if where else None


def _format(query: Form, name: str) -> Format:
    return cast("Format", query.choice(name, FORMATS, "auto"))


def time_in(query: Form, name: str) -> int:
    """From milliseconds, a time, or how long ago it was."""
    text = query.text(name)
    if text.isdecimal() and len(text) <= 19:
        return min(int(text), _LATEST_TIME)
    if len(text) < 20 and is_duration(text):
        return max(time.time_ns() // 1_000_000 - parse_duration(text, "The time"), 0)
    return query.time(name)


def _times(query: Form) -> range | None:
    if not query.text("until"):
        return None
    first, last = time_in(query, "at") if query.text("from") == "time" else -_LATEST_TIME, time_in(query, "until")
    if last < first:
        raise Problem("The end time is before the start.", field="until")
    return range(first, last + 1)


async def _query(visit: Visit, query: Form) -> Query:
    for name in ("text", "key", "header", "field"):
        if len(query.raw(name)) > _LONGEST_TERM:
            raise Problem(f"The {name} to search for is longer than {_LONGEST_TERM} characters.", field=name)
    try:
        field = Condition.parse(text) if (text := query.text("field")) else None
    except InvalidInput as error:
        raise Problem(f"{error}.", field="field") from None
    try:
        check_header_test(query.raw("header"))
    except InvalidInput as error:
        raise Problem(f"{error}.", field="header") from None
    if len(text := query.raw("where")) > _LONGEST_CONDITION:
        raise Problem(f"The condition is longer than {_LONGEST_CONDITION} characters.", field="where")
    try:
        where = await visit.console.searches.condition(text, query.zone) if text.strip() else None
    except InvalidInput as error:
        raise Problem(str(error), field="where") from None
    return Query(query.raw("text"), query.raw("key"), query.raw("header"), field, where, _times(query))


def _partitions(query: Form, count: int) -> list[int]:
    """From `0, 2, 5-9`. By default, as many as a view can have."""
    text, chosen = query.text("partition"), set[int]()
    for part in text.split(",") if text else ():
        found = _PARTITIONS.fullmatch(part.strip())
        numbers = range(int(found[1]), int(found[2] or found[1]) + 1) if found else range(0)
        if not numbers:
            raise Problem(f"{text!r} is not a list of partitions, such as 0, 2, 5-9.", field="partition")
        if numbers[-1] >= count:
            raise Problem(f"The topic has {counted(count, 'partition')}, numbered from 0.", field="partition")
        chosen.update(numbers[: MAX_PARTITIONS + 1])
        if len(chosen) > MAX_PARTITIONS:
            raise Problem(f"Choose at most {MAX_PARTITIONS} partitions at a time.", field="partition")
    return sorted(chosen) or list(range(min(count, MAX_PARTITIONS)))


def position_text(offsets: Mapping[int, int]) -> str:
    """`0-120.1-98` for offset 120 of partition 0, and offset 98 of partition 1."""
    return ".".join(f"{number}-{offset}" for number, offset in sorted(offsets.items()))


def read_position(text: str) -> dict[int, int]:
    """See `position_text`. An empty text has no offsets."""
    offsets: dict[int, int] = {}
    for part in text.split(".") if text else ():
        if (found := _POSITION.fullmatch(part)) is None:
            raise Problem("The position in this link is invalid.", advice="Check that the whole link was copied.")
        offsets[int(found[1])] = int(found[2])
    return offsets


def within(span: range, offset: int) -> int:
    """The nearest position in a span. A position may lie at its end."""
    return min(max(offset, span.start), span.stop)
