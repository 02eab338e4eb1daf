"""Whether the cluster can do without a node for a while. Pure.

A node counts as healthy only if Kubernetes and the cluster both say so, because each learns of a failure late.
"""

from dataclasses import replace

from barnabas.kube.cluster.facts import State, View
from barnabas.kube.cluster.members import BROKER, CONTROLLER
from barnabas.kube.cluster.steps import Wait


def majority(voters: frozenset[int]) -> int:
    return len(voters) // 2 + 1


def healthy_voters(state: State, view: View) -> frozenset[int]:
    return view.caught_up & state.serving(CONTROLLER)


def quorum_objects(state: State, view: View, node: int) -> Wait | None:
    if node not in view.voters or (node not in view.caught_up and state.pods[node].state != "ready"):
        return None
    needed = majority(view.voters)
    if view.voters == state.wanted(CONTROLLER):
        needed = min(needed, len(view.voters) - 1)  # one or two voters never have one to spare
    left = len(healthy_voters(state, view) - {node})
    if left >= needed:
        return None
    return Wait("RollBlocked", f"without node {node}, only {left} of {len(view.voters)} voters would be caught up")


def partition_objects(state: State, view: View, node: int) -> Wait | None:
    serving = state.serving(BROKER)
    if node not in view.unfenced | serving:
        return None
    may_pause = state.allow_downtime or view.registered == {node}
    for each in view.partitions:
        # A ready replica that is out of sync counts too: it may have caught up since.
        if node not in (each.replicas if node in serving else each.isr):
            continue
        staying = each.replicas - each.removing
        spare = len(staying - {node})
        left = len((each.isr & staying & serving) - {node})
        if left >= min(each.min_isr, spare if may_pause else len(staying)):
            continue
        message = (
            f"without node {node}, the in-sync replicas of {each.name} would number {left}, "
            f"and its min.insync.replicas is {each.min_isr}"
        )
        if left == spare:
            message += ". Give the topic more replicas, or set spec.kafka.allowDowntime"
        return Wait("RollBlocked", message, each.name)
    return None


def dns_objects(state: State, node: int) -> Wait | None:
    """A new pod catches up over its own connections. But it can lead only when others find its new address."""
    new = next((other for other, pod in state.pods.items() if pod.is_new and other != node), None)
    return None if new is None else Wait("Rolling", f"DNS may still have the old address of node {new}")


def eviction_objects(state: State, view: View) -> Wait | None:
    """Why Kubernetes should not evict a pod of its choice. A topic that never has a replica to spare is no reason."""
    if state.down:
        return Wait("NodeNotReady", f"node {state.down[0]} is not ready")
    state = replace(state, allow_downtime=True)
    for node in state.pods:
        if why := partition_objects(state, view, node) or quorum_objects(state, view, node) or dns_objects(state, node):
            return Wait("CatchingUp", f"evictions wait: {why.message}", why.partition)
    return None
