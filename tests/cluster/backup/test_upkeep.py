"""A run frees a full target, repairs what it finds corrupt, and goes on without a lost catalog or manifest."""

import os

import pytest
import trio

from barnabas.backup.format import CATALOG, manifest_name
from barnabas.backup.saving.base import OtherCluster
from barnabas.backup.saving.run import RunOptions, run_backup
from barnabas.backup.store import Store
from barnabas.client.admin import Admin
from barnabas.client.blocking import Admin as BlockingAdmin
from barnabas.operations.tier.access import BucketFailed
from barnabas.storage.bucket.errors import Full
from barnabas.storage.bucket.folder import FolderBucket
from tests.support.buckets import FaultyBucket
from tests.support.saved_backups import Saved, write

pytestmark = pytest.mark.cluster

HOUR = 500_000
"""The bytes that an hour adds to the topic."""


class SmallDisk(FolderBucket):
    """As on a real disk, a file that replaces another needs room beside it."""

    room = 1 << 40

    def used(self):
        return sum(each.size for each in self.objects(""))

    def _take(self, name, size):
        if self.used() + size > self.room:
            raise Full(self.url, name, "No space left on device")

    def put(self, name, data):
        self._take(name, len(data))
        super().put(name, data)

    def put_file(self, name, source, size):
        self._take(name, size)
        super().put_file(name, source, size)

    def swap(self, name, data, version):
        self._take(name, len(data))
        return super().swap(name, data, version)


class Site:
    def __init__(self, barnabas, folder):
        self.barnabas, self.folder, self.disk = barnabas, folder, SmallDisk(folder)
        self.saved = Saved(folder, "--bootstrap", barnabas.bootstrap)
        self.notices = []

    def run(self, **options):
        async def save():
            async with Admin(self.barnabas.bootstrap) as admin:
                return await run_backup(admin, Store(FaultyBucket(self.disk)), RunOptions(**options), self._note)

        self.notices.clear()
        return trio.run(save)

    def _note(self, event):
        self.notices += [event.text] if hasattr(event, "text") else []

    def write(self, *values, topic="orders"):
        write(self.barnabas.bootstrap, topic, values)

    def trim(self, topic="orders"):
        with BlockingAdmin(self.barnabas.bootstrap) as admin:
            admin.delete_records({(topic, 0): admin.list_offsets({(topic, 0): "latest"})[topic, 0].offset})

    def hours(self, count):
        """In each, retention takes the earlier records, and a run saves the new ones."""
        for _ in range(count):
            self.trim()
            self.write(os.urandom(HOUR))
            self.run()

    def points(self):
        return [each.number for each in trio.run(self.saved.store.points)]

    def chunks(self):
        return sorted(self.folder.glob("chunks/*/*/*"))

    def is_sound(self):
        return self.saved.command("verify").returncode == 0


def spoil(file):
    file.write_bytes(file.read_bytes()[:-1] + b"!")


@pytest.fixture
def site(barnabas, tmp_path):
    barnabas.create_topic("orders")
    return Site(barnabas, tmp_path / "backup")


def test_a_shorter_keep_frees_a_disk_that_has_not_one_byte_left(site):
    site.hours(3)
    site.disk.room = site.disk.used()
    site.write(os.urandom(HOUR))
    with pytest.raises(BucketFailed, match=r"No space left.*keep"):
        site.run(keep_ms=86_400_000)
    assert site.points() == [1, 2, 3]
    site.disk.room = site.disk.used()
    assert (site.run(keep_ms=0).removed, site.is_sound()) == ([1, 2, 3], True)


def test_the_newest_complete_point_stays_although_the_next_has_no_room(site):
    site.hours(2)
    site.barnabas.fail("Fetch", error="TOPIC_AUTHORIZATION_FAILED", times=None)
    site.hours(1)
    site.barnabas.heal()
    site.disk.room = site.disk.used()
    site.write(*(os.urandom(HOUR) for _ in range(3)))
    with pytest.raises(BucketFailed):
        site.run(keep_ms=0)
    assert (site.points(), site.is_sound()) == ([2, 3], True)


@pytest.mark.parametrize("lose", ["manifest", "chunk", "a byte"])
def test_a_point_that_cannot_be_restored_does_not_count_as_the_newest_complete_one(site, lose):
    site.hours(3)
    if lose == "a byte":
        spoil(site.chunks()[-1])
    else:
        (site.chunks()[-1] if lose == "chunk" else site.folder / manifest_name(3)).unlink()
    site.trim()
    site.write(*(os.urandom(HOUR) for _ in range(5)))
    site.disk.room = site.disk.used()
    with pytest.raises(BucketFailed, match="No space"):
        site.run(keep_ms=0, verify_within_runs=1)
    assert (site.points(), len(site.saved.values("orders", index=0))) == ([2, 3], 1)


def test_a_run_that_finds_no_room_takes_its_own_objects_away(site):
    site.hours(1)
    before = site.chunks()
    for topic in ("large", "larger"):
        site.barnabas.create_topic(topic)
        site.write(os.urandom(HOUR), topic=topic)
    site.disk.room = site.disk.used() + HOUR * 3 // 2
    with pytest.raises(BucketFailed):
        site.run()
    assert (site.chunks(), site.is_sound()) == (before, True)
    site.trim("larger")
    assert site.run().missing == ()


def test_a_cluster_that_is_refused_removes_no_point(site):
    site.hours(2)
    with BlockingAdmin(site.barnabas.bootstrap) as admin:
        admin.delete_topics(["orders"])
    with pytest.raises(OtherCluster):
        site.run(keep_ms=0, may_be_rebuilt=True)
    (site.folder / manifest_name(2)).unlink()
    with pytest.raises(OtherCluster):
        site.run(keep_ms=0, may_be_rebuilt=True)
    assert site.points() == [1, 2]


@pytest.mark.parametrize("harm", [spoil, os.unlink])
def test_a_chunk_is_saved_again_for_all_points_that_have_it(site, harm):
    for values in ([b"a"], [b"b", b"c"], [b"d"]):
        site.write(*values)
        site.run()
    harm(site.chunks()[1])
    result = site.run(verify_within_runs=168)
    assert (result.spoilt, result.point.added, site.is_sound()) == ([], 0, True)
    assert ["saved again" in text for text in site.notices] == [True]
    assert site.saved.values("orders", index=1) == [b"a", b"b", b"c"]


def test_a_chunk_whose_records_have_changed_spoils_no_new_point(site):
    site.barnabas.create_topic("users", cleanup_policy="compact")
    for value in (b"old", b"new"):
        write(site.barnabas.bootstrap, "users", [value], key=b"anna")
    site.run()
    site.barnabas.compact("users")
    spoil(site.chunks()[0])
    [problem] = site.run(verify_within_runs=1).spoilt
    assert ("users-0" in problem, site.saved.values("users")) == (True, [b"new"])
    assert site.run(verify_within_runs=1).spoilt == []


@pytest.mark.parametrize("harm", [spoil, os.unlink])
def test_a_run_goes_on_without_the_newest_manifest(site, harm):
    site.write(b"a")
    site.run()
    site.run()
    harm(site.folder / manifest_name(2))
    site.run(keep_ms=86_400_000)
    assert ["all records are saved again" in text for text in site.notices] == [True]
    assert [site.saved.values("orders", index=index) for index in (0, 2)] == [[b"a"], [b"a"]]
    assert (site.run(keep_ms=0).removed, len(site.chunks()), site.is_sound()) == ([1, 2, 3], 1, True)


def test_the_points_outlive_their_catalog(site):
    for value in (b"a", b"b"):
        site.write(value)
        site.run()
    (site.folder / CATALOG).unlink()
    assert (site.points(), site.is_sound()) == ([1, 2], True)
    site.write(b"c")
    assert site.run().point.number > 2
    assert [len(site.saved.values("orders", index=index)) for index in range(3)] == [1, 2, 3]
    assert (len(site.chunks()), site.is_sound()) == (3, True)


def test_the_options_are_read_like_the_settings(site):
    for topic in ("cards", "patients"):
        site.barnabas.create_topic(topic)
    done = site.saved.run("--exclude-topics", "cards,patients", "--exclude-topics", "crads", "--keep", "forever")
    assert [topic.name for topic in site.saved.point().topics] == ["orders"]
    assert done["warnings"] == ["'crads' excludes nothing: it matches the whole name of no topic that this user sees"]
    refused = site.saved.command("run", "--keep", "6m")
    assert (refused.returncode, "6mo" in refused.stderr, site.points()) == (2, True, [1])
