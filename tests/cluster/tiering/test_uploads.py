"""One broker copies its segments, deletes them in both tiers, and cleans up, also when the bucket fails."""

import math
import shutil

import pytest
import trio
from msgspec.structs import replace

from barnabas.broker.tiering import deleted_topics
from barnabas.client.admin import BROKER, Admin
from barnabas.operations.api import tier_status
from barnabas.protocol.types import uuid_text
from barnabas.runtime.environment import wall_clock_ms
from barnabas.storage.bucket.errors import Refused, Unavailable
from barnabas.storage.remote.decisions import LATE_REQUEST_MS
from barnabas.storage.remote.documents import decode, encode
from barnabas.storage.remote.topic import TopicDescription
from tests.cluster.remote_reads.tiers import tiers_in
from tests.support.clusters.in_process import until
from tests.support.clusters.tiered import SEGMENT_BYTES, tiered_cluster
from tests.support.logs import capture_logs

pytestmark = pytest.mark.cluster

NEVER = {"remote_log_manager_task_interval_ms": 3_600_000}


def texts(start, end):
    return [str(number) for number in range(start, end)]


def description(tiered):
    return decode(tiered.store.contents[f"{tiered.folder}/topic"], TopicDescription, "topic")


def warnings(logs):
    return [line["reason"] for line in logs if line["event"] == "tiered storage is failing"]


async def test_a_closed_segment_goes_up_at_once_and_a_clean_start_sends_no_request(tmp_path):
    async with tiered_cluster(tmp_path, **NEVER) as tiered:
        await tiered.create()
        await tiered.write(range(7))
        await tiered.until_tiered(6)
        assert (tiered.head.log.count, tiered.head.log.bytes) == (3, 3 * SEGMENT_BYTES)
        found = description(tiered)
        assert (found.name, found.partitions, found.replication_factor) == ("t", 1, 1)
        assert found.configs["local.retention.bytes"] == "1"
        await tiered.cluster.stop(tiered.cluster.brokers[1])
        tiered.buckets[1].requests.clear()
        await tiered.restart(1)
        assert (await tiered.start_offset(), tiered.buckets[1].requests) == (0, [])
        assert await tiered.read(0, 7) == texts(0, 7)


async def test_an_idle_partition_leaves_the_disk_and_then_costs_no_request(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create(local_retention_bytes="-2", local_retention_ms="1000")
        await tiered.write(["only"])
        await tiered.until_tiered(1)
        await tiered.until_tidy()
        tiered.buckets[1].requests.clear()
        await tiered.cluster.create_topic(
            "u", 1, 1, remote_storage_enable="true", retention_ms="-1", local_retention_ms="1"
        )
        for _ in range(3):  # each of these waits for a regular check
            count = len(tiered.store.contents)
            await tiered.cluster.produce("u", b"x")
            await until(lambda count=count: len(tiered.store.contents) >= count + 2)
        assert [request for request in tiered.buckets[1].requests if tiered.folder in str(request)] == []


async def test_retention_and_delete_records_cover_both_tiers(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create()
        await tiered.write(range(11))
        await tiered.until_tiered(10)
        async with tiered.admin() as admin:
            await admin.delete_records({("t", 0): 3})
        await until(lambda: (tiered.head.log.start, tiered.head.log.count) == (3, 4))
        await tiered.configure(retention_bytes=str(2 * SEGMENT_BYTES))
        await until(lambda: tiered.head.log.start == 6)
        await tiered.until_tidy()
        assert (await tiered.start_offset(), len(tiered.stored_keys())) == (6, 4)
        assert await tiered.read(6, 11) == texts(6, 11)
        await until(lambda: "retention.bytes" in description(tiered).configs)
        await tiered.configure(retention_ms="1")
        await until(lambda: not tiered.stored_keys())
        assert await tiered.start_offset() == 11


async def test_segments_stay_while_the_bucket_is_down_except_for_total_retention(tmp_path):
    async with tiered_cluster(tmp_path, log_retention_check_interval_ms=50) as tiered:
        await tiered.create()
        await tiered.write(range(3))
        await tiered.until_tiered(2)
        with capture_logs() as logs:
            tiered.fail_all(Refused)
            await tiered.write(range(3, 9))
            await until(lambda: len([each for each in tiered.buckets[1].requests[-2:] if each[0] == "get"]) == 2)
            assert tiered.local_bases(1) == [2, 4, 6, 8]
            assert len(warnings(logs)) == 1
        await tiered.configure(retention_bytes=str(SEGMENT_BYTES))
        await until(lambda: tiered.local_bases(1) == [6, 8])
        tiered.fail_all(None)
        await tiered.until_tiered(8)
        await tiered.until_tidy()
        assert (tiered.head.log.start, await tiered.read(6, 9)) == (6, texts(6, 9))


async def test_a_hanging_bucket_holds_up_neither_producers_nor_a_stop(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        tiered.buckets[1].delay = math.inf
        await tiered.create()
        await tiered.write(range(5))
        await until(lambda: bool(tiered.buckets[1].requests))
        assert await tiered.read(0, 5) == texts(0, 5)
        await tiered.cluster.stop(tiered.cluster.brokers[1])
        assert tiered.local_bases(1) == [0, 2, 4]


async def test_lost_answers_and_late_objects_are_cleaned_up(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create()
        bucket = tiered.buckets[1]
        bucket.fail_next("swap", ending="head", carried_out=True)
        bucket.fail_next("put", ending=".index", carried_out=True)
        await tiered.write(range(5))
        await tiered.until_tiered(4)
        await tiered.until_tidy()
        assert len(tiered.head.abandoned) == 2
        tiered.store.put(f"{tiered.folder}/0/{tiered.head.abandoned[0].keys[0]}", b"late")
        tiered.clock.move(LATE_REQUEST_MS / 1000)
        await until(lambda: not tiered.head.abandoned)
        await tiered.until_tidy()
        assert await tiered.read(0, 5) == texts(0, 5)


async def test_uploads_go_on_when_only_deletions_fail(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create(retention_bytes=str(SEGMENT_BYTES))
        for _ in range(1000):
            tiered.buckets[1].fail_next("delete", error=Refused)
        for end in (2, 4, 6, 8):
            await tiered.write(range(end - 1 - (end == 2), end + 1))
            await tiered.until_tiered(end)
        assert tiered.head.doomed


@pytest.mark.costly
async def test_old_segments_go_into_pages_and_expire_from_there(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create()
        await tiered.write(range(91))
        await tiered.until_tiered(90)
        assert (tiered.head.log.count, len(tiered.head.log.entries)) == (45, 14)
        await tiered.configure(retention_bytes=str(20 * SEGMENT_BYTES))
        await until(lambda: tiered.head.log.start == 50)
        await tiered.until_tidy()
        assert (len(tiered.stored_keys()), await tiered.read(50, 91)) == (40, texts(50, 91))


async def test_copies_can_be_delayed_paused_given_up_and_begun_again(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        lag = str(SEGMENT_BYTES)
        await tiered.create(local_retention_bytes=lag, remote_copy_lag_ms="-1", remote_copy_lag_bytes=lag)
        await tiered.write(range(7))
        await until(lambda: tiered.local_bases(1) == [4, 6])
        assert tiered.head.log.end == 4
        await tiered.configure(remote_log_copy_disable="true", local_retention_bytes="-2", remote_copy_lag_ms="0")
        await tiered.write(range(7, 9))
        await until(lambda: description(tiered).configs.get("remote.log.copy.disable") == "true")
        assert (tiered.head.log.end, await tiered.read(0, 9)) == (4, texts(0, 9))
        await tiered.configure(remote_storage_enable="false", remote_log_delete_on_disable="true")
        await until(lambda: not tiered.stored_keys())
        assert await tiered.start_offset() == 4
        await tiered.configure(remote_storage_enable="true", remote_log_copy_disable="false", local_retention_bytes=lag)
        await until(lambda: (tiered.head.log.start, tiered.head.log.end) == (4, 8))
        assert await tiered.read(4, 9) == texts(4, 9)


async def test_the_copy_rate_is_limited_and_can_be_changed(tmp_path):
    async with tiered_cluster(tmp_path, remote_log_manager_copy_max_bytes_per_second=1) as tiered:
        await tiered.create()
        await tiered.write(range(7))
        await until(lambda: tiered.head.log.end == 2 and bool(tiered.head.announced))
        assert (await tiered.read(0, 7), tiered.buckets[1].counts()["put_file"]) == (texts(0, 7), 1)
        async with tiered.admin() as admin:
            await admin.alter_configs(BROKER, {"1": {"remote.log.manager.copy.max.bytes.per.second": "1000000000"}})
        await tiered.until_tiered(6)


async def test_a_deleted_topic_goes_after_a_crash_and_its_successor_stays(tmp_path, monkeypatch):
    monkeypatch.setattr(deleted_topics, "LATE_REQUEST_MS", 200)
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create()
        await tiered.write(range(3))
        await tiered.until_tiered(2)
        old, note = tiered.folder, tmp_path / "1" / deleted_topics.FILE_NAME
        tiered.fail_all(Unavailable)
        async with tiered.admin() as admin:
            await admin.delete_topics(["t"])
        await until(note.exists)
        await tiered.cluster.kill(tiered.cluster.brokers[1])
        await tiered.restart(1)
        await tiered.create()
        await tiered.write("abc")
        tiered.fail_all(None)
        await until(lambda: [name for name in tiered.store.contents if old in name] in ([f"{old}/topic"], []))
        await until(lambda: note.read_text().split() == ["0", "0"])
        await tiered.until_tiered(2)
        assert [name for name in tiered.store.contents if old in name] == []
        assert await tiered.read(0, 3) == list("abc")


async def test_a_missing_head_stops_uploads_and_deletes_nothing(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create()
        await tiered.write(range(3))
        await tiered.until_tiered(2)
        name, keys = f"{tiered.folder}/0/head", tiered.stored_keys()
        head = tiered.store.contents.pop(name)
        with capture_logs() as logs:
            await tiered.write(range(3, 5))
            await until(lambda: bool(warnings(logs)))
        assert "no record of offsets 0 to 1" in warnings(logs)[0]
        assert (tiered.stored_keys(), tiered.local_bases(1), await tiered.start_offset()) == (keys, [2, 4], 0)
        tiered.store.put(name, head)
        await tiered.until_tiered(4)


async def test_a_damaged_segment_is_not_uploaded(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create()
        await tiered.write(range(2))
        with (tmp_path / "1" / "t-0" / f"{0:020d}.log").open("r+b") as file:
            file.seek(1000)
            file.write(b"rot")
        with capture_logs() as logs:
            await tiered.write([2])
            await until(lambda: bool(warnings(logs)))
        assert f"t-0/{0:020d}.log" in warnings(logs)[0]
        assert (tiered.head.log.end, tiered.local_bases(1)) == (0, [0, 2])


async def test_a_leader_that_lost_its_log_goes_on_after_the_bucket_in_a_later_epoch(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create(unclean_leader_election_enable="true")
        await tiered.write(range(5))
        await tiered.until_tiered(4)
        await tiered.cluster.stop(tiered.cluster.brokers[1])
        shutil.rmtree(tmp_path / "1" / "t-0")
        tiered.store.put(f"{tiered.folder}/0/head", encode(replace(tiered.head, leader_epoch=50)))
        tiered.fail_all(Unavailable)
        await tiered.restart(1)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(tiered.write, "abc")
            tiered.buckets[1].requests.clear()
            await until(lambda: bool(tiered.buckets[1].requests))
            tiered.fail_all(None)
        await tiered.until_tiered(7)
        assert (await tiered.read(0, 4), await tiered.read(5, 8)) == (texts(0, 4), list("abc"))
        assert tiered.head.leader_epoch > 50


async def test_a_log_keeps_its_remote_part_when_it_moves_to_another_directory(tmp_path):
    directories = [tmp_path / "1", tmp_path / "other"]
    async with tiered_cluster(tmp_path, controllers=0, log_dirs=list(map(str, directories))) as tiered:
        await tiered.create()
        [source] = [each for each in directories if (each / "t-0").exists()]
        [target] = set(directories) - {source}
        await tiered.write(range(5))
        await until(lambda: tiered.local_bases(1, source) == [4])
        async with tiered.admin() as admin:
            await admin.move_replicas(1, {("t", 0): str(target)})
        await until(lambda: (tiered.local_bases(1, source), tiered.local_bases(1, target)) == ([], [4]))
        await tiered.cluster.kill(tiered.cluster.brokers[1])
        await tiered.restart(1)
        await tiered.write(range(5, 7))
        await until(lambda: tiered.local_bases(1, target) == [6])
        assert (await tiered.start_offset(), await tiered.read(0, 7)) == (0, texts(0, 7))


async def test_only_topics_that_are_noted_as_deleted_and_do_not_exist_are_removed(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create()
        await tiered.write(range(3))
        await tiered.until_tiered(2)
        await tiered.cluster.stop(tiered.cluster.brokers[1])
        cluster_id, living = tiered.folder.split("/")
        noted, unknown = uuid_text(b"n" * 16), uuid_text(b"u" * 16)
        for topic_id in (noted, unknown):
            tiered.store.put(f"{cluster_id}/{topic_id}/0/head", b"head")
        (tmp_path / "1" / deleted_topics.FILE_NAME).write_text(f"0\n2\n{living} t\n{noted} gone\n")
        await tiered.restart(1)
        await until(lambda: f"{cluster_id}/{noted}/0/head" not in tiered.store.contents)
        assert decode(tiered.store.contents[f"{cluster_id}/{noted}/topic"], TopicDescription, "topic").deleted
        assert f"{cluster_id}/{unknown}/0/head" in tiered.store.contents
        assert await tiered.read(0, 3) == texts(0, 3)


async def test_with_an_empty_cleanup_policy_segments_leave_the_disk_and_stay_in_the_bucket(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create(cleanup_policy="", retention_bytes="1")
        await tiered.write("abcde")
        await tiered.until_tiered(4)
        assert await tiered.read(0, 5) == list("abcde")


async def test_a_quiet_topic_is_uploaded_after_segment_ms(tmp_path):
    async with tiered_cluster(tmp_path) as tiered:
        await tiered.create(local_retention_bytes="-2", segment_ms="600000")
        await tiered.write(range(3))
        await until(lambda: tiered.head.log.end == 2)
        await tiered.until_tidy()
        tiered.clock.move(601)
        await until(lambda: tiered.head.log.end == 3)
        assert tiered.local_bases(1) == [0, 2, 3]


async def test_a_timestamp_in_the_future_keeps_no_segment_on_the_disk(tmp_path):
    async with tiers_in(tmp_path, topic={"local_retention_ms": "300"}) as tiers:
        await tiers.write(times=[wall_clock_ms() + 3_000_000])
        tiered_replica = tiers.replica().on_change.__self__
        await until(lambda: tiered_replica._idle[1] > wall_clock_ms())  # the roll must end this rest
        tiers.roll()
        await until(lambda: tiers.replica().log.local_start_offset == 1)
        await tiers.read(0, 1)


async def test_a_new_topic_has_nothing_in_the_bucket(tmp_path):
    async with tiered_cluster(tmp_path) as tiered, tiered.admin() as admin:
        await tiered.create()
        [status] = await tier_status(admin)
        assert (status.remote_bytes, tiered.buckets[1].requests) == (0, [])


async def test_the_status_names_an_object_that_a_reader_misses_until_its_records_are_deleted(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(2, 2)
        name, listener = tiers.objects(".log")[0], tiers.cluster.running()[0].handle.listeners[0]
        del tiers.bucket.store.contents[name]
        await tiers.refused(0)
        async with Admin(f"{listener.host}:{listener.port}") as admin:
            assert name in (await tier_status(admin))[0].error
            await admin.delete_records({("jobs", 0): 2})
            assert (await tier_status(admin))[0].error is None
