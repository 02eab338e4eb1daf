"""Service accounts in the API server's stand-in, and the check that ties a pod to one."""

import json
import subprocess
import sys
from base64 import urlsafe_b64encode

from barnabas.kube.api.objects import SERVICE_ACCOUNT


def new_account(api, namespace):
    """Make the default account anew, as a restore does. Returns its uid."""
    if api.get(SERVICE_ACCOUNT, namespace, "default"):
        api.delete(SERVICE_ACCOUNT, namespace, "default")
    metadata = {"name": "default", "namespace": namespace}
    return api.put({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata})["metadata"]["uid"]


def starts_with(pod, uid, folder):
    """Whether the pod's first container succeeds with a token of this account."""
    claims = json.dumps({"kubernetes.io": {"serviceaccount": {"uid": uid}}}).encode()
    (folder / "token").write_bytes(b"header.%s.signature" % urlsafe_b64encode(claims).rstrip(b"="))
    first = pod["spec"]["initContainers"][0]
    words = (word.replace(first["volumeMounts"][0]["mountPath"], str(folder)) for word in first["command"][1:])
    return subprocess.call([sys.executable, *words]) == 0
