"""A signal that comes while a node starts ends it at once and cprogramly, whatever it is doing, also as process 1."""

from __future__ import annotations

import signal
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from barnabas.local.layout import Layout
from barnabas.testing.processes import free_base_port
from tests.support.cli.dev_harness import COMMAND, SECONDS

pytestmark = pytest.mark.cluster


def run_with_waiting_signal(
    number: signal.Signals, command: Sequence[str], *, around: Sequence[str] = ()
) -> subprocess.CompletedProcess[str]:
    """Runs a command for which a signal waits: it comes in the moment in which the command lets signals in."""
    program = (
        "import os, signal, sys\n"
        f"signal.pthread_sigmask(signal.SIG_BLOCK, [{int(number)}])\n"
        f"os.kill(os.getpid(), {int(number)})\n"
        "os.execv(sys.argv[1], sys.argv[1:])\n"
    )
    return subprocess.run(
        [*around, sys.executable, "-c", program, *command], capture_output=True, text=True, timeout=SECONDS, check=False
    )


@pytest.fixture
def layout(tmp_path: Path) -> Layout:
    """Not formatted: a node that came as far as that would say so."""
    layout = Layout(tmp_path, controllers=1, brokers=1, base_port=free_base_port(1, 1))
    layout.write_properties()
    return layout


@pytest.mark.parametrize("role", ["broker", "controller"])
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_in_the_first_moment(layout: Layout, role: str, number: signal.Signals) -> None:
    config = str(next(spec for spec in layout.nodes if spec.role == role).config_file)
    done = run_with_waiting_signal(number, [*COMMAND, role, "--config", config])
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")


def test_while_another_program_takes_the_commands_place(layout: Layout) -> None:
    """The second half of what `barnabas broker` does."""
    config = str(layout.of("broker")[0].config_file)
    program = [sys.executable, "-P", "-m", "barnabas.cli.without_typer", "node", f'["broker", "{config}"]']
    done = run_with_waiting_signal(signal.SIGTERM, program)
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")


@pytest.mark.parametrize(("arguments", "code"), [(["KAFKA_NO_SUCH_SETTING=1"], 0), (["health"], 143)])
def test_in_a_container(arguments: list[str], code: int) -> None:
    """An interrupted health check must not count as healthy."""
    done = run_with_waiting_signal(signal.SIGTERM, [sys.executable, "-m", "barnabas.cli.container", *arguments])
    assert (done.returncode, done.stdout, done.stderr) == (code, "", "")


def test_as_process_1(layout: Layout) -> None:
    """Which gets only those signals that it has a handler for."""
    alone = ["unshare", "--pid", "--fork", "--kill-child"]
    if subprocess.run([*alone, "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs the right to make a namespace of processes")
    config = str(layout.of("controller")[0].config_file)
    command = [*COMMAND, "controller", "--config", config]
    done = run_with_waiting_signal(signal.SIGTERM, command, around=alone)
    assert (done.returncode, done.stdout) == (0, ""), done.stderr


def test_another_command_is_interrupted_without_a_traceback() -> None:
    done = run_with_waiting_signal(signal.SIGINT, [*COMMAND, "topic", "list"])
    assert (done.returncode, done.stdout, done.stderr) == (130, "", "")


STUCK = """
import os, signal, sys, time
from functools import partial
import trio
from barnabas.runtime.process import run_process
from barnabas.runtime.settings.settings import Settings

async def main(process):
    process.may_end_at_once = lambda: {starting}
    async with trio.open_nursery() as nursery:
        nursery.start_soon(partial(trio.to_thread.run_sync, partial(time.sleep, 1000)))
        await trio.testing.wait_all_tasks_blocked()
        for _ in range({signals}):
            os.kill(os.getpid(), signal.SIGTERM)
            await process.stop.wait()
        nursery.cancel_scope.cancel()

import trio.testing
sys.exit(run_process(main, Settings.of({{}})))
"""


@pytest.mark.parametrize(
    ("starting", "signals", "code", "words"),
    [
        (True, 1, 0, "node stopped while it was starting"),
        (False, 2, 1, "SIGTERM again: ended before the stop was complete"),
    ],
)
def test_a_thread_that_waits_for_the_disk_holds_nothing_up(starting: bool, signals: int, code: int, words: str) -> None:
    """While it recovers its logs a node may end at any moment; later on, only when it is told so again."""
    script = STUCK.format(starting=starting, signals=signals)
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.returncode == code, done.stderr
    assert words in done.stderr
