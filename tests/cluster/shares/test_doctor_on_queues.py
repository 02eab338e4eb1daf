"""What the doctor says about a queue's dead letters, and about a queue without workers."""

from __future__ import annotations

import time

import pytest

import barnabas.testing
from barnabas.client import Admin, Producer, ShareConsumer
from barnabas.operations.api import replay_dead_letters, survey_dead_letters
from barnabas.operations.doctor.diagnosis import diagnose
from tests.support.waiting import SECONDS

pytestmark = pytest.mark.cluster


@pytest.fixture
def bootstrap():
    with barnabas.testing.embedded() as address:
        yield address


async def problems(admin):
    checks = ("dead-letters", "unserved-queue", "not-checked")
    return [f"{each.entity} {each.problem}" for each in (await diagnose(admin)).findings if each.check in checks]


async def test_dead_letters_are_a_finding_until_they_are_replayed_or_trimmed(bootstrap):
    async def fail(*causes):
        for cause in causes:
            headers = {"__connect.errors.topic": "mails", "__connect.errors.exception.class.name": cause}
            await producer.send("dlq.mails", b"job", headers=headers)

    async def replay(cause=None):
        await replay_dead_letters(admin, await survey_dead_letters(admin, "dlq.mails", source="mails", cause=cause))

    async with Admin(bootstrap) as admin, Producer(admin.cluster) as producer:
        await admin.create_queue("mails", partitions=1)
        assert await problems(admin) == []
        await fail("A", "B", "A")
        assert await problems(admin) == ["topic dlq.mails has 3 dead letters to replay"]
        await replay("A")
        assert await problems(admin) == ["topic dlq.mails has 1 dead letter to replay"]
        await replay()
        assert await problems(admin) == []
        await fail("C", "C")
        assert await problems(admin) == ["topic dlq.mails has 2 dead letters to replay"]
        await admin.delete_records({("dlq.mails", 0): 5})
        assert await problems(admin) == []


async def test_a_queue_is_unserved_if_it_has_old_jobs_and_no_worker(bootstrap):
    unserved = ["share group mails has no workers, and jobs in mails have waited for over an hour"]
    long_ago = round((time.time() - 7200) * 1000)
    async with Admin(bootstrap) as admin, Producer(admin.cluster) as producer:
        for name in ("mails", "fresh"):
            await admin.create_queue(name, partitions=1)
        await producer.send("fresh", b"job")
        for _ in range(2):
            await producer.send("mails", b"job", timestamp=long_ago)
        assert await problems(admin) == unserved
        await admin.alter_share_group_offsets("mails", {("mails", 0): 1})
        assert await problems(admin) == unserved
        async with ShareConsumer(admin.cluster, group="mails", topics="mails") as queue:
            (record,) = await queue.read(1, SECONDS)
            assert await problems(admin) == []
            queue.acknowledge(record)
            await queue.commit()
        await producer.send("mails", b"job")
        assert await problems(admin) == []
