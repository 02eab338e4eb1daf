"""Members that send anything in any order, while the coordinator fails now and then, cannot wedge a queue."""

from __future__ import annotations

import random
from contextlib import suppress

import pytest
import trio

from barnabas.client.network.connection import ConnectionLost
from barnabas.protocol.errors import ErrorCode, WireError
from tests.cluster.shares.queues import new_queue
from tests.support.clusters.in_process import until
from tests.support.clusters.share_requests import ACCEPT, acquired

NUMBERS = (-(2**31), -1, 0, 1, 3, 50, 2**31 - 1)


async def be_careless(queue, rng, name):
    member, held = await queue.member(name), []

    async def say():
        first = rng.choice((0, rng.randrange(60), -1, 2**63 - 1))
        wild = (first, rng.choice((first, 59, 2**63 - 1)), *rng.choices(range(5), k=rng.randrange(3)))
        said = [(*held.pop()[:2], rng.randrange(5))] if held and rng.random() < 0.8 else [wild] * rng.randrange(2)
        rest = {
            "epoch": rng.choice((0, -1, 7)) if rng.random() < 0.1 else None,
            "partitions": rng.choices((0, 0, 1, -1), k=2),
        }
        if rng.random() < 0.3:
            await member.acknowledge(*said, is_renew_ack=True, **rest)
            return
        limits = {
            field: rng.choice(NUMBERS)
            for field in ("min_bytes", "max_bytes", "max_records", "batch_size")
            if rng.random() < 0.3
        }
        answer = await member.fetch(
            *said,
            max_wait_ms=rng.choice((-1, 0, 5)),
            share_acquire_mode=rng.randrange(2),
            forget=[1] * rng.randrange(2),
            **limits,
            **rest,
        )
        held.extend(acquired(answer))
        if answer.error_code:
            member.epoch = 0

    async def say_unless_lost():
        with suppress(ConnectionLost):
            await say()

    for _ in range(40):
        async with trio.open_nursery() as nursery:
            for _ in range(rng.randint(1, 2)):
                nursery.start_soon(say_unless_lost)
            if rng.random() < 0.1:
                await trio.lowlevel.checkpoint()
                member.connection.close()
        if member.connection.closed:
            member = await queue.member(name)
    member.connection.close()


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.proof) for seed in range(1, 12))])
async def test_the_queue_can_be_drained_afterwards(tmp_path, monkeypatch, seed):
    rng = random.Random(seed)
    async with new_queue(tmp_path, partitions=2, errors_deadletterqueue_auto_create_topics_enable=True) as queue:
        await queue.configure(
            errors_deadletterqueue_topic_name="dlq.jobs", errors_deadletterqueue_copy_record_enable="true"
        )
        await queue.put(6, batches=10)
        shares = queue.shares()
        write = shares.states.write

        def unreliable(key, change, then):
            failure = WireError(ErrorCode.COORDINATOR_NOT_AVAILABLE)
            match rng.randrange(12):
                case 0:
                    then(failure)
                case 1:
                    write(key, change, lambda _: then(failure))
                case _:
                    write(key, change, then)

        with monkeypatch.context() as patch:
            patch.setattr(shares.states, "write", unreliable)
            async with trio.open_nursery() as nursery:
                for name in "abc":
                    nursery.start_soon(be_careless, queue, rng, name)
        await until(lambda: not shares.sessions and not shares.partitions)
        assert shares.statistics.delivered > 0
        last = await queue.member("last")
        with trio.fail_after(120):
            while (await queue.state("summarize")).start_offset < 60:
                for first, end, _ in acquired(await last.fetch(max_wait_ms=50)):
                    assert await last.acknowledge((first, end, ACCEPT)) == ErrorCode.NONE


async def test_the_stored_start_passes_records_whose_write_had_no_answer(tmp_path, monkeypatch):
    async with new_queue(tmp_path) as queue:
        await queue.put(6)
        shares, member = queue.shares(), await queue.member("a")
        write, failure = shares.states.write, WireError(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        assert acquired(await member.fetch(max_wait_ms=60_000)) == [(0, 5, 1)]
        with monkeypatch.context() as patch:
            patch.setattr(shares.states, "write", lambda key, change, then: write(key, change, lambda _: then(failure)))
            assert await member.acknowledge((3, 5, ACCEPT)) == failure.code
        assert await member.acknowledge((0, 2, ACCEPT)) == ErrorCode.NONE
        member.connection.close()
        await until(lambda: not shares.partitions)
        last = await queue.member("last")
        with trio.fail_after(120):
            while (await queue.state("summarize")).start_offset < 6:
                assert not acquired(await last.fetch(max_wait_ms=50))
