"""The ACLs of the Kafka users that `barnabas secure` creates. Pure."""

from __future__ import annotations

from typing import Final

from barnabas.deploy.secure.backup_settings import BACKUP_GRANTS
from barnabas.deploy.secure.notify_settings import NOTIFY_GRANTS
from barnabas.deploy.secure.plan import BACKUP, FORWARDER, NOTIFY, PROMETHEUS, ROLES
from barnabas.local.services.grants import Grant, acls_of
from barnabas.operations.access.waiting_topics import forwarder_acls
from barnabas.protocol.acls import Acl

_SEES_NAMES: Final = Grant("CLUSTER", "kafka-cluster", "DESCRIBE DESCRIBE_CONFIGS")
"""With this, the services' metrics name connectors and queries."""
_GRANTS: Final = {PROMETHEUS: (_SEES_NAMES,), NOTIFY: NOTIFY_GRANTS, BACKUP: BACKUP_GRANTS}


def acls_for(role: str, user: str) -> set[Acl]:
    if role == FORWARDER:
        return forwarder_acls(f"User:{user}")
    return acls_of(user, _GRANTS.get(role) or [*ROLES[role].grants({}), *ROLES[role].grants_for_users])
