"""Decides who may do what, by the rules of Apache Kafka's StandardAuthorizer. No I/O.

1. A super user may do everything.
2. If an ACL that covers the resource denies the operation to this user and host, it is denied.
3. If such an ACL allows it, it is allowed. READ, WRITE, DELETE and ALTER also allow DESCRIBE, and ALTER_CONFIGS also
   allows DESCRIBE_CONFIGS. A denial implies nothing.
4. Otherwise it is denied. `allow.everyone.if.no.acl.found` can allow it, but only if no ACL covers the resource.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Final

import msgspec

from barnabas.metadata.acls import AclsImage
from barnabas.protocol.acls import (
    ANYTHING,
    EVERYBODY,
    Acl,
    AclOperation,
    AclPattern,
    AclPermission,
    AclResource,
)

_IMPLIED_BY: Final = {
    AclOperation.DESCRIBE: frozenset(
        {AclOperation.READ, AclOperation.WRITE, AclOperation.DELETE, AclOperation.ALTER, AclOperation.DESCRIBE}
    ),
    AclOperation.DESCRIBE_CONFIGS: frozenset({AclOperation.ALTER_CONFIGS, AclOperation.DESCRIBE_CONFIGS}),
}


class Decision(msgspec.Struct, frozen=True):
    """`acl` is the ACL that decided. If there is none, `reason` names the rule that decided."""

    allowed: bool
    reason: str
    acl: Acl | None = None


_SUPER_USER: Final = Decision(True, "super.users")
_NO_ACL: Final = {
    allowed: Decision(allowed, "no ACL covers the resource (allow.everyone.if.no.acl.found)")
    for allowed in (True, False)
}
_NOT_ALLOWED: Final = Decision(False, "no ACL allows it")


class Authorizer(msgspec.Struct, frozen=True):
    """The rules of one cluster. Principals are written like `User:alice`."""

    super_users: frozenset[str] = frozenset()
    allow_without_acl: bool = False

    def decide(
        self, acls: AclsImage, principal: str, host: str, operation: AclOperation, resource: AclResource, name: str
    ) -> Decision:
        """Whether the principal may do this from this host, and why."""
        if principal in self.super_users:
            return _SUPER_USER
        allowing: Acl | None = None
        covered = False
        for by_principal in acls.covering_by_principal(resource, name):
            covered = True
            for acl in (*by_principal.get(principal, ()), *by_principal.get(EVERYBODY, ())):
                if is_from(acl.host, host) and _concerns(acl, operation):
                    if acl.permission == AclPermission.DENY:
                        return Decision(False, "an ACL denies it", acl)
                    allowing = acl
        if allowing is not None:
            return Decision(True, "an ACL allows it", allowing)
        return _NOT_ALLOWED if covered else _NO_ACL[self.allow_without_acl]

    def allows_any(
        self, acls: AclsImage, principal: str, host: str, operation: AclOperation, resource: AclResource
    ) -> bool:
        """Whether there can be a resource of this type on which the principal may do this."""
        unnamed = self.decide(acls, principal, host, operation, resource, "")
        if unnamed.allowed or unnamed.acl is not None:
            return unnamed.allowed

        def concerned(permission: AclPermission) -> Iterator[Acl]:
            for user in principal, EVERYBODY:
                for named in operation, AclOperation.ALL:
                    found = acls.with_grant((user, permission, named, resource))
                    yield from (acl for acl in found if is_from(acl.host, host))

        denied = list(concerned(AclPermission.DENY))
        return any(not _is_under(acl, denied) for acl in concerned(AclPermission.ALLOW))


def is_from(pattern: str, host: str) -> bool:
    """Whether the host of an ACL matches this address: `*`, the address itself, or a range that contains it."""
    if pattern in (ANYTHING, host):
        return True
    network, address = _network(pattern), _network(host)
    return network is not None and address is not None and address.network_address in network


@lru_cache(maxsize=1024)
def _network(text: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network | None:
    """A range of addresses. An address is a range of one."""
    try:
        return ipaddress.ip_network(text, strict=False)
    except ValueError:
        return None


def _concerns(acl: Acl, operation: AclOperation) -> bool:
    if acl.operation in (AclOperation.ALL, operation):
        return True
    return acl.permission == AclPermission.ALLOW and acl.operation in _IMPLIED_BY.get(operation, ())


def _is_under(allowing: Acl, denied: Iterable[Acl]) -> bool:
    """Whether a denial covers everything that this ACL allows."""
    return any(
        allowing.name.startswith(acl.name)
        if acl.pattern == AclPattern.PREFIXED
        else allowing.pattern == AclPattern.LITERAL and allowing.name == acl.name
        for acl in denied
    )
