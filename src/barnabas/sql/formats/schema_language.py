"""What the modules for Avro, JSON Schema and Protobuf each provide."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol

from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.schemas.tree import Node
from barnabas.sql.dialect import Dialect
from barnabas.sql.formats.format import Format
from barnabas.sql.types import SqlType


class Language(Protocol):
    """The module for one kind of schema. Its functions raise ValueError for a schema that they cannot use."""

    def schema_of(self, type: SqlType, format: Format) -> Schema: ...

    def tree_of(self, written: WithReferences, name: str | None) -> Node: ...

    def type_of(self, written: WithReferences, name: str | None) -> SqlType | None:
        """Fields that SQL has no type for are left out. `name` chooses among several messages."""
        ...

    def writer(self, written: WithReferences, type: SqlType, name: str | None) -> Callable[[Any], bytes]:
        """The function makes the bytes after the schema's id."""
        ...

    def reader(self, written: WithReferences, type: SqlType, dialect: Dialect) -> Callable[[bytes], Any]: ...
