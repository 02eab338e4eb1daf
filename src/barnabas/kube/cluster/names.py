"""The names, labels and ports of a cluster's objects. Names and ports are Strimzi's."""

from typing import Final

from barnabas.kube.api.objects import CLUSTER_LABEL, GROUP, MANAGED

CONTROLLER_PORT: Final = 9090
REPLICATION_PORT: Final = 9091
"""For nodes and the operator. It demands a certificate from the cluster's CA."""
HTTP_PORT: Final = 9292
OWN_POOL: Final = "kafka"
"""The pool that `spec.kafka.replicas` makes."""

POOL: Final = f"{GROUP}/pool-name"
NODE_ID: Final = f"{GROUP}/node-id"
REVISION: Final = f"{GROUP}/revision"
CLUSTER_ID: Final = f"{GROUP}/cluster-id"
ROLES: Final = f"{GROUP}/roles"
"""On a claim: the roles of its node. It is empty once the node has left."""
NAMESPACE: Final = f"{GROUP}/namespace"
"""On a claim: where its cluster runs. A restored copy keeps it."""
CLAIM_UID: Final = f"{GROUP}/claim-uid"
"""On a claim: its own uid. A restored copy has another, also in a namespace of the same name."""
RESTORE_PAGE: Final = "docs/kubernetes/restore.md"


def labels(cluster: str) -> dict[str, str]:
    """They select the cluster's nodes and their objects, but not its registry or console."""
    return {**MANAGED, CLUSTER_LABEL: cluster, "app.kubernetes.io/name": "kafka"}


def role_label(role: str) -> str:
    return f"{GROUP}/{role}-role"


def pod(cluster: str, pool: str, node: int) -> str:
    return f"{cluster}-{pool}-{node}"


def account(cluster: str) -> str:
    return f"{cluster}-kafka"


def record(cluster: str) -> str:
    return f"{cluster}-kafka-state"


def bootstrap_service(cluster: str) -> str:
    return f"{cluster}-kafka-bootstrap"


def nodes_service(cluster: str) -> str:
    return f"{cluster}-kafka-brokers"


def bootstrap_host(namespace: str, cluster: str) -> str:
    return f"{bootstrap_service(cluster)}.{namespace}.svc"
