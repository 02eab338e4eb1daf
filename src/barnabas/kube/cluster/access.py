"""How a resource finds its cluster, whether it may use it, and the Admin that all resources of a cluster share."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any, Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.errors import ClientError
from barnabas.kube.api.objects import GROUP, SECRET, Key, Object, cluster_of, key_of, labels_of, secret_data
from barnabas.kube.certificates.names import CLUSTER_TRUST, KEYSTORE, operator_secret
from barnabas.kube.cluster import names
from barnabas.kube.cluster.spec import KAFKA, Kafka
from barnabas.kube.runtime.kinds import NotReady, Refused, Resource
from barnabas.kube.runtime.reconciler import Context

NAMESPACE_LABEL: Final = f"{GROUP}/cluster-namespace"
_REQUEST_SECONDS: Final = 10.0
_KEYS_SECONDS: Final = 2.0
_IDLE_SECONDS: Final = 45.0


def cluster_key(item: Object) -> Key | None:
    """The cluster that a resource's labels name."""
    name = cluster_of(item)
    return Key(labels_of(item).get(NAMESPACE_LABEL) or key_of(item).namespace, name) if name else None


def allows(kafka: Kafka, namespace: str) -> bool:
    return namespace == kafka.namespace or any(fnmatchcase(namespace, each) for each in kafka.spec.allowed_namespaces)


def cluster_for(context: Context, resource: Resource[Any, Any]) -> Kafka:
    """The resource's cluster. Raises `NotReady` if there is none, or if the resource may not use it."""
    if (key := cluster_key(resource.raw)) is None:
        raise Refused("NoCluster", f"the label {GROUP}/cluster must name a Kafka resource")
    if (kafka := context.get(KAFKA, *key)) is None:
        raise NotReady("NoCluster", f"there is no Kafka {key}")
    if not allows(kafka, resource.namespace):
        raise Refused("NamespaceNotAllowed", f"spec.allowedNamespaces of the Kafka {key} lacks {resource.namespace}")
    return kafka


def internal_bootstrap(kafka: Kafka) -> str:
    """The address for clients that have a certificate from the cluster's CA."""
    return f"{names.bootstrap_host(*kafka.key)}:{names.REPLICATION_PORT}"


@asynccontextmanager
async def admin_for(
    context: Context, kafka: Kafka, purpose: str = "", *, starting: bool = False
) -> AsyncIterator[Admin]:
    """An Admin that may do everything. Raises `NotReady` until the cluster has first been ready, unless `starting`.

    Each `purpose` has its own connections, so that slow requests hold up no others.
    """
    if not starting and kafka.status.cluster_id is None:
        raise NotReady("ClusterNotReady", f"the Kafka {kafka.key} has not started yet")
    shared = await (await context.shared(_open_admins)).get(kafka, f"{kafka.uid} {purpose}")
    shared.users += 1
    try:
        yield shared.admin
    finally:
        shared.users -= 1


@dataclass(slots=True)
class _Shared:
    admin: Admin
    keys: tuple[str, str]
    checked: float
    users: int = 0


class _Admins:
    """New keys get a new Admin. The old one closes when its users are done, as does that of a deleted cluster."""

    def __init__(self, context: Context, nursery: trio.Nursery) -> None:
        self._context = context
        self._nursery = nursery
        self._open: dict[str, _Shared] = {}

    async def get(self, kafka: Kafka, key: str) -> _Shared:
        shared = self._open.get(key)
        if shared and trio.current_time() < shared.checked + _KEYS_SECONDS:
            return shared
        data = secret_data(await self._context.api.get(SECRET, kafka.namespace, operator_secret(kafka.name)) or {})
        keys = data.get(KEYSTORE, b"").decode(), data.get(CLUSTER_TRUST, b"").decode()
        # The client would take any other text for the name of one of the operator's files.
        if not all("-----BEGIN " in each for each in keys):
            raise NotReady("ClusterNotReady", f"the Kafka {kafka.key} has no certificates yet")
        shared = self._open.get(key)
        if shared is None or shared.keys != keys:
            admin = Admin(
                internal_bootstrap(kafka),
                client_id="barnabas-operator",
                timeout=_REQUEST_SECONDS,
                security_protocol="SSL",
                ssl_certfile=keys[0],
                ssl_cafile=keys[1],
            )
            shared = _Shared(admin, keys, trio.current_time())
            try:
                await self._nursery.start(self._hold, key, shared)
            except ClientError as error:
                raise NotReady("ClusterNotReady", f"the Kafka {kafka.key} does not answer: {error}") from error
        shared.checked = trio.current_time()
        return shared

    async def _hold(self, key: str, shared: _Shared, task_status: trio.TaskStatus[None]) -> None:
        async with shared.admin:
            self._open[key] = shared
            task_status.started()
            while True:
                await trio.sleep(_IDLE_SECONDS)
                if not shared.users and trio.current_time() > shared.checked + _IDLE_SECONDS:
                    break
            if self._open.get(key) is shared:
                del self._open[key]


@asynccontextmanager
async def _open_admins(context: Context) -> AsyncIterator[_Admins]:
    async with trio.open_nursery() as nursery:
        yield _Admins(context, nursery)
        nursery.cancel_scope.cancel()
