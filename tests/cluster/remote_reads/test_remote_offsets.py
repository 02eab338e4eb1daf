"""ListOffsets and share groups, for logs that begin in the bucket."""

import math
import time

from barnabas.protocol.errors import ErrorCode
from barnabas.storage.bucket.errors import Unavailable
from tests.cluster.remote_reads.tiers import offsets_in, tiers_in, value
from tests.cluster.shares.test_dead_letters import OPT_IN, letters, passed
from tests.support.clusters.in_process import until
from tests.support.clusters.share_requests import ACCEPT, REJECT, parts

LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD = -1, -2, -3, -4, -5, -6
SPECIAL = (EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD, LATEST)


async def offsets(tiers, *timestamps):
    answers = [await tiers.list_offset(timestamp) for timestamp in timestamps]
    assert not any(answer.error_code for answer in answers), answers
    return [answer.offset for answer in answers]


async def test_the_special_offsets_follow_the_tiers(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.write(3)
        assert await offsets(tiers, *SPECIAL) == [0, 0, -1, 0, 3]
        await tiers.move_out()
        await tiers.write(2)
        assert await offsets(tiers, *SPECIAL) == [0, 3, 2, 3, 5]
        assert (await tiers.list_offset(LATEST_TIERED)).leader_epoch == tiers.replica().leader_epoch


async def test_times_are_found_in_both_tiers_and_not_before_the_start(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        for times in ([10, 50, 20], [30, 90, 60], [70, 40]):
            await tiers.write(times=times, size=70_000)
            await tiers.move_out()
        await tiers.write(times=[80])
        assert await offsets(tiers, 0, 11, 51, 90, 91, MAX_TIMESTAMP) == [0, 1, 4, 4, -1, 4]
        tiers.queue.parts().replicas.log_starts.move_to(tiers.replica(), 5)
        await until(lambda: tiers.replica().log.log_start_offset == 5)
        assert await offsets(tiers, 0, 61, 71, 81, MAX_TIMESTAMP) == [5, 6, 8, -1, 8]
        assert tiers.downloads() == 0


async def test_a_search_fails_or_times_out_with_the_bucket_and_other_offsets_do_not(tmp_path):
    async with tiers_in(tmp_path, remote_list_offsets_request_timeout_ms=20) as tiers:
        await tiers.fill(1, 2)
        tiers.bucket.failing = Unavailable
        assert (await tiers.list_offset(0, timeout_ms=60_000)).error_code == ErrorCode.KAFKA_STORAGE_ERROR
        tiers.bucket.delay = math.inf
        assert (await tiers.list_offset(0)).error_code == ErrorCode.REQUEST_TIMED_OUT
        assert await offsets(tiers, EARLIEST, EARLIEST_LOCAL, LATEST) == [0, 2, 2]


async def test_a_queue_delivers_remote_records_and_copies_them_into_dead_letters(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        queue = tiers.queue
        await queue.cluster.create_topic("dlq.jobs", 1, 1, **OPT_IN)
        await queue.configure(
            errors_deadletterqueue_topic_name="dlq.jobs", errors_deadletterqueue_copy_record_enable="true"
        )
        await tiers.write(2)
        member = await queue.member("a")
        assert offsets_in(parts(await member.fetch())[0]) == [0, 1]
        await tiers.fill(2, 2)
        assert not await member.acknowledge((0, 1, ACCEPT, REJECT))
        await passed(queue, 2)
        assert [each.value for each in letters(queue)] == [value(1)]
        await tiers.write()
        got = []
        while len(got) < 5:
            got += offsets_in(parts(await member.fetch())[0])
        assert got == [2, 3, 4, 5, 6]


async def test_a_queue_is_told_which_object_is_missing(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.fill(1, 2)
        contents, [name] = tiers.bucket.store.contents, tiers.objects(".log")
        good = contents.pop(name)
        member = await tiers.queue.member("a")
        [refused] = parts(await member.fetch())
        assert refused.error_code == ErrorCode.KAFKA_STORAGE_ERROR
        assert name in refused.error_message
        contents[name] = good
        while (data := parts(await member.fetch())[0]).error_code:
            pass
        assert offsets_in(data) == [0, 1]


async def test_a_new_queue_finds_its_start_by_duration_in_the_bucket(tmp_path):
    async with tiers_in(tmp_path, start=-1) as tiers:
        await tiers.queue.configure(share_auto_offset_reset="by_duration:PT1H")
        now = int(time.time() * 1000)
        await tiers.write(times=[now - 7_200_000, now - 60_000, now])
        await tiers.move_out()
        member = await tiers.queue.member("a")
        assert offsets_in(parts(await member.fetch())[0]) == [1, 2]


async def test_a_queue_whose_search_times_out_gets_an_error_that_its_members_retry(tmp_path):
    async with tiers_in(tmp_path, start=-1, remote_list_offsets_request_timeout_ms=20) as tiers:
        await tiers.queue.configure(share_auto_offset_reset="by_duration:PT1H")
        await tiers.write(times=[int(time.time() * 1000)])
        await tiers.move_out()
        tiers.bucket.delay = float("inf")
        [refused] = parts(await (await tiers.queue.member("a")).fetch())
        assert refused.error_code == ErrorCode.KAFKA_STORAGE_ERROR
        assert "did not answer in time" in refused.error_message


async def test_the_largest_timestamp_is_that_of_a_record_that_is_left(tmp_path):
    async with tiers_in(tmp_path) as tiers:
        await tiers.write(times=[9000, 3000, 5000, 4000])
        tiers.roll()
        await tiers.write(times=[2000])
        await tiers.move_out()
        tiers.replica().advance_log_start(1)
        found = await tiers.list_offset(-3)
        assert (found.offset, found.timestamp) == (2, 5000)
