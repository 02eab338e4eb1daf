"""A stand-in for the kubelet, the cluster's DNS and a storage driver. It needs Linux, but not root.

Each pod is a real process with an address of its own in 127.0.0.0/8, and a pod that is made again gets another one. A
Service's name leads straight to its pods. There are no images, limits or liveness probes.
"""

from __future__ import annotations

import json
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from math import inf
from typing import Final, Self

import trio

from tests.support.kube.containers import network_environment
from tests.support.kube.control_plane import ControlPlane, Object, Refused, path_of
from tests.support.kube.doors import Doors
from tests.support.kube.pods import Pod

ZONES: Final = {f"host-{letter}": f"zone-{letter}" for letter in "abc"}
_WATCHED: Final = ("pods", "services", "secrets", "configmaps", "persistentvolumeclaims", "ingresses")
_TICK_SECONDS: Final = 0.2
_FIRST_MACHINE: Final = 200
"""Pods have lower addresses. Those of load balancers follow the machines'."""
_BOUND: Final = "pv.kubernetes.io/bind-completed"
_STORAGE_CLASS: Final = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "folders", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": "barnabas.io/stand-in",
    "allowVolumeExpansion": True,
    "volumeBindingMode": "WaitForFirstConsumer",
}


class Kubelet:
    """A context manager that runs all pods of a control plane. Their output goes to `logs/` in its directory."""

    def __init__(self, plane: ControlPlane, mount_seconds: float = 4.0, dns_domain: str = "cluster.local") -> None:
        self._dns_domain: Final = dns_domain
        self.held: Final[set[str]] = set()
        """The names of pods that get no updates of their volumes for now."""
        self.failures: Final[list[str]] = []
        """Faults of the stand-in itself."""
        self._plane: Final = plane
        self._mount_seconds: Final = mount_seconds
        self._names: Final = plane.directory / "names.json"
        self._network: Final = f"127.{plane.port // 256}.{plane.port % 256}"
        self._last_address = 1
        self._machines: Final = [f"{self._network}.{_FIRST_MACHINE + each}" for each in range(len(ZONES))]
        self._balancers: Final[dict[tuple[str, str], str]] = {}
        self._behind: dict[str, list[str]] = {}
        self._doors: Final = Doors(self._machines, self._all, lambda each: self._behind.get(self._name_of(each), []))
        self._objects: Final[dict[str, dict[tuple[str, str], Object]]] = {plural: {} for plural in _WATCHED}
        self._pods: Final[dict[str, Pod]] = {}
        self._seen: Final[set[str]] = set()
        self._stopping: Final = threading.Event()
        self._threads: Final[list[threading.Thread]] = []

    def __enter__(self) -> Self:
        self._plane.apply(_STORAGE_CLASS, *map(_node, ZONES, self._machines), *map(_volume, ZONES))
        self._names.write_text("{}")
        for plural in _WATCHED:
            self._spawn(partial(self._watch, plural))
        self._spawn(self._run)
        self._spawn(partial(trio.run, self._doors.serve, self._stopping))
        return self

    def __exit__(self, *_: object) -> None:
        self._stopping.set()
        for thread in self._threads:
            thread.join()
        assert not self.failures, self.failures[0]

    @property
    def pods(self) -> list[Pod]:
        return list(self._pods.values())

    @property
    def environment(self) -> dict[str, str]:
        """With these variables, any Python process knows the cluster's names."""
        return network_environment(self._names, f"{self._network}.1", "visitor", "default")

    def _spawn(self, task: Callable[[], None]) -> None:
        def run() -> None:
            try:
                task()
            except BaseException:
                self.failures.append(traceback.format_exc())
                raise

        self._threads.append(thread := threading.Thread(target=run))
        thread.start()

    def _watch(self, plural: str) -> None:
        path, version = path_of(plural, "", None), None
        while not self._stopping.is_set():
            with _tried_again():
                if version is None:
                    listed = self._plane.request("GET", path)
                    self._objects[plural] = {_key(each): each for each in listed["items"]}
                    version = listed["metadata"]["resourceVersion"]
                with self._plane.response("GET", f"{path}?watch=1&timeoutSeconds=4&resourceVersion={version}") as lines:
                    for event in map(json.loads, lines):
                        version = event["object"]["metadata"].get("resourceVersion")  # an error has none
                        if event["type"] == "DELETED":
                            del self._objects[plural][_key(event["object"])]
                        elif event["type"] != "ERROR":
                            self._objects[plural][_key(event["object"])] = event["object"]

    def _all(self, plural: str) -> list[Object]:
        return list(self._objects[plural].values())

    def _find(self, namespace: str, plural: str, name: str) -> Object:
        return self._objects[plural].get((namespace, name), {})

    def _run(self) -> None:
        while not self._stopping.wait(_TICK_SECONDS):
            for claim in self._all("persistentvolumeclaims"):
                with _tried_again():
                    self._provide(claim)
            for pod in self._all("pods"):
                with _tried_again():
                    self._admit(pod)
            for service in self._all("services"):
                with _tried_again():
                    self._balance(service)
            self._publish_names()

    def _balance(self, service: Object) -> None:
        if service["spec"]["type"] == "LoadBalancer" and not service["status"]["loadBalancer"]:
            namespace, name = _key(service)
            free = f"{self._network}.{_FIRST_MACHINE + len(ZONES) + len(self._balancers)}"
            status = {"loadBalancer": {"ingress": [{"ip": self._balancers.setdefault((namespace, name), free)}]}}
            self._plane.patch("services", f"{name}/status", {"status": status}, namespace)

    def _name_of(self, service: Object) -> str:
        namespace, name = _key(service)
        return f"{name}.{namespace}.svc"

    def _provide(self, claim: Object) -> None:
        namespace, name = _key(claim)
        notes = claim["metadata"].get("annotations", {})
        host = claim["spec"].get("volumeName") or notes.get("volume.kubernetes.io/selected-node")
        if host and _BOUND not in notes:
            change = {"metadata": {"annotations": {_BOUND: "yes"}}, "spec": {"volumeName": host}}
            self._plane.patch("persistentvolumeclaims", name, change, namespace)
        if claim["status"].get("capacity") != (size := claim["spec"]["resources"]["requests"]):
            status = {"phase": "Bound", "capacity": size, "accessModes": claim["spec"]["accessModes"]}
            self._plane.patch("persistentvolumeclaims", f"{name}/status", {"status": status}, namespace)

    def _admit(self, pod: Object) -> None:
        namespace, uid = pod["metadata"]["namespace"], pod["metadata"]["uid"]
        if "nodeName" in pod["spec"] and uid not in self._seen:
            self._seen.add(uid)
            self._pods[uid] = Pod(self._plane, pod, self._free_address(), self._names, partial(self._find, namespace))
            self._spawn(partial(self._live, uid))

    def _free_address(self) -> str:
        used = {pod.address for pod in self.pods}
        numbers = (*range(self._last_address + 1, _FIRST_MACHINE), *range(2, _FIRST_MACHINE))
        self._last_address = next(each for each in numbers if f"{self._network}.{each}" not in used)
        return f"{self._network}.{self._last_address}"

    def _live(self, uid: str) -> None:
        pod = self._pods[uid]
        try:
            while not self._stopping.wait(_TICK_SECONDS):
                metadata = self._find(pod.namespace, "pods", pod.name).get("metadata", {})
                if metadata.get("uid") != uid:
                    return
                with _tried_again():
                    if "deletionTimestamp" not in metadata:
                        pod.run(inf if pod.name in self.held else self._mount_seconds)
                    elif pod.stop(metadata["deletionGracePeriodSeconds"]):
                        options = {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}}
                        self._plane.request("DELETE", path_of("pods", pod.name, pod.namespace), options)
        finally:
            pod.kill()
            del self._pods[uid]

    def _publish_names(self) -> None:
        names: dict[str, list[str]] = {}
        for service in self._all("services"):
            (namespace, name), spec = _key(service), service["spec"]
            domain = self._name_of(service)
            for each in self._all("pods"):
                metadata = each["metadata"]
                pod = self._pods.get(metadata["uid"])
                is_selected = "selector" in spec and spec["selector"].items() <= metadata.get("labels", {}).items()
                if pod is None or pod.namespace != namespace or not is_selected:
                    continue
                if spec.get("publishNotReadyAddresses") or (pod.is_ready and "deletionTimestamp" not in metadata):
                    names.setdefault(domain, []).append(pod.address)
                    if each["spec"].get("subdomain") == name and "hostname" in each["spec"]:
                        names[f"{each['spec']['hostname']}.{domain}"] = [pod.address]
        self._behind = names
        names = names | {f"{name}.{self._dns_domain}": found for name, found in names.items()}
        names |= dict.fromkeys(self._doors.ingress_hosts(), self._machines[:1])
        if (text := json.dumps(names)) != self._names.read_text():
            (fresh := self._names.with_suffix(".new")).write_text(text)
            fresh.replace(self._names)


@contextmanager
def _tried_again() -> Iterator[None]:
    """The object has changed or gone since it was seen, or the server is busy. The next round sees to it."""
    try:
        yield
    except Refused as error:
        if error.status not in (404, 409, 429, 500, 504) and "metadata.uid" not in str(error):
            raise


def _key(item: Object) -> tuple[str, str]:
    return item["metadata"]["namespace"], item["metadata"]["name"]


def _volume(host: str) -> Object:
    """It stands for all disks of the host, so that the scheduler returns a pod to its disk."""
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [host]}]}
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "capacity": {"storage": "1Ti"},
        "local": {"path": "/disks"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
    }
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": host}, "spec": spec}


def _node(name: str, address: str) -> Object:
    labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": ZONES[name]}
    room = {"cpu": "4", "memory": "8Gi", "pods": "110"}
    status = {"addresses": [{"type": "InternalIP", "address": address}], "capacity": room, "allocatable": room}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}, "status": status}
