"""Access control lists in the cluster's image, found by id and by the patterns that cover a resource."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TypeAlias

import msgspec

from barnabas.metadata.maps import Map
from barnabas.metadata.records import (
    AccessControlEntryRecord,
    MetadataRecord,
    MetadataRecordError,
    RemoveAccessControlEntryRecord,
)
from barnabas.protocol.acls import ANYTHING, Acl, AclOperation, AclPattern, AclPermission, AclResource

Pattern: TypeAlias = tuple[AclResource, AclPattern, str]


class AclsImage(msgspec.Struct, frozen=True):
    by_id: Map[bytes, Acl] = msgspec.field(default=Map())
    _by_pattern: Map[Pattern, frozenset[Acl]] = msgspec.field(default=Map())

    @classmethod
    def of(cls, acls: Iterable[Acl]) -> AclsImage:
        """These ACLs, with ids of their own."""
        image = cls()
        for number, acl in enumerate(acls):
            image = image.changed_by(record_of(number.to_bytes(16, "big"), acl))
        return image

    def __contains__(self, acl: Acl) -> bool:
        return acl in self._by_pattern.get(_pattern(acl), ())

    def __iter__(self) -> Iterator[Acl]:
        return self.by_id.values().__iter__()

    def __len__(self) -> int:
        return len(self.by_id)

    def covering(self, resource: AclResource, name: str) -> Iterator[Acl]:
        """The ACLs whose patterns this resource matches."""
        for literal in {name, ANYTHING}:
            yield from self._by_pattern.get((resource, AclPattern.LITERAL, literal), ())
        for length in range(1, len(name) + 1):
            yield from self._by_pattern.get((resource, AclPattern.PREFIXED, name[:length]), ())

    def changed_by(self, record: AccessControlEntryRecord | RemoveAccessControlEntryRecord) -> AclsImage:
        """The image after one more record."""
        if isinstance(record, AccessControlEntryRecord):
            acl = acl_of(record)
            others = self._by_pattern.get(_pattern(acl), frozenset())
            return AclsImage(self.by_id.set(record.id, acl), self._by_pattern.set(_pattern(acl), others | {acl}))
        if record.id not in self.by_id:
            raise MetadataRecordError(f"no ACL has the id {record.id.hex()}")
        acl = self.by_id[record.id]
        others = self._by_pattern[_pattern(acl)] - {acl}
        by_pattern = self._by_pattern
        by_pattern = by_pattern.set(_pattern(acl), others) if others else by_pattern.delete(_pattern(acl))
        return AclsImage(self.by_id.delete(record.id), by_pattern)

    def records(self) -> Iterator[MetadataRecord]:
        """One record per ACL."""
        for acl_id in sorted(self.by_id):
            yield record_of(acl_id, self.by_id[acl_id])


def record_of(acl_id: bytes, acl: Acl) -> AccessControlEntryRecord:
    """The record of a new ACL."""
    return AccessControlEntryRecord(
        id=acl_id,
        resource_type=int(acl.resource),
        resource_name=acl.name,
        pattern_type=int(acl.pattern),
        principal=acl.principal,
        host=acl.host,
        operation=int(acl.operation),
        permission_type=int(acl.permission),
    )


def acl_of(record: AccessControlEntryRecord) -> Acl:
    acl = Acl(
        AclResource(record.resource_type),
        record.resource_name,
        record.principal,
        AclOperation(record.operation),
        AclPermission(record.permission_type),
        AclPattern(record.pattern_type),
        record.host,
    )
    if 0 in (acl.resource, acl.operation, acl.permission, acl.pattern):
        raise MetadataRecordError(f"an ACL that this release does not know: {record}")
    return acl


def _pattern(acl: Acl) -> Pattern:
    return acl.resource, acl.pattern, acl.name
