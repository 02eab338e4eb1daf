"""Notices tables that join the capture with rows that no event has told of.

A table is covered if a snapshot has read it, or if it was captured while it was still empty. A private offset has a
checksum of each covered table's name and its entry in the publication. Each partition counts on its own.
"""

from __future__ import annotations

import time
import zlib
from collections.abc import Collection
from typing import Final, NamedTuple

from barnabas.connect.api import PRIVATE
from barnabas.connect.connectors.capture.history import ColumnHistory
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
        OR EXISTS (SELECT FROM pg_inherits i WHERE inhrelid = leaf AND NOT i.xmin = t.xmin)
    FROM tree JOIN pg_class c ON c.oid = leaf JOIN pg_type t ON t.oid = reltype LEFT JOIN LATERAL (
        SELECT r.* FROM (SELECT root UNION ALL SELECT pg_partition_ancestors(root)::oid) AS above(id), LATERAL (
            SELECT oid, xmin FROM pg_publication_rel
            WHERE prrelid = id AND prpubid = (SELECT oid FROM pg_publication WHERE pubname = %s) LIMIT 1
        ) AS r ORDER BY 1 LIMIT 1
    ) AS entry ON true
    WHERE tree.relkind = 'r'
"""
"""A table's row type has the transaction that created the table."""
_NEWEST: Final = "SELECT max(oid) FROM pg_class WHERE relkind = 'r' AND relpersistence <> 't'"
_IS_EMPTY: Final = """
    SELECT pg_relation_size(%s::oid) = 0
    WHERE NOT EXISTS (SELECT FROM pg_locks WHERE relation = %s::oid AND mode = 'AccessExclusiveLock')
"""
"""It gives no row rather than wait for a lock."""
_CURE: Final = "To send these, run `barnabas connector snapshot NAME TABLE...`"
_LOOK_EVERY_SECONDS: Final = 60.0

_log: Final = get_logger("barnabas.connect.postgres")


class _Leaf(NamedTuple):
    root: int
    """The table under whose name its changes come."""
    oid: int
    schema: str
    name: str
    entry: int | None
    joined_later: bool
    """Whether it was added or attached after its creation."""

    @property
    def checksum(self) -> str:
        return f"{zlib.crc32(repr((self.oid, self.schema, self.name, self.entry)).encode()):x}"


class Coverage:
    def __init__(self, settings: PostgresSettings, history: ColumnHistory) -> None:
        self._settings: Final = settings
        self._history: Final = history
        self._partition: Final = {"server": settings.topic_prefix, PRIVATE: "covered tables"}
        lists = settings.schema_include_list, settings.schema_exclude_list
        chosen = *lists, settings.table_include_list, settings.table_exclude_list, settings.publication_name
        self._filters: Final = zlib.crc32(repr(chosen).encode())
        self._named: Final[set[str]] = set()
        self._due = 0.0

    def maybe_begin(self, connection: Connection) -> None:
        """For an offset from Debezium or an earlier release, which comes without the checksums."""
        if self._history.stored.get(self._partition) is not None:
            return
        self.look(connection, None)
        filled = (it for it in self._leaves(connection) if connection.query(_IS_EMPTY, it.oid, it.oid) != [(True,)])
        if self._settings.takes_snapshots and (tables := sorted({f"{it.schema}.{it.name}" for it in filled})):
            _log.warning(
                "the offset does not say which tables have had a snapshot. If one joined after the connector's first "
                f"start, its topic lacks its older rows. {_CURE}",
                tables=tables,
            )

    def maybe_look(self, connection: Connection) -> None:
        if time.monotonic() >= self._due:
            self.look(connection, ())

    def look(self, connection: Connection, read: Collection[int] | None) -> None:
        """A snapshot will `read` these tables. With None, all count as covered."""
        settings, stored = self._settings, self._history.stored.get(self._partition) or {}
        [(newest,)] = connection.query(_NEWEST)
        known, covered, lacking = set(stored.get("checksums", "").split()), set[str](), set[str]()
        for leaf in self._leaves(connection):
            is_new = stored.get("filters") == self._filters and leaf.oid > stored["newest"] and not leaf.joined_later
            is_covered = read is None or leaf.root in read or is_new or leaf.checksum in known
            is_empty = [] if is_covered else connection.query(_IS_EMPTY, leaf.oid, leaf.oid)
            if is_covered or is_empty == [(True,)]:
                covered.add(leaf.checksum)
            elif is_empty == [(False,)]:
                lacking.add(f"{leaf.schema}.{leaf.name}")
        if (offset := {"checksums": " ".join(sorted(covered)), "newest": newest, "filters": self._filters}) != stored:
            self._history.note(self._partition, offset)
        if lacking - self._named and settings.takes_snapshots:
            _log.warning(
                f"tables have joined the capture, and their topics may lack their older rows. {_CURE}",
                tables=sorted(lacking - self._named),
            )
            self._named.update(lacking)
        self._due = time.monotonic() + _LOOK_EVERY_SECONDS

    def _leaves(self, connection: Connection) -> list[_Leaf]:
        name = self._settings.publication_name
        leaves = map(_Leaf._make, connection.query(_LEAVES, name, name))
        return [leaf for leaf in leaves if self._settings.includes_table(leaf.schema, leaf.name)]
