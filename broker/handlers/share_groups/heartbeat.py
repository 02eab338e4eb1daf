"""ShareGroupHeartbeat (v1): members of share groups join, stay alive and leave (KIP-932).

A partition is assigned only once it has state. The first member of a group would therefore get nothing until its second
heartbeat, seconds later. Instead, its first response waits a moment for the state.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Final

import trio
from msgspec.structs import replace

from barnabas.broker.groups.share_connections import ShareConnections
from barnabas.broker.handlers.groups.group_requests import caller_of, submit
from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse
from barnabas.replicated.groups.share.heartbeat import JOIN_EPOCH, LEAVE_EPOCH, check_heartbeat
from barnabas.replicated.responses import OnceWaiter, Waiter
from barnabas.server.requests.dispatch import Handler

if TYPE_CHECKING:
    from barnabas.replicated.groups.draft import Draft
    from barnabas.replicated.groups.share.groups import ShareGroups
    from barnabas.server.requests.dispatch import Request

_LONGEST_WAIT_SECONDS: Final = 2.0


def make_handler(parts: BrokerParts) -> Handler:
    return parts.late_requests.tracking(ShareGroupHeartbeatHandler(parts).handle)


class ShareGroupHeartbeatHandler:
    def __init__(self, parts: BrokerParts) -> None:
        self._parts: Final = parts
        self._connections: Final = ShareConnections(self._disconnected)

    def handle(self, request: Request[ShareGroupHeartbeatRequest]) -> None:
        """Respond once the changes from the heartbeat are committed."""
        try:
            check_heartbeat(request.body)
        except WireError as error:
            _fail(request, error)
        else:
            self._beat(request, request.body)

    def _beat(self, request: Request[ShareGroupHeartbeatRequest], body: ShareGroupHeartbeatRequest) -> None:
        caller = caller_of(request)
        waiter = OnceWaiter(partial(self._decided, request, body), partial(_fail, request))

        self._submit(body.group_id, lambda share, draft: share.handle_heartbeat(body, caller, draft), waiter)

    def _disconnected(self, group_id: str, member_id: str) -> None:
        nobody = OnceWaiter(lambda _: None, lambda _: None)  # another coordinator begins the session anew
        self._submit(group_id, lambda share, draft: share.handle_disconnected(group_id, member_id, draft), nobody)

    def _submit(self, group_id: str, decide: Callable[[ShareGroups, Draft], object], waiter: Waiter) -> None:
        submit(
            self._parts.groups,
            group_id,
            lambda machine, now, now_ms: machine.handle_share(decide, waiter, now, now_ms),
            waiter,
        )

    def _decided(
        self,
        request: Request[ShareGroupHeartbeatRequest],
        body: ShareGroupHeartbeatRequest,
        part: tuple[ShareGroupHeartbeatResponse, bool],
    ) -> None:
        response, lacks_state = part
        if body.member_epoch == LEAVE_EPOCH:
            self._connections.left(body.group_id, body.member_id)
        else:
            self._connections.heard(body.group_id, body.member_id, request.connection)
        initialized = self._parts.share_offsets.initialize(body.group_id) if lacks_state else None
        if initialized is None or body.member_epoch != JOIN_EPOCH:
            request.reply(response)
            return
        again = partial(self._beat, request, replace(body, member_epoch=response.member_epoch))
        # The session has run since before the commit, and may be barely longer than a whole interval.
        longest = min(_LONGEST_WAIT_SECONDS, response.heartbeat_interval_ms / 1000 / 2)
        self._parts.spawn(_after, initialized, longest, again)


async def _after(event: trio.Event, longest: float, then: Callable[[], None]) -> None:
    with trio.move_on_after(longest):
        await event.wait()
    then()


def _fail(request: Request[ShareGroupHeartbeatRequest], error: WireError) -> None:
    request.reply(ShareGroupHeartbeatResponse(error_code=error.code, error_message=error.message))
