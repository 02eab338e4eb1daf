"""One producer and one consumer that live on while their permissions change, in the libraries of all languages."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, Protocol, TypeVar

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError as AiokafkaError
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka import TopicPartition as RdkafkaPartition

from barnabas.local.secure.access import ClientAccess
from tests.interop.clients.client import Client, Refused
from tests.support.waiting import SECONDS

T = TypeVar("T")


class Steady(Protocol):
    """Its methods raise Refused with the protocol's code. Afterwards they can be called again."""

    def write(self, value: str) -> int:
        """The offset of the record."""
        ...

    def read(self) -> list[str]:
        """The values that have come within a moment."""
        ...

    def close(self) -> None: ...


class InProgram:
    """A client of another language."""

    def __init__(self, client: Client, topic: str) -> None:
        self._client, self._topic = client, topic

    def write(self, value: str) -> int:
        return int(self._client.call("write", topic=self._topic, value=value))

    def read(self) -> list[str]:
        return list(self._client.call("read", topic=self._topic))

    def close(self) -> None:
        """The program ends by itself."""


class Librdkafka:
    """With confluent-kafka."""

    def __init__(self, access: ClientAccess, topic: str) -> None:
        self._topic = topic
        self._producer = Producer({**access.confluent_kafka, "enable.idempotence": True, "linger.ms": 0})
        self._consumer = Consumer({**access.confluent_kafka, "group.id": "unused", "enable.auto.commit": False})
        self._consumer.assign([RdkafkaPartition(topic, 0, 0)])

    def write(self, value: str) -> int:
        outcomes: list[Any] = []

        def delivered(error: Any, message: Any) -> None:
            outcomes.append(error or message)

        try:
            self._producer.produce(self._topic, value.encode(), partition=0, on_delivery=delivered)
        except KafkaException as error:  # after a refusal, until it has asked for the topic again
            raise Refused(str(error), error.args[0].code()) from error
        assert self._producer.flush(SECONDS) == 0
        [outcome] = outcomes
        return int(_checked(outcome).offset())

    def read(self) -> list[str]:
        message = self._consumer.poll(0.2)
        if message is None:
            return []
        _checked(message.error() or message)
        return [(message.value() or b"").decode()]

    def close(self) -> None:
        self._consumer.close()


def _checked(outcome: Any) -> Any:
    if hasattr(outcome, "code"):
        raise Refused(str(outcome), outcome.code())
    return outcome


class Aiokafka:
    """Its event loop runs only during a call.

    Its idempotent producer counts a refused record and then leaves a gap, so it cannot go on at any Kafka broker.
    """

    def __init__(self, access: ClientAccess, topic: str) -> None:
        self._partition = TopicPartition(topic, 0)
        self._runner = asyncio.Runner()
        self._runner.run(self._start(access))

    async def _start(self, access: ClientAccess) -> None:
        self._producer = AIOKafkaProducer(**access.aiokafka)
        self._consumer = AIOKafkaConsumer(**access.aiokafka)
        self._consumer.assign([self._partition])
        await self._producer.start()
        await self._consumer.start()
        self._consumer.seek(self._partition, 0)

    def _run(self, act: Callable[[], Awaitable[T]]) -> T:
        async def run() -> T:
            return await act()

        try:
            return self._runner.run(run())
        except AiokafkaError as error:
            raise Refused(repr(error), getattr(error, "errno", -1)) from error

    def write(self, value: str) -> int:
        sent = self._run(lambda: self._producer.send_and_wait(self._partition.topic, value.encode(), partition=0))
        return int(sent.offset)

    def read(self) -> list[str]:
        found = self._run(lambda: self._consumer.getmany(timeout_ms=200))
        return [record.value.decode() for records in found.values() for record in records]

    def close(self) -> None:
        self._run(self._producer.stop)
        self._run(self._consumer.stop)
        self._runner.close()
