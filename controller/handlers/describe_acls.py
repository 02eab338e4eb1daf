"""DescribeAcls on a controller's listener."""

from __future__ import annotations

from collections.abc import Callable

from barnabas.controller.parts import ControllerParts
from barnabas.protocol.messages.describe_acls import DescribeAclsRequest
from barnabas.server.authorization.acl_requests import describe_acls
from barnabas.server.requests.dispatch import Request


def make_handler(parts: ControllerParts) -> Callable[[Request[DescribeAclsRequest]], None]:
    controller = parts.driver.controller

    def handle(request: Request[DescribeAclsRequest]) -> None:
        acls, are_checked = controller.committed_image.acls, controller.state.config.checks_acls
        request.reply(describe_acls(acls, request.body, are_checked=are_checked))

    return handle
