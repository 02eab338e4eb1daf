"""Exit codes, the one clear line, signals, probes."""

from __future__ import annotations

import gc
import json
import os
import signal
import subprocess
import sys
import threading
import weakref
from collections.abc import Iterator
from pathlib import Path

import pytest
import structlog
import trio
import trio.testing

from barnabas.runtime.failure import NodeFailure
from barnabas.runtime.logging import Logger
from barnabas.runtime.monitoring.probes import CollectorPauses, LoopDelay, collect_old_garbage, freeze_collector
from barnabas.runtime.process import NodeProcess, StopRequest, report, run_process
from barnabas.runtime.settings.settings import Settings, SettingsError
from barnabas.server.listeners.listener import CannotListen


@pytest.fixture(autouse=True)
def restore() -> Iterator[None]:
    thresholds, interval = gc.get_threshold(), sys.getswitchinterval()
    yield
    sys.setswitchinterval(interval)
    gc.set_threshold(*thresholds)
    structlog.reset_defaults()


@pytest.fixture(autouse=True)
def only_own_events(monkeypatch: pytest.MonkeyPatch) -> None:
    """The session's clusters run in other threads, and would write to the same log."""
    original, own = Logger._log, threading.get_ident()
    monkeypatch.setattr(Logger, "_log", lambda *given: original(*given) if threading.get_ident() == own else None)


def run(path: Path, main: object, **settings: object) -> tuple[int, list[dict[str, object]]]:
    """The exit code and the events."""
    log = path / "log"
    given = Settings.of({"barnabas.log.file": str(log), **settings})
    code = run_process(main, given, node=1)  # type: ignore[arg-type]
    return code, [json.loads(line) for line in log.read_text().splitlines()]


def test_the_node_writes_its_own_log_though_structlog_was_set_up_before(tmp_path: Path) -> None:
    async def main(process: NodeProcess) -> None:
        process.started()

    structlog.configure(processors=[])
    assert [event["event"] for event in run(tmp_path, main)[1]] == ["node stopped"]


def test_signal_stops_in_order(tmp_path: Path) -> None:
    async def main(process: NodeProcess) -> None:
        process.started()
        os.kill(os.getpid(), signal.SIGTERM)
        await process.stop.wait()
        assert process.stop.requested

    code, events = run(tmp_path, main, **{"num.io.threads": 8})
    assert code == 0
    assert [(event["event"], event.get("settings"), event.get("reason")) for event in events] == [
        ("settings have no effect on this node", {"num.io.threads": "settings"}, None),
        ("stopping", None, "SIGTERM"),
        ("node stopped", None, "SIGTERM"),
    ]
    assert events[0]["node"] == 1


def test_second_signal_ends_at_once(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    async def main(process: NodeProcess) -> None:
        os.kill(os.getpid(), signal.SIGINT)
        await process.stop.wait()
        os.kill(os.getpid(), signal.SIGINT)
        await trio.sleep_forever()

    code, _ = run(tmp_path, main)
    assert code == 1
    assert capsys.readouterr().err == "SIGINT again: ended before the stop was complete\n"


def test_failure_is_one_line(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    async def main(_: NodeProcess) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(trio.sleep_forever)
            raise CannotListen("cannot listen on PLAINTEXT://:9092: Address already in use")

    code, events = run(tmp_path, main)
    assert code == 1
    assert capsys.readouterr().err == "cannot listen on PLAINTEXT://:9092: Address already in use\n"
    assert [event["event"] for event in events] == ["node failed"]


def test_mistakes_in_settings_are_a_line_each(capsys: pytest.CaptureFixture[str]) -> None:
    assert report(SettingsError(["f:1: a", "f:2: b"])) == 2
    assert capsys.readouterr().err == "f:1: a\nf:2: b\n"


def test_bug_leaves_a_traceback_in_the_log(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    async def main(_: NodeProcess) -> None:
        raise ZeroDivisionError("bug")

    code, events = run(tmp_path, main)
    assert code == 1
    assert "crashed" in capsys.readouterr().err
    assert "ZeroDivisionError" in str(events[-1]["exception"])


def test_log_that_cannot_be_opened(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    async def main(_: NodeProcess) -> None:
        raise AssertionError("not reached")

    assert run_process(main, Settings.of({"barnabas.log.file": str(tmp_path)})) == 1
    assert "Is a directory" in capsys.readouterr().err


def test_interrupt() -> None:
    assert report(KeyboardInterrupt()) == 130
    assert report(BaseExceptionGroup("", [KeyboardInterrupt(), ValueError()])) == 130


def test_failure_stands_above_what_it_caused(capsys: pytest.CaptureFixture[str]) -> None:
    assert report(ExceptionGroup("", [ValueError("caused"), ExceptionGroup("", [NodeFailure("why")])])) == 1
    assert capsys.readouterr().err == "why\n"


async def test_stop_request_keeps_the_first_reason() -> None:
    stop = StopRequest()
    stop.request("first")
    stop.request("second")
    await stop.wait()
    assert stop.reason == "first"


async def test_loop_delay(autojump_clock: trio.testing.MockClock, nursery: trio.Nursery) -> None:
    delay = LoopDelay()
    nursery.start_soon(delay.run)
    await trio.sleep(5.1)
    assert delay.delays.count == 10
    assert delay.last == 0.0
    autojump_clock.autojump_threshold = float("inf")
    autojump_clock.jump(2)  # as if something had held the event loop for two seconds
    await trio.testing.wait_all_tasks_blocked()
    assert delay.last == pytest.approx(1.6)


async def test_old_cycles_are_freed(autojump_clock: trio.testing.MockClock, nursery: trio.Nursery) -> None:
    state = LoopDelay()
    state.itself, left = state, weakref.ref(state)
    gc.collect(1)
    del state
    nursery.start_soon(collect_old_garbage)
    await trio.sleep(61)
    assert left() is None


def test_collector_pauses() -> None:
    with CollectorPauses() as pauses:
        gc.collect()
    gc.collect()
    assert pauses.pauses.count == 1


def test_freeze() -> None:
    existing: list[object] = []
    freeze_collector()
    assert not any(each is existing for each in gc.get_objects())


def test_a_busy_thread_soon_gives_the_interpreter_back_to_the_event_loop(tmp_path: Path) -> None:
    async def main(_: NodeProcess) -> None:
        assert sys.getswitchinterval() < 0.001

    sys.setswitchinterval(0.005)
    assert run(tmp_path, main)[0] == 0


_UNTIL_STOPPED = """
import fcntl, signal, sys, termios
from barnabas.runtime.process import run_process
from barnabas.runtime.settings.settings import Settings

if sys.argv[1] != "none":
    fcntl.ioctl(0, termios.TIOCSCTTY)
signal.signal(signal.SIGHUP, signal.SIG_IGN if sys.argv[1] == "nohup" else signal.SIG_DFL)

async def main(process):
    print("ready", file=sys.stderr, flush=True)
    await process.stop.wait()

code = run_process(main, Settings.of({}))
if sys.argv[1] == "own":
    signal.raise_signal(signal.SIGHUP)  # the second one may come at any time
sys.exit(code)
"""


@pytest.mark.parametrize(
    ("terminal", "event"), [("own", "stopping"), ("nohup", "log reopened"), ("none", "log reopened")]
)
def test_a_hangup_stops_only_a_process_whose_terminal_closes(terminal: str, event: str) -> None:
    window, device = os.openpty()
    words = [sys.executable, "-c", _UNTIL_STOPPED, terminal]
    with subprocess.Popen(words, stdin=device, stderr=subprocess.PIPE, text=True, start_new_session=True) as child:
        try:
            os.close(device)
            assert child.stderr.readline() == "ready\n"
            os.close(window)
            child.send_signal(signal.SIGHUP)  # a shell repeats it
            assert json.loads(child.stderr.readline())["event"] == event
            if event != "stopping":
                child.terminate()
            assert child.wait() == 0
        finally:
            child.kill()
