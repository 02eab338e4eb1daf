"""`barnabas backup run`, `list` and `verify` on a running cluster."""

import json
import re
import shutil
import subprocess
import sys

import pytest
import trio

from barnabas.backup.saving import copying
from barnabas.backup.saving.logs import Logs
from barnabas.backup.saving.run import RunOptions, run_backup
from barnabas.backup.store import Store
from barnabas.client.admin import Admin
from barnabas.client.blocking import Admin as BlockingAdmin
from barnabas.operations.tier.access import BucketFailed
from barnabas.storage.bucket.errors import Unavailable
from barnabas.storage.bucket.folder import FolderBucket
from barnabas.testing import kafka
from tests.support import tiered_topics
from tests.support.buckets import FaultyBucket
from tests.support.saved_backups import Saved, SavingSuite, write
from tests.support.waiting import eventually

pytestmark = pytest.mark.cluster


@pytest.fixture
def bootstrap(barnabas):
    return barnabas.bootstrap


@pytest.fixture
def saved(barnabas, tmp_path):
    barnabas.create_topic("orders")
    write(barnabas.bootstrap, "orders", [b"a", b"b"])
    return Saved(tmp_path / "backup", "--bootstrap", barnabas.bootstrap)


def chunks_in(tmp_path):
    return sorted((tmp_path / "backup").glob("chunks/*/*/*"))


class TestBarnabas(SavingSuite):
    pass


def test_a_run_with_nothing_new_fetches_nothing_and_its_folder_is_private(barnabas, saved, tmp_path):
    saved.run()
    barnabas.fail("Fetch", error="TOPIC_AUTHORIZATION_FAILED", times=None)
    assert re.fullmatch(r"Saved point 2: 1 topic, \d+ B, of which 0 B are new.\n", saved.command("run").stdout)
    assert {path.stat().st_mode & 0o77 for path in tmp_path.glob("backup/**/*")} == {0}


def test_a_topic_that_cannot_be_read_spoils_no_other_and_is_continued_later(barnabas, saved):
    barnabas.create_topic(".other")
    saved.run()
    for topic in ("orders", ".other"):
        write(barnabas.bootstrap, topic, [b"c"])
    barnabas.fail("Fetch", error="TOPIC_AUTHORIZATION_FAILED", topic="orders", times=None)
    for _ in range(2):
        assert [each["name"] for each in saved.run("--keep", "0s", code=1)["missing"]] == ["orders"]
    assert [topic.name for topic in saved.point().topics] == [".other"]
    assert [line.split()[-1] for line in saved.command("list").stdout.splitlines()[2:]] == ["complete", "incomplete"]
    barnabas.heal()
    barnabas.fail("Fetch", error="NOT_LEADER_OR_FOLLOWER", times=2)
    assert saved.run("--keep", "0s")["removed_points"] == [1, 3]
    assert [chunk.run for chunk in saved.topic("orders").partitions[0].chunks] == [1, 4]
    assert (saved.values("orders"), saved.values(".other")) == ([b"a", b"b", b"c"], [b"c"])


def test_a_delete_that_the_cleaner_has_forgotten_does_not_come_back(barnabas, saved):
    barnabas.create_topic("users", cleanup_policy="compact", delete_retention_ms=0)
    write(barnabas.bootstrap, "users", [b"here"], key=b"anna")
    saved.run()
    write(barnabas.bootstrap, "users", [None], key=b"anna")

    def is_forgotten():
        write(barnabas.bootstrap, "users", [b"here"], key=b"bert")
        barnabas.move_clock(1)
        barnabas.compact("users")
        return barnabas.values("users") == [b"here"]

    eventually(is_forgotten, "the tombstone is gone")
    assert saved.run()["warnings"] == []
    assert [key for _, key, _ in saved.records("users")] == [b"bert"]


def test_keep_deletes_only_what_no_point_needs(barnabas, saved, tmp_path):
    barnabas.create_topic("gone")
    write(barnabas.bootstrap, "gone", [b"x"])
    saved.run()
    (tmp_path / "backup/points/notes.txt").write_text("mine")
    with BlockingAdmin(barnabas.bootstrap) as admin:
        admin.delete_topics(["gone"])
    assert (saved.run("--keep", "1d")["removed_points"], len(chunks_in(tmp_path))) == ([], 2)
    assert (saved.run("--keep", "0s")["removed_points"], len(chunks_in(tmp_path))) == ([1, 2], 1)
    assert sorted(path.name for path in tmp_path.glob("backup/points/*")) == ["0000000003.json.gz", "notes.txt"]
    assert saved.values("orders") == [b"a", b"b"]


def test_small_chunks_are_merged(barnabas, saved, monkeypatch):
    monkeypatch.setattr(copying, "MERGED_AT_ONCE", 2)
    saved.run()
    write(barnabas.bootstrap, "orders", [b"c"])
    saved.run()
    assert (len(saved.topic("orders").partitions[0].chunks), saved.values("orders")) == (1, [b"a", b"b", b"c"])
    assert saved.command("verify").returncode == 0


def test_verify_names_a_corrupt_object_and_the_next_run_replaces_a_lost_one(saved, tmp_path):
    saved.run()
    saved.run()
    [chunk] = chunks_in(tmp_path)
    chunk.write_bytes(chunk.read_bytes()[:-1] + b"!")
    done = saved.command("verify", "--json")
    [problem] = json.loads(done.stdout)["problems"]
    assert (done.returncode, chunk.name in problem["text"], problem["points"]) == (1, True, [1, 2])
    saved.run("--full")
    assert "the newest, 3, is sound" in saved.command("verify").stderr
    saved.run("--full", "--keep", "0s")
    assert saved.command("verify").returncode == 0
    chunks_in(tmp_path)[0].unlink()
    assert "does not exist" in saved.command("verify").stderr
    assert "has lost objects" in saved.run()["warnings"][0]
    assert saved.values("orders") == [b"a", b"b"]
    (tmp_path / "backup/backup.json").unlink()
    shutil.rmtree(tmp_path / "backup/points")
    assert "but no backup.json" in saved.command("run").stderr


def test_records_and_topics_may_be_deleted_during_a_run(barnabas, saved, monkeypatch):
    barnabas.create_topic("gone")
    write(barnabas.bootstrap, "gone", [b"x"])
    copy = Logs.copy

    async def after_deletes(logs, cluster, bounds):
        await Admin(cluster).delete_records({("orders", 0): 1})
        await Admin(cluster).delete_topics(["gone"])
        while not (await cluster.refresh(["gone"])).topics["gone"].error:  # noqa: ASYNC110
            await trio.sleep(0.01)
        await copy(logs, cluster, bounds)

    monkeypatch.setattr(Logs, "copy", after_deletes)
    assert sorted(saved.run()["warnings"]) == [
        "orders-0: offsets 0 to 0 were deleted before a run could save them",
        "topic gone was deleted during the run, so the point does not have it",
    ]
    assert ([topic.name for topic in saved.point().topics], saved.values("orders")) == (["orders"], [b"b"])


@pytest.mark.costly
@pytest.mark.parametrize("later", [[], [b"x", b"y", b"z"]], ids=["shorter", "grown again"])
def test_a_log_that_went_back_is_saved_again(tmp_path, later):
    def run(directory, values):
        with kafka(directory=tmp_path / directory) as running:
            write(running.bootstrap, "orders", values)
            saved = Saved(tmp_path / "backup", "--bootstrap", running.bootstrap)
            return saved.run()["warnings"], saved.values("orders")

    run("first", [b"a"])
    shutil.copytree(tmp_path / "first", tmp_path / "copy")
    assert run("first", [b"b", b"c"]) == ([], [b"a", b"b", b"c"])
    [warning], values = run("copy", later)
    assert ("was truncated" in warning, values) == (True, [b"a", *later])


async def save(bootstrap, bucket):
    async with Admin(bootstrap) as admin:
        return await run_backup(admin, Store(bucket), RunOptions(keep_ms=0))


@pytest.mark.parametrize("carried_out", [False, True])
@pytest.mark.parametrize(("method", "ending"), [("put_file", ".log"), ("put", ".json.gz"), ("delete", "")])
def test_a_failed_write_harms_no_point(barnabas, saved, tmp_path, method, ending, carried_out):
    saved.run()
    write(barnabas.bootstrap, "orders", [b"c"])
    bucket = FaultyBucket(FolderBucket(tmp_path / "backup"))
    bucket.fail_next(method, ending=ending, error=Unavailable, carried_out=carried_out)
    with pytest.raises(BucketFailed):
        trio.run(save, barnabas.bootstrap, bucket)
    assert saved.command("verify").returncode == 0
    saved.run("--keep", "0s")
    assert (saved.values("orders"), len(chunks_in(tmp_path))) == ([b"a", b"b", b"c"], 2)


STALLS = """
import sys, trio
from barnabas.backup.saving import copying, fetching, lock, run
from barnabas.cli.main import main
copying.CHUNK_BYTES, fetching.FETCH_BYTES, run.PROGRESS_SECONDS, lock.RENEW_SECONDS = 1, 1, 0.05, 0.05
advance = fetching.Fetcher.advance
fetching.Fetcher.advance = lambda *it: trio.sleep_forever() if it[3].saved.chunks else advance(*it)
main(sys.argv[1:])
"""


@pytest.mark.costly
def test_a_second_run_is_refused_and_a_killed_one_is_continued(barnabas, saved):
    write(barnabas.bootstrap, "orders", [b"c"])
    with subprocess.Popen([sys.executable, "-c", STALLS, "backup", "run", saved.place, *saved.cluster]) as first:
        try:
            eventually(lambda: (found := trio.run(saved.store.catalog)) and found[0].progress, "some progress")
            second = saved.command("run")
        finally:
            first.kill()
    assert (second.returncode, "another run is writing" in second.stderr) == (1, True)
    assert saved.command("list").stdout.startswith("The backup has no point yet")
    saved.run()
    assert [chunk.run for chunk in saved.topic("orders").partitions[0].chunks] == [1, 2]
    assert saved.values("orders") == [b"a", b"b", b"c"]


def test_the_backup_of_another_cluster_is_continued_only_on_request(saved, tmp_path):
    saved.run()
    with kafka() as other:
        new = Saved(tmp_path / "backup", "--bootstrap", other.bootstrap)
        assert "run the command once with --full" in new.command("run").stderr
        assert [new.run(*words)["point"]["topics"] for words in (["--full"], [])] == [0, 0]
    assert saved.values("orders", index=0) == [b"a", b"b"]


@pytest.mark.turns("release")
@pytest.mark.parametrize("release", ["2.1", "2.8", "3.9"])
def test_older_releases_of_kafka_are_saved(barnabas, saved, release):
    barnabas.pretend(release)
    saved.run()
    assert saved.values("orders") == [b"a", b"b"]


@pytest.mark.costly
def test_a_tiered_topic_is_saved_from_its_start(tmp_path):
    with kafka(tiered=True, settings=tiered_topics.QUICK) as running:
        tiered_topics.create(running.bootstrap, "clicks")
        tiered_topics.fill(running.bootstrap, "clicks", range(40))
        assert tiered_topics.wait_until_tiered(running.bootstrap, "clicks") > 30
        saved = Saved(tmp_path / "backup", "--bootstrap", running.bootstrap)
        saved.run()
    assert saved.values("clicks") == [tiered_topics.value_of(key) for key in range(40)]
    assert len(saved.topic("clicks").partitions[0].chunks) == 2


def test_a_connectors_progress_is_not_ahead_of_its_records(barnabas, saved, monkeypatch):
    """The copy of a compacted log may go beyond the end that was listed."""
    barnabas.create_topic("progress", cleanup_policy="compact")
    for value in (b"a", b"b"):
        write(barnabas.bootstrap, "progress", [value], key=b"connector")
    barnabas.compact("progress")
    barnabas.create_topic("gone")
    copy, rest = Logs.copy, [b"c"]

    async def beside_a_connector(*arguments):
        if rest:
            barnabas.create_topic("new")
            for topic in ("orders", "new", "progress"):
                write(barnabas.bootstrap, topic, rest, key=b"connector")
            with BlockingAdmin(barnabas.bootstrap) as admin:
                admin.alter_group_offsets("counter", {("orders", 0): 3})
                admin.delete_topics(["gone"])
            rest.clear()
        await copy(*arguments)

    monkeypatch.setattr(Logs, "copy", beside_a_connector)
    assert saved.run()["warnings"] == []
    assert (saved.values("progress"), saved.values("orders")) == ([b"b", b"c"], [b"a", b"b", b"c"])
    assert (saved.values("new"), saved.group("counter").offsets[0].offset) == ([b"c"], 3)
    assert [topic.name for topic in saved.point().topics] == ["new", "orders", "progress"]
    assert saved.command("verify").returncode == 0
