"""The pod that all of the operator's programs run in, and the fields with which a resource changes it."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated, Any, Final

from msgspec import Meta, field, to_builtins

from barnabas.kube.api.objects import Object
from barnabas.kube.runtime.kinds import Spec

PROGRAM: Final = "/opt/barnabas/bin/barnabas"
_USER: Final = 1000


class Metadata(Spec, frozen=True):
    """More labels and annotations. The operator's own come first."""

    labels: dict[str, str] = field(default_factory=dict)
    annotations: dict[str, str] = field(default_factory=dict)


class ObjectTemplate(Spec, frozen=True):
    """Additions to an object that the operator makes."""

    metadata: Metadata = field(default_factory=Metadata)


class BudgetTemplate(ObjectTemplate, frozen=True):
    """How many of the pods Kubernetes may evict at a time."""

    max_unavailable: Annotated[int, Meta(ge=0, le=1000)] = 1


class PodTemplate(ObjectTemplate, frozen=True):
    """Fields of the pods, as Kubernetes defines them. Volumes are added, and other fields replace the default."""

    affinity: dict[str, Any] | None = None
    tolerations: list[dict[str, Any]] | None = None
    topology_spread_constraints: list[dict[str, Any]] | None = None
    node_selector: dict[str, str] | None = None
    image_pull_secrets: list[dict[str, str]] | None = None
    security_context: dict[str, Any] | None = None
    termination_grace_period_seconds: Annotated[int, Meta(ge=0)] | None = None
    priority_class_name: str | None = None
    scheduler_name: str | None = None
    service_account_name: str | None = None
    host_aliases: list[dict[str, Any]] | None = None
    dns_policy: str | None = None
    dns_config: dict[str, Any] | None = None
    enable_service_links: bool | None = None
    volumes: list[dict[str, Any]] = field(default_factory=list)


class ContainerTemplate(Spec, frozen=True):
    """Fields of the container, as Kubernetes defines them."""

    env: list[dict[str, Any]] = field(default_factory=list)
    volume_mounts: list[dict[str, Any]] = field(default_factory=list)
    security_context: dict[str, Any] | None = None


class WorkloadTemplate(Spec, frozen=True):
    """Additions to the objects of a service, or of Connect's workers."""

    pod: PodTemplate | None = None
    service_account: ObjectTemplate | None = None
    pod_disruption_budget: BudgetTemplate = field(default_factory=BudgetTemplate)

    def __post_init__(self) -> None:
        check_account(self.service_account, self.pod)


def check_account(account: ObjectTemplate | None, pod: PodTemplate | None) -> None:
    if account and pod and pod.service_account_name:
        raise ValueError("set either serviceAccount or pod.serviceAccountName")


def idle_rules(pod: PodTemplate | None) -> Iterator[str]:
    """The pods do not get Strimzi's labels, because its Services would then lead to them during a move."""
    if pod:
        named = re.findall(r'"(strimzi\.io/[^"]+)"', json.dumps([pod.affinity, pod.topology_spread_constraints]))
        for label in sorted({*named} - {*pod.metadata.labels}):
            yield (
                f"the pods lack the label {label}, so a rule with it does not keep them apart; "
                "use one from `kubectl get pods --show-labels`"
            )


def container(own: Object, template: ContainerTemplate | None = None) -> Object:
    """A container without privileges and with a read-only root, from its own fields and the user's."""
    template = template or ContainerTemplate()
    locked = {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}
    return {
        "imagePullPolicy": "IfNotPresent",
        **own,
        "env": [*own.get("env", ()), *template.env],
        "volumeMounts": [*own.get("volumeMounts", ()), *template.volume_mounts],
        "securityContext": locked if template.security_context is None else template.security_context,
    }


def pod(
    labels: Mapping[str, str],
    containers: Sequence[Object],
    volumes: Sequence[Object],
    template: PodTemplate | None = None,
) -> Object:
    """The `metadata` and `spec` of a pod that meets the Pod Security Standard `restricted`."""
    template = template or PodTemplate()
    given = {name: value for name, value in to_builtins(template).items() if name != "metadata"}
    return {
        "metadata": {
            "labels": {**template.metadata.labels, **labels},
            "annotations": {**template.metadata.annotations},
        },
        "spec": {
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            "terminationGracePeriodSeconds": 60,
            "securityContext": {
                "runAsNonRoot": True,
                "runAsUser": _USER,
                "runAsGroup": _USER,
                "fsGroup": _USER,
                "fsGroupChangePolicy": "OnRootMismatch",
                "seccompProfile": {"type": "RuntimeDefault"},
            },
            **given,
            "containers": list(containers),
            "volumes": [*volumes, *template.volumes],
        },
    }
