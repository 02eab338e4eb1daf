"""The connector's position in the WAL, and its source offset.

The offset has Debezium's fields, so each of the two connectors goes on where the other stopped. Three more fields let a
snapshot resume, and the task adds the server's `timeline` and the `truncations`. Debezium ignores them, and begins an
unfinished snapshot anew.
"""

from __future__ import annotations

import json
from typing import Any, Final

from msgspec import Struct

from barnabas.connect.api import Json

_WITHIN_A_TRANSACTION: Final = ("INSERT", "UPDATE", "DELETE", "TRUNCATE", "MESSAGE")
_NUMBERS: Final = ("lsn", "lsn_proc", "lsn_commit", "txId", "lsn_events_processed", "snapshot_done", "snapshot_table")
_OLD_MARK: Final = {"snapshot_done": "an incremental snapshot is unfinished, and needs Barnabas 0.4"}
"""Releases 0.4 to 0.6 stored it during an incremental snapshot. It says nothing about the position."""


class LastChange(Struct, frozen=True):
    """The last change that was read of an unfinished transaction."""

    xid: int
    lsn: int
    count: int
    """How many changes with this LSN were read."""
    operation: str


class Progress(Struct, frozen=True):
    """An unfinished snapshot. It reads tables in the order of their OIDs, and rows in the order of their keys."""

    done: int = 0
    """All tables up to this OID were read."""
    table: int | None = None
    """The table that was read in part."""
    key: dict[str, str] | None = None
    """The last row that was read of it, as the text of each key column. None if the table has no key."""


class Position(Struct, frozen=True):
    lsn: int
    """All transactions that committed before this point were read. The slot may move here, and no further."""
    change: LastChange | None = None
    """Set while the transaction after `lsn` was read only in part."""
    snapshot: Progress | None = None
    """Set until the first snapshot has ended."""
    is_exact: bool = True
    """Debezium stores no commit before it has seen one. `lsn` is then a lower bound, which the slot may have passed."""

    def to_offset(self) -> Json:
        offset: dict[str, Any] = {"lsn": self.lsn, "lsn_proc": self.lsn, "messageType": "COMMIT"}
        if self.is_exact:
            offset["lsn_commit"] = self.lsn
        if change := self.change:
            offset |= {"lsn": change.lsn, "lsn_proc": change.lsn, "lsn_events_processed": change.count}
            offset |= {"txId": change.xid, "messageType": change.operation}
        if snapshot := self.snapshot:
            offset |= {"snapshot": "INITIAL", "snapshot_completed": False, "snapshot_done": snapshot.done}
            if snapshot.table is not None:
                offset |= {"snapshot_table": snapshot.table, "snapshot_key": json.dumps(snapshot.key)}
        return offset

    @staticmethod
    def from_offset(offset: Json) -> Position:
        """Raises ValueError if the offset makes no sense."""
        offset = {name: value for name, value in offset.items() if (name, value) not in _OLD_MARK.items()}
        for name in (*_NUMBERS, "timeline"):
            if name in offset and not (type(offset[name]) is int and 0 <= offset[name] < 2**63):
                raise ValueError(f"{name} must be a whole number, not {offset[name]!r}")
        if (latest := offset.get("lsn_proc", offset.get("lsn"))) is None:
            raise ValueError("the offset needs an lsn")
        change = None
        if offset.get("messageType") in _WITHIN_A_TRANSACTION and "txId" in offset:
            count = 0 if offset["messageType"] == "MESSAGE" else offset.get("lsn_events_processed", 0)
            change = LastChange(offset["txId"], latest, count, offset["messageType"])
        is_exact = "lsn_commit" in offset or "lsn_proc" not in offset
        return Position(offset.get("lsn_commit", latest), change, _progress(offset), is_exact)


def _progress(offset: Json) -> Progress | None:
    is_finished = offset.get("snapshot_completed") or offset.get("last_snapshot_record")
    if offset.get("snapshot") not in (True, "INITIAL") or is_finished:
        return None
    key = json.loads(str(offset.get("snapshot_key", "null")))
    if key is not None and not (isinstance(key, dict) and all(isinstance(text, str) for text in key.values())):
        raise ValueError("snapshot_key must be a JSON object of strings")
    return Progress(offset.get("snapshot_done", 0), offset.get("snapshot_table"), key)
