"""A producer's receipts for records that are under way, and the results of those that are acknowledged."""

from __future__ import annotations

import logging
from dataclasses import dataclass
from typing import Final, Protocol
from weakref import WeakKeyDictionary, finalize

from barnabas.client.callers.outputs import Failure, Output
from barnabas.client.callers.signals import report_loss
from barnabas.client.errors import ClientError, RecordsDropped
from barnabas.client.producer.producer_batch import Batch, InPieces, Written


class Event(Protocol):
    """`trio.Event`, or its like that asyncio can wait for too."""

    def is_set(self) -> bool: ...
    def set(self) -> None: ...
    async def wait(self) -> None: ...


_log: Final = logging.getLogger("barnabas.client")
_warnings: Final[WeakKeyDictionary[Event, tuple[finalize[..., Event], Failure]]] = WeakKeyDictionary()
"""The pending warning for each failed batch, by the event that its receipts share."""


@dataclass(frozen=True, slots=True)
class RecordMetadata:
    """The position of a record in the log.

    `offset` is -1 if the broker does not report it (acks=0). `timestamp` is in ms.
    """

    topic: str
    partition: int
    offset: int
    timestamp: int


class Receipt:
    """The receipt of a record that is being sent."""

    __slots__ = ("_batch", "_ended", "_index", "_timestamp")

    def __init__(self, batch: Batch, index: int, timestamp: int, ended: Event) -> None:
        self._batch: Final = batch
        self._index: Final = index
        self._timestamp: Final = timestamp
        self._ended: Final = ended

    @property
    def ended(self) -> bool:
        """Whether the record has been acknowledged or has failed."""
        return self._ended.is_set()

    async def wait(self) -> RecordMetadata:
        """Wait until the record is acknowledged. Raises ClientError if it fails."""
        try:
            await self._ended.wait()
        except BaseException:
            self._give_up()
            raise
        return self.result()

    def _give_up(self) -> None:
        """The program has stopped waiting, so it knows that the record may fail."""
        self._batch.given_up += 1

    def _withdraw(self) -> None:
        """The call that sent it has raised its error. A transaction can do without what never had a partition."""

    def result(self) -> RecordMetadata:
        """Like `wait`, for a record that has `ended`."""
        batch = self._batch
        outcome, index = batch.find(self._index)
        match outcome:
            case Written(base, append_time):
                offset = base + index if base >= 0 else -1
                timestamp = self._timestamp if append_time < 0 else append_time
                return RecordMetadata(batch.topic, batch.partition, offset, timestamp)
            case ClientError() as error:
                noticed(self._ended)
                raise error.again()
        raise AssertionError(f"{batch} ended without an outcome")


def noticed(ended: Event) -> None:
    """The program has got an error of the batch with this event, so it needs no warning."""
    if (pending := _warnings.pop(ended, None)) is not None:
        warning, failure = pending
        warning.detach()
        failure.is_noticed = True


class UnnoticedLosses:
    """Reports records that failed, if the program drops their receipts without getting the error.

    A partition causes one warning, and no other until it has accepted a batch again.
    """

    def __init__(self) -> None:
        self._warned: Final[set[tuple[str, int]]] = set()
        self.output: Output | None = None
        self.count = 0
        """The records that the next flush or the close must report."""
        self.why: object = None
        self.is_closing = False

    def batch_ended(self, batch: Batch, ended: Event) -> None:
        """This batch has ended. `ended` lives as long as one of its receipts."""
        tp = (batch.topic, batch.partition)
        if (error := _first_error(batch)) is None:
            self._warned.discard(tp)
            return
        report_loss(error)
        count = 0 if batch.given_up >= batch.count else _failed(batch)  # a cancelled wait has told the program
        failure = Failure(str(error))
        if count and self.output is not None:
            self.output.has_failed(failure)
        _warnings[ended] = finalize(ended, self._warn, tp, count, failure.why), failure

    def add(self, count: int, why: object) -> None:
        if count:
            self.count, self.why = self.count + count, why
            if self.output is not None:
                self.output.has_dropped(RecordsDropped(self.count, why))

    def take(self) -> int:
        """The count, which the caller now reports."""
        count, self.count = self.count, 0
        return count

    def _warn(self, tp: tuple[str, int], count: int, why: str) -> None:
        self.add(count, why)
        if tp not in self._warned and not self.is_closing:
            self._warned.add(tp)
            _log.warning("records were not written, and the program did not check their receipts: %s", why)


def _failed(batch: Batch) -> int:
    if isinstance(batch.outcome, InPieces):
        return sum(map(_failed, batch.outcome.pieces))
    return batch.count if isinstance(batch.outcome, ClientError) else 0


def _first_error(batch: Batch) -> ClientError | None:
    if isinstance(batch.outcome, InPieces):
        return next(filter(None, map(_first_error, batch.outcome.pieces)), None)
    return batch.outcome if isinstance(batch.outcome, ClientError) else None
