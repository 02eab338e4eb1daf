"""Translates the arguments of `barnabas acl` to ACLs. `--producer` and `--consumer` work as in `kafka-acls`."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from barnabas.cli.failures import UsageError
from barnabas.client import Acl, AclFilter, AclOperation, AclPattern, AclPermission, AclResource
from barnabas.metadata.topic_names import reason_invalid
from barnabas.protocol.acls import ANYTHING, text_of

OF_PRODUCER: Final = {
    AclResource.TOPIC: (AclOperation.WRITE, AclOperation.DESCRIBE, AclOperation.CREATE),
    AclResource.TRANSACTIONAL_ID: (AclOperation.WRITE, AclOperation.DESCRIBE),
}
OF_CONSUMER: Final = {
    AclResource.TOPIC: (AclOperation.READ, AclOperation.DESCRIBE),
    AclResource.GROUP: (AclOperation.READ,),
}

_CONFIGS: Final = frozenset({AclOperation.DESCRIBE_CONFIGS, AclOperation.ALTER_CONFIGS})
OPERATIONS: Final[Mapping[AclResource, frozenset[AclOperation]]] = {
    AclResource.TOPIC: _CONFIGS
    | {
        AclOperation.READ,
        AclOperation.WRITE,
        AclOperation.CREATE,
        AclOperation.DELETE,
        AclOperation.ALTER,
        AclOperation.DESCRIBE,
    },
    AclResource.GROUP: _CONFIGS | {AclOperation.READ, AclOperation.DESCRIBE, AclOperation.DELETE},
    AclResource.CLUSTER: _CONFIGS
    | {
        AclOperation.CREATE,
        AclOperation.ALTER,
        AclOperation.DESCRIBE,
        AclOperation.CLUSTER_ACTION,
        AclOperation.IDEMPOTENT_WRITE,
    },
    AclResource.TRANSACTIONAL_ID: frozenset({AclOperation.DESCRIBE, AclOperation.WRITE, AclOperation.TWO_PHASE_COMMIT}),
    AclResource.DELEGATION_TOKEN: frozenset({AclOperation.DESCRIBE}),
    AclResource.USER: frozenset({AclOperation.CREATE_TOKENS, AclOperation.DESCRIBE_TOKENS}),
}
"""The operations that each type of resource has, besides \"all\"."""


def principal_of(text: str) -> str:
    """`alice` is short for `User:alice`."""
    return text if ":" in text else f"User:{text}"


def operation_of(text: str) -> AclOperation:
    """Parse an operation name such as `read` or `describe-configs`."""
    possible = {text_of(each): each for each in AclOperation if each > AclOperation.ANY}
    found = possible.get(text.lower().replace("_", "-"))
    if found is None:
        raise UsageError(f"{text} is not an operation; choose from {', '.join(possible)}")
    return found


def is_address(host: str) -> bool:
    """Whether a client can connect from this host. Brokers know clients by address and do not resolve names."""
    try:
        ipaddress.ip_network(host, strict=False)
    except ValueError:
        return host == ANYTHING
    return True


def without_effect(acl: Acl) -> str | None:
    """The reason why an ACL that brokers accept will never apply, or None if it can apply."""
    operations = OPERATIONS[acl.resource]
    if acl.operation not in operations | {AclOperation.ALL}:
        names = ", ".join(text_of(each) for each in sorted(operations))
        return f"nobody can {text_of(acl.operation)} a {text_of(acl.resource)}; the operations are {names}"
    kind, _, user = acl.principal.partition(":")
    if kind != "User":
        return f"the name of every user begins with User:, not with {kind}:"
    if user != user.strip():
        return "the user's name begins or ends with a space"
    if user != ANYTHING and user.endswith(ANYTHING):
        return "a user's name is not a pattern; only * by itself stands for every user"
    if not is_address(acl.host):
        return f"clients come from addresses, and not from a name such as {acl.host}"
    if acl.resource == AclResource.TOPIC and acl.name != ANYTHING and reason_invalid(acl.name) is not None:
        return f"no topic can have the name {acl.name}; use --prefix to match all names that begin with it"
    return None


@dataclass(frozen=True, slots=True)
class Choice:
    """The resources and operations that a command names."""

    resources: Sequence[tuple[AclResource, str]]
    operations: Sequence[AclOperation]
    pattern: AclPattern = AclPattern.LITERAL
    hosts: Sequence[str] = ()
    producer: bool = False
    consumer: bool = False

    def acls(self, principal: str, permission: AclPermission) -> list[Acl]:
        """One ACL for each operation on each resource from each host."""
        if not self.resources:
            raise UsageError("name a resource: --topic, --group, --transactional-id, --cluster, ...")
        if not (self.operations or self.producer or self.consumer):
            raise UsageError("name an operation, such as read or write, or --producer or --consumer")
        kinds = {resource for resource, _ in self.resources}
        if self.consumer and not {AclResource.TOPIC, AclResource.GROUP} <= kinds:
            raise UsageError("--consumer needs --topic and --group")
        if self.producer and AclResource.TOPIC not in kinds:
            raise UsageError("--producer needs --topic")
        return [
            Acl(resource, name, principal, operation, permission, self._pattern_of(resource), host)
            for resource, name in self.resources
            for operation in dict.fromkeys(self._operations_on(resource))
            for host in self.hosts or (ANYTHING,)
        ]

    def filters(self, principal: str | None, permission: AclPermission) -> Iterator[AclFilter]:
        """Filters for the ACLs that a command means. The command may name only some of an ACL's fields."""
        for resource, name in self.resources or ((AclResource.ANY, None),):
            for operation in dict.fromkeys(self._operations_on(resource)) or (AclOperation.ANY,):
                for host in self.hosts or (None,):
                    pattern = AclPattern.ANY if name is None else self._pattern_of(resource)
                    yield AclFilter(resource, name, principal, operation, permission, pattern, host)

    def _operations_on(self, resource: AclResource) -> Iterable[AclOperation]:
        yield from self.operations
        if self.producer:
            yield from OF_PRODUCER.get(resource, ())
        if self.consumer:
            yield from OF_CONSUMER.get(resource, ())

    def _pattern_of(self, resource: AclResource) -> AclPattern:
        return AclPattern.LITERAL if resource == AclResource.CLUSTER else self.pattern
