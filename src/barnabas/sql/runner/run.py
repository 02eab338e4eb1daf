"""Runs a test: first all its statements, then the rows of INSERT VALUES, and then the input records.

Each query is an application of its own, as on a server. A record goes through every query that reads its topic, and
their results through the queries that read those, before the next record starts.
"""

from __future__ import annotations

from collections import deque
from typing import Any, Final

import msgspec
from msgspec import UNSET

from barnabas.client.positions import ConsumerRecord
from barnabas.sql.catalog import QueryPlan
from barnabas.sql.dialect import DIALECT
from barnabas.sql.errors import SqlError, did_you_mean
from barnabas.sql.execution import build, codecs_of
from barnabas.sql.execution.failures import is_failure
from barnabas.sql.language.scripts import split
from barnabas.sql.planning import PROPERTIES
from barnabas.sql.runner.files import FileError, Inputs, Record, as_json
from barnabas.sql.runner.records import TopicFormats, with_schemas
from barnabas.sql.runner.script import Script
from barnabas.streams import App, StreamsError
from barnabas.streams.errors import RecordError
from barnabas.streams.policies import Reported

_MAX_HOPS: Final = 500


class Result(msgspec.Struct):
    """`warnings` has what a server would write to its processing log."""

    outputs: list[Record]
    warnings: list[str]


def run(statements: str, inputs: Inputs, dialect: str = PROPERTIES[DIALECT]) -> Result:
    """Raises SqlError for a refused statement or a stopped query, and FileError for an input that cannot be sent."""
    script = Script(inputs.topics, dialect)
    for piece in split(statements):
        script.execute(piece)
    with script.as_set():
        return _run(script, inputs)


def _run(script: Script, inputs: Inputs) -> Result:
    inserted, given = _inserted(script), _given(script, inputs.inputs)
    origins = [f"the row of INSERT number {it}" for it in range(1, len(inserted) + 1)]
    origins += [f"input {number}, {as_json(it).decode():.500}" for number, it in enumerate(inputs.inputs, 1)]
    try:
        queries = [_Query(plan, script) for plan in script.catalog.queries.values() if plan.target]
        outputs = [
            output for pair in zip([*inserted, *given], origins, strict=True) for output in _process(*pair, queries)
        ]
    except StreamsError as error:
        raise SqlError(f"A query has failed: {error}") from None
    return Result(
        outputs, script.warnings + inputs.warnings + [warning for query in queries for warning in query.warnings()]
    )


def _inserted(script: Script) -> list[ConsumerRecord[Any, Any]]:
    records: list[ConsumerRecord[Any, Any]] = []
    for row, statement in script.rows:
        of_keys, of_values = codecs_of(row.target, script.registry, dialect=row.dialect)
        try:
            key = None if row.key is None else with_schemas(of_keys.encode, row.key)
            value = with_schemas(of_values.encode, row.value)
        except ValueError as error:
            raise SqlError(f"The row cannot be written: {error}.", statement.position) from None
        records.append(ConsumerRecord(row.target.topic, 0, 0, row.timestamp or 0, key, value, []))
    return records


def _given(script: Script, inputs: list[Record]) -> list[ConsumerRecord[Any, Any]]:
    formats: dict[str, TopicFormats] = {}
    read = [source for query in script.catalog.queries.values() for source in query.sources]
    read.sort(key=lambda source: not source.key_columns)  # of two on one topic, one may ignore the key
    for source in (*read, *script.catalog.sources.values()):
        if source.topic not in formats:
            formats[source.topic] = TopicFormats(source, script.registry, script.dialect)
    records: list[ConsumerRecord[Any, Any]] = []
    for number, record in enumerate(inputs, 1):
        if record.topic not in formats:
            hint = did_you_mean(record.topic, formats)
            raise FileError(f"input {number}: no stream or table has the topic {record.topic}.{hint}")
        try:
            key, value = formats[record.topic].to_bytes(record)
        except ValueError as error:
            raise FileError(f"input {number}: {error}") from None
        timestamp = 0 if record.timestamp is UNSET else record.timestamp
        headers = [(header.key, header.value) for header in record.headers or ()]
        records.append(ConsumerRecord(record.topic, 0, 0, timestamp, key, value, headers))
    return records


def _process(first: ConsumerRecord[Any, Any], origin: str, queries: list[_Query]) -> list[Record]:
    outputs: list[Record] = []
    waiting = deque([(first, 0)])
    while waiting:
        record, hops = waiting.popleft()
        if hops > _MAX_HOPS:
            raise SqlError(f"Records return to the topic {record.topic} without end.")
        for query in queries:
            for result in query.process(record, origin):
                outputs.append(query.formats.from_bytes(result))
                waiting.append((result, hops + 1))
    return outputs


class _Query:
    def __init__(self, plan: QueryPlan, script: Script) -> None:
        assert plan.target is not None
        self._stops: Final = plan.dialect.stops_at_failures
        self._reported: Final[dict[object, RecordError]] = {}
        self._failure: RecordError | None = None
        policy = Reported(self._report)
        app = App("test", on_undecodable=policy, on_error=policy, on_null=policy, on_late=policy, on_future=policy)
        build(plan, app, script.registry)
        self.formats: Final = TopicFormats(plan.target, script.registry, plan.dialect)
        self._id: Final = plan.id
        self._reads: Final = {source.topic for source in plan.sources}
        self._writes: Final = plan.target.topic
        self._driver: Final = app.test()

    def _report(self, error: RecordError, _: object) -> None:
        if self._stops and is_failure(error):
            self._failure = self._failure or error
        self._reported.setdefault((error.step, type(error)), error)

    def process(self, record: ConsumerRecord[Any, Any], origin: str) -> list[ConsumerRecord[Any, Any]]:
        if record.topic not in self._reads:
            return []
        self._driver.send(
            record.topic, record.value, key=record.key, timestamp=record.timestamp, headers=record.headers
        )
        if self._failure:
            raise SqlError(f"The query {self._id} stops at {origin}: {self._failure}")
        return self._driver.read(self._writes, key=bytes, value=bytes)

    def warnings(self) -> list[str]:
        return [f"{self._id}: {warning}" for warning in (*self._reported.values(), *self._driver.warnings)]
