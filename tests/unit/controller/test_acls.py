"""CreateAcls and DeleteAcls: each ACL is created or refused for itself."""

from __future__ import annotations

from typing import Any

import pytest

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.create_acls import CreateAclsRequest
from barnabas.protocol.messages.delete_acls import DeleteAclsRequest
from tests.support.nodes.controller_harness import ControllerHarness

READ_ORDERS = {
    "resource_type": 2,
    "resource_name": "orders",
    "resource_pattern_type": 3,
    "principal": "User:billing",
    "host": "*",
    "operation": 3,
    "permission_type": 3,
}


def create(cluster: ControllerHarness, *changes: dict[str, Any]) -> list[tuple[int, str | None]]:
    creations = [CreateAclsRequest.AclCreation(**{**READ_ORDERS, **change}) for change in changes]
    results = cluster.request(CreateAclsRequest(creations=creations)).results
    return [(result.error_code, result.error_message) for result in results]


def delete(cluster: ControllerHarness, **wanted: Any) -> Any:
    anything = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1, "permission_type": 1}
    nothing = {"resource_name_filter": None, "principal_filter": None, "host_filter": None}
    asked = DeleteAclsRequest.DeleteAclsFilter(**{**anything, **nothing, **wanted})
    return cluster.request(DeleteAclsRequest(filters=[asked, asked])).filter_results[0]


def test_acls_come_and_go() -> None:
    cluster = ControllerHarness(checks_acls=True)
    assert create(cluster, {}, {}, {"resource_type": 3}) == [(0, None)] * 3
    assert create(cluster, {}) == [(0, None)]
    assert len(cluster.image.acls) == 2
    cluster.check()
    assert delete(cluster, resource_name_filter="others").matching_acls == []
    [deleted] = delete(cluster, resource_type_filter=2).matching_acls
    assert (deleted.resource_name, deleted.principal, deleted.error_code) == ("orders", "User:billing", 0)
    assert len(cluster.image.acls) == 1
    cluster.fail_over()
    assert [acl.resource for acl in cluster.image.acls] == [3]


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"resource_type": 4}, "only valid name for the CLUSTER"),
        ({"resource_name": ""}, "empty resource name"),
        ({"resource_type": 1}, "resourceType ANY"),
        ({"resource_type": 99}, "resourceType UNKNOWN"),
        ({"resource_pattern_type": 2}, "patternType MATCH"),
        ({"operation": 1}, "operation ANY"),
        ({"operation": 77}, "operation UNKNOWN"),
        ({"permission_type": 1}, "permissionType ANY"),
        ({"principal": "billing"}, "parse principal from `billing`"),
        ({"host": ""}, "Host pattern"),
        ({"host": "10.0.0.0/33"}, "Invalid CIDR notation '10.0.0.0/33'"),
    ],
)
def test_acls_that_cannot_be(change: dict[str, Any], reason: str) -> None:
    cluster = ControllerHarness(checks_acls=True)
    [(code, message), other] = create(cluster, change, {"host": "10.0.0.0/8"})
    assert code == ErrorCode.INVALID_REQUEST
    assert reason in (message or "")
    assert other == (0, None)
    assert len(cluster.image.acls) == 1


def test_filters_with_unknown_numbers() -> None:
    cluster = ControllerHarness(checks_acls=True)
    create(cluster, {})
    for wanted in ({"resource_type_filter": 50}, {"pattern_type_filter": 0}, {"operation": 50}, {"permission_type": 9}):
        assert delete(cluster, **wanted).error_code == ErrorCode.INVALID_REQUEST
    assert len(cluster.image.acls) == 1


def test_without_an_authorizer_there_are_no_acls() -> None:
    with pytest.raises(WireError) as refused:
        create(ControllerHarness(), {})
    assert refused.value.code == ErrorCode.SECURITY_DISABLED
