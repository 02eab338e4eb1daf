"""Writes single rows to the topic of a stream or table: INSERT VALUES, and the rows of /inserts-stream."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from barnabas.client.errors import ClientError
from barnabas.client.partitioner import BY_NAME, DEFAULT
from barnabas.client.producer.producer import SupervisedProducer
from barnabas.client.producer.receipts import Receipt
from barnabas.protocol.acls import AclOperation
from barnabas.sql.catalog import Source
from barnabas.sql.engine.context import Request
from barnabas.sql.engine.facts import check_registry, check_writable, partitions_of
from barnabas.sql.engine.visibility import visible_part
from barnabas.sql.errors import SqlError, did_you_mean, not_found
from barnabas.sql.execution import codecs_of
from barnabas.sql.formats.conversions import converter, matching
from barnabas.sql.planning import NewRow
from barnabas.sql.types import BIGINT
from barnabas.streams.errors import SchemaNotLookedUp
from barnabas.streams.serdes import Serde

RawProducer = SupervisedProducer[bytes | None, bytes | None]


class Target:
    """A stream or table that a user may write to. Make it with `open_target`."""

    def __init__(self, request: Request, source: Source, producer: RawProducer, partitioner: str) -> None:
        self._partitioner: Final = partitioner
        self.source: Final = source
        self._request: Final = request
        self._producer: Final = producer
        self._dialect = dialect = request.properties.dialect
        self._codecs: Final = codecs_of(source, request.link.registry, dialect=dialect)
        fields = (*source.key_columns, *source.value_columns)
        self._converters: Final = {each.name: converter(each.type, dialect=dialect) for each in fields} | {
            "ROWTIME": converter(BIGINT, dialect=dialect)
        }

    async def insert(self, objects: Sequence[object]) -> list[str | None]:
        """Write a row for each JSON object, in order. Returns None for each that the brokers have, or else why not."""
        sent: list[Receipt | str] = []
        for each in objects:
            try:
                sent.append(await self.send(self._row_of(each)))
            except (SqlError, ClientError) as error:
                sent.append(str(error))
        return [each if isinstance(each, str) else await _outcome(each) for each in sent]

    async def send(self, row: NewRow) -> Receipt:
        """Raises SqlError and ClientError."""
        current = self._request.catalog.sources.get(self.source.name)
        if current is not self.source and (current is None or not _extends(current, self.source)):
            raise SqlError(f"The {self.source} was dropped.")
        key, value = await _encoded(self._codecs[0], row.key), await _encoded(self._codecs[1], row.value)
        topic, partition = self.source.topic, None
        if self._partitioner != DEFAULT:
            count = len((await self._request.link.cluster.topic(topic)).partitions)
            partition = BY_NAME[self._partitioner](topic, key, count)
        return await self._producer.send_soon(topic, value, key=key, partition=partition, timestamp=row.timestamp)

    def _row_of(self, given: object) -> NewRow:
        if not isinstance(given, dict):
            raise SqlError("A row must be a JSON object.")
        source, values = self.source, dict[str, Any]()
        for written, value in given.items():
            name = _named(written, self._converters)
            if name is None:
                raise SqlError(f"The {source} has no column {written:.200}.{did_you_mean(written, self._converters)}")
            try:
                values[name] = self._converters[name](value)
            except (ValueError, ArithmeticError, RecursionError) as error:
                raise SqlError(f"The value of {name} is wrong: {error}.") from None
        key = tuple(values.get(column.name) for column in source.key_columns)
        if source.kind == "TABLE" and None in key:
            raise SqlError(f"The {source} needs a value for each PRIMARY KEY column.")
        if (values.get("ROWTIME") or 0) < 0:
            raise SqlError("ROWTIME cannot be negative.")
        value = tuple(values.get(column.name) for column in source.value_columns)
        return NewRow(source, None if key in ((), (None,)) else key, value, self._dialect, values.get("ROWTIME"))


async def open_target(request: Request, name: str, producer: RawProducer) -> Target:
    """Raises SqlError, Refused and ClientError."""
    sources = request.catalog.sources
    found = _named(name, sources)
    if found is None or not await request.link.allowed(AclOperation.DESCRIBE, [sources[found].topic]):
        sources = (await visible_part(request.link, request.catalog)).sources
        if (found := _named(name, sources)) is None:
            raise not_found("stream or table", name.strip("`"), sources)
    source = sources[found]
    await request.link.require(AclOperation.WRITE, [source.topic])
    if source.is_read_only:
        raise SqlError(f"The {source} is read-only.")
    if source.window:
        raise SqlError(f"The keys of the {source} have windows, which an inserted row cannot give.")
    await check_writable(request, source.topic)
    check_registry(request.link, [source])
    partitions = await partitions_of(request.link, source.topic)  # the producer would create a topic that is gone
    partitioner = await _partitioner(request, source.topic) if source.key_columns and len(partitions) > 1 else DEFAULT
    return Target(request, source, producer, partitioner)


async def _partitioner(request: Request, topic: str) -> str:
    topologies = [run.topology for run in request.context.supervisor.runs.values() if run.topology]
    meetings = [it for each in topologies if topic in each.inputs for it in each.meetings() if topic in it.topics]
    partners = sorted({name for it in meetings for name in it.topics} - {topic})
    found = await request.context.placement.partitioner(topic, partners)
    if found is None and meetings and request.properties["barnabas.sql.input.keys"] != "trust":
        raise SqlError(
            f"No one known partitioner has placed the keys of {topic}, so this row could miss its key's partition. "
            "Write it with the topic's own producer. To use Java's partitioner, SET 'barnabas.sql.input.keys'='trust';"
        )
    return found or DEFAULT


def _extends(new: Source, old: Source) -> bool:
    """Whether the old one's rows still fit, as they do after ALTER and OR REPLACE."""
    is_alike = (new.topic, new.key_format, new.value_format) == (old.topic, old.key_format, old.value_format)
    return is_alike and not new.is_read_only and all(column in new.columns for column in old.columns)


def _named(written: str, names: dict[str, Any]) -> str | None:
    if len(written) > 2 and written[0] == written[-1] == "`":
        return written[1:-1] if written[1:-1] in names else None
    return written if written in names else matching(written, names)


async def _encoded(serde: Serde[Any], row: Sequence[Any] | None) -> bytes | None:
    while True:
        try:
            return None if row is None else serde.encode(row)
        except SchemaNotLookedUp as missing:
            look_up = missing.look_up
        except (ValueError, ArithmeticError) as error:
            raise SqlError(f"The row cannot be written: {error}") from None
        await look_up()


async def _outcome(receipt: Receipt) -> str | None:
    try:
        await receipt.wait()
    except ClientError as error:
        return str(error)
    return None
