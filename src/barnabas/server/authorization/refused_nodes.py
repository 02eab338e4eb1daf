"""Warns the operator about nodes that are refused because their user may not act as a node.

The nodes then form no cluster, or an incomplete one. Only the refusing node knows which user name the other node had.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from barnabas.protocol.acls import AclOperation
from barnabas.runtime.logging import get_logger
from barnabas.runtime.principal import ANONYMOUS
from barnabas.server.rights import Action, on_cluster

if TYPE_CHECKING:
    from barnabas.server.requests.dispatch import Request

log = get_logger(__name__)

_AS_A_NODE: Final = on_cluster(AclOperation.CLUSTER_ACTION)
_MAX_USERS: Final = 100
_UNKNOWN: Final = (
    "if this is a node of the cluster, make it authenticate: ssl.client.auth=required on this listener, or a "
    "protocol with SASL"
)
_KNOWN: Final = (
    "if this is a node of the cluster, add its user to super.users on all nodes; ssl.principal.mapping.rules makes the "
    "user's name of a certificate"
)


class RefusedNodes:
    """Logs each user once."""

    def __init__(self) -> None:
        self._told: Final[set[str]] = set()

    def note(self, request: Request[Any], action: Action) -> None:
        """Called when the sender may not perform this action."""
        user = str(request.principal)
        if action != _AS_A_NODE or user in self._told or len(self._told) >= _MAX_USERS:
            return
        self._told.add(user)
        log.error(
            "refused a node",
            user=user,
            peer=request.connection.peer,
            listener=request.connection.listener,
            request=request.api.name,
            advice=_UNKNOWN if request.principal == ANONYMOUS else _KNOWN,
        )
