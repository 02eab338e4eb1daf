"""Reads the super users from a node's settings, and whether ACLs are checked at all.

authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:node;User:admin
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias

from barnabas.metadata.authorizer import Authorizer
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.rights import Action, Rights

if TYPE_CHECKING:
    from barnabas.metadata.image import MetadataImage
    from barnabas.runtime.environment import Environment
    from barnabas.server.audit.log import AuditLog
    from barnabas.server.requests.dispatch import Guard, Request

Node: TypeAlias = Literal["broker", "controller"]

CLASS_NAME: Final = "authorizer.class.name"
STANDARD: Final = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
SUPER_USERS: Final = "super.users"
ALLOW_WITHOUT_ACL: Final = "allow.everyone.if.no.acl.found"


def authorizer(settings: Settings) -> Authorizer | None:
    """None if everybody may do everything. Raises SettingsError for an unknown authorizer or a malformed principal."""
    name = settings.str(CLASS_NAME)
    if not name:
        return None
    if name != STANDARD:
        raise SettingsError([f"{settings.place(CLASS_NAME)}: {CLASS_NAME}: {name} does not exist here; use {STANDARD}"])
    return Authorizer(super_users(settings), settings.bool(ALLOW_WITHOUT_ACL))


def super_users(settings: Settings) -> frozenset[str]:
    """The principals in `super.users`. They are separated by semicolons, because names may have commas."""
    principals = [text.strip() for text in settings.str(SUPER_USERS).split(";")]
    for principal in principals:
        if principal and not principal.partition(":")[2]:
            place = settings.place(SUPER_USERS)
            raise SettingsError([f"{place}: {SUPER_USERS}: {principal!r} is not like User:alice"])
        if ",User:" in principal.replace(" ", ""):
            raise SettingsError([f"{settings.place(SUPER_USERS)}: {SUPER_USERS}: separate the users with semicolons"])
    return frozenset(principals) - {""}


def audit_log(
    settings: Settings, environment: Environment, node: Node, image: Callable[[], MetadataImage]
) -> AuditLog | None:
    """None if the settings name neither a file nor a topic for it."""
    names = ("barnabas.audit.log.file", "barnabas.audit.topic")
    if all(settings.optional_str(name) is None for name in names):
        return None
    from barnabas.server.audit.log import AuditLog  # noqa: PLC0415 - saves 40 ms at start

    return AuditLog(settings, environment, image, writes_to_topic=node == "broker")


def permission_guard(
    settings: Settings,
    node: Node,
    image: Callable[[], MetadataImage],
    are_known: Callable[[], bool],
    audit: AuditLog | None = None,
) -> Guard | None:
    """The guard in front of a node's handlers. `image` returns the newest metadata, and `are_known` returns whether it
    has the ACLs yet. None if there is neither an authorizer nor an audit log.
    """
    found, noting = authorizer(settings), None if audit is None else audit.noting
    if found is None:
        return noting
    from barnabas.server.authorization.guard import PermissionGuard  # noqa: PLC0415 - saves 40 ms at start
    from barnabas.server.authorization.refused_nodes import RefusedNodes  # noqa: PLC0415 - saves 40 ms at start

    nodes = RefusedNodes()

    def refused(request: Request[Any], action: Action) -> None:
        nodes.note(request, action)
        if audit is not None:
            audit.refused(request, action)

    creates_topics = settings.bool("auto.create.topics.enable")
    rights = Rights(found, image, refused, creates_topics, are_known)
    guard = PermissionGuard(node, rights)
    return guard if noting is None else lambda key, handler: guard(key, noting(key, handler))
