"""Dead-letter topics of share groups (KIP-1191)."""

from __future__ import annotations

import pytest

from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.broker.shares import dead_letters
from barnabas.broker.shares.dead_letters import DeadLetters
from barnabas.client.admin import Admin
from barnabas.operations.doctor.diagnosis import diagnose
from barnabas.operations.share_groups import letter_losses
from tests.cluster.shares.queues import BROKER, TOPIC, new_queue
from tests.support.clusters.in_process import until
from tests.support.clusters.share_requests import ACCEPT, REJECT, RELEASE

OPT_IN = {"errors_deadletterqueue_group_enable": "true"}


def letters(queue, name="dlq.jobs"):
    log = queue.parts().replicas.find(name, 0).log
    return [record for batch in log.read_batches(0) for record in batch.records()]


def admin_of(queue):
    listener = queue.cluster.brokers[1].handle.listeners[0]
    return Admin(f"{listener.host}:{listener.port}")


async def passed(queue, offset):
    await until(
        lambda: queue.share() is not None and queue.share().ledger is not None and queue.share().ledger.start >= offset
    )


async def test_a_letter_says_where_the_record_is_and_why_it_failed(tmp_path):
    async with new_queue(tmp_path) as queue:
        await queue.configure(BROKER, "", errors_deadletterqueue_auto_create_topics_enable="true")
        await queue.configure(errors_deadletterqueue_topic_name="dlq.jobs", share_delivery_count_limit=2)
        await queue.put(3)
        a = await queue.member("a")
        await a.fetch()
        await a.fetch((0, 2, ACCEPT, REJECT, RELEASE))
        await a.acknowledge((2, 2, RELEASE))
        await passed(queue, 3)
        first, second = letters(queue)
        assert (first.key, first.value) == (None, None)
        assert first.headers == [
            ("__dlq.errors.topic", b"jobs"),
            ("__dlq.errors.partition", b"0"),
            ("__dlq.errors.offset", b"1"),
            ("__dlq.errors.group", b"g"),
            ("__dlq.errors.delivery.count", b"1"),
            ("__dlq.errors.message", b"Offset rejected by client."),
        ]
        assert [value for _, value in second.headers[-2:]] == [b"2", b"Offset delivery count exceeded the threshold."]


async def test_copies_fill_several_batches_and_one_that_is_too_large_waits(tmp_path):
    async with new_queue(tmp_path) as queue:
        await queue.cluster.create_topic("dlq.jobs", 1, 1, max_message_bytes="500000", **OPT_IN)
        await queue.configure(
            errors_deadletterqueue_topic_name="dlq.jobs", errors_deadletterqueue_copy_record_enable="true"
        )
        await queue.put(3, batches=2, size=200_000)
        await queue.put(1, size=600_000)
        await queue.put(1)
        a = await queue.member("a")
        await a.fetch()
        await a.acknowledge((0, 7, REJECT))
        await until(lambda: "at least 600" in str(queue.shares().dead_letters.obstacles.values()))
        await queue.configure(TOPIC, "dlq.jobs", max_message_bytes=700_000)
        await passed(queue, 8)
        assert [each.value for each in letters(queue)] == [
            *[b"%d" % n * 200_000 for n in range(3)] * 2,
            b"0" * 600_000,
            b"0",
        ]


@pytest.mark.parametrize(("name", "configs"), [("dlq.jobs", {}), ("other", OPT_IN), ("dlq.missing", None)])
async def test_records_wait_for_a_topic_that_the_settings_do_not_allow_until_the_group_names_none(
    tmp_path, name, configs
):
    async with new_queue(tmp_path) as queue:
        if configs is not None:
            await queue.cluster.create_topic(name, 1, 1, **configs)
        await queue.configure(errors_deadletterqueue_topic_name=name)
        await queue.put(2)
        a = await queue.member("a")
        await a.fetch()
        await a.acknowledge((0, 1, REJECT))
        await until(lambda: bool(queue.shares().dead_letters.obstacles))
        assert (await queue.state("summarize")).start_offset == 0
        await queue.configure(errors_deadletterqueue_topic_name="")
        await passed(queue, 2)
        assert queue.shares().statistics.lost_dead_letters == 2
        assert queue.parts().image().topics.by_name(name) is None if configs is None else not letters(queue, name)


async def test_a_refused_letter_waits_and_the_doctor_says_why(tmp_path):
    async with new_queue(tmp_path) as queue:
        await queue.cluster.create_topic("dlq.jobs", 1, 1, cleanup_policy="compact", **OPT_IN)
        await queue.configure(errors_deadletterqueue_topic_name="dlq.jobs")
        await queue.put(2)
        async with admin_of(queue) as admin:

            async def problems():
                return [each.problem for each in (await diagnose(admin)).findings if each.check == "lost-dead-letters"]

            await admin.alter_share_group_offsets("g", {("jobs", 0): 0})
            a = await queue.member("a")
            await a.fetch()
            await a.acknowledge((0, 1, REJECT))
            await until(lambda: bool(queue.shares().dead_letters.obstacles))
            [problem] = await problems()
            assert "dlq.jobs gets no dead letters: INVALID_RECORD" in problem
            await queue.configure(TOPIC, "dlq.jobs", cleanup_policy="delete")
            await passed(queue, 2)
            assert (len(letters(queue)), await problems()) == (2, [])


async def test_a_letter_that_was_not_written_before_a_crash_is_written_after_it(tmp_path, monkeypatch):
    attempts = []

    async def unreachable(*_):
        attempts.append(1)
        raise PeerUnavailable("the test wants it")

    async with new_queue(tmp_path) as queue:
        await queue.cluster.create_topic("dlq.jobs", 1, 1, **OPT_IN)
        await queue.configure(errors_deadletterqueue_topic_name="dlq.jobs")
        await queue.put(1)
        async with admin_of(queue) as admin:
            await admin.alter_share_group_offsets("g", {("jobs", 0): 0})
        a, node = await queue.member("a"), queue.cluster.brokers[1]
        await a.fetch()
        with monkeypatch.context() as patch:
            patch.setattr(DeadLetters, "_produce", unreachable)
            await a.acknowledge((0, 0, REJECT))
            await until(lambda: len(attempts) > 1)
            assert (await queue.state("summarize")).start_offset == 0
            await queue.cluster.kill(node)
        await queue.cluster.start(node)
        await queue.cluster.wait_ready([node])
        async with admin_of(queue) as admin:
            [loss] = await letter_losses(admin, "g", await admin.share_group_offsets("g"))
            assert "1 dead letter of jobs" in loss
            assert "only once a worker runs" in str((await diagnose(admin)).findings)
        await (await queue.member("b")).fetch(min_bytes=0)
        await passed(queue, 1)
        assert [each.headers[-1][1] for each in letters(queue)] == [b"Offset rejected by client."]


async def test_a_letter_waits_while_its_topic_refuses_this_brokers_time(tmp_path, monkeypatch):
    build, skews = dead_letters.build_letters, [2 * 3_600_000, 0]

    def with_skew(*given, now_ms, **options):
        return build(*given, now_ms=now_ms + skews.pop(0), **options)

    monkeypatch.setattr(dead_letters, "build_letters", with_skew)
    async with new_queue(tmp_path) as queue:
        await queue.cluster.create_topic("dlq.jobs", 1, 1, **OPT_IN)
        await queue.configure(errors_deadletterqueue_topic_name="dlq.jobs")
        await queue.put(1)
        a = await queue.member("a")
        await a.fetch()
        await a.acknowledge((0, 0, REJECT))
        await passed(queue, 1)
        assert (len(letters(queue)), skews) == (1, [])
