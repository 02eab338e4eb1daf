"""Restored and retained volumes."""

import pytest

from barnabas.kube.api.objects import CONFIG_MAP, POD, SECRET, VOLUME_CLAIM, secret_data
from barnabas.kube.cluster import names
from barnabas.kube.cluster.adoption import AS_COPY, AS_ORIGINAL
from barnabas.kube.cluster.spec import KAFKA
from tests.support.kube.accounts import new_account, starts_with
from tests.support.kube.shop import restored
from tests.unit.kube.cluster.test_reconciler import shop_with

CLAIM, OTHER_ID, BUCKET = "data-shop-kafka-0", "bDC8Gy2QRtynCQ3fi7bZ3g", "barnabas.remote.storage.url"


def copy(shop, *more):
    for type in (VOLUME_CLAIM, SECRET, CONFIG_MAP, *more, KAFKA.type):
        for each in shop.api.list(type):
            shop.api.put(restored(each, "drill"))
    return shop.settings()["barnabas.cluster.id"]


async def change_copy(shop, annotations=None, **spec):
    """Returns the copy's conditions, as text."""
    shop.api.patch(KAFKA.type, "drill", "shop", {"metadata": {"annotations": annotations or {}}, "spec": spec})
    await shop.rest()
    return str(shop.api.get(KAFKA.type, "drill", "shop")["status"]["conditions"])


def pod(shop, namespace="drill"):
    return shop.api.get(POD, namespace, "shop-kafka-0")


def trust(shop, namespace):
    return secret_data(shop.api.get(SECRET, namespace, "shop-kafka-0"))["cluster-ca.crt"]


def unmark(shop):
    notes = {names.NAMESPACE: None, names.CLAIM_UID: None}
    shop.api.patch(VOLUME_CLAIM, "ns", CLAIM, {"metadata": {"annotations": notes}})


@pytest.mark.parametrize("is_marked", [True, False])
async def test_a_copy_starts_only_when_adopted_and_with_another_ca(autojump_clock, is_marked):
    async with shop_with() as shop:
        await shop.found()
        original = shop.uids(), trust(shop, "ns")
        if not is_marked:
            unmark(shop)
        id = copy(shop)
        assert f"{AS_COPY}=drill/{id}" in await change_copy(shop, {AS_COPY: f"ns/{id}"})
        assert f"and not to {OTHER_ID}" in await change_copy(shop, {AS_COPY: f"drill/{OTHER_ID}"})
        assert (shop.uids(), trust(shop, "drill")) == original
        await change_copy(shop, {AS_COPY: f"drill/{id}"})
        assert "--no-initial-controllers" in str(pod(shop))
        assert trust(shop, "ns") == original[1]
        assert original[1] not in trust(shop, "drill")
        assert shop.get(VOLUME_CLAIM, CLAIM)["metadata"]["annotations"][names.NAMESPACE] == "ns"


async def test_a_copy_shares_neither_a_bucket_nor_a_ca(autojump_clock):
    async with shop_with(config={BUCKET: "s3://a"}) as shop:
        await shop.found()
        assert "Copy the bucket" in await change_copy(shop, {AS_COPY: f"drill/{copy(shop)}"})
        said = await change_copy(shop, kafka={"config": {BUCKET: "s3://b"}}, clusterCa={"secretName": "ours"})
        assert ("remove spec.clusterCa" in said, pod(shop)) == (True, None)
        await change_copy(shop, clusterCa=None)
        assert pod(shop)


async def test_a_cluster_moves_with_its_ca_once_the_original_is_gone(autojump_clock):
    async with shop_with() as shop:
        await shop.found()
        id, restored_pod = copy(shop, POD), pod(shop)["metadata"]["uid"]
        await shop.patch(KAFKA.type, "shop", metadata={"annotations": {"barnabas.io/pause-reconciliation": "true"}})
        await shop.patch(KAFKA.type, "shop", status={"clusterId": id})
        assert "ns/shop has this cluster" in await change_copy(shop, {AS_ORIGINAL: f"drill/{id}"})
        shop.api.delete(KAFKA.type, "ns", "shop")
        await change_copy(shop, {"look": "again"})
        assert pod(shop)["metadata"]["uid"] != restored_pod
        assert trust(shop, "drill") == trust(shop, "ns")


async def test_a_pod_starts_only_with_the_account_that_it_was_made_for(autojump_clock, tmp_path):
    async with shop_with() as shop:
        first = new_account(shop.api, "ns")
        await shop.found()
        made, namesake = pod(shop, "ns"), new_account(shop.api, "ns")
        assert [starts_with(made, each, tmp_path) for each in (first, namesake)] == [True, False]
        await shop.patch(
            POD, "shop-kafka-0", status={"containerStatuses": [{"name": "kafka", "state": {"running": {}}}]}
        )
        assert shop.uids() == {made["metadata"]["uid"]}
        await shop.patch(POD, "shop-kafka-0", status=None)
        assert starts_with(pod(shop, "ns"), namesake, tmp_path)


async def test_a_running_cluster_starts_no_node_on_a_claim_from_elsewhere(autojump_clock):
    async with shop_with() as shop:
        await shop.found()
        shop.delete_all(POD)
        await shop.patch(VOLUME_CLAIM, CLAIM, metadata={"annotations": {names.NAMESPACE: "far"}})
        assert ("comes from the namespace far" in shop.condition(), shop.uids()) == (True, set())


async def test_retained_volumes_return_and_a_mistyped_id_can_be_corrected(autojump_clock):
    async with shop_with() as shop:
        id, claim = shop.settings()["barnabas.cluster.id"], shop.get(VOLUME_CLAIM, CLAIM)
        shop.delete_all(KAFKA.type)
        await shop.rest()
        shop.delete_all(POD, VOLUME_CLAIM, SECRET, CONFIG_MAP)
        shop.api.put(claim | {"metadata": {"name": CLAIM, "namespace": "ns"}})
        await shop.apply(replicas=1)
        assert ("ns/CLUSTER_ID" in shop.condition(), shop.api.list(CONFIG_MAP)) == (True, [])
        for given in (OTHER_ID, id):
            await shop.patch(KAFKA.type, "shop", metadata={"annotations": {AS_ORIGINAL: f"ns/{given}"}})
            assert shop.settings()["barnabas.cluster.id"] == given
            assert "--no-initial-controllers" in str(pod(shop, "ns"))


async def test_a_namespace_of_the_same_name_elsewhere_does_not_get_the_originals_bucket(autojump_clock):
    types = VOLUME_CLAIM, SECRET, CONFIG_MAP, POD, KAFKA.type
    async with shop_with(config={BUCKET: "s3://a"}) as shop:
        await shop.found()
        id = shop.settings()["barnabas.cluster.id"]
        await shop.patch(KAFKA.type, "shop", metadata={"annotations": {AS_ORIGINAL: f"ns/{id}"}})
        backup = [restored(each, "ns") for type in types for each in shop.api.list(type)]
        shop.delete_all(KAFKA.type)
        await shop.rest()
        shop.delete_all(*types)
        for each in backup:
            shop.api.put(each)
        await shop.rest()
        value = f"{shop.get(KAFKA.type, 'shop')['metadata']['uid']}/{id}"
        assert (f"{AS_COPY}={value}" in shop.condition(), shop.uids()) == (True, set())
        await shop.patch(KAFKA.type, "shop", metadata={"annotations": {AS_COPY: value}})
        assert "Copy the bucket" in shop.condition()
        await shop.patch(KAFKA.type, "shop", spec={"kafka": {"config": {BUCKET: "s3://b"}}})
        assert pod(shop, "ns")


async def test_restored_pods_of_an_earlier_operator_end_before_any_adoption(autojump_clock):
    async with shop_with() as shop:
        await shop.found()
        original = shop.uids()
        unmark(shop)
        copy(shop, POD)
        assert "NotAdopted" in await change_copy(shop)
        assert shop.uids() == original
