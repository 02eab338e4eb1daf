"""Checks the permissions that an API needs before its handler runs."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from inspect import iscoroutinefunction
from typing import Any, Final, Literal, cast

from barnabas.compiled import compiled
from barnabas.protocol.acls import AclOperation
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode, LocalProtocolError
from barnabas.protocol.messages import request_class
from barnabas.server.authorization.coverage import unchecked
from barnabas.server.authorization.needs import refuse
from barnabas.server.authorization.table import NODE, needs_of
from barnabas.server.requests.dispatch import Handler, Request
from barnabas.server.rights import Rights, Subject, on_cluster


@compiled
class PermissionGuard:
    """Wraps handlers so that they get only the parts of a request that the sender may do. The rest is refused."""

    def __init__(self, node: Literal["broker", "controller"], rights: Rights) -> None:
        self._node: Final = node
        self._rights: Final = rights
        self._are_known = False
        """Whether this node has loaded the ACLs yet."""

    def __call__(self, key: ApiKey, handler: Handler) -> Handler:
        needs = needs_of(key, self._node)
        if open_fields := unchecked(request_class(key), needs):
            raise LocalProtocolError(f"the permissions of {key.name} do not cover {', '.join(open_fields)}")
        checks, is_for_nodes = [need.__call__ for need in needs], needs == [NODE]

        async def handle_soon(request: Request[Any]) -> None:
            if self._admits(request, checks, is_for_nodes):
                await cast("Any", handler)(request)

        def handle(request: Request[Any]) -> None:
            if self._admits(request, checks, is_for_nodes):
                handler(request)

        return handle_soon if iscoroutinefunction(handler) else handle

    @compiled
    def _admits(self, request: Request[Any], checks: Sequence[Callable[[Request], bool]], is_for_nodes: bool) -> bool:
        """Attach the sender's rights to the request, and check them. A forwarded request's sender is not the
        connection's user.
        """
        connection, principal = request.connection, request.principal
        subject = connection.subject
        if subject is None or principal is not connection.principal:
            subject = Subject(self._rights, principal, request.host)
            if principal is connection.principal:
                connection.subject = subject
        request.subject = subject
        if not (self._are_known or self._can_decide(request, subject, is_for_nodes)):
            return False
        for check in checks:  # noqa: SIM110 - a generator costs as much as a check
            if not check(request):
                return False
        return True

    def _can_decide(self, request: Request[Any], subject: Subject, is_for_nodes: bool) -> bool:
        """The rights of super users are known from the start. A node that is not a super user must be told so at once.
        If most controllers are not super users, the ACLs will never load.
        """
        self._are_known = self._rights.are_known()
        if self._are_known or subject.name in self._rights.authorizer.super_users:
            return True
        if is_for_nodes:
            subject.rights.refused(request, on_cluster(AclOperation.CLUSTER_ACTION))
            refuse(request, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
        else:
            request.close("the node is starting, and does not know yet who may do what")
        return False
