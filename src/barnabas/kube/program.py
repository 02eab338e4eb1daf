"""The operator's kinds."""

from typing import Any, Final

from barnabas.kube.bridges.reconciler import Bridges
from barnabas.kube.cluster.pools import PoolReconciler
from barnabas.kube.connect.connectors import Connectors
from barnabas.kube.connect.workers import ConnectClusters
from barnabas.kube.mirrors.reconciler import MirrorLinks
from barnabas.kube.runtime.reconciler import Reconciler
from barnabas.kube.services.reconciler import KafkaWithServices
from barnabas.kube.topics.reconciler import Topics
from barnabas.kube.users.reconciler import Users

RECONCILERS: Final[list[type[Reconciler[Any, Any]]]] = [
    KafkaWithServices,
    PoolReconciler,
    Topics,
    Users,
    ConnectClusters,
    Connectors,
    MirrorLinks,
    Bridges,
]
