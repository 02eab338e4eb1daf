"""A program without state of its own: a Secret with its settings, a Deployment, a Service and a disruption budget."""

import hmac
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from secrets import token_hex
from typing import Any, Final

from barnabas.kube.api.objects import (
    DEPLOYMENT,
    DISRUPTION_BUDGET,
    GROUP,
    MANAGED,
    POD,
    SECRET,
    SERVICE,
    SERVICE_ACCOUNT,
    Object,
    ObjectType,
    has_labels,
    key_of,
    selects,
)
from barnabas.kube.cluster import template, tie
from barnabas.kube.cluster.names import HTTP_PORT, NAMESPACE
from barnabas.kube.entities.secrets import Secrets, texts_in
from barnabas.kube.entities.settings import properties_text
from barnabas.kube.runtime.kinds import Resource
from barnabas.kube.runtime.reconciler import APPLY, Context

TYPES: Final = (SERVICE, DEPLOYMENT, SECRET)
PERMISSIONS: Final[dict[ObjectType, tuple[str, ...]]] = {
    **dict.fromkeys(TYPES, APPLY),
    DISRUPTION_BUDGET: (*APPLY, "list", "delete"),
    SERVICE_ACCOUNT: (*APPLY, "delete"),
    POD: ("list",),
}
_TAKEN_BY_PODS: Final = ("exceeded quota", "Insufficient", "Too many pods", "anti-affinity", "topology spread")
"""Kubernetes' words for what an old pod may free. Stopping it would not help against a taint or a missing label."""
FOLDER: Final = "/etc/barnabas/service"
SCRATCH: Final = "/var/lib/barnabas-scratch"
PAGES: Final = {"http.listener": f"0.0.0.0:{HTTP_PORT}"}
NAME_LABEL: Final = f"{GROUP}/name"
_SETTINGS: Final = "service.properties"


@dataclass(frozen=True, slots=True, kw_only=True)
class Workload:
    name: str
    service: str
    port: int
    image: str
    replicas: int
    arguments: Sequence[str]
    """Those of `barnabas`. `$(POD_IP)` and `$(POD_NAME)` are replaced."""
    password: str = field(repr=False)
    """See `password_of`."""
    settings: Mapping[str, str] = field(repr=False)
    files: Mapping[str, str] = field(repr=False)
    """They appear in `FOLDER`."""
    other_secrets: Sequence[Mapping[str, str]] = field(default=(), repr=False)
    """The pods restart when one of these changes, as they do for `settings` and `files`."""
    resources: Mapping[Any, Any] = field(default_factory=dict)
    additions: template.WorkloadTemplate
    container: template.ContainerTemplate | None = None

    @property
    def entries(self) -> dict[str, str]:
        return {**self.files, _SETTINGS: properties_text(self.settings), "password": self.password}


def secret_name(workload: str) -> str:
    return f"{workload}-config"


def password_of(secret: Object | None) -> str:
    """A random text that stays the same. It is the login to the program's API, and the key of the settings' digest."""
    return texts_in(secret).get("password") or token_hex(16)


def objects_of(workload: Workload, owner: Resource[Any, Any]) -> tuple[Object, Object]:
    """The Service and the Deployment."""
    labels = {NAME_LABEL: workload.name}
    metadata = _metadata(workload, owner, template.ObjectTemplate())
    volumes: list[Object] = [
        # Without fsGroup, the files belong to root and its group.
        {"name": "barnabas-settings", "secret": {"secretName": secret_name(workload.name), "defaultMode": 0o444}},
        {"name": "barnabas-scratch", "emptyDir": {}},
    ]
    pod = template.pod(labels, [_container(workload)], volumes, workload.additions.pod)
    # If the field were left out, Kubernetes would keep a Deployment's earlier account.
    account = workload.name if workload.additions.service_account else pod["spec"].get("serviceAccountName")
    pod["spec"]["serviceAccountName"] = account or "default"
    content = repr([sorted(each.items()) for each in (workload.entries, *workload.other_secrets)])
    digest = hmac.new(workload.password.encode(), content.encode(), "sha256").hexdigest()[:16]
    pod["metadata"]["annotations"][f"{GROUP}/settings"] = digest
    service = {"selector": labels, "ports": [{"name": "api", "port": workload.port, "targetPort": workload.port}]}
    deployment = {
        "replicas": workload.replicas,
        "selector": {"matchLabels": labels},
        "template": pod,
    }
    return (
        {"apiVersion": "v1", "kind": "Service", "metadata": {**metadata, "name": workload.service}, "spec": service},
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": metadata,
            "spec": deployment,
        },
    )


async def keep_workload(context: Context, owner: Resource[Any, Any], workload: Workload) -> str | None:
    """Returns what it still waits for."""
    service, deployment = objects_of(workload, owner)
    if account := workload.additions.service_account:
        metadata = _metadata(workload, owner, account)
        await context.api.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata})
    pod = await tie.tied(context.api, owner.namespace, deployment["spec"]["template"])
    no_room = await _no_room(context, owner.namespace, workload.name)
    has_room = not any(words in (no_room or "") for words in _TAKEN_BY_PODS)
    deployment["spec"] |= {"template": pod, "strategy": _strategy(pod, has_room=has_room)}
    await Secrets(context, owner).write(
        secret_name(workload.name), workload.entries, annotations={NAMESPACE: owner.namespace}
    )
    await context.api.apply(service)
    live = await context.api.apply(deployment)
    await _keep_budget(context, owner, workload, pod)
    status = live.get("status") or {}
    counts = {status.get(name, 0) for name in ("replicas", "updatedReplicas", "readyReplicas")}
    if counts == {workload.replicas} and status.get("observedGeneration") == live["metadata"].get("generation"):
        if pod["spec"]["serviceAccountName"] != workload.name:
            await context.api.delete_owned(SERVICE_ACCOUNT, owner.namespace, workload.name, owner.uid)
        return None
    if no_room:
        return f"a pod of {workload.name} has no room: {no_room}"
    return f"the pods of {workload.name} are not ready; see `kubectl logs -l {NAME_LABEL}={workload.name}`"


def _metadata(workload: Workload, owner: Resource[Any, Any], given: template.ObjectTemplate) -> Object:
    return {
        "name": workload.name,
        "namespace": owner.namespace,
        "labels": given.metadata.labels | {NAME_LABEL: workload.name},
        "annotations": given.metadata.annotations,
        "ownerReferences": [owner.owner_reference],
    }


def _strategy(pod: Object, *, has_room: bool) -> Object:
    """An old pod serves until its successor is ready, unless that needs its room or may need its claim."""
    has_claim = any("persistentVolumeClaim" in each for each in pod["spec"]["volumes"])
    steps = {"maxSurge": 1, "maxUnavailable": 0 if has_room and not has_claim else 1}
    return {"type": "RollingUpdate", "rollingUpdate": steps}


async def _no_room(context: Context, namespace: str, name: str) -> str | None:
    """What a quota or the scheduler has against a pod of this Deployment."""
    deployment = await context.api.get(DEPLOYMENT, namespace, name) or {}
    for item in (deployment, *await context.api.list(POD, namespace, {NAME_LABEL: name})):
        for each in item.get("status", {}).get("conditions") or ():
            is_over_quota = each["type"] == "ReplicaFailure" and "exceeded quota" in each.get("message", "")
            if is_over_quota or each.get("reason") == "Unschedulable":
                return str(each.get("message") or each["reason"])
    return None


async def _keep_budget(context: Context, owner: Resource[Any, Any], workload: Workload, pod: Object) -> None:
    """It gives way to the user's own, because Kubernetes evicts no pod that has two budgets."""
    for other in await context.api.list(DISRUPTION_BUDGET, owner.namespace):
        is_in_the_way = key_of(other).name == workload.name or selects(other["spec"].get("selector"), pod)
        if is_in_the_way and not has_labels(other, MANAGED):
            await context.api.delete_owned(DISRUPTION_BUDGET, owner.namespace, workload.name, owner.uid)
            return
    given = workload.additions.pod_disruption_budget
    spec = {
        "maxUnavailable": given.max_unavailable,
        "unhealthyPodEvictionPolicy": "AlwaysAllow",
        "selector": {"matchLabels": {NAME_LABEL: workload.name}},
    }
    metadata = _metadata(workload, owner, given)
    await context.api.apply(
        {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": spec}
    )


def _container(workload: Workload) -> Object:
    fields = {"POD_IP": "status.podIP", "POD_NAME": "metadata.name"}
    own = {
        "name": "barnabas",
        "image": workload.image,
        "command": [template.PROGRAM, *workload.arguments, "--config", f"{FOLDER}/{_SETTINGS}"],
        "env": [
            *({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in fields.items()),
            {"name": "TMPDIR", "value": SCRATCH},
        ],
        "ports": [{"name": "api", "containerPort": workload.port}, {"name": "http", "containerPort": HTTP_PORT}],
        "resources": dict(workload.resources),
        "readinessProbe": {
            "httpGet": {"path": "/health/ready", "port": HTTP_PORT},
            "periodSeconds": 5,
            "timeoutSeconds": 5,
        },
        "livenessProbe": {
            "httpGet": {"path": "/health/live", "port": HTTP_PORT},
            "failureThreshold": 12,
            "timeoutSeconds": 5,
        },
        "volumeMounts": [
            {"name": "barnabas-settings", "mountPath": FOLDER, "readOnly": True},
            {"name": "barnabas-scratch", "mountPath": SCRATCH},
        ],
    }
    return template.container(own, workload.container)
