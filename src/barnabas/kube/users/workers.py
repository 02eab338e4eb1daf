"""The ACLs that Connect's workers need here, and not in Java. Manifests from Strimzi lack them. Pure.

Both guard the config topic: a transactional id orders its changes, and a witness notices its loss. So only a user who
may already write that topic and join the group gets them, and only from the same hosts.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace

from barnabas.kube.api.objects import Key, Object, key_of
from barnabas.kube.connect import groups
from barnabas.protocol.acls import ANYTHING, Acl, AclOperation, AclPattern, AclPermission, AclResource
from barnabas.service.own_topics import witness_of


def user_of(connect: Object) -> Key | None:
    """The KafkaUser as which a KafkaConnect logs in. A user's Secret has that user's name."""
    login = (connect.get("spec") or {}).get("authentication") or {}
    name = login.get("username") or (login.get("certificateAndKey") or {}).get("secretName")
    return Key(key_of(connect).namespace, name) if name else None


def missing_acls(connect: Object, given: Collection[Acl]) -> Iterator[Acl]:
    names = groups.names_of(connect)
    group, topic = names["groupId"], names["configStorageTopic"]
    on_witness = AclOperation.CREATE, AclOperation.READ, AclOperation.WRITE
    needed = [(AclResource.TOPIC, witness_of(topic), each) for each in on_witness]
    needed.append((AclResource.TRANSACTIONAL_ID, f"connect-cluster-{group}", AclOperation.WRITE))
    bases = (AclResource.TOPIC, topic, AclOperation.WRITE), (AclResource.GROUP, group, AclOperation.READ)
    if any(each.permission == AclPermission.DENY for base in bases for each in _about(given, *base)):
        return
    for model in {each.host: each for each in given if each.permission == AclPermission.ALLOW}.values():
        here = [each for each in given if each.host in (model.host, ANYTHING)]
        if all(_about(here, *base) for base in bases):
            for resource, name, operation in needed:
                if not _about(here, resource, name, operation):
                    yield replace(model, resource=resource, name=name, operation=operation, pattern=AclPattern.LITERAL)


def _about(acls: Iterable[Acl], resource: AclResource, name: str, operation: AclOperation) -> list[Acl]:
    return [
        x for x in acls if x.resource == resource and x.covers(name) and x.operation in (operation, AclOperation.ALL)
    ]
