"""The base class of the operators, and what a task offers them."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Iterable
from types import NoneType
from typing import Any, Final, NamedTuple, Protocol

from barnabas.streams.errors import SchemaNotLookedUp
from barnabas.streams.steps.batch import Batch
from barnabas.streams.steps.past import Past

Forward = Callable[[Batch], None]

JITTER: Final = 1000
"""In ms. Punctual producers overtake each other by less, and that deserves no warning."""


class Held(NamedTuple):
    """A step has results with timestamps from `oldest` on. The first leaves when the time in its `mark` is `due`."""

    oldest: int
    due: int
    mark: str


class Context(Protocol):
    """One step's view of its task."""

    @property
    def name(self) -> str:
        """The step's name."""
        ...

    @property
    def partition(self) -> int:
        """The task's partition."""
        ...

    @property
    def now(self) -> float:
        """The clock, in seconds since 1970."""
        ...

    @property
    def stream_time(self) -> int:
        """The task's highest timestamp, or -1. It includes the whole batch unless the node `follows_stream_time`."""
        ...

    def caught_up_at(self) -> float:
        """The last time up to which the task is known to have processed all its input. -inf while it has work.

        A call makes the shell ask the brokers, so the next call may know more.
        """
        ...

    @property
    def marks(self) -> dict[str, int]:
        """A few numbers that are committed with the offsets. They may only grow. Begin a key with a store's name."""
        ...

    def store(self, name: str) -> Any:
        """A store that the node has declared."""
        ...

    @property
    def is_governed(self) -> bool:
        """Whether the watermark is in force. If not, the results are those of Kafka Streams."""
        ...

    @property
    def is_edited(self) -> bool:
        """Whether other code may have passed a row that an update calls absent, so that each deletion must go on."""
        ...

    @property
    def keeps_none(self) -> bool:
        """Whether None is a key like any other for this step."""
        ...

    @property
    def skips_late(self) -> bool:
        """Whether a late record leaves no trace but a count."""
        ...

    def past(self, store: str) -> Past | None:
        """The earlier rows of a table, if the task keeps them."""
        ...

    def out_of_order(self, count: int) -> None:
        """So many records are processed although they have come too late for the right result."""
        ...

    def overtaken(self, count: int) -> None:
        """So many of those have missed their result by more than `JITTER`."""
        ...

    def looked_up(self, count: int, unmatched: int) -> None:
        """So many records have looked up a table by their time, and so many have found no row in any lookup."""
        ...

    @property
    def finds_latest(self) -> bool:
        """For a lookup: whether its table is loaded first, so that timestamps do not matter."""
        ...

    @property
    def quiet_after(self) -> float:
        """The seconds for which an input without records holds time back."""
        ...

    @property
    def is_reordered(self) -> bool:
        """Whether a record is `out_of_order` if it is older than the last of its key."""
        ...

    @property
    def newest_wins(self) -> bool:
        """For a table: whether several tasks write a key's records, so that only time says which is the last."""
        ...

    @property
    def has_two_clocks(self) -> bool:
        """For a join of streams: whether its sides come from different topics, so that one can be ahead."""
        ...

    def is_shared(self, store: str) -> bool:
        """Whether another step uses this store too."""
        ...

    def outlet(self, name: str = "") -> Forward | None:
        """Hands batches to the steps that listen to this outlet. None if no step does."""
        ...

    def call(self, function: Callable[[], Awaitable[Any]], done: Callable[[Any, Exception | None], None]) -> None:
        """Have the shell await `function()`. `done` later gets the result or the exception."""
        ...

    def look_up(self, missing: SchemaNotLookedUp, done: Callable[[], None]) -> None:
        """Have the shell look up a schema."""
        ...

    def failed(self, batch: Batch, row: int, error: Exception) -> None:
        """The user's code raised `error` for this record. Raises if the policy is to stop. Otherwise, skip it."""
        ...

    def failed_again(self, batch: Batch, row: int, error: Exception) -> None:
        """Like `failed`, for the value that an update replaces. Unless the policy is to stop, that was reported."""
        ...

    def tolerates(self, error: Exception) -> bool:
        """Whether the policy goes on after this error."""
        ...

    def late(self, batch: Batch, row: int, why: str) -> None:
        """Like `failed`, for a record whose window has closed."""
        ...

    def null(self, batch: Batch, row: int, why: str) -> None:
        """Like `failed`, for a record that lacks a key or a value."""
        ...

    def keyless(self, batch: Batch, row: int) -> None:
        """Like `null`, where that loses data: the record would have had a place in a store."""
        ...


class Step(ABC):
    """An operator in one task. Never call `forward` inside a `try`: later steps report their own errors."""

    time_mark = ""
    """The mark that has its time, unless that is the task's."""

    def __init__(self, context: Context) -> None:
        self.context: Final = context
        self.forward: Final[Forward] = context.outlet() or _discard

    @abstractmethod
    def process(self, batch: Batch) -> None:
        """Handle at least one record."""

    def rewind(self, latest: int) -> None:  # noqa: B027
        """Called before `start` if the task's time had jumped beyond `latest`. The marks beyond it are gone."""

    def start(self) -> None:  # noqa: B027
        """Called once, when the stores are restored and before the first record."""

    def close(self) -> None:  # noqa: B027
        """Called once, after the task's last commit. Raises StepFailed."""

    def advance(self, stream_time: int) -> None:  # noqa: B027
        """Called after each input record of the task, if the node `follows_stream_time`."""

    @property
    def needs_each_record(self) -> bool:
        """Whether `advance` must follow each single record for now, and not only each batch."""
        return True

    def held(self) -> Held | None:
        """What it keeps until a later time."""
        return None

    @property
    def awaits_time(self) -> bool:
        """Whether a later time may bring results, even without a record."""
        return False

    def follow(self, time: int) -> None:  # noqa: B027
        """Its input has come to this time, and no older record is on its way to the step."""

    def tick(self, now: float) -> None:  # noqa: B027
        """The clock has moved."""

    def next_deadline(self) -> float | None:
        """When the step next needs a `tick`."""
        return None

    def flush(self) -> None:  # noqa: B027
        """A commit follows: forward what was held back for it."""

    def room(self) -> int | None:
        """How many more records the step wants for now. None if there is no limit."""
        return None

    def apply(self, function: Callable[..., Any], batch: Batch, *columns: Iterable[Any]) -> tuple[Batch, list[Any]]:
        """Call the user's function once for each record. Returns the records that did not fail, and their results."""
        results, errors = each(function, len(batch), *columns)
        if not errors:
            return batch, results
        for row, error in errors.items():
            self.context.failed(batch, row, error)
        rows = [row for row in range(len(batch)) if row not in errors]
        return batch.take(rows), [results[row] for row in rows]

    def with_keys(self, batch: Batch) -> Batch:
        """The records whose keys the step can keep. The others are reported."""
        if self.context.keeps_none or NoneType not in set(map(type, batch.keys)):
            return batch
        for row, key in enumerate(batch.keys):
            if key is None:
                self.context.keyless(batch, row)
        return batch.where([key is not None for key in batch.keys])

    def without_nulls(self, batch: Batch, column: list[Any], why: str) -> Batch:
        """The records whose item in `column` is not None. The others are reported."""
        if NoneType not in set(map(type, column)):
            return batch
        present = [item is not None for item in column]
        for row, is_present in enumerate(present):
            if not is_present:
                self.context.null(batch, row, why)
        return batch.where(present)


class WindowedStep(Step):
    """A step whose windows close as its timestamps grow. The watermark can hold that back."""

    STRIDE: Final = 10_000

    @abstractmethod
    def limit_time(self, limit: int) -> None:
        """Close the windows that this time closes, and from now on no others. None opens again. FOREVER lifts it."""

    @abstractmethod
    def wanted_time(self) -> int | None:
        """The time that the step would have without the limit. None if that would make no difference."""

    @abstractmethod
    def stride_to(self, time: int) -> int:
        """This time, or an earlier one if that already gives `STRIDE` results."""


def each(function: Callable[..., Any], count: int, *columns: Iterable[Any]) -> tuple[list[Any], dict[int, Exception]]:
    """The results of `count` calls, and the exceptions by index. A call that failed has the result None."""
    results: list[Any] = []
    errors: dict[int, Exception] = {}
    calls = map(function, *columns)
    while len(results) < count:
        try:
            results.extend(calls)  # keeps what it got before an exception, and `calls` goes on after it
            if len(results) < count:
                raise RuntimeError("the function raised StopIteration")
        except SchemaNotLookedUp:
            raise
        except Exception as error:  # noqa: BLE001 - the caller applies the policy
            errors[len(results)] = error
            results.append(None)
    return results, errors


def each_present(function: Callable[[Any], Any], column: list[Any]) -> tuple[list[Any], dict[int, Exception]]:
    """Like `each`, but None stays None without a call."""
    if NoneType not in set(map(type, column)):
        return each(function, len(column), column)
    return each(lambda item: None if item is None else function(item), len(column), column)


def _discard(batch: Batch) -> None:
    """The outlet of a step that nothing listens to."""
