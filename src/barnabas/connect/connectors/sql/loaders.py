"""Reads those dates and times of PostgreSQL that Python lacks. The driver would fail the whole query for one."""

from __future__ import annotations

from datetime import date
from typing import Any, Final

import psycopg
from psycopg.abc import AdaptContext, Buffer
from psycopg.adapt import Loader

from barnabas.connect.connectors.sql.ends import FIRST_TIMESTAMP, LAST_TIMESTAMP

_DATE: Final = psycopg.adapters.types["date"].oid
_INFINITE_DATES: Final = {"infinity": date.max, "-infinity": date.min}
_INFINITE_TIMESTAMPS: Final = {"infinity": LAST_TIMESTAMP, "-infinity": FIRST_TIMESTAMP}


class _Lenient(Loader):
    """An infinity becomes an end of Python's range. Any other such value stays text, and is an error of its row."""

    def __init__(self, oid: int, context: AdaptContext | None = None) -> None:
        super().__init__(oid, context)
        usual = psycopg.adapters.get_loader(oid, self.format)
        assert usual is not None
        self._usual: Final = usual(oid, context)

    def load(self, data: Buffer) -> Any:
        try:
            return self._usual.load(data)
        except psycopg.DataError:
            text = bytes(data).decode()
            return (_INFINITE_DATES if self.oid == _DATE else _INFINITE_TIMESTAMPS).get(text, text)


def read_all_times(connection: psycopg.Connection[Any]) -> None:
    for name in ("date", "time", "timestamp", "timestamptz"):
        connection.adapters.register_loader(name, _Lenient)
