"""Warns of changes that the connector cannot see, and of tables that a snapshot cannot read exactly."""

from __future__ import annotations

from typing import Final

from barnabas.connect.connectors.capture.settings import matches
from barnabas.connect.connectors.mysql.server import Server
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)


def warn_of_tables(server: Server) -> None:
    tables = server.catalog.tables()
    _log.warning("the connector cannot see writes with sql_log_bin=0, and a snapshot lacks tables without SELECT")
    if not tables:
        _log.warning("the settings include no table that the user may read")
    settings = server.connection.settings
    for patterns, parts in ((settings.database_include_list, 1), (settings.table_include_list, 2)):
        for pattern in patterns:
            if not any(matches([pattern], ".".join(table[:parts])) for table in tables):
                _log.warning("a pattern includes no table that the user may read", pattern=pattern)
    for table, engine in tables.items():
        if engine.lower() not in ("innodb", "rocksdb"):
            _log.warning(
                "a table has no transactions, so a row that changes during a snapshot may come twice",
                table=".".join(table),
            )
