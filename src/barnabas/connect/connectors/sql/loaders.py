"""Reads those dates and times of PostgreSQL that Python lacks. The driver would fail the whole query for one."""

from __future__ import annotations

from typing import Any, Final

import psycopg
from psycopg.abc import AdaptContext, Buffer
from psycopg.adapt import Loader


class _Lenient(Loader):
    """Such a value stays text."""

    def __init__(self, oid: int, context: AdaptContext | None = None) -> None:
        super().__init__(oid, context)
        usual = psycopg.adapters.get_loader(oid, self.format)
        assert usual is not None
        self._usual: Final = usual(oid, context)

    def load(self, data: Buffer) -> Any:
        try:
            return self._usual.load(data)
        except psycopg.DataError:
            return bytes(data).decode()


def read_all_times(connection: psycopg.Connection[Any]) -> None:
    for name in ("date", "time", "timestamp", "timestamptz"):
        connection.adapters.register_loader(name, _Lenient)
