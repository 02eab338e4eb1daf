"""What the resources of one namespace may do in a cluster. Pure.

The cluster's own namespace may do everything. Any other one is a *guest*. A guest gets nothing with which it could
widen its own rights or act as a node, and it stays within its prefixes if it has any.
"""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from barnabas.kube.api.objects import Key
from barnabas.kube.runtime.kinds import Refused
from barnabas.protocol.acls import Acl, AclOperation, AclPermission, AclResource, text_of

SERVICES: Final = ("schema-registry", "sql", "console")
_HARMLESS: Final = (AclOperation.DESCRIBE, AclOperation.IDEMPOTENT_WRITE)


@dataclass(frozen=True, slots=True)
class Rights:
    """Each check raises `Refused`."""

    cluster: Key
    namespace: str
    prefixes: tuple[str, ...] = ()
    super_users: Collection[str] = ()

    @property
    def is_guest(self) -> bool:
        return self.namespace != self.cluster.namespace

    @property
    def adopts_users(self) -> bool:
        """Whether a resource may take over a user that exists, which is to set its password."""
        return not self.is_guest or bool(self.prefixes)

    def check_topic(self, name: str) -> None:
        self._check_name("topic", name)
        if self.is_guest and not self.prefixes and name.startswith("_"):
            raise self.refusal(f"manage the topic {name}, because names with a leading underscore are for services")

    def check_user(self, name: str) -> None:
        self._check_name("user", name)
        powerful = {each.removeprefix("User:").removeprefix("CN=") for each in self.super_users}
        if self.is_guest and name in powerful | {f"{self.cluster.name}-{service}" for service in SERVICES}:
            raise self.refusal(f"manage the user {name}, which is a super user or a service's user")

    def check_acl(self, acl: Acl) -> None:
        if acl.resource != AclResource.CLUSTER:
            self._check_name(text_of(acl.resource), acl.name)
        elif self.is_guest and acl.permission == AclPermission.ALLOW and acl.operation not in _HARMLESS:
            raise self.refusal(f"allow {text_of(acl.operation)} on the cluster")

    def refusal(self, action: str) -> Refused:
        return Refused("NotAllowed", f"the Kafka {self.cluster} does not let the namespace {self.namespace} {action}")

    def may_name(self, name: str) -> bool:
        return not (self.is_guest and self.prefixes) or name.startswith(self.prefixes)

    def _check_name(self, what: str, name: str) -> None:
        if not self.may_name(name):
            raise self.refusal(f"name the {what} {name}; its names begin with {' or '.join(self.prefixes)}")
