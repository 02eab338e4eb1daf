"""ConsumerGroupDescribe (v0, v1): consumer groups and their members (KIP-848). v1 tells members' protocols apart."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from barnabas.broker.handlers.groups.group_requests import check_protocol, consumer_protocol, describe_each
from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import WireError
from barnabas.protocol.messages.consumer_group_describe import (
    ConsumerGroupDescribeRequest,
    ConsumerGroupDescribeResponse,
)
from barnabas.server.requests.dispatch import Handler

if TYPE_CHECKING:
    from collections.abc import Callable

    from barnabas.broker.handlers.groups.group_requests import GroupCoordinators
    from barnabas.server.requests.dispatch import Request

_Group = ConsumerGroupDescribeResponse.DescribedGroup


def make_handler(parts: BrokerParts) -> Handler:
    return ConsumerGroupDescribeHandler(parts.groups, consumer_protocol(parts)).handle


class ConsumerGroupDescribeHandler:
    """`enabled` returns whether the cluster has this protocol (yet)."""

    def __init__(self, coordinators: GroupCoordinators, enabled: Callable[[], bool]) -> None:
        self._coordinators: Final = coordinators
        self._enabled: Final = enabled

    def handle(self, request: Request[ConsumerGroupDescribeRequest]) -> None:
        """Each group is described by its coordinator."""
        describe_each(
            self._coordinators,
            request,
            check=partial(check_protocol, self._enabled),
            describe=lambda group_id, waiter, machine, _, __: machine.handle_consumer_describe(group_id, waiter),
            failed=_failed,
            reply=lambda groups: request.reply(ConsumerGroupDescribeResponse(groups=groups)),
        )


def _failed(group_id: str, error: WireError) -> _Group:
    return _Group(group_id=group_id, error_code=error.code, error_message=error.message)
