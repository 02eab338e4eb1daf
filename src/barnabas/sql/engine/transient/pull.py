"""Pull queries on tables. They read committed state only.

Applications send one statement again and again with another key. `Templates` keeps its plan, since parsing and planning
cost far more than the look-up.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from barnabas.client.partitioner import partition_for_key
from barnabas.runtime.environment import in_thread
from barnabas.sql.catalog import Catalog
from barnabas.sql.catalog.plans import Filter, Select, Step
from barnabas.sql.engine.commands.state import Persistent
from barnabas.sql.engine.results import COMPLETED, Row, Rows
from barnabas.sql.engine.settings import Properties
from barnabas.sql.engine.transient.routing import Routing, Search
from barnabas.sql.errors import Remark
from barnabas.sql.execution import pull_rows
from barnabas.sql.formats import codec
from barnabas.sql.language.expressions import Call, Like, walk
from barnabas.sql.planning import PullQuery
from barnabas.streams.queries.questions import Found
from barnabas.streams.serdes import Windowed
from barnabas.streams.state.timed import EARLIEST, FOREVER
from barnabas.streams.topology.nodes import StoreSpec

Keys = Sequence[tuple[Any, ...]]

_FEW_ROWS: Final = 16
_MAX_TEMPLATES: Final = 256
_LONGEST_TEMPLATE: Final = 2000
_BY_KEY: Final = re.compile(r"([^'$;]*\sWHERE\s+[\w.`]+\s*=\s*+)(?:'((?:[^'$]|'')*)'|(-?[0-9]{1,18}))\s*+;?\s*", re.I)
"""A statement that ends with `WHERE column = literal`, and has no other string and no variable."""
_BITS: Final = {"INTEGER": 31, "BIGINT": 63}


class Reader:
    """What the pull queries with one plan share."""

    def __init__(self, query: PullQuery, serving: Persistent, spec: StoreSpec) -> None:
        self.query: Final = query
        self.columns: Final = [(column.name, column.type) for column in query.columns]
        self.search: Final = Search(
            application=serving.launch.application,
            store=query.store,
            earliest=_within_time(query.since, EARLIEST),
            latest=_within_time(query.until, FOREVER),
        )
        self._spec: Final = spec
        self.key_serde: Final = spec.key.for_store(is_key=True)
        self._value_serde: Final = spec.value.for_store(is_key=False)
        self._rows: Final = pull_rows(query)
        self.is_quick: Final = not any(map(_may_be_slow, query.steps))

    def rows_of(self, entries: Sequence[Found], query: Rows) -> list[Row]:
        """Tells the `query` of the entries for which an expression has failed."""
        keys = [self.key_serde.decode(entry.key) for entry in entries]
        if self._spec.kind in ("window", "session"):
            keys = [Windowed(key, entry.start, self._end(entry)) for key, entry in zip(keys, entries, strict=True)]
        values = [self._value_serde.decode(entry.value) for entry in entries]
        failures: list[tuple[int, Exception]] = []
        rows = list(map(Row, self._rows(keys, values, [entry.timestamp for entry in entries], failures)))
        query.remark(*(f"{error}." for _, error in failures if isinstance(error, Remark)))
        if failures := [each for each in failures if not isinstance(each[1], Remark)]:
            query.skipped += len({index for index, _ in failures})
            query.first_trouble = query.first_trouble or str(failures[0][1])
        return rows

    def likely_partitions(self, keys: Keys, count: int) -> set[int]:
        """A key's partition comes from its bytes in the table's format, or in that of a repartition topic."""
        source, encoders = self.query.source, [self.key_serde.encode]
        if not source.key_format.needs_registry:
            encoders.append(
                codec(source.key_format, source.key_columns, is_key=True, dialect=self.query.table_dialect).encode
            )
        return {partition_for_key(encode(key) or b"", count) for key in keys for encode in encoders}

    def _end(self, entry: Found) -> int:
        return entry.time if self._spec.kind == "session" else entry.start + (self._spec.window_size or 0)


class Lookup(msgspec.Struct, frozen=True):
    """A pull query that is planned."""

    reader: Reader
    keys: Keys | None


class Pull:
    """One query. Without `keys` it scans."""

    def __init__(self, id: str, reader: Reader, keys: Keys | None, routing: Routing, properties: Properties) -> None:
        self._reader: Final = reader
        self._keys: Final = keys
        self._routing: Final = routing
        self._insist: Final = partial(
            routing.insist, seconds=properties["barnabas.sql.pull.timeout.ms"], what=str(reader.query.source)
        )
        self._search = reader.search
        if properties["ksql.query.pull.enable.standby.reads"]:
            self._search = replace(self._search, max_lag=properties["ksql.query.pull.max.allowed.offset.lag"])
        self._partition = 0
        self._is_done = keys is not None and not keys
        self.rows: Final = Rows(id, "pull", reader.columns, self._fetch, reader.query.limit)

    async def _fetch(self) -> list[Row] | None:
        if self._is_done:
            return None
        entries = await (self._next_page() if self._keys is None else self._look_up(self._keys))
        if self._is_done:
            self.rows.ending = self.rows.ending or COMPLETED
        if not entries or (len(entries) <= _FEW_ROWS and self._reader.is_quick):
            return self._reader.rows_of(entries, self.rows) if entries else []
        return await in_thread(partial(self._reader.rows_of, entries, self.rows))

    async def _look_up(self, keys: Keys) -> list[Found]:
        reader, self._is_done = self._reader, True
        search = replace(self._search, keys=tuple(map(reader.key_serde.encode, keys)))
        if found := self._routing.look_up_here(search):
            return found
        return await self._insist(partial(self._routing.look_up, search, partial(reader.likely_partitions, keys)))

    async def _next_page(self) -> list[Found]:
        page = await self._insist(partial(self._routing.page, self._search, self._partition))
        self._search = replace(self._search, after=page[-1][:3] if page else None)
        if not page:
            self._partition += 1
            self._is_done = self._partition >= await self._insist(partial(self._routing.count_partitions, self._search))
        return page


class Templates:
    """The readers of statements such as `SELECT ... WHERE key = 'tea'`, by their text before the key."""

    def __init__(self) -> None:
        self._catalog: Catalog | None = None
        self._readers: Final[dict[str, Reader]] = {}

    def find(self, text: str, catalog: Catalog) -> Lookup | None:
        parts = _BY_KEY.fullmatch(text) if catalog is self._catalog and len(text) <= _LONGEST_TEMPLATE else None
        reader = parts and self._readers.get(parts[1])
        keys = parts and reader and _keys(parts, reader.query)
        return Lookup(reader, keys) if reader and keys else None

    def remember(self, text: str, catalog: Catalog, reader: Reader) -> None:
        """Only if the plan shows that the literal is the key, and has no other effect."""
        if catalog is not self._catalog or len(self._readers) >= _MAX_TEMPLATES:
            self._readers.clear()
            self._catalog = catalog
        parts, query = _BY_KEY.fullmatch(text) if len(text) <= _LONGEST_TEMPLATE else None, reader.query
        if parts is None or "--" in parts[1] or "/*" in parts[1]:
            return
        if query.keys and query.keys == _keys(parts, query) and not isinstance(query.steps[-2], Filter):
            self._readers[parts[1]] = reader


def _keys(parts: re.Match[str], query: PullQuery) -> tuple[tuple[Any, ...]] | None:
    """None unless the literal has the type of the table's only key column."""
    columns = query.source.key_columns
    kind = columns[0].type.kind if len(columns) == 1 else ""
    if parts[2] is not None:
        return ((parts[2].replace("''", "'"),),) if kind == "STRING" and parts[2].isprintable() else None
    number = int(parts[3])
    return ((number,),) if number.bit_length() <= _BITS.get(kind, -1) else None


def _may_be_slow(step: Step) -> bool:
    """A function or a pattern may take seconds, which the event loop does not have."""
    expressions = [column.expression for column in step.columns] if isinstance(step, Select) else []
    expressions += [step.condition] if isinstance(step, Filter) else []
    return any(isinstance(node, Call | Like) for each in expressions for node in walk(each))


def _within_time(time: int | None, default: int) -> int:
    return default if time is None else min(max(time, EARLIEST), FOREVER)
