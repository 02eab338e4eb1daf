"""Applies a connector's transforms and converters, between its records and bytes. It runs in the task's thread."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import groupby
from operator import attrgetter, itemgetter
from typing import Any, Final, Generic, Literal, NamedTuple, Self, TypeVar

from msgspec import Struct

from barnabas.client.columns import Columns
from barnabas.connect.api import ConnectError, Converter, Predicate, Transform
from barnabas.connect.changes.headers import COPY
from barnabas.connect.changes.sealed import Restorer, without_values
from barnabas.connect.changes.transform_effects import TransformEffects
from barnabas.connect.changes.transformed import transformed_by
from barnabas.connect.data import DataError, Header, Record, Schema, SinkRecord, SourceRecord
from barnabas.connect.runtime.plan import Plan
from barnabas.runtime.logging import FieldWarning, get_logger
from barnabas.schemas.change_headers import CHANGE_HEADERS, SEAL, SECRETS, Locked, Values, without_change_headers

_log: Final = get_logger(__name__)

StageName = Literal[
    "TASK_POLL", "TRANSFORMATION", "KEY_CONVERTER", "VALUE_CONVERTER", "HEADER_CONVERTER", "TASK_PUT", "KAFKA_PRODUCE"
]
RawHeaders = Sequence[tuple[str, bytes | None]]
Raw = tuple[int, int, bytes | None, bytes | None, RawHeaders]
"""A record as a sink has read it: its offset, timestamp, key, value and headers."""
Encoded = tuple[str, int | None, bytes | None, bytes | None, RawHeaders, int | None, SourceRecord]
"""A record as a source will write it: its topic, partition, key, value, headers and timestamp; and what it was."""
In = TypeVar("In")
Out = TypeVar("Out")
R = TypeVar("R", bound=Record)
_NO_HEADERS: Final[tuple[str, Sequence[Header], RawHeaders]] = ("", (), ())
_STRING: Final = Schema("string")
_FEWEST_TOGETHER: Final = 16
_MAX_TOGETHER: Final = 256
"""So many records, and a converter's copies of them, fit into the processor's cache."""
_KIND: Final = attrgetter("topic", "key_schema", "value_schema")
_FIELDS: Final = attrgetter(*SinkRecord.__match_args__)


class Stage(NamedTuple):
    """Where a record is: Kafka's name for the step, and the class that does it."""

    name: StageName
    by: type


class Failure(Struct, Generic[In], frozen=True):
    record: In
    stage: Stage
    error: Exception


class Run(Struct, frozen=True):
    """Records for one topic, as columns."""

    topic: str
    partition: int | None
    keys: Sequence[bytes | None]
    values: Sequence[bytes | None]
    headers: Sequence[RawHeaders] | None
    timestamps: Sequence[int | None] | None
    records: Sequence[SourceRecord]


@dataclass(slots=True)
class KeptRecord(SinkRecord):
    """A record that knows its bytes, because a sink may report it long after `put`."""

    raw: Raw | None = None

    def copy(self) -> Self:
        return replace(self)


class Pipeline:
    def __init__(self, plan: Plan) -> None:
        self._key: Final[Converter[Any]] = plan.converters["key"].make(is_key=True)
        self._value: Final[Converter[Any]] = plan.converters["value"].make()
        self._header: Final[Converter[Any]] = plan.converters["header"].make()
        self._at_key: Final = Stage("KEY_CONVERTER", type(self._key))
        self._at_value: Final = Stage("VALUE_CONVERTER", type(self._value))
        self._at_header: Final = Stage("HEADER_CONVERTER", type(self._header))
        self._warn: Final = FieldWarning(
            get_logger(__name__),
            "a transform may hide a field, so the headers lose its exact value, its default or its mark as missing",
            connector=plan.name,
        )
        self._steps: Final[list[tuple[Stage, Transform[Any], Predicate[Any] | None, bool]]] = [
            (
                Stage("TRANSFORMATION", step.transform.plugin),
                step.transform.make(),
                None if step.predicate is None else step.predicate.make(),
                step.negate,
            )
            for step in plan.steps
        ]
        self.effects: Final = TransformEffects(self._try_out)
        self._largest: Final = plan.producer.max_request_size
        self._tolerant: Final = plan.tolerant
        self._encodes_batches: Final = (
            not self._steps and self._largest is None and type(self._value).encode_all is not Converter.encode_all
        )
        self._last_headers = _NO_HEADERS
        self._values = Values()
        """What `_encode_headers` has taken out of the last headers."""
        self._seals: Final = plan.seals
        self._owes_warning = not plan.seals.has_secret and plan.producer.has_login
        self._restorer: Final = Restorer()
        self._rewritten: Final[set[str]] = set()
        self.stage = self._at_value
        """The stage that has the current record."""

    def encoding(self, records: Sequence[SourceRecord]) -> Conversion[SourceRecord, Encoded]:
        self._last_headers = _NO_HEADERS
        at_once = partial(self._encode_all, records) if self._encodes_batches else None
        return Conversion(self, records, self._encode, tolerant=self._tolerant, at_once=at_once)

    def decoding(self, columns: Columns[Any, Any], *, keep_bytes: bool) -> Conversion[Raw, SinkRecord]:
        topic, partition = columns.topic, columns.partition
        key_of, value_of = self._key.decode, self._value.decode
        headers_of = _HeaderDecoder(self._header, topic).decode

        def decode(raw: Raw) -> SinkRecord | None:
            offset, timestamp, key, value, headers = raw
            try:
                sealed, lock = self._seals.open(headers, key, value) if headers else None, ""
            except Locked as error:
                sealed, lock = None, str(error)
            if headers and sealed is None:
                headers = without_change_headers(headers) if lock else self._without_notes(topic, headers)
            self.stage = self._at_key
            if key == b"" and any(name == COPY.key for name, _ in headers):  # a truncate event in a compacted topic
                key = None
            key_schema, key = key_of(topic, key)
            self.stage = self._at_value
            schema, value = value_of(topic, value)
            self.stage = self._at_header
            decoded = headers_of(headers) if headers else ()
            if sealed and (sealed.texts or sealed.earlier):
                decoded = [self._restorer.with_values(each, sealed) for each in decoded]
            stamp = timestamp if timestamp >= 0 else None
            record = SinkRecord(
                topic, value, key, schema, key_schema, decoded, partition, stamp, offset, topic, partition
            )
            if lock:
                return self._unless_sealed(record, lock)
            return self._transform(record) if self._steps else record

        def decode_and_keep(raw: Raw) -> SinkRecord | None:
            record = decode(raw)
            return record and KeptRecord(*_FIELDS(record), raw)  # type: ignore[call-arg]

        raws = zip(columns.offsets, columns.timestamps, columns.keys, columns.values, columns.headers, strict=True)
        return Conversion(self, raws, decode_and_keep if keep_bytes else decode, tolerant=self._tolerant)

    def transforming(self, records: Sequence[R]) -> Conversion[R, R]:
        """Without the converters."""
        at_once = None if self._steps else lambda: list(records)
        return Conversion(self, records, self._transform, tolerant=self._tolerant, at_once=at_once)

    @property
    def runs_user_code(self) -> bool:
        steps = (it for _, transform, predicate, _ in self._steps for it in (transform, predicate))
        return not all(map(_is_pure, (self._key, self._value, self._header, *steps)))

    def _encode_all(self, records: Sequence[SourceRecord]) -> list[Encoded]:
        """Neighbours with the same topic and schemas go to the converters together."""
        encoded: list[Encoded] = []
        for start in range(0, len(records), _MAX_TOGETHER):
            for (topic, key_schema, schema), neighbours in groupby(records[start : start + _MAX_TOGETHER], _KIND):
                alike = list(neighbours)
                if len(alike) < _FEWEST_TOGETHER:
                    encoded += filter(None, map(self._encode, alike))
                    continue
                keys = _encode_column(self._key, topic, key_schema, [record.key for record in alike])
                values = _encode_column(self._value, topic, schema, [record.value for record in alike])
                headers: Sequence[Header] = ()
                raw: RawHeaders = ()
                for record, key, value in zip(alike, keys, values, strict=True):
                    if record.headers is not headers:
                        headers, raw = record.headers, self._encode_headers(record) if record.headers else ()
                    sealed = raw and self._sealed(topic, raw, key, value)
                    encoded.append((topic, record.partition, key, value, sealed, record.timestamp, record))
        return encoded

    def _encode(self, original: SourceRecord) -> Encoded | None:
        record = self._transform(original) if self._steps else original
        if record is None:
            return None
        topic = record.topic
        headers = self._encode_headers(record) if record.headers else ()
        self.stage = self._at_key
        key = self._key.encode(topic, record.key_schema, record.key)
        self.stage = self._at_value
        value = self._value.encode(topic, record.value_schema, record.value)
        if self._largest is not None and (size := len(key or b"") + len(value or b"")) > self._largest:
            raise DataError(f"the record has {size} bytes, and max.request.size is {self._largest}")
        headers = headers and self._sealed(topic, headers, key, value)
        return topic, record.partition, key, value, headers, record.timestamp, original

    def _sealed(self, topic: str, headers: RawHeaders, key: bytes | None, value: bytes | None) -> RawHeaders:
        """A mirrored record keeps the seal that it has."""
        if CHANGE_HEADERS.isdisjoint(names := dict(headers)):
            return headers
        if SEAL in names:
            try:
                return without_change_headers(headers) if self._seals.open(headers, key, value) is None else headers
            except Locked:  # a sink will check it
                return headers
        self.stage = self._at_header
        if self._owes_warning:
            self._owes_warning = False
            _log.warning(
                "if another program masks these rows and keeps their headers, its readers can test guesses of a row",
                topic=topic,
                cure=f"give all workers the same {SECRETS}",
            )
        try:
            seal = self._seals.make(key, value, self._values)
        except Locked as error:
            raise ConnectError(str(error)) from None
        return [*headers, (SEAL, self._header.encode(topic, _STRING, seal))]

    def _unless_sealed(self, record: SinkRecord, lock: str) -> SinkRecord | None:
        """A missing secret is no fault of the record, so no tolerance applies. Only a transform can waive the seal."""
        record.headers = [*record.headers, Header(SEAL, "", _STRING)]
        result = self._transform(record)
        if result and any(each.key == SEAL for each in result.headers):
            raise ConnectError(f"{record.topic}: {lock}. For a less exact copy, remove that header with DropHeaders")
        return result

    def _without_notes(self, topic: str, headers: RawHeaders) -> RawHeaders:
        if topic not in self._rewritten:
            self._rewritten.add(topic)
            _log.warning("a program has rewritten these rows, so they lack what only their headers held", topic=topic)
        return without_change_headers(headers)

    def _encode_headers(self, record: Record) -> RawHeaders:
        """A source may give all its records the same tuple of headers, which is then converted once for each list."""
        topic, headers = record.topic, record.headers
        last_topic, last_headers, encoded = self._last_headers
        if headers is not last_headers or topic != last_topic:
            self.stage = self._at_header
            is_mirrored = any(each.key == SEAL for each in headers)
            public, self._values = (headers, Values()) if is_mirrored else without_values(headers)
            encoded = [(each.key, self._header.encode(topic, each.schema, each.value)) for each in public]
            self._last_headers = (topic, headers, encoded) if isinstance(headers, tuple) else _NO_HEADERS
        return encoded

    def _transform(self, record: R) -> R | None:
        result = self._through_steps(record)
        return self.effects.flagged(record, result) if record.headers else result

    def _try_out(self, record: Record) -> Record | None:
        for _, transform, predicate, negate in self._steps:
            if all(map(_is_pure, (transform, predicate))) and (predicate is None or predicate.test(record) != negate):
                if (changed := transform.apply(record)) is None:
                    return None
                record = changed
        return record

    def _through_steps(self, record: R) -> R | None:
        for stage, transform, predicate, negate in self._steps:
            self.stage = stage
            applies = predicate is None or predicate.test(record) != negate
            if (changed := transformed_by(transform if applies else None, record, self._warn)) is None:
                return None
            record = changed
        return record


class _HeaderDecoder:
    """A source gives a table's records the same headers before the seal, so neighbours share the decoded ones."""

    def __init__(self, converter: Converter[Any], topic: str) -> None:
        self._decode: Final = partial(converter.decode, topic)
        self._raw: RawHeaders | None = None
        self._decoded: list[Header] = []

    def decode(self, headers: RawHeaders) -> list[Header]:
        if (raw := headers[:-1] if headers[-1][0] == SEAL else headers) != self._raw:
            parts = ((key, *self._decode(data)) for key, data in raw if key != SEAL)
            self._decoded = [Header(key, value, schema) for key, schema, value in parts]
            is_immutable = all(isinstance(each.value, str | bytes | int | None) for each in self._decoded)
            self._raw = raw if is_immutable else None
        return self._decoded.copy()


class Conversion(Generic[In, Out]):
    """One list on its way through the pipeline. Unless it is tolerant, it ends at its first failure."""

    def __init__(
        self,
        pipeline: Pipeline,
        records: Iterable[In],
        convert: Callable[[In], Out | None],
        *,
        tolerant: bool,
        at_once: Callable[[], list[Out]] | None = None,
    ) -> None:
        """`at_once` is a quicker way to all results, for a list without a bad record."""
        self._at_once = at_once
        self.results: Final[list[Out]] = []
        self.failures: Final[list[Failure[In]]] = []
        self._pipeline: Final = pipeline
        self._left: Iterator[In] = iter(records)
        self._convert: Final = convert
        self._tolerant: Final = tolerant

    def run(self) -> None:
        """A ConnectError is no fault of a record, so it is raised. The next call goes on with the same record."""
        convert, results = self._convert, self.results
        if self._at_once is not None:
            try:
                results += self._at_once()
                return
            except ConnectError:
                raise
            except Exception:  # noqa: BLE001 - the loop below meets it again, and knows its record
                self._at_once = None
        for record in self._left:
            try:
                if (result := convert(record)) is not None:
                    results.append(result)
            except ConnectError:
                self._left = iter([record, *self._left])
                raise
            except Exception as error:  # noqa: BLE001 - errors.tolerance decides
                self.failures.append(Failure(record, self._pipeline.stage, error))
                if not self._tolerant:
                    self._left = iter(())
                    return


def _is_pure(step: object) -> bool:
    """A user's code may act on a record."""
    return step is None or (
        type(step).__module__.startswith("barnabas.") and not getattr(step, "runs_user_code", False)
    )


def _encode_column(
    converter: Converter[Any], topic: str, schema: Schema | None, values: list[Any]
) -> Sequence[bytes | None]:
    return converter.encode_all(topic, schema, values) or [converter.encode(topic, schema, each) for each in values]


def runs_of(encoded: Sequence[Encoded]) -> Iterator[Run]:
    """Columns that keep the order within each topic."""
    by_topic: defaultdict[str, list[Encoded]] = defaultdict(list)
    for topic, neighbours in groupby(encoded, itemgetter(0)):
        by_topic[topic] += neighbours
    for topic, rows in by_topic.items():
        for partition, neighbours in groupby(rows, itemgetter(1)):
            _, _, keys, values, headers, timestamps, records = zip(*neighbours, strict=True)
            has_times = timestamps.count(None) < len(timestamps)
            yield Run(
                topic,
                partition,
                keys,
                values,
                headers if any(headers) else None,
                timestamps if has_times else None,
                records,
            )
