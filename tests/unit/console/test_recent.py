"""Browsers share what they ask of the cluster, and a slow answer holds up no page."""

from __future__ import annotations

from types import SimpleNamespace

import trio
import trio.testing

from barnabas.client.errors import TimedOut
from barnabas.console.frame.recent import NoResultYet, Recent


def with_recent(check, trust=float("inf")):
    async def main():
        async with trio.open_nursery() as nursery:
            cluster = SimpleNamespace(timeout=30)
            link = SimpleNamespace(
                admin=None, trust=trust, cluster=cluster, after_change=[], start_soon=nursery.start_soon
            )
            await check(Recent(link), link)

    trio.run(main, clock=trio.testing.MockClock(autojump_threshold=0))


def counting(seconds):
    asked = []

    async def ask(admin):
        asked.append(None)
        await trio.sleep(seconds)
        return len(asked)

    return ask


def test_ten_browsers_ask_once_until_the_answer_is_old_or_something_changes():
    async def check(recent, link):
        ask = counting(1)
        async with trio.open_nursery() as nursery:
            for _ in range(10):
                nursery.start_soon(recent.get, "key", ask, 3)
        assert await recent.get("key", ask, 3) == 1
        await trio.sleep(3)
        assert await recent.get("key", ask, 3) == 2
        await link.after_change[0](None)
        assert await recent.get("key", ask, 3) == 3

    with_recent(check)


def test_a_slow_answer_is_waited_for_once_and_kept_for_a_later_visit():
    async def check(recent, link):
        ask = counting(20)
        for _ in range(2):
            assert isinstance(await recent.get("key", ask, 3), NoResultYet)
            assert trio.current_time() == 5
        await trio.sleep(30)
        assert await recent.get("key", ask, 3) == 1

    with_recent(check)


def test_a_failure_is_an_answer():
    async def fail(admin):
        raise TimedOut("no broker answers")

    async def check(recent, link):
        assert (await recent.get("key", fail, 3)).text == "no broker answers"

    with_recent(check)


def test_a_kafka_user_gets_no_answer_to_an_old_question():
    async def check(recent, link):
        slow, too_slow = counting(6), counting(20)
        await recent.get("slow", slow, 3)
        await trio.sleep(10)
        assert isinstance(await recent.get("slow", slow, 3), NoResultYet)
        await trio.sleep(2)
        assert await recent.get("slow", slow, 3) == 2
        await recent.get("too slow", too_slow, 3)
        await trio.sleep(16)
        assert await recent.get("too slow", too_slow, 3) == 1

    with_recent(check, trust=14)
