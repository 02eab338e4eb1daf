"""Access control lists in the cluster's image, found by id, by the patterns that cover a resource, and by principal."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from typing import Any, Final, TypeAlias, TypeVar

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
Grant: TypeAlias = tuple[str, AclPermission, AclOperation, AclResource]
"""What an ACL says about a principal, apart from its pattern and host."""

K = TypeVar("K")
L = TypeVar("L")
_Index: TypeAlias = Map[K, Mapping[L, frozenset[Acl]]]
"""Two keys keep each set small, however many users share a resource, and however many resources a user has."""

_NONE: Final[Mapping[Any, frozenset[Acl]]] = {}


class AclsImage(msgspec.Struct, frozen=True):
    by_id: Map[bytes, Acl] = msgspec.field(default=Map())
    _by_pattern: _Index[Pattern, str] = msgspec.field(default=Map())
    _by_grant: _Index[Grant, Pattern] = msgspec.field(default=Map())

    @classmethod
    def of(cls, acls: Iterable[Acl]) -> AclsImage:
        """These ACLs, with ids of their own."""
        image = cls()
        for number, acl in enumerate(acls):
            image = image.changed_by(record_of(number.to_bytes(16, "big"), acl))
        return image

    def __contains__(self, acl: Acl) -> bool:
        return acl in self._by_pattern.get(_pattern(acl), _NONE).get(acl.principal, ())

    def __iter__(self) -> Iterator[Acl]:
        return self.by_id.values().__iter__()

    def __len__(self) -> int:
        return len(self.by_id)

    def covering(self, resource: AclResource, name: str) -> Iterator[Acl]:
        """The ACLs whose patterns this resource matches."""
        for by_principal in self.covering_by_principal(resource, name):
            yield from chain.from_iterable(by_principal.values())

    def covering_by_principal(self, resource: AclResource, name: str) -> Iterator[Mapping[str, frozenset[Acl]]]:
        """The same, for one pattern after the other."""
        find = self._by_pattern.get
        for literal in {name, ANYTHING}:
            if found := find((resource, AclPattern.LITERAL, literal)):
                yield found
        for length in range(1, len(name) + 1):
            if found := find((resource, AclPattern.PREFIXED, name[:length])):
                yield found

    def with_grant(self, grant: Grant) -> Iterator[Acl]:
        """The ACLs that say exactly this, for any pattern and host."""
        return chain.from_iterable(self._by_grant.get(grant, _NONE).values())

    def changed_by(self, record: AccessControlEntryRecord | RemoveAccessControlEntryRecord) -> AclsImage:
        """The image after one more record."""
        if isinstance(record, AccessControlEntryRecord):
            acl = acl_of(record)
            by_id, change = self.by_id.set(record.id, acl), _with
        elif record.id in self.by_id:
            acl = self.by_id[record.id]
            by_id, change = self.by_id.delete(record.id), _without
        else:
            raise MetadataRecordError(f"no ACL has the id {record.id.hex()}")
        pattern, grant = _pattern(acl), (acl.principal, acl.permission, acl.operation, acl.resource)
        by_pattern = change(self._by_pattern, pattern, acl.principal, acl)
        return AclsImage(by_id, by_pattern, change(self._by_grant, grant, pattern, acl))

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


def _with(index: _Index[K, L], first: K, second: L, acl: Acl) -> _Index[K, L]:
    inner = index.get(first, _NONE)
    return index.set(first, {**inner, second: inner.get(second, frozenset()) | {acl}})


def _without(index: _Index[K, L], first: K, second: L, acl: Acl) -> _Index[K, L]:
    inner = dict(index[first])
    if others := inner.pop(second) - {acl}:
        inner[second] = others
    return index.set(first, inner) if inner else index.delete(first)
