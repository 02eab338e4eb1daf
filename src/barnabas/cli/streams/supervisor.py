"""Keeps the processes of `barnabas streams run --processes` running.

A process that a signal has killed starts again. One that fails with an error would fail again, and so would the next
owner of its tasks, so all are stopped.
"""

from __future__ import annotations

import signal
import subprocess
import sys
from typing import Final

import trio
from msgspec.structs import replace

from barnabas import system
from barnabas.cli.failures import EXIT_USAGE, CommandError, UsageError
from barnabas.cli.streams import process
from barnabas.cli.terminal.wrapping import say

_RESTART_PAUSE: Final = 1.0


def supervise(launch: process.Launch, count: int) -> None:
    """Until SIGTERM or Ctrl-C. Raises CommandError if a process has failed."""
    system.require_unix("a streams application")
    supervisor = _Supervisor()
    trio.run(supervisor.run, [replace(launch, number=number) for number in range(count)])
    if supervisor.failure:
        raise supervisor.failure


class _Supervisor:
    def __init__(self) -> None:
        self._children: Final[set[trio.Process]] = set()
        self._stopping: Final = trio.Event()
        self.failure: CommandError | None = None

    async def run(self, launches: list[process.Launch]) -> None:
        async with trio.open_nursery() as watching:
            await watching.start(self._watch_signals)
            async with trio.open_nursery() as running:
                for launch in launches:
                    running.start_soon(self._keep_running, launch)
            watching.cancel_scope.cancel()

    async def _watch_signals(self, task_status: trio.TaskStatus[None]) -> None:
        with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as signals:
            task_status.started()
            async for number in signals:
                if self._stopping.is_set() and number == signal.SIGINT:
                    for child in self._children:
                        child.kill()
                self._stopping.set()

    async def _keep_running(self, launch: process.Launch) -> None:
        while not self._stopping.is_set():
            code = await self._run_once(launch)
            if code > 0:
                kind = UsageError if code == EXIT_USAGE else CommandError  # systemd does not restart after the first
                self.failure = self.failure or kind(f"process {launch.number} has failed with exit code {code}")
                self._stopping.set()
            elif not self._stopping.is_set():
                say(f"barnabas: process {launch.number} has ended by a signal, and starts again", err=True)
                with trio.move_on_after(_RESTART_PAUSE):
                    await self._stopping.wait()

    async def _run_once(self, launch: process.Launch) -> int:
        """The child has a session of its own, so that Ctrl-C reaches only this process."""
        command = [sys.executable, "-m", process.__name__, launch.text()]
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
