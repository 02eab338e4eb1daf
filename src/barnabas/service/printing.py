"""Masks what plugins print, as the log is masked. The lines stay on their streams, where programs may read them."""

from __future__ import annotations

import io
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from typing import Any, Final, TextIO

from barnabas.runtime.settings.provided_values import hidden_in_log


class _MaskedLines(io.RawIOBase):
    """A line waits for its end even after a flush, because a secret may come in pieces."""

    def __init__(self, stream: TextIO) -> None:
        self.name: Final = getattr(stream, "name", "")
        self._stream: Final = stream
        self._waiting: Final = bytearray()
        self._lock: Final = threading.RLock()

    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return self._stream.fileno()

    def write(self, data: Any) -> int:
        piece = bytes(data)
        lines, newline, rest = piece.rpartition(b"\n")
        with self._lock:
            if newline:
                self._waiting.extend(lines + newline)
                self.release()
            self._waiting.extend(rest)
        return len(piece)

    def release(self) -> None:
        if not self._waiting:
            return
        with self._lock:
            text = self._waiting.decode(errors="surrogateescape")
            self._waiting.clear()
            self._stream.buffer.write(hidden_in_log(text).encode(errors="surrogateescape"))
            self._stream.flush()


@contextmanager
def masked_printing() -> Iterator[None]:
    """Set up the log first, so that it keeps the true standard error."""
    with ExitStack() as stack:
        for stream, redirect in (sys.stdout, redirect_stdout), (sys.stderr, redirect_stderr):
            if stream is not None:  # the process may have started without it
                lines = _MaskedLines(stream)
                stack.callback(lines.release)
                stack.enter_context(redirect(io.TextIOWrapper(lines, "utf-8", "backslashreplace", write_through=True)))
        yield
