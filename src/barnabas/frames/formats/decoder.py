"""The keys, or the values, of a topic as one Arrow column.

Most records of the sample choose between strings, bytes and structured data. Each structured record then says itself
how it was written: with the id of a schema, with Connect's schema beside it, or as plain JSON. Each of these ways has a
reader, and the column's type is the one that holds the types of all.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Sequence
from contextlib import suppress
from functools import reduce
from itertools import chain
from typing import TYPE_CHECKING, Final, Literal, Protocol, TypeAlias

import pyarrow as pa
from pyarrow import types

from barnabas.client.errors import ConfigurationError
from barnabas.client.schemas.framing import HEADERS, split
from barnabas.client.schemas.schema import WithReferences
from barnabas.frames.arrays import Misfit, conformed, fields_of, merged, struct_of
from barnabas.frames.formats import connect
from barnabas.frames.formats.avro import AvroReader
from barnabas.frames.formats.json import JsonReader
from barnabas.frames.formats.numbers import NUMBERS, NumberReader
from barnabas.schemas.change_headers import COLUMNS
from barnabas.schemas.json.inference import Doubt
from barnabas.schemas.json.reading import read_json
from barnabas.schemas.json.resolving import resolve

if TYPE_CHECKING:
    from barnabas.schemas.protobuf.messages import Messages

Format: TypeAlias = Literal["auto", "json", "string", "bytes", "int32", "int64", "float64"]
Headers: TypeAlias = Sequence[tuple[str, bytes | None]]
LookUp: TypeAlias = Callable[[int | str], WithReferences | None]
Problems: TypeAlias = dict[int, Misfit | ValueError]
"""By the index of the record. A ValueError says that no column could hold it."""

_VOTERS: Final = 25


class Reader(Protocol):
    def learn(self, records: Sequence[bytes]) -> None: ...

    def read(self, records: Sequence[bytes]) -> pa.Array:
        """Raises Misfit or ValueError."""


class Decoder:
    def __init__(
        self, format: Format, look_up: LookUp | None, *, is_key: bool, wanted: Collection[str] | None = None
    ) -> None:
        """`wanted` names the fields that matter, if not all do."""
        self.type = pa.null()
        self.part: Final = "key" if is_key else "value"
        self.left_out: Final[set[str]] = set()
        """The fields that were seen, and are not wanted."""
        self._format: Format = "json" if format in NUMBERS else format
        """Any structured data counts as json."""
        self._given: Final = format
        self._numbers: Final = NumberReader(format) if format in NUMBERS else None
        self._look_up: Final = look_up
        self._is_key: Final = is_key
        self._wanted: Final = wanted
        self._plain: Final = JsonReader(None, wanted)
        self._schemas: Final[dict[int | str, Reader | Messages | ValueError]] = {}
        self._types: Final[dict[Reader, pa.DataType]] = {}
        self._others: Final[dict[Hashable, Reader | None]] = {}

    @property
    def doubts(self) -> list[Doubt[bytes]]:
        """So far. Each example is a part of a record that `learn` or `read` has got."""
        readers = (self._plain, *self._schemas.values(), *self._others.values())
        return [doubt for each in readers if isinstance(each, JsonReader) for doubt in each.doubts]

    def learn(self, records: Sequence[bytes | None], headers: Sequence[Headers]) -> None:
        """Widen the type, so that it holds each good one of these records."""
        present = [(data, own) for data, own in zip(records, headers, strict=True) if data is not None]
        if not present:
            return
        if self._format == "auto":
            voters = [each for each in present if each[0].strip()] or present
            self._format = self._vote(voters[:: len(voters) // _VOTERS + 1])
        if self._format != "json":
            self.type = merged(self.type, self._unstructured(records).type)
            return
        for reader, (indexes, contents) in self._by_reader(records, headers, {}).items():
            if isinstance(reader, JsonReader):
                guess = reader.type
                reader.learn(contents)
                if reader.type != guess:  # the new guess holds the earlier records too, though not their types
                    self._types[reader] = pa.null()
            else:
                reader.learn(contents)
            for _, array in self._in_halves(reader, indexes, contents, None, {}):
                self._types[reader] = merged(self._types.get(reader, pa.null()), array.type)
            self.type = reduce(merged, self._types.values(), pa.null())

    @property
    def whole_format(self) -> Format | None:
        """How the records were read, unless they have fields."""
        if types.is_struct(self.type) or types.is_null(self.type):
            return None
        return self._given if self._numbers else self._format

    def learn_schema(self, id: int) -> None:
        """For a topic without records."""
        self._format = "json"
        self.type = self._projected(self._registered(id, b"\0").read([])).type

    def is_deletion(self, data: bytes | None) -> bool:
        """Connect writes JSON's null for the row of a delete that a transform has unwrapped."""
        if data is None or self._numbers or self._format in ("string", "bytes"):
            return data is None
        return data == b"null" or (data.endswith(b'"payload":null}') and connect.unwrapped(data) is not None)

    def read(self, records: Sequence[bytes | None], headers: Sequence[Headers]) -> tuple[pa.Array, Problems]:
        """The column is null for each record with a problem."""
        problems: Problems = {}
        if self._format != "json":
            with suppress(Misfit):
                return conformed(self._unstructured(records), self.type), problems
            for index, data in enumerate(records):
                try:
                    conformed(self._unstructured([data]), self.type)
                except Misfit as error:
                    problems[index] = error
            return pa.nulls(len(records), self.type), problems
        if not (self._schemas or self._others or self._numbers) and all(records):
            with suppress(Misfit, ValueError):
                return conformed(self._projected(self._plain.read(records)), self.type), problems  # type: ignore[arg-type]
        groups = self._by_reader(records, headers, problems)
        parts = [each for it, group in groups.items() for each in self._in_halves(it, *group, self.type, problems)]
        if len(parts) == 1 and len(parts[0][1]) == len(records):
            return parts[0][1], problems
        positions: list[int | None] = [None] * len(records)
        for position, index in enumerate(chain.from_iterable(indexes for indexes, _ in parts)):
            positions[index] = position
        whole = pa.concat_arrays([pa.nulls(0, self.type), *(array for _, array in parts)])
        return whole.take(pa.array(positions, pa.int64())), problems

    def _vote(self, voters: Sequence[tuple[bytes, Headers]]) -> Format:
        if self._look_up is None and not self._is_key:
            with_ids = [data for data, headers in voters if self._id_in(data, headers) and data[:1] != b"\1"]
            if 2 * len(with_ids) > len(voters):
                raise ConfigurationError(
                    'the values begin with the ids of schemas: pass registry=URL, or else value_format="bytes"'
                )
        return "json" if 2 * sum(self._is_structured(*each) for each in voters) >= len(voters) else "string"

    def _is_structured(self, data: bytes, headers: Headers) -> bool:
        """A bare number or word is a string here. It may look like JSON only by chance."""
        try:
            reader, content = self._reader_of(data, headers)
            if isinstance(reader, JsonReader):
                return reader is not self._plain or isinstance(read_json(content), dict | list | str | None)
            reader.read([content])
        except ValueError:
            return False
        return True

    def _unstructured(self, records: Sequence[bytes | None]) -> pa.Array:
        array = pa.array(records, pa.binary())
        if self._format != "bytes" and b"\0" not in b"".join(filter(None, records)):
            with suppress(pa.ArrowInvalid):
                return array.cast(pa.string())
        return array

    def _in_halves(
        self, reader: Reader, indexes: list[int], contents: list[bytes], type: pa.DataType | None, problems: Problems
    ) -> list[tuple[list[int], pa.Array]]:
        try:
            array = self._projected(reader.read(contents))
            return [(indexes, array if type is None else conformed(array, type))]
        except (Misfit, ValueError) as error:
            if len(indexes) == 1:
                problems[indexes[0]] = error
                return []
        half = len(indexes) // 2
        halves = ((indexes[:half], contents[:half]), (indexes[half:], contents[half:]))
        return [each for it in halves for each in self._in_halves(reader, *it, type, problems)]

    def _projected(self, array: pa.Array) -> pa.Array:
        if self._wanted is None or not types.is_struct(array.type):
            return array
        fields = fields_of(array)
        self.left_out.update(fields.keys() - self._wanted)
        return struct_of({name: each for name, each in fields.items() if name in self._wanted}, array)

    def _by_reader(
        self, records: Sequence[bytes | None], headers: Sequence[Headers], problems: Problems
    ) -> dict[Reader, tuple[list[int], list[bytes]]]:
        groups: dict[Reader, tuple[list[int], list[bytes]]] = {}
        for index, data in enumerate(records):
            if data is None:
                continue
            try:
                reader, content = self._reader_of(data, headers[index])
            except ValueError as error:
                problems[index] = error
                continue
            indexes, contents = groups.get(reader) or groups.setdefault(reader, ([], []))
            indexes.append(index)
            contents.append(content)
        return groups

    def _id_in(self, data: bytes, headers: Headers) -> tuple[int | str, bytes] | None:
        if data[:1] > b"\1" and not any(name == HEADERS[self._is_key] for name, _ in headers):
            return None
        try:
            found = split(data, headers, is_key=self._is_key)
        except ValueError:
            return None
        return found if found[0] else None

    def _reader_of(self, data: bytes, headers: Headers) -> tuple[Reader, bytes]:
        """Raises ValueError."""
        if self._numbers is not None:
            return self._numbers, data
        if framed := self._id_in(data, headers):
            return self._registered(*framed), framed[1]
        if envelope := connect.unwrapped(data):
            schema, payload = envelope
            if schema not in self._others:
                tree = connect.tree_of_schema(schema)
                self._others[schema] = None if tree is None else JsonReader(tree, self._wanted)
            if reader := self._others[schema]:
                return reader, payload
        if headers and not self._is_key and (columns := dict(headers).get(COLUMNS)):
            is_event = b'"after":' in data and b'"op":' in data
            if (columns, is_event) not in self._others:
                tree = connect.tree_of_header(columns, is_event=is_event)
                self._others[columns, is_event] = JsonReader(tree, self._wanted)
            return self._others[columns, is_event] or self._plain, data
        return self._plain, data

    def _registered(self, id: int | str, content: bytes) -> Reader:
        """Raises ValueError. An outage of the registry is no record's fault, so it raises a ClientError."""
        found = self._schemas.get(id)
        if found is None:
            try:
                found = self._schemas[id] = self._compiled(id)
            except ValueError as error:
                found = self._schemas[id] = error
        if isinstance(found, AvroReader | JsonReader):
            return found
        if isinstance(found, ValueError):
            raise ValueError(*found.args)
        return self._of_message(id, found, content)  # type: ignore[arg-type]

    def _compiled(self, id: int | str) -> Reader | Messages:
        if self._look_up is None:
            raise ValueError(f"it has the schema {id}, and reading that needs registry=URL")
        if (written := self._look_up(id)) is None:
            raise ValueError(f"the registry has no schema {id}")
        if written.schema.type == "AVRO":
            return AvroReader(written)
        if written.schema.type == "JSON":
            return JsonReader(resolve(*written.texts), self._wanted)
        from barnabas.schemas.protobuf.messages import Messages  # noqa: PLC0415 - 80 ms

        return Messages(*written.texts)

    def _of_message(self, id: int | str, messages: Messages, content: bytes) -> Reader:
        try:
            name = messages.name_in(content)
        except KeyError:
            raise ValueError(f"the schema {id} has no such message") from None
        if (reader := self._others.get((id, name))) is None:
            from barnabas.frames.formats.protobuf import ProtobufReader  # noqa: PLC0415 - 80 ms

            reader = self._others[id, name] = ProtobufReader(messages, name)
        return reader
