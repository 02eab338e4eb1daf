"""Users who log in with a password (SCRAM)."""

from __future__ import annotations

from typing import Final

from barnabas.client.admin import Admin
from barnabas.client.errors import BrokerError
from barnabas.operations.access.acls import authorizer_of

JOBS_STOP: Final = (
    "connectors and queries stop, unless it created them as an administrator, in an earlier release or without a SCRAM "
    "password"
)
WHAT_REMAINS: Final = (
    f"Its open connections, ACLs and quotas stay. Its {JOBS_STOP}. Remove its ACLs too, and run `barnabas doctor`."
)
"""After a user's passwords are removed."""


async def is_super_user(admin: Admin, name: str) -> bool:
    """False also if the caller may not see the settings. The nodes of `barnabas secure init` are `User:node`."""
    try:
        return f"User:{name}" in (await authorizer_of(admin)).super_users
    except BrokerError:
        return False


async def mechanisms_of(admin: Admin, name: str) -> list[str]:
    """The mechanisms for which a user has a password. Raises BrokerError if there is none."""
    found = (await admin.describe_users([name]))[name]
    if not isinstance(found, dict):
        raise found
    return [*found]


async def remove_passwords(admin: Admin, name: str) -> list[str]:
    """Remove all of a user's passwords, and return their mechanisms."""
    mechanisms = await mechanisms_of(admin, name)
    for mechanism in mechanisms:
        await admin.remove_password(name, mechanism=mechanism)
    return mechanisms
