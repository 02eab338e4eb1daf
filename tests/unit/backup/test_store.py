"""Reading a backup: its points, and a partition's batches from any offset."""

import pytest

from barnabas.backup import format as fmt
from barnabas.backup.store import as_url, open_store
from barnabas.operations.errors import InvalidInput
from barnabas.operations.tier.access import BucketFailed
from barnabas.protocol.acls import Acl, AclOperation, AclResource


async def test_a_manifest_comes_back_as_it_was_written_and_corruption_is_noticed(tmp_path):
    store = open_store(str(tmp_path / "a b%20"))
    acl = Acl(AclResource.TOPIC, "orders", "User:billing", AclOperation.READ)
    point = fmt.Point(number=1, cluster_id="c", started_ms=1, finished_ms=2, acls=(acl,))
    await store.bucket.put(fmt.manifest_name(1), fmt.encode_point(point))
    assert await store.point(1) == point
    file = tmp_path / "a b%20" / fmt.manifest_name(1)
    file.write_bytes(file.read_bytes()[:-1])
    with pytest.raises(BucketFailed, match="corrupt"):
        await store.point(1)


async def test_a_place_without_a_backup_and_a_later_format_are_refused(tmp_path):
    with pytest.raises(InvalidInput, match="there is no backup"):
        await open_store(str(tmp_path)).points()
    (tmp_path / "backup.json").write_text('{"format": 2, "points": 7}')
    with pytest.raises(BucketFailed, match="it has format 2"):
        await open_store(str(tmp_path)).points()


async def test_without_a_catalog_the_manifests_give_the_points_but_not_that_of_a_run_that_died(tmp_path):
    store = open_store(str(tmp_path))
    for number, runs in {1: [1], 2: [2], 3: [1, 3], 4: [1, 3, 4]}.items():  # run 3 has continued point 1
        chunks = tuple(fmt.Chunk(0, 1, run, 0, 1, "") for run in runs)
        topic = fmt.Topic(
            name="t", id="", replication_factor=1, partitions=(fmt.Partition(start=0, end=1, chunks=chunks),)
        )
        point = fmt.Point(number=number, cluster_id="c", started_ms=1, finished_ms=2, topics=(topic,))
        await store.bucket.put(fmt.manifest_name(number), fmt.encode_point(point))
    await store.bucket.put(fmt.manifest_name(5), b"corrupt")
    assert [each.number for each in await store.points()] == [1, 3, 4]
    assert (await store.rebuilt_catalog()).last_run > 5


@pytest.mark.parametrize(
    "place", ["s3:bucket/shop", "s3:/bucket", "nas:/backup", "anna:hush@nas:backup", "~nobody-here/x"]
)
def test_a_remote_place_does_not_become_a_local_folder(place):
    with pytest.raises(InvalidInput, match=r"s3://bucket/prefix") as raised:
        as_url(place)
    assert "hush" not in str(raised.value)


def test_a_folder_may_have_a_colon_or_be_in_the_home_folder(monkeypatch):
    monkeypatch.setenv("HOME", "/home/anna")
    monkeypatch.chdir("/")
    assert [as_url(it) for it in ("./a:b", "a/09:00", "~/a")] == [
        "file:///a%3Ab",
        "file:///a/09%3A00",
        "file:///home/anna/a",
    ]
