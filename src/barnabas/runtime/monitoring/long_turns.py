"""Logs the work that holds a node's event loop for long.

The loop only records when each turn begins and ends. A thread checks that a few times a second, and has the loop's
stack sampled while a turn lasts. So tasks, timers and requests that run in no task are named at no cost to them.

A turn counts by its CPU time and its waits for the disk. A process that was paused or got no CPU blames no work.
"""

from __future__ import annotations

import signal
import threading
import time
import traceback
from collections import Counter, deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from math import inf
from types import FrameType
from typing import Final, NamedTuple, TypeAlias

import msgspec
import trio

from barnabas import system
from barnabas.net import polling
from barnabas.runtime.logging import get_logger
from barnabas.runtime.monitoring.probes import CollectorPauses

log = get_logger(__name__)

_LONG_SECONDS: Final = 0.25
"""A sixth of the silence after which a broker may be fenced."""
_POLL_SECONDS: Final = _LONG_SECONDS / 2
_SAMPLE_SECONDS: Final = 0.02
_MAX_SAMPLES: Final = 500
_CPU_READING_SECONDS: Final = 0.02
"""Reading a thread's CPU time is a system call, so turns within this time share one reading."""
_AGAIN_SECONDS: Final = 60.0
_CARRIERS: Final = ("net.", "server.requests.", "server.authorization.", "server.timers:", "server.due_decisions:")
"""These modules only pass work on, to a request's handler or a timer's function."""

Calls: TypeAlias = tuple[str, ...]
"""Each is `module:function`. The outermost comes first."""


class Sample(NamedTuple):
    """The event loop's stack at one moment of the turn that began at `turn`."""

    turn: float
    calls: Calls
    waits_for_disk: bool


class _Logged(msgspec.Struct):
    at: float = -inf
    seconds: float = 0.0
    since: int = 0


class LongTurns(trio.abc.Instrument):
    """Judges each turn at its end. A turn is all that the loop does between two waits for events."""

    def __init__(
        self,
        pauses: CollectorPauses,
        clock: Callable[[], float] = time.monotonic,
        cpu_clock: Callable[[], float] = time.thread_time,
    ) -> None:
        self.began = inf
        """Infinity while the loop waits."""
        self.samples: Final[deque[Sample]] = deque(maxlen=_MAX_SAMPLES)
        self._pauses: Final = pauses
        self._clock: Final = clock
        self._cpu_clock: Final = cpu_clock
        self._read_again_at = -inf
        self._cpu = self._collector_cpu = 0.0
        self._logged: Final[dict[str, _Logged]] = {}

    def begin(self) -> None:
        now = self.began = self._clock()
        if now >= self._read_again_at:
            self._read_again_at = now + _CPU_READING_SECONDS
            self._cpu, self._collector_cpu = self._cpu_clock(), self._pauses.cpu_seconds

    def end(self) -> None:
        began, self.began = self.began, inf
        if self._clock() - began >= _LONG_SECONDS:
            self._judge(began)
        if self.samples:
            self.samples.clear()

    def after_io_wait(self, timeout: float) -> None:
        self.begin()

    def before_io_wait(self, timeout: float) -> None:
        self.end()

    def _judge(self, began: float) -> None:
        seconds, cpu = self._clock() - began, self._cpu_clock() - self._cpu
        collecting = self._pauses.cpu_seconds - self._collector_cpu  # any thread's collection stops the loop
        samples = [each for each in self.samples.copy() if each.turn == began]
        on_disk = _SAMPLE_SECONDS * sum(each.waits_for_disk for each in samples)
        if on_disk:
            on_disk += _POLL_SECONDS  # before the first sample
        busy = max(cpu, collecting) + on_disk
        if busy < _LONG_SECONDS:
            return
        if collecting > busy / 2:
            self._warn("the garbage collector", (), seconds, collecting)
        else:
            calls = _usual_calls([each.calls for each in samples])
            work = next((each for each in calls if not each.startswith(_CARRIERS)), calls[-1] if calls else "unknown")
            self._warn(work, calls, seconds, cpu)

    def _warn(self, work: str, calls: Calls, seconds: float, cpu: float) -> None:
        last, now = self._logged.setdefault(work, _Logged()), self._clock()
        if now < last.at + _AGAIN_SECONDS and seconds < 2 * last.seconds:
            last.since += 1
            return
        self._logged[work] = _Logged(now, seconds)
        log.warning(
            "long turn of the event loop",
            work=work,
            seconds=round(seconds, 2),
            cpu_seconds=round(cpu, 2),
            calls=" > ".join(each.partition(":")[2] for each in calls),
            more=last.since,
        )


def _usual_calls(stacks: Sequence[Calls]) -> Calls:
    """The most frequent task, and its calls as deep as most of its samples agree."""
    usual: Calls = ()
    needed = 0
    while deeper := Counter(each[: len(usual) + 1] for each in stacks if each[: len(usual)] == usual and each != usual):
        ((calls, count),) = deeper.most_common(1)
        if count < needed:
            break
        usual, needed = calls, needed or count // 2 + 1
    return usual


def calls_of(innermost: FrameType) -> Calls:
    """The calls that trio has made, without its own."""
    calls: list[str] = []
    inside_trio = 0
    for frame, _ in traceback.walk_stack(innermost):
        module = frame.f_globals.get("__name__", "")
        if module.startswith("trio."):
            inside_trio = len(calls)
        else:
            calls.append(f"{module.removeprefix('barnabas.')}:{frame.f_code.co_qualname}")
    return tuple(reversed(calls[:inside_trio]))


class _Sampler:
    """The thread only asks for samples, by a signal. In Python 3.11, reading another thread's frames may crash."""

    def __init__(self, turns: LongTurns) -> None:
        self.stopped: Final = threading.Event()
        self._turns: Final = turns
        self._loop, self._native_loop = threading.get_ident(), threading.get_native_id()
        self._asked: Final[deque[tuple[float, bool]]] = deque(maxlen=_MAX_SAMPLES)
        """The turn, and whether the loop waited for the disk. During a system call the requests add up."""

    def run(self) -> None:
        pause = _POLL_SECONDS
        while not self.stopped.wait(pause):
            began, pause = self._turns.began, _POLL_SECONDS
            if time.monotonic() - began >= _SAMPLE_SECONDS:
                pause, state = _SAMPLE_SECONDS, system.thread_state(self._native_loop)
                if state != "S":  # on FUSE and CIFS, a signal would make the loop's call fail
                    self._asked.append((began, state == "D"))
                    signal.pthread_kill(self._loop, signal.SIGURG)

    def take_sample(self, _: int, frame: FrameType | None) -> None:
        calls = () if frame is None else calls_of(frame)
        with suppress(IndexError):  # no test for emptiness could hold, because a signal may interrupt its own handler
            while True:
                turn, waits_for_disk = self._asked.popleft()
                self._turns.samples.append(Sample(turn, calls, waits_for_disk))


@contextmanager
def watch_turns(pauses: CollectorPauses) -> Iterator[LongTurns]:
    """Log the long turns of this run of trio, and of its poller if it has one by now. Only for the main thread."""
    turns, poller = LongTurns(pauses), polling.current.get()
    sampler = _Sampler(turns)
    handler_before = signal.signal(signal.SIGURG, sampler.take_sample)
    signal.siginterrupt(signal.SIGURG, False)
    thread = threading.Thread(target=sampler.run, name="long turns", daemon=True)
    try:
        thread.start()
    except RuntimeError as error:
        log.warning("no thread is available: the log cannot name the work of long turns", reason=str(error))
    trio.lowlevel.add_instrument(turns)
    if poller is not None:
        poller.turns = turns
    try:
        yield turns
    finally:
        if poller is not None:
            poller.turns = None
        trio.lowlevel.remove_instrument(turns)
        sampler.stopped.set()
        if thread.is_alive():
            thread.join()
        signal.signal(signal.SIGURG, handler_before)
