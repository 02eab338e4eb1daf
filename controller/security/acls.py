"""CreateAcls and DeleteAcls: change the ACLs in the cluster's metadata."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from typing import Final

from barnabas.controller.state.context import RequestContext
from barnabas.controller.state.state import ControllerState
from barnabas.metadata.acls import record_of
from barnabas.metadata.records import MetadataRecord, RemoveAccessControlEntryRecord
from barnabas.protocol.acls import (
    ANYTHING,
    CLUSTER_NAME,
    Acl,
    AclOperation,
    AclPattern,
    AclPermission,
    AclResource,
)
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.create_acls import CreateAclsRequest, CreateAclsResponse
from barnabas.protocol.messages.delete_acls import DeleteAclsRequest, DeleteAclsResponse
from barnabas.replicated.runtime import Result
from barnabas.server.authorization.acl_requests import check_filter, filter_of

_MAX_DELETED: Final = 10_000
"""The limit for one request, as in Apache Kafka."""


def handle_create_acls(
    state: ControllerState, request: CreateAclsRequest, context: RequestContext
) -> Result[MetadataRecord, CreateAclsResponse]:
    """An ACL that already exists is not an error. If one ACL is refused, the others are still created."""
    check_can_have_acls(state)
    response = CreateAclsResponse()
    new: dict[Acl, MetadataRecord] = {}
    for creation in request.creations:
        result = CreateAclsResponse.AclCreationResult(error_message=None)
        try:
            acl = _checked(creation)
            if acl not in state.image.acls and acl not in new:
                record = record_of(state.new_uuid(), acl)
                context.policy.check(state, [record])
                new[acl] = record
        except WireError as error:
            result.error_code, result.error_message = error.code, error.message
        response.results.append(result)
    return Result([*new.values()], response)


def handle_delete_acls(
    state: ControllerState, request: DeleteAclsRequest, _: RequestContext
) -> Result[MetadataRecord, DeleteAclsResponse]:
    """Deletes everything that one of the filters finds."""
    check_can_have_acls(state)
    response = DeleteAclsResponse()
    deleted: dict[bytes, MetadataRecord] = {}
    for asked in request.filters:
        result = DeleteAclsResponse.DeleteAclsFilterResult(error_message=None)
        response.filter_results.append(result)
        wanted = filter_of(asked)
        try:
            check_filter(wanted)
        except WireError as error:
            result.error_code, result.error_message = error.code, error.message
            continue
        found = [(acl_id, acl) for acl_id, acl in state.image.acls.by_id.items() if wanted.finds(acl)]
        deleted |= {acl_id: RemoveAccessControlEntryRecord(id=acl_id) for acl_id, _ in found}
        result.matching_acls = [*_matching(acl for _, acl in found)]
    if len(deleted) > _MAX_DELETED:
        text = f"Cannot remove more than {_MAX_DELETED} acls in a single delete operation."
        raise WireError(ErrorCode.INVALID_REQUEST, text)
    return Result([*deleted.values()], response)


def check_can_have_acls(state: ControllerState) -> None:
    """Raises `WireError` if ACLs would have no effect, or if some node could not read them."""
    if not state.config.checks_acls:
        raise WireError(ErrorCode.SECURITY_DISABLED, "No Authorizer is configured.")


def _checked(asked: CreateAclsRequest.AclCreation) -> Acl:
    acl = Acl(
        AclResource(asked.resource_type),
        asked.resource_name,
        asked.principal,
        AclOperation(asked.operation),
        AclPermission(asked.permission_type),
        AclPattern(asked.resource_pattern_type),
        asked.host,
    )
    mistake = mistake_in(acl)
    if mistake is not None:
        raise WireError(ErrorCode.INVALID_REQUEST, mistake)
    return acl


def mistake_in(acl: Acl) -> str | None:
    """The reason why this ACL is invalid."""
    if acl.resource == AclResource.CLUSTER and acl.name != CLUSTER_NAME:
        return f"The only valid name for the CLUSTER resource is {CLUSTER_NAME}"
    if not acl.name:
        return "Invalid empty resource name"
    if acl.resource in (AclResource.UNKNOWN, AclResource.ANY):
        return f"Invalid resourceType {acl.resource.name}"
    if acl.pattern not in (AclPattern.LITERAL, AclPattern.PREFIXED):
        return f"Invalid patternType {acl.pattern.name}"
    if acl.operation in (AclOperation.UNKNOWN, AclOperation.ANY):
        return f"Invalid operation {acl.operation.name}"
    if acl.permission not in (AclPermission.DENY, AclPermission.ALLOW):
        return f"Invalid permissionType {acl.permission.name}"
    if ":" not in acl.principal:
        return f"Could not parse principal from `{acl.principal}` (it is written like User:alice)"
    return _mistake_in_host(acl.host)


def _mistake_in_host(host: str) -> str | None:
    if not host:
        return "Host pattern cannot be null or empty"
    if host != ANYTHING and "/" in host:
        try:
            ipaddress.ip_network(host, strict=False)
        except ValueError as error:
            return f"Invalid CIDR notation '{host}': {error}"
    return None


def _matching(acls: Iterable[Acl]) -> Iterable[DeleteAclsResponse.DeleteAclsMatchingAcl]:
    for acl in acls:
        yield DeleteAclsResponse.DeleteAclsMatchingAcl(
            error_message=None,
            resource_type=acl.resource,
            resource_name=acl.name,
            pattern_type=acl.pattern,
            principal=acl.principal,
            host=acl.host,
            operation=acl.operation,
            permission_type=acl.permission,
        )
