"""Access control lists (ACLs), as requests, records and people name them.

    Acl(AclResource.TOPIC, "orders", "User:billing", AclOperation.READ)

allows the user billing to read the topic orders, from every host.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum
from typing import Final

ANYTHING: Final = "*"
"""As the name of a literal pattern: every resource of its type. As a host: every host."""
EVERYBODY: Final = "User:*"
CLUSTER_NAME: Final = "kafka-cluster"
"""The name of the only resource of type CLUSTER."""


class _Number(IntEnum):
    """Unknown numbers from later releases become UNKNOWN, which is 0."""

    @classmethod
    def _missing_(cls, value: object) -> _Number | None:
        return cls(0) if isinstance(value, int) and value != 0 else None


class AclResource(_Number):
    """The types of resources."""

    UNKNOWN = 0
    ANY = 1
    TOPIC = 2
    GROUP = 3
    CLUSTER = 4
    TRANSACTIONAL_ID = 5
    DELEGATION_TOKEN = 6
    USER = 7


class AclOperation(_Number):
    """Operations that can be allowed or denied. In bit fields, the number is the bit."""

    UNKNOWN = 0
    ANY = 1
    ALL = 2
    READ = 3
    WRITE = 4
    CREATE = 5
    DELETE = 6
    ALTER = 7
    DESCRIBE = 8
    CLUSTER_ACTION = 9
    DESCRIBE_CONFIGS = 10
    ALTER_CONFIGS = 11
    IDEMPOTENT_WRITE = 12
    CREATE_TOKENS = 13
    DESCRIBE_TOKENS = 14
    TWO_PHASE_COMMIT = 15


class AclPermission(_Number):
    """Whether an ACL denies or allows."""

    UNKNOWN = 0
    ANY = 1
    DENY = 2
    ALLOW = 3


class AclPattern(_Number):
    """How a pattern's name matches resources.

    In a filter, MATCH finds all patterns that a resource of the given name matches.
    """

    UNKNOWN = 0
    ANY = 1
    MATCH = 2
    LITERAL = 3
    PREFIXED = 4


@dataclass(frozen=True, slots=True)
class Acl:
    """One ACL. `principal` is for example `User:billing`; `host` is an address, or a range such as `10.0.0.0/8`."""

    resource: AclResource
    name: str
    principal: str
    operation: AclOperation
    permission: AclPermission = AclPermission.ALLOW
    pattern: AclPattern = AclPattern.LITERAL
    host: str = ANYTHING

    def covers(self, name: str) -> bool:
        """Whether the resource of this name matches the pattern."""
        if self.pattern == AclPattern.PREFIXED:
            return name.startswith(self.name)
        return self.name in (name, ANYTHING)

    def __str__(self) -> str:
        """For example `allow User:billing from 10.0.0.0/8 read on topic orders`. `orders...` is a prefix."""
        prefix = "..." if self.pattern == AclPattern.PREFIXED else ""
        where = "" if self.host == ANYTHING else f" from {self.host}"
        permission, operation, resource = map(text_of, (self.permission, self.operation, self.resource))
        return f"{permission} {self.principal}{where} {operation} on {resource} {self.name}{prefix}"


@dataclass(frozen=True, slots=True)
class AclFilter:
    """Finds ACLs. By default it finds all."""

    resource: AclResource = AclResource.ANY
    name: str | None = None
    principal: str | None = None
    operation: AclOperation = AclOperation.ANY
    permission: AclPermission = AclPermission.ANY
    pattern: AclPattern = AclPattern.ANY
    host: str | None = None

    def finds(self, acl: Acl) -> bool:
        """Whether the ACL fits the filter."""
        return (
            self.resource in (AclResource.ANY, acl.resource)
            and self.pattern in (AclPattern.ANY, AclPattern.MATCH, acl.pattern)
            and (
                self.name in (None, acl.name)
                or (self.pattern == AclPattern.MATCH and self.name is not None and acl.covers(self.name))
            )
            and self.principal in (None, acl.principal)
            and self.host in (None, acl.host)
            and self.operation in (AclOperation.ANY, acl.operation)
            and self.permission in (AclPermission.ANY, acl.permission)
        )


def text_of(number: IntEnum) -> str:
    """The name as people write it: `describe-configs`."""
    return number.name.lower().replace("_", "-")
