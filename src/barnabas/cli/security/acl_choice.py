"""Translates the arguments of `barnabas acl` to ACLs. `--producer` and `--consumer` work as in `kafka-acls`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from barnabas.cli.failures import UsageError
from barnabas.client import Acl, AclFilter, AclOperation, AclPattern, AclPermission, AclResource
from barnabas.operations.access.acls import OF_CONSUMER, OF_PRODUCER
from barnabas.protocol.acls import ANYTHING, text_of


def operation_of(text: str) -> AclOperation:
    """Parse an operation name such as `read` or `describe-configs`."""
    possible = {text_of(each): each for each in AclOperation if each > AclOperation.ANY}
    found = possible.get(text.lower().replace("_", "-"))
    if found is None:
        raise UsageError(f"{text} is not an operation; choose from {', '.join(possible)}")
    return found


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
        unnamed = () if self.producer or self.consumer else (AclOperation.ANY,)
        of_any_name = AclPattern.PREFIXED if self.pattern == AclPattern.PREFIXED else AclPattern.ANY
        for resource, name in self.resources or ((AclResource.ANY, None),):
            for operation in dict.fromkeys(self._operations_on(resource)) or unnamed:
                for host in self.hosts or (None,):
                    pattern = of_any_name if name is None else self._pattern_of(resource)
                    yield AclFilter(resource, name, principal, operation, permission, pattern, host)

    def _operations_on(self, resource: AclResource) -> Iterable[AclOperation]:
        yield from self.operations
        if self.producer:
            yield from OF_PRODUCER.get(resource, ())
        if self.consumer:
            yield from OF_CONSUMER.get(resource, ())

    def _pattern_of(self, resource: AclResource) -> AclPattern:
        return AclPattern.LITERAL if resource == AclResource.CLUSTER else self.pattern
