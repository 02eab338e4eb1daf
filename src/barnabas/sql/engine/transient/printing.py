"""PRINT: a line for each record of a topic, with a line before it whenever the format seems to change."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from itertools import count
from typing import Final

from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.protocol.acls import AclOperation
from barnabas.protocol.types import TopicPartition
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.facts import check_open, describe, partitions_of
from barnabas.sql.engine.results import LIMIT_REACHED, Row, Rows
from barnabas.sql.engine.transient.troubles import TopicWatch, outlast
from barnabas.sql.errors import SqlError, did_you_mean
from barnabas.sql.formats.printing import Printer
from barnabas.sql.language.statements import Print
from barnabas.sql.types import STRING

_AT_ONCE: Final = 200
_YEAR_10000: Final = 253_402_300_800_000


@asynccontextmanager
async def open_print(request: Request, statement: Print, id: str) -> AsyncIterator[Rows]:
    link, topic = request.link, statement.topic
    await link.require(AclOperation.READ, [topic])
    await check_open(link, [topic])
    if statement.interval is not None and statement.interval < 1:
        raise SqlError("INTERVAL must be at least 1.", statement.position)
    if not await describe(link, [topic], with_retention=False):
        names = [each.name for each in await link.admin.list_topics()]
        raise SqlError(f"The topic {topic} does not exist.{did_you_mean(topic, names)}", statement.position)
    async with Consumer[bytes | None, bytes | None](link.cluster, tracing=False) as consumer:
        partitions = await partitions_of(link, topic)
        await consumer.assign(dict.fromkeys(partitions, "earliest" if statement.from_beginning else "latest"))
        yield _Printer(request, statement, id, consumer).rows


class _Printer:
    def __init__(
        self, request: Request, statement: Print, id: str, consumer: Consumer[bytes | None, bytes | None]
    ) -> None:
        self._printers: Final = {
            part: Printer(statement.topic, part == "Key", request.link.registry) for part in ("Key", "Value")
        }
        self._watch: Final = TopicWatch(request.link, {statement.topic: len(consumer.assignment)})
        self._interval: Final = statement.interval or 1
        self._consumer: Final = consumer
        self._numbers: Final = count()
        self._room = statement.limit
        """LIMIT counts records, not lines."""
        self._formats: Final[dict[str, str]] = {}
        self.rows: Final = Rows(id, "print", [("LINE", STRING)], self._fetch, 0 if statement.limit == 0 else None)
        self._gaps: list[str] = []
        consumer._report_resets(self._on_missed_offsets)

    def _on_missed_offsets(self, tp: TopicPartition, start: int, end: int) -> None:
        if end > start:
            gap = f"offsets {start} to {end - 1} of partition {tp[1]}"
            self._gaps.append(f"Warning: {gap} were deleted before they were read.")

    async def _fetch(self) -> list[Row]:
        try:
            records = await self._consumer.read(_AT_ONCE, 1.0)
        except ClientError as error:
            await outlast(error)
            return []
        await self._watch.check()
        lines, self._gaps = self._gaps, []
        for record in records:
            if next(self._numbers) % self._interval:
                continue
            key = await self._text("Key", record.key, lines)
            value = await self._text("Value", record.value, lines)
            lines.append(
                f"rowtime: {_time(record.timestamp)}, key: {key}, value: {value}, partition: {record.partition}"
            )
            self._room = None if self._room is None else self._room - 1
            if self._room == 0:
                self.rows.ending = LIMIT_REACHED
                break
        return [Row((line,)) for line in lines]

    async def _text(self, part: str, data: bytes | None, lines: list[str]) -> str:
        if data is None:
            return "<null>"
        format, text = await self._printers[part].show(data)
        if self._formats.get(part) != format:
            self._formats[part] = format
            lines.append(f"{part} format: {format}")
        return text


def _time(timestamp: int) -> str:
    if not 0 <= timestamp < _YEAR_10000:
        return "N/A"
    return f"{datetime.fromtimestamp(timestamp // 1000, UTC):%Y/%m/%d %H:%M:%S}.{timestamp % 1000:03} Z"
