"""Restores into a real cluster, from buckets that the tests write themselves, with a failure at each step."""

import glob
import itertools
import shutil
from functools import partial

import pytest
import trio

from barnabas.client import blocking
from barnabas.client.admin import TOPIC, Admin, NewTopic
from barnabas.operations.api import execute_restore, plan_restore, tier_status, verify_bucket
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.storage.bucket.errors import Unavailable
from barnabas.storage.bucket.folder import FolderBucket
from barnabas.testing import cluster, kafka
from tests.support.buckets import FaultyBucket
from tests.support.clusters.wire import Wire
from tests.support.stored_topics import CLUSTER, EPOCH, FOLDER, TIME, TOPIC_ID, put_head, put_segment, put_topic
from tests.support.tiered_topics import QUICK, command, create, fill, read, replicas_of, wait_until_tiered
from tests.support.waiting import eventually
from tests.support.workloads.producer import wait_for_isr

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    return tmp_path_factory.mktemp("cluster")


@pytest.fixture(scope="module")
def running(directory):
    with kafka(tiered=True, directory=directory, settings=QUICK) as started:
        yield started


@pytest.fixture
def target(running, directory):
    return FaultyBucket(FolderBucket(str(directory / "remote-storage")))


@pytest.fixture
def source():
    bucket = FaultyBucket()
    bucket.topic = put_topic(bucket.store, retention_ms="-1")
    return bucket


async def restore(running, source, target, name, **how):
    async with Admin(running.bootstrap) as admin:
        plans = await plan_restore(admin, source, {"orders": name}, target=target, **how)
        [result] = await execute_restore(admin, source, plans, target=target)
    return result


async def offsets(running, name):
    async with Admin(running.bootstrap) as admin:
        return [(await admin.list_offsets({(name, 0): point}))[name, 0].offset for point in ("earliest", "latest")]


async def problems(running, target, name):
    async with Admin(running.bootstrap) as admin:
        topic = (await admin.describe_topics([name]))[name]
    [result] = await verify_bucket(target, [topic.topic_id], deep=True)
    assert result.segments
    return [*result.bad_objects, *result.orphans]


async def test_a_run_that_fails_at_any_write_is_finished_by_the_next(running, source, target):
    before = dict(source.store.contents)
    steps = [("put", ""), ("put_file", ".log"), ("put_file", ".index"), ("swap", "head")]
    for number, ((method, ending), carried_out) in enumerate(itertools.product(steps, (False, True))):
        name = f"again-{number}"
        target.fail_next(method, ending=ending, error=Unavailable, carried_out=carried_out)
        assert "the test says so" in (await restore(running, source, target, name)).error
        result = await restore(running, source, target, name)
        assert (result.plan.action, result.error, await offsets(running, name)) == ("resume", None, [0, 6])
    assert (await restore(running, source, target, name)).plan.action == "done"
    assert source.store.contents == before
    assert await problems(running, target, name) == []


async def test_no_client_takes_an_unfinished_topic_for_empty(running, source, target):
    target.fail_next("swap", ending="head")
    await restore(running, source, target, "unfinished")
    wanted = FetchRequest.FetchTopic(
        topic="unfinished", partitions=[FetchRequest.FetchPartition(partition_max_bytes=1)]
    )
    with Wire(running.bootstrap) as wire:
        answer = wire.ask(FetchRequest(topics=[wanted], session_epoch=-1), 12, FetchResponse)
    assert answer.responses[0].partitions[0].error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    async with Admin(running.bootstrap) as admin:
        [status] = await tier_status(admin, ["unfinished"])
        end = (await admin.list_offsets({("unfinished", 0): "latest"}, patience=0))["unfinished", 0]
        epoch = (await admin.describe_topics(["unfinished"]))["unfinished"].partitions[0].leader_epoch
    assert (status.restoring_from, end.retriable, epoch > EPOCH) == (f"{CLUSTER}/{TOPIC_ID}", True, True)


async def test_the_original_may_move_on_between_two_runs(running, source, target):
    target.fail_next("swap", ending="head")
    await restore(running, source, target, "moved-on")
    put_head(source.store, [source.topic[1][2], put_segment(source.store, 6)], start=4)
    assert (await restore(running, source, target, "moved-on")).error is None
    assert await offsets(running, "moved-on") == [4, 8]
    assert await problems(running, target, "moved-on") == []


async def test_a_missing_object_is_never_skipped(running, source, target):
    name = f"{FOLDER}/{source.topic[1][1].log_key}"
    source.store.delete([name])
    assert name in (await restore(running, source, target, "holed")).error


async def test_a_partition_whose_head_is_missing_is_not_restored_as_empty(running, source, target):
    head = source.store.contents.pop(f"{FOLDER}/head")
    assert f"{FOLDER}/head cannot be used" in str((await restore(running, source, target, "headless")).error)
    source.store.put(f"{FOLDER}/head", head)
    assert (await restore(running, source, target, "headless")).error is None
    assert await offsets(running, "headless") == [0, 6]


async def test_a_topic_in_use_is_left_alone(running, source, target):
    async with Admin(running.bootstrap) as admin:
        await admin.create_topics([NewTopic("taken")])
        held = await admin.alter_configs(TOPIC, {"taken": {"barnabas.restore.source": f"{CLUSTER}/{TOPIC_ID}"}})
    assert "only be set when a topic is created" in str(held["taken"])
    result = await restore(running, source, target, "taken")
    assert (result.plan.action, "has a topic taken already" in result.error) == ("refuse", True)
    assert set(target.counts()) == {"get"}


@pytest.mark.parametrize(
    ("own", "asked", "now_ms", "expected"),
    [
        ({}, {}, TIME + 1000, {}),
        ({}, {}, TIME + 10**10, {"retention.ms": "-1", "local.retention.ms": "604800000"}),
        (
            {"retention_ms": "50", "local_retention_ms": "9"},
            {},
            TIME + 99,
            {"retention.ms": "-1", "local.retention.ms": "9"},
        ),
        ({"retention_bytes": "10"}, {}, TIME, {"retention.bytes": "-1", "local.retention.bytes": "10"}),
        ({}, {"retention.ms": "50"}, TIME + 99, {"retention.ms": "50"}),
    ],
)
async def test_retention_does_not_undo_a_restore_unless_asked(running, target, own, asked, now_ms, expected):
    source = FaultyBucket()
    put_topic(source.store, **own)
    async with Admin(running.bootstrap) as admin:
        [plan] = await plan_restore(admin, source, target=target, settings=asked, now_ms=now_ms)
    assert (plan.action, plan.replication_factor) == ("create", 1)
    assert plan.settings == {"remote.storage.enable": "true", **expected}
    assert any("at once" in note for note in plan.notes) == bool(expected)


async def test_a_topic_without_its_description_is_not_passed_over(running, source, target):
    source.store.delete([f"{CLUSTER}/{TOPIC_ID}/topic"])
    async with Admin(running.bootstrap) as admin:
        [plan] = await plan_restore(admin, source, target=target)
    assert (plan.action, plan.reason) == ("refuse", "it has no description in the bucket")


def test_deleting_an_unfinished_topic_removes_its_copies(running, source, target, directory):
    target.fail_next("swap", ending="head")
    trio.run(restore, running, source, target, "given-up")
    with blocking.Admin(running.bootstrap) as admin:
        copies = f"remote-storage/*/{admin.describe_topics(['given-up'])['given-up'].topic_id}/0/*/*"
        assert list(directory.glob(copies))
        admin.delete_topics(["given-up"])
    eventually(lambda: not glob.glob(copies, root_dir=directory))  # Path.glob raises if a folder goes meanwhile


@pytest.mark.costly
def test_brokers_may_crash_or_miss_the_restore(source, tmp_path):
    with cluster(brokers=3, controllers=1, tiered=True, directory=tmp_path, settings=QUICK) as three:
        target = FaultyBucket(FolderBucket(str(tmp_path / "remote-storage")))
        crashing, absent, last = three.brokers
        target.fail_next("swap", ending="head")
        trio.run(restore, three, source, target, "t")
        absent.kill()
        target.fail_next("swap", ending="head", carried_out=True)
        trio.run(restore, three, source, target, "t")
        eventually(lambda: [each.end_offset for each in replicas_of(three.bootstrap, "t")] == [6, 6])
        crashing.kill()
        crashing.start()
        assert trio.run(restore, three, source, target, "t").error is None
        absent.start()
        wait_for_isr(three.bootstrap, "t", 3)
        for each in (crashing, last):
            each.stop()
        assert trio.run(offsets, three, "t") == [0, 6]
        done = command("consume", "t", "--from", "beginning", "--max-records", "6", "--bootstrap", absent.listener)
        assert done.out.splitlines() == [f"value {offset}" for offset in range(6)]


@pytest.mark.costly
def test_a_drain_moves_tiered_topics_and_waits_for_no_unfinished_restore(source, tmp_path):
    with cluster(brokers=2, controllers=1, tiered=True, directory=tmp_path, settings=QUICK) as two:
        at, target = two.bootstrap, FaultyBucket(FolderBucket(str(tmp_path / "remote-storage")))
        create(at, "t", partitions=2)
        for partition in range(2):
            fill(at, "t", range(5), partition=partition)
            wait_until_tiered(at, "t", partition)
        target.fail_next("swap", ending="head")
        trio.run(partial(restore, two, source, target, "copy", replication_factor=1))
        with blocking.Admin(at) as admin:
            broker = admin.describe_topics(["copy"])["copy"].partitions[0].leader
        drain = partial(command, "broker", "drain", str(broker), "--wait", "--yes", "--bootstrap", at)
        refused = drain()
        assert (refused.code, "Topic copy is being restored" in refused.err) == (1, True)
        assert f"1 partition could not begin to leave broker {broker}" in refused.out
        assert "on the way" not in refused.out
        assert trio.run(restore, two, source, target, "copy").error is None
        assert "is empty" in drain().out
        assert trio.run(offsets, two, "copy") == [0, 6]
        assert [[key for _, key, _ in read(at, "t", partition)] for partition in range(2)] == [list("01234")] * 2


def test_the_commands(running, tmp_path):
    put_topic(FolderBucket(str(tmp_path)))
    run, bucket = partial(command, "tier"), ("--bucket", tmp_path.as_uri())
    here = ("--bootstrap", running.bootstrap)
    assert run("status", *bucket).words[-1][:4] == [CLUSTER, "orders", TOPIC_ID, "1"]
    assert run("restore", "orders=copy", "--dry-run", "--json", *bucket, *here).json[0]["action"] == "create"
    assert run("status", "copy", *here).code == 1
    done = run("restore", "orders=copy", *bucket, *here)
    assert (done.code, ["copy", "0", "0", "6"] in [line[:4] for line in done.words]) == (0, True), done.err
    [status] = run("status", "copy", "--json", *here).json
    assert (status["state"], status["partitions"][0]["local_start_offset"]) == ("ok", 6)
    assert "tiers local 0 B, remote" in command("topic", "describe", "copy", *here).out
    assert run("verify", "--deep", *here).code == 0
    next(tmp_path.glob("**/*.log")).unlink()
    damaged = run("verify", *bucket)
    assert (damaged.code, ".log: it is missing (offsets" in damaged.err) == (1, True)
    assert run("restore", "nothing", *bucket, *here).code == 2


def test_verify_finds_partitions_and_topics_whose_objects_are_all_gone(tmp_path):
    with kafka(tiered=True, directory=tmp_path, settings=QUICK) as started:
        at, folders = started.bootstrap, {}
        for topic in ("kept", "lost"):
            create(at, topic)
            fill(at, topic, range(5))
            wait_until_tiered(at, topic)
            [folders[topic]] = set(tmp_path.glob("remote-storage/[!.]*/*")) - set(folders.values())
        assert command("tier", "verify", "--bootstrap", at).code == 0
        for gone in (folders["lost"] / "0", folders["lost"]):
            shutil.rmtree(gone)
            done = command("tier", "verify", "--bootstrap", at)
            assert (done.code, done.err.count("/0/head: it is missing, or does not list offsets 0 to")) == (1, 1)
        assert command("tier", "verify", "kept", "--bootstrap", at).code == 0
        create(at, "plain", settings={"remote.storage.enable": "false"})
        said = command("tier", "status", "plain", "--bootstrap", at).out
        assert said == "plain: it does not have remote.storage.enable=true\n"


def test_verify_fails_if_the_url_has_no_topics(tmp_path):
    done = command("tier", "verify", "--bucket", (tmp_path / "mistyped").as_uri())
    assert (done.code, "holds no topics at this URL" in done.err) == (1, True)
