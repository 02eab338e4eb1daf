"""The CSV files of a query as DuckDB's tables.

DuckDB's own reader guesses: 3/4/2026 is in April, and the country NO is false. Here the file source's reader splits the
cells, and a column gets a type only if each cell has one meaning.
"""

from __future__ import annotations

import glob
import gzip
import os
import re
from collections.abc import Collection, Iterator
from itertools import islice
from pathlib import PurePath
from typing import Any, Final, NamedTuple

import duckdb
import pyarrow as pa

from barnabas.connect.connectors.file.formats import NOTHING
from barnabas.connect.connectors.file.tables import Table
from barnabas.connect.data import DataError
from barnabas.frames.arrays import MAX_DIGITS
from barnabas.frames.errors import QueryError
from barnabas.frames.names import quoted
from barnabas.frames.text_columns import View
from barnabas.schemas.json.inference import Path

_NAME: Final = re.compile(r"""(['"]?)((?:(?<=['"])[^'"]+|[\w.]+)\.[ct]sv(?:\.gz)?)\1(?![\w.])""", re.IGNORECASE)
_DESCRIBES: Final = re.compile(r"\b(describe|summarize|show|table)\s+$", re.IGNORECASE)
_ADVICE: Final = re.compile(r" in the file's encoding.*|: quote cells .*")
_LINES: Final = 20_000
_WHOLE: Final = r"-?(0|[1-9]\d*)"
_DAY: Final = r"\d{4}-\d\d-\d\d"
_MOMENT: Final = _DAY + r"[T ]\d\d:\d\d(:\d\d(\.\d{1,6})?)?"
_SPELLINGS: Final = {
    "BIGINT": _WHOLE,
    "BOOLEAN": "(?i)true|false",
    "DATE": _DAY,
    "TIME": r"\d\d:\d\d:\d\d(\.\d{1,6})?",
    "TIMESTAMP": _MOMENT,
    "TIMESTAMPTZ": _MOMENT + r"(Z|[+-]\d\d(:?\d\d)?)",
}
_WITH_EXPONENT: Final = r"-?\d(\.\d+)?[eE][+-]\d{1,3}"
_MONTH: Final = "(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*"
_NUMBER_OR_TIME: Final = rf"(?i)[-+$€£(]{{0,2}} ?({_MONTH} |[.,])?\d([\d.,'/: -]|{_MONTH})*([%$€£)]|[ap]m|eur|usd|gbp)?"
_NO_VALUE: Final = r"(?i)n/?a|null|none|nan|\\n|-"
_MAX_PLACES: Final = 9
_DIGITS_OF_FLOATS: Final = 17
"""With more places than money has, these are a program's floats. As decimals, their products would overflow."""


class Mention(NamedTuple):
    start: int
    end: int
    name: str
    paths: list[str]


def mentions(connection: duckdb.DuckDBPyConnection, text: str, topics: Collection[str]) -> Iterator[Mention]:
    """The places at which a query has local CSV files for a table. A name may be a pattern."""
    for found in _NAME.finditer(text):
        before, after = text[: found.start()], text[found.end() :]
        paths = sorted(glob.glob(os.path.expanduser(found[2]), recursive=True)) or [found[2]]
        if (found[1] == '"' and found[2] in topics) or not os.path.isfile(paths[0]):
            continue
        # LATERAL parses only where a table stands, and a stray bracket only in a comment or a string.
        is_table = _parses(connection, f"{before} LATERAL (SELECT 1) {after}") or _DESCRIBES.search(before)
        if is_table and not _parses(connection, f"{before} ) {after}"):
            yield Mention(*found.span(), found[2], paths)


def _parses(connection: duckdb.DuckDBPyConnection, text: str) -> bool:
    try:
        connection.extract_statements(text)
    except duckdb.ParserException:
        return False
    return True


def loaded(connection: duckdb.DuckDBPyConnection, schema: str, mention: Mention) -> View:
    """Loads the files into a new `schema`. Raises QueryError."""
    table, delimiters = f'{schema}."cells.csv"', set[str]()
    connection.execute(f"CREATE SCHEMA {schema}")
    for path in mention.paths:
        for delimiter, cells in _batches(path):
            connection.register(schema, cells)
            into = f"INSERT INTO {table} BY NAME" if delimiters else f"CREATE TABLE {table} AS"
            connection.execute(f"{into} FROM {schema}")
            delimiters.add(delimiter)
    connection.unregister(schema)
    names, values, doubts = connection.sql(f"FROM {table}").columns, [], dict[Path, str]()
    for name in names:
        column = _Column(connection, table, name)
        typed = column.typed("." if "," in delimiters else ".,")
        values.append(f"{typed or quoted(name)} AS {quoted(name)}")
        if typed is None and (example := column.doubtful_cell()):
            doubts[name,] = (
                f"The column {name} of {mention.name} has {example!r:.60}, so it is text. "
                f"Convert it, as in CAST(replace({quoted(name)}, ',', '') AS DOUBLE), or with strptime."
            )
    alias = quoted(PurePath(mention.name).name.split(".")[0] or "file")
    select = f"SELECT {', '.join(values)} FROM {table}"
    return View(f"{schema}.{alias}", select, pa.schema(dict.fromkeys(names, pa.string())), doubts)


class _Column:
    """In its queries, `cells` has the cells that are not empty, and `it` is one of them."""

    def __init__(self, connection: duckdb.DuckDBPyConnection, table: str, name: str) -> None:
        self._connection: Final = connection
        self._cell: Final = f"nullif(trim({quoted(name)}), '')"
        self._cells: Final = f"FROM (SELECT {self._cell} AS it FROM {table}) WHERE it IS NOT NULL"

    def typed(self, points: str) -> str | None:
        """An expression for its values, if they have a type. Each of the `points` may stand before a fraction."""
        if not self._first("true"):
            return None
        for type, spelling in _SPELLINGS.items():
            if not self._first(f"NOT {_is(spelling)} OR TRY_CAST(it AS {type}) IS NULL"):
                return f"CAST({self._cell} AS {type})"
        found = next(filter(None, (self._type_with(f"[{point}]") for point in points)), None)
        return found and f"CAST(replace({self._cell}, ',', '.') AS {found})"

    def doubtful_cell(self) -> str | None:
        """One that is more than digits, if most cells look like numbers or dates."""
        (share,) = self._row(f"avg({_is(_NUMBER_OR_TIME)}::INT) FROM cells WHERE NOT {_is(_NO_VALUE)}")
        if not share or share < 1 / 2:
            return None
        return self._first(f"NOT {_is(_NUMBER_OR_TIME)}") or self._first(f"NOT {_is('[0-9]+')}")

    def _type_with(self, point: str) -> str | None:
        if self._first(f"NOT {_is(f'{_WHOLE}({point}[0-9]+)?|-?{point}[0-9]+|{_WITH_EXPONENT}')}"):
            return None
        if self._first(_is(_WITH_EXPONENT)):
            return "DOUBLE"
        thousands = rf"-?([1-9]\d{{0,2}}{point}\d{{3}}|\d+)"
        whole, scale, digits, may_be_thousands, may_be_versions = self._row(
            f"""max(length(regexp_extract(it, '^-?([0-9]*)', 1))), max(length(regexp_extract(it, '{point}(.+)', 1))),
            max(length(ltrim(regexp_replace(it, '[^0-9]', '', 'g'), '0'))), bool_and({_is(thousands)}),
            count(DISTINCT fraction) > count(DISTINCT rtrim(fraction, '0'))
            FROM (SELECT it, nullif(regexp_extract(it, '.*{point}0*[1-9].*'), '') AS fraction FROM cells)"""
        )
        if (scale and may_be_thousands) or may_be_versions:  # 1.200, or both 1.1 and 1.10
            return None
        if scale > _MAX_PLACES and digits <= _DIGITS_OF_FLOATS:
            return "DOUBLE"
        return f"DECIMAL({MAX_DIGITS}, {scale})" if whole + scale <= MAX_DIGITS else None

    def _first(self, condition: str) -> str | None:
        return next(iter(self._row(f"it FROM cells WHERE {condition} LIMIT 1")), None)

    def _row(self, select: str) -> tuple[Any, ...]:
        return next(iter(self._connection.execute(f"WITH cells AS ({self._cells}) SELECT {select}").fetchall()), ())


def _is(pattern: str) -> str:
    return "regexp_full_match(it, '{}')".format(pattern.replace("'", "''"))


def _batches(path: str) -> Iterator[tuple[str, pa.Table]]:
    """The file's cells, each batch with their delimiter."""
    opened: Any = gzip.open if path.lower().endswith(".gz") else open
    with opened(path, "rt", encoding="utf-8", errors="surrogateescape", newline="") as file:
        lines = list(islice(file, _LINES))
        table = _table(path, lines)
        schema = pa.schema(dict.fromkeys(table.columns, pa.string()))
        done, lines, is_all = table.preamble, lines[table.preamble :], False
        while not is_all:
            more = list(islice(file, max(_LINES, len(lines))))
            lines, is_all, rows, used = lines + more, not more, [], 0
            for end, row in table.read(lines, is_all=is_all):
                if isinstance(row, DataError):
                    raise _refusal(path, f"line {done + used + 1}: {row}")
                if row is not NOTHING:
                    rows.append(row)
                used = end
            yield table.delimiter, pa.Table.from_pylist(rows, schema)
            done, lines = done + used, lines[used:]


def _table(path: str, head: list[str]) -> Table:
    try:
        table = Table(head)
    except DataError as error:
        raise _refusal(path, str(error)) from None
    if not table.columns:
        raise QueryError(f"{path} is empty")
    if table.doubt:
        raise _refusal(path, re.sub("if this is the header.*", "it is not clear which line is the header", table.doubt))
    return table


def _refusal(path: str, problem: str) -> QueryError:
    """The reader's own advice names the settings of the file source."""
    return QueryError(
        f"{path}, {_ADVICE.sub('', problem)}. Save the file in UTF-8 with a header, or describe it yourself: "
        f"read_csv('{path}', encoding='latin-1', skip=0, header=true, all_varchar=true)"
    )
