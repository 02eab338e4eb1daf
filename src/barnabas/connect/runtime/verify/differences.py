"""Matches rows by their keys, in a temporary file of SQLite's. So neither side has to sort, and memory stays flat.

The file has keys and checksums, but no other values.
"""

from __future__ import annotations

import json
import sqlite3
from array import array
from ast import literal_eval
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from barnabas.connect.api.comparison import Cells, TargetTable

_SIZE: Final = 8
_TABLES: Final = """
    PRAGMA cache_size = -8000;
    CREATE TABLE stored (key TEXT PRIMARY KEY, sums BLOB, is_repeated INTEGER DEFAULT 0) WITHOUT ROWID;
    CREATE TABLE found (target TEXT, key TEXT, kind TEXT, columns TEXT, UNIQUE (target, key) ON CONFLICT REPLACE);
"""
_STORE: Final = "INSERT INTO stored (key, sums) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET is_repeated = 1"
_TAKE: Final = "INSERT INTO stored (key) VALUES (?) ON CONFLICT (key) DO UPDATE SET sums = NULL"
_KEYS_A_QUERY: Final = 500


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
        pairs = ((_key(self._table, row), _sums(map(row.__getitem__, self._starts))) for row in rows)
        self._database.executemany(_STORE, pairs)

    def match(self, rows: Iterable[Cells], skipped: Collection[str]) -> list[list[str]]:
        """Returns the keys of those that differ."""
        keys, keyed = [], [(_key(self._table, row), row) for row in rows]
        stored = self._sums_of([key for key, _ in keyed])
        self._database.executemany(_TAKE, ((key,) for key, _ in keyed))
        for key, row in keyed:
            if key not in stored:
                self._record(key, "missing")
            elif (sums := stored[key]) is None:
                self._record(key, "ambiguous")
            elif columns := self._differing(row, sums, skipped):
                self._record(key, "different", columns)
            else:
                stored[key] = None
                continue
            stored[key] = None
            keys.append(literal_eval(key))
        return keys

    def match_if_equal(self, rows: Sequence[Cells], skipped: Collection[str]) -> bool:
        """Like `match`, if no row differs. Otherwise it does nothing, and returns False."""
        keys = [_key(self._table, row) for row in rows]
        stored = self._sums_of(keys)
        for key, row in zip(keys, rows, strict=True):
            if (sums := stored.pop(key, None)) is None or self._differing(row, sums, skipped):
                return False
        self._database.executemany(_TAKE, zip(keys))
        return True

    def _sums_of(self, keys: Sequence[str]) -> dict[str, bytes | None]:
        """The checksums of those that are known. A key that was taken before has None."""
        stored: dict[str, bytes | None] = {}
        for at in range(0, len(keys), _KEYS_A_QUERY):
            some = keys[at : at + _KEYS_A_QUERY]
            stored.update(self._run(f"SELECT key, sums FROM stored WHERE key IN ({','.join('?' * len(some))})", some))
        return stored

    def _differing(self, row: Cells, sums: bytes, skipped: Collection[str]) -> list[str]:
        if row.keys() <= self._starts.keys() and _sums(map(row.get, self._starts)) == sums:
            return []
        return [it for it in row if it not in skipped and _sums([row[it]]) != self._sum_in(sums, it)]

    def end(self) -> None:
        extra = "SELECT ?, key, 'extra', '[]' FROM stored WHERE sums IS NOT NULL OR is_repeated"
        self._run(f"INSERT OR IGNORE INTO found {extra}", [self._target])

    def excuse(self, target: str, table: TargetTable, rows: Iterable[Cells]) -> None:
        """These rows are on their way to the target table."""
        keys = ((target, _key(table, row)) for row in rows)
        self._database.executemany("UPDATE found SET kind = 'in flight' WHERE target = ? AND key = ?", keys)

    def counts(self, target: str) -> Counter[str]:
        return Counter(dict(self._run("SELECT kind, count(*) FROM found WHERE target = ? GROUP BY kind", [target])))

    def first(self, target: str, kind: str, most: int) -> list[tuple[list[str], list[str]]]:
        """Keys, each with the columns that differ."""
        query = "SELECT key, columns FROM found WHERE target = ? AND kind = ? ORDER BY rowid LIMIT ?"
        return [(literal_eval(key), json.loads(columns)) for key, columns in self._run(query, [target, kind, most])]

    def _record(self, key: str, kind: str, columns: Sequence[str] = ()) -> None:
        self._run("INSERT INTO found VALUES (?, ?, ?, ?)", [self._target, key, kind, json.dumps(columns)])

    def _sum_in(self, sums: bytes, column: str) -> bytes:
        return _sums([None]) if (at := self._starts.get(column)) is None else sums[at : at + _SIZE]


def _key(table: TargetTable, row: Cells) -> str:
    return repr([it.hex() if isinstance(it, bytes) else str(it) for it in map(row.get, table.key)])


def _sums(values: Iterable[object]) -> bytes:
    """Python's hash of a text is SipHash. It differs between processes, but the file never leaves this one."""
    return array("q", map(hash, map(repr, values))).tobytes()
