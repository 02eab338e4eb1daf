"""The status of a KafkaNodePool. The reconciler of its cluster does the work."""

from typing import ClassVar

from barnabas.kube.api.objects import CLUSTER_LABEL, CONFIG_MAP, Key, Object, cluster_of, key_of
from barnabas.kube.cluster import names, record
from barnabas.kube.cluster.spec import KAFKA, NODE_POOL, PoolSpec, PoolStatus, SeenPool
from barnabas.kube.runtime.kinds import NotReady, Outcome, Resource
from barnabas.kube.runtime.reconciler import Context, Reconciler, Watch


def _pools_of(context: Context, kafka: Object) -> list[Key]:
    namespace, name = key_of(kafka)
    return [key_of(each) for each in context.cached(NODE_POOL, namespace) if cluster_of(each) == name]


class PoolReconciler(Reconciler[PoolSpec, PoolStatus]):
    kind = NODE_POOL
    watches = (Watch(KAFKA.type, _pools_of),)
    permissions: ClassVar = {CONFIG_MAP: ("get",)}

    async def reconcile(self, resource: Resource[PoolSpec, PoolStatus]) -> Outcome[PoolStatus]:
        kafka = self.context.get(KAFKA, resource.namespace, resource.cluster or "")
        if kafka is None:
            raise NotReady("NoCluster", f"the label {CLUSTER_LABEL} must name a Kafka in the pool's namespace")
        stored = await self.context.api.get(CONFIG_MAP, kafka.namespace, names.record(kafka.name))
        members = [each for each in record.decode(stored).members if each.pool == resource.name] if stored else []
        status = PoolStatus(
            cluster_id=kafka.status.cluster_id,
            node_ids=[each.id for each in members],
            roles=sorted({role for each in members for role in each.roles}),
            replicas=len(members),
            label_selector=f"{CLUSTER_LABEL}={kafka.name},{names.POOL}={resource.name}",
        )
        conditions = kafka.raw.get("status", {}).get("conditions") or ()
        is_ready = any((each["type"], each["status"]) == ("Ready", "True") for each in conditions)
        if (
            is_ready
            and SeenPool(resource.name, resource.raw["metadata"]["generation"]) in kafka.status.kafka_node_pools
        ):
            return Outcome(status)
        return Outcome(
            status, ready=False, reason="ClusterNotReady", message=f"see the status of the Kafka {kafka.name}"
        )
