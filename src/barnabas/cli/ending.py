"""Runs a command and exits. An error becomes a line on standard error and an exit code."""

from __future__ import annotations

import io
import sys
from collections.abc import Callable
from typing import NoReturn

from barnabas import system
from barnabas.cli.failures import EXIT_INTERRUPTED
from barnabas.cli.terminal.wrapping import say


def run_to_end(program: str, work: Callable[[], object]) -> NoReturn:
    """Do the work, and exit with 0 (done), 1 (failed) or 2 (wrong usage). Error messages begin with `program`."""
    system.use_utf8()
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # for characters that the locale lacks, and non-text names
    try:
        work()
    except KeyboardInterrupt:
        sys.exit(EXIT_INTERRUPTED)
    except (Exception, BaseExceptionGroup) as error:
        from barnabas.cli.terminal.error_messages import explain  # noqa: PLC0415 - 160 ms

        failure = explain(error)
        if failure is None:
            raise
        if failure.text:
            say(f"{program}: {failure.text}", err=True)
        _leave_full_stdout()
        sys.exit(failure.code)
    sys.exit(0)


def _leave_full_stdout() -> None:
    """Drop unwritten output: otherwise Python reports the same error again at exit."""
    try:
        sys.stdout.flush()
    except OSError:
        from barnabas.cli.terminal.streams import leave_stdout  # noqa: PLC0415 - trio takes 140 ms

        leave_stdout()
