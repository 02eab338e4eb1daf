"""A queue does every sound job, and makes a dead letter of every bad one."""

from contextvars import ContextVar
from functools import partial

import pytest
import trio

from barnabas.client import ConfigurationError, Retry, ShareConsumer
from barnabas.client.background import Background
from barnabas.client.queues.verdicts import FailedWith, Postponed
from tests.simulation.client import jobs
from tests.simulation.client.jobs import BAD, QUEUE, SOUND, run
from tests.simulation.scripted.script import until
from tests.support.client.queue_suite import take


def test_workers_and_brokers_die_while_the_database_is_away():
    run(jobs.outage_with_deaths, brokers=3)


@pytest.mark.parametrize("seed", range(4))
def test_a_job_that_kills_its_workers_takes_no_other_with_it(seed):
    run(jobs.job_that_kills_its_workers, seed)


@pytest.mark.parametrize(
    "story",
    [
        jobs.ten_minutes_without_the_database,
        jobs.lost_locks_during_a_pause,
        jobs.deployments_during_pauses,
        jobs.restarts_during_a_pause,
        jobs.restart_during_long_jobs,
        partial(jobs.restart_during_long_jobs, concurrency=2),
        jobs.killer_among_waiting_jobs,
        jobs.retries_for_hours,
        jobs.waiting_topic_that_refuses,
        jobs.dead_letter_topic_that_refuses,
        jobs.plain_group,
        jobs.plain_group_with_a_killer,
        jobs.group_that_cannot_get_a_dead_letter_topic,
    ],
)
def test_script(story):
    run(story)


@pytest.mark.parametrize("backoff", [0.01, 10])
def test_sound_jobs_go_on_while_others_fail(backoff):
    """With short pauses, the failing jobs alone could keep all workers busy."""

    async def story(office):
        await office.create()
        office.seconds = 0.1
        await office.send(*([BAD] + [SOUND] * 9) * 10)
        office.hire(concurrency=4, retry=Retry(backoff=backoff, max_backoff=backoff))
        await until(lambda: office.attempts, 60, "no job has begun")
        await until(lambda: len(office.done) == 90, 4 if backoff > 1 else 10, "sound jobs are left")

    run(story)


def test_a_long_policy_needs_delays_from_the_start():
    async def story(office):
        await office.create()
        async with ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE) as queue:
            with pytest.raises(ConfigurationError, match=r"retry lasts over 900 s.*barnabas delayed enable jobs"):
                await queue.run(trio.sleep, retry=Retry(duration=901))

    run(story)


def test_a_cancellation_releases_the_waiting_jobs_at_once():
    async def story(office):
        async def fail(record):
            raise ConnectionError

        await office.create()
        await office.send(SOUND)
        async with ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE) as queue:
            with trio.move_on_after(30):
                await queue.run(fail, retry=Retry(backoff=600, max_backoff=600))
            assert [record.delivery_count for record in await queue.read(1, 2)] == [2]

    run(story)


def test_a_stuck_handler_keeps_no_suspect_waiting():
    async def story(office):
        async def handle(record):
            if record.offset == 1:
                await trio.sleep_forever()
            done.set()

        await office.create()
        await office.send(SOUND)
        done, other = trio.Event(), ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE, prefetch=False)
        async with other:
            other.release(*await take(other, 1))
            other.release(*await take(other, 1))
            await take(other, 1)
            await office.send(SOUND)
            await stuck_beside(other, handle, done, office)

    async def stuck_beside(other, handle, done, office):
        async with (
            ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE, max_processing_time=1) as queue,
            trio.open_nursery() as nursery,
        ):
            nursery.start_soon(lambda: queue.run(handle, concurrency=5))
            await until(lambda: queue.statistics().records_in_progress, 20, "no job has begun")
            await other._taking.tasks.close(5)
            await until(done.is_set, 150, "the job is not done")
            nursery.cancel_scope.cancel()

    run(story)


def test_bad_jobs_on_their_last_delivery_do_not_take_turns_for_hours():
    async def story(office):
        await office.create(delivery_count_limit=2)
        await office.send(*[BAD] * 4)
        async with ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE) as queue:
            await take(queue, 4)
        office.hire()
        await office.finish(2 * 900 + 60)

    run(story)


def test_a_job_inherits_no_context_variable_from_the_last_one():
    language, seen = ContextVar("language"), []

    async def story(office):
        async def handle(record):
            seen.append(language.get())
            language.set("de")
            if len(seen) == 4:
                queue.stop()
            if record.offset == 1:
                raise ConnectionError

        await office.create()
        await office.send(SOUND, SOUND, SOUND)
        language.set("en")
        async with ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE) as queue:
            await queue.run(handle)

    run(story)
    assert seen == ["en"] * 4


def test_health_follows_the_topic_the_handlers_and_the_broker():
    async def story(office):
        async def handle(record):
            if record.value == BAD:
                raise ValueError
            await may_end.wait()

        async def becomes(text, seconds):
            await until(lambda: text in str(queue.health()), seconds, f"the health never says: {text}")

        async def stays_healthy(seconds):
            for _ in range(seconds):
                assert queue.health(), queue.health()
                await trio.sleep(1)

        may_end, [broker] = trio.Event(), office.cluster.brokers
        queue = ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE, max_processing_time=100)
        async with queue, Background() as nursery:
            nursery.start_soon(queue.run, handle)
            await becomes("the topic jobs does not exist", 15)
            await office.create()
            await becomes("healthy", 15)
            await office.send(BAD)
            await stays_healthy(120)
            await office.send(SOUND)
            await stays_healthy(95)
            await becomes("max_processing_time=100", 10)
            may_end.set()
            await becomes("healthy", 1)
            await broker.kill()
            await becomes("coordinator has not responded", 70)
            await becomes("no fetch has succeeded", 70)
            broker.start()
            await becomes("healthy", 60)
            await office.shop.admin.delete_topics([QUEUE])
            await becomes("the topic jobs does not exist", 30)
        assert not queue.health()

    run(story)


@pytest.mark.parametrize("seed", range(2))
def test_deployments_and_new_leaders_give_up_no_job(seed):
    run(jobs.deployments_and_new_leaders, seed, brokers=3, like_kafka=seed == 1)


@pytest.mark.parametrize("like_kafka", [False, True])
def test_a_job_that_never_ends_holds_up_no_other_and_is_copied_only_if_it_would(like_kafka):
    async def story(office):
        await jobs.one_job_that_never_ends(office)
        copies = len(await office.shop.read(QUEUE)) - len(office.jobs)
        assert 1 <= copies <= 6 if like_kafka else copies == 0

    run(story, like_kafka=like_kafka)


@pytest.mark.parametrize("may_write", [True, False])
def test_stop_gives_waiting_jobs_back_while_another_still_runs(may_write, caplog):
    async def story(office):
        async def handle(record):
            if record.value == SOUND:
                await may_end.wait()
            raise ConnectionError

        await office.create()
        await office.send(BAD, SOUND)
        if not may_write:
            await office.refuse_copies()
        may_end, how = trio.Event(), {"group": QUEUE, "topics": QUEUE}
        async with ShareConsumer(office.shop.client, **how) as queue, trio.open_nursery() as nursery:
            nursery.start_soon(partial(queue.run, handle, retry=Retry(backoff=600, max_backoff=600)))
            await until(lambda: queue.statistics().records_in_progress == 2, 20, "the jobs have not begun")
            queue.stop()
            async with ShareConsumer(office.shop.client, **how) as other:
                taken = await take(other, 1)
                assert queue.health()
                may_end.set()
                taken += await take(other, 1)
        count = 1 if may_write else 2
        assert [(each.value, each.delivery_count) for each in taken] == [(BAD, count), (SOUND, count)]

    run(story)
    assert ("cannot be sent again, so it is released" in caplog.text) != may_write


def test_a_postponed_job_has_not_failed_and_a_job_may_have_its_own_policy():
    async def story(office):
        async def handle(record):
            seen.append((record.attempt, round(trio.current_time() - (seen[0][2] if seen else 0)), trio.current_time()))
            if len(seen) <= 2:
                raise Postponed(100)
            raise FailedWith(KeyError(), Retry(attempts=2, backoff=10, max_backoff=10))

        seen = []
        await office.create()
        await office.send(BAD)
        async with ShareConsumer(office.shop.client, group=QUEUE, topics=QUEUE) as queue, Background() as nursery:
            nursery.start_soon(partial(queue.run, handle, retry=Retry(attempts=1)))
            [letter] = await office.finish(300)
        assert [each[:2] for each in seen[1:]] == [(1, 100), (1, 200), (2, 210)]
        assert jobs.read_failure(letter.headers).cause == "KeyError"

    run(story)
