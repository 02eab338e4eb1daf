"""Keeps the processes of `barnabas streams run --processes` and of Django's `task_worker --processes` running.

A process that a signal has killed, or that has ended without an error, starts again. One that fails with an error would
fail again, and so would the next owner of its work, so all are stopped.
"""

from __future__ import annotations

import os
import signal
import subprocess
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import trio

_RESTART_PAUSE: Final = 1.0


class ProcessFailed(Exception):
    """A process has ended with an error, which it has reported itself."""

    def __init__(self, number: int, code: int) -> None:
        super().__init__(f"process {number} has failed with exit code {code}")
        self.code: Final = code


def supervise(commands: Sequence[Sequence[str]], report: Callable[[str], object]) -> None:
    """Until SIGTERM or Ctrl-C. Each process must call `stop_with_supervisor`. Raises ProcessFailed."""
    supervisor = _Supervisor(report)
    trio.run(supervisor.run, commands)
    if supervisor.failure:
        raise supervisor.failure


def stop_with_supervisor(stop: Callable[[], object]) -> None:
    """A thread calls `stop` at the end of standard input, which comes when the supervisor closes it, or dies.

    The programs that this process starts get an empty input instead, or they would wait for that end too.
    """
    lifeline = os.dup(0)
    with Path(os.devnull).open("rb") as nothing:
        os.dup2(nothing.fileno(), 0)

    def watch() -> None:
        os.read(lifeline, 1)
        stop()

    threading.Thread(target=watch, daemon=True).start()


class _Supervisor:
    def __init__(self, report: Callable[[str], object]) -> None:
        self._report: Final = report
        self._children: Final[set[trio.Process]] = set()
        self._stopping: Final = trio.Event()
        self.failure: ProcessFailed | None = None

    async def run(self, commands: Sequence[Sequence[str]]) -> None:
        async with trio.open_nursery() as watching:
            await watching.start(self._watch_signals)
            async with trio.open_nursery() as running:
                for number, command in enumerate(commands):
                    running.start_soon(self._keep_running, number, command)
            watching.cancel_scope.cancel()

    async def _watch_signals(self, task_status: trio.TaskStatus[None]) -> None:
        with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as signals:
            task_status.started()
            async for number in signals:
                if self._stopping.is_set() and number == signal.SIGINT:
                    for child in self._children:
                        child.kill()
                self._stopping.set()

    async def _keep_running(self, number: int, command: Sequence[str]) -> None:
        while not self._stopping.is_set():
            code = await self._run_once(command)
            if code > 0:
                self.failure = self.failure or ProcessFailed(number, code)
                self._stopping.set()
            elif code < 0 and not self._stopping.is_set():
                self._report(f"process {number} has ended by a signal, and starts again")
                with trio.move_on_after(_RESTART_PAUSE):
                    await self._stopping.wait()

    async def _run_once(self, command: Sequence[str]) -> int:
        """The child has a session of its own, so that Ctrl-C reaches only this process."""
        child = await trio.lowlevel.open_process(command, stdin=subprocess.PIPE, start_new_session=True)
        assert child.stdin is not None
        self._children.add(child)
        async with child.stdin, trio.open_nursery() as nursery:
            nursery.start_soon(self._close_when_stopping, child.stdin)
            code = await child.wait()
            nursery.cancel_scope.cancel()
        self._children.remove(child)
        return code

    async def _close_when_stopping(self, lifeline: trio.abc.SendStream) -> None:
        await self._stopping.wait()
        await lifeline.aclose()
