"""The join of two tables by a foreign key in the left values (KIP-213).

A left row and its partner live in different tasks, so two internal topics connect them:

    left table -> Subscribe -> subscriptions -> Register -> responses -> Resolve -> result
                                     right table -> Notify ---^

A left row subscribes to its foreign key. The task that owns that key responds with the right value, and again whenever
the value changes.

Responses from different partitions can overtake each other. Each therefore names the foreign key that it is for, and
counts only if the left row still has that one. Responses for one foreign key stay in order, so the last that counts
has the newest right value. Kafka Streams compares a hash of the whole left value instead, which needs a format that
always gives equal values equal bytes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from enum import IntEnum
from typing import Any, Final

import msgspec
from msgspec import msgpack

from barnabas.streams.serdes import Serde
from barnabas.streams.state import KeyValueStore
from barnabas.streams.steps.batch import OUT_OF_ORDER, Batch, Results
from barnabas.streams.steps.joins.joiner import Joiner, Side
from barnabas.streams.steps.step import Context, Step, each
from barnabas.streams.steps.tables import Lookup, settled


class Action(IntEnum):
    """What a left row asks for. Topics hold these numbers."""

    SUBSCRIBE = 0
    SUBSCRIBE_QUIETLY = 1
    """If there is no partner, the result needs no tombstone unless it has the row."""
    UNSUBSCRIBE = 2
    """Another subscription follows, so no response is needed."""
    WITHDRAW = 3
    """The row is deleted, or has no foreign key any more."""


class Subscription(msgspec.Struct, frozen=True, array_like=True):
    """Its record's key is the foreign key."""

    action: Action
    left_key: bytes
    partition: int
    """Of the left row."""


class Response(msgspec.Struct, frozen=True, array_like=True):
    """Its record's key is the left row's."""

    foreign_key: bytes | None
    right_value: bytes | None
    partition: int
    is_quiet: bool = False


SUBSCRIPTIONS: Final = Serde[Subscription]("subscription", msgpack.encode, msgpack.Decoder(Subscription).decode)
RESPONSES: Final = Serde[Response]("response", msgpack.encode, msgpack.Decoder(Response).decode)

ForeignKey = tuple[Any, bytes | None]
"""A key and its bytes."""
_NO_FOREIGN_KEY: Final[ForeignKey] = (None, None)


class ForeignKeyJoin(msgspec.Struct, frozen=True):
    """What the four steps share. The serdes are those for stores."""

    joiner: Joiner
    foreign_key: Callable[[Any], Any]
    left_keys: Serde[Any]
    right_keys: Serde[Any]
    right_values: Serde[Any]
    subscribers: str
    """The store with a row for each subscription: `foreign key, left key -> partition`."""

    def foreign_key_of(self, value: Any) -> ForeignKey:
        """A left value's foreign key, and its bytes."""
        key = None if value is None else self.foreign_key(value)
        return key, None if key is None else self.right_keys.encode(key)

    def encode_right(self, value: Any) -> bytes | None:
        return None if value is None else self.right_values.encode(value)


def _prefix(foreign_key: bytes) -> bytes:
    return len(foreign_key).to_bytes(4) + foreign_key


class Subscribe(Step):
    """Turns the left table's updates into subscriptions."""

    def __init__(self, context: Context, join: ForeignKeyJoin) -> None:
        super().__init__(context)
        self._join: Final = join

    def process(self, batch: Batch) -> None:
        assert batch.olds is not None
        changes = zip(batch.values, batch.olds, strict=True)
        batch = batch.where([old is not OUT_OF_ORDER and (new is not None or old is not None) for new, old in changes])
        news, olds = (each(self._join.foreign_key_of, len(batch), one or ()) for one in (batch.values, batch.olds))
        batch, pairs = settled(self.context, batch, news, olds)
        batch, requests = self.apply(self._requests, batch, batch.keys, pairs)
        results = Results(batch)
        for row, its_requests in enumerate(requests):
            for foreign_key, subscription in its_requests:
                results.add(row, foreign_key, subscription, batch.timestamps[row])
        self.forward(results.batch())

    def _requests(self, key: Any, pair: tuple[ForeignKey | None, ForeignKey | None]) -> list[tuple[Any, Subscription]]:
        left_key, partition = self._join.left_keys.encode(key), self.context.partition
        actions = self._actions(*(found or _NO_FOREIGN_KEY for found in pair))
        return [(to, Subscription(action, left_key, partition)) for to, action in actions]

    def _actions(self, now: ForeignKey, before: ForeignKey) -> Iterator[tuple[Any, Action]]:
        (old, old_bytes), (new, new_bytes) = before, now
        is_inner = self._join.joiner.kind == "inner"
        has_moved = old is not None and old_bytes != new_bytes
        if is_inner and new is None:
            if has_moved:
                yield old, Action.WITHDRAW
            return
        if has_moved:
            yield old, Action.UNSUBSCRIBE
        yield new, Action.SUBSCRIBE_QUIETLY if is_inner and not has_moved else Action.SUBSCRIBE


class Register(Step):
    """Keeps the subscriptions in the right table's task, and responds to them."""

    def __init__(self, context: Context, join: ForeignKeyJoin, right: Lookup) -> None:
        super().__init__(context)
        self._join: Final = join
        self._right: Final = right
        self._subscribers: Final[KeyValueStore[bytes, int]] = context.store(join.subscribers)

    def process(self, batch: Batch) -> None:
        batch, responses = self.apply(self._register, batch, batch.keys, batch.values, batch.timestamps)
        results = Results(batch)
        for row, response in enumerate(responses):
            if response is not None:
                results.add(row, *response)
        self.forward(results.batch())

    def _register(self, key: Any, asked: Subscription, timestamp: int) -> tuple[Any, Response, int] | None:
        left_key = self._join.left_keys.decode(asked.left_key)
        if key is None:
            return left_key, Response(None, None, asked.partition), timestamp
        foreign_key = self._join.right_keys.encode(key)
        row_key = _prefix(foreign_key) + asked.left_key
        if asked.action is Action.UNSUBSCRIBE:
            self._subscribers.delete(row_key)
            return None
        value, changed = self._right(key) or (None, timestamp)
        if asked.action is Action.WITHDRAW:
            self._subscribers.delete(row_key)
            response = Response(None, None, asked.partition)
        else:
            is_quiet = asked.action is Action.SUBSCRIBE_QUIETLY and value is None
            response = Response(foreign_key, self._join.encode_right(value), asked.partition, is_quiet)
            self._subscribers.put(row_key, asked.partition, timestamp)
        return left_key, response, max(timestamp, changed)


class Notify(Step):
    """Sends each update of the right table to the left rows that have subscribed to its key."""

    def __init__(self, context: Context, join: ForeignKeyJoin) -> None:
        super().__init__(context)
        self._join: Final = join
        self._subscribers: Final[KeyValueStore[bytes, int]] = context.store(join.subscribers)

    def process(self, batch: Batch) -> None:
        assert batch.olds is not None
        batch = batch.where([old is not OUT_OF_ORDER for old in batch.olds])
        batch, values = self.apply(self._join.encode_right, batch, batch.values)
        results = Results(batch)
        for row, key, _, timestamp in batch.rows():
            foreign_key = self._join.right_keys.encode(key)
            prefix = _prefix(foreign_key)
            for row_key, partition, _ in self._subscribers.with_prefix(prefix):
                left_key = self._join.left_keys.decode(row_key[len(prefix) :])
                results.add(row, left_key, Response(foreign_key, values[row], partition), timestamp)
        self.forward(results.batch())


class Resolve(Step):
    """Joins each response that still counts with its left row, and keeps the resulting table."""

    def __init__(self, context: Context, join: ForeignKeyJoin, left: Lookup, store: str) -> None:
        super().__init__(context)
        self._join: Final = join
        self._left: Final = left
        self._result: Final[KeyValueStore[Any, Any]] = context.store(store)

    def process(self, batch: Batch) -> None:
        batch, lefts = self.apply(self._left_value, batch, batch.keys)
        wanted, errors = each(self._join.foreign_key_of, len(batch), lefts)
        for row, error in errors.items():  # `Subscribe` has reported the row, and taken it for deleted
            self.context.failed_again(batch, row, error)
            lefts[row], wanted[row] = None, _NO_FOREIGN_KEY
        batch, changes = self.apply(self._resolve, batch, batch.keys, batch.values, batch.timestamps, lefts, wanted)
        results = Results(batch, is_table=True)
        for row, change in enumerate(changes):
            if change is not None:
                results.add(row, batch.keys[row], change[0], batch.timestamps[row], old=change[1])
        self.forward(results.batch())

    def _left_value(self, key: Any) -> Any:
        entry = self._left(key)
        return None if entry is None else entry[0]

    def _resolve(
        self, key: Any, response: Response, timestamp: int, left: Any, wanted: ForeignKey
    ) -> tuple[Any, Any] | None:
        """The row's new and old result, or None if it stays as it is."""
        if wanted[1] != response.foreign_key:
            return None
        old = self._result.get(key)
        if response.is_quiet and old is None:
            return None
        right = None if response.right_value is None else self._join.right_values.decode(response.right_value)
        new = self._join.joiner.join(Side.LEFT, left, right)
        self._result.put(key, new, timestamp)
        return new, old
