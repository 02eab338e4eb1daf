"""All that `barnabas operator manifests` prints."""

import json
from collections.abc import Sequence
from typing import Any, Final

import yaml

from barnabas.kube.api.objects import OPERATOR, Object
from barnabas.kube.manifests.definitions import definition
from barnabas.kube.manifests.permissions import roles
from barnabas.kube.runtime.reconciler import Reconciler

_PORT: Final = 9292
_LABELS: Final = {"app.kubernetes.io/name": OPERATOR}


def installation(
    reconcilers: Sequence[type[Reconciler[Any, Any]]],
    *,
    image: str,
    namespace: str = OPERATOR,
    watched: Sequence[str] = (),
    replicas: int = 1,
    dns_domain: str | None = None,
) -> list[Object]:
    """The objects, in the order in which they are applied."""
    metadata = {"name": OPERATOR, "namespace": namespace, "labels": _LABELS}
    template = {"metadata": {"labels": _LABELS}, "spec": _pod(image, namespace, watched, dns_domain)}
    deployment = {
        "replicas": replicas,
        "selector": {"matchLabels": _LABELS},
        "template": template,
        "strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 1}},  # there may be no room for a spare
    }
    # Any other namespace may hold volumes, which `kubectl delete` of these objects would take with it.
    home = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": OPERATOR}}] if namespace == OPERATOR else []
    return [
        *home,
        *(definition(each.kind) for each in reconcilers),
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata},
        *roles(reconcilers, namespace, watched),
        {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": deployment},
    ]


def as_yaml(objects: Sequence[Object]) -> str:
    unshared = json.loads(json.dumps(objects))  # or shared values would become anchors
    return str(yaml.safe_dump_all(unshared, sort_keys=False, explicit_start=True, width=120))


def _pod(image: str, namespace: str, watched: Sequence[str], dns_domain: str | None) -> Object:
    arguments = [f"--image={image}", f"--namespace={namespace}", *(f"--watch={each}" for each in watched)]
    arguments += [f"--dns-domain={dns_domain}"] if dns_domain else []
    container = {
        "name": "operator",
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["barnabas", "operator"],
        "args": [*arguments, f"--http=:{_PORT}"],
        "ports": [{"name": "http", "containerPort": _PORT}],
        "readinessProbe": {"httpGet": {"path": "/health/ready", "port": _PORT}, "timeoutSeconds": 5},
        "livenessProbe": {
            "httpGet": {"path": "/health/live", "port": _PORT},
            "timeoutSeconds": 5,
            "failureThreshold": 6,
        },
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"memory": "512Mi"}},
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        },
        "volumeMounts": [{"name": "tmp", "mountPath": "/var/run/barnabas"}],
        "env": [{"name": "TMPDIR", "value": "/var/run/barnabas"}],
    }
    return {
        "serviceAccountName": OPERATOR,
        "enableServiceLinks": False,
        "securityContext": {"runAsNonRoot": True, "runAsUser": 1000, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [container],
        # Python's ssl reads keys only from files, and these must not reach a disk.
        "volumes": [{"name": "tmp", "emptyDir": {"medium": "Memory", "sizeLimit": "16Mi"}}],
    }
