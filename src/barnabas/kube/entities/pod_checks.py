"""Connect's workers and bridges run their author's code, so they get nothing of a node or of the operator."""

from collections.abc import Iterator
from typing import Final

from barnabas.kube.api.objects import MANAGED, OPERATOR, VOLUME_CLAIM, ObjectType, has_labels
from barnabas.kube.cluster.template import ContainerTemplate, PodTemplate
from barnabas.kube.runtime.kinds import Refused
from barnabas.kube.runtime.reconciler import Context

PERMISSIONS: Final[dict[ObjectType, tuple[str, ...]]] = {VOLUME_CLAIM: ("get",)}
_VOLUMES: Final = ("secret", "configMap", "emptyDir", "persistentVolumeClaim", "csi", "image")


async def check_pod(context: Context, namespace: str, pod: PodTemplate | None, container: ContainerTemplate) -> None:
    """Raises `Refused`."""
    pod = pod or PodTemplate()
    if (namespace, pod.service_account_name) == (context.namespace, OPERATOR):
        raise Refused("NotAllowed", "the pods cannot have the operator's service account")
    if (container.security_context or {}).get("privileged"):
        raise Refused("NotAllowed", "the pods cannot be privileged")
    for volume in pod.volumes:
        if others := volume.keys() - {"name", *_VOLUMES}:
            raise Refused("NotAllowed", f"a volume is one of {', '.join(_VOLUMES)}, and not {min(others)}")
        if name := _text_at(volume, "persistentVolumeClaim", "claimName"):
            claim = await context.api.get(VOLUME_CLAIM, namespace, name)
            if claim is None or has_labels(claim, MANAGED):
                raise Refused("NotAllowed", f"the claim {name} does not exist, or belongs to a node")


def secrets_in(pod: PodTemplate | None, container: ContainerTemplate) -> Iterator[str]:
    """Read each of these with `Secrets.read`, which refuses those of the nodes."""
    mounted = [_text_at(each, "secret", "secretName") for each in (pod or PodTemplate()).volumes]
    named = [_text_at(each, "valueFrom", "secretKeyRef", "name") for each in container.env]
    return filter(None, mounted + named)


def _text_at(value: object, *path: str) -> str | None:
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value if isinstance(value, str) else None
