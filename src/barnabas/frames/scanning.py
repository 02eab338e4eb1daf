"""`scan`: a part of a topic as a table that can be read any number of times."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from datetime import date, timedelta
from functools import partial
from threading import Lock
from typing import TYPE_CHECKING, Any, Final, TypeAlias, get_args

import pyarrow as pa

from barnabas.client.arguments import nouns
from barnabas.client.blocking.client_thread import ClientThread
from barnabas.client.cluster import Bootstrap
from barnabas.client.columns import Columns
from barnabas.client.consumer import Consumer
from barnabas.client.errors import ConfigurationError, unless_missing
from barnabas.client.schemas.blocking import blocking
from barnabas.client.schemas.formats import written_with
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import WithReferences
from barnabas.frames.arrays import with_strings_for
from barnabas.frames.captured import is_captured, placeholders_in
from barnabas.frames.errors import SKIP, BadRecord, RecordsGone
from barnabas.frames.fetching import Pass, consumer_for, fix_extent, offsets_at
from barnabas.frames.formats.decoder import Decoder, Format, LookUp
from barnabas.frames.formats.windows import KeyDecoder
from barnabas.frames.latest import LatestPerKey
from barnabas.frames.names import alike_in
from barnabas.frames.rows import HEADERS_TYPE, Rows, fields_for
from barnabas.frames.selection import Extent, Spans, kept
from barnabas.operations.errors import InvalidInput
from barnabas.operations.notation import is_duration, parse_datetime, parse_duration
from barnabas.schemas.json.inference import SAMPLE

if TYPE_CHECKING:
    from pyroaring import BitMap64

When: TypeAlias = str | date | timedelta
Progress: TypeAlias = Callable[[str, int, int], None]

_log: Final = logging.getLogger("barnabas.client")
_PLACEHOLDER: Final = (
    "%s: some rows have a placeholder in %s, because an update left its large value as it was; "
    "give the source's table REPLICA IDENTITY FULL, and take a snapshot"
)
_ALIKE: Final = "The fields {} of {} differ only in case, so DuckDB reads the first for each of these names."
_OF_GROUPS: Final = ("group", "topics", "auto_offset_reset", "key_deserializer", "value_deserializer")


def scan(
    topic: str,
    bootstrap: Bootstrap,
    *,
    since: When | None = None,
    until: When | None = None,
    partitions: Iterable[int] | None = None,
    columns: Iterable[str] | None = None,
    latest_per_key: bool = False,
    registry: SchemaRegistry | str | None = None,
    key_format: Format = "auto",
    value_format: Format = "auto",
    sample: int | None = SAMPLE,
    skip_bad_records: bool = False,
    progress: Progress | None = None,
    **settings: Any,
) -> Scan:
    """The committed records that a topic has now, as a table. The call reads only a sample, to find the columns.

    Args:
        since: the first timestamp: a time such as "2026-01-31T12:00:00", or an age such as "2h". A `datetime`, a
            `date` or a `timedelta` works too. A time without a zone is in UTC.
        until: the first timestamp that is left out, in the same forms.
        partitions: by default, all.
        columns: by default, each field of the value, and then `_key`, `_timestamp`, `_partition`, `_offset`,
            `_headers` and `_tombstone`.
        latest_per_key: keep only the last record of each key, and no key whose last record is a tombstone.
        registry: the schema registry, or its URL.
        key_format: "json", "string", "bytes", or the numbers of Kafka's serializers: "int32", "int64" or "float64". By
            default the sample chooses among the first three.
        value_format: the same for values.
        sample: how many records show the columns, from the start and the end of each partition. None means all.
        skip_bad_records: leave out the records that cannot be decoded, and log a warning with their count.
        progress: gets the topic, the offsets done and all offsets, during each pass through the topic.
        settings: for the consumer, such as `security_protocol` or `request_timeout`.
    """
    check_format("key_format", key_format)
    check_format("value_format", value_format)
    if unused := [name for name in _OF_GROUPS if name in settings]:
        raise ConfigurationError(f"scan takes no {unused[0]}: it joins no group, and decodes the records itself")
    if sample is not None and sample < 1:
        raise ConfigurationError(f"sample={sample}; it is a number of records, or None for all")
    chosen = None if columns is None else [*dict.fromkeys([columns] if isinstance(columns, str) else columns)]
    if chosen == []:
        raise ConfigurationError("columns is empty; None chooses all")
    first, last = _time_range(since, until)
    registry = SchemaRegistry(registry) if isinstance(registry, str) else registry
    keys = KeyDecoder(key_format, _look_up(registry, f"{topic}-key"))
    wanted = None if chosen is None else fields_for(chosen)
    values = Decoder(value_format, _look_up(registry, f"{topic}-value"), is_key=False, wanted=wanted)
    rows = Rows(keys, values, chosen)
    source = _Source(partial(consumer_for, nouns.bootstrap(bootstrap, "bootstrap"), settings), progress)
    with source.consumer() as thread:
        numbers = None if partitions is None else list(partitions)
        extent = thread.call(lambda consumer: fix_extent(consumer, topic, numbers, first, last))
        if rows.has_decoders:
            rows.learn(_sample(thread, extent, sample or SAMPLE))
            if sample is None:
                _learn_all(rows, source, extent)
        if rows.lacks_values and (first, last) != (None, None):  # a quiet hour has the same columns as any other
            whole = thread.call(lambda consumer: fix_extent(consumer, topic, numbers, None, None))
            rows.learn(_sample(thread, whole, sample or SAMPLE))
    latest = None
    if latest_per_key:
        operations = Decoder("json", _look_up(registry, f"{topic}-value"), is_key=False, wanted={"op"})
        latest = _latest(source.read(extent), values, operations, skip_bad_records)
    if rows.lacks_values and registry is not None and value_format == "auto":
        with unless_missing():
            values.learn_schema(registry.blocking.version(f"{topic}-value").id)
    return Scan(source, extent, rows, latest, skip_bad_records, sample is not None and extent.size > sample)


class Scan:
    """The result of `scan`. Polars, DuckDB and pyarrow take it as it is. Each reading fetches the records again."""

    def __init__(
        self,
        source: _Source,
        extent: Extent,
        rows: Rows,
        latest: Mapping[int, BitMap64] | None,
        skips: bool,
        is_sampled: bool,
    ) -> None:
        self._is_sampled: Final = is_sampled
        self._source: Final = source
        self._extent: Final = extent
        self._rows: Final = rows
        self._latest: Final = latest
        self._skips: Final = skips
        self._schema = seen = rows.schema(extent.topic)
        if is_sampled:  # DuckDB would answer without reading a column that can only be null
            self._schema = pa.schema([(each.name, with_strings_for(pa.types.is_null, each.type)) for each in seen])
        self._has_guessed: Final = self._schema != seen
        self._decoding: Final = Lock()
        self._alike: Final = [_ALIKE.format(" and ".join(it), extent.topic) for it in alike_in(pa.struct(seen))]
        self._told: Final = set[str]()

    @property
    def schema(self) -> pa.Schema:
        """The columns and their types."""
        return self._schema

    @property
    def warnings(self) -> list[str]:
        """The fields that became text, got another name, or differ only in case. A reading may find more."""
        with self._decoding:
            return [*self._rows.doubts.values(), *self._alike]

    def batches(self) -> Iterator[pa.RecordBatch]:
        """The rows, a few thousand at a time. Each partition is in order. It logs each of the `warnings` once.

        Raises BadRecord, ColumnMismatch, RecordsGone or another ClientError.
        """
        with closing(self._batches()) as batches:
            for batch in batches:
                for text in self.warnings:
                    if text not in self._told:
                        self._told.add(text)
                        _log.warning("%s", text)
                yield batch

    def _batches(self) -> Generator[pa.RecordBatch]:
        bad, blank, told = _Skipped(self._skips), _Skipped(True, "blank"), set[str]()
        with closing(self._source.read(self._extent)) as parts, bad.told(), blank.told():
            for part in parts if self._latest is None else _only(parts, self._extent.topic, self._latest):
                for name in sorted(set(placeholders_in(part)) - told):
                    told.add(name)
                    _log.warning(_PLACEHOLDER, part.topic, name)
                with self._decoding:
                    batch = self._rows.batch(part, self._schema, bad.add, blank.add)
                yield batch

    def to_arrow(self) -> pa.Table:
        """All rows in memory."""
        return pa.Table.from_batches(self.batches(), self._schema)

    def to_pandas(self) -> Any:
        """All rows in a DataFrame of pandas. Integers stay exact, because their columns can hold nulls."""
        import pandas  # noqa: PLC0415 - not part of the extra

        names = ("Int8", "Int16", "Int32", "Int64", "UInt64", "boolean")
        nullable = {pa.type_for_alias(name.lower()): pandas.api.types.pandas_dtype(name) for name in names}
        nullable[HEADERS_TYPE] = pandas.ArrowDtype(HEADERS_TYPE)  # otherwise each row gets an array of its own
        return self.to_arrow().to_pandas(types_mapper=nullable.get, integer_object_nulls=True, maps_as_pydicts="lossy")

    def __arrow_c_schema__(self) -> object:
        return self._schema.__arrow_c_schema__()

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        return pa.RecordBatchReader.from_batches(self._schema, self.batches()).__arrow_c_stream__(requested_schema)

    def __repr__(self) -> str:
        columns = "".join(f"\n  {field.name}: {field.type}" for field in self._schema)
        return f"Scan of {self._extent.topic}, {self._extent.size:,} offsets{columns}"


class _Source:
    def __init__(self, make: Callable[[], Consumer], progress: Progress | None) -> None:
        self._make: Final = make
        self._progress: Final = progress

    @contextmanager
    def consumer(self) -> Iterator[ClientThread[Consumer]]:
        thread = ClientThread(self._make)
        thread.open()
        try:
            yield thread
        finally:
            thread.leave()  # an unfinished reading may end in the garbage collector, or while Python exits

    def read(self, extent: Extent) -> Generator[Columns]:
        with self.consumer() as thread:
            reading = Pass(thread.client, extent, extent.spans)
            for part in _parts(thread, reading):
                if self._progress is not None:
                    self._progress(extent.topic, extent.size - reading.offsets_left, extent.size)
                yield part


def _parts(thread: ClientThread[Consumer], reading: Pass) -> Iterator[Columns]:
    thread.call(lambda _: reading.start())
    while (part := thread.call(lambda _: reading.next())) is not None:
        yield part


def _sample(thread: ClientThread[Consumer], extent: Extent, size: int) -> Iterator[Columns]:
    """All records if there are few, and otherwise the oldest and the newest of each partition."""
    spans = extent.spans

    def read(spans: Spans, limit: int | None = None) -> Iterator[Columns]:
        return _parts(thread, Pass(thread.client, extent, spans, limit))

    if extent.size <= size:
        yield from read(spans)
        return
    share, ends = max(size // (2 * len(spans)), 1), {partition: span.stop for partition, span in spans.items()}
    if (until := extent.until) is not None:
        late = thread.call(lambda consumer: offsets_at(consumer, extent.topic, ends, until))
        ends = {partition: min(end, late[partition]) for partition, end in ends.items()}
    yield from read({partition: range(span.start, ends[partition]) for partition, span in spans.items()}, share)
    yield from read({partition: range(span.start, ends[partition])[-share:] for partition, span in spans.items()})


def _learn_all(rows: Rows, source: _Source, extent: Extent) -> None:
    """Nobody counts the digits of floats, so a column that turns into decimals needs another pass."""
    while True:
        before = rows.type
        for part in source.read(extent):
            rows.learn([part])
        if rows.type in (before, with_strings_for(pa.types.is_decimal, rows.type)):
            return


def _latest(parts: Generator[Columns], values: Decoder, operations: Decoder, skips: bool) -> dict[int, BitMap64]:
    """`operations` reads the field that shows whether a record without a key is a truncate event."""
    latest, skipped = LatestPerKey(values.is_deletion), _Skipped(skips)
    with closing(parts), skipped.told():
        for part in parts:
            latest.add(part)
            if None in part.keys:
                keyless = kept(part, (key is None for key in part.keys))
                operations.learn(keyless.values, keyless.headers)
                events = operations.read(keyless.values, keyless.headers)[0].to_pylist()
                for offset, event, headers in zip(keyless.offsets, events, keyless.headers, strict=True):
                    if event != {"op": "t"} or not is_captured(headers):
                        problem = "the record has no key, which latest_per_key needs"
                        skipped.add(BadRecord(part.topic, part.partition, offset, problem, f"{SKIP} leaves it out"))
    offsets, doubts = latest.result()
    for doubt in doubts:
        _log.warning("%s", doubt)
    return offsets


def _only(parts: Iterable[Columns], topic: str, offsets: Mapping[int, BitMap64]) -> Iterator[Columns]:
    missing = sum(map(len, offsets.values()))
    for part in parts:
        if part.partition in offsets and (part := kept(part, map(offsets[part.partition].__contains__, part.offsets))):
            missing -= len(part)
            yield part
    if missing:
        raise RecordsGone(f"{topic}: newer records have replaced {missing:,} of the scan's; scan the topic again")


class _Skipped:
    def __init__(self, is_allowed: bool, kind: str = "bad") -> None:
        self._kind: Final = kind
        self._is_allowed: Final = is_allowed
        self._first: BadRecord | None = None
        self._count = 0

    def add(self, record: BadRecord) -> None:
        if not self._is_allowed:
            raise record
        self._first, self._count = self._first or record, self._count + 1

    @contextmanager
    def told(self) -> Iterator[None]:
        try:
            yield
        finally:
            if (first := self._first) is not None:
                text = "%s records left out: %d. The first is in %s: %s"
                _log.warning(text, self._kind, self._count, first.place, first.problem)


def check_format(name: str, format: str) -> None:
    if format not in get_args(Format):
        raise ConfigurationError(f"{name}={format!r}; it is one of {', '.join(get_args(Format))}")


def _look_up(registry: SchemaRegistry | None, subject: str) -> LookUp | None:
    def look_up(id: int | str) -> WithReferences | None:
        assert registry is not None
        with unless_missing():
            return blocking(written_with)(registry.blocking, id, subject)
        return None

    return None if registry is None else look_up


def _time_range(since: When | None, until: When | None) -> tuple[int | None, int | None]:
    now = time.time_ns() // 1_000_000
    first, last = _milliseconds(since, "since", now), _milliseconds(until, "until", now)
    if first is not None and last is not None and first > last:
        raise ConfigurationError(f"since={since!r} is later than until={until!r}")
    return first, last


def _milliseconds(when: When | None, name: str, now: int) -> int | None:
    if when is None:
        return None
    if isinstance(when, timedelta):
        return max(now - when // timedelta(milliseconds=1), 0)
    text = when.isoformat() if isinstance(when, date) else when
    if isinstance(text, str):
        with suppress(InvalidInput):
            return max(now - parse_duration(text, name), 0) if is_duration(text) else parse_datetime(text, name)
    raise ConfigurationError(f'{name}={when!r}; it is a time such as "2026-01-31T12:00:00", or an age such as "2h"')
