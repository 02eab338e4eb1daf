"""The steps that encode records for topics."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Iterator
from itertools import chain, repeat
from types import NoneType
from typing import Any, Final

from barnabas.client.partitioner import partition_for_key
from barnabas.schemas.change_headers import CHANGE_HEADERS, SEAL, without_change_headers
from barnabas.streams.errors import SchemaNotLookedUp
from barnabas.streams.serdes import BYTES, JSON, LONG, PYTHON, PYTHON_KEY, TEXT, TEXT_OR_JSON, Serde
from barnabas.streams.steps.batch import Batch, Headers, RawColumns
from barnabas.streams.steps.step import Context, Step, each_present
from barnabas.streams.task.ready import Output
from barnabas.streams.topology.nodes import Routing, Sink

_SURE_OF_BYTES: Final = [serde.encode for serde in (BYTES, JSON, LONG, PYTHON, PYTHON_KEY, TEXT, TEXT_OR_JSON)]


class Write(Step):
    """Holds batches back only while a schema is being looked up."""

    def __init__(self, context: Context, sink: Sink, partitions: int, send: Callable[[Output], None]) -> None:
        super().__init__(context)
        self._sink: Final = sink
        self._partitions: Final = partitions
        self._send: Final = send
        self._waiting: Final[deque[Batch]] = deque()
        self._input: RawColumns | None = None
        self._as_read: set[object] = set()

    def process(self, batch: Batch) -> None:
        self._waiting.append(batch)
        if len(self._waiting) == 1:
            self._write_waiting()

    def _write_waiting(self) -> None:
        try:
            while self._waiting:
                self._write(self._waiting[0])
                self._waiting.popleft()
        except SchemaNotLookedUp as missing:
            self.context.look_up(missing, self._write_waiting)

    def _write(self, batch: Batch) -> None:
        sink = self._sink
        keys, bad_keys = _encoded(sink.key, batch.keys)
        values, bad_values = _encoded(sink.value, batch.values)
        encoded = batch.with_keys(keys).with_values(values)
        if errors := bad_values | bad_keys:
            for row in sorted(errors):
                self.context.failed(batch, row, errors[row])
            good = [row for row in range(len(batch)) if row not in errors]
            batch, encoded = batch.take(good), encoded.take(good)
        choose, seen = sink.partition, encoded if sink.partitions_bytes else batch
        if choose is None and sink.gathers_none and self._partitions > 1 and None in keys:
            choose, seen = _with_none_first, encoded
        if choose is None:
            self._send_to(None, encoded)
            return
        rows: defaultdict[int, list[int]] = defaultdict(list)
        for row, partition in enumerate(map(choose, seen.keys, seen.values, repeat(self._partitions))):
            rows[partition].append(row)
        for partition, its_rows in rows.items():
            self._send_to(partition, encoded.take(its_rows) if len(rows) > 1 else encoded)

    def _send_to(self, partition: int | None, batch: Batch) -> None:
        if batch.keys:
            self._send(
                Output(self._sink.topic, partition, batch.keys, batch.values, batch.timestamps, self._headers(batch))
            )

    def _headers(self, batch: Batch) -> list[Headers]:
        """A change source's headers stay only on bytes that pass through untouched."""
        if not any(batch.headers) or CHANGE_HEADERS.isdisjoint(dict(chain.from_iterable(batch.headers))):
            return batch.headers
        if (raw := batch.source) is None or self._sink.value is not BYTES:
            return list(map(without_change_headers, batch.headers))
        if raw is not self._input:
            self._input, self._as_read = raw, set(_sealed(raw))
        rows = zip(batch.headers, _sealed(batch), strict=True)
        return [headers if record in self._as_read else without_change_headers(headers) for headers, record in rows]


class Route(Step):
    """Has a `Write` for each topic that the function has chosen, and records its sink in `sinks`."""

    def __init__(
        self, context: Context, routing: Routing, send: Callable[[Output], None], sinks: dict[str, Sink]
    ) -> None:
        super().__init__(context)
        self._routing: Final = routing
        self._send: Final = send
        self._sinks: Final = sinks
        self._writers: Final[dict[str, Write]] = {}

    def process(self, batch: Batch) -> None:
        batch, topics = self.apply(self._routing.choose, batch, batch.keys, batch.values)
        rows: defaultdict[str, list[int]] = defaultdict(list)
        for row, topic in enumerate(topics):
            rows[topic].append(row)
        for topic, its_rows in rows.items():
            if topic not in self._writers:
                sink = self._sinks[topic] = self._routing.sink(topic)
                self._writers[topic] = Write(self.context, sink, 0, self._send)
            self._writers[topic].process(batch.take(its_rows))


def _with_none_first(key: bytes | None, value: object, count: int) -> int:
    return 0 if key is None else partition_for_key(key, count)


def _sealed(records: Batch | RawColumns) -> Iterator[object]:
    return zip(records.keys, records.values, (dict(each).get(SEAL) for each in records.headers), strict=True)


def _encoded(serde: Serde[Any], column: list[Any]) -> tuple[list[Any], dict[int, Exception]]:
    items, errors = each_present(serde.encode, column)
    if serde.encode not in _SURE_OF_BYTES and not set(map(type, items)) <= {bytes, NoneType}:
        for row, item in enumerate(items):
            if isinstance(item, bytes | bytearray | memoryview):
                items[row] = bytes(item)
            elif item is not None:
                errors[row] = TypeError(f"the format {serde.name} must give bytes, not {type(item).__name__}")
    return items, errors
