"""Gives trio its turns in asyncio's event loop.

In trio's own guest mode, a second thread waits for I/O, so each response of a broker costs a switch of threads. But
trio waits on a single epoll or kqueue descriptor, and asyncio can watch that like a socket. `LoopTurns` does so. It
needs a few inner attributes of trio. Where they are missing, as on Windows, `ThreadTurns` leaves the waiting to trio.

A thread has only one trio run, but it may run several loops in turn, as pytest-asyncio does. Each of them is a host.
"""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from math import inf
from sys import get_asyncgen_hooks, set_asyncgen_hooks
from typing import Any, Final, Protocol

import sniffio
import trio

from barnabas.net.real_time import is_frozen

_log: Final = logging.getLogger("barnabas.client")
_TURNS_IN_A_ROW: Final = 8
"""After this many turns of trio, asyncio's tasks and the sockets get theirs."""
_SHORTEST_SLEEP: Final = 0.001
"""uvloop rounds a shorter time down to nothing, and would spin."""


class Turns(Protocol):
    """Runs trio's tasks whenever they have work, while any host runs."""

    is_running: bool
    """Whether trio has its turn now."""

    def add_host(self, loop: asyncio.AbstractEventLoop) -> None:
        """This loop runs now. It may be a host already."""
        ...

    def soon(self, turn: Callable[[], object]) -> None:
        """Trio asks for a turn. Any thread may call this."""
        ...


@contextmanager
def hooks_kept() -> Iterator[None]:
    """Trio replaces the hooks for async generators at its start, and puts old ones back at its end. They must remain
    those of the loop that runs.
    """
    hooks = get_asyncgen_hooks()
    try:
        yield
    finally:
        set_asyncgen_hooks(*hooks)


def best_turns(first_turn: Callable[[], object], ended: Callable[[BaseException | None], None]) -> Turns:
    """The turns for a guest run that has just started. `ended` stands in for its `done_callback`."""
    if not is_frozen():  # or else the loop's alarms would never ring
        try:
            return LoopTurns(first_turn, ended)
        except AttributeError as error:
            _log.debug("trio waits for I/O in a thread, which is slower: %s", error)
    turns = ThreadTurns()
    turns.soon(first_turn)
    return turns


class ThreadTurns:
    """Trio's guest mode as it is."""

    def __init__(self) -> None:
        self.is_running = False
        self._hosts: list[asyncio.AbstractEventLoop] = []
        self._due: Callable[[], object] | None = None

    def add_host(self, loop: asyncio.AbstractEventLoop) -> None:
        if loop not in self._hosts:
            self._hosts = [*(host for host in self._hosts if not host.is_closed()), loop]
            loop.call_soon(self._run)

    def soon(self, turn: Callable[[], object]) -> None:
        self._due = turn
        for host in self._hosts:
            with suppress(RuntimeError):  # it is closed, and the next host finds the turn
                host.call_soon_threadsafe(self._run)

    def _run(self) -> None:
        if (turn := self._due) is not None:
            self._due, self.is_running = None, True
            try:
                with hooks_kept():
                    turn()
            finally:
                self.is_running = False


class _Host:
    """What one loop has scheduled for trio."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop: Final = loop
        self.has_turn_due = False
        self.alarm: asyncio.TimerHandle | None = None
        self.alarm_at = inf


class LoopTurns(trio.abc.Instrument):
    """The hosts wait for trio's sockets and deadlines, so no thread is needed."""

    def __init__(self, first_turn: Any, ended: Callable[[BaseException | None], None]) -> None:
        """AttributeError if this trio is built in another way."""
        state = first_turn.__self__
        io = state.runner.io_manager
        descriptor: int = (getattr(io, "_epoll", None) or io._kqueue).fileno()
        self._get_events: Final[Callable[[float], Any]] = io.get_events
        self._turn: Final[Callable[[Any], float]] = state.unrolled_run_gen.send
        """Takes the I/O events, runs the tasks that are ready, and returns the seconds until the next deadline."""
        self._descriptor: Final = os.dup(descriptor)  # trio closes its own before a host can stop watching it
        self._ended: Final = ended
        self._hosts: list[_Host] = []
        self.is_running = False
        trio.lowlevel.add_instrument(self)

    def add_host(self, loop: asyncio.AbstractEventLoop) -> None:
        for host in self._hosts:
            if host.loop is loop:
                return
        self._hosts = [*(host for host in self._hosts if not host.loop.is_closed()), _Host(loop)]
        loop.add_reader(self._descriptor, self._on_events)
        self._run_soon()

    def soon(self, turn: Callable[[], object]) -> None:
        raise AssertionError("trio asks for turns only from its own `guest_tick`, which never runs")

    def task_scheduled(self, task: trio.lowlevel.Task) -> None:
        """Asyncio's code may have woken a task of trio."""
        if not self.is_running:
            self._run_soon()

    def _run_soon(self) -> None:
        for host in self._hosts:
            if not host.has_turn_due and not host.loop.is_closed():
                host.has_turn_due = True
                host.loop.call_soon(self._on_turn_due, host)

    def _on_turn_due(self, host: _Host) -> None:
        host.has_turn_due = False
        self._run([])

    def _on_events(self) -> None:
        self._run(self._get_events(0))

    def _on_alarm(self, host: _Host) -> None:
        """A response that has arrived meanwhile counts, even if asyncio's tasks have kept the loop busy for long."""
        host.alarm, host.alarm_at = None, inf
        self._on_events()

    def _run(self, events: Any) -> None:
        if not self._hosts:
            return
        library, hooks = sniffio.thread_local.name, get_asyncgen_hooks()
        sniffio.thread_local.name, self.is_running = "trio", True
        try:
            pause, turns = self._turn(events), 1
            while pause <= 0 and turns < _TURNS_IN_A_ROW:
                pause, turns = self._turn([]), turns + 1
        except BaseException as error:  # noqa: BLE001 - trio has ended, and those who wait for it get the reason
            set_asyncgen_hooks(*hooks)
            self._let_go()
            self._ended(None if isinstance(error, StopIteration) else error)
            return
        finally:
            sniffio.thread_local.name, self.is_running = library, False
        if pause <= 0:
            self._run_soon()
        else:
            self._set_alarms(max(pause, _SHORTEST_SLEEP))

    def _set_alarms(self, pause: float) -> None:
        """An alarm that rings too early does no harm, so it is only ever moved forward."""
        for host in self._hosts:
            at = host.loop.time() + pause
            if at < host.alarm_at - _SHORTEST_SLEEP and not host.loop.is_closed():
                if host.alarm is not None:
                    host.alarm.cancel()
                host.alarm, host.alarm_at = host.loop.call_at(at, self._on_alarm, host), at

    def _let_go(self) -> None:
        """Leave nothing in the hosts."""
        hosts, self._hosts = self._hosts, []
        for host in hosts:
            if host.alarm is not None:
                host.alarm.cancel()
            if not host.loop.is_closed():
                host.loop.remove_reader(self._descriptor)
        os.close(self._descriptor)
