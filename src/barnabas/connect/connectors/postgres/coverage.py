"""Detects rows that have come or gone without events, together with their table or partition.

A private offset has a checksum of each table's name and its entry in the publication, as they were at the last poll. A
table with a new checksum has joined, unless it was captured from its creation on. Each partition counts on its own.
"""

from __future__ import annotations

import json
import zlib
from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

from barnabas.connect.api import PRIVATE, Json
from barnabas.connect.connectors.capture.envelopes import Envelopes
from barnabas.connect.connectors.capture.repair.causes import JOINED, Cause, Need
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.runtime.logging import get_logger

_LEAVES: Final = """
    WITH RECURSIVE tree AS (
        SELECT c.oid AS root, c.oid AS leaf, relkind, nspname, relname FROM pg_publication_tables
            JOIN pg_namespace n ON nspname = schemaname JOIN pg_class c ON relnamespace = n.oid AND relname = tablename
        WHERE pubname = %s
        UNION ALL SELECT root, c.oid, c.relkind, nspname, tree.relname
        FROM tree JOIN pg_inherits ON inhparent = leaf JOIN pg_class c ON c.oid = inhrelid WHERE tree.relkind = 'p'
    )
    SELECT root, leaf, nspname, tree.relname, entry.oid, coalesce(entry.oid > leaf AND NOT entry.xmin = t.xmin, false)
        OR EXISTS (
            SELECT FROM pg_inherits i JOIN pg_attribute a ON attrelid = inhrelid
            WHERE inhrelid = leaf AND (NOT i.xmin = t.xmin OR a.xmin = i.xmin AND a.cmin = i.cmin)
        ), c.relfilenode,
        CASE WHEN root <> leaf THEN (
            SELECT sum(attnum * (atttypid::int8 + atttypmod))::int8 FROM pg_attribute
            WHERE attrelid = root AND attnum > 0
        ) END
    FROM tree JOIN pg_class c ON c.oid = leaf JOIN pg_type t ON t.oid = reltype LEFT JOIN LATERAL (
        SELECT r.* FROM (SELECT root UNION ALL SELECT pg_partition_ancestors(root)::oid) AS above(id), LATERAL (
            SELECT oid, xmin FROM pg_publication_rel
            WHERE prrelid = id AND prpubid = (SELECT oid FROM pg_publication WHERE pubname = %s) LIMIT 1
        ) AS r ORDER BY 1 LIMIT 1
    ) AS entry ON true
    WHERE tree.relkind = 'r'
"""
"""A table's row type has the transaction that created the table. ATTACH changes the columns in its own command."""
_NEWEST: Final = "SELECT max(oid) FROM pg_class WHERE relkind = 'r' AND relpersistence <> 't'"
_IS_EMPTY: Final = """
    SELECT pg_relation_size(%s::oid) = 0
    WHERE NOT EXISTS (SELECT FROM pg_locks WHERE relation = %s::oid AND mode = 'AccessExclusiveLock')
"""
"""It gives no row rather than wait for a lock."""
_CURE: Final = "To send these, run `barnabas connector snapshot NAME TABLE...`"
_LOST_PARTITION: Final = Cause("a partition was dropped, detached, truncated or rewritten", Need.REMOVAL)

_log: Final = get_logger(__name__)


class _Leaf(NamedTuple):
    """A table or a partition that holds rows, as one poll of the catalog has found it."""

    root: int
    """The table under whose name its changes come."""
    oid: int
    schema: str
    name: str
    entry: int | None
    """The OID of its row in `pg_publication_rel`, or of an ancestor's. None if the publication names neither."""
    joined_later: bool
    """Whether it was added or attached after its creation."""
    file: int
    """Its `relfilenode`, which changes when it is truncated or rewritten."""
    types: int | None
    """For a partition: it changes with the types of the root's columns."""

    @property
    def table(self) -> str:
        return f"{self.schema}.{self.name}"

    @property
    def checksum(self) -> str:
        return f"{zlib.crc32(repr((self.oid, self.schema, self.name, self.entry)).encode()):x}"


class Seen(NamedTuple):
    newest: int
    """The highest OID of any table."""
    leaves: Sequence[_Leaf]


class Coverage:
    def __init__(self, envelopes: Envelopes[PostgresSettings]) -> None:
        settings = envelopes.settings
        self._settings: Final = settings
        self._history: Final = envelopes.history
        self._ledger: Final = envelopes.ledger
        self._partition: Final = {"server": settings.topic_prefix, PRIVATE: "covered tables"}
        lists = settings.schema_include_list, settings.schema_exclude_list
        chosen = *lists, settings.table_include_list, settings.table_exclude_list, settings.publication_name
        self._filters: Final = zlib.crc32(repr(chosen).encode())
        self._names: Final[dict[int, str]] = {}
        """The last name of each table that the stream has shown."""

    def maybe_begin(self, connection: Connection) -> None:
        """For an offset from Debezium or an earlier release, which comes without the checksums."""
        if self._history.stored.get(self._partition) is not None:
            return
        self.compare(connection, seen := self.poll(connection), None)
        filled = (it for it in seen.leaves if connection.query(_IS_EMPTY, it.oid, it.oid) != [(True,)])
        if self._settings.takes_snapshots and (tables := sorted({it.table for it in filled})):
            _log.warning(
                "the offset does not say which tables have had a snapshot. If one joined after the connector's first "
                f"start, its topic lacks its older rows. {_CURE}",
                tables=tables,
            )

    def meet(self, oid: int, table: str) -> None:
        """The events under another name are in another topic, even if the table had that name for a moment."""
        if self._names.get(oid, table) != table:
            self._ledger.add_cause(table, JOINED)
        self._names[oid] = table

    def poll(self, connection: Connection) -> Seen:
        name = self._settings.publication_name
        [(newest,)] = connection.query(_NEWEST)
        leaves = map(_Leaf._make, connection.query(_LEAVES, name, name))
        return Seen(newest, [leaf for leaf in leaves if self._settings.includes_table(leaf.schema, leaf.name)])

    def compare(self, connection: Connection, seen: Seen, read: Collection[int] | None = ()) -> None:
        """The stream has passed that poll. The first snapshot will `read` these tables; None stands for all."""
        checksums = self._compare(connection, seen.leaves, read)
        self._keep({"checksums": " ".join(sorted(checksums)), "newest": seen.newest, "filters": self._filters})

    def compare_one(self, connection: Connection, oid: int) -> None:
        """Before a table's snapshot, so that no later poll finds a cause which that snapshot has dealt with."""
        stored = self._history.stored.get(self._partition) or {}
        checksums = self._compare(connection, [leaf for leaf in self.poll(connection).leaves if leaf.root == oid], ())
        self._keep({**stored, "checksums": " ".join(sorted(checksums.union(stored.get("checksums", "").split())))})

    def _compare(self, connection: Connection, leaves: Sequence[_Leaf], read: Collection[int] | None) -> set[str]:
        stored = self._history.stored.get(self._partition) or {}
        known, partitions = set(stored.get("checksums", "").split()), defaultdict[str, list[_Leaf]](list)
        for leaf in leaves:
            if leaf.root != leaf.oid:
                partitions[leaf.table].append(leaf)
            if leaf.root in self._names:
                self.meet(leaf.root, leaf.table)
            if read is None or leaf.root in read or leaf.checksum in known:
                continue
            is_new = stored.get("filters") == self._filters and leaf.oid > stored["newest"] and not leaf.joined_later
            if is_new and leaf.file == leaf.oid:  # SET LOGGED brings rows without events, and a new file
                continue
            is_empty = connection.query(_IS_EMPTY, leaf.oid, leaf.oid) == [(True,)]
            if not is_empty or leaf.root == leaf.oid:
                self._ledger.add_cause(leaf.table, JOINED._replace(adds_rows=not is_empty))
        for table, parts in partitions.items():
            self._compare_partitions(table, parts)
        return {leaf.checksum for leaf in leaves}

    def _compare_partitions(self, table: str, leaves: Sequence[_Leaf]) -> None:
        """A new type rewrites them all, and the table's definition tells whether that has changed values."""
        partition = {**self._partition, PRIVATE: f"partitions of {table}"}
        files, types = {str(leaf.oid): leaf.file for leaf in leaves}, leaves[0].types
        offset, old = {"files": json.dumps(files, sort_keys=True), "types": types}, self._history.stored.get(partition)
        if offset == old:
            return
        for oid, file in json.loads(old["files"]).items() if old else ():
            if oid not in files or (old and files[oid] != file and types == old["types"]):
                self._ledger.add_cause(table, _LOST_PARTITION)
        self._history.store(partition, offset)

    def _keep(self, offset: Json) -> None:
        if offset != self._history.stored.get(self._partition):
            self._history.store(self._partition, offset)
