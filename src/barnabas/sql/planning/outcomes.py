"""What planning returns for the statements that leave the catalog as it is."""

from __future__ import annotations

from typing import Any

import msgspec

from barnabas.sql.catalog import QueryPlan, Source
from barnabas.sql.catalog.plans import Step
from barnabas.sql.dialect import Dialect
from barnabas.sql.types import Field


class PushQuery(msgspec.Struct, frozen=True):
    """A query whose rows go to a client. With `stops_at_end` it is a pull query on a stream."""

    plan: QueryPlan
    columns: tuple[Field, ...]
    limit: int | None = None
    stops_at_end: bool = False
    is_table: bool = False
    key_positions: tuple[int | None, ...] = ()
    """For each column, where it is in the key followed by its window's bounds. A deleted row shows only these."""
    identity: tuple[int, ...] | None = None
    """The columns that tell which row of a table has changed. None for a stream, or if the query leaves some out."""
    has_row_in_key: bool = False
    """After SELECT DISTINCT, the key is one struct. Its fields then take the place of the bounds."""


class PullQuery(msgspec.Struct, frozen=True):
    """A look into the store of a persistent query. `execution.pull_rows(query)` makes rows of the entries."""

    source: Source
    query_id: str
    store: str
    steps: tuple[Step, ...]
    """They do not depend on `keys`, so look-ups of different keys share one compiled function."""
    columns: tuple[Field, ...]
    dialect: Dialect
    table_dialect: Dialect
    """That of the first steps, which make the table's rows of the entries."""
    keys: tuple[tuple[Any, ...], ...] | None = None
    """None asks for a scan."""
    since: int | None = None
    until: int | None = None
    """For `StoreQueries.windows`. They only narrow the search: the steps check the exact bounds."""
    limit: int | None = None


class NewRow(msgspec.Struct, frozen=True):
    """The record of INSERT VALUES. `execution.codecs_of(target)` encodes it. The default timestamp is now."""

    target: Source
    key: tuple[Any, ...] | None
    value: tuple[Any, ...]
    dialect: Dialect
    timestamp: int | None = None
