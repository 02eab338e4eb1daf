"""Rows as other programs read them: the databases' drivers, Arrow and fastavro."""

import contextlib
import sqlite3
from fractions import Fraction
from unittest import mock

import fastavro
import pyarrow as pa
from psycopg.rows import dict_row
from psycopg.types import TypeInfo
from psycopg.types.string import TextLoader

from tests.support.connect.copies.meanings import DAY, SECOND, Micros

_AS_TEXT = "date time timetz timestamp timestamptz interval json jsonb uuid inet cidr"
_AS_TEXT += " int4range numrange daterange tstzrange int4multirange"
_UNITS = {"s": SECOND, "ms": 1000, "us": 1, "ns": Fraction(1, 1000)}
_AVRO_UNITS = {"int-date": DAY, "int-time-millis": 1000, "long-time-micros": 1} | {
    f"long-{local}timestamp-{name}": _UNITS[unit]
    for local in ("", "local-")
    for name, unit in (("millis", "ms"), ("micros", "us"), ("nanos", "ns"))
}


class _Session:
    def __init__(self, database):
        self.database, self.connection = database, database.connect()
        self.login = {"connection.url": database.jdbc_url, "connection.user": database.user}
        self.login["connection.password"] = database.password

    def close(self):
        self.connection.close()

    def run(self, *statements):
        with self.connection.cursor() as cursor:
            for statement in ("BEGIN", *statements, "COMMIT"):
                cursor.execute(statement)


class Postgres(_Session):
    def __init__(self, database):
        super().__init__(database)
        self.run("SET timezone = 'UTC'", "SET intervalstyle = iso_8601")
        self.connection.prepare_threshold = None
        TypeInfo.fetch(self.connection, "mood").register(self.connection)
        for name in _AS_TEXT.split():
            self.connection.adapters.register_loader(name, TextLoader)

    def rows(self, table):
        if self.connection.execute("SELECT to_regclass(%s)", [table]).fetchone() == (None,):
            return []
        return self.connection.cursor(row_factory=dict_row).execute(f"SELECT * FROM {table}").fetchall()


class Mariadb(_Session):
    def __init__(self, database):
        super().__init__(database)
        self.run("SET time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES,NO_BACKSLASH_ESCAPES'")

    def rows(self, table):
        casts = dict.fromkeys(("date", "time", "datetime", "timestamp"), "CHAR") | {
            "float": "DOUBLE",
            "bit": "UNSIGNED",
        }
        query = "SELECT column_name, data_type FROM information_schema.columns WHERE table_schema=%s AND table_name=%s"
        with self.connection.cursor() as cursor:
            cursor.execute(query, [self.database.name, table])
            cells = {name: f"CAST({name} AS {casts[type]})" if type in casts else name for name, type in cursor}
            if not cells:
                return []
            cursor.execute(f"SELECT {', '.join(cells.values())} FROM {table}")
            return [dict(zip(cells, row, strict=True)) for row in cursor]


def sqlite_rows(path, table):
    with contextlib.closing(sqlite3.connect(path, timeout=60)) as connection:
        connection.row_factory = sqlite3.Row
        exists = connection.execute(f"PRAGMA table_info({table})").fetchall()
        return [dict(row) for row in connection.execute(f"SELECT * FROM {table}")] if exists else []


def arrow_rows(table):
    columns = [map(_arrow_cell, column) for column in table.columns]
    return [dict(zip(table.column_names, row, strict=True)) for row in zip(*columns, strict=True)]


def _arrow_cell(cell):
    if not cell.is_valid:
        return None
    if pa.types.is_list(cell.type) or pa.types.is_large_list(cell.type):
        return [_arrow_cell(each) for each in cell.values]
    if pa.types.is_temporal(cell.type):
        return Micros(cell.value * (DAY if pa.types.is_date32(cell.type) else _UNITS[cell.type.unit]))
    return cell.as_py()


def avro_rows(path):
    times = {name: lambda count, *_, unit=unit: Micros(count * unit) for name, unit in _AVRO_UNITS.items()}
    with mock.patch.dict(fastavro.read.LOGICAL_READERS, times), path.open("rb") as file:
        return list(fastavro.reader(file))
