"""What the server says of its tables and character sets now."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from typing import Final

from barnabas.connect.api import FatalError
from barnabas.connect.connectors.mysql.columns import INTEGERS, Decode, Layout, Stored
from barnabas.connect.connectors.mysql.connection import Connection, literal, quoted
from barnabas.connect.connectors.mysql.settings import SYSTEM_DATABASES
from barnabas.connect.connectors.mysql.statements import STRING, Name, names_in, unquoted
from barnabas.runtime.logging import get_logger

_COLUMNS: Final = """
    SELECT column_name, data_type, column_type, is_nullable, coalesce(collation_name, 'binary'),
        coalesce(character_maximum_length, numeric_precision, 0), coalesce(datetime_precision, numeric_scale, 0),
        concat('=', column_default), extra, generation_expression, column_key
    FROM information_schema.columns WHERE {} ORDER BY ordinal_position
"""
_COLLATION: Final = """
    SELECT {}, maxlen FROM information_schema.{} JOIN information_schema.character_sets USING (character_set_name)
    WHERE id = {}
"""
_UNICODE: Final = {
    **dict.fromkeys(("utf8", "utf8mb3", "utf8mb4", "binary"), "utf-8"),
    "ucs2": "utf-16-be",
    "utf16": "utf-16-be",
    "utf16le": "utf-16-le",
    "utf32": "utf-32-be",
}
_SHAPES: Final = re.compile(r"multi.*|linestring|polygon|geom.*")

_log: Final = get_logger(__name__)


class Catalog:
    def __init__(self, connection: Connection) -> None:
        self.connection: Final = connection
        self.collation: Final = cache(self._collation)
        self.decoder: Final = cache(self._decoder)

    def tables(self) -> Mapping[Name, str]:
        """Those that the settings include, in order, with their engines."""
        query = f"""SELECT table_schema, table_name, engine FROM information_schema.tables
            WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND table_schema NOT IN {SYSTEM_DATABASES}"""
        rows, includes = sorted(self.connection.query(query)), self.connection.settings.includes_table
        return {(database, name): engine for database, name, engine in rows if includes(database, name)}

    def column_names(self) -> dict[Name, list[str]]:
        """Of all tables, whether the settings include them or not."""
        query = f"""SELECT table_schema, table_name, column_name FROM information_schema.columns
            WHERE table_schema NOT IN {SYSTEM_DATABASES} ORDER BY ordinal_position"""
        names = dict[Name, list[str]]()
        for database, table, column in self.connection.query(query):
            names.setdefault((database, table), []).append(column)
        for database, view in self.connection.query(
            "SELECT table_schema, table_name FROM information_schema.tables WHERE table_type = 'VIEW'"
        ):
            names.pop((database, view), None)
        return names

    def layout(self, table: Name) -> Layout | None:
        """None if the table is gone, or the user may not see it."""
        where = f"table_schema = {literal(table[0])} AND table_name = {literal(table[1])}"
        if not (rows := self.connection.query(_COLUMNS.format(where))):
            return None
        if ["SYSTEM VERSIONED"] in self.connection.query(
            f"SELECT table_type FROM information_schema.tables WHERE {where}"
        ):
            raise FatalError(f"{'.'.join(table)} is system-versioned, so its deletes look like updates; exclude it")
        # Without a primary key, the server takes the first unique one that has no nulls.
        primary, indexes = {row[0] for row in rows if row[-1] == "PRI"}, dict[str, list[str]]()
        for index, column in self.connection.query(
            f"""SELECT index_name, column_name FROM information_schema.statistics
            WHERE {where} AND NOT non_unique ORDER BY index_name <> 'PRIMARY', seq_in_index"""
        ):
            indexes.setdefault(index, []).append(column)
        key = next((tuple(columns) for columns in indexes.values() if set(columns) == primary), ())
        return Layout(*table, tuple(self._column(row) for row in rows), key)

    def size(self, table: Name) -> int:
        """An estimate of its rows."""
        where = f"table_schema = {literal(table[0])} AND table_name = {literal(table[1])}"
        query = f"SELECT coalesce(sum(table_rows), 0) FROM information_schema.tables WHERE {where}"
        return int(self.connection.query(query)[0][0])

    def ddl(self, table: Name) -> str:
        return self.connection.query(f"SHOW CREATE TABLE {quoted(*table)}")[0][1]

    def _column(self, row: list[str]) -> Stored:
        name, kind, declared, nullable, collation, length, scale, default, extra, expression, _ = row
        kind = "geometry" if _SHAPES.fullmatch(kind) else kind[-4:] if kind.endswith(("text", "blob")) else kind
        return Stored(
            name,
            kind,
            is_required=nullable == "NO",
            is_unsigned=kind in INTEGERS and "unsigned" in declared,
            length=int(length) if kind in ("char", "varchar", "binary", "varbinary", "bit", "decimal") else 0,
            scale=int(scale) if kind in ("decimal", "time", "datetime", "timestamp") else 0,
            collation=collation,
            labels=tuple(map(unquoted, re.findall(STRING, declared))),
            default=self._default(default[1:], extra) if default else None,
            is_generated=bool(re.search("(VIRTUAL|STORED) GENERATED", extra)),
            inputs=names_in(expression),
        )

    def _default(self, text: str, extra: str) -> str | None:
        if "?" in text:  # it may stand for a character of four bytes
            return "()"
        if not self.connection.is_mariadb:
            return f"({text})" if "DEFAULT_GENERATED" in extra else f"'{text}"
        if re.fullmatch(STRING, text):
            return f"'{unquoted(text)}"
        return f"'{text}" if re.fullmatch(r"-?\d[\d.e-]*|b'\d+'", text) else None if text == "NULL" else f"({text})"

    def _collation(self, number: int) -> tuple[str, int]:
        query = self.connection.query
        [(name, width)] = query(_COLLATION.format("collation_name", "collations", number)) or query(
            _COLLATION.format("full_collation_name", "collation_character_set_applicability", number)
        )
        return name, int(width)

    def _decoder(self, charset: str) -> Decode:
        """Python's tables differ from the server's in a few characters, so the server converts all but Unicode."""
        if charset in _UNICODE:
            return _unicode_decoder(_UNICODE[charset])

        def converted(*values: bytes) -> list[str]:
            items = (f"CONVERT(CONVERT(x'{each.hex()}' USING {quoted(charset)}) USING utf8mb4)" for each in values)
            return self.connection.query(f"SELECT {', '.join(items)}")[0]

        table = "".join(each or "?" for each in converted(*(bytes([byte]) for byte in range(256))))
        query = f"SELECT maxlen FROM information_schema.character_sets WHERE character_set_name = {literal(charset)}"
        is_narrow, characters = self.connection.query(query) == [["1"]], dict(enumerate(table))
        return lambda data: (
            data.decode("latin-1").translate(characters) if is_narrow or data.isascii() else converted(data)[0]
        )


def _unicode_decoder(encoding: str) -> Decode:
    @cache
    def warn() -> None:
        _log.warning("a string is not valid Unicode, and U+FFFD takes the place of its wrong bytes")

    def decode(data: bytes) -> str:
        try:
            return data.decode(encoding)
        except UnicodeDecodeError:
            warn()
            return data.decode(encoding, "replace")

    return decode
