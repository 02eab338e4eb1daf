"""What a KafkaUser means in Kafka. Pure."""

import re
from collections.abc import Iterator
from typing import Final

from msgspec.structs import asdict

from barnabas.kube.runtime.kinds import Refused
from barnabas.kube.users.spec import Rule, UserSpec
from barnabas.operations.declared.user_plans import WantedUser
from barnabas.protocol.acls import CLUSTER_NAME, Acl, AclOperation, AclPattern, AclPermission, AclResource

_LONGEST_COMMON_NAME: Final = 64


def wanted_users(name: str, spec: UserSpec) -> tuple[WantedUser, WantedUser]:
    """The user, still without a password, and the user that the other kind of login would give, which has nothing."""
    own, other = name, f"CN={name}"
    if spec.login in ("tls", "tls-external"):
        own, other = other, own
        if len(name) > _LONGEST_COMMON_NAME:
            raise Refused("InvalidSpec", f"the name in a certificate has at most {_LONGEST_COMMON_NAME} characters")
    rules = spec.authorization.acls if spec.authorization else ()
    acls = frozenset(acl for rule in rules for acl in _acls(rule, f"User:{own}"))
    quotas = {quota: float(value) for quota, value in asdict(spec.quotas).items() if value is not None}
    return WantedUser(own, acls=acls, quotas=quotas), WantedUser(other)


def _acls(rule: Rule, principal: str) -> Iterator[Acl]:
    for operation in (rule.operation,) if rule.operation else rule.operations:
        yield Acl(
            AclResource[_constant(rule.resource.type)],
            rule.resource.name or CLUSTER_NAME,
            principal,
            AclOperation[_constant(operation)],
            AclPermission[_constant(rule.type)],
            AclPattern.PREFIXED if rule.resource.pattern_type == "prefix" else AclPattern.LITERAL,
            rule.host,
        )


def _constant(word: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", word).upper()
