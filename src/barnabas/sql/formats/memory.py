"""A registry in memory, for running statements without a cluster. It checks no compatibility."""

from __future__ import annotations

import base64
from dataclasses import replace
from typing import Final

from barnabas.client.errors import SchemaRegistryError
from barnabas.client.schemas.schema import Schema, SchemaVersion


class MemoryRegistry:
    """The calls of `SchemaRegistry` that the formats use. None of them ever waits."""

    def __init__(self) -> None:
        self._schemas: Final[dict[int, Schema]] = {}
        self._subjects: Final[dict[str, list[int]]] = {}

    def add(self, subject: str, schema: Schema, id: int | None = None) -> int:
        """Raises ValueError if a Protobuf schema cannot be compiled, or the id is taken."""
        if schema.type == "PROTOBUF" and "{" in schema.text:
            schema = replace(schema, text=_compiled(schema.text))
        if id is None:
            known = (id for id, each in self._schemas.items() if each == schema)
            id = next(known, max(self._schemas, default=0) + 1)
        if self._schemas.setdefault(id, schema) != schema:
            raise ValueError(f"two schemas have the id {id}")
        versions = self._subjects.setdefault(subject, [])
        if id not in versions:
            versions.append(id)
        return id

    async def register(self, subject: str, schema: Schema) -> int:
        return self.add(subject, schema)

    async def look_up(self, subject: str, schema: Schema) -> SchemaVersion:
        for version, id in enumerate(self._subjects.get(subject, ()), 1):
            if self._schemas[id] == schema:
                return SchemaVersion(subject, version, id, schema)
        raise _not_found(40403, f"{subject} does not have this schema")

    async def versions(self, subject: str) -> list[int]:
        if not (ids := self._subjects.get(subject)):
            raise _not_found(40401, f"there is no subject {subject}")
        return list(range(1, len(ids) + 1))

    async def version(self, subject: str, version: int | None = None) -> SchemaVersion:
        """By default the latest."""
        number = version or (await self.versions(subject))[-1]
        id = self._subjects[subject][number - 1]
        return SchemaVersion(subject, number, id, self._schemas[id])

    async def schema(self, id: int | str, *, subject: str = "", compiled: bool = False) -> Schema:
        if isinstance(id, str) or id not in self._schemas:
            raise _not_found(40403, f"there is no schema {id}")
        return self._schemas[id]

    async def schema_with_subject(self, id: int | str, *, subject: str = "") -> tuple[Schema, str]:
        return await self.schema(id), subject


def _not_found(code: int, message: str) -> SchemaRegistryError:
    return SchemaRegistryError(code, message, 404)


def _compiled(text: str) -> str:
    from barnabas.registry.formats.protobuf_compiler import compile_file  # noqa: PLC0415 - protoc is large

    return base64.b64encode(compile_file(text, {}).files[-1].SerializeToString()).decode()
