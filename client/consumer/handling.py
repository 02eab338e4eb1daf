"""One call of `Consumer.handle`: what happens before and after each call of the user's handler.

The handler runs in the caller's task or thread, so each kind of client has its own short loop around these steps.
A record stays in hand until it is handled or its dead letter is acknowledged. Until then nothing commits it.
"""

from __future__ import annotations

import logging
from typing import Any, Final

from barnabas.client.consumer.parts import ConsumerParts
from barnabas.client.dead_letters.headers import Stage, failure_headers, name_of
from barnabas.client.dead_letters.policy import Attempts, DeadLetters, as_policy
from barnabas.client.dead_letters.writer import write_dead_letter
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.errors import ClientClosed, ConfigurationError
from barnabas.client.groups.committed import CommitFailed
from barnabas.client.positions import ConsumerRecord
from barnabas.client.producer.transactions import ProducerFenced

_log: Final = logging.getLogger("barnabas.client")
_ALWAYS_FATAL: Final = (ClientClosed, CommitFailed, ProducerFenced)
"""These say that the program has lost its place, and would fail every later record too."""


class Handling:
    """Call `prepare` first, and handle the records in a `with` block."""

    def __init__(self, consumer: ConsumerParts[Any, Any], handler: object, dead_letters: DeadLetters | str) -> None:
        policy = as_policy(dead_letters, "dead_letters")
        self._consumer: Final = consumer
        self._reading: Final = consumer._reading
        self._handler: Final = handler
        self._topic: Final = policy.topic
        self._attempts: Final = Attempts(policy, _ALWAYS_FATAL)

    async def prepare(self) -> None:
        """Raises ClientError if the dead-letter topic is missing, so that nobody first learns it at a failure."""
        await self._consumer.cluster.topic(self._topic, create=True)

    def __enter__(self) -> None:
        if self._reading.is_handling:
            raise ConfigurationError("handle() is running already: use several consumers to handle several records")
        self._reading.is_handling = True

    def __exit__(self, *error: object) -> None:
        """If a record is still in hand, it is not handled, and will be read again."""
        self._consumer._read_again()
        self._reading.is_handling = self._reading.has_failed = False

    def original(self, record: ConsumerRecord[Any, Any]) -> ConsumerRecord:
        """The current record as it is in the log. The deserializers have changed it, and the handler may."""
        self._check_source(record)
        key, value = self._reading.deserializer.last_bytes or (record.key, record.value)
        return ConsumerRecord(
            record.topic, record.partition, record.offset, record.timestamp, key, value, list(record.headers)
        )

    def _check_source(self, record: ConsumerRecord[Any, Any]) -> None:
        if record.topic == self._topic:
            raise ConfigurationError(f"this consumer reads {self._topic}, so its dead letters would come back forever")

    async def failed(self, original: ConsumerRecord, error: Exception) -> bool:
        """The handler raised this error. Returns whether to call it again. Otherwise go on with the next record."""
        self._reading.has_failed = True
        if self._attempts.is_fatal(error):
            raise error
        pause = self._attempts.failed((original.topic, original.partition), original.offset, error)
        if pause is None:
            await self._write(original, error, "TASK_PUT", self._handler)
            return False
        _log.info("%s; trying again in %g s", _failure_text(original, error), pause)
        is_kept = await self._reading.wait_with_record(pause)
        if not is_kept:
            self._consumer._read_again()
        self._reading.has_failed = False
        return is_kept

    async def undecodable(self, error: UndecodableRecord) -> None:
        """The same bytes would fail again, so there is only one attempt."""
        self._reading.has_failed = True
        original, cause = error.record, error.__cause__ or error
        self._check_source(original)
        if self._attempts.is_fatal(error) or self._attempts.is_fatal(cause):
            raise error
        self._attempts.failed((original.topic, original.partition), original.offset, cause)
        deserializer = self._reading.deserializer
        if error.is_key:
            await self._write(original, cause, "KEY_CONVERTER", deserializer.given[0])
        else:
            await self._write(original, cause, "VALUE_CONVERTER", deserializer.given[1])

    async def _write(self, original: ConsumerRecord, error: BaseException, stage: Stage, by: object) -> None:
        place, membership = (original.topic, original.partition), self._consumer._membership
        headers = failure_headers(
            original,
            error,
            stage=stage,
            by=by,
            group=None if membership is None else membership.group,
            attempts=self._attempts.count(place, original.offset),
        )
        await write_dead_letter(self._consumer.cluster, self._topic, original, headers)
        self._reading.has_failed = False
        self._attempts.forget(place)
        _log.warning("%s; it is now in %s", _failure_text(original, error), self._topic)


def _failure_text(record: ConsumerRecord, error: BaseException) -> str:
    """It leaves out the error's message, which often quotes the record."""
    return f"{record.topic}-{record.partition}, offset {record.offset} failed with {name_of(type(error))}"
