"""Creates and removes the Kafka users of services and timers in a cluster that already runs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from barnabas.client.admin import Admin
from barnabas.client.errors import raise_first
from barnabas.deploy.secure.grants import acls_for
from barnabas.deploy.secure.plan import BACKUP, NOTIFY, Login, Plan, next_user
from barnabas.local.secure.access import MECHANISM
from barnabas.local.secure.files import new_password
from barnabas.operations import backup_status
from barnabas.operations.access.users import copy_permissions, remove_passwords
from barnabas.operations.notify import settings
from barnabas.protocol.acls import AclFilter

_TOPICS: Final = {NOTIFY: settings.TOPIC, BACKUP: backup_status.TOPIC}


async def create_users(admin: Admin, plan: Plan, roles: Sequence[str]) -> dict[str, Login]:
    """A new user for each role. It gets the ACLs and quotas of the role's present user, if there is one.

    No existing user changes, so an interruption leaves at most a user whose password nobody knows. Raises ClientError.
    """
    taken, logins = await admin.describe_users(), {}
    for role in roles:
        current = plan.logins.get(role)
        login = logins[role] = Login(next_user(role, current, taken), new_password())
        if current is not None:
            await copy_permissions(admin, current.user, login.user)
        else:
            raise_first((await admin.create_acls(acls_for(role, login.user))).values())
        await admin.set_password(login.user, login.password, mechanism=MECHANISM)
    return logins


async def end_timer(admin: Admin, role: str, user: str) -> None:
    """Remove a timer's user, and its topic. Otherwise the doctor would go on waiting for a backup."""
    await admin.delete_acls(AclFilter(principal=f"User:{user}"))
    if user in await admin.describe_users():
        await remove_passwords(admin, user)
    if (topic := _TOPICS[role]) in {each.name for each in await admin.list_topics()}:
        raise_first((await admin.delete_topics([topic])).values())
