"""A real S3 server keeps the contract of buckets, and its refusals become errors that an operator can act on."""

import traceback
from concurrent.futures import ThreadPoolExecutor

import pytest

from barnabas.storage.bucket.bucket import all_objects
from barnabas.storage.bucket.errors import Refused
from barnabas.storage.bucket.location import BucketLocation
from barnabas.storage.bucket.opening import open_bucket
from barnabas.storage.disk.disk import StorageError
from tests.support.bucket_contract import BrokenDisk, BucketContract, Bytes, names
from tests.support.seaweedfs import KEY_ID


@pytest.fixture
def bucket(seaweedfs):
    return open_bucket(seaweedfs.new_location())


class TestSeaweedFS(BucketContract):
    racers = races = 2  # each loser waits seconds for the server's lock


def test_more_objects_than_a_page_are_listed_and_deleted(bucket):
    many = [f"a/{number:04}" for number in range(1010)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: bucket.put(name, b""), many))
    assert names(all_objects(bucket, "a")) == names(bucket.objects("a", limit=2000)) == many
    bucket.delete(many[1:])
    assert names(bucket.objects("")) == many[:1]


def test_an_upload_in_parts_works_with_checksums(seaweedfs):
    bucket, data = open_bucket(seaweedfs.new_location({"checksum": "sha256"})), b"x" * (6 << 20)
    bucket.put_file("a", Bytes(data), len(data))
    bucket.copy("a", "b")
    assert bucket.get("b").data == data


def test_a_failed_upload_is_aborted(seaweedfs, bucket):
    class Counting(BrokenDisk):
        def read(self, position, size):
            self.unfinished = seaweedfs.unfinished_uploads()
            return super().read(position, size)

    before, source = seaweedfs.unfinished_uploads(), Counting(2 << 20)
    with pytest.raises(StorageError):
        bucket.put_file("a", source, 12 << 20)
    assert (source.unfinished, seaweedfs.unfinished_uploads()) == (before + 1, before)


def test_wrong_keys_are_refused_and_not_shown(seaweedfs):
    wrong = "not-" + "the-secret"
    bucket = open_bucket(seaweedfs.new_location({"secret.access.key": wrong}))
    for request in (
        lambda: bucket.get("a"),
        lambda: bucket.put("a", b""),
        lambda: bucket.swap("a", b"", None),
        lambda: bucket.objects("a"),
        lambda: bucket.copy("a", "b"),
        lambda: bucket.delete(["a", "b"]),
    ):
        with pytest.raises(Refused, match="refuses the keys") as caught:
            request()
        shown = "".join(traceback.format_exception(caught.value))
        assert wrong not in shown
        assert KEY_ID not in shown


def test_a_missing_bucket_is_not_a_missing_object(seaweedfs):
    bucket = open_bucket(BucketLocation("s3://no-such-bucket/prefix", seaweedfs.new_location().options))
    with pytest.raises(Refused, match="the bucket does not exist"):
        bucket.get("head")
