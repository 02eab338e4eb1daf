"""`barnabas user set` says when a new user would be a super user."""

import pytest


@pytest.mark.parametrize(("name", "is_told"), [("node", True), ("no", False), ("alice", False)])
def test_a_new_user_with_the_name_of_a_super_user_gets_a_warning(run, admin, name, is_told):
    admin.configs = {"super.users": "User:alice; User:node"}
    done = run("user", "set", name, stdin=b"secret\n")
    assert done.code == 0
    assert ("is in super.users" in done.err) == is_told
