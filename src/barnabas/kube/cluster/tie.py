"""Ties a pod to the place for which it was made, because a restored pod starts without the operator.

A restore copies names, but no uid. So a first container looks for the uid of the pod's service account in a token from
Kubernetes. It needs neither the operator nor a certain release in its image. The API server does not accept the token.
"""

from typing import Final

from barnabas.kube.api.client import Client
from barnabas.kube.api.objects import GROUP, SERVICE_ACCOUNT, Object
from barnabas.kube.cluster.names import RESTORE_PAGE

_NAME: Final = "barnabas-tie"
_MISSING: Final = "missing"
_FOLDER: Final = "/etc/barnabas/tie"
_CHECK: Final = f"""\
import base64, json, pathlib, sys
claims = json.loads(base64.urlsafe_b64decode(pathlib.Path(sys.argv[1]).read_text().split(".")[1] + "=="))
if claims["kubernetes.io"]["serviceaccount"]["uid"] != sys.argv[2]:
    sys.exit("this pod was restored, or its service account is new. The operator replaces it. See {RESTORE_PAGE}")
"""


async def tied(api: Client, namespace: str, pod: Object) -> Object:
    """The pod, or the template of one, with that first container."""
    spec, uid = pod["spec"], await _account(api, namespace, pod)
    check = {name: spec["containers"][0][name] for name in ("image", "imagePullPolicy", "resources", "securityContext")}
    check |= {
        "name": _NAME,
        "command": ["/opt/barnabas/bin/python", "-ISc", _CHECK, f"{_FOLDER}/token", uid],
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": [{"name": _NAME, "mountPath": _FOLDER, "readOnly": True}],
    }
    token = {"serviceAccountToken": {"path": "token", "audience": f"{GROUP}/tie"}}
    volumes = [*spec["volumes"], {"name": _NAME, "projected": {"sources": [token]}}]
    return pod | {"spec": spec | {"initContainers": [check, *spec.get("initContainers", ())], "volumes": volumes}}


async def is_held(api: Client, namespace: str, pod: Object) -> bool:
    """Whether its check would fail, and that of a successor would pass."""
    uids = [each["command"][-1] for each in pod["spec"].get("initContainers", ()) if each["name"] == _NAME]
    return bool(uids) and await _account(api, namespace, pod) not in (*uids, _MISSING)


async def _account(api: Client, namespace: str, pod: Object) -> str:
    """Kubernetes itself refuses a pod whose account is missing, and says so."""
    account = await api.get(SERVICE_ACCOUNT, namespace, pod["spec"].get("serviceAccountName") or "default")
    return _MISSING if account is None else str(account["metadata"]["uid"])
