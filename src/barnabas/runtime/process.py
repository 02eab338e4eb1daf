"""The wrapper for a node's own process: signals, logging, probes, and the exit code.

Exit code 0 means that the node stopped on request. 1 means that it could not start or continue: a line on standard
error says why, or the log has a traceback if it was a bug. 2 means that the settings have mistakes, with a line for
each.
"""

from __future__ import annotations

import os
import signal
import sys
import threading
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from typing import Final, TypeVar

import trio

from barnabas import system
from barnabas.net.descriptors import raise_limit
from barnabas.net.real_clock import ProcessClock
from barnabas.runtime import logging
from barnabas.runtime.failure import NodeFailure, cause_of
from barnabas.runtime.monitoring.metrics import Metrics
from barnabas.runtime.monitoring.probes import (
    CollectorPauses,
    LoopDelay,
    add_probe_metrics,
    collect_old_garbage,
    freeze_collector,
)
from barnabas.runtime.settings.definitions import node_definitions
from barnabas.runtime.settings.provided_values import hidden
from barnabas.runtime.settings.settings import Settings, SettingsError

log = logging.get_logger(__name__)

E = TypeVar("E", bound=BaseException)

_LAST_SECONDS: Final = 0.5
_SWITCH_SECONDS: Final = 0.0005
"""After each system call, the event loop may wait this long for a thread that runs Python. The default is 5 ms."""

EXIT_STOPPED: Final = 0
EXIT_FAILED: Final = 1
EXIT_SETTINGS: Final = 2
EXPOSED_PASSWORDS: Final = "other users can see passwords in --override; put them in a file"


class StopRequest:
    """A request to stop the node; `reason` names the sender. The node's main function watches it and returns."""

    def __init__(self) -> None:
        self._event = trio.Event()
        self.reason = ""

    @property
    def requested(self) -> bool:
        return self._event.is_set()

    def request(self, reason: str) -> None:
        """Ask for an orderly stop. Asking again changes nothing."""
        if not self._event.is_set():
            self.reason = reason
            self._event.set()

    async def wait(self) -> None:
        await self._event.wait()


class NodeProcess:
    """The parts of the process that a node's main function gets."""

    def __init__(self, settings: Settings) -> None:
        self.settings: Final = settings
        self.stop: Final = StopRequest()
        self.metrics: Final = Metrics()
        self.collector: Final = CollectorPauses()
        self.may_end_at_once: Callable[[], bool] = lambda: False
        """Whether the process can exit at once without harm, for example while it is still recovering its logs. If so,
        it exits when an orderly stop takes longer than a moment.
        """

    def started(self) -> None:
        """The node is up: freeze the garbage collector, and log in one line which settings have no effect."""
        freeze_collector()
        if unread := {entry.name: entry.place for entry in self.settings.unread()}:
            log.warning("settings have no effect on this node", settings=unread)


def run_process(main: Callable[[NodeProcess], Awaitable[None]], settings: Settings, **bound: object) -> int:
    """Run a node until it exits or a signal stops it. Returns the exit code. Each event in its log has `bound`.

    SIGTERM and SIGINT ask for an orderly stop, and a second signal makes the process exit at once. `main` must return
    soon after `process.stop` is requested. SIGHUP reopens the log file, but in a terminal it asks for a stop.
    """
    system.require_unix("running a node or a service")
    exit_deadline = _ExitDeadline()
    raise_limit()
    sys.setswitchinterval(_SWITCH_SECONDS)
    try:
        writer = logging.set_up(settings, **bound)
    except NodeFailure as error:
        return report(error)
    for reason in settings.ignored:
        log.warning("variable ignored", reason=reason)
    for reason in settings.repeated:
        log.warning("setting repeated", reason=reason)
    if exposed := passwords_in_arguments(settings):
        log.warning(EXPOSED_PASSWORDS, settings=exposed)
    try:
        with logging.with_libraries():
            trio.run(_run, main, settings, exit_deadline, writer, clock=ProcessClock())
    except BaseException as error:  # noqa: BLE001 - the process exits here, and `report` says why
        return report(error, log_is_apart=settings.optional_str("barnabas.log.file") is not None)
    finally:
        exit_deadline.end()
        writer.close()
    return EXIT_STOPPED


def passwords_in_arguments(settings: Settings) -> list[str]:
    """The secret settings whose values are on the command line, where `ps` shows them."""
    names = [name for name, given in settings.given.items() if given.place == "--override" and given.reference is None]
    if not names:
        return []
    secrets = tuple(f".{name}" for name, definition in node_definitions().items() if definition.secret)
    return [name for name in names if f".{name}".endswith(secrets)]


class _ExitDeadline:
    """Forces the process to exit if it has not done so soon after a stop request. A thread that waits for the disk
    cannot be interrupted.
    """

    def __init__(self) -> None:
        self._timer: threading.Timer | None = None

    def begin(self, reason: str) -> None:
        self._timer = threading.Timer(_LAST_SECONDS, self._end_process, (reason,))
        self._timer.daemon = True
        with suppress(RuntimeError):  # no thread is available, but the process still exits as soon as it can
            self._timer.start()

    def end(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    @staticmethod
    def _end_process(reason: str) -> None:
        print(reason, file=sys.stderr, flush=True)
        os._exit(EXIT_FAILED)


def report(error: BaseException, *, log_is_apart: bool = False) -> int:
    """Report the error that ended a process to standard error, and return its exit code. Accepts any error, even inside
    a group.

    With `log_is_apart`, the log goes somewhere other than standard error, and gets an event too.
    """
    if settings_error := _first(error, SettingsError):
        print(*settings_error.mistakes, sep="\n", file=sys.stderr)
        return EXIT_SETTINGS
    if failure := _first(error, NodeFailure):
        if log_is_apart:
            log.error("node failed", reason=str(failure))
        print(failure, file=sys.stderr)
        return EXIT_FAILED
    if _first(error, KeyboardInterrupt):
        return 128 + signal.SIGINT
    log.critical("node crashed", exc_info=error)
    print(hidden(f"crashed: {cause_of(error)!r}; the log has the traceback"), file=sys.stderr)
    return EXIT_FAILED


async def _run(
    main: Callable[[NodeProcess], Awaitable[None]],
    settings: Settings,
    exit_deadline: _ExitDeadline,
    writer: logging.LineWriter,
) -> None:
    process, delay = NodeProcess(settings), LoopDelay()
    with process.collector as pauses:
        add_probe_metrics(process.metrics, delay, pauses)
        async with trio.open_nursery() as nursery:
            await nursery.start(_watch_signals, process.stop, exit_deadline)
            await nursery.start(_watch_hangups, process.stop, writer)
            nursery.start_soon(_end_a_long_start, process)
            nursery.start_soon(delay.run)
            nursery.start_soon(collect_old_garbage)
            await main(process)
            nursery.cancel_scope.cancel()
    log.info("node stopped", reason=process.stop.reason)


async def _end_a_long_start(process: NodeProcess) -> None:
    await process.stop.wait()
    await trio.sleep(_LAST_SECONDS)
    if process.may_end_at_once():
        log.info("node stopped while it was starting", reason=process.stop.reason)
        os._exit(EXIT_STOPPED)


async def _watch_signals(stop: StopRequest, exit_deadline: _ExitDeadline, task_status: trio.TaskStatus[None]) -> None:
    with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT) as signals:
        task_status.started()
        async for number in signals:
            name = signal.Signals(number).name
            if stop.requested:
                reason = f"{name} again: ended before the stop was complete"
                exit_deadline.begin(reason)
                raise NodeFailure(reason)
            log.info("stopping", reason=name)
            stop.request(name)


async def _watch_hangups(stop: StopRequest, writer: logging.LineWriter, task_status: trio.TaskStatus[None]) -> None:
    """A terminal that closes sends SIGHUP too, often twice. `nohup` ignores it."""
    hangup = signal.Signals["SIGHUP"]
    original = signal.signal(hangup, signal.SIG_IGN)  # trio returns to this, and then delivers what is pending
    stops = _has_terminal() and original is not signal.SIG_IGN
    try:
        with trio.open_signal_receiver(hangup) as signals:
            task_status.started()
            async for _ in signals:
                if stops:
                    log.info("stopping", reason="SIGHUP")
                    stop.request("SIGHUP")
                else:
                    writer.reopen()  # the audit log needs nothing, because its file is opened for each write
                    log.info("log reopened", reason="SIGHUP")
    finally:
        if stop.reason != "SIGHUP":
            signal.signal(hangup, original)


def _has_terminal() -> bool:
    try:
        os.close(os.open("/dev/tty", os.O_RDONLY))
    except OSError:
        return False
    return True


def _first(error: BaseException, kind: type[E]) -> E | None:
    return next((leaf for leaf in _leaves(error) if isinstance(leaf, kind)), None)


def _leaves(error: BaseException) -> Iterator[BaseException]:
    if isinstance(error, BaseExceptionGroup):
        for inner in error.exceptions:
            yield from _leaves(inner)
    else:
        yield error
