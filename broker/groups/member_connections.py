"""Tells a test fixture whether a consumer is still running.

The group's description cannot tell: a member that was killed or garbage collected is listed until its session expires.
A running member has an open connection on which it joined or sent heartbeats, and has not left the group.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from barnabas.protocol.api_keys import ApiKey

if TYPE_CHECKING:
    from barnabas.server.requests.connection import Connection
    from barnabas.server.requests.dispatch import Api, ApiTable, Request

_WITH_EPOCHS: Final = (ApiKey.CONSUMER_GROUP_HEARTBEAT, ApiKey.SHARE_GROUP_HEARTBEAT, ApiKey.STREAMS_GROUP_HEARTBEAT)
_OF_MEMBERS: Final = (ApiKey.JOIN_GROUP, ApiKey.HEARTBEAT, ApiKey.LEAVE_GROUP, *_WITH_EPOCHS)


class MemberConnections:
    def __init__(self) -> None:
        self._groups: Final[dict[Connection, set[str]]] = {}

    def watch(self, table: ApiTable) -> None:
        """See the requests of members from now on."""
        for api in list(table.apis):
            if api.key in _OF_MEMBERS:
                table.exchange(replace(api, handler=partial(self._handle, api), is_async=False))

    @property
    def groups(self) -> list[str]:
        """The groups that have a running member."""
        return sorted({group for groups in self._groups.values() for group in groups})

    def _handle(self, api: Api, request: Request) -> None:
        connection, body = request.connection, request.body
        is_new = connection not in self._groups
        groups = self._groups.setdefault(connection, set())
        if api.key is ApiKey.LEAVE_GROUP or (api.key in _WITH_EPOCHS and body.member_epoch < 0):
            groups.discard(body.group_id)
        else:
            groups.add(body.group_id)
        if is_new:
            connection.on_close(self._forget)
        request.give_to(api)

    def _forget(self, connection: Connection) -> None:
        del self._groups[connection]
