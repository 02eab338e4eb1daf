"""All that the operator must remember of a cluster. It is kept in a ConfigMap that outlives the resource. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import msgspec
from msgspec import Struct, field

from barnabas.kube.api.objects import Object, annotations_of, key_of, labels_of
from barnabas.kube.cluster import names
from barnabas.kube.cluster.members import BROKER, Member
from barnabas.kube.cluster.spec import KafkaSpec, Nodes, PoolSpec, PoolTemplate
from barnabas.kube.cluster.template import ObjectTemplate
from barnabas.kube.runtime.kinds import Refused

_ENTRY: Final = "state.json"


class Record(Struct, frozen=True, rename="camel"):
    cluster_id: str
    owner: str
    """The uid of the Kafka resource."""
    spec: KafkaSpec
    """The last one that was accepted. Lost pods come back from it while a newer one is refused."""
    pools: dict[str, PoolSpec] = field(default_factory=dict)
    """A deleted pool stays until its nodes have left."""
    members: list[Member] = field(default_factory=list)
    founder: int | None = None
    first_brokers: int | None = None
    """The number of brokers when the cluster was first ready."""
    began_small: bool = False
    """Whether it began with fewer than three brokers. Then the nodes choose the number of replicas."""
    live_settings: frozenset[str] = frozenset()
    """The settings that the operator may have changed in the running cluster."""
    throttled: bool = False
    recovering: tuple[int, ...] = ()
    """The nodes that the disruption budget does not count. A pod is ready before its replicas have caught up."""

    @property
    def brokers(self) -> list[Member]:
        return [each for each in self.members if BROKER in each.roles]

    @property
    def replication_factor(self) -> int:
        """The default replication factor. Unless the cluster `began_small`, it stays what it was at first."""
        return min(3, len(self.brokers), self.first_brokers or 3)


def encode(record: Record) -> dict[str, str]:
    return {_ENTRY: msgspec.json.encode(record, order="deterministic").decode()}


def decode(config_map: Object) -> Record:
    try:
        return msgspec.json.decode((config_map.get("data") or {}).get(_ENTRY, ""), type=Record)
    except msgspec.DecodeError as error:
        advice = "Delete it, and the operator rebuilds it from the claims"
        raise Refused("DamagedState", f"cannot read the ConfigMap {key_of(config_map)}: {error}. {advice}") from error


def from_claims(claims: Sequence[Object], owner: str, spec: KafkaSpec) -> Record:
    """The record of a cluster of which only the disks are left. It has no founder, so no second quorum begins."""
    ids = sorted({annotations_of(claim).get(names.CLUSTER_ID, "") for claim in claims})
    if len(ids) != 1 or not ids[0]:
        raise Refused("DamagedState", f"the claims must agree on the annotation {names.CLUSTER_ID}, and have {ids}")
    members: dict[int, Member] = {}
    for claim in claims:
        if roles := frozenset(annotations_of(claim).get(names.ROLES, "").split()):
            node = int(labels_of(claim)[names.NODE_ID])
            members[node] = Member(node, labels_of(claim)[names.POOL], roles, roles, share="closed")
    return Record(ids[0], owner, spec, members=list(members.values()))


@dataclass(frozen=True, slots=True)
class Layout:
    """A record in its place: all that the cluster's objects are made from."""

    namespace: str
    name: str
    owner: Object
    default_image: str
    record: Record
    dns_domain: str

    @property
    def nodes(self) -> Nodes:
        return self.record.spec.kafka

    def pod_name(self, member: Member) -> str:
        return names.pod(self.name, member.pool, member.id)

    def host(self, member: Member) -> str:
        return f"{self.pod_name(member)}.{names.nodes_service(self.name)}.{self.namespace}.svc"

    def labels(self, member: Member | None = None) -> dict[str, str]:
        return names.labels(self.name) | ({names.POOL: member.pool, names.NODE_ID: str(member.id)} if member else {})

    def template(self, member: Member) -> PoolTemplate:
        own, shared = self.record.pools[member.pool].template, self.nodes.template
        return PoolTemplate(**{name: getattr(own, name) or getattr(shared, name) for name in own.__struct_fields__})

    def metadata(self, name: str, member: Member | None = None, *templates: ObjectTemplate | None) -> Object:
        given = [each.metadata for each in templates if each]
        return {
            "name": name,
            "namespace": self.namespace,
            "labels": {key: value for each in given for key, value in each.labels.items()} | self.labels(member),
            "annotations": {key: value for each in given for key, value in each.annotations.items()},
            "ownerReferences": [self.owner],
        }
