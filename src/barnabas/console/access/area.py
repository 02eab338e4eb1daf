"""The routes and actions of the access pages."""

from __future__ import annotations

from typing import Final

from barnabas.console.access import acls, check, quotas, users
from barnabas.console.frame import AS_USER, Area, Page

AREA: Final = Area(
    "access",
    "Access",
    [
        Page("/access", users.user_list, AS_USER),
        Page("/access/users/{name:name}", users.user_page, AS_USER),
        Page("/access/acls", acls.acl_list, AS_USER),
        Page("/access/quotas", quotas.quota_list, AS_USER),
        Page("/access/check", check.check_page, AS_USER),
    ],
    [users.SET, users.REMOVE, acls.ADD, acls.GRANT, acls.REMOVE, quotas.SET, quotas.REMOVE],
)
