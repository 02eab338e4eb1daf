"""Checks the columns that a user sends, and splits them by partition."""

from __future__ import annotations

import logging
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from datetime import datetime
from functools import cache
from operator import itemgetter
from typing import Any, Final, NamedTuple, TypeAlias

from barnabas.client.arguments.rules import is_collection, wrong
from barnabas.client.errors import ConfigurationError
from barnabas.client.producer.record_arguments import Headers, as_bytes, plain_record, timestamp_ms
from barnabas.client.serializer import LookUpFirst, Serializers
from barnabas.protocol.records.loops import plain_size

HeaderColumn: TypeAlias = Iterable[Headers]
"""The headers of each record."""
TimestampColumn: TypeAlias = Iterable[int | datetime | None]
"""The timestamp of each record: ms, a datetime, or None for now."""

_INT64: Final = 1 << 63
_log: Final = logging.getLogger("barnabas.client")


class Plain(NamedTuple):
    """Records in plain form, which the user can no longer change. `sizes` has their `record_size`."""

    timestamps: Sequence[int]
    keys: Sequence[bytes | None]
    values: Sequence[bytes | None]
    headers: Sequence[Sequence[tuple[str, bytes | None]]]
    sizes: Sequence[int]

    def with_headers(self, change: Callable[[Any], Sequence[tuple[str, bytes | None]]]) -> Plain:
        """The same records, with each one's headers changed."""
        headers = list(map(change, self.headers))
        return self._replace(headers=headers, sizes=list(map(plain_size, self.keys, self.values, headers)))

    def split(self, partitions: Sequence[int]) -> dict[int, tuple[Sequence[int], Plain]]:
        """Each partition's records in their order, with their indexes here."""
        indexes: defaultdict[int, list[int]] = defaultdict(list)
        for index, partition in enumerate(partitions):
            indexes[partition].append(index)
        return {partition: (chosen, self._only(chosen)) for partition, chosen in indexes.items()}

    def _only(self, indexes: list[int]) -> Plain:
        pick = itemgetter(*indexes) if len(indexes) > 1 else itemgetter(slice(indexes[0], indexes[0] + 1))
        return Plain(*map(pick, self))


class Given:
    """A copy of the columns as the user gave them. ConfigurationError unless they are equally long."""

    def __init__(self, values: object, keys: object, headers: object, timestamps: object) -> None:
        self.values: Final = _column(values, "values", None)
        count = len(self.values)
        self.keys: Final[list[Any]] = [None] * count if keys is None else _column(keys, "keys", count)
        self._headers: Final = None if headers is None else _column(headers, "headers", count)
        self._timestamps: Final = None if timestamps is None else _column(timestamps, "timestamps", count)
        self._serialized = 0

    def serialize(self, topic: str, serializers: Serializers) -> LookUpFirst | None:
        """Apply the serializers. If this returns what is missing, await `serialize_after`, and call again."""
        apply = serializers.apply
        try:
            for index in range(self._serialized, len(self.values)):
                self._store(*apply(topic, self.keys[index], self.values[index]), serializers)
        except LookUpFirst as missing:
            return missing
        except Exception as error:
            error.add_note(f"in record {self._serialized} of the columns")
            raise
        return None

    async def serialize_after(self, missing: LookUpFirst, topic: str, serializers: Serializers) -> None:
        """Look up what is missing for the next record, and serialize that one."""
        index = self._serialized
        try:
            key, value = await serializers.apply_after(missing, topic, self.keys[index], self.values[index])
            self._store(key, value, serializers)
        except Exception as error:
            error.add_note(f"in record {index} of the columns")
            raise

    def _store(self, key: Any, value: Any, by: Serializers) -> None:
        """Copy at once, because a serializer may use one buffer for all its results."""
        index = self._serialized
        self.keys[index] = key if key is None or type(key) is bytes else as_bytes(key, "key", by)
        self.values[index] = value if value is None or type(value) is bytes else as_bytes(value, "value", by)
        self._serialized = index + 1

    def plain(self, now_ms: int) -> Plain:
        """Raises what `send` would raise for the first record that is wrong, with its index."""
        keys, values = self.keys, self.values
        headers: list[Any] = [()] * len(values) if self._headers is None else self._headers
        sizes = list(map(plain_size, keys, values, headers))
        if -1 in sizes:
            for index in [index for index, size in enumerate(sizes) if size < 0]:
                try:
                    record = plain_record(keys[index], values[index], headers[index], None)
                except (TypeError, ConfigurationError) as error:
                    raise type(error)(f"record {index} of the columns: {error}") from None
                keys[index], values[index], headers[index], sizes[index] = record
        frozen = headers if self._headers is None else list(map(tuple, headers))
        return Plain(self._in_ms(now_ms), keys, values, frozen, sizes)

    def _in_ms(self, now_ms: int) -> list[int]:
        given = self._timestamps
        if given is None:
            return [now_ms] * len(self.values)
        if set(map(type, given)) == {int} and min(given) >= -_INT64 and max(given) < _INT64:
            return given
        for index, timestamp in enumerate(given):
            try:
                given[index] = now_ms if timestamp is None else timestamp_ms(timestamp)
            except ConfigurationError as error:
                raise ConfigurationError(f"record {index} of the columns: {error}") from None
        return given


def _column(given: Any, name: str, count: int | None) -> list[Any]:
    if type(given) is not list:
        if hasattr(type(given), "columns"):  # a table iterates over its columns or their names, not over its rows
            raise ConfigurationError(f"{name} is a whole {type(given).__name__}: give one column, or a list of rows")
        if not is_collection(given) or isinstance(given, Mapping | Set):
            raise wrong(given, name, "a list with an item for each record")
    column = list(given)
    if count is not None and len(column) != count:
        raise ConfigurationError(f"the columns differ in length: {count} values, but {len(column)} {name}")
    dtype: Any = getattr(given, "dtype", None)
    if getattr(dtype, "kind", None) == "S" and any(isinstance(it, bytes) and len(it) < dtype.itemsize for it in column):
        _warn_once_of_zeros(name)
    return column


@cache
def _warn_once_of_zeros(name: str) -> None:
    """The array cannot tell an item's own zeros from its padding, and for text it is right to drop them."""
    _log.warning("the %s are a NumPy array of bytes, which drops trailing zero bytes: keep binary data in a list", name)
