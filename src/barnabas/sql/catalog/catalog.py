"""The catalog, and the changes that statements make to it."""

from __future__ import annotations

import msgspec

from barnabas.sql.catalog.plans import PLAN_VERSION, QueryPlan
from barnabas.sql.catalog.sources import Source
from barnabas.sql.errors import SqlError
from barnabas.sql.types import Field, SqlType


class NewTopic(msgspec.Struct, frozen=True, omit_defaults=True):
    """Where `replicas` is None, the broker's default holds."""

    name: str
    partitions: int
    replicas: int | None = None
    configs: dict[str, str] = {}


class Change(msgspec.Struct, frozen=True, omit_defaults=True):
    """All that one statement does. The shell creates the topic first, and deletes one last.

    A `source` or a `query` replaces the one of the same name. `is_warning` marks a statement that does nothing, such as
    CREATE ... IF NOT EXISTS of a stream that exists.
    """

    message: str
    source: Source | None = None
    dropped_source: str | None = None
    type: Field | None = None
    dropped_type: str | None = None
    query: QueryPlan | None = None
    terminated: tuple[str, ...] = ()
    create_topic: NewTopic | None = None
    delete_topic: str | None = None
    is_warning: bool = False


class Catalog(msgspec.Struct, frozen=True):
    """Sources and types by name, and persistent queries by id. Nobody changes the dicts: `apply` makes new ones."""

    sources: dict[str, Source] = {}
    types: dict[str, SqlType] = {}
    queries: dict[str, QueryPlan] = {}

    def apply(self, change: Change) -> Catalog:
        """The catalog after a change."""
        sources = {name: source for name, source in self.sources.items() if name != change.dropped_source}
        types = {name: type for name, type in self.types.items() if name != change.dropped_type}
        queries = {id: query for id, query in self.queries.items() if id not in change.terminated}
        if change.source:
            sources[change.source.name] = change.source
        if change.type:
            types[change.type.name] = change.type.type
        if change.query:
            queries[change.query.id] = change.query
        return Catalog(sources, types, queries)

    def readers(self, name: str) -> list[QueryPlan]:
        """The queries that read a source, without the one that serves a source table."""
        return [
            query
            for query in self.queries.values()
            if query.target and any(source.name == name for source in query.sources)
        ]

    def writers(self, name: str) -> list[QueryPlan]:
        """The queries that write to a source, with those of INSERT INTO."""
        return [query for query in self.queries.values() if query.target and query.target.name == name]

    def own_query(self, name: str) -> QueryPlan | None:
        """The query that AS SELECT or CREATE SOURCE TABLE has started for a source, unless it was terminated."""
        for query in self.queries.values():
            if not query.is_insert and (query.target or query.sources[0]).name == name:
                return query
        return None


def encode_change(change: Change) -> bytes:
    return msgspec.json.encode(change)


class _Versioned(msgspec.Struct):
    version: int = PLAN_VERSION


class _Envelope(msgspec.Struct):
    query: _Versioned | None = None


def decode_change(data: bytes) -> Change:
    """Raises SqlError for the plan of a later release, and msgspec's errors for bytes that are no change."""
    query = msgspec.json.decode(data, type=_Envelope).query
    if query and query.version > PLAN_VERSION:
        raise SqlError(f"A plan has version {query.version}, but this release runs plans up to version {PLAN_VERSION}.")
    return msgspec.json.decode(data, type=Change)
