"""Kubernetes objects as plain dicts, and the types of those that the operator uses."""

import base64
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple, TypeAlias

Object: TypeAlias = dict[str, Any]

GROUP: Final = "barnabas.io"
VERSION: Final = "v1"
OPERATOR: Final = "barnabas-operator"
MANAGED: Final[Mapping[str, str]] = {"app.kubernetes.io/managed-by": OPERATOR}
"""The label of all that the operator makes. It watches only the Pods, Secrets and so on that have it."""
CLUSTER_LABEL: Final = f"{GROUP}/cluster"


class Key(NamedTuple):
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True)
class ObjectType:
    api_version: str
    kind: str
    plural: str
    namespaced: bool = True

    @property
    def group(self) -> str:
        return self.api_version.rpartition("/")[0]


CONFIG_MAP: Final = ObjectType("v1", "ConfigMap", "configmaps")
DEPLOYMENT: Final = ObjectType("apps/v1", "Deployment", "deployments")
DISRUPTION_BUDGET: Final = ObjectType("policy/v1", "PodDisruptionBudget", "poddisruptionbudgets")
EVENT: Final = ObjectType("v1", "Event", "events")
INGRESS: Final = ObjectType("networking.k8s.io/v1", "Ingress", "ingresses")
LEASE: Final = ObjectType("coordination.k8s.io/v1", "Lease", "leases")
NAMESPACE: Final = ObjectType("v1", "Namespace", "namespaces", namespaced=False)
NETWORK_POLICY: Final = ObjectType("networking.k8s.io/v1", "NetworkPolicy", "networkpolicies")
NODE: Final = ObjectType("v1", "Node", "nodes", namespaced=False)
POD: Final = ObjectType("v1", "Pod", "pods")
SECRET: Final = ObjectType("v1", "Secret", "secrets")
SERVICE: Final = ObjectType("v1", "Service", "services")
SERVICE_ACCOUNT: Final = ObjectType("v1", "ServiceAccount", "serviceaccounts")
VOLUME_CLAIM: Final = ObjectType("v1", "PersistentVolumeClaim", "persistentvolumeclaims")


def type_of(item: Object) -> ObjectType:
    kind = item["kind"]
    name = kind.lower()
    plural = name[:-1] + "ies" if name.endswith("y") else name + ("es" if name.endswith("s") else "s")
    return ObjectType(item["apiVersion"], kind, plural, namespaced="namespace" in item["metadata"])


def key_of(item: Object) -> Key:
    return Key(item["metadata"].get("namespace", ""), item["metadata"]["name"])


def labels_of(item: Object) -> Mapping[str, str]:
    return item["metadata"].get("labels") or {}


def annotations_of(item: Object) -> Mapping[str, str]:
    return item["metadata"].get("annotations") or {}


def has_labels(item: Object, labels: Mapping[str, str] | None) -> bool:
    return not labels or labels.items() <= labels_of(item).items()


def selects(selector: Object | None, item: Object) -> bool:
    """Whether a label selector matches. An empty one matches all objects, and a missing one no object."""
    if selector is None:
        return False
    labels = labels_of(item)
    for rule in selector.get("matchExpressions") or ():
        is_there = labels.get(rule["key"]) in rule["values"] if rule.get("values") else rule["key"] in labels
        if is_there != (rule["operator"] in ("In", "Exists")):
            return False
    return has_labels(item, selector.get("matchLabels"))


def cluster_of(item: Object) -> str | None:
    """The value of the label `barnabas.io/cluster`, or else of `strimzi.io/cluster`."""
    labels = labels_of(item)
    return labels.get(CLUSTER_LABEL) or labels.get("strimzi.io/cluster")


def secret_data(secret: Object) -> dict[str, bytes]:
    return {name: base64.b64decode(value or "") for name, value in (secret.get("data") or {}).items()}


def encode_data(data: Mapping[str, bytes | str]) -> dict[str, str]:
    """The field `data` of a Secret."""
    return {
        name: base64.b64encode(value.encode() if isinstance(value, str) else value).decode()
        for name, value in data.items()
    }


def timestamp(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def seconds_of(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()
