"""Removes what a stopped connector has made in the server: its slot and its publication."""

from __future__ import annotations

import time
from typing import Final

import psycopg
from psycopg import sql

from barnabas.connect.api import ConnectError
from barnabas.connect.connectors.capture.task import Stopping
from barnabas.connect.connectors.postgres.connection import Connection
from barnabas.connect.connectors.postgres.settings import PostgresSettings
from barnabas.connect.connectors.postgres.slot import drop_slot, find_slot

_SECONDS: Final = 20.0
"""A session that has just ended needs a moment to go. One that stays is another's, and keeps the slot."""


def drop_leftovers(settings: PostgresSettings) -> None:
    name, deadline = settings.slot_name, time.monotonic() + _SECONDS

    def is_late() -> bool:
        return time.monotonic() > deadline

    try:
        with Connection(settings, is_late) as connection:
            if find_slot(connection, name) is not None:  # it refuses the slot of another database
                with Connection(settings, is_late, for_replication=True) as replication:
                    drop_slot(replication, name)
            if settings.publication_name == name:  # under another name, other connectors may read it too
                connection.run(sql.SQL("DROP PUBLICATION IF EXISTS {}").format(sql.Identifier(name)))
    except Stopping:
        raise ConnectError(f"another session uses the slot or the publication {name}") from None
    except psycopg.Error as error:
        raise ConnectError(f"the slot or the publication {name} cannot be dropped: {error}") from None
