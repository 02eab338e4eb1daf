"""DescribeAcls: lists the ACLs that match a filter."""

from __future__ import annotations

from barnabas.broker.parts import BrokerParts
from barnabas.protocol.messages.describe_acls import DescribeAclsRequest
from barnabas.server.authorization.acl_requests import describe_acls
from barnabas.server.requests.dispatch import Handler, Request


def make_handler(parts: BrokerParts) -> Handler:
    are_checked = parts.config.has_authorizer

    def handle(request: Request[DescribeAclsRequest]) -> None:
        request.reply(describe_acls(parts.cache.image.acls, request.body, are_checked=are_checked))

    return handle
