"""The senders of requests, and what they may do.

A decision is remembered until the ACLs change, and an allowed topic until the metadata does. A repeated check therefore
costs one lookup.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import msgspec

from barnabas.compiled import compiled
from barnabas.metadata.authorizer import Authorizer
from barnabas.protocol.acls import CLUSTER_NAME, AclOperation, AclResource

if TYPE_CHECKING:
    from barnabas.metadata.acls import AclsImage
    from barnabas.metadata.image import MetadataImage
    from barnabas.runtime.principal import Principal

Action: TypeAlias = tuple[AclOperation, AclResource, str]
"""An operation on a resource, by type and name."""

_MAX_REMEMBERED: Final = 10_000


class Rights(msgspec.Struct, frozen=True):
    """The rules of a node's cluster. `image` returns the newest metadata, and `refused` gets each refused request.
    `creates_topics`: a Metadata request may create a topic. `are_known`: whether the node has read the ACLs.
    """

    authorizer: Authorizer
    image: Callable[[], MetadataImage]
    refused: Callable[[Any, Action], None] = lambda request, action: None
    creates_topics: bool = False
    are_known: Callable[[], bool] = lambda: True


@compiled
class Subject:
    """A principal at a host."""

    __slots__ = ("_acls", "_image", "_offset", "_remembered", "_topics", "host", "name", "rights")

    def __init__(self, rights: Rights, principal: Principal, host: str) -> None:
        self.rights: Final = rights
        self.name: Final = str(principal)
        """Like `User:alice`."""
        self.host: Final = host
        self._image: Final = rights.image
        self._acls: AclsImage | None = None
        self._remembered: dict[Action, bool] = {}
        self._offset = -1
        self._topics: dict[AclOperation, set[bytes | str]] = {}

    @compiled
    def allowed_topics(self, operation: AclOperation) -> set[bytes | str]:
        """The ids and names of the topics for which this was allowed. The caller adds those that it has checked."""
        image = self._image()
        if image.offset != self._offset or image.acls is not self._acls:
            self._forget(image)
        allowed = self._topics.get(operation)
        if allowed is None or len(allowed) >= _MAX_REMEMBERED:
            allowed = self._topics[operation] = set()
        return allowed

    def _forget(self, image: MetadataImage) -> None:
        """Drop the decisions that this image may have outdated. Any change may delete a topic, and so its id."""
        self._offset, self._topics = image.offset, {}
        if image.acls is not self._acls:
            self._acls, self._remembered = image.acls, {}

    @compiled
    def may(self, action: Action) -> bool:
        """Whether the action is allowed now."""
        image = self._image()
        acls = image.acls
        if acls is not self._acls:
            self._forget(image)
        allowed = self._remembered.get(action)
        if allowed is None:
            if len(self._remembered) >= _MAX_REMEMBERED:
                self._remembered.clear()
            decision = self.rights.authorizer.decide(acls, self.name, self.host, *action)
            allowed = self._remembered[action] = decision.allowed
        return allowed

    def may_any(self, operation: AclOperation, resource: AclResource) -> bool:
        """Whether the operation may be allowed on some resource of this type."""
        rights = self.rights
        return rights.authorizer.allows_any(rights.image().acls, self.name, self.host, operation, resource)

    def operations(self, resource: AclResource, name: str, possible: int) -> int:
        """The bit field of the `possible` operations that are allowed on a resource."""
        return sum(
            1 << operation
            for operation in AclOperation
            if possible >> operation & 1 and self.may((operation, resource, name))
        )


def on_cluster(operation: AclOperation) -> Action:
    """The operation on the cluster as a whole."""
    return operation, AclResource.CLUSTER, CLUSTER_NAME
