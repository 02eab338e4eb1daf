"""The cluster `shop` under the installed operator, with clients at work. It is changed only through Kubernetes."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

from barnabas.kube.certificates.entries import entries
from tests.support.kube.control_plane import ControlPlane, Object
from tests.support.kube.installed import COMMAND, IMAGE, OPERATOR, condition
from tests.support.kube.kubelet import Kubelet
from tests.support.kube.load import PARTITIONS, TOPIC, VISITS
from tests.support.kube.pods import Pod
from tests.support.waiting import eventually

HOST: Final = "shop-kafka-bootstrap.default.svc"
STORAGE: Final = {"type": "persistent-claim", "size": "1Gi"}
_KINDS: Final = ("kafkas", "kafkanodepools", "kafkatopics", "kafkausers")


def resource(kind: str, name: str, **spec: object) -> Object:
    metadata = {"name": name, "labels": {} if kind == "Kafka" else {"strimzi.io/cluster": "shop"}}
    return {"apiVersion": "barnabas.io/v1", "kind": kind, "metadata": metadata, "spec": spec}


def manifests(**more: object) -> list[Object]:
    """The Kafka resource with `more` in `spec.kafka`, and the topics and users of the load."""
    logins = {"steady": "scram-sha-512", "visitor": "tls"}
    listeners = [
        {"name": name, "port": port, "type": "internal", "tls": True, "authentication": {"type": login}}
        for port, (name, login) in enumerate(logins.items(), 9092)
    ]
    kafka = {"listeners": listeners, "authorization": {"type": "simple"}, "config": {"offsets.topic.num.partitions": 3}}
    acls = [
        {"resource": {"type": "topic", "name": "*"}, "operations": ["Read", "Write"]},
        {"resource": {"type": "group", "name": TOPIC}, "operations": ["Read"]},
    ]
    return [
        resource("Kafka", "shop", kafka=kafka | {"dnsCacheSeconds": 0} | more),
        *(
            resource("KafkaTopic", name, partitions=PARTITIONS, replicas=3, config={"min.insync.replicas": 2})
            for name in (TOPIC, VISITS)
        ),
        *(
            resource("KafkaUser", name, authentication={"type": login}, authorization={"type": "simple", "acls": acls})
            for name, login in logins.items()
        ),
    ]


def restored(item: Object, namespace: str) -> Object:
    """The object as a backup tool puts it back: without its uid, owners and status."""
    metadata = {key: value for key, value in item["metadata"].items() if key in ("name", "labels", "annotations")}
    return {key: item[key] for key in item.keys() - {"status"}} | {"metadata": metadata | {"namespace": namespace}}


class Shop:
    """Each wait fails at once if a client has failed, or if a node or the operator has crashed."""

    def __init__(self, plane: ControlPlane, kubelet: Kubelet) -> None:
        self.plane: Final = plane
        self.kubelet: Final = kubelet
        self._kills = 0
        self._load: Pod | None = None

    def until(self, holds: Callable[[], object], what: str) -> None:
        try:
            eventually(lambda: self._is_sound() and holds(), what, 0.3)
        except AssertionError as error:
            for each in self._resources():
                error.add_note(f"{each['metadata']['name']}: {each.get('status')}")
            error.add_note(f"the logs are in {self.plane.directory}/logs")
            raise

    def is_ready(self) -> bool:
        return all(_is_ready(each) for kind in _KINDS for each in self.plane.list(kind))

    def settle(self) -> None:
        """Wait until all resources are ready, and the clients have made progress on every partition since."""
        self.until(self.is_ready, "all resources are ready")
        kafka = partial(self.plane.get, "kafkas", "shop")
        self.until(lambda: condition(kafka(), "CertificatesReady")["status"] == "True", "all nodes have their files")
        if self._load is not None:
            before = self.report().get("read", 0)
            self.until(lambda: self.report().get("read", 0) > before + 10, "the clients go on")

    def change(self, **spec: object) -> None:
        self.plane.patch("kafkas", "shop", {"spec": spec})

    def status(self) -> Object:
        return dict(self.plane.get("kafkas", "shop").get("status", {}))

    def secret(self, name: str) -> dict[str, str]:
        return entries(self.plane.get("secrets", name))

    def replace_ca(self, role: str) -> None:
        self.plane.kubectl("annotate", "secret", f"shop-{role}-ca", "barnabas.io/force-replace=true")

    def nodes(self) -> set[Pod]:
        """A pod that is made again is another one."""
        return {pod for pod in self.kubelet.pods if pod.name.startswith("shop-") and pod.name[-1].isdigit()}

    def kill_operator(self) -> None:
        """With SIGKILL. The kubelet starts it again."""
        [pod] = (each for each in self.kubelet.pods if each.namespace == OPERATOR)
        self._kills += 1
        before = pod.restarts
        pod.kill()
        self.until(lambda: pod.restarts > before, "the operator has died")

    def requests(self) -> list[Object]:
        """All that the operator has asked of the API server."""
        return [each for each in self.plane.audited() if each["user"]["username"].endswith(OPERATOR)]

    def forbidden(self) -> list[str]:
        """What the operator's roles lack. A namespace that is being deleted refuses everybody."""
        return [
            f"{each['verb']} {each['requestURI']}"
            for each in self.requests()
            if each["responseStatus"]["code"] == 403 and "NamespaceTerminating" not in str(each["responseStatus"])
        ]

    def ask(self, *words: str) -> Any:
        """What a `barnabas` command finds in the cluster itself."""
        folder = self.plane.directory
        for name, text in self.secret("shop-cluster-operator-certs").items():
            (folder / name).write_text(text)
        (folder / "client.properties").write_text(
            "security.protocol=SSL\nssl.keystore.type=PEM\nssl.truststore.type=PEM\n"
            f"ssl.keystore.location={folder}/node.pem\nssl.truststore.location={folder}/cluster-ca.crt\n"
        )
        options = ["--bootstrap", f"{HOST}:9091", "--command-config", f"{folder}/client.properties", "--json"]
        environment = self.kubelet.environment | {"HOME": str(folder)}
        return json.loads(subprocess.check_output([COMMAND, *words, *options], env=environment))

    def start_load(
        self, program: str = "load", at: Sequence[str] = (HOST,), trusts: str = "shop-cluster-ca-cert"
    ) -> None:
        files = {"password": "steady", "user.crt": "visitor", "user.key": "visitor", "ca.crt": trusts}
        sources = [{"secret": {"name": name, "items": [{"key": key, "path": key}]}} for key, name in files.items()]
        container = {
            "name": "load",
            "image": IMAGE,
            "command": ["python", "-m", f"tests.support.kube.{program}", *at, "/keys"],
            "volumeMounts": [{"name": "keys", "mountPath": "/keys"}],
        }
        spec = {
            "containers": [container],
            "volumes": [{"name": "keys", "projected": {"sources": sources}}],
            "terminationGracePeriodSeconds": 300,
        }
        self.plane.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "load"}, "spec": spec})
        self.until(lambda: any(pod.name == "load" and pod.is_ready for pod in self.kubelet.pods), "the load runs")
        [self._load] = (pod for pod in self.kubelet.pods if pod.name == "load")
        self.settle()

    def report(self) -> Object:
        """The load's latest line."""
        assert self._load is not None
        lines = [line for line in self._load.log.read_text().split("\n")[:-1] if line.startswith("{")]
        return dict(json.loads(lines[-1])) if lines else {}

    def end_load(self) -> Object:
        """The load checks the whole topic, and reports."""
        assert self._load is not None
        self.plane.delete("pods", "load")
        self.until(lambda: self._load not in self.kubelet.pods, "the load has ended")
        report = self.report()
        assert report.get("checked"), self._load.log.read_text()[-5000:]
        self._load = None
        return report

    def _resources(self) -> list[Object]:
        return [each for kind in _KINDS for each in self.plane.list(kind)]

    def _is_sound(self) -> bool:
        assert not self.kubelet.failures, self.kubelet.failures[0]
        for pod in self.kubelet.pods:
            expected = 0
            if pod.namespace == OPERATOR and pod.restarts:  # on a very busy machine, it rightly gives up its lease
                expected = self._kills + pod.log.read_text().count("the operator lost its lease")
            assert pod.restarts <= expected, f"{pod.name} has crashed:\n{pod.log.read_text()[-5000:]}"
        return True


def _is_ready(item: Object) -> bool:
    is_seen = item.get("status", {}).get("observedGeneration") == item["metadata"]["generation"]
    return bool(is_seen and condition(item).get("status") == "True")
