"""A restore drill beside the running original, and a return from retained volumes."""

from __future__ import annotations

import subprocess

import pytest

from barnabas.kube.cluster.adoption import AS_COPY, AS_ORIGINAL
from tests.support.kube.control_plane import path_of
from tests.support.kube.installed import condition
from tests.support.kube.shop import STORAGE, Shop, manifests, restored
from tests.support.waiting import eventually

pytestmark = pytest.mark.proof
CLUSTER = manifests(replicas=3, storage=STORAGE)[0]
CLAIMS = "persistentvolumeclaims"


@pytest.fixture(scope="module", autouse=True)
def _created(shop: Shop) -> None:
    shop.plane.apply(CLUSTER)
    shop.settle()
    shop.ask("topic", "create", "kept")


def reaches(shop: Shop, namespace: str, reason: str) -> None:
    eventually(lambda: condition(shop.plane.get("kafkas", "shop", namespace)).get("reason") == reason, reason, 0.5)


def test_retained_volumes_return_with_their_topics(shop: Shop) -> None:
    plane, disks = shop.plane, shop.plane.directory / "disks"
    cluster_id, claims = shop.status()["clusterId"], plane.list(CLAIMS)
    plane.delete("kafkas", "shop")
    shop.until(lambda: not shop.nodes(), "the pods are gone")
    plane.kubectl("delete", "pvc,secrets,configmaps", "--selector", "barnabas.io/cluster=shop")
    for old in claims:
        new = plane.request(
            "POST", path_of(CLAIMS), {"metadata": {"name": old["metadata"]["name"]}, "spec": old["spec"]}
        )
        (disks / old["metadata"]["uid"]).rename(disks / new["metadata"]["uid"])
    plane.apply(CLUSTER)
    reaches(shop, "default", "NotAdopted")
    plane.kubectl("annotate", "kafka", "shop", f"{AS_ORIGINAL}=default/{cluster_id}")
    shop.settle()
    assert "kept" in str(shop.ask("topic", "list"))


def test_a_copy_runs_beside_its_original(shop: Shop) -> None:
    plane, disks = shop.plane, shop.plane.directory / "disks"
    plane.kubectl("create", "namespace", "drill")
    eventually(lambda: plane.get("serviceaccounts", "default", "drill"), "the namespace takes pods", 0.2)
    for plural in (CLAIMS, "secrets", "configmaps", "pods"):
        for old in (each for each in plane.list(plural) if "shop" in each["metadata"]["name"]):
            new = plane.request("POST", path_of(plural, "", "drill"), restored(old, "drill"))
            if plural == CLAIMS:
                subprocess.check_call(["cp", "-a", disks / old["metadata"]["uid"], disks / new["metadata"]["uid"]])

    def is_held_back() -> bool:
        logs = [pod.log for pod in shop.nodes() if pod.namespace == "drill" and pod.log.exists()]
        return sum("this pod was restored" in log.read_text() for log in logs) == 3

    eventually(is_held_back, "the restored pods fail", 0.5)
    plane.request("POST", path_of("kafkas", "", "drill"), restored(plane.list("kafkas")[0], "drill"))
    reaches(shop, "drill", "NotAdopted")
    plane.kubectl("annotate", "-n", "drill", "kafka", "shop", f"{AS_COPY}=drill/{shop.status()['clusterId']}")
    reaches(shop, "drill", "Reconciled")
    reaches(shop, "default", "Reconciled")
    assert ".drill." not in str([shop.ask(part, "describe") for part in ("quorum", "cluster")])
    assert shop.forbidden() == []
