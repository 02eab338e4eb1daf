"""The step that runs a user's processor."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, Final

from barnabas.streams.errors import StepFailed, StreamsError
from barnabas.streams.processors.processor import Header, Processor, Record
from barnabas.streams.processors.stores import DeclaredStore
from barnabas.streams.processors.timers import Timer, Timers
from barnabas.streams.state import StateError, Store
from barnabas.streams.steps.batch import Batch
from barnabas.streams.steps.stateless import finished
from barnabas.streams.steps.step import Context, Step

AnyProcessor = Processor[Any, Any, Any, Any]


def stores_of(processor: AnyProcessor) -> dict[str, DeclaredStore[Any]]:
    """The stores that a processor declares, by the name of the attribute."""
    attributes: dict[str, object] = {}
    for holder in (*reversed(type(processor).__mro__), processor):
        attributes |= vars(holder)
    return {name: found for name, found in attributes.items() if isinstance(found, DeclaredStore)}


class RunProcessor(Step):
    """The processor's `Host`. Each call of the user's code takes effect as a whole, or not at all."""

    def __init__(self, context: Context, make: Callable[[], AnyProcessor], keeps_keys: bool) -> None:
        super().__init__(context)
        self.partition: Final = context.partition
        self._keeps_keys: Final = keeps_keys
        self._event_timers: Final = Timers()
        self._clock_timers: Final = Timers()
        self._cause: Record[Any, Any] | None = None
        """What the user's code is handling. For a timer it is a record without key and value."""
        self._outputs: list[tuple[Any, Any, int, tuple[Header, ...]]] = []
        self._stores: Final[list[Store[Any, Any]]] = []
        self._time = -1
        self._processor: Final = make()
        self._processor._attach(self)
        for attribute, declared in stores_of(self._processor).items():
            self._stores.append(context.store(declared.spec.name))
            setattr(self._processor, attribute, declared._bound_to(self._stores[-1], self._timestamp))

    def start(self) -> None:
        try:
            self._processor.start()
        except StateError:
            raise
        except Exception as error:  # no policy can skip this
            raise StepFailed(f"start() raised {error!r}", self.context.name, None, self.partition, None) from error

    def close(self) -> None:
        try:
            self._processor.close()
        except Exception as error:
            raise StepFailed(f"close() raised {error!r}", self.context.name, None, self.partition, None) from error

    def process(self, batch: Batch) -> None:
        topic = None if batch.source is None else batch.source.topic
        rows: list[int] = []
        for row, key, value, timestamp in batch.rows():
            if timestamp >= self._time:
                self._time = timestamp
            elif self._stores:
                self.context.out_of_order(1)
            offset = None if topic is None else batch.offsets[row]
            record = Record(key, value, timestamp, batch.headers[row], topic, offset)
            if error := self._attempt(self._processor.process, record, record):
                self.context.failed(batch, row, error)
            rows += [row] * (len(self._outputs) - len(rows))
        self._forward_outputs([batch.offsets[row] for row in rows], batch)

    @property
    def needs_each_record(self) -> bool:
        return self._event_timers.next_due is not None

    def advance(self, stream_time: int) -> None:
        self._fire(self._event_timers, stream_time)

    @property
    def awaits_time(self) -> bool:
        return self.needs_each_record

    def follow(self, time: int) -> None:
        self._time = max(self._time, time)
        self.advance(self.context.stream_time)

    def tick(self, now: float) -> None:
        self._fire(self._clock_timers, self.now)

    def next_deadline(self) -> float | None:
        due = self._clock_timers.next_due
        return None if due is None else due / 1000

    # What the processor may ask of its host

    @property
    def now(self) -> int:
        return round(self.context.now * 1000)

    def emit(self, key: Any, value: Any, timestamp: int | None, headers: Iterable[Header] | None) -> None:
        cause = self._cause
        if cause is None:
            raise StreamsError("forward() works only in process() and in timers")
        if self._keeps_keys and cause.key is not None and key != cause.key:
            raise ValueError(f"with keeps_keys=True, the key {cause.key!r} cannot become {key!r}")
        if timestamp is not None and (type(timestamp) is not int or not 0 <= timestamp < 1 << 62):
            raise ValueError(f"a timestamp is a whole number of ms since 1970, not {timestamp!r}")
        timestamp = cause.timestamp if timestamp is None else timestamp
        self._outputs.append((key, value, timestamp, cause.headers if headers is None else _checked(headers)))

    def schedule(self, interval: int, callback: Callable[[int], object], on_clock: bool) -> Timer:
        if on_clock:
            return self._clock_timers.add(Timer(callback, interval, self.now + interval))
        # The next multiple, so that a restart does not make it fire once more. A new task's time is -1.
        return self._event_timers.add(Timer(callback, interval, (self.context.stream_time // interval + 1) * interval))

    def _timestamp(self) -> int:
        return max(self.context.stream_time, 0) if self._cause is None else self._cause.timestamp

    def _fire(self, timers: Timers, now: int) -> None:
        for timer in timers.due_at(now):
            if error := self._attempt(timer.callback, now, Record(None, None, now)):
                self.context.failed(Batch.without_source([None], [None], [now]), 0, error)
            self._forward_outputs([-1] * len(self._outputs), None)

    def _attempt(
        self, function: Callable[[Any], object], argument: object, cause: Record[Any, Any]
    ) -> Exception | None:
        """Call the user's code. If it raises, undo what it did, and return the exception."""
        kept, self._cause = len(self._outputs), cause
        for store in self._stores:
            store.savepoint()
        try:
            if isinstance(finished(function(argument)), Record):
                raise TypeError("a returned record goes nowhere: call self.forward(key, value)")
        except Exception as error:  # noqa: BLE001 - the caller applies the policy
            del self._outputs[kept:]
            for store in self._stores:
                store.roll_back()
            return error
        finally:
            self._cause = None
        return None

    def _forward_outputs(self, offsets: list[int], cause: Batch | None) -> None:
        outputs, self._outputs = self._outputs, []
        if outputs:
            keys, values, timestamps, headers = map(list, zip(*outputs, strict=True))
            self.forward(Batch(keys, values, timestamps, headers, offsets, None if cause is None else cause.source))


def _checked(headers: Iterable[tuple[object, object]]) -> tuple[Header, ...]:
    checked: list[Header] = []
    for name, value in headers:
        if not isinstance(name, str) or not isinstance(value, bytes | None):
            raise TypeError(f"a header is a str and bytes, not {(name, value)!r}")
        checked.append((name, value))
    return tuple(checked)
