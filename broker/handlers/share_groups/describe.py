"""ShareGroupDescribe (v1): share groups with their members and assignments."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from barnabas.broker.handlers.groups.group_requests import describe_each
from barnabas.broker.handlers.share_groups.share_requests import check_group
from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.share_group_describe import ShareGroupDescribeRequest, ShareGroupDescribeResponse
from barnabas.server.requests.dispatch import Handler

if TYPE_CHECKING:
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.replicated.responses import Decision, Waiter
    from barnabas.server.requests.dispatch import Request

_Group = ShareGroupDescribeResponse.DescribedGroup


def make_handler(parts: BrokerParts) -> Handler:
    return partial(_handle, parts)


def _handle(parts: BrokerParts, request: Request[ShareGroupDescribeRequest]) -> None:
    describe_each(
        parts.groups,
        request,
        check=check_group,
        describe=_describe,
        failed=_failed,
        reply=lambda groups: request.reply(ShareGroupDescribeResponse(groups=groups)),
    )


def _describe(group_id: str, waiter: Waiter, machine: GroupCoordinator, now: float, now_ms: int) -> Decision:
    return machine.handle_share(lambda share, _: share.handle_describe(group_id), waiter, now, now_ms)


def _failed(group_id: str, error: WireError) -> _Group:
    return _Group(group_id=group_id, error_code=error.code, error_message=error.message or error.code.text)
