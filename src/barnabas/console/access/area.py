"""The routes and actions of the access pages."""

from __future__ import annotations

from typing import Final

from barnabas.console.access import acls, check, quotas, users
from barnabas.console.frame import Area, Page

AREA: Final = Area(
    "access",
    "Access",
    [
        Page("/access", users.user_list),
        Page("/access/users/{name:name}", users.user_page),
        Page("/access/acls", acls.acl_list),
        Page("/access/quotas", quotas.quota_list),
        Page("/access/check", check.check_page),
    ],
    [users.SET, users.REMOVE, acls.ADD, acls.GRANT, acls.REMOVE, quotas.SET, quotas.REMOVE],
)
