"""A plan spells an ACL as the file does."""

import pytest

from barnabas.operations.declared.user_plans import UserPlan, WantedUser
from barnabas.protocol.acls import Acl, AclOperation, AclPattern, AclPermission, AclResource


@pytest.mark.parametrize(
    ("name", "pattern", "shown"),
    [
        ("shop.", AclPattern.PREFIXED, "shop.*"),
        ("*", AclPattern.LITERAL, "*"),
        ("shop.*", AclPattern.LITERAL, "shop.* (literal)"),
    ],
)
def test_a_prefix_ends_with_a_star(name: str, pattern: AclPattern, shown: str) -> None:
    acl = Acl(AclResource.GROUP, name, "User:a", AclOperation.READ, AclPermission.ALLOW, pattern)
    assert list(UserPlan(WantedUser("a"), [acl]).changes()) == [f"add the ACL `allow User:a read on group {shown}`"]
