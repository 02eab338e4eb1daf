"""Work beside the event loop, also where the system gives no threads."""

from __future__ import annotations

import threading
from collections.abc import MutableMapping
from typing import Any

import pytest
import trio

from barnabas.runtime.environment import in_thread


class Threads:
    """Start only after so many failures."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, failures: float) -> None:
        self._run = trio.to_thread.run_sync
        self._failures = failures
        monkeypatch.setattr(trio.to_thread, "run_sync", self.run_sync)

    async def run_sync(self, work: Any) -> Any:
        if self._failures > 0:
            self._failures -= 1
            await trio.lowlevel.checkpoint()
            raise RuntimeError("can't start new thread")
        return await self._run(work)


async def test_a_thread_that_starts_late(monkeypatch: pytest.MonkeyPatch, autojump_clock: trio.abc.Clock) -> None:
    Threads(monkeypatch, failures=3)
    assert await in_thread(threading.current_thread) is not threading.current_thread()


async def test_without_threads_the_event_loop_does_it(
    monkeypatch: pytest.MonkeyPatch, autojump_clock: trio.abc.Clock, events: list[MutableMapping[str, Any]]
) -> None:
    Threads(monkeypatch, failures=float("inf"))
    assert await in_thread(threading.current_thread) is threading.current_thread()
    assert [event["event"] for event in events] == ["no thread is available: the event loop waits for the disk"]


async def test_an_error_of_the_work_itself_is_not_tried_again() -> None:
    calls = []

    def work() -> None:
        calls.append(1)
        raise RuntimeError("can't start new thread")

    with pytest.raises(RuntimeError):
        await in_thread(work)
    assert len(calls) == 1
