"""Writes the outcomes of a `ReportingSink` to its topics."""

from __future__ import annotations

from contextlib import AsyncExitStack
from typing import Any, Final, Self

import msgspec
from msgspec.structs import replace

from barnabas.client.producer.producer import Producer
from barnabas.connect.api.reporting import Outcome
from barnabas.connect.data import Schema
from barnabas.connect.data.text import plain_text
from barnabas.connect.runtime.attempt import Attempt
from barnabas.connect.runtime.plan import Reports
from barnabas.connect.runtime.secrets import Secrets
from barnabas.service.topics import create_if_missing


class Reporter:
    def __init__(self, attempt: Attempt, reports: Reports, producer: Producer) -> None:
        self._attempt: Final = attempt
        self._topics: Final = reports.topics
        self._producer: Final = producer

    @classmethod
    async def open(cls, attempt: Attempt, reports: Reports, stack: AsyncExitStack) -> Self:
        """The guards look at the brokers that get the reports, which need not be those of the dead letters."""
        there = replace(attempt, plan=replace(attempt.plan, producer=reports.producer, admin=reports.admin))
        for topic in reports.topics.values():
            await there.require_writable(topic.name)
            async with attempt.cluster(reports.admin, "reporter-adminclient") as cluster:
                await create_if_missing(cluster, topic.name, topic.partitions, topic.replication_factor, {})
        cluster = await stack.enter_async_context(attempt.cluster(reports.producer, "reporter-producer"))
        return cls(attempt, reports, await stack.enter_async_context(reports.producer.producer(cluster)))

    async def write(self) -> None:
        """Returns when Kafka has them all."""
        waiting = self._attempt.plugin.outcomes
        outcomes: list[Outcome] = [waiting.popleft() for _ in range(len(waiting))]
        for kind, topic in self._topics.items():
            if chosen := [each for each in outcomes if each.kind == kind]:
                texts = (self._attempt.secrets.scrubbed(each.text) if kind == "error" else each.text for each in chosen)
                await self._producer.send_columns(
                    topic.name,
                    [_encoded(text, None, topic.value_format) for text in texts],
                    keys=[_encoded(each.record.key, each.record.key_schema, topic.key_format) for each in chosen],
                    headers=[_headers(each, self._attempt.secrets) for each in chosen],
                )


def _encoded(value: Any, schema: Schema | None, form: str) -> bytes | None:
    if value is None:
        return None
    if form == "json":
        return msgspec.json.encode(value)
    return value if isinstance(value, bytes) else plain_text(value, schema).encode()


def _headers(outcome: Outcome, secrets: Secrets) -> list[tuple[str, bytes]]:
    record = outcome.record
    facts = {
        "offset": record.offset,
        "timestamp": record.timestamp,
        "partition": record.original_partition,
        "topic": record.original_topic,
    }
    known = ((f"input_record_{name}", str(fact).encode()) for name, fact in facts.items() if fact is not None)
    own = dict(outcome.headers)
    if response := own.get("response_content"):
        own["response_content"] = secrets.scrubbed(response.decode(errors="backslashreplace")).encode()
    return [*known, *own.items()]
