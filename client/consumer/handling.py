"""Retries and dead letters, for `Consumer.handle` and `Consumer.run`.

The handler of `handle` runs in the caller's task or thread, so each kind of client has its own short loop around it.
A record stays in flight until it is handled or its dead letter is acknowledged. Until then nothing commits it.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

import trio

from barnabas.client.callers.frames import End, Loop
from barnabas.client.cluster import Cluster
from barnabas.client.consumer.current_batch import CurrentBatch, OffsetsRefused
from barnabas.client.consumer.in_flight_records import Delivery
from barnabas.client.dead_letters.headers import Stage, failure_headers
from barnabas.client.dead_letters.policy import Attempts, DeadLetters, as_policy, retry_of
from barnabas.client.dead_letters.reports import failure_text, log_retry
from barnabas.client.dead_letters.retry import Retry, is_fatal
from barnabas.client.dead_letters.writer import write_dead_letter
from barnabas.client.deserializer import UndecodableRecord
from barnabas.client.errors import ClientClosed, ClientError, ConfigurationError, NoBrokersAvailable, TimedOut
from barnabas.client.groups.committed import CommitFailed
from barnabas.client.positions import ConsumerRecord
from barnabas.client.producer.transactions import ProducerFenced

_log: Final = logging.getLogger("barnabas.client")
_ALWAYS_FATAL: Final = (ClientClosed, CommitFailed, OffsetsRefused, ProducerFenced)
"""These would fail every later record too."""
_CHECK_INTERVAL: Final = 1.0


@contextmanager
def only_handler(reading: CurrentBatch[Any, Any]) -> Iterator[None]:
    """The block of `handle` or `run`."""
    if reading.is_handling:
        raise ConfigurationError(
            "handle() or run() is running already: for several at a time, give run() a concurrency"
        )
    reading.is_handling = True
    try:
        yield
    finally:
        reading.is_handling = False


def as_written(record: ConsumerRecord[Any, Any], delivery: Delivery) -> ConsumerRecord:
    """The delivery's record as it is in the log. The deserializers have changed it, and the handler may."""
    key, value = delivery.raw or (record.key, record.value)
    return ConsumerRecord(
        record.topic, record.partition, record.offset, record.timestamp, key, value, list(record.headers)
    )


class Failures:
    """Carries out the policy for records that fail. Without a dead-letter topic, it raises a record's last error."""

    def __init__(
        self,
        cluster: Cluster,
        reading: CurrentBatch[Any, Any],
        group: str | None,
        handler: object,
        dead_letters: DeadLetters | str | None,
        retry: Retry | None,
    ) -> None:
        policy = None if dead_letters is None else as_policy(dead_letters, "dead_letters")
        if retry is not None and policy is not None and policy != DeadLetters(policy.topic):
            raise ConfigurationError("retry decides how to try again: give dead_letters only the name of its topic")
        self._retry: Final = retry or (Retry() if policy is None else retry_of(policy))
        self._cluster: Final = cluster
        self._reading: Final = reading
        self._group: Final = group
        self._handler: Final = handler
        self.topic: Final = None if policy is None else policy.topic

    async def prepare(self) -> None:
        """Raises ClientError if the dead-letter topic is missing, so that nobody first learns it at a failure.

        Like reading, this waits out an outage of the cluster, until a drain or the consumer's end.
        """
        reading, errors = self._reading, list[ClientError]()

        async def look_up(topic: str) -> None:
            while True:
                try:
                    await self._cluster.topic(topic, create=True)
                except (TimedOut, NoBrokersAvailable):
                    await trio.sleep(_CHECK_INTERVAL)
                    continue
                except ClientError as error:
                    errors.append(error)
                nursery.cancel_scope.cancel()
                return

        if self.topic is not None:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(look_up, self.topic)
                while reading.is_open and not reading.is_draining:
                    await reading.wait_for_cluster()
                nursery.cancel_scope.cancel()
        if errors:
            raise errors[0]

    def new_attempts(self) -> Attempts:
        return Attempts(self._retry)

    def check_source(self, record: ConsumerRecord[Any, Any]) -> None:
        if record.topic == self.topic:
            raise ConfigurationError(f"this consumer reads {self.topic}, so its dead letters would come back forever")

    async def failed(self, attempts: Attempts, original: ConsumerRecord, error: Exception) -> float | None:
        """The handler raised this error. Returns the seconds until its next attempt, or None after the dead letter."""
        if is_fatal(self._retry, error, _ALWAYS_FATAL):
            raise error
        tp, now = (original.topic, original.partition), trio.current_time()
        pause = attempts.failed(tp, original.offset, error, now)
        count = attempts.count(tp, original.offset)
        if pause is not None:
            log_retry(original, error, count, f"trying again in {pause:.3g} s, while those behind it wait")
            return pause
        if self.topic is None:
            raise error
        await self._write(self.topic, original, error, "TASK_PUT", self._handler, count)
        attempts.forget(tp)
        return None

    async def undecodable(self, error: UndecodableRecord) -> None:
        """The same bytes would fail again, so there is only one attempt."""
        original, cause = error.record, error.__cause__ or error
        self.check_source(original)
        if self.topic is None or any(is_fatal(self._retry, each, _ALWAYS_FATAL) for each in (error, cause)):
            raise error
        of_key, of_value = self._reading.deserializer.given
        if error.is_key:
            await self._write(self.topic, original, cause, "KEY_CONVERTER", of_key, 1)
        else:
            await self._write(self.topic, original, cause, "VALUE_CONVERTER", of_value, 1)

    async def _write(
        self, topic: str, original: ConsumerRecord, error: BaseException, stage: Stage, by: object, count: int
    ) -> None:
        headers = failure_headers(original, error, stage=stage, by=by, group=self._group, attempts=count)
        await write_dead_letter(self._cluster, topic, original, headers)
        self._reading.given_up += 1
        _log.warning("%s; it is now in %s", failure_text(original, error), topic)


class Handling:
    """One call of `handle`. Its records belong to `loop`, which ends with the `with` block."""

    def __init__(self, reading: CurrentBatch[Any, Any], failures: Failures) -> None:
        self.failures: Final = failures
        self.loop: Final = Loop(retries=True)
        self._reading: Final = reading
        self._attempts: Final = self.failures.new_attempts()
        self._block: Final = only_handler(self._reading)
        self._retried: ConsumerRecord | None = None
        """The record that was last given to the handler again. If another fails next, it has succeeded."""

    def __enter__(self) -> None:
        self._block.__enter__()

    def __exit__(self, *error: object) -> None:
        """If a record is still in flight, it is not handled, and will be read again."""
        self.loop.end = End.FAILED
        self._reading.take_back()
        self._block.__exit__(None, None, None)

    def original(self, record: ConsumerRecord[Any, Any], delivery: Delivery) -> ConsumerRecord:
        self.failures.check_source(record)
        return as_written(record, delivery)

    async def failed(self, delivery: Delivery, original: ConsumerRecord, error: Exception) -> bool:
        """The handler raised this error. Returns whether to call it again. Otherwise go on with the next record."""
        retried, self._retried = self._retried, None
        if retried is not None and retried is not original:
            self._attempts.forget((retried.topic, retried.partition))
        if (pause := await self.failures.failed(self._attempts, original, error)) is None:
            return False
        if is_kept := await self._reading.wait_with_record(delivery, pause):
            self._retried = original
        else:
            delivery.known_end, delivery.batch = End.FAILED, None
        return is_kept
