"""Tells a share group when the connection of a member's heartbeats has closed.

The member's records are released at once, but only a member with the same partition can take them. A partition with one
reader would otherwise wait for that reader's whole session.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final, TypeAlias

if TYPE_CHECKING:
    from barnabas.server.requests.connection import Connection

_Member: TypeAlias = tuple[str, str]
"""The ids of a group and a member."""
_MAX_ON_CONNECTION: Final = 1000
"""Members that time out stay here, so the oldest are dropped. If one still lives, its next heartbeat adds it again."""


class ShareConnections:
    """`gone` gets the group and the member when the connection of its last heartbeat closes."""

    def __init__(self, gone: Callable[[str, str], None]) -> None:
        self._gone: Final = gone
        self._last: Final[dict[_Member, Connection]] = {}
        self._members: Final[dict[Connection, dict[_Member, None]]] = {}

    def heard(self, group_id: str, member_id: str, connection: Connection) -> None:
        """The group has accepted a heartbeat from this connection."""
        member = group_id, member_id
        if self._last.get(member) is connection:
            return
        self.left(group_id, member_id)
        self._last[member] = connection
        is_new = connection not in self._members
        members = self._members.setdefault(connection, {})
        members[member] = None
        if len(members) > _MAX_ON_CONNECTION:
            self.left(*next(iter(members)))
        if is_new:
            connection.on_close(self._closed)

    def left(self, group_id: str, member_id: str) -> None:
        """The member has left its group."""
        if (connection := self._last.pop((group_id, member_id), None)) is not None:
            del self._members[connection][group_id, member_id]

    def _closed(self, connection: Connection) -> None:
        for member in sorted(self._members.pop(connection)):
            del self._last[member]
            self._gone(*member)
