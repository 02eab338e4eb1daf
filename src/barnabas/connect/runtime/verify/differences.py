"""Matches rows by their keys, in a temporary file of SQLite's. So neither side has to sort, and memory stays flat.

The file has keys and checksums, but no other values.
"""

from __future__ import annotations

import json
import sqlite3
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from hashlib import blake2b
from typing import Final

from barnabas.connect.api.comparison import Cells, TargetTable

_SIZE: Final = 8
_TABLES: Final = """
    PRAGMA cache_size = -8000;
    CREATE TABLE stored (key TEXT PRIMARY KEY, sums BLOB, is_matched INTEGER DEFAULT 0) WITHOUT ROWID;
    CREATE TABLE found (target TEXT, key TEXT, kind TEXT, columns TEXT, UNIQUE (target, key) ON CONFLICT REPLACE);
"""


class Differences:
    """One table at a time: `begin`, `store` all of the target table's rows, `match` all of the source's, and `end`."""

    def __init__(self) -> None:
        self._database: Final = sqlite3.connect("", check_same_thread=False)
        self._database.executescript(_TABLES)
        self._run: Final = self._database.execute

    def close(self) -> None:
        self._database.close()

    def begin(self, target: str, table: TargetTable) -> None:
        self._run("DELETE FROM stored")
        self._target, self._table = target, table
        self._starts = {name: at * _SIZE for at, name in enumerate(table.columns)}

    def store(self, rows: Iterable[Cells]) -> None:
        for row in rows:
            key, sums = _key(self._table, row), b"".join(_sum(row[name]) for name in self._starts)
            if not self._run("INSERT OR IGNORE INTO stored (key, sums) VALUES (?, ?)", [key, sums]).rowcount:
                self._record(key, "extra")

    def match(self, rows: Iterable[Cells], skipped: Collection[str]) -> list[list[str]]:
        """Returns the keys of those that differ."""
        keys = []
        for row in rows:
            key = _key(self._table, row)
            found = self._run("SELECT sums, is_matched FROM stored WHERE key = ?", [key]).fetchone()
            self._run("REPLACE INTO stored VALUES (?, NULL, 1)", [key])
            if found is None or found[1]:
                self._record(key, "missing" if found is None else "ambiguous")
            elif columns := [it for it in row if it not in skipped and _sum(row[it]) != self._sum_in(found[0], it)]:
                self._record(key, "different", columns)
            else:
                continue
            keys.append(json.loads(key))
        return keys

    def end(self) -> None:
        self._run("INSERT INTO found SELECT ?, key, 'extra', '[]' FROM stored WHERE NOT is_matched", [self._target])

    def excuse(self, target: str, table: TargetTable, rows: Iterable[Cells]) -> None:
        """These rows are on their way to the target table."""
        keys = ((target, _key(table, row)) for row in rows)
        self._database.executemany("UPDATE found SET kind = 'in flight' WHERE target = ? AND key = ?", keys)

    def counts(self, target: str) -> Counter[str]:
        return Counter(dict(self._run("SELECT kind, count(*) FROM found WHERE target = ? GROUP BY kind", [target])))

    def first(self, target: str, kind: str, most: int) -> list[tuple[list[str], list[str]]]:
        """Keys, each with the columns that differ."""
        query = "SELECT key, columns FROM found WHERE target = ? AND kind = ? ORDER BY rowid LIMIT ?"
        return [(json.loads(key), json.loads(columns)) for key, columns in self._run(query, [target, kind, most])]

    def _record(self, key: str, kind: str, columns: Sequence[str] = ()) -> None:
        self._run("INSERT INTO found VALUES (?, ?, ?, ?)", [self._target, key, kind, json.dumps(columns)])

    def _sum_in(self, sums: bytes, column: str) -> bytes:
        return _sum(None) if (at := self._starts.get(column)) is None else sums[at : at + _SIZE]


def _key(table: TargetTable, row: Cells) -> str:
    return json.dumps([it.hex() if isinstance(it, bytes) else str(it) for it in map(row.get, table.key)])


def _sum(value: object) -> bytes:
    return blake2b(repr(value).encode(), digest_size=_SIZE).digest()
