"""The filters in requests for ACLs, and the response to DescribeAcls. Brokers and controllers serve it alike."""

from __future__ import annotations

from barnabas.metadata.acls import AclsImage
from barnabas.protocol.acls import AclFilter, AclOperation, AclPattern, AclPermission, AclResource
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.delete_acls import DeleteAclsRequest
from barnabas.protocol.messages.describe_acls import DescribeAclsRequest, DescribeAclsResponse


def filter_of(asked: DescribeAclsRequest | DeleteAclsRequest.DeleteAclsFilter) -> AclFilter:
    """The filter as the request has it."""
    return AclFilter(
        AclResource(asked.resource_type_filter),
        asked.resource_name_filter,
        asked.principal_filter,
        AclOperation(asked.operation),
        AclPermission(asked.permission_type),
        AclPattern(asked.pattern_type_filter),
        asked.host_filter,
    )


def check_filter(wanted: AclFilter) -> None:
    """Raise WireError if the filter has a code that this release does not know."""
    if wanted.resource == AclResource.UNKNOWN or wanted.pattern == AclPattern.UNKNOWN:
        raise WireError(ErrorCode.INVALID_REQUEST, "Unknown patternFilter.")
    if wanted.operation == AclOperation.UNKNOWN or wanted.permission == AclPermission.UNKNOWN:
        raise WireError(ErrorCode.INVALID_REQUEST, "Unknown entryFilter.")


def describe_acls(acls: AclsImage, request: DescribeAclsRequest, *, are_checked: bool) -> DescribeAclsResponse:
    """The ACLs that the request asks for, by resource. `are_checked`: whether the node has an authorizer."""
    if not are_checked:
        return DescribeAclsResponse(
            error_code=ErrorCode.SECURITY_DISABLED, error_message="No Authorizer is configured on the broker"
        )
    wanted = filter_of(request)
    try:
        check_filter(wanted)
    except WireError as error:
        return DescribeAclsResponse(error_code=error.code, error_message=error.message)
    found: dict[tuple[int, int, str], DescribeAclsResponse.DescribeAclsResource] = {}
    for acl in filter(wanted.finds, acls):
        key = (acl.resource, acl.pattern, acl.name)
        if key not in found:
            found[key] = DescribeAclsResponse.DescribeAclsResource(
                resource_type=acl.resource, resource_name=acl.name, pattern_type=acl.pattern
            )
        found[key].acls.append(
            DescribeAclsResponse.AclDescription(
                principal=acl.principal, host=acl.host, operation=acl.operation, permission_type=acl.permission
            )
        )
    return DescribeAclsResponse(error_message=None, resources=list(found.values()))
