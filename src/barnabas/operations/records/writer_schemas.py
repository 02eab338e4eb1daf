"""Finds the schemas that records were written with, and keeps the most recent ones."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from math import inf
from typing import Any, Final

import msgspec
import trio

from barnabas.client.errors import ClientError, SchemaRegistryError
from barnabas.client.schemas.formats import format_of, written_with
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import WithReferences
from barnabas.operations.records.bare import bare_decoder
from barnabas.operations.records.bounds import check_avro, check_protobuf
from barnabas.operations.records.limits import in_thread
from barnabas.schemas.avro.parser import parse_avro

_TIMEOUT: Final = 3.0
_MAX_KEPT: Final = 200
_MAX_FIELDS: Final = 1_000_000
_KEPT_SECONDS: Final = 300.0
_FAILURE_SECONDS: Final = 10.0

SchemaKey = tuple[int | str, str]
"""An id or guid, and the subject that tells which context it belongs to."""


class WriterSchema(msgspec.Struct, frozen=True):
    """`decode` returns a value for `json.dumps`. It is None for JSON Schema, whose data is JSON already."""

    type: str
    decode: Callable[[bytes], Any] | None


class WriterSchemas:
    """The schemas of one registry, as one user may see them."""

    def __init__(self, registry: SchemaRegistry | None, trust: float = inf) -> None:
        """`trust`: the seconds after which the registry must confirm that the user may see a schema."""
        self.trust: Final = trust
        self._registry: Final = registry
        self._kept: Final[dict[SchemaKey, tuple[float, WriterSchema | str]]] = {}
        self._outage = (0.0, "")

    async def find(self, key: SchemaKey) -> WriterSchema | str:
        """The schema, or the reason why there is none."""
        if self._registry is None:
            return "no schema registry is configured"
        now = trio.current_time()
        for until, known in (self._kept.get(key, (now, "")), self._outage):
            if now < until:
                return known
        found: WriterSchema | str
        try:
            with trio.fail_after(_TIMEOUT):
                written = await written_with(self._registry, *key)
            found = await in_thread(partial(prepared, written))
        except trio.TooSlowError:
            self._outage = (trio.current_time() + _FAILURE_SECONDS, "the schema registry does not answer")
            return self._outage[1]
        except SchemaRegistryError as error:
            found = "the registry has no such schema" if error.status == 404 else str(error)
        except (ClientError, ValueError) as error:
            found = str(error)
        self._kept.pop(key, None)
        self._kept[key] = (
            now + (_FAILURE_SECONDS if isinstance(found, str) else min(_KEPT_SECONDS, self.trust)),
            found,
        )
        if len(self._kept) > _MAX_KEPT:
            del self._kept[next(iter(self._kept))]
        return found


def _protobuf(decode: Callable[[bytes], Any], data: bytes) -> Any:
    from barnabas.schemas.protobuf.as_json import with_defaults  # noqa: PLC0415 - needs an extra

    check_protobuf(data)
    return with_defaults(decode(data), _MAX_FIELDS)


def prepared(written: WithReferences) -> WriterSchema:
    kind = written.schema.type
    if kind == "JSON":
        return WriterSchema(kind, None)  # validation would run the schema's patterns, which may never end
    if kind == "PROTOBUF":
        return WriterSchema(kind, partial(_protobuf, format_of(written).decode))
    type = parse_avro(written.schema.text, [each.text for each in written.references.values()]).type
    if type.kind == "bytes":
        return WriterSchema(kind, bare_decoder(written, type))
    decode = format_of(written).decode_json

    def checked(data: bytes) -> Any:
        check_avro(type, data)
        return decode(data)

    return WriterSchema(kind, checked)
