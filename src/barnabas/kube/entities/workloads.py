"""A program without state of its own: a Secret with its settings, a Deployment, and a Service."""

import hmac
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from secrets import token_hex
from typing import Any, Final

from barnabas.kube.api.objects import DEPLOYMENT, GROUP, SECRET, SERVICE, Object
from barnabas.kube.cluster import template, tie
from barnabas.kube.cluster.names import HTTP_PORT, NAMESPACE
from barnabas.kube.entities.secrets import Secrets, texts_in
from barnabas.kube.entities.settings import properties_text
from barnabas.kube.runtime.kinds import Resource
from barnabas.kube.runtime.reconciler import Context

TYPES: Final = (SERVICE, DEPLOYMENT, SECRET)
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
    pod: template.PodTemplate | None = None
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
    metadata = {"namespace": owner.namespace, "labels": labels, "ownerReferences": [owner.owner_reference]}
    volumes: list[Object] = [
        {"name": "barnabas-settings", "secret": {"secretName": secret_name(workload.name), "defaultMode": 0o440}},
        {"name": "barnabas-scratch", "emptyDir": {}},
    ]
    pod = template.pod(labels, [_container(workload)], volumes, workload.pod)
    content = repr([sorted(each.items()) for each in (workload.entries, *workload.other_secrets)])
    digest = hmac.new(workload.password.encode(), content.encode(), "sha256").hexdigest()[:16]
    pod["metadata"]["annotations"][f"{GROUP}/settings"] = digest
    service = {"selector": labels, "ports": [{"name": "api", "port": workload.port, "targetPort": workload.port}]}
    deployment = {
        "replicas": workload.replicas,
        "selector": {"matchLabels": labels},
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
        "template": pod,
    }
    return (
        {"apiVersion": "v1", "kind": "Service", "metadata": {**metadata, "name": workload.service}, "spec": service},
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {**metadata, "name": workload.name},
            "spec": deployment,
        },
    )


async def keep_workload(context: Context, owner: Resource[Any, Any], workload: Workload) -> str | None:
    """Returns what it still waits for."""
    service, deployment = objects_of(workload, owner)
    deployment["spec"]["template"] = await tie.tied(context.api, owner.namespace, deployment["spec"]["template"])
    await Secrets(context, owner).write(
        secret_name(workload.name), workload.entries, annotations={NAMESPACE: owner.namespace}
    )
    await context.api.apply(service)
    live = await context.api.apply(deployment)
    status = live.get("status") or {}
    counts = {status.get(name, 0) for name in ("replicas", "updatedReplicas", "readyReplicas")}
    if counts == {workload.replicas} and status.get("observedGeneration") == live["metadata"].get("generation"):
        return None
    return f"the pods of {workload.name} are not ready; see `kubectl logs -l {NAME_LABEL}={workload.name}`"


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
