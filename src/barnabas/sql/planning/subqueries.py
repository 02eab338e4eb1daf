"""Plans a statement's subqueries, from the inside out.

A subquery becomes the steps that a statement of its own would get, without the topic between it and its reader. The
names of its columns, stores and internal topics begin with its number, so each is unique in the whole plan.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count
from typing import Final

from barnabas.sql.catalog import Catalog
from barnabas.sql.errors import SqlError
from barnabas.sql.language.statements import Query
from barnabas.sql.planning.facts import Facts
from barnabas.sql.planning.queries import plan_query
from barnabas.sql.planning.scope import Scope, Subquery

_MAX_JOINS: Final = 32  # each makes the calls of a running query deeper


def scope_of(query: Query, catalog: Catalog, facts: Facts) -> Scope:
    """That of the outermost SELECT."""
    if len(sources := query.sources) > _MAX_JOINS + 1:
        raise SqlError(f"A query can have at most {_MAX_JOINS} joins.", sources[_MAX_JOINS + 1].position)
    return _scope(query, catalog, facts, 0, count(1))


def _scope(query: Query, catalog: Catalog, facts: Facts, number: int, numbers: Iterator[int]) -> Scope:
    inner = [_planned(it.query, catalog, facts, numbers) if it.query else None for it in query.relations]
    return Scope(query, catalog, facts, inner, number)


def _planned(query: Query, catalog: Catalog, facts: Facts, numbers: Iterator[int]) -> Subquery:
    try:
        if query.limit is not None:
            raise SqlError("A subquery never ends, so it can have no LIMIT.")
        scope = _scope(query, catalog, facts, next(numbers), numbers)
        pipeline, columns = plan_query(query, scope, facts, is_persistent=False)
    except SqlError as error:
        error.position = error.position or query.position
        raise
    if query.emit == "FINAL":  # each window comes once, so the results are a stream
        pipeline.is_table = False
        pipeline.rekey()
    return Subquery(pipeline, tuple(columns), tuple(scope.reads))
