"""Standard input and output for commands that run for as long as these are open."""

from __future__ import annotations

import os
import stat
import sys
from collections.abc import AsyncGenerator, Iterable
from typing import Final

import trio

from barnabas import system
from barnabas.cli.failures import CommandError
from barnabas.cli.terminal.line_cutter import LineCutter

_CHUNK_BYTES: Final = 256 * 1024
# Larger than any record in any sane cluster; a file without newlines must not fill the memory.
_MAX_LINE_BYTES: Final = 256 * 1024 * 1024


async def stdin_lines() -> AsyncGenerator[list[bytes], None]:
    """Yield the lines of standard input without their newlines, in non-empty lists of as many as have arrived.

    A thread reads the descriptor, because epoll refuses files and O_NONBLOCK would affect every process that shares the
    terminal. Python's own buffer is bypassed, because a thread that is abandoned during a read would hold the buffer's
    lock.
    """
    descriptor, cutter = sys.stdin.fileno(), LineCutter()
    while chunk := await trio.to_thread.run_sync(system.read_input, descriptor, _CHUNK_BYTES, abandon_on_cancel=True):
        lines = cutter.cut(chunk)
        if cutter.begun_bytes > _MAX_LINE_BYTES:
            raise CommandError(f"a line of standard input is longer than {_MAX_LINE_BYTES} bytes")
        if lines:
            yield lines
    if lines := cutter.finish():
        yield lines


async def write_stdout(lines: Iterable[bytes]) -> None:
    """Write all lines, bypassing Python's own buffer. Raises BrokenPipeError.

    If the reader of standard output stalls, this waits in a thread. The client can then still talk to the cluster, and
    Ctrl-C ends the wait.
    """
    await trio.to_thread.run_sync(_write_all, sys.stdout.fileno(), b"".join(lines), abandon_on_cancel=True)


def _write_all(descriptor: int, data: bytes) -> None:
    rest = memoryview(data)
    while rest:
        rest = rest[system.write_output(descriptor, rest) :]


def stdin_bytes() -> int | None:
    """The size of standard input if it is a file, otherwise None."""
    found = os.fstat(sys.stdin.fileno())
    return found.st_size if stat.S_ISREG(found.st_mode) else None


def stdout_path() -> str:
    """The file that standard output goes to, if the system reports it."""
    return system.path_of(1) or "standard output"


def leave_stdout() -> None:
    """Discard buffered output after the reader of standard output has gone, so that there is no error at exit."""
    nowhere = os.open(os.devnull, os.O_WRONLY)
    os.dup2(nowhere, sys.stdout.fileno())
    os.close(nowhere)
