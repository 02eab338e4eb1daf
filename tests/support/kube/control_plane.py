"""A real etcd, API server, controller manager and scheduler on loopback, and an administrator's client for them."""

from __future__ import annotations

import json
import os
import secrets
import shutil
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPResponse, HTTPSConnection
from pathlib import Path
from typing import Any, Final, Self, TypeAlias

import trustme

from barnabas.testing.ports import claimed
from tests.support.waiting import eventually

Object: TypeAlias = dict[str, Any]

ROOT: Final = Path(__file__).parents[3]
_PROGRAMS: Final = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl")
_CONTROLLERS: Final = (
    "statefulset,deployment,replicaset,garbagecollector,namespace,serviceaccount,disruption,pvc-protection"
    ",root-ca-cert-publisher"
)
_GROUPS: Final = {
    "deployments": "apps/v1",
    "statefulsets": "apps/v1",
    "ingresses": "networking.k8s.io/v1",
    "leases": "coordination.k8s.io/v1",
    "poddisruptionbudgets": "policy/v1",
    "storageclasses": "storage.k8s.io/v1",
}
_AUDIT: Final = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [{"level": "Metadata", "userGroups": ["system:serviceaccounts"]}],
}


class Refused(Exception):
    """The API server answered with an error."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"{status}: {text}")
        self.status: Final = status


def missing() -> str | None:
    """Why no control plane can start here, or None."""
    absent = [name for name in _PROGRAMS if _program(name) is None]
    advice = "`make kubernetes-programs` installs them from conda-forge"
    return f"{', '.join(absent)} not found; {advice}" if absent else None


def path_of(plural: str, name: str = "", namespace: str | None = "default") -> str:
    """`name` may end with a subresource. The namespace is None for all namespaces, or for a kind that has none."""
    group = "barnabas.io/v1" if plural.startswith("kafka") else _GROUPS.get(plural)
    parts = (f"/apis/{group}" if group else "/api/v1", namespace and f"namespaces/{namespace}", plural, name)
    return "/".join(part for part in parts if part)


class ControlPlane:
    """A context manager. The directory gets the data and the logs."""

    def __init__(self, directory: Path) -> None:
        self.directory: Final = directory.resolve()
        self.kubeconfig: Final = self.directory / "kubeconfig"
        self.authority: Final = self.directory / "authority.pem"
        self.port = 0
        self._token: Final = secrets.token_hex()
        self._tls: Final = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._processes: Final[dict[str, subprocess.Popen[bytes]]] = {}
        self._stack = ExitStack()

    def __enter__(self) -> Self:
        with ExitStack() as self._stack:
            self.port = self._stack.enter_context(claimed(3, 0))
            self._write_files()
            self._start_all()
            self._stack = self._stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def kubectl(self, *arguments: str, given: str | None = None) -> str:
        """Its output. AssertionError if it fails."""
        command = [str(_program("kubectl")), f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.directory}/cache"]
        done = subprocess.run([*command, *arguments], input=given, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def apply(self, *objects: Object) -> None:
        """Not as a List, for which kubectl would load the schemas of all kinds."""
        self.kubectl("apply", "--request-timeout=300s", "-f", "-", given="\n".join(map(json.dumps, objects)))

    def get(self, plural: str, name: str, namespace: str | None = "default") -> Object:
        """Empty if it does not exist."""
        try:
            return self.request("GET", path_of(plural, name, namespace))
        except Refused as error:
            if error.status != 404:
                raise
            return {}

    def audited(self) -> list[Object]:
        """The requests that service accounts have made."""
        return [json.loads(line) for line in (self.directory / "audit.log").read_text().split("\n")[:-1]]

    def list(self, plural: str, namespace: str | None = "default") -> list[Object]:
        return [*self.request("GET", path_of(plural, "", namespace))["items"]]

    def patch(self, plural: str, name: str, change: Object, namespace: str | None = "default") -> Object:
        return self.request("PATCH", path_of(plural, name, namespace), change)

    def delete(self, plural: str, name: str, namespace: str | None = "default") -> None:
        self.request("DELETE", path_of(plural, name, namespace))

    def request(self, method: str, path: str, body: Object | None = None) -> Object:
        with self.response(method, path, body) as response:
            return dict(json.load(response))

    @contextmanager
    def response(self, method: str, path: str, body: Object | None = None) -> Iterator[HTTPResponse]:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        with closing(HTTPSConnection("127.0.0.1", self.port, context=self._tls, timeout=120)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
            with connection.getresponse() as response:
                if response.status >= 400:
                    raise Refused(response.status, response.read().decode())
                yield response

    def token_of(self, account: str, namespace: str) -> str:
        """A token with the permissions of this service account."""
        path = path_of("serviceaccounts", f"{account}/token", namespace)
        return str(self.request("POST", path, {"spec": {"expirationSeconds": 30 * 86400}})["status"]["token"])

    def write_kubeconfig(self, file: Path, token: str, namespace: str = "default") -> None:
        cluster = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": str(self.authority)}
        content = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "local",
            "clusters": [{"name": "local", "cluster": cluster}],
            "users": [{"name": "local", "user": {"token": token}}],
            "contexts": [{"name": "local", "context": {"cluster": "local", "user": "local", "namespace": namespace}}],
        }
        file.touch(0o600)
        file.write_text(json.dumps(content))

    def _write_files(self) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        self.directory.chmod(0o700)
        authority = trustme.CA()
        authority.cert_pem.write_to_path(self.authority)
        authority.configure_trust(self._tls)
        authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path(self.directory / "server.pem")
        trustme.CA().private_key_pem.write_to_path(self.directory / "accounts.key")
        (self.directory / "tokens").write_text(f"{self._token},admin,admin,system:masters\n")
        (self.directory / "audit.json").write_text(json.dumps(_AUDIT))
        self.write_kubeconfig(self.kubeconfig, self._token)

    def _start_all(self) -> None:
        clients, peers = (f"https://127.0.0.1:{self.port + offset}" for offset in (1, 2))
        self._start(
            f"etcd --data-dir etcd --unsafe-no-fsync --listen-client-urls {clients} --advertise-client-urls {clients}"
            f" --listen-peer-urls {peers} --initial-advertise-peer-urls {peers} --initial-cluster default={peers}"
            " --cert-file server.pem --key-file server.pem --trusted-ca-file authority.pem --client-cert-auth"
            " --peer-cert-file server.pem --peer-key-file server.pem --peer-trusted-ca-file authority.pem"
        )
        self._start(
            f"kube-apiserver --etcd-servers {clients} --bind-address 127.0.0.1 --secure-port {self.port}"
            " --etcd-cafile authority.pem --etcd-certfile server.pem --etcd-keyfile server.pem"
            " --tls-cert-file server.pem --tls-private-key-file server.pem --advertise-address 127.0.0.1"
            " --endpoint-reconciler-type none --service-cluster-ip-range 10.96.0.0/16 --authorization-mode RBAC"
            f" --token-auth-file tokens --service-account-issuer https://127.0.0.1:{self.port}"
            " --service-account-key-file accounts.key --service-account-signing-key-file accounts.key"
            " --audit-policy-file audit.json --audit-log-path audit.log"
            " --disable-admission-plugins TaintNodesByCondition"
            " --enable-admission-plugins OwnerReferencesPermissionEnforcement"
        )
        eventually(lambda: self._answers("/readyz"), "the API server is ready", 0.2)
        self._start(
            f"kube-controller-manager --kubeconfig kubeconfig --secure-port 0 --leader-elect=false"
            f" --root-ca-file authority.pem --controllers {_CONTROLLERS}"
        )
        self._start("kube-scheduler --kubeconfig kubeconfig --secure-port 0 --leader-elect=false")
        eventually(lambda: self._answers(path_of("serviceaccounts", "default")), "the controllers run", 0.2)

    def _start(self, command: str) -> None:
        name, *arguments = command.split()
        with (self.directory / f"{name}.log").open("ab") as log:
            process = subprocess.Popen(
                [str(_program(name)), *arguments], cwd=self.directory, stdout=log, stderr=log, env={}, process_group=0
            )
        self._processes[name] = process
        self._stack.callback(process.wait)
        self._stack.callback(process.kill)

    def _answers(self, path: str) -> bool:
        for name, process in self._processes.items():
            assert process.poll() is None, (self.directory / f"{name}.log").read_text()[-3000:]
        try:
            with self.response("GET", path):
                return True
        except (OSError, Refused):
            return False


def _program(name: str) -> str | None:
    return shutil.which(name, path=f"{ROOT}/.barnabas/kubernetes/bin{os.pathsep}{os.environ.get('PATH', '')}")
