"""`Source` and `Sink`: the classes that a connector extends.

An instance is one task. The worker gives it a thread of its own, and never calls two of its methods at once. Any method
but `split` and `check_offsets` may be `async`; the thread then runs trio. A method that raises RetriableError is called
again later.
"""

from __future__ import annotations

from collections.abc import Awaitable, Mapping, Sequence
from typing import Any, ClassVar, TypeAlias, TypeVar

from barnabas.connect.api.context import Offsets, SinkContext, SourceContext
from barnabas.connect.api.settings import Plugin, S
from barnabas.connect.data import SinkRecord, SourceRecord
from barnabas.protocol.types import TopicPartition

T = TypeVar("T")
Result: TypeAlias = T | Awaitable[T]
"""What a method returns, be it plain or async."""


class Connector(Plugin[S]):
    """What sources and sinks share. The worker calls `validate`, `split` and `check_offsets` on a spare instance,
    which has settings but no context."""

    version: ClassVar[str | None] = None
    """By default the version of the package."""

    def validate(self) -> Result[None]:
        """Try the settings on the other system before the connector is stored. Raise SettingError if they are wrong."""
        return None

    def split(self, max_tasks: int) -> Sequence[Any]:
        """Divide the work: one JSON value for each task, which finds it in `context.share`."""
        raise NotImplementedError

    def stop(self) -> Result[None]:
        """Release what `start` took. The worker also calls it after a failure, even one in `start`."""
        return None


class Source(Connector[S]):
    """Reads another system, and returns records for topics."""

    context: SourceContext
    exactly_once: bool = False
    """Whether the source goes on precisely after a stored offset. `exactly.once.support=required` asks for it."""
    can_define_transactions: ClassVar[bool] = False
    """Whether it calls `context.commit_transaction`. `transaction.boundary=connector` asks for it."""
    returns_bad_records: ClassVar[bool] = False
    """Whether `rejected` tells a record's sender. Nothing is lost then, so a bad record never fails the task."""
    carries_bytes: ClassVar[bool] = False
    """Whether keys, values and headers are bytes, which need no converter of the worker's."""
    topic_setting: ClassVar[str | None] = None
    """The attribute of its settings that names the topic of all its records, if there is one."""
    poll_interval: float = 0.1
    """Seconds between a poll without records and the next, unless `context.wake` comes first."""

    def split(self, max_tasks: int) -> Sequence[Any]:
        """Divide the work: one JSON value for each task, which finds it in `context.share`. By default one task."""
        return [None]

    def start(self, offsets: Offsets) -> Result[None]:
        """Get ready to read after the stored offsets."""
        return None

    def poll(self) -> Result[Sequence[SourceRecord]]:
        """The next records, or none. Return within about a second, because no other method runs meanwhile."""
        raise NotImplementedError

    def rejected(self, record: SourceRecord, error: Exception) -> Result[None]:
        """This record could not be converted or written, and the worker has skipped it."""
        return None

    def acknowledged(self, records: Sequence[SourceRecord]) -> Result[None]:
        """Kafka has these records, in the order of `poll`. Those that a transform dropped count too."""
        return None

    def written(self, records: Sequence[SourceRecord], offsets: Sequence[int]) -> Result[None]:
        """These records have these offsets in their topics. With `acks=0` the offsets are -1."""
        return None

    def committed(self, offsets: Offsets) -> Result[None]:
        """These offsets are stored, so the other system may forget what lies before them."""
        return None

    def check_offsets(self, offsets: Offsets) -> None:
        """A user wants to alter the offsets of the stopped connector. Raise ValueError if they make no sense."""


class Sink(Connector[S]):
    """Writes the records of topics to another system."""

    context: SinkContext

    def split(self, max_tasks: int) -> Sequence[Any]:
        """Divide the work. By default there are `max_tasks` tasks, which share the partitions as a consumer group."""
        return [None] * max_tasks

    def start(self) -> Result[None]:
        """Get ready to write."""
        return None

    def open(self, partitions: Sequence[TopicPartition]) -> Result[None]:
        """The task now has these partitions too. A sink that keeps offsets itself calls `context.rewind` here."""
        return None

    def put(self, records: Sequence[SinkRecord]) -> Result[None]:
        """Write these records, or keep them for `flush`. All come from one partition, in order, and there is at least
        one. After RetriableError the worker reads no further, and offers the same records again."""
        raise NotImplementedError

    def tick(self) -> Result[None]:
        """Called about once a second, also when the topics are quiet."""
        return None

    def flush(self, offsets: Mapping[TopicPartition, int]) -> Result[Mapping[TopicPartition, int] | None]:
        """Make durable what was put. `offsets` has the next offset of each partition, which the worker then commits.

        A sink that still holds records returns the offsets that are safe instead, and leaves out partitions that have
        none. The worker calls this every `offset.flush.interval.ms`, and before it closes partitions in good order.
        """
        return None

    def close(self, partitions: Sequence[TopicPartition]) -> Result[None]:
        """The task has lost these partitions. Drop what it holds of them: their next owner reads it again."""
        return None

    def check_offsets(self, offsets: Mapping[TopicPartition, int | None]) -> None:
        """A user wants to alter the offsets of the stopped connector; `None` resets one. Raise ValueError to refuse."""
